"""Evidence that the parts of a maintenance window were down, and when they came back.

A *shared* part, such as a switch or a target port, can serve several nodes.
An *endpoint* is a target port, a node, or a part of one node, such as its HBA.

Clocks can jump, so a window stores the outages and boot ids from before its start instead of comparing times.
"""

from __future__ import annotations

import math
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Final

from msgspec import Struct

from pathfleet.core.fabric.maintenance.placement import NodeReports, PlacedWindow, Placement, interface_links
from pathfleet.core.fabric.model.graph import ConnectionOutage, Graph, Part, members, set_of, union
from pathfleet.core.fabric.model.host import Host
from pathfleet.core.fabric.model.ids import PartId
from pathfleet.core.fabric.model.parts import ConnectionSet
from pathfleet.core.fabric.windows import Window
from pathfleet.core.report.fabric import DOWN, UNTOLD
from pathfleet.core.wire.wire import REFRESH

#: A window stores the ends of at most this number of earlier outages.
_PAST_KEPT: Final = 200
#: No node returns from a reboot faster.
_BOOT_SECONDS: Final = 10
#: The end of something that still lasts.
_ONGOING: Final = math.inf


class Span(Struct, frozen=True):
    """Connections that were out of service from the time `start` to `end`."""

    connections: ConnectionSet
    start: float
    end: float


def was_down(part_id: str, placed: PlacedWindow, placement: Placement, reports: NodeReports) -> bool:
    """Return whether a part of an open window has had its outage.

    It has if the window has stored that, if its node has rebooted, or if all its connections were down at one moment.
    """
    graph = placement.graph
    window = placed.window
    if window.down and part_id in window.down:
        return True
    node = _node_of(part_id, graph)
    if node and node in reports.hosts and has_rebooted(window, reports.hosts[node]):
        return True
    is_whole_node = PartId.parse(part_id).is_node
    if node and is_whole_node and node in dict(window.boots):
        # the stored boot id would have shown a reboot, but the admin may have pulled the node's cables instead
        return was_unplugged(graph.of_node(node), graph, window)
    connections = _observable(_original_connections(part_id, placed, graph), graph)
    if not connections:
        return _was_down_without_connections(part_id, placed, graph, reports)
    return _were_connections_down(part_id, connections, placed, placement, reports)


def _were_connections_down(
    part_id: str, connections: ConnectionSet, placed: PlacedWindow, placement: Placement, reports: NodeReports
) -> bool:
    """Return whether all `connections` of a part were down at one moment of its window.

    For example, a switch was down if all running nodes lost their connections through it.
    """
    graph = placement.graph
    window = placed.window
    absent_nodes: list[Span] = []
    is_shared = not _node_of(part_id, graph)
    if is_shared:  # some nodes may be off, because the others still see the outage
        absent_nodes = [*_absent_nodes(placed, placement), *_reboots(placement, reports.hosts)]

    # Losses that other windows explain are ignored. For an endpoint they count, because they can hide its own outage:
    # for example, work on an HBA is invisible while its switch is off.
    other_windows = [] if _is_endpoint(part_id, graph) else list(_overlapping_windows(placed, placement))
    up_at_start = placed.worked_at_start | placed.up_at_start
    return were_down_together(
        connections, graph, window, up_at_start=up_at_start, absent_nodes=absent_nodes, other_windows=other_windows
    )


def _node_of(part_id: str, graph: Graph) -> str | None:
    """Return the node that a part is or belongs to, or None for a shared or unknown part."""
    parsed = PartId.parse(part_id)
    if parsed.is_node:
        return parsed.name
    part = graph.parts.get(part_id)
    return part.node if part else None


def _is_endpoint(part_id: str, graph: Graph) -> bool:
    """Return whether a part is a target port, or belongs to a single node."""
    return PartId.parse(part_id).kind == "array-port" or bool(_node_of(part_id, graph))


def _original_connections(part_id: str, placed: PlacedWindow, graph: Graph) -> ConnectionSet:
    """Return the connections that a part had at the start of a window, and that still exist."""
    part = graph.parts.get(part_id)
    if part:
        return placed.originally_taken_out & part.through
    # the part has another id by now, so it gets the connections that no other part of the window accounts for
    return placed.originally_taken_out & ~(placed.through_parts | placed.maybe_through_parts)


def _observable(connections: ConnectionSet, graph: Graph) -> ConnectionSet:
    """Return those of the connections that can show an outage: by the state of their session, or by their paths."""
    with_paths = union(group.paths for group in (*graph.luns, *graph.last_luns))
    without_paths = connections & ~with_paths
    # UNTOLD: the kernel reports no state of the session
    unobservable = set_of(number for number in members(without_paths) if graph.connections[number].session == UNTOLD)
    return connections & ~unobservable


