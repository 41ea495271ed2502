"""Find the disks of imported ZFS pools. Needs no privilege and no disk I/O.

`zpool` can block, and sysfs does not show ZFS. But each pool has a directory in /proc, whose `guid` and `state`
wait for no I/O (OpenZFS, spa_stats.c), and udev has the labels.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Sequence
from functools import cached_property
from typing import Final

from pathfleet.core.facts.node_facts import ZFS, Disk, Holder, MapFacts
from pathfleet.core.maps.dmstatus import unmangled
from pathfleet.system.maps import udev
from pathfleet.system.maps.sysfs import Sysfs
from pathfleet.system.storage.stack import Layer, Stacks, written_sectors

#: From the root of sysfs.
POOLS: Final = "../proc/spl/kstat/zfs"


class Pools:
    """One reading of the imported pools. `guids` is by name, with None where ZFS is too old to show one."""

    def __init__(self, sysfs: Sysfs) -> None:
        self._sysfs = sysfs
        names = (name for name in sysfs.names(POOLS) or () if sysfs.names(f"{POOLS}/{name}") is not None)
        self.guids = {name: sysfs.text(f"{POOLS}/{name}/guid") for name in names}

    def of_label(self, layer: Layer) -> str | None:
        """Return the pool whose label a device has. A guest's pool can have the same name, but has another GUID."""
        record = udev.record(self._sysfs, layer.directory) if self.guids else {}
        # while a map has no path, udev keeps only the encoded forms
        name = unmangled(record.get("ID_FS_LABEL_ENC", ""))
        # multipath's rules replace the type of a disk that it claims, and of its partitions
        if name not in self.guids or record.get("ID_FS_TYPE") not in ("zfs_member", "mpath_member", "none"):
            return None
        return name if self.guids[name] in (None, record.get("ID_FS_UUID_ENC")) else None

    def holders(self, parts: Sequence[Layer]) -> tuple[Holder, ...]:
        """Return the pools that have opened a disk outside of maps, or its partitions.

        All paths and clones of a LUN have the label, but an import writes only to the device that it opens.
        """
        pools = {pool for part in parts if (pool := self.of_label(part)) and self._is_written_directly(part)}
        return tuple(map(_holder, sorted(pools)))

    def _is_written_directly(self, part: Layer) -> bool:
        # a former path has counted the writes of its map, but its partitions have not
        is_direct = part.is_partition or self._sysfs.wwid(part.name) not in self._mapped
        return is_direct and written_sectors(self._sysfs, part.directory) > 0

    @cached_property
    def _mapped(self) -> set[str]:
        return {*(self._sysfs.multipath_maps() or ())}

    def troubled(self) -> list[Holder]:
        """Return the pools that may lack a device."""
        return [_holder(name) for name in self.guids if self._sysfs.text(f"{POOLS}/{name}/state") != "ONLINE"]

    def suspended(self) -> list[str]:
        """Return the pools that have stopped their I/O after errors."""
        # with failmode=continue, OpenZFS from before September 2023 does not show this state
        return [name for name in self.guids if self._sysfs.text(f"{POOLS}/{name}/state") == "SUSPENDED"]

    def unsure(self, disks: Iterable[Disk], maps: Iterable[MapFacts]) -> list[str]:
        """Return the `unclaimed` disks that a pool may use: read-only, or with a label that udev has not read."""
        stacks, names = Stacks(self._sysfs, {}), unclaimed(disks, maps) if self.guids else ()
        return [name for name in names if any(map(self._may_use, stacks.parts(name)))]

    def _may_use(self, part: Layer) -> bool:
        record = udev.record(self._sysfs, part.directory)
        is_new = part.is_partition and not record.get("ID_FS_TYPE") and written_sectors(self._sysfs, part.directory)
        return bool(not record or is_new or self.of_label(part))


def unclaimed(disks: Iterable[Disk], maps: Iterable[MapFacts]) -> list[str]:
    """Return the disks of the LUNs that have several, but no map and no known user."""
    luns = defaultdict[str | None, list[Disk]](list)
    for disk in disks:
        luns[disk.map or disk.wwid].append(disk)
    for map_ in maps:
        luns.pop(map_.wwid, None)
    devices = list[str]()
    for lun_disks in luns.values():
        is_used = any(disk.holders or disk.mounts for disk in lun_disks)
        if len(lun_disks) > 1 and not is_used:
            devices += (disk.device for disk in lun_disks)
    return devices


def _holder(pool: str) -> Holder:
    return Holder(pool, f"ZFS pool {pool}", ZFS)
