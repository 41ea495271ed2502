"""Which of several faults with the same outage took the last path. Problems and incidents both ask here."""

from __future__ import annotations


def last_path_first(*, is_cause: bool, start: int | None) -> tuple[bool, int]:
    """Return a key that sorts that fault first: a failed part of the SAN before other faults, and then the later."""
    return not is_cause, -(start or 0)