def _was_down_without_connections(part_id: str, placed: PlacedWindow, graph: Graph, reports: NodeReports) -> bool:
    """Return whether a part was down during its window, judged by other evidence than its original connections.

    This is for parts whose connections are gone or report no state, and for parts that never had any.
    """
    part = graph.parts.get(part_id)
    if part and part.interfaces and not part.through:
        # for example, one interface of a bond: the connections survive its outage, so its link decides
        return _has_lost_all_links(part, graph, reports)
    if part and not _is_endpoint(part_id, graph):
        # for example, a switch after all its HBAs were replaced: the present state of the new connections decides
        up_now = part.through & ~graph.down
        return not up_now
    # the part is an endpoint or is gone, and replacing it counts as its outage
    return _was_replaced(_node_of(part_id, graph), placed, reports)


def _has_lost_all_links(part: Part, graph: Graph, reports: NodeReports) -> bool:
    """Return whether all network interfaces of a part are reported without link now."""
    links = interface_links(graph)
    return all(node not in reports.silent_nodes and links.get((node, name)) == DOWN for node, name in part.interfaces)


def _was_replaced(owner: str | None, placed: PlacedWindow, reports: NodeReports) -> bool:
    """Return whether connections of a window have vanished from a reporting node, as they do if a part is replaced.

    `owner`: the node of the part. For a shared part it is None, and any node counts.
    """
    for stored_index in placed.vanished_indexes:
        node, _, _ = placed.window.connections[stored_index]
        if owner in (None, node) and reports.is_reporting(node):
            return True
    return False


def _absent_nodes(placed: PlacedWindow, placement: Placement) -> Iterator[Span]:
    """Yield the connections of each silent node that need not witness an outage, from its missed report on.

    Such a node is in maintenance itself, or had no working path at the start of the window.
    """
    graph = placement.graph
    in_maintenance: set[str] = set()
    for other in placement.open:
        in_maintenance.update(other.window.nodes)
    nodes = (part for part in graph.parts.values() if part.kind == "node")
    for node in nodes:
        is_reporting = node.through & graph.current
        if is_reporting:
            continue
        was_gone_before = not node.through & placed.worked_at_start
        if node.name in in_maintenance or was_gone_before:
            _, last_report = graph.watched.get(node.name, (0, _ONGOING))  # if unknown, it is absent only now
            report_overdue_at = last_report + 2 * REFRESH
            yield Span(node.through, start=report_overdue_at, end=_ONGOING)


def _reboots(placement: Placement, hosts: Mapping[str, Host]) -> Iterator[Span]:
    """Yield the connections of each node that has rebooted in an open window, for the time that it surely was off.

    Reports do not show when it went down, so only the last seconds before the start of its agent count.
    """
    for placed in placement.open:
        for node, _ in placed.window.boots:
            host = hosts.get(node)
            if host and host.start and has_rebooted(placed.window, host):
                yield Span(placement.graph.of_node(node), start=host.start - _BOOT_SECONDS, end=host.start)


def _overlapping_windows(placed: PlacedWindow, placement: Placement) -> Iterator[Span]:
    """Yield the other windows that take out any connection of this one, for the time that they were open."""
    for other in placement.windows:
        if other is not placed and other.planned_down & placed.planned_down:
            yield Span(other.planned_down, other.window.start, other.window.ended or _ONGOING)


def were_down_together(
    connections: ConnectionSet,
    graph: Graph,
    window: Window,
    *,
    up_at_start: ConnectionSet,
    absent_nodes: Sequence[Span],
    other_windows: Sequence[Span],
) -> bool:
    """Return whether all connections of a part are down now, or were down at one moment of a window.

    `up_at_start`: the connections that were up when the window opened.
    `absent_nodes`: when nodes were off. Their connections are assumed to be down then.
    `other_windows`: when other maintenance was open. The part must have lost more than that work explains.
    """
    for time, down in _moments_to_check(connections, graph, window, absent_nodes, with_others=bool(other_windows)):
        assumed_down = union(_connections_at(time, absent_nodes))
        up = ~(down | assumed_down)
        seen_down = connections & down
        if connections & up:  # the part still worked
            continue
        if not seen_down:  # all its nodes were off, so its state is unknown
            continue
        was_down_from_start = not connections & up_at_start
        if was_down_from_start:
            return True
        newly_lost = seen_down & up_at_start
        if newly_lost & ~_lost_by_windows(other_windows, time, up):
            return True
    return False


