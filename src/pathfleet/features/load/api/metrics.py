"""Metrics of this node's I/O by port, LUN and guest. Only LUNs and guests that have had I/O have series."""

from __future__ import annotations

import asyncio
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import partial
from typing import Final

from msgspec import Struct
from prometheus_client.metrics_core import CounterMetricFamily, Metric

from pathfleet.api.metrics.families import KeepRows, MoreMetrics, label
from pathfleet.api.server.service import Sampled
from pathfleet.core.traffic.rates import Stat, added
from pathfleet.features.load.agent.recorder import LoadRecorder
from pathfleet.features.load.core.node_load import guest_key
from pathfleet.features.load.core.totals import DiskTotal, LunTotal, Totals

#: The maximum number of each kind that has series.
LIMITS: Final = {"port-io": 256, "lun-io": 2000, "disk-io": 2000}


async def read(traffic: Sampled, loads: LoadRecorder) -> MoreMetrics:
    """Read the counters of this node for one scrape."""
    ports = port_totals(traffic)
    return partial(families, ports, await asyncio.to_thread(loads.totals))


def families(ports: Sequence[PortTotals], totals: Totals, keep: KeepRows) -> Iterator[Metric]:
    """Yield the counters of ports, LUNs and the disks of guests."""
    if ports:
        yield from of_ports(keep("port-io", ports, lambda port: f"{port.side} {port.name}", LIMITS["port-io"]))
    if totals.luns:
        yield from of_luns(keep("lun-io", totals.luns, lambda lun: lun.wwid, LIMITS["lun-io"]))
    if totals.disks:
        disks = keep("disk-io", totals.disks, lambda total: f"{total.disk.guest} {total.disk.name}", LIMITS["disk-io"])
        yield from of_disks(disks)


def of_luns(luns: Sequence[LunTotal]) -> Iterator[Metric]:
    """Yield the counters of LUNs, and those of their paths, which lack the wait in the host."""
    yield from _counters("pathfleet_lun", "to a LUN", ("wwid",), (((lun.wwid,), lun.io) for lun in luns))
    at_paths = (((lun.wwid,), lun.at_paths) for lun in luns)
    requests, _, seconds = _counters("pathfleet_lun_path", "on the paths of a LUN", ("wwid",), at_paths)
    yield from (requests, seconds)


def of_disks(disks: Iterable[DiskTotal]) -> Iterator[Metric]:
    """Yield the counters of the guests' disks. A volume on several LUNs has their WWIDs with commas."""
    rows = (((disk.guest, guest_key(disk.guest), disk.name, ",".join(disk.luns)), io) for disk, io in disks)
    yield from _counters("pathfleet_guest", "to a disk of a guest", ("guest", "guest_id", "disk", "wwid"), rows)


def _counters(
    prefix: str, where: str, labels: tuple[str, ...], rows: Iterable[tuple[tuple[str, ...], Stat]]
) -> tuple[Metric, Metric, Metric]:
    names = (*labels, "direction")
    requests = CounterMetricFamily(f"{prefix}_requests", f"Requests of this node {where}.", labels=names)
    size = CounterMetricFamily(f"{prefix}_bytes", "Bytes of these requests.", labels=names)
    seconds = CounterMetricFamily(f"{prefix}_request_seconds", "Total time of these requests.", labels=names)
    for values, io in rows:
        directions = {"read": (io.reads, io.read_bytes, io.read_ms), "write": (io.writes, io.write_bytes, io.write_ms)}
        for direction, (number, moved, milliseconds) in directions.items():
            all_values = (*map(label, values), direction)
            requests.add_metric(all_values, number)
            size.add_metric(all_values, moved)
            seconds.add_metric(all_values, milliseconds / 1000)
    return requests, size, seconds


class PortTotals(Struct, frozen=True):
    """The I/O of this node at a port since the agent started. `side` is `initiator` or `target`."""

    side: str
    name: str
    io: Stat
    errors: Mapping[str, int]


def port_totals(traffic: Sampled) -> list[PortTotals]:
    """Return the totals of all ports, initiator ports first."""
    over, errors = defaultdict[tuple[str, str], list[Stat]](list), traffic.errors
    for (near, far), stat in traffic.totals.items():
        over["initiator", near].append(stat)
        over["target", far].append(stat)
    return [
        PortTotals(side, name, added(stats), errors[name].values if name in errors else {})
        for (side, name), stats in sorted(over.items())
    ]


def of_ports(ports: Sequence[PortTotals]) -> Iterator[Metric]:
    """Yield the counters of ports."""
    rows = (((port.side, port.name), port.io) for port in ports)
    yield from _counters("pathfleet_port", "at a port", ("side", "port"), rows)
    errors = CounterMetricFamily(
        "pathfleet_port_errors", "Error counters of a Fibre Channel port.", labels=("side", "port", "counter")
    )
    for port in ports:
        for counter, value in port.errors.items():
            errors.add_metric((port.side, label(port.name), counter), value)
    yield errors
