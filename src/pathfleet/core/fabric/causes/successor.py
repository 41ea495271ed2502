"""What became of a cause that is no longer found: repaired, part of a larger failure, or unknown.

The *successor* of a former cause is the current cause that includes it. For example, a port fails, and later its whole
switch. The cause of the switch is then the successor of the cause of the port.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable
from typing import Final

from pathfleet.core.fabric.causes.causes import IP_TRANSPORTS, Cause
from pathfleet.core.fabric.model import path_states
from pathfleet.core.fabric.model.graph import Graph, members, set_of, union
from pathfleet.core.fabric.model.ids import LOGIN, CauseId, Mode
from pathfleet.core.fabric.model.parts import Connection, ConnectionSet

#: How a cause ends without a known repair: what was missing is given up, or the reason is another one or unknown.
GIVEN_UP: Final = "no-longer-expected"
CLOSED: Final = "closed"
_ALL_CONNECTIONS: Final = -1


def successor(former: str, causes: Iterable[Cause], graph: Graph, last: Collection[Connection] = ()) -> str | None:
    """Return the id of the current cause that includes a former one, or None if the failure is over.

    Returns `former` itself if it cannot be called over: its connections still fail but no single cause has all, no
    node reports them, or a slow part cannot be measured now. `last`: its last connections, if they are known.
    """
    former_id = CauseId.parse(former)
    if former_id.kind == LOGIN:
        return _after_missing_login(former_id, causes, graph)
    if former_id.kind == "scattered" and last:
        return _after_scattered(former, last, tuple(causes), graph)
    through = _connections_at(former_id, graph)
    if not through:  # the part is gone, or it is one interface of a working bond
        return None
    if not through & graph.current:
        return former
    if former_id.mode is Mode.UNSTEADY:  # that the part is down now is another cause
        return _wider_cause(former_id, through & graph.current, causes)
    if former_id.mode is Mode.STALLED:
        if former_id.wwid:
            through = _stalled_or_lost(former_id.wwid, graph)
        return _after_stall(through, causes, graph)
    failed = _failed_for_lun(former_id.wwid, through, graph) if former_id.wwid else _failed_entirely(through, graph)
    if failed:
        return _failure_including(failed, causes) or former
    if former_id.mode is Mode.SLOW:
        return _after_slowness(former_id, through, causes, graph)
    return None


def unresolved(former: str, failed: Collection[str], graph: Graph) -> str | None:
    """Return how a cause without a successor has ended, None if it was repaired.

    `GIVEN_UP`: its part, connections or paths are no longer expected. `CLOSED`: an unsteady part was declared
    replaced, or nothing shows whether a missing login happened.
    `failed`: the ids of its last connections, empty if they are unknown.
    """
    former_id = CauseId.parse(former)
    if former_id.kind == LOGIN:
        if not failed:
            return CLOSED
    elif former_id.part_id and former_id.part_id not in graph.parts:  # the part was removed
        return GIVEN_UP
    if former_id.mode is Mode.UNSTEADY:
        return CLOSED if former_id.part_id in graph.notes.replaced else None
    if _is_still_expected(former_id, failed, graph):
        return None
    return GIVEN_UP


def _is_still_expected(former: CauseId, failed_ids: Collection[str], graph: Graph) -> bool:
    """Tell a repair from a removal: return whether any failed connection of a former cause still exists.

    For a LUN, it must still be a path of that LUN. If `failed_ids` are unknown, any connection of the part counts.
    """
    wwid = former.wwid
    if not failed_ids and not wwid:  # the caller has checked that the part exists
        return True
    expected = _connections_named(failed_ids, graph) if failed_ids else _connections_at(former, graph)
    if wwid:
        expected &= union(group.paths for group in graph.luns if wwid in group.luns)
    return bool(expected)


def _connections_at(cause_id: CauseId, graph: Graph) -> ConnectionSet:
    """Return the connections of a cause's part: none if it is gone, and all for LUNs that fail everywhere."""
    part_id = cause_id.part_id
    if not part_id:
        return _ALL_CONNECTIONS
    part = graph.parts.get(part_id)
    return part.through if part else 0


