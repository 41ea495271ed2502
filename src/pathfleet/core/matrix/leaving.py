"""Whether a LUN that left a node is lost or released. A released LUN is no longer expected there."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Literal

from msgspec import Struct

from pathfleet.core.fabric.notes import NO_NOTES, Notes
from pathfleet.core.matrix.expectation import Expectations


class Demand(Struct, frozen=True):
    """What the files of a cluster say about LUNs on demand."""

    notes: Notes = NO_NOTES
    expectations: Expectations = {}

    def covers(self, node: str, wwid: str, targets: Iterable[str]) -> bool:
        """Return whether a LUN behind these target ports comes on demand. One that a file expects does not."""
        is_expected = wwid in self.expectations and self.expectations[wwid].on(node)
        return not is_expected and self.notes.is_on_demand(targets)


class Leaving(Struct, frozen=True):
    """The evidence about a map or a namespace that is gone. None is unknown.

    `had_path`: a path worked when it was removed. That is never known of a namespace, because `nvme disconnect` looks
    like the end of `ctrl_loss_tmo`. `kept_disks`: its disks still work, and the node was not restarted since it left.
    """

    had_path: bool | None = None
    kept_disks: bool = False
    is_on_demand: bool = False
    is_used: bool | None = None


def fate(lun: Leaving) -> Literal["lost", "released"]:
    """Return `released` for a LUN that was removed on purpose, or that comes on demand and has no user."""
    is_on_purpose = lun.kept_disks if lun.had_path is None else lun.had_path
    return "released" if is_on_purpose or (lun.is_on_demand and lun.is_used is False) else "lost"
