"""The simulated load of each host on each LUN, and how faults change it."""

from __future__ import annotations

import math
from typing import Final, NamedTuple

from pathfleet.lab.fabric.fabric import Fabric, LiveLun, Nexus

REQUEST_BYTES: Final = 16_384
#: The share of reads and of writes in the requests, and in their time. An array's cache makes writes faster.
SHARES: Final = (0.7, 0.75), (0.3, 0.25)
#: Only the first LUNs of an array have I/O, which keeps a large lab cheap.
_BUSY_LUNS: Final = 10
_LAG_MS: Final = 8.0
#: A flood, what it adds to the latency of its LUN for all hosts, and the wait in the queue of its own host.
_FLOOD_IOPS, _FLOODED_MS, _QUEUE_MS = 12_000, 6.0, 12.0


class Rate(NamedTuple):
    """Requests per second, and their latency."""

    iops: float = 0
    latency_ms: float = 0


def has_load(fabric: Fabric, lun: LiveLun) -> bool:
    """Return whether a LUN has I/O while it is open."""
    return lun.lun.number < _BUSY_LUNS or any(wwid == lun.lun.wwid for wwid, _ in [*fabric.floods])


def healthy_rate(lun_number: int, factor: float) -> Rate:
    """Return the I/O of a host on a LUN, at a `factor` of its mean load."""
    return Rate(600 * factor / (1 + lun_number), 0.6 + 0.3 * factor)


def on_connection(fabric: Fabric, nexus: Nexus, lun: LiveLun, now: float) -> Rate:
    """Return all I/O of a host on a LUN, with its latency over one connection. It rises and falls."""
    number = lun.lun.number
    iops, latency_ms = healthy_rate(number, 1 + 0.5 * math.sin(now / 23 + number + sum(nexus.host.encode())))
    if not fabric.lagging.isdisjoint((*nexus.parts, lun.lun.name)):
        latency_ms += _LAG_MS
    if any(wwid == lun.lun.wwid for wwid, _ in [*fabric.floods]):
        latency_ms += _FLOODED_MS
    return Rate(iops + flood_iops(fabric, lun, nexus.host), latency_ms)


def flood_iops(fabric: Fabric, lun: LiveLun, host: str) -> float:
    """Return the requests per second that a noisy guest of a host adds."""
    return _FLOOD_IOPS if (lun.lun.wwid, host) in fabric.floods else 0


def queue_ms(fabric: Fabric, lun: LiveLun, host: str) -> float:
    """Return how long a request waits in a host."""
    return _QUEUE_MS if (lun.lun.wwid, host) in fabric.floods else 0
