"""Poll for SCSI disks of size 0. The kernel sends no uevent for a change to or from 0 (`set_capacity_and_notify`)."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from pathfleet.system.maps.sysfs import Sysfs

_DISKS_PER_POLL: Final = 256


class SizelessDisks:
    """Reads many disks in turns, and all of them once one has changed."""

    def __init__(self, sysfs: Sysfs) -> None:
        self._sysfs = sysfs
        self._latest_uevent: object = None
        self._disks: list[str] = []
        self._next = 0
        self._sizeless: frozenset[str] = frozenset()

    def poll(self, latest_uevent: object) -> frozenset[str]:
        """Return the disks that are known to have size 0. No disk is added without a uevent."""
        if latest_uevent != self._latest_uevent:
            self._latest_uevent = latest_uevent
            self._disks = [name for name in self._sysfs.names("block") or () if name.startswith("sd")]
        start = self._next if self._next < len(self._disks) else 0
        self._next = start + _DISKS_PER_POLL
        turn = self._disks[start : self._next]
        if self._read(turn) != self._sizeless.intersection(turn):
            self._sizeless = self._read(self._disks)
        return self._sizeless

    def _read(self, disks: Sequence[str]) -> frozenset[str]:
        sizes = self._sysfs.contents("block", [f"{disk}/size" for disk in disks])
        return frozenset(disk for disk, size in zip(disks, sizes, strict=True) if size and size.strip() == b"0")
