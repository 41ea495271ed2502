"""Find out whether the clock of this node is wrong, instead of the reports of all others."""

from __future__ import annotations

from collections.abc import Iterable

from pathfleet.core.matrix.column import Column, WrongClock
from pathfleet.core.wire.wire import REFRESH, STALE

__all__ = ["WrongClock", "wrong_clock"]

#: The last values of nodes with equal clocks are at most this far apart.
_SPREAD = REFRESH + 30


def wrong_clock(own: str | None, columns: Iterable[Column], now: int) -> WrongClock | None:
    """Return the clock of the node `own` if most online nodes agree on another time, else None."""
    times = {
        column.node: time
        for column in columns
        if column.online and (time := max(column.spoke_at or 0, _introduced_at(column)))
    }
    if own is None or own not in times or abs(now - times[own]) > STALE:
        return None
    middle = sorted(times.values())[len(times) // 2]
    others = [time for time in times.values() if abs(time - middle) <= _SPREAD and abs(now - time) > STALE]
    return WrongClock(own, now > middle) if 2 * len(others) > len(times) else None


def _introduced_at(column: Column) -> int:
    return column.published.info.time if column.published.info else 0
