"""The LUNs and paths that a node had or needs, and cannot rely on now."""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Iterator, Mapping
from typing import Final

from msgspec.structs import replace

from pathfleet.core.fabric.answers.messages import Lack
from pathfleet.core.fabric.model import path_states
from pathfleet.core.fabric.model.graph import LunGroup, members, set_of, union
from pathfleet.core.fabric.model.naming import gap_name, route_name
from pathfleet.core.fabric.model.parts import ConnectionSet
from pathfleet.core.fabric.state.san_state import SanState
from pathfleet.core.matrix.cells import cells
from pathfleet.core.matrix.matrix import Cell, State
from pathfleet.core.report.fabric import UNNAMED, UNREADABLE

#: A text names this many LUNs. `Lack.luns` has all.
_LUNS_NAMED: Final = 20


def doubts(san: SanState, node: str) -> list[str]:
    """Return why the reports cannot show all that a node lacks."""
    if san.store_lost_at is not None and san.store_failure:  # unreadable windows do not matter here
        return [san.store_failure]
    if node not in san.nodes.columns:
        return [f"no agent reports for {node}"]
    column = san.nodes.columns[node]
    if node in san.nodes.unknown:
        return san.nodes.why_unknown([node])
    # other answers give an agent time to restart, but this stop can be the beginning of a reboot
    if column.published.info and column.published.info.stopped:
        return [f"the agent on {node} has stopped"]
    # the counts of the maps cover paths without a name, and users do not matter here
    gaps = [gap for gap in san.graph.gaps if gap.node == node and gap.reason not in (UNNAMED, UNREADABLE)]
    return [*(f"{node} has {gap_name(gap.reason)}" for gap in gaps), *column.unread_state]


def lacks(san: SanState, node: str) -> list[Lack]:
    """Return the LUNs that a reporting node cannot use, and then the paths that it lacks."""
    by_wwid = cells(san.nodes.columns[node], san.inputs.expectations)
    troubled = {wwid: cell for wwid, cell in by_wwid.items() if cell.state is not State.OPTIMAL}
    unusable = {wwid: cell for wwid, cell in troubled.items() if cell.state is not State.DEGRADED}
    of_connections = list(_of_connections(san, node, troubled))
    explained = {wwid for lack in of_connections for wwid in lack.luns}.union(unusable)
    degraded = {wwid: cell for wwid, cell in troubled.items() if wwid not in explained}
    of_paths = [replace(lack, kind="path") for lack in _of_luns(san, degraded)]
    return [*_of_luns(san, unusable), *of_connections, *of_paths]


def last_return(san: SanState, node: str) -> float:
    """Return when a node booted or one of its connections came back, whichever was later, by our clock."""
    host = san.nodes.hosts[node]
    times = [outage.end for outage in san.graph.outages if outage.node == node and outage.end < math.inf]
    if host.boot and host.boot.new:
        times.append(host.boot.start)
    return max(times, default=0) - san.nodes.clock_offsets.get(node, 0)


def luns_text(san: SanState, wwids: tuple[str, ...]) -> str:
    """Return LUNs for a sentence, such as `LUNs db and web`."""
    noun = "LUN" if len(wwids) == 1 else "LUNs"
    return f"{noun} {san.names.luns(wwids, _LUNS_NAMED)}"


def _of_luns(san: SanState, by_wwid: Mapping[str, Cell]) -> Iterator[Lack]:
    """Yield one entry for the LUNs whose cells have the same reason."""
    luns_by_reason = defaultdict[str, list[str]](list)
    for wwid, cell in sorted(by_wwid.items()):
        luns_by_reason[cell.reason].append(wwid)
    for reason, wwids in luns_by_reason.items():
        luns = tuple(wwids)
        yield Lack("lun", f"{luns_text(san, luns)}: {reason}", luns)


def _of_connections(san: SanState, node: str, troubled: Mapping[str, Cell]) -> Iterator[Lack]:
    """Yield one entry for each pair of ports and each fault of its paths."""
    graph = san.graph
    groups = list(graph.groups_near(graph.of_node(node)))
    luns_by_fault = defaultdict[tuple[int, str], list[str]](list)
    for group in groups:
        remaining = group.paths & ~graph.replaced
        for fault, paths in _faults(san, group, is_troubled=not troubled.keys().isdisjoint(group.luns)).items():
            for number in members(paths & remaining):
                luns_by_fault[number, fault] += group.luns
            remaining &= ~paths
    for number in members(_down_without_luns(san, node, groups)):
        luns_by_fault[number, "is down"] = []
    for (number, fault), wwids in sorted(luns_by_fault.items()):
        connection = graph.connections[number]
        route = route_name(node, connection.initiator, connection.target, graph, san.names)
        luns = tuple(sorted(wwids))
        text = f"the path {route} {fault}"
        if len(luns) < sum(len(group.luns) for group in groups if group.paths & (1 << number)):
            text += f" for {luns_text(san, luns)}"  # the other LUNs have that path
        yield Lack("path", text, luns)


def _faults(san: SanState, group: LunGroup, *, is_troubled: bool) -> dict[str, ConnectionSet]:
    """Return the paths of a group by the words for their fault, the worst first."""
    graph = san.graph
    slow_or_flapping = union(cause.through for cause in san.seen.causes if cause.state == "unsteady")
    return {
        "has no link": graph.unlinked,
        "has not logged in since the boot": group.untried,
        "is down": graph.down,
        "does not answer": graph.hanging | graph.held_up,
        # with `paths-expected`, a healthy LUN lacks its paths to the standby controller
        "is not usable": path_states.failed(group) if is_troubled else 0,
        # some arrays always have standby paths of size 0
        "rejects requests": group.rejecting & ~group.empty,
        "is marginal": group.marginal,
        "is slow or flapping": slow_or_flapping,
    }


def _down_without_luns(san: SanState, node: str, groups: list[LunGroup]) -> ConnectionSet:
    """Return the failed connections that no map uses now, but that a disk or the next LUN on demand needs."""
    graph = san.graph
    without_maps = graph.of_node(node) & ~union(group.paths for group in groups)
    of_disks = union(over for _disk, over in graph.disks) & graph.down
    # a plug-in may log out between its LUNs, so only a lost link shows a fault
    unlinked = members(without_maps & graph.unlinked)
    on_demand = set_of(number for number in unlinked if graph.notes.is_on_demand([graph.connections[number].target]))
    return without_maps & (of_disks | on_demand)
