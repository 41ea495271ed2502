"""Which guests refer to a LUN or to a logical volume.

A disk and a LUN each have marks, such as a name, a volume group or a mount point. The disk is on the LUN if they share
one.
"""

from __future__ import annotations

import posixpath
import re
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from functools import cached_property
from typing import TYPE_CHECKING, Final

from msgspec import Struct

from pathfleet.core.maps.dmstatus import unmangled
from pathfleet.core.matrix.leaving import plugin_luns
from pathfleet.core.report.users import GROUP, GUEST, MOUNT, POOL
from pathfleet.core.storage import storagecfg
from pathfleet.core.storage.lun_file import Learned
from pathfleet.core.storage.plugins import WITHOUT_LUNS
from pathfleet.core.storage.storagecfg import Storage
from pathfleet.core.storage.volumes import volume_of_dm
from pathfleet.core.use.guests.configs import Disk, Guest, Guests

if TYPE_CHECKING:
    from pathfleet.core.matrix.column import Column

#: One of the kinds below, or GROUP, MOUNT or POOL, with a name.
Mark = tuple[str, str]
#: A WWID or the name of a map; a path in /dev; `TARGET/NUMBER` in iSCSI; `GROUP/NAME` in LVM.
NAME, DEVICE, ADDRESS, VOLUME = "name", "device", "address", "volume"
#: The id of a volume in the storage of a plug-in.
PLUGIN_VOLUME: Final = "plugin-volume"

_BY_NAME: Final = re.compile(r"/dev/(?:mapper/|disk/by-id/dm-name-)([^/]+)")
_BY_WWID: Final = re.compile(r"/dev/disk/by-id/(?:dm-uuid-(?:part[0-9]+-)?mpath-|scsi-|nvme-|(wwn-0x))([^/]+)")
_BY_ADDRESS: Final = re.compile(r"/dev/disk/by-path/.*-iscsi-(.+)-lun-([0-9]+)")
_IN_GROUP: Final = re.compile(r"/dev/(?!disk/|mapper/|zvol/)([^/]+)/([^/]+)")
_PARTITION: Final = re.compile(r"(.+)-part[0-9]+|(/dev/sd[a-z]+)[0-9]+|(.+[0-9])p[0-9]+")
_ISCSI: Final = re.compile(r"[0-9]+\.[0-9]+\.[0-9]+\.([^/\s]+)")
#: Proxmox VE recognizes the saved state of a VM by the name of its volume.
_VM_STATE: Final = re.compile(r"[:/]vm-[0-9]+-state-")
#: The names of devices that only their node can resolve.
_OF_KERNEL: Final = re.compile(r"/dev/(?:sd[a-z]+[0-9]*|dm-[0-9]+|nvme[0-9]+n[0-9p]+)")


class Reference(Struct, frozen=True):
    """A guest with those of its disks that are meant."""

    guest: Guest
    disks: tuple[Disk, ...]

    @property
    def places(self) -> str:
        """Where its configuration has these disks, such as `scsi0, unused1`."""
        found = [*dict.fromkeys(disk.place for disk in self.disks)]
        return f"{', '.join(found[:3])}{', …' * bool(found[3:])}"

    def __str__(self) -> str:
        return f"{self.guest.title} on {self.guest.node} as {self.places}"


