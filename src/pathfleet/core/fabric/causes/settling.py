"""Decide when each cause has settled. Only its own connections count, and every wait has a limit.

A cause is *quiet* once its connections have stayed the same for some seconds. It has *settled* when it is quiet, or
when it has kept changing for `_LIMIT_SECONDS`. It is *hidden* while a larger cause takes its place. For example, a
failed port is hidden while its whole switch is down.

The times of waits are those at which reports arrived here, because the clocks of the nodes can differ.
"""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.fabric.causes.causes import Cause, shows_only_sessions
from pathfleet.core.fabric.model import path_states
from pathfleet.core.fabric.model.graph import ConnectionOutage, Graph, members, union
from pathfleet.core.fabric.model.parts import ConnectionSet
from pathfleet.core.report.fabric import GONE, UNTOLD
from pathfleet.core.wire.cluster_size import SMALL

#: Links and sessions are reported at once; where they are not, path checkers need up to 20 s for idle paths.
SETTLE_SECONDS: Final = 10.0
SETTLE_UNTOLD_SECONDS: Final = 25.0
#: The further wait if the report of another node could turn several causes into one.
_LATE_REPORT_SECONDS: Final = 20.0
#: After its start, an agent can need this long to find out that the boot has left out a login.
_FIRST_EXAMINATION_SECONDS: Final = 45.0
#: A cause whose connections keep changing has settled after this time.
_LIMIT_SECONDS: Final = 60.0
#: A larger cause that lasts longer than this gets its own alert, so the ones that it hides start again.
_HIDDEN_SECONDS: Final = 120.0


class _Extent(Struct, frozen=True):
    """The ids of a cause's connections: all `failed` ones, and those of LUNs that are `cut_off` or stalled."""

    failed: frozenset[str]
    cut_off: frozenset[str]


class Settling(Struct, frozen=True):
    """How long a cause has been visible, and how long unchanged. The time under a larger cause does not count.

    `began` is the start of the failure itself, which tells a hidden cause from a new one with the same id.
    """

    extent: _Extent
    began: float | None
    appeared: float
    #: The first and the last change since it was last quiet.
    first_change: float
    last_change: float
    quiet_seconds: float = SETTLE_SECONDS
    hidden_at: float | None = None
    #: For a part of one node, when the last of its connections failed, by the clock of that node.
    reported_loss: int | None = None
    #: Whether connections of many nodes had their latest loss at that time, as in the failure of a switch.
    is_common_loss: bool = False

    @property
    def settles_at(self) -> float:
        """The time from which the cause counts as settled, unless it changes."""
        return min(self.last_change + self.quiet_seconds, self.first_change + _LIMIT_SECONDS)

    def is_quiet_at(self, time: float) -> bool:
        """Return whether the cause has been unchanged for long enough at this time."""
        return time >= self.last_change + self.quiet_seconds


def follow_settling(
    before: Mapping[str, Settling],
    causes: Sequence[Cause],
    began: Mapping[str, float | None],
    graph: Graph,
    now: float,
) -> dict[str, Settling]:
    """Return by id the state of the current causes, and of those that a larger one may hide for a moment.

    `began`: the start time of each current cause by id.
    """
    hidden = _as_hidden(before, now)  # this drops the causes that have been gone for too long
    if not causes:
        return hidden
    remembered = {cause_id: before[cause_id] for cause_id in hidden}
    visible = _visible_states(remembered, causes, began, graph, now)
    return hidden | visible  # a former cause stays hidden unless it is visible now


def _visible_states(
    before: Mapping[str, Settling],
    causes: Sequence[Cause],
    began: Mapping[str, float | None],
    graph: Graph,
    now: float,
) -> dict[str, Settling]:
    """Return the next state of each current cause. All mappings are by the id of the cause."""
    paths_of_lost_luns = union(group.paths for group in graph.luns if not path_states.working(group, graph))
    cut_off = graph.stalled | paths_of_lost_luns
    awaiting_reports = _awaiting_reports(causes, graph)
    losses = _reported_losses(causes, graph)
    common = _common_losses(losses, graph)
    states = {}
    for cause in causes:
        extent, former = _extent(cause, cut_off, graph), before.get(cause.id)
        state = _next_state(former, extent, began[cause.id], now)
        state = replace(state, reported_loss=losses.get(cause.id), is_common_loss=cause.id in common)
        if former and _has_failed_again(former, state):
            state = replace(state, appeared=now)
        if not state.is_quiet_at(now):  # a quiet cause keeps its waiting time, so that it stays settled
            quiet_seconds = _quiet_seconds(cause, graph, awaits_reports=cause.id in awaiting_reports)
            if _may_lack_login(cause, graph, state.appeared):
                quiet_seconds = max(quiet_seconds, _FIRST_EXAMINATION_SECONDS)
            state = replace(state, quiet_seconds=quiet_seconds)
        states[cause.id] = state
    return states


def _reported_losses(causes: Sequence[Cause], graph: Graph) -> dict[str, int]:
    """Return by id the `reported_loss` of the causes whose node has seen them begin."""
    lasting = defaultdict[str | None, list[ConnectionOutage]](list)
    for outage in graph.outages:
        if outage.end == math.inf and not outage.found:
            lasting[outage.node].append(outage)
    losses = {}
    for cause in causes:
        if cause.part is None or cause.state == "unsteady":
            continue
        if starts := [outage.start for outage in lasting[cause.part.node] if outage.over & cause.through]:
            losses[cause.id] = max(starts)
    return losses


