"""When I/O stood still on connections that stayed up. Such a stall is in no log of outages."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Mapping
from typing import Final

from msgspec import Struct

from pathfleet.core.fabric.measured import Measured
from pathfleet.core.fabric.outage_log import Entry, Log
from pathfleet.core.report.fabric import Outage, Pair

_MOST_KEPT: Final = 8


class StallLog(Struct, frozen=True):
    """The starts of the `present` stalls, and the latest ones that have `ended`."""

    present: Mapping[Pair, int] = {}
    ended: tuple[Entry, ...] = ()

    def after(self, measured: Measured, failing: Collection[Pair], now: int) -> StallLog:
        """Return the log after a reading. A stall that ends in a `failing` connection counts only as that outage."""
        # a stuck LUN stands still over connections that work
        stalled = {pair for pair, luns in measured.stalled.items() if luns.difference(measured.stuck)}
        hanging = (stalled | measured.silent).difference(failing)
        recovered_by_start = defaultdict[int, list[Pair]](list)
        for pair, start in sorted(self.present.items()):
            if pair not in hanging and pair not in failing:
                recovered_by_start[start].append(pair)
        recovered = (Entry(tuple(pairs), start, max(start, now)) for start, pairs in recovered_by_start.items())
        present = {pair: self.present.get(pair, now) for pair in hanging}
        return StallLog(present, (*self.ended, *recovered)[-_MOST_KEPT:])

    def stalls(self, places: Mapping[Pair, int]) -> tuple[Outage, ...]:
        """Return the ended stalls of the connections that have a place in the report."""
        return tuple(Log(watched=0, entries=self.ended).outages(places))
