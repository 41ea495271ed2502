"""Whether the clock of the node that judges the reports is wrong."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from pathfleet.core.matrix.column import Column, WrongClock
from pathfleet.core.wire.wire import REFRESH, STALE

#: The last values of nodes with equal clocks are at most this far apart.
_SPREAD: Final = REFRESH + 30


def wrong_clock(own: str | None, columns: Iterable[Column], now: int) -> WrongClock | None:
    """Return the clock of the node `own` if most online nodes agree on another time, else None.

    Then this clock is wrong, instead of the reports of all others.
    """
    times = {}
    for column in columns:
        if not column.online:
            continue
        info = column.published.info
        if last_value_at := max(column.spoke_at or 0, info.time if info else 0):
            times[column.node] = last_value_at
    if own is None or own not in times or abs(now - times[own]) > STALE:
        return None
    median = sorted(times.values())[len(times) // 2]
    near_median = [time for time in times.values() if abs(time - median) <= _SPREAD]
    against_own_clock = sum(abs(now - time) > STALE for time in near_median)
    if 2 * against_own_clock > len(times):
        return WrongClock(own, is_ahead=now > median)
    return None
