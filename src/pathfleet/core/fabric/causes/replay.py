"""Reconstruct what all nodes saw when a past outage began, and find the outages for which news changes that.

Nodes notice the same failure at slightly different times. So the *onset* of an outage is a period around its start.
For example, its `time` is 12:00:00, and failures from 11:59:30 (`earliest`) to 12:00:30 (`latest`) belong to it.
A *moment* is the state of connections at an onset. `outage.over` has the connections of an outage, as a bit mask.
"""

from __future__ import annotations

import math
from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from operator import attrgetter
from typing import Final, NamedTuple

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.fabric.causes.suspects import Symptoms
from pathfleet.core.fabric.model.graph import ConnectionOutage, Graph, union
from pathfleet.core.fabric.model.parts import ConnectionSet

#: Nodes notice one failure within this time: timeouts of sessions, path checkers and clocks differ.
TOGETHER_SECONDS: Final = 30
_START: Final = attrgetter("start")


class History(Struct, frozen=True):
    """The past outages, the oldest first, and by node the period in which it recorded all of its outages."""

    outages: tuple[ConnectionOutage, ...]
    watched: Mapping[str, tuple[float, float]]


class _Period(NamedTuple):
    start: float
    end: float


class _Onset(NamedTuple):
    """The `time` at which an outage began. Failures from `earliest` to `latest` count as simultaneous."""

    earliest: float
    time: int
    latest: float


class _Moment(Struct, frozen=True):
    """The state of connections around one time.

    `down`: in any outage. `failed`: in one that began just then. `unlinked`: their port lost its link just then.
    `watched`: their node was recording outages, so they worked unless they are `down`.
    """

    down: ConnectionSet
    failed: ConnectionSet
    unlinked: ConnectionSet
    watched: ConnectionSet


def replay(graph: Graph, outages: Iterable[ConnectionOutage]) -> Iterator[tuple[ConnectionOutage, Symptoms]]:
    """Yield each of these outages with the state of all connections at its start."""
    outages_by_node = defaultdict[str, list[ConnectionOutage]](list)
    for outage in graph.outages:
        outages_by_node[outage.node].append(outage)
    onsets = {outage: _onset(outage, outages_by_node[outage.node]) for outage in outages}
    cluster_moments = _cluster_moments(graph, set(onsets.values()))
    for outage, onset in onsets.items():
        node_moment = _node_moment(graph, outage, outages_by_node[outage.node])
        yield outage, _symptoms(graph, cluster_moments[onset], node_moment)


def _onset(outage: ConnectionOutage, node_outages: Sequence[ConnectionOutage]) -> _Onset:
    """Return the period in which failures on other nodes count as simultaneous with an outage.

    It extends `TOGETHER_SECONDS` to each side, but at most halfway to another outage of the same connections.
    """
    earliest: float = outage.start - TOGETHER_SECONDS
    latest: float = outage.start + TOGETHER_SECONDS
    for neighbor in node_outages[_starting_in(_neighborhood(outage), node_outages)]:
        if not neighbor.over & outage.over:
            continue
        halfway = (neighbor.start + outage.start) / 2
        if halfway < outage.start:
            earliest = max(earliest, halfway)
        elif halfway > outage.start:
            latest = min(latest, halfway)
    return _Onset(earliest, outage.start, latest)


def _neighborhood(outage: ConnectionOutage) -> _Period:
    """Return the period in which another outage must begin for their onsets to overlap."""
    return _Period(outage.start - 2 * TOGETHER_SECONDS, outage.start + 2 * TOGETHER_SECONDS)


def _starting_in(period: _Period, outages: Sequence[ConnectionOutage]) -> slice:
    """Return the positions of the sorted outages that begin in a period, including both of its ends."""
    return slice(bisect_left(outages, period.start, key=_START), bisect_right(outages, period.end, key=_START))


def _cluster_moments(graph: Graph, onsets: Iterable[_Onset]) -> dict[_Onset, _Moment]:
    """Return the state of all nodes at each onset, in one pass through the outages.

    Two kinds of outages count: those that begin within the period of the onset, and earlier ones that still last at
    its time.
    """
    moments = {}
    began_earlier: list[ConnectionOutage] = []
    next_index = 0  # into `graph.outages`, which is sorted by start
    for onset in sorted(onsets):
        within_onset = _starting_in(_Period(onset.earliest, onset.latest), graph.outages)
        began_earlier += graph.outages[next_index : within_onset.start]
        next_index = within_onset.start
        # for speed, forget the outages that ended before this onset and all later ones
        began_earlier = [outage for outage in began_earlier if outage.end >= onset.earliest]

        ongoing = [outage for outage in began_earlier if outage.end >= onset.time]
        ongoing += graph.outages[within_onset]
        moments[onset] = _moment(ongoing, new_since=onset.earliest, watched=_watched_during(graph, onset))
    return moments


