"""The device-mapper devices of the volumes that are active on a simulated host."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Final

from msgspec.structs import replace

from pathfleet.core.report.users import GuestDisk, Users
from pathfleet.lab.fabric.san import San
from pathfleet.lab.storage.lvm import Groups, Tools, Volume, guest_title
from pathfleet.lab.use.contents import mapped_name, objects_of

#: The maps of a host keep the lower numbers, even if it gets more LUNs.
_SPARE_MINORS: Final = 100


class VolumeDevices:
    """A volume keeps its `dm-N` while the lab runs."""

    def __init__(self, groups: Groups, san: San, host: str) -> None:
        kernel = san.node(host).kernel
        self._san = san
        self._groups = groups
        self._kernel = kernel
        self._tools = Tools(groups, kernel)
        self._first_minor = len(kernel.fabric.topology.luns) + _SPARE_MINORS
        self._names: dict[Volume, str] = {}

    def directory(self, path: str) -> dict[str, str]:
        """Return the entries that the volumes add to a directory of sysfs, with the contents of files."""
        return self.directories().get(path, {})

    def directories(self) -> dict[str, dict[str, str]]:
        """Return these entries for all directories, by path."""
        directories: dict[str, dict[str, str]] = {"block": {}}
        for group in [*self._groups.by_name.values()]:
            for volume in self._tools.active(group):
                device = self._device(volume)
                name = mapped_name(group, volume)
                directories["block"][device] = ""
                directories[f"block/{device}/dm"] = {"name": name, "uuid": f"LVM-{name}"}
                directories[f"block/{device}/slaves"] = dict.fromkeys(filter(None, map(self._disk, group.disks)), "")
        return directories

    def users(self, luns: Mapping[str, str]) -> Users:
        """Return the users of these LUNs, with the disks of the guests and all else that lies on them."""
        contents = tuple(objects_of(self._san, self._groups, self._kernel.host, luns))
        return replace(self._tools.users(luns), guest_disks=tuple(self._guest_disks(luns)), contents=contents)

    def _guest_disks(self, luns: Mapping[str, str]) -> Iterator[GuestDisk]:
        for group in [*self._groups.by_name.values()]:
            for volume in self._tools.active(group):
                if volume.guest:
                    name = f"{group.name}/{volume.name}"
                    yield GuestDisk(guest_title(volume.owner), name, tuple(group.disks), self._device(volume))
        for disk in [*self._groups.whole_luns]:
            if self._kernel.host in disk.active and disk.wwid in luns:
                yield GuestDisk(guest_title(disk.owner), luns[disk.wwid], (disk.wwid,), luns[disk.wwid])

    def _device(self, volume: Volume) -> str:
        return self._names.setdefault(volume, f"dm-{self._first_minor + len(self._names)}")

    def _disk(self, wwid: str) -> str | None:
        if map_ := self._kernel.maps.get(wwid):
            return f"dm-{map_.minor}"
        return next((head.name for head in [*self._kernel.nvme.heads.values()] if head.wwid == wwid), None)
