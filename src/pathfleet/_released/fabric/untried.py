"""The released names of `core.fabric.untried`."""

from collections.abc import Mapping, Sequence

from pathfleet.core._boot.left_out import NotLoggedIn
from pathfleet.core._fabric.model.untried import changes, reasons, untried_paths, with_luns
from pathfleet.core._fabric.model.untried import remedy as _remedy
from pathfleet.core._fabric.report import FabricReport

__all__ = ["changes", "reasons", "remedy", "untried", "with_luns"]


def untried(report: FabricReport, wwids: Sequence[str], left: NotLoggedIn) -> Mapping[str, int]:
    """Return by WWID the connections of a report over which the node has not tried to get a path."""
    return untried_paths(report, wwids, left_out=left)


def remedy(node: str, left: NotLoggedIn) -> str:
    """Return the steps to log in now and at each boot."""
    return _remedy(node, left_out=left)
