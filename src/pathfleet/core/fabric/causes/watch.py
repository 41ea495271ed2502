"""Causes over time: when each began, and whether it can still change.

While news of a break still arrives, the first answer may name another part. After a repair, links return before paths.
A cause has settled when its failing connections have not changed for a while.

The *watch* is the series of updates. What had failed before the first one has an unknown start: `_BEFORE_WATCH`.
A cause consists of *failures* of single connections. Each has a start time and a key:

* The connection is down: the key is its id.
* A LUN *fails alone*, which means that the connection is up: the id, a tab and the WWID.
* I/O stalls on the connection: the id, a tab and the word for a stall.
"""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping
from functools import cache
from typing import Final

from msgspec import Struct

from pathfleet.core.fabric.causes.causes import Cause, causes_with
from pathfleet.core.fabric.causes.flapping import Flaps, follow_flaps
from pathfleet.core.fabric.causes.lun_failures import LunReach, failing_alone, lun_failures
from pathfleet.core.fabric.causes.settling import Settling, connection_ids, follow_settling
from pathfleet.core.fabric.model.graph import Graph, members, set_of, union
from pathfleet.core.fabric.model.ids import Mode
from pathfleet.core.fabric.model.parts import ConnectionSet

#: The start time of a failure that was there when the watch began.
_BEFORE_WATCH: Final = 0.0
#: Two estimates for the start of one stall can differ by the time between two samples.
_SAME_START_SECONDS: Final = 10


class Seen(Struct, frozen=True):
    """The causes at one time, and what the next update needs of the past."""

    causes: tuple[Cause, ...] = ()
    #: The start time of each cause by id, None if it is older than this watch.
    since: Mapping[str, float | None] = {}
    #: The start time of each failure by the id of its connection. Where only a LUN fails, a tab and its WWID follow.
    failing: Mapping[str, float] = {}
    #: For each LUN that fails alone, the ids of the connections over which it worked meanwhile.
    worked: Mapping[str, frozenset[str]] = {}
    #: Those of these connections that are down now.
    served: Mapping[str, ConnectionSet] = {}
    #: By id, how long each cause has been unchanged.
    settling: Mapping[str, Settling] = {}
    flaps: Flaps = Flaps()

    def unsettled(self, now: float) -> frozenset[str]:
        """Return the ids of the causes that can still change without another failure."""
        followed = (cause.id for cause in self.causes if cause.id in self.settling)
        return frozenset(cause_id for cause_id in followed if now < self.settling[cause_id].settles_at)

    @property
    def until(self) -> float:
        """The time at which a cause ends without any news."""
        return min((cause.flapping.until for cause in self.causes if cause.flapping), default=math.inf)


def follow(before: Seen | None, graph: Graph, now: float, others: Iterable[str] = ()) -> Seen:
    """Return the causes in a graph, with their start times from before.

    Without `before`, the watch begins now, so the start of the present failures is unknown.
    `others`: ids of causes that are no parts of the graph, such as a node that does not report. They get a start time
    too.
    """
    start_if_new = _BEFORE_WATCH if before is None else now
    before = before or Seen()
    failing_luns = failing_alone(graph)
    serving = _remember_serving(before.worked, failing_luns, graph)
    flaps = follow_flaps(before.flaps, graph, now)
    causes = causes_with(graph, lun_failures(graph, failing_luns, serving.served), flaps.parts)
    causes.sort(key=_worst_first)

    since = {cause_id: before.since.get(cause_id, _known_time(start_if_new)) for cause_id in others}
    failing = _hidden_failures(before.failing, graph)
    for cause in causes:
        failure_times = _failure_times(cause, before, graph, start_if_new)
        since[cause.id] = _start_time(cause, before, failure_times.values(), start_if_new)
        if age := _age_at_restart(cause, graph):
            failure_times |= _backdated(failure_times, now - age)
            starts = before.since.get(cause.id), *failure_times.values()
            since[cause.id] = min(filter(None, starts), default=None)
        failing |= failure_times

    return Seen(
        causes=tuple(causes),
        since=since,
        failing=failing,
        worked=serving.worked,
        served=serving.served,
        settling=follow_settling(before.settling, causes, since, graph, now),
        flaps=flaps,
    )


def _known_time(start: float | None) -> float | None:
    """Return a start time, or None if it lies before the watch."""
    return None if start == _BEFORE_WATCH else start


def _worst_first(cause: Cause) -> tuple[bool, int, str]:
    """Return the sort key that puts failed parts before unsteady ones, and large ones before small ones."""
    return cause.state == "unsteady", -cause.through.bit_count(), cause.id


def _failure_times(cause: Cause, before: Seen, graph: Graph, start_if_new: float) -> dict[str, float]:
    """Return the start of each failure of a cause, by its key. A known failure keeps its start from `before`."""
    if cause.state == "unsteady":  # such a part still works
        return {}
    times = dict.fromkeys(connection_ids(cause.through & graph.down, graph), start_if_new)
    first_lun = min(cause.luns, default="")  # one LUN stands for all LUNs of the cause
    for connection_id in connection_ids(cause.through & ~graph.down, graph):
        times[f"{connection_id}\t{first_lun}"] = start_if_new
    if cause.hangs:
        for number in members(cause.through & graph.stalled):
            connection = graph.connections[number]
            age = 0 if start_if_new == _BEFORE_WATCH else graph.stall_ages[connection.node]
            times[f"{connection.id}\t{Mode.STALLED.value}"] = start_if_new - age  # a stall is older than its report
    return {failure: before.failing.get(failure, time) for failure, time in times.items()}