class Reported:
    """The marks of LUNs by the last reports of nodes. `groups`: the LUNs of each volume group that nodes share.

    `learned` adds the LUNs of shared storages, which reports lack while a storage is idle.
    """

    def __init__(
        self, columns: Iterable[Column], storages: Mapping[str, Storage], learned: Learned | None = None
    ) -> None:
        self._columns = {each.node: each for each in columns}
        self._plugin_luns = plugin_luns(self._columns.values())
        shared = {each.vgname for each in storages.values() if each.shared}
        self.groups = defaultdict[str, set[str]](set)
        self._directories = defaultdict[str, set[str]](set)
        for entry in (learned or {}).values():
            if entry.luns:
                places = self.groups if entry.source in shared else self._directories
                places[entry.source].update(entry.luns)
        for column in self._columns.values():
            for (kind, name), luns in _on_luns(column):
                if kind == GROUP and name in shared:
                    self.groups[name].update(luns)

    def marks(self, node: str, luns: Collection[str]) -> set[Mark]:
        """Return the marks that these LUNs have on a node."""
        wanted = {*luns}
        found = {mark for mark, of in self.marked(node, luns) if not wanted.isdisjoint(of)}
        for wwid in wanted & self._plugin_luns.keys():
            found.update((PLUGIN_VOLUME, volume) for volume in self._plugin_luns[wwid].volumes)
        return found

    @cached_property
    def plugin_volumes(self) -> dict[str, set[str]]:
        """The volumes of plug-ins that are known to be LUNs, each with those that it may be."""
        luns: dict[str, set[str]] = {}
        for disk in self._plugin_luns.values():
            for volume in disk.volumes:
                luns.setdefault(volume, set()).add(disk.wwid)
        return luns

    def marked(self, node: str, luns: Collection[str]) -> Iterator[tuple[Mark, Collection[str]]]:
        """Yield marks on a node with their LUNs: the names of these LUNs, and all groups, pools and mounts."""
        yield from (((NAME, wwid), [wwid]) for wwid in luns)
        yield from (((GROUP, name), of) for name, of in self.groups.items())
        yield from (((MOUNT, path), of) for path, of in self._directories.items())
        if column := self._columns.get(node):
            yield from (((NAME, name), [wwid]) for wwid in luns if (name := column.name_of(wwid)))
            # every path is below `/`, also those on other file systems
            yield from ((mark, of) for mark, of in _on_luns(column) if mark != (MOUNT, "/"))


def _on_luns(column: Column) -> Iterator[tuple[Mark, frozenset[str]]]:
    own, theirs = column.published.users, column.published.proxmox
    yield from (((each.kind, each.name), each.luns) for each in (own.users if own else ()) if each.kind != GUEST)
    for lun in theirs.luns if theirs else ():
        if lun.vgname:
            yield (GROUP, lun.vgname), frozenset([lun.wwid])


def references(
    guests: Guests, storages: Mapping[str, Storage], wanted: Callable[[str], Collection[Mark]]
) -> list[Reference]:
    """Return the guests with a disk that has one of the marks `wanted` on their node."""
    found = []
    for guest in guests.guests:
        here = wanted(guest.node)
        if disks := tuple(disk for disk in guest.disks if any(each in here for each in marks(disk, storages))):
            found.append(Reference(guest, disks))
    return found


def unplaced(
    guests: Guests, storages: Mapping[str, Storage], responding: Collection[str], placed: Collection[str] = ()
) -> list[Reference]:
    """Return the guests with a disk that may be on any LUN.

    That is a volume of a plug-in or of a removed storage, or a name such as /dev/sdc on a node that does not respond.
    `placed`: the volumes whose LUN is known.
    """

    def is_unplaced(disk: Disk, node: str) -> bool:
        volume = storagecfg.volume(disk.source)
        if volume is None:
            return node not in responding and bool(_OF_KERNEL.fullmatch(disk.source))
        if volume.storage in storages:
            return is_of_plugin(disk, storages) and disk.source not in placed
        # `local` exists without an entry, and the name of an iSCSI volume has its WWID
        return volume.storage != "local" and not (volume.name.startswith("iso/") or _ISCSI.fullmatch(volume.name))

    referring = []
    for guest in guests.guests:
        disks = tuple(disk for disk in guest.disks if is_unplaced(disk, guest.node))
        if disks:
            referring.append(Reference(guest, disks))
    return referring


def _hides_luns(storage: Storage) -> bool:
    # Pure's plug-in uses `vgname` for a group on the array
    return storage.is_plugin and not (storage.vgname and "lvm" in storage.kind)


def is_of_plugin(disk: Disk, storages: Mapping[str, Storage]) -> bool:
    """Return whether a disk is in the storage of a plug-in that may attach a LUN for it."""
    storage = storages.get(disk.source.partition(":")[0])
    return storage is not None and _hides_luns(storage) and not WITHOUT_LUNS.search(storage.kind)


def by_map_name(guests: Guests) -> dict[tuple[str, str], list[Reference]]:
    """Return by node and name of a map the guests with a path that ends when the map gets another name."""
    found = defaultdict[tuple[str, str], list[Reference]](list)
    for guest in guests.guests:
        disks = defaultdict[str, list[Disk]](list)
        for disk in guest.disks:
            for kind, path in _of_path(disk.source) if disk.source.startswith("/") else ():
                if kind == DEVICE and (named := _BY_NAME.fullmatch(path)):
                    disks[unmangled(named[1])].append(disk)
        for name, each in disks.items():
            found[guest.node, name].append(Reference(guest, tuple(each)))
    return dict(found)


