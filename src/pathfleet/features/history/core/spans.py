"""Arithmetic of times. A span has its first second and the one after its last."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Final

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


def is_within(time: int, span: OpenSpan) -> bool:
    """Return whether a time is in a span, or at its end."""
    start, end = span
    return start <= time and (end is None or time <= end)


def joined_open(spans: Iterable[OpenSpan]) -> tuple[OpenSpan, ...]:
    """Return the same for spans of which some can last."""
    return tuple((start, None if end == _NEVER else end) for start, end in joined(closed(spans, _NEVER)))
