"""What is usual for a guest or LUN: the latency and the load of its own last day."""

from __future__ import annotations

from bisect import insort
from collections.abc import Callable, Mapping, Sequence
from statistics import median, quantiles
from typing import Final

from pathfleet.features.load.core.document import CONCLUSIVE_SECONDS
from pathfleet.features.load.core.flows import Direction, tells_latency_of_lun
from pathfleet.features.load.core.node_load import Usual
from pathfleet.features.load.core.port_history import SCALES, Span
from pathfleet.features.load.core.rings import Kind, LoadRings, Point, SeriesKey

_FEWEST_POINTS: Final = 3
#: A latency is slow at this multiple of another one, if it is also longer by this time.
_SLOW_TIMES: Final = 2.0
SLOW_MS: Final = 1.0
#: Without a conclusive past, this latency may be slow.
SUSPECT_MS: Final = 20.0
#: However short the past is, a high latency or load does not count as usual before it has lasted for this time.
_SURGE_SECONDS: Final = 4 * 3600
#: The newest points have the I/O that is to be judged.
_LEFT_OUT: Final[dict[Span, int]] = {"day": 1, "hour": 3}


def is_slow(latency_ms: float, other_ms: float) -> bool:
    """Return whether a latency is slow against another one."""
    return latency_ms >= max(_SLOW_TIMES * other_ms, other_ms + SLOW_MS)


def usual_of(rings: LoadRings, key: SeriesKey, now: float) -> Usual | None:
    """Return what is usual for a series, None if the node has too few samples."""
    past = {span: rings.points(key, span, now)[:-newest] for span, newest in _LEFT_OUT.items()}
    day = [point for point in past["day"] if point]
    span: Span = "day" if len(day) * SCALES["day"].interval >= CONCLUSIVE_SECONDS else "hour"
    loads = [point.io.both for point in past[span] if point]
    if len(loads) < _FEWEST_POINTS:
        return None
    kind, _ = key
    read_ms, read_seconds = _usual_latency(kind, past, "read")
    write_ms, write_seconds = _usual_latency(kind, past, "write")
    iops = _usual_load([load.iops for load in loads], span)
    size = _usual_load([load.bytes for load in loads], span)
    return Usual(iops, size, read_ms, write_ms, read_seconds, write_seconds)


def _usual_load(rates: Sequence[float], span: Span) -> float:
    """Return the upper quartile. It includes the load of office hours, but not that of a nightly backup."""
    ordinary = _without_surges(rates, span, lambda rate, before: rate > _SLOW_TIMES * before)
    return quantiles(ordinary, n=4, method="inclusive")[-1]


def _usual_latency(
    kind: Kind, past: Mapping[Span, Sequence[Point | None]], direction: Direction
) -> tuple[float | None, int]:
    """Return the median latency and the time on which it rests. A short past needs the finer points of the hour."""
    points_of_hour = CONCLUSIVE_SECONDS // SCALES["day"].interval - _LEFT_OUT["day"]
    has_older_points = bool(_latencies(kind, past["day"][:-points_of_hour], direction))
    spans: tuple[Span, ...] = ("day", "hour") if has_older_points else ("hour",)
    for span in spans:
        latencies = _without_surges(_latencies(kind, past[span], direction), span, is_slow)
        if len(latencies) >= _FEWEST_POINTS:
            return median(latencies), len(latencies) * SCALES[span].interval
    return None, 0


def _without_surges(values: Sequence[float], span: Span, is_high: Callable[[float, float], bool]) -> Sequence[float]:
    """Return the values that are not high against the median before them, or all if the high ones have lasted."""
    ordinary = sorted(values[:_FEWEST_POINTS])
    for value in values[_FEWEST_POINTS:]:
        if not is_high(value, ordinary[len(ordinary) // 2]):
            insort(ordinary, value)
    high_seconds = (len(values) - len(ordinary)) * SCALES[span].interval
    return ordinary if high_seconds < _SURGE_SECONDS else values


def _latencies(kind: Kind, points: Sequence[Point | None], direction: Direction) -> list[float]:
    flows = (point.at_paths.flow(direction) for point in points if point)
    if kind == "lun":
        return [flow.mean_ms for flow in flows if tells_latency_of_lun(flow, direction)]
    return [flow.mean_ms for flow in flows if flow.is_measured]
