"""What the clock offsets of nodes mean for alerts: which node must not send, and how late reports can be."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Final

from pathfleet.core.matrix.column import Column
from pathfleet.core.wire.wire import REFRESH, STALE

#: With a greater difference, nodes take each other's reports for stale.
TOLERATED_SECONDS: Final = STALE - REFRESH


def is_outlier(own: str, peers: Iterable[Column], offsets: Mapping[str, int], now: float) -> bool:
    """Return whether a clock is far from that of most running agents. In a tie, the first node's counts."""
    if not offsets:
        return False
    running = {own: offsets.get(own, 0)}
    for column in peers:
        offset, report = offsets.get(column.node, 0), column.published.fabric
        if column.online and not column.has_stopped and report and abs(now + offset - report.time) <= STALE:
            running[column.node] = offset

    def agreeing(offset: int) -> int:
        return sum(abs(other - offset) <= TOLERATED_SECONDS for other in running.values())

    reference = max(sorted(running), key=lambda node: agreeing(running[node]))
    return abs(running[reference] - running[own]) > TOLERATED_SECONDS


def report_lag(columns: Mapping[str, Column], offsets: Mapping[str, int]) -> int:
    """Return how many seconds late the slowest report that still counts has arrived. It looks like a clock behind."""
    lags = [-offset for node, offset in offsets.items() if node in columns and not columns[node].doubt]
    return max([0, *lags])
