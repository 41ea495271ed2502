"""Put the outages that nodes report into one order: by their start, then by node."""

from __future__ import annotations

import math
from bisect import bisect_left, bisect_right
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from itertools import chain
from operator import attrgetter
from typing import Final

from msgspec import Struct

from pathfleet.core.fabric.model.graph import ConnectionOutage, ReportedSan, set_of
from pathfleet.core.fabric.model.parts import ConnectionSet
from pathfleet.core.report.fabric import FabricReport

#: With news from more nodes than this, all outages are sorted again.
_MOST_EDITED_NODES: Final = 16
_ORDER: Final = attrgetter("start", "node")


def node_outages(reported: ReportedSan, first_connection: int) -> Iterator[ConnectionOutage]:
    """Yield the outages that a node reports, with its connections renumbered for the cluster.

    A report numbers its connections from 0. In the cluster, their numbers begin at `first_connection`.
    """
    for outage in reported.report.outages:
        # a port that loses its link takes all its connections, also those that were down already
        unlinked = _at_same_initiators(reported.report, outage.over) if outage.unlinked else 0
        yield ConnectionOutage(
            node=reported.node,
            over=set_of(outage.over) << first_connection,
            start=outage.start,
            end=math.inf if outage.end is None else outage.end,
            unlinked=unlinked << first_connection,
            found=outage.found or outage.by_host,
        )


def _at_same_initiators(report: FabricReport, numbers: Iterable[int]) -> ConnectionSet:
    """Return the connections of a report that share an initiator port with those with these numbers."""
    initiators = [initiator for initiator, _, _ in report.nexuses]
    affected = {initiators[number] for number in numbers}
    return set_of(number for number, initiator in enumerate(initiators) if initiator in affected)


def watched_spans(reported_connections: Iterable[ReportedSan]) -> dict[str, tuple[float, float]]:
    """Return by node the start and the end of the time in which it missed no outage."""
    spans: dict[str, tuple[float, float]] = {}
    for reported in reported_connections:
        report = reported.report
        watched_since = report.watched
        if watched_since is not None:  # otherwise it reports no outages
            end = math.inf if reported.current else report.time
            spans[reported.node] = watched_since, end
    return spans


class Timeline(Struct, frozen=True):
    """The outages of each node, and all of them in order."""

    by_node: Mapping[str, tuple[ConnectionOutage, ...]] = {}
    outages: tuple[ConnectionOutage, ...] = ()

    def updated(self, by_node: Mapping[str, tuple[ConnectionOutage, ...]]) -> Timeline:
        """Return the timeline of these outages, which are given in the order of their nodes."""
        nodes = by_node.keys() | self.by_node.keys()
        changed = [node for node in nodes if by_node.get(node) != self.by_node.get(node)]
        if len(changed) > _MOST_EDITED_NODES or not self.outages:  # sorting anew is faster than editing
            outages = sorted(chain.from_iterable(by_node.values()), key=attrgetter("start"))
            return Timeline(by_node, tuple(outages))
        if not changed:
            return Timeline(by_node, self.outages)
        outages = list(self.outages)
        for node in changed:
            _exchange(outages, node, old=self.by_node.get(node, ()), new=by_node.get(node, ()))
        return Timeline(by_node, tuple(outages))


def _exchange(
    ordered: list[ConnectionOutage], node: str, *, old: Iterable[ConnectionOutage], new: Iterable[ConnectionOutage]
) -> None:
    """Replace the old outages of a node by its new ones, in a list that is ordered by start and node."""
    new_by_start = defaultdict[int, list[ConnectionOutage]](list)
    for outage in new:
        new_by_start[outage.start].append(outage)
    old_starts = {outage.start for outage in old}
    for start in old_starts.union(new_by_start):
        first = bisect_left(ordered, (start, node), key=_ORDER)
        end = bisect_right(ordered, (start, node), lo=first, key=_ORDER)
        ordered[first:end] = new_by_start[start]
