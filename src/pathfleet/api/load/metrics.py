"""Metrics of the I/O of this node's LUNs and guests. Only those that have had I/O have series."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence

from prometheus_client.metrics_core import CounterMetricFamily, Metric

from pathfleet.api.metrics.families import label
from pathfleet.core.load.node_load import guest_key
from pathfleet.core.load.totals import DiskTotal, LunTotal
from pathfleet.core.load.traffic.rates import Stat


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
