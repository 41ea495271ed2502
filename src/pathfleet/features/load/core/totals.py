"""All I/O of a node's LUNs and of its guests' disks since the agent started, for metrics."""

from __future__ import annotations

from typing import NamedTuple

from pathfleet.core.report.users import GuestDisk
from pathfleet.core.traffic.rates import Stat


class LunTotal(NamedTuple):
    """The I/O of a LUN, and the same without the wait in the host."""

    wwid: str
    io: Stat
    at_paths: Stat


class DiskTotal(NamedTuple):
    """The I/O of a disk that is not shared."""

    disk: GuestDisk
    io: Stat


class Totals(NamedTuple):
    """The LUNs and disks that have had I/O."""

    luns: tuple[LunTotal, ...] = ()
    disks: tuple[DiskTotal, ...] = ()
