"""A past day of I/O that fits the simulated incidents, and ends near the load of `lab.host.traffic`."""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import Final

from pathfleet.core.load.traffic.history import SCALES
from pathfleet.core.load.traffic.rates import Rates
from pathfleet.core.load.traffic.rings import Rings
from pathfleet.core.report.fabric import Pair
from pathfleet.lab.fabric.fabric import Nexus
from pathfleet.lab.site.story import Incident

_HOST_IOPS: Final = 1750
_REQUEST_BYTES: Final = 16_384
#: A port is slow from this long before it flaps.
_WARNING_SECONDS: Final = 1200
_SLOW_MS: Final = 5.0


def past_day(nexuses: Sequence[Nexus], incidents: Sequence[Incident], now: int) -> Rings:
    """Return the samples of the host with these nexuses."""
    times = {step * scale.interval for scale in SCALES.values() for step in scale.steps(now)}
    times.update(start for incident in incidents for start, _ in incident.losses)
    rings = Rings()
    rings.is_simulated = True
    for time in sorted(times):
        rings.add(time, *_sample(nexuses, incidents, time))
    return rings


def _sample(
    nexuses: Sequence[Nexus], incidents: Sequence[Incident], time: int
) -> tuple[dict[Pair, Rates], list[Pair]]:
    """Return the rates of the working connections, which share the host's load, and the failed connections."""
    down, slow = set[Nexus](), set[Nexus]()
    for incident in incidents:
        if any(start <= time < end for start, end in incident.losses):
            down.update(incident.nexuses)
        if incident.state == "unsteady" and incident.start - _WARNING_SECONDS <= time < incident.end:
            slow.update(incident.nexuses)
    working = [nexus for nexus in nexuses if nexus not in down]
    rates = {}
    for nexus in working:
        load = _load(nexus, time) * len(nexuses) / len(working)
        iops = load * _HOST_IOPS / len(nexuses)
        latency_ms = 0.6 + 0.3 * load + (_SLOW_MS if nexus in slow else 0)
        rates[_pair(nexus)] = Rates(iops, 0.7 * iops * _REQUEST_BYTES, 0.3 * iops * _REQUEST_BYTES, latency_ms)
    return rates, [_pair(nexus) for nexus in nexuses if nexus in down]


def _load(nexus: Nexus, time: int) -> float:
    """Return a factor around 1, from waves of hours and of minutes."""
    phase = sum(nexus.name.encode())
    return 1 + 0.2 * math.sin(time / 7000) + 0.07 * math.sin(time / 610) + 0.05 * math.sin(time / 37 + phase)


def _pair(nexus: Nexus) -> Pair:
    return nexus.initiator.address, nexus.target.address
