"""The first step against a cause, in a few words."""

from __future__ import annotations

from pathfleet.core.fabric.document import CauseEntry


def action_of(cause: CauseEntry) -> str:
    """Return the first step of the remedy of a cause."""
    first = cause.remedy.partition(". ")[0].removesuffix(".")
    return first[:1].lower() + first[1:]
