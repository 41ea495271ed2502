"""Measure this node's share of each day, from the counters that its samples have read anyway."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping

from pathfleet.agent.traffic.meter import Traffic
from pathfleet.core.traffic.link_errors import damage_between
from pathfleet.core.traffic.rates import Stat
from pathfleet.features.history.core.days.rows import DayRow, requests_between
from pathfleet.features.load.core.totals import Totals


class ShareMeter:
    """`totals` returns the I/O since the agent started."""

    def __init__(self, node: str, traffic: Traffic, totals: Callable[[], Totals]) -> None:
        self._node = node
        self._traffic = traffic
        self._totals = totals
        self._until = time.monotonic()
        self._counters: Mapping[str, Stat] = {}

    def take(self) -> DayRow:
        """Return what was sampled since the last call. Call it within ten minutes, while link errors are kept."""
        start, end = self._until, self._traffic.sampled_at
        if end <= start:
            return DayRow({self._node: 0})
        counters = {lun.wwid: lun.at_paths for lun in self._totals().luns}
        requests = requests_between(self._counters, counters, end - start)
        self._until = end
        self._counters = counters
        ids = {}
        for initiator, target in self._traffic.totals:
            ids[initiator] = f"host-port:{self._node}/{initiator}"
            ids[target] = f"array-port:{target}"
        ports = [(port, errors) for port, errors in self._traffic.errors.items() if errors.values]
        link_errors = {ids[port]: damage_between(errors, start, end) for port, errors in ports if port in ids}
        return DayRow({self._node: round(end) - round(start)}, requests, link_errors)
