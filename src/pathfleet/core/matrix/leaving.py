"""Whether a LUN that left a node is lost or released. A released LUN is no longer expected there."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from typing import TYPE_CHECKING, Literal

from msgspec import Struct

from pathfleet.core.matrix.expectation import Expectations
from pathfleet.core.report.notes import NO_NOTES, Notes
from pathfleet.core.report.plugin_disks import PluginDisk, latest

if TYPE_CHECKING:
    from pathfleet.core.matrix.column import Column


def plugin_luns(columns: Iterable[Column], own: Iterable[PluginDisk] = ()) -> dict[str, PluginDisk]:
    """Return by WWID the LUNs that any node has last reported as the disk of a guest in a plug-in's storage."""
    reports = (column.published.users for column in columns)
    return latest([*own, *(disk for report in reports if report for disk in report.plugin_disks)])


class Demand(Struct, frozen=True):
    """The LUNs on demand: those of the arrays that `notes` declare, and the known disks of plug-ins."""

    notes: Notes = NO_NOTES
    expectations: Expectations = {}
    plugin_luns: Collection[str] = ()

    def covers(self, node: str, wwid: str, targets: Iterable[str]) -> bool:
        """Return whether a LUN behind these target ports comes on demand. One that a file expects does not."""
        is_expected = wwid in self.expectations and self.expectations[wwid].on(node)
        return not is_expected and self.attaches(wwid, targets)

    def is_of_plugin(self, wwid: str) -> bool:
        """Return whether a LUN is a known disk of a plug-in. It must have no entry, which would make it expected."""
        return wwid in self.plugin_luns and not (wwid in self.expectations and self.expectations[wwid].storages)

    def attaches(self, wwid: str, targets: Iterable[str]) -> bool:
        """Return whether a plug-in may attach a LUN behind these target ports, even if a file expects it."""
        return wwid in self.plugin_luns or self.notes.is_on_demand(targets)


class Leaving(Struct, frozen=True):
    """The evidence about a map or a namespace that is gone. None is unknown.

    `had_path`: a path worked when it was removed. That counts only for a map, because the kernel also removes a
    namespace that is open. `kept_disks`: its disks still work, and the node was not restarted since it left.
    `is_detached`: its disks are gone too, and neither a boot nor a failed connection took them.
    """

    had_path: bool | None = None
    kept_disks: bool = False
    is_on_demand: bool = False
    is_used: bool | None = None
    is_detached: bool = False


def fate(lun: Leaving) -> Literal["lost", "released"]:
    """Return `released` for a LUN whose working map was removed, or for an unused one that may leave."""
    is_on_purpose = lun.kept_disks if lun.had_path is None else lun.had_path
    may_leave = lun.is_on_demand or lun.is_detached
    return "released" if is_on_purpose or (may_leave and lun.is_used is False) else "lost"
