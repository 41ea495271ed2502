"""What is usual for a guest or LUN: the latency and the load of its own last day."""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from statistics import median, quantiles
from typing import Final

from pathfleet.core.load.flows import Direction, tells_latency_of_lun
from pathfleet.core.load.node_load import Usual
from pathfleet.core.load.rings import Kind, LoadRings, Point, SeriesKey
from pathfleet.core.load.traffic.history import SCALES, Span

#: A shorter past may be nothing but the slowdown itself. It can show that something is slow, but not that it is usual.
CONCLUSIVE_SECONDS: Final = 3600
_FEWEST_POINTS: Final = 3
#: The newest points have the I/O that is to be judged.
_LEFT_OUT: Final[dict[Span, int]] = {"day": 1, "hour": 3}


def usual_of(rings: LoadRings, key: SeriesKey, now: float) -> Usual | None:
    """Return what is usual for a series, None if the node has too few samples."""
    past = {
        span: [point for point in rings.points(key, span, now)[:-newest] if point]
        for span, newest in _LEFT_OUT.items()
    }
    has_long_past = len(past["day"]) * SCALES["day"].interval >= CONCLUSIVE_SECONDS
    loads = [point.io.both for point in past["day" if has_long_past else "hour"]]
    if len(loads) < _FEWEST_POINTS:
        return None
    kind, _ = key
    read_ms, read_seconds = _usual_latency(kind, past, "read")
    write_ms, write_seconds = _usual_latency(kind, past, "write")
    iops, size = _usual_load(load.iops for load in loads), _usual_load(load.bytes for load in loads)
    return Usual(iops, size, read_ms, write_ms, read_seconds, write_seconds)


def _usual_load(rates: Iterable[float]) -> float:
    """Return the upper quartile. It includes the load of office hours, but not that of a nightly backup."""
    return quantiles(rates, n=4, method="inclusive")[-1]


def _usual_latency(kind: Kind, past: Mapping[Span, Sequence[Point]], direction: Direction) -> tuple[float | None, int]:
    """Return the median latency and the time on which it rests. A short past needs the finer points of the hour."""
    for span, points in past.items():
        latencies = _latencies(kind, points, direction)
        if len(latencies) >= _FEWEST_POINTS:
            return median(latencies), len(latencies) * SCALES[span].interval
    return None, 0


def _latencies(kind: Kind, points: Sequence[Point], direction: Direction) -> list[float]:
    flows = (point.at_paths.flow(direction) for point in points)
    if kind == "lun":
        return [flow.mean_ms for flow in flows if tells_latency_of_lun(flow, direction)]
    return [flow.mean_ms for flow in flows if flow.is_measured]
