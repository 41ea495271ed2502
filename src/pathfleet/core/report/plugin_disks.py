"""The LUNs that are known as disks of guests in the storages of plug-ins. Nodes publish them with their users."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.wire.wire import Time


class PluginDisk(Struct, frozen=True, array_like=True):
    """A LUN that is one of these `volumes`, such as `pure:vm-103-disk-2`. It has none once its volume is deleted.

    `time`: when a node last established that.
    """

    wwid: str
    volumes: tuple[str, ...]
    time: Time

    @property
    def storages(self) -> tuple[str, ...]:
        """The storages of its volumes."""
        return tuple(sorted({volume.partition(":")[0] for volume in self.volumes}))


def latest(disks: Iterable[PluginDisk]) -> dict[str, PluginDisk]:
    """Return the newest record of each LUN by WWID.

    Proxmox VE reuses the name of a deleted volume, so a record loses the volumes that newer ones account for.
    """
    by_wwid: dict[str, PluginDisk] = {}
    taken, lun_counts = set[str](), Counter[tuple[str, ...]]()
    for disk in sorted(disks, key=lambda disk: (disk.time, disk.volumes, disk.wwid), reverse=True):
        if disk.wwid in by_wwid:
            continue
        volumes = tuple(volume for volume in disk.volumes if volume not in taken)
        by_wwid[disk.wwid] = replace(disk, volumes=volumes)
        lun_counts[volumes] += 1
        if lun_counts[volumes] == len(volumes):  # a LUN that is one of two volumes leaves the other one
            taken.update(volumes)
    return by_wwid
