"""The SAN disks that are in use outside of multipath maps. Needs no privilege."""

from __future__ import annotations

import math
import re
from collections.abc import Callable, Iterable, Iterator
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.fabric.observation import Unmapped
from pathfleet.core.maps.local import FABRICS
from pathfleet.core.maps.ports import Port
from pathfleet.core.report.fabric import NAMESPACES, UNREADABLE
from pathfleet.system.fabric.ports import port_group
from pathfleet.system.facts.examine_disks import DiskReader
from pathfleet.system.maps.sysfs import Sysfs
from pathfleet.system.storage.stack import Mounts, mounts_below, written_sectors

#: No event tells of a mount, so the disks are read again after this time.
_KEEP_SECONDS: Final = 5.0
#: Guests open a disk without a trace in sysfs. It counts as used for this long after a write.
_WRITTEN_SECONDS: Final = 86400.0
_DISK: Final = re.compile(r"sd[a-z]+|nvme[0-9]+(c[0-9]+)?n[0-9]+")


class _Writes(Struct, frozen=True):
    """A disk's counter, None while a known user explains it, and the time at which it last grew."""

    sectors: int | None = None
    grew: float = -math.inf


class UnmappedDisks:
    """Reads them again and again. Not for several threads at once."""

    def __init__(
        self, sysfs: Sysfs, clock: Callable[[], float], mounts: Callable[[], tuple[Mounts, str | None]] | None = None
    ) -> None:
        self._mounts = mounts or (lambda: mounts_below(sysfs.root.parent))
        self._sysfs = sysfs
        self._clock = clock
        self._found: tuple[Unmapped, ...] = ()
        self._writes: dict[str, _Writes] = {}
        self._mapped: frozenset[str] = frozenset()
        self._read_again = -math.inf
        #: The block devices that are not mapped, and the number of the last uevent before they were listed.
        self._others: set[str] = set()
        self._listed_at: str | None = None

    def read(self, mapped: frozenset[str], before: Iterable[Unmapped] = ()) -> tuple[Unmapped, ...]:
        """Return the disks in use, other than the path devices in `mapped`.

        `before` has what sysfs no longer tells of a disk whose connection failed before this process started.
        """
        if mapped is not self._mapped and mapped != self._mapped:
            self._read_again, self._listed_at = -math.inf, None
        if self._clock() >= self._read_again:
            last = {disk.device: disk for disk in (*before, *self._found)}
            self._found = tuple(sorted(self._disks(mapped, last), key=lambda disk: disk.device))
            self._read_again = self._clock() + _KEEP_SECONDS
        self._mapped = mapped
        return self._found

    def _list(self, mapped: frozenset[str]) -> set[str]:
        """Return the other block devices. Listing thousands takes long, and no disk is added without a uevent."""
        latest = self._sysfs.text("kernel/uevent_seqnum")
        if latest is None or latest != self._listed_at:
            names = self._sysfs.names("block")
            self._others, self._listed_at = {*(names or ())} - mapped, latest if names else None
        return self._others

    def _disks(self, mapped: frozenset[str], last: dict[str, Unmapped]) -> Iterator[Unmapped]:
        ports = {name: port for name in self._list(mapped) if (port := self._san_port(name))}
        names = ports.keys() if last.keys() <= ports.keys() else {*(self._sysfs.names("block") or ())}
        removed = [disk for name, disk in last.items() if name not in names and disk.users]
        self._writes = {name: writes for name, writes in self._writes.items() if name in ports}
        if not ports and not removed:
            return
        mounts, trouble = self._mounts()
        reader = DiskReader(self._sysfs, mounts, self._others)
        for name, port in ports.items():
            if name.startswith("nvme") and "c" in name:
                yield Unmapped(name, port, omitted=NAMESPACES)
            elif disk := self._in_use(name, port, reader, is_sure=trouble is None):
                yield _with_last_port(disk, last.get(name, disk))
        if removed:
            orphans = {*self._orphans(names, mounts), *(pool.name for pool in reader.pools.troubled())}
            yield from (disk for disk in removed if orphans.intersection(disk.users))

    def _orphans(self, devices: Iterable[str], mounts: Mounts) -> Iterator[str]:
        """Yield the mount points and devices that stay after the kernel removed a disk below them."""
        for device, places in mounts.items():
            if device and self._is_removed(device):
                yield from places
        for name in devices:
            if name.startswith(("dm-", "md")):
                below = [
                    self._sysfs.real_path(f"block/{name}/slaves/{each}") for each in self._sysfs.map_slaves(name) or ()
                ]
                if not below or None in below:
                    yield self._sysfs.text(f"block/{name}/dm/name") or name

    def _is_removed(self, device: str) -> bool:
        """Return whether the kernel removed the device of a mount, which is a number or a source."""
        if not device.startswith("/dev/"):
            return not device.startswith("0:") and not self._sysfs.device_numbered(device)
        name = device.removeprefix("/dev/")
        return "/" not in name and self._sysfs.names(f"class/block/{name}") is None

    def _san_port(self, name: str) -> Port | None:
        port = self._sysfs.port(name) if _DISK.fullmatch(name) else None
        if port is None or port.transport in FABRICS:
            return port
        # local disks use SAS too, but only arrays have port groups
        page = self._sysfs.content(f"block/{name}/device/vpd_pg83") if port.transport == "sas" else None
        return None if port_group(page) is None else port

    def _in_use(self, name: str, port: Port, reader: DiskReader, *, is_sure: bool) -> Unmapped | None:
        disk = reader.disk(name)
        users = tuple(dict.fromkeys((*disk.mounts, *(holder.name or holder.device for holder in disk.holders))))
        if users:
            self._writes[name] = _Writes()
        if any((holder.uuid or "").startswith("mpath-") for holder in disk.holders):
            return None
        if users or self._is_written(name):
            return Unmapped(name, port, self._sysfs.wwid(name), users)
        return None if is_sure and not reader.stacks.unreadable else Unmapped(name, port, omitted=UNREADABLE)

    def _is_written(self, name: str) -> bool:
        sectors = written_sectors(self._sysfs, f"block/{name}")
        before, now = self._writes.get(name, _Writes(None if name in self._mapped else 0)), self._clock()
        grew = now if before.sectors is not None and sectors > before.sectors else before.grew
        self._writes[name] = _Writes(sectors, grew)
        return now - grew < _WRITTEN_SECONDS


def _with_last_port(disk: Unmapped, last: Unmapped) -> Unmapped:
    """Return a disk with its last port, if sysfs no longer shows the port and the disk still has the same LUN."""
    if disk.port.initiator is None and last.wwid == disk.wwid:
        return replace(disk, port=last.port)
    return disk
