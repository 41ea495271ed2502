"""The requests that a device completes, in a form that adds up over disks, paths and nodes."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final, Literal

from msgspec import Struct

from pathfleet.core.traffic.rates import Stat

Direction = Literal["read", "write"]
DIRECTIONS: Final[tuple[Direction, ...]] = ("read", "write")

#: One slow request among fewer would decide the mean. Volumes also count time only in ticks of up to 4 ms.
_ENOUGH_REQUESTS: Final = 20
#: Fewer count too if their user has waited for half of the time, because slow requests cannot be many.
_ENOUGH_DEPTH: Final = 0.5
#: Proxmox VE scans LVM every 10 s on each node. Those reads hit the array's cache, and stay below this rate.
_SCAN_IOPS: Final = 5.0


class Flow(Struct, frozen=True, gc=False, omit_defaults=True):
    """Reads or writes. `bytes`: per second. `depth`: the mean number of open requests, which is IOPS times latency."""

    requests: int = 0
    iops: float = 0.0
    bytes: float = 0.0
    depth: float = 0.0

    @property
    def mean_ms(self) -> float:
        """The mean latency, even of a single request. It is 0 without any."""
        return self.depth * 1000 / self.iops if self.iops else 0.0

    @property
    def is_measured(self) -> bool:
        """Whether the requests are enough for a latency."""
        return self.iops > 0 and (self.requests >= _ENOUGH_REQUESTS or self.depth >= _ENOUGH_DEPTH)

    @property
    def latency_ms(self) -> float | None:
        """The mean latency, None with too few requests."""
        return round(self.mean_ms, 3) if self.is_measured else None

    @property
    def request_bytes(self) -> float:
        """The mean size of a request."""
        return self.bytes / self.iops if self.iops else 0.0


class Io(Struct, frozen=True, gc=False, omit_defaults=True):
    """The reads and the writes of a device."""

    read: Flow = Flow()
    write: Flow = Flow()

    def flow(self, direction: Direction) -> Flow:
        """Return the reads or the writes."""
        return self.read if direction == "read" else self.write

    @property
    def both(self) -> Flow:
        """The reads and the writes together."""
        return flow_sum((self.read, self.write))


NO_IO: Final = Io()


def tells_latency_of_lun(flow: Flow, direction: Direction) -> bool:
    """Return whether the reads or writes of a node on a LUN are enough for a latency, and more than scans."""
    may_be_scans = direction == "read" and flow.iops < _SCAN_IOPS and flow.depth < _ENOUGH_DEPTH
    return flow.is_measured and not may_be_scans


def io_of(grown: Stat, seconds: float) -> Io:
    """Return the I/O by which the counters of a device have grown in this time."""
    if not grown.reads + grown.writes:
        return NO_IO
    reads = _flow(grown.reads, grown.read_bytes, grown.read_ms, seconds)
    return Io(reads, _flow(grown.writes, grown.write_bytes, grown.write_ms, seconds))


def _flow(requests: int, size: int, milliseconds: int, seconds: float) -> Flow:
    return Flow(requests, requests / seconds, size / seconds, milliseconds / 1000 / seconds)


def flow_sum(flows: Iterable[Flow]) -> Flow:
    """Return the sum of flows."""
    requests, iops, size, depth = 0, 0.0, 0.0, 0.0
    for flow in flows:
        requests += flow.requests
        iops += flow.iops
        size += flow.bytes
        depth += flow.depth
    return Flow(requests, iops, size, depth)


def io_sum(parts: Iterable[Io]) -> Io:
    """Return the sum of the I/O of several devices."""
    busy = [part for part in parts if part is not NO_IO]
    if not busy:
        return NO_IO
    return Io(flow_sum(part.read for part in busy), flow_sum(part.write for part in busy))


def wait_ms(above: Flow, below: Flow) -> float:
    """Return how long a request waits between two layers of the same I/O.

    The kernel splits and merges requests on the way down. A split makes the upper latency look too long, and a merge
    the upper depth. So the lower of both estimates counts.
    """
    if not (above.iops and below.iops):
        return 0.0
    by_latency = above.mean_ms - below.mean_ms
    by_depth = (above.depth - below.depth) * 1000 / above.iops
    return max(min(by_latency, by_depth), 0.0)
