"""Estimate the clock offsets of nodes from the arrival of their reports."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

from msgspec.structs import replace

from pathfleet.core.fabric.model.graph import Graph

#: A report can take this long to arrive, so a smaller difference means nothing.
_NOISE_SECONDS: Final = 5


def offset_after(before: int, written: int, arrived: float) -> int:
    """Return how many seconds the clock of a node seems to be ahead. A late report looks like a clock behind.

    `written` is the time of a report by that clock, and `arrived` by ours. The offset from `before` stays while the
    new one differs only by noise.
    """
    measured = written - int(arrived)
    if abs(measured) < _NOISE_SECONDS:
        return 0
    return before if abs(measured - before) < _NOISE_SECONDS else measured


def on_one_clock(graph: Graph, offsets: Mapping[str, int]) -> Graph:
    """Return the graph with the times of all outages by the clock of this node."""
    outages = []
    for outage in graph.outages:
        offset = offsets.get(outage.node)
        if offset:
            outages.append(replace(outage, start=outage.start - offset, end=outage.end - offset))
        else:
            outages.append(outage)
    outages.sort(key=lambda outage: outage.start)
    watched = {}
    for node, (start, end) in graph.watched.items():
        offset = offsets.get(node, 0)
        watched[node] = start - offset, end - offset
    return replace(graph, outages=tuple(outages), watched=watched)
