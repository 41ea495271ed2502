"""The released names of `core.fabric.membership`."""

from collections.abc import Iterable, Mapping

from pathfleet.core._fabric.model.arrays import detect_arrays
from pathfleet.core._fabric.model.fabrics import fabrics
from pathfleet.core._fabric.model.membership import Membership, membership
from pathfleet.core._fabric.model.parts import DIRECT
from pathfleet.core._fabric.report import FabricReport, Target

__all__ = ["DIRECT", "Membership", "arrays", "fabrics", "membership"]


def arrays(
    reports: Iterable[FabricReport],
    targets: Mapping[str, Target],
    together: Iterable[Iterable[str]] = (),
    nodes: Iterable[tuple[str, str]] = (),
) -> dict[str, str]:
    """Return the array of each target port."""
    return detect_arrays(reports, targets, ports_of_one_array=together, other_node_names=nodes)