def _moments_to_check(
    connections: ConnectionSet, graph: Graph, window: Window, absent_nodes: Sequence[Span], *, with_others: bool
) -> Iterator[tuple[float, ConnectionSet]]:
    """Yield each time at which all these connections may have been down, with the connections that were down then.

    These times are the present, and each moment at which one of the connections failed or a node went off.
    `with_others`: also look up the past state of all other connections in the SAN.
    """
    yield _ONGOING, graph.down  # the present
    outages = outages_since_start(window, graph, connections)
    if not outages:
        return
    down_spans = [Span(outage.over, outage.start, _known_until(outage, graph)) for outage in outages]
    if with_others:
        down_spans += _outages_beside(connections, graph)
    times = {outage.start for outage in outages} | {absence.start for absence in absent_nodes}
    for time in times:
        yield time, union(_connections_at(time, down_spans))


def _lost_by_windows(windows: Iterable[Span], time: float, up: ConnectionSet) -> ConnectionSet:
    """Return the connections of the windows that were open at this time, and had all their connections down."""
    return union(planned for planned in _connections_at(time, windows) if not planned & up)


def _connections_at(time: float, spans: Iterable[Span]) -> list[ConnectionSet]:
    """Return the connections of each span that includes this time."""
    return [span.connections for span in spans if span.start <= time <= span.end]


def _outages_beside(connections: ConnectionSet, graph: Graph) -> Iterator[Span]:
    """Yield the outages of all other connections."""
    for outage in graph.outages:
        other_connections = outage.over & ~connections
        if other_connections:
            yield Span(other_connections, outage.start, _known_until(outage, graph))


def _known_until(outage: ConnectionOutage, graph: Graph) -> float:
    """Return the end of an outage. An ongoing one is known only up to the last report of its node."""
    if outage.end != _ONGOING:
        return outage.end
    _, last_report = graph.watched.get(outage.node, (0, 0))
    return last_report


def was_unplugged(connections: ConnectionSet, graph: Graph, window: Window) -> bool:
    """Return whether the node with these connections has several ports, and all were without link at one moment.

    Lost connections or a single lost link are no proof of work on the node: a failed array or cable does the same.
    """
    ports = {graph.connections[number].initiator for number in members(connections)}
    if len(ports) < 2:
        return False
    outages = outages_since_start(window, graph, connections)
    link_losses = [Span(outage.unlinked, outage.start, outage.end) for outage in outages if outage.unlinked]
    for loss in link_losses:
        still_linked = connections & ~union(_connections_at(loss.start, link_losses))
        if not still_linked:
            return True
    return False


def past_outage_ends(graph: Graph, connections: ConnectionSet) -> tuple[int, ...]:
    """Return the times at which the latest outages of these connections ended, for `Window.past`."""
    ends = {int(outage.end) for outage in graph.outages if outage.over & connections and outage.end != _ONGOING}
    return tuple(sorted(ends)[-_PAST_KEPT:])


def outages_since_start(window: Window, graph: Graph, connections: ConnectionSet) -> list[ConnectionOutage]:
    """Return the outages of these connections that had not ended when the window started.

    Earlier outages are recognized by their end times in `window.past`. If that is full, all older ones are past too.
    """
    outages = [outage for outage in graph.outages if outage.over & connections]
    if window.past is None:  # the earlier outages were not recorded
        return [outage for outage in outages if outage.end >= window.start]
    past_ends = frozenset(window.past)
    is_truncated = len(past_ends) >= _PAST_KEPT
    earliest_end = min(past_ends) if is_truncated else 0
    return [outage for outage in outages if outage.end >= earliest_end and outage.end not in past_ends]


def return_times(placed: PlacedWindow, graph: Graph) -> frozenset[float]:
    """Return the times at which connections or nodes of an open window came back, each by the clock of its node."""
    window = placed.window
    times = {outage.end for outage in outages_since_start(window, graph, placed.possibly_affected)}
    for node in window.nodes:
        agent_start, _ = graph.watched.get(node, (0, 0))
        has_restarted = agent_start > window.start
        if has_restarted:
            times.add(agent_start)
    return frozenset(times - {_ONGOING})


def boots_of(hosts: Iterable[Host]) -> tuple[tuple[str, str], ...]:
    """Return each node with its boot id, for `Window.boots`."""
    # after a downgrade, the store has the boot id of an earlier agent, whose start differs
    return tuple((host.node, host.boot.id) for host in hosts if host.boot and host.boot.start == host.start)


def has_rebooted(window: Window, host: Host) -> bool:
    """Return whether a node was booted during a window, which its boot id shows.

    If the window stored no id, a restart of the agent counts, unless the agent reports that there was no boot.
    """
    boot = host.boot
    boot_id_at_start = dict(window.boots).get(host.node)
    if boot_id_at_start:
        return boot is not None and boot.id != boot_id_at_start
    has_agent_restarted = (host.start or 0) > window.start
    if boot and boot.start == host.start:  # the running agent reports whether it is the first since the boot
        return has_agent_restarted and boot.new
    return has_agent_restarted