def stranded(guests: Guests, before: Storage, after: Storage | None) -> list[Reference]:
    """Return the guests that lose disks if a storage changes like this, or is removed."""
    found = []
    for guest in guests.guests:
        disks = [disk for disk in guest.disks if disk.source.startswith(f"{before.id}:")]
        if after is not None:
            disks = [disk for disk in disks if _serves(before, guest, disk) and not _serves(after, guest, disk)]
        if disks:
            found.append(Reference(guest, tuple(disks)))
    return found


def _serves(storage: Storage, guest: Guest, disk: Disk) -> bool:
    of_vm = "vm-state" if _VM_STATE.search(disk.source) else "vm-vol"
    return storage.serves(guest.node) and storage.allows(of_vm if guest.kind == "VM" else "ct-vol")


def marks(disk: Disk, storages: Mapping[str, Storage]) -> Iterator[Mark]:
    """Yield all marks of a disk."""
    volume = storagecfg.volume(disk.source)
    if volume is None:
        yield from _of_path(disk.source)
    elif storage := storages.get(volume.storage):
        yield from _of_volume(storage, volume.name)
        if storage.is_plugin:
            yield PLUGIN_VOLUME, disk.source
        if base := storagecfg.base_lun(storages, storage.base):
            yield NAME, base.wwid
    else:  # the storage was removed, but a volume that is a LUN still tells which one
        for kind in ("iscsi", "nvmeof", "multipath"):
            yield from _of_volume(Storage(kind, volume.storage), volume.name)
        # and an lvm storage usually has the name of its group
        yield from _of_volume(Storage("lvm", volume.storage, vgname=volume.storage), volume.name)


def _of_volume(storage: Storage, name: str) -> Iterator[Mark]:
    if storage.vgname:
        yield from ((GROUP, storage.vgname), (VOLUME, f"{storage.vgname}/{name}"))
    elif storage.kind == "iscsi" and (found := _ISCSI.fullmatch(name)):
        yield from _of_path(f"/dev/disk/by-id/{found[1]}")
    elif storage.kind == "iscsidirect":
        yield ADDRESS, f"{storage.properties.get('target')}/{name.removeprefix('lun')}"
    elif storage.kind == "nvmeof":
        yield from _of_path(f"/dev/disk/by-id/{name}")
    elif storage.kind == "multipath":
        yield NAME, name
    elif storage.kind == "zfspool":
        yield POOL, storage.properties.get("pool", "").partition("/")[0]
    elif storage.kind in ("dir", "btrfs"):
        yield from _of_path(storage.properties.get("path", ""))


def _of_path(path: str) -> Iterator[Mark]:
    path = posixpath.normpath(f"/{path.lstrip('/')}")
    if not path.startswith("/dev/"):
        yield from ((MOUNT, path.rsplit("/", up)[0] or "/") for up in range(path.count("/") + 1))
        return
    # a name can end like that of a partition, so both readings count
    part = _PARTITION.fullmatch(path)
    for each in filter(None, (path, *(part.groups() if part else ()))):
        yield DEVICE, each
        yield from _of_device(each)


def _of_device(path: str) -> Iterator[Mark]:
    volume = ""
    if found := _BY_NAME.fullmatch(path):
        yield NAME, unmangled(found[1])
        volume = volume_of_dm(found[1])
    elif found := _BY_WWID.fullmatch(path):
        yield NAME, f"3{found[2]}" if found[1] else unmangled(found[2])  # the 3 stands for the type NAA
    elif found := _BY_ADDRESS.fullmatch(path):
        yield ADDRESS, f"{found[1]}/{found[2]}"
    elif found := _IN_GROUP.fullmatch(path):
        volume = f"{found[1]}/{found[2]}"
    elif path.startswith("/dev/zvol/"):
        yield POOL, path.split("/")[3]
    if "/" in volume:
        yield from ((GROUP, volume.partition("/")[0]), (VOLUME, volume))


def serving_images(storages: Mapping[str, Storage], targets: Collection[str], providers: Iterable[str]) -> list[str]:
    """Return the storages that offer a LUN to guests: those with one of its `targets`, and its known `providers`."""
    named = {*providers}
    serving = []
    for storage in storages.values():
        target = storage.properties.get("target") or storage.properties.get("subsysnqn")
        if (storage.id in named or target in targets) and storage.allows("vm-vol"):
            serving.append(storage.id)
    return serving
