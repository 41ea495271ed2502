"""Arithmetic of times. A span has its first second and the one after its last."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator
from typing import Final

from pathfleet.core.fabric.model.graph import members
from pathfleet.core.wire.wire import Time

#: A start and an end.
Span = tuple[Time, Time]
#: The end is None while it lasts.
OpenSpan = tuple[Time, Time | None]
#: Some names, and times that apply to each of them.
Timeline = tuple[frozenset[str], Iterable[Span]]

_NEVER: Final = 1 << 62


def within(spans: Iterable[Span], since: int, until: int) -> tuple[Span, ...]:
    """Return the parts of spans in a range."""
    return tuple((max(start, since), min(end, until)) for start, end in spans if max(start, since) < min(end, until))


def uncovered(spans: Iterable[Span], since: int, until: int) -> Iterator[Span]:
    """Yield the parts of a range that no span covers."""
    for start, end in (*sorted(within(spans, since, until)), (until, until)):
        if start > since:
            yield since, start
        since = max(since, end)


def without(spans: Iterable[Span], others: Iterable[Span], since: int, until: int) -> tuple[Span, ...]:
    """Return the parts of a range that some of `spans` cover, and none of the `others`."""
    return tuple(uncovered((*uncovered(spans, since, until), *others), since, until))


def length(spans: Iterable[Span]) -> int:
    """Return the seconds of spans that do not overlap."""
    return sum(end - start for start, end in spans)


def closed(spans: Iterable[OpenSpan], now: int) -> list[Span]:
    """Return spans in which the one that lasts ends `now`."""
    return [(start, max(start, now if end is None else end)) for start, end in spans]


def joined(spans: Iterable[Span]) -> list[Span]:
    """Return spans in the order of time. Those that touch become one."""
    apart: list[Span] = []
    for start, end in sorted(spans):
        if apart and start <= apart[-1][1]:
            apart[-1] = apart[-1][0], max(apart[-1][1], end)
        else:
            apart.append((start, end))
    return apart


def joined_open(spans: Iterable[OpenSpan]) -> tuple[OpenSpan, ...]:
    """Return the same for spans of which some can last."""
    return tuple((start, None if end == _NEVER else end) for start, end in joined(closed(spans, _NEVER)))


def seconds_by_name(timelines: Iterable[Timeline]) -> Counter[str]:
    """Return for how long at least one of its spans covers each name.

    A port that flaps has many spans for the same names. So time is first summed for each set of timelines.
    """
    by_names = defaultdict[frozenset[str], list[Span]](list)
    for names, spans in timelines:
        by_names[names] += spans
    groups = [*by_names]
    # each group has a bit, which flips at each of its starts and ends
    flips = [(time, place) for place, names in enumerate(groups) for span in joined(by_names[names]) for time in span]
    seconds_by_bits = Counter[int]()
    bits = last = 0
    for time, place in sorted(flips):
        if time > last:
            seconds_by_bits[bits] += time - last
            last = time
        bits ^= 1 << place
    by_name = Counter[str]()
    for bits, seconds in seconds_by_bits.items():
        for name in frozenset[str]().union(*(groups[place] for place in members(bits))):
            by_name[name] += seconds
    return by_name
