"""The released names of `core.fabric.successor`."""

from pathfleet.core._fabric.causes.successor import CLOSED, GIVEN_UP, successor, unresolved
from pathfleet.core._fabric.model.ids import CauseId

__all__ = ["CLOSED", "GIVEN_UP", "part_of", "successor", "unresolved"]


def part_of(cause: str) -> str:
    """Return the id of the part in that of its cause."""
    return CauseId.parse(cause).subject