def _watched_during(graph: Graph, onset: _Onset) -> ConnectionSet:
    """Return the connections of the nodes that would have recorded a failure at this time."""
    nodes = [node for node, (start, end) in graph.watched.items() if start <= onset.time and onset.latest <= end]
    return union(map(graph.of_node, nodes))


def _node_moment(graph: Graph, outage: ConnectionOutage, node_outages: Iterable[ConnectionOutage]) -> _Moment:
    """Return the state of a node's connections when one of its outages began.

    Its other outages count if they overlap this one, and begin less than `TOGETHER_SECONDS` after it. An exact
    overlap is required because the same clock has dated them all.
    """
    earliest = outage.start - TOGETHER_SECONDS
    latest = min(outage.end, outage.start + TOGETHER_SECONDS)
    overlapping = [other for other in node_outages if other.end > outage.start and other.start < latest]
    return _moment([outage, *overlapping], new_since=earliest, watched=graph.of_node(outage.node))


def _moment(ongoing: Iterable[ConnectionOutage], new_since: float, watched: ConnectionSet) -> _Moment:
    """Return the state of connections during these outages.

    All count as down. Only those that began from `new_since` on also count as failed, unless they were planned or
    their start was not seen.
    """
    down = 0
    failed = 0
    unlinked = 0
    for outage in ongoing:
        down |= outage.over
        is_planned_or_undated = outage.found
        if not is_planned_or_undated and outage.start >= new_since:
            failed |= outage.over
            unlinked |= outage.unlinked
    return _Moment(down | unlinked, failed, unlinked, watched)


def _symptoms(graph: Graph, cluster: _Moment, node: _Moment) -> Symptoms:
    """Return the symptoms at the start of an outage: from `node` for its own node, from `cluster` for the others.

    Only new failures need an explanation. A connection that was down already neither accuses nor clears a part.
    """
    own_connections = node.watched  # a node watches exactly its own
    other_nodes = ~own_connections
    down = (cluster.down & other_nodes) | node.down
    failed = (cluster.failed & other_nodes) | node.failed
    unlinked = (cluster.unlinked & other_nodes) | node.unlinked
    watched = cluster.watched | own_connections
    kept_link = failed & ~unlinked & with_link_state(graph)
    return Symptoms(down=failed, works=watched & ~down, linked=kept_link, unlinked=unlinked)


def with_link_state(graph: Graph) -> ConnectionSet:
    """Return the connections whose initiator port reports whether it has link."""
    return graph.linked | graph.unlinked


def outdated(before: History, after: History) -> Iterator[ConnectionOutage]:
    """Yield the former outages that are gone, or for which `replay` can now find other evidence."""
    former = set(before.outages)
    present = set(after.outages)
    removed = former - present
    yield from removed
    periods = {*_changed_by_outages(present - former, removed), *_changed_by_watching(before, after)}
    position = 0
    for period in sorted(periods):
        affected = _starting_in(period, before.outages)
        # periods overlap, so skip what was yielded already
        yield from before.outages[max(position, affected.start) : affected.stop]
        position = max(position, affected.stop)


def _changed_by_outages(added: set[ConnectionOutage], removed: set[ConnectionOutage]) -> Iterator[_Period]:
    """Yield the periods whose evidence changes because these outages were added to the history, or removed.

    An outage is evidence around its start, and for as long as it lasts. One that merely ended is in both sets: removed
    with an open end, and added with its real one. It changes only the time after that end.
    """
    changed = added | removed
    for outage in added:
        while_ongoing = replace(outage, end=math.inf)
        if while_ongoing in removed:
            changed -= {outage, while_ongoing}
            yield _Period(outage.end, math.inf)
    for outage in changed:
        yield _neighborhood(outage)
        yield _Period(outage.start, outage.end)


def _changed_by_watching(before: History, after: History) -> Iterator[_Period]:
    """Yield the periods for which a node has become a witness, or is no longer one.

    A node is a witness for the period in which it recorded all its outages. If a node has joined or left, all times
    count as changed.
    """
    if before.watched.keys() != after.watched.keys():
        yield _Period(-math.inf, math.inf)
        return
    for node, (start, end) in after.watched.items():
        former_start, former_end = before.watched[node]
        if start != former_start:
            yield _Period(min(start, former_start), max(start, former_start))
        if end != former_end:  # a witness must go on watching for `TOGETHER_SECONDS` after an outage begins
            yield _Period(min(end, former_end) - TOGETHER_SECONDS, max(end, former_end))