def _connections_named(ids: Collection[str], graph: Graph) -> ConnectionSet:
    return set_of(number for number, connection in enumerate(graph.connections) if connection.id in ids)


def _after_scattered(former: str, last: Iterable[Connection], causes: Collection[Cause], graph: Graph) -> str | None:
    """Return the successor of scattered failures. Like a failed part, they end when one of their connections works."""
    through = _connections_named({connection.id for connection in last}, graph)
    reported = through & graph.current
    if not reported:
        return former if through else None
    failing = union(cause.through for cause in causes if cause.state != "unsteady")
    if reported & ~failing:
        return None
    return _failure_including(reported, causes) or former


def _after_missing_login(former: CauseId, causes: Iterable[Cause], graph: Graph) -> str | None:
    """Return the cause for which a node may still lack a login, or the former one while the node does not report."""
    connections = graph.of_node(former.name)
    if connections and not connections & graph.current:
        return str(former)
    over_ip = set_of(number for number in members(connections) if _is_over_ip(number, graph))
    # a path that has a disk has had its login
    lacking = union(group.untried | (group.gone & over_ip) for group in graph.groups_near(connections))
    for cause in causes:
        if cause.state != "unsteady" and cause.through & lacking:
            return cause.id
    return None


def _is_over_ip(number: int, graph: Graph) -> bool:
    connection = graph.connections[number]
    return graph.initiators[connection.node, connection.initiator].transport in IP_TRANSPORTS


def _after_stall(through: ConnectionSet, causes: Iterable[Cause], graph: Graph) -> str | None:
    """Return the cause that continues the hang of a part with the connections `through`, None if there is none.

    That is another hang, or any failed part once all these connections are down. One shared connection is
    enough, because the kernel gives them up one by one.
    """
    is_down = bool(_failed_entirely(through, graph))
    for cause in causes:
        is_failed_part = cause.state != "unsteady" and not cause.luns
        if cause.through & through and (cause.hangs or (is_failed_part and is_down)):
            return cause.id
    return None


def _stalled_or_lost(wwid: str, graph: Graph) -> ConnectionSet:
    """Return the stalled connections of the nodes that wait for a LUN, or else its paths if none of them works."""
    waiting = union(graph.of_node(node) for node, luns in graph.waiting.items() if wwid in luns)
    return (waiting & graph.stalled) or _failed_for_lun(wwid, _ALL_CONNECTIONS, graph)


def _after_slowness(former: CauseId, through: ConnectionSet, causes: Iterable[Cause], graph: Graph) -> str | None:
    """Return the cause that continues the slowness of a part with the connections `through`, None if it is over."""
    wider = _wider_cause(former, through & graph.current, causes)
    if wider:
        return wider
    if through & graph.even:  # a connection is measured as fast again
        return None
    if through & graph.last_slow:  # the nodes that found it slow cannot measure now, so their last result stays
        return str(former)
    return None


def _wider_cause(former: CauseId, connections: ConnectionSet, causes: Iterable[Cause]) -> str | None:
    """Return another cause of the same mode that has all these connections."""
    for cause in causes:
        if cause.mode is former.mode and not connections & ~cause.through and cause.id != str(former):
            return cause.id
    return None


def _failure_including(connections: ConnectionSet, causes: Iterable[Cause]) -> str | None:
    """Return the cause that has all these failed connections, unless it is unsteady or hangs.

    A hang is another fault than the failure of its connections, so it continues no earlier cause.
    """
    for cause in causes:
        if not connections & ~cause.through and cause.state != "unsteady" and not cause.hangs:
            return cause.id
    return None


def _failed_entirely(through: ConnectionSet, graph: Graph) -> ConnectionSet:
    """Return the reported connections of a part, 0 if one of them works."""
    reported = through & graph.current
    return 0 if reported & ~graph.down else reported


def _failed_for_lun(wwid: str, through: ConnectionSet, graph: Graph) -> ConnectionSet:
    """Return the paths of a LUN through a part, 0 if one of them works."""
    failed = 0
    for group in graph.luns:
        if wwid not in group.luns:
            continue
        if path_states.working(group, graph) & through:
            return 0
        failed |= group.paths & through & graph.current
    return failed
