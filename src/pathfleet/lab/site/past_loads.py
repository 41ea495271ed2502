"""A past day of I/O for the guests and LUNs of a host, so that a demo has usual figures from its start."""

from __future__ import annotations

import math
from collections import defaultdict

from pathfleet.core.load.flows import Flow, Io, io_sum
from pathfleet.core.load.rings import LoadRings, Point, SeriesKey
from pathfleet.core.load.traffic.history import SCALES
from pathfleet.lab.fabric.fabric import LiveLun
from pathfleet.lab.fabric.san import San
from pathfleet.lab.host.load import REQUEST_BYTES, SHARES, Rate, has_load, healthy_rate
from pathfleet.lab.storage.lvm import Groups


def past_day(san: San, host: str, now: int) -> LoadRings:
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
        rings.add(time, _sample(guests_by_lun, host, time))
    return rings


def _sample(guests_by_lun: dict[LiveLun, list[int]], host: str, time: int) -> dict[SeriesKey, Point]:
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