def _start_time(cause: Cause, before: Seen, failure_times: Collection[float], start_if_new: float) -> float | None:
    """Return when a cause began, None if it is older than this watch.

    A known cause keeps its start. A new one began when the last of its connections failed, which can be long ago if a
    larger cause hid it or its node did not report.
    """
    last_failure = max(failure_times, default=start_if_new)
    start = _known_time(before.since.get(cause.id, last_failure))
    if start is not None and cause.hangs:
        # a stall that spreads is still the same stall, so it began with its first connection
        return _known_time(min(start, *failure_times))
    return start


def _age_at_restart(cause: Cause, graph: Graph) -> int:
    """Return how old a stall was when its agent restarted, otherwise 0. It is at least that old now, by any clock."""
    if not (graph.resumed and cause.hangs):
        return 0
    return max((graph.resumed.get(number, 0) for number in members(cause.through & graph.stalled)), default=0)


def _backdated(failure_times: Mapping[str, float], start: float) -> dict[str, float]:
    """Return the `start` of a stall for those of its failures whose beginning this watch has missed."""
    backdated = {}
    for failure, time in failure_times.items():
        is_connection_up = "\t" in failure
        is_late = failure.endswith(f"\t{Mode.STALLED.value}") and time > start + _SAME_START_SECONDS
        if is_late or (is_connection_up and time == _BEFORE_WATCH):
            backdated[failure] = start
    return backdated


def _hidden_failures(failing: Mapping[str, float], graph: Graph) -> dict[str, float]:
    """Return the former failures that cannot be checked now, so that they keep their start times.

    A node that stops reporting hides all its failures. A connection that is down, or has just returned, hides whether
    a single LUN still fails over it.
    """
    if not failing:
        return {}
    all_connections = (1 << len(graph.connections)) - 1
    unreported = set(connection_ids(all_connections & ~graph.current, graph))
    returning = union(group.returning for group in graph.luns)
    with_unknown_lun_states = unreported.union(connection_ids(graph.down | returning, graph))
    hidden = {}
    for failure, start in failing.items():
        connection_of_lun, _, _ = failure.rpartition("\t")  # empty if the whole connection failed
        if failure in unreported or connection_of_lun in with_unknown_lun_states:
            hidden[failure] = start
    return hidden


class _ServingConnections(Struct, frozen=True):
    """By WWID, the ids of the connections over which a LUN `worked`. `served`: those of them that are down now."""

    worked: Mapping[str, frozenset[str]]
    served: Mapping[str, ConnectionSet]


def _remember_serving(
    worked_before: Mapping[str, frozenset[str]], reaches: Mapping[str, LunReach], graph: Graph
) -> _ServingConnections:
    """Return the connections over which the array serves each LUN that fails alone, including those that went down.

    For example, a LUN is unmapped at port A and works at port B. Then B goes down. Unless B is remembered, the LUN
    seems to be unmapped everywhere.
    """
    if not reaches:
        return _ServingConnections({}, {})

    @cache  # many LUNs have the same connections
    def ids_of(connections: ConnectionSet) -> frozenset[str]:
        return frozenset(connection_ids(connections, graph))

    down_by_id = {graph.connections[number].id: number for number in members(graph.down)}
    served_elsewhere = _served_elsewhere(graph)
    worked = {}
    served = {}
    for wwid, reach in reaches.items():
        formerly_working = worked_before.get(wwid)
        if formerly_working is None:  # a new failure, so only ALUA states can tell
            served[wwid] = served_elsewhere.get(wwid, 0)
        elif ids_of(reach.failing).isdisjoint(formerly_working):  # the failure has stayed away from these
            gone_down = formerly_working & down_by_id.keys()
            served[wwid] = set_of(down_by_id[connection_id] for connection_id in gone_down)
        worked[wwid] = ids_of(reach.working | served.get(wwid, 0))
    return _ServingConnections(worked, served)


def _served_elsewhere(graph: Graph) -> dict[str, ConnectionSet]:
    """Return by WWID the paths that are down, but over which the array probably serves the LUN.

    That is so if every connected path has failed in an ALUA state such as standby: the active port must be another
    one.
    """
    by_lun = defaultdict[str, ConnectionSet](int)
    for group in graph.luns:
        failed_by_alua_state = group.refused
        if not failed_by_alua_state:
            continue
        inactive = union(paths for _alua_state, paths in failed_by_alua_state)
        connected = group.paths & ~graph.down
        is_inactive_wherever_connected = inactive & ~graph.down and not connected & ~inactive
        if is_inactive_wherever_connected:
            for wwid in group.luns:
                by_lun[wwid] |= group.paths & graph.down & ~inactive
    return by_lun
