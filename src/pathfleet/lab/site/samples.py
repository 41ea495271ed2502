"""A past day of I/O for the ports, guests and LUNs of a host, so that a demo has usual figures from its start."""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Sequence
from typing import Final

from pathfleet.core.report.fabric import Pair
from pathfleet.core.traffic.rates import Rates
from pathfleet.features.load.core.flows import Flow, Io, io_sum
from pathfleet.features.load.core.port_history import SCALES
from pathfleet.features.load.core.port_rings import Rings
from pathfleet.features.load.core.rings import LoadRings, Point, SeriesKey
from pathfleet.lab.fabric.fabric import LiveLun, Nexus
from pathfleet.lab.fabric.san import San
from pathfleet.lab.host.load import REQUEST_BYTES, SHARES, Rate, has_load, healthy_rate
from pathfleet.lab.site.story import Incident
from pathfleet.lab.storage.lvm import Groups

_HOST_IOPS: Final = 1750
_PORT_REQUEST_BYTES: Final = 16_384
#: A port is slow from this long before it flaps.
_WARNING_SECONDS: Final = 1200
_SLOW_MS: Final = 5.0


def past_of_ports(nexuses: Sequence[Nexus], incidents: Sequence[Incident], now: int) -> Rings:
    """Return the samples of the host with these nexuses. They fit the incidents, and end near the current load."""
    times = {step * scale.interval for scale in SCALES.values() for step in scale.steps(now)}
    times.update(start for incident in incidents for start, _ in incident.losses)
    rings = Rings()
    rings.is_simulated = True
    for time in sorted(times):
        rings.add(time, *_sample_of_ports(nexuses, incidents, time))
    return rings


def _sample_of_ports(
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
        rates[_pair(nexus)] = Rates(
            iops, 0.7 * iops * _PORT_REQUEST_BYTES, 0.3 * iops * _PORT_REQUEST_BYTES, latency_ms
        )
    return rates, [_pair(nexus) for nexus in nexuses if nexus in down]


def _load(nexus: Nexus, time: int) -> float:
    """Return a factor around 1, from waves of hours and of minutes."""
    phase = sum(nexus.name.encode())
    return 1 + 0.2 * math.sin(time / 7000) + 0.07 * math.sin(time / 610) + 0.05 * math.sin(time / 37 + phase)


def _pair(nexus: Nexus) -> Pair:
    return nexus.initiator.address, nexus.target.address


def past_of_luns(san: San, host: str, now: int) -> LoadRings:
    """Return the samples of a host, with the guests that a demo starts."""
    groups = Groups()
    groups.add_storages(san.topology)
    groups.add_nvme_guests(san.topology, [*san.node(host).kernel.nvme.heads.values()])
    devices = san.node(host).kernel.lun_devices()
    guests_by_lun = {}
    for lun in san.fabric.luns.values():
        guests = groups.guests_on(lun.wwid, host)
        if lun.wwid in devices and has_load(san.fabric, lun) and (guests or devices[lun.wwid].open):
            guests_by_lun[lun] = guests
    rings = LoadRings()
    rings.is_simulated = True
    for time in sorted({step * scale.interval for scale in SCALES.values() for step in scale.steps(now)}):
        rings.add(time, _sample_of_luns(guests_by_lun, host, time))
    return rings


def _sample_of_luns(guests_by_lun: dict[LiveLun, list[int]], host: str, time: int) -> dict[SeriesKey, Point]:
    parts = defaultdict[SeriesKey, list[Io]](list)
    for lun, guests in guests_by_lun.items():
        phase = lun.lun.number + sum(host.encode())
        factor = 1 + 0.2 * math.sin(time / 7000) + 0.1 * math.sin(time / 610) + 0.2 * math.sin(time / 23 + phase)
        rate = healthy_rate(lun.lun.number, factor)
        parts["lun", lun.wwid].append(_io(rate))
        for number in guests:
            parts["guest", str(number)].append(_io(Rate(rate.iops / len(guests), rate.latency_ms)))
    sums = {key: io_sum(of_series) for key, of_series in parts.items()}
    return {key: Point(io, io) for key, io in sums.items()}


def _io(rate: Rate) -> Io:
    flows = []
    for of_requests, of_time in SHARES:
        iops = rate.iops * of_requests
        flows.append(Flow(0, iops, iops * REQUEST_BYTES, rate.iops * rate.latency_ms / 1000 * of_time))
    return Io(*flows)
