"""Whether open maintenance windows explain the paths that a LUN lost between two looks at the SAN."""

from __future__ import annotations

from msgspec import Struct

from pathfleet.core.fabric.maintenance.placement import connection_ends
from pathfleet.core.fabric.model import path_states
from pathfleet.core.fabric.model.graph import members
from pathfleet.core.fabric.san import Fabric
from pathfleet.core.fabric.windows import Ends


class _Paths(Struct, frozen=True):
    """The connections of the paths of a LUN on a node, by the verdict of multipathd."""

    passing: set[Ends]
    failed: set[Ends]
    #: False if the passing ones have size 0, or have just lost their connections.
    has_working: bool


def planned_losses(before: Fabric, now: Fabric) -> set[tuple[str, str]]:
    """Return the LUNs, as node and WWID, that lack paths of open windows, have lost no other, and still have one.

    Paths that were broken before do not count.
    """
    in_maintenance: set[Ends] = set()
    for window in now.windows:
        if window.ended is None:
            in_maintenance |= window.taken_ends
    if not in_maintenance:
        return set()
    paths_before = _paths_by_lun(before)
    planned = set()
    for lun, paths in _paths_by_lun(now).items():
        if lun not in paths_before or not paths.has_working:
            continue
        newly_lost = paths_before[lun].passing - paths.passing
        lacks_planned_paths = paths.failed & in_maintenance
        if lacks_planned_paths and newly_lost <= in_maintenance:
            planned.add(lun)
    return planned


def _paths_by_lun(san: Fabric) -> dict[tuple[str, str], _Paths]:
    """Return the paths of all LUNs, by node and WWID."""
    graph = san.graph(san.stored_notes)
    ends = connection_ends(graph)
    by_lun = {}
    for group in graph.luns:
        listed = {ends[number] for number in members(group.paths)}
        passing = {ends[number] for number in members(path_states.passing(group))}
        paths = _Paths(passing, failed=listed - passing, has_working=bool(path_states.working(group, graph)))
        for wwid in group.luns:
            by_lun[group.node, wwid] = paths
    return by_lun