def _common_losses(losses: Mapping[str, int], graph: Graph) -> set[str]:
    """Return the ids of the losses that coincide with those of more nodes than a small cluster has."""
    nodes_by_start = _latest_losses(graph) if losses else {}
    common_times = set()
    for time in set(losses.values()):
        near = (nodes for start, nodes in nodes_by_start.items() if abs(start - time) <= SETTLE_UNTOLD_SECONDS)
        if len(set[str]().union(*near)) > SMALL:
            common_times.add(time)
    return {cause_id for cause_id, time in losses.items() if time in common_times}


def _latest_losses(graph: Graph) -> dict[int, set[str]]:
    """Return by time the nodes on which a connection had its latest loss then."""
    nodes_by_start = defaultdict[int, set[str]](set)
    lost_later: ConnectionSet = 0
    for outage in reversed(graph.outages):
        if outage.over & lost_later != outage.over:
            nodes_by_start[outage.start].add(outage.node)
            lost_later |= outage.over
    return nodes_by_start


def _has_failed_again(former: Settling, state: Settling) -> bool:
    """Return whether a part has worked between two updates. A busy reader can miss the report of its repair."""
    if former.reported_loss is None or state.reported_loss is None:
        return False
    return former.extent.failed == state.extent.failed and state.reported_loss > former.reported_loss


def _as_hidden(states: Mapping[str, Settling], now: float) -> dict[str, Settling]:
    """Return the state that each cause has if it is not visible now, because a larger one may hide it.

    A cause is forgotten once it has been hidden for too long, or if the clock was set back.
    """
    hidden = {}
    for cause_id, state in states.items():
        hidden_at = now if state.hidden_at is None else state.hidden_at
        if 0 <= now - hidden_at <= _HIDDEN_SECONDS:
            hidden[cause_id] = replace(state, hidden_at=hidden_at)
    return hidden


def connection_ids(connections: ConnectionSet, graph: Graph) -> Iterator[str]:
    """Yield the ids of these connections. Unlike their numbers, they stay valid in the next graph."""
    return (graph.connections[number].id for number in members(connections))


def _extent(cause: Cause, cut_off: ConnectionSet, graph: Graph) -> _Extent:
    """Return the connections whose change makes a cause wait again.

    `cut_off`: all connections that are stalled, or belong to LUNs without a working path.
    """
    if cause.state == "unsteady":  # each loss of a flapping part is a cause of its own
        return _Extent(frozenset(), frozenset())
    return _Extent(
        failed=frozenset(connection_ids(cause.through, graph)),
        cut_off=frozenset(connection_ids(cause.through & cut_off, graph)),
    )


def _next_state(former: Settling | None, extent: _Extent, began: float | None, now: float) -> Settling:
    """Return the state of a visible cause. It starts again for a new failure, or if the clock was set back."""
    if former is None or former.began != began or former.last_change > now:
        return Settling(extent, began, appeared=now, first_change=now, last_change=now)
    if former.hidden_at is not None or former.extent != extent:
        return _changed(former, extent, now)
    return former


def _changed(state: Settling, extent: _Extent, now: float) -> Settling:
    """Return the state of a cause that has other connections now, or is visible again.

    Hidden time does not count. For example, after 30 s under a larger cause, it counts as having appeared 30 s later.
    """
    last_visible = now if state.hidden_at is None else state.hidden_at
    hidden_seconds = now - last_visible
    appeared = state.appeared + hidden_seconds
    first_change = state.first_change + hidden_seconds
    if state.is_quiet_at(last_visible):  # a new series of changes begins
        first_change = now
    return Settling(extent, state.began, appeared=appeared, first_change=first_change, last_change=now)


def _quiet_seconds(cause: Cause, graph: Graph, *, awaits_reports: bool) -> float:
    """Return the time for which a cause must stay unchanged to settle.

    It is longer if a connection reports no session state (`UNTOLD`), because only the slower path checker then shows a
    failure, and if late reports of other nodes can still change the cause.
    """
    needs_path_checker = any(graph.connections[number].session == UNTOLD for number in members(cause.through))
    seconds = SETTLE_UNTOLD_SECONDS if needs_path_checker else SETTLE_SECONDS
    if awaits_reports:
        seconds += _LATE_REPORT_SECONDS
    return seconds


def _may_lack_login(cause: Cause, graph: Graph, appeared: float) -> bool:
    """Return whether a cause rests only on sessions that were absent when their agents started, just before it."""
    are_gone = all(graph.connections[number].session == GONE for number in members(cause.through))
    if not are_gone or not shows_only_sessions(cause, graph):
        return False
    absent_at_start = 0
    for outage in graph.outages:
        if outage.end != math.inf or outage.node in graph.left_out or outage.node not in graph.watched:
            continue
        started, _ = graph.watched[outage.node]
        if abs(appeared - started) < _FIRST_EXAMINATION_SECONDS and (outage.found or outage.start < started):
            absent_at_start |= outage.over
    return not cause.through & ~absent_at_start


def _awaiting_reports(causes: Sequence[Cause], graph: Graph) -> set[str]:
    """Return the ids of the causes on single nodes that share a target port with such a cause on another node.

    They may be one failure: the remaining nodes seem to reach that port, but their reports can be late. Connections
    that are known to flap do not count.
    """
    flapping = union(cause.through for cause in causes if cause.flapping)
    nodes_by_target = defaultdict[str, set[str]](set)
    causes_by_target = defaultdict[str, set[str]](set)
    for cause in causes:
        if cause.state == "unsteady" or not (cause.part and cause.part.node):
            continue
        for number in members(cause.through & ~flapping):
            target = graph.connections[number].target
            nodes_by_target[target].add(cause.part.node)
            causes_by_target[target].add(cause.id)
    awaiting = set[str]()
    for target, nodes in nodes_by_target.items():
        if len(nodes) > 1:
            awaiting |= causes_by_target[target]
    return awaiting
