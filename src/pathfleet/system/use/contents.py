"""Read what lies on the LUNs of a host, or of a capture. Nothing here reaches a LUN, so it works during an outage."""

from __future__ import annotations

import logging
import re
import time
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.maps.local import is_local
from pathfleet.core.report import lun_contents
from pathfleet.core.report.lun_contents import UUID_LENGTH, LunObject, Range
from pathfleet.core.storage.tasks import LinearTables, ReadLinearTables
from pathfleet.errors import PathfleetError
from pathfleet.system.maps.sysfs import Sysfs
from pathfleet.system.storage.stack import Layer, MountEntry, written_sectors
from pathfleet.system.storage.zfs import Pools
from pathfleet.system.use.mount_changes import superblock

log = logging.getLogger(__name__)

#: The pause after the executor has failed to read the tables, which it logs each time.
_RETRY_SECONDS: Final = 600.0
#: LVM joins the UUIDs of group and volume, and adds a suffix for an inner device (its `build_dm_uuid`).
_OF_LVM: Final = re.compile(r"LVM-.{32}(?P<volume>.{32})(?:-(?P<suffix>\w+))?")
_OF_PARTITION: Final = re.compile(r"part(?P<number>[0-9]+)-(?P<parent>.*)")
#: The rest is the name, which each node chooses.
_OF_LUKS: Final = re.compile(r"CRYPT-LUKS[12]-([0-9a-f]{32})")
_LINEAR: Final = re.compile(r"^(.+): [0-9]+ ([0-9]{1,19}) linear ([0-9]+:[0-9]+) ([0-9]{1,19}) *$", re.MULTILINE)


class Placed(Struct, frozen=True, gc=False):
    """A LUN or a device on LUNs, with its `MAJOR:MINOR`. `users`: the kinds and names of its own. None: unknown."""

    layer: Layer
    number: str
    luns: tuple[str, ...]
    is_lun: bool
    is_open: bool | None = None
    guest: str = ""
    users: tuple[tuple[str, str], ...] | None = None


def is_local_map(sysfs: Sysfs, paths: Sequence[str], model: Sequence[str | None] = ()) -> bool:
    """Return whether the only path of a map is a local disk. Without `model`, sysfs tells its vendor and product.

    Such a disk can have one WWID on many nodes, as in cloned virtual machines, so its contents are not compared.
    """
    if len(paths) != 1:
        return False
    transport, _ = sysfs.parent_of(paths[0]) or (None, "")
    vendor, product = model or [sysfs.text(f"block/{paths[0]}/device/{name}") for name in ("vendor", "model")]
    return is_local(transport, vendor, product)


def read_objects(
    sysfs: Sysfs, devices: Sequence[Placed], mounts: Iterable[MountEntry], tables: str
) -> list[LunObject]:
    """Return the objects on these devices. `tables` is the output of `dmsetup table --target linear`."""
    file_systems = _FileSystems(sysfs, mounts)
    ranges = _ranges(devices, tables)
    objects = {}
    for device in devices:
        item = file_systems.added_to(_object_of(device, ranges.get(device.layer.mapped or "", ())), device)
        if item.kind != lun_contents.LUN or item.file_system or item.place:
            objects[device.layer.name] = item
    for name, item in objects.items():
        if item.is_open is False and sysfs.names(f"block/{name}/holders"):
            objects[name] = replace(item, is_open=True)
    users = {device.layer.name: device.users for device in devices if device.users is not None}
    for name, item in objects.items():
        if item.kind == lun_contents.THIN_POOL and name in users:
            objects[name] = replace(item, pool_users=tuple(sorted(set(_users_above(sysfs, name, users)))))
    return [*_with_one_device_per_pool(sysfs, objects), *_zfs_pools(sysfs, devices)]


def _users_above(sysfs: Sysfs, name: str, users: Mapping[str, Iterable[tuple[str, str]]]) -> Iterator[tuple[str, str]]:
    """Yield the users of all devices on top of one. `users` has those of each device by the kernel's name."""
    for holder in sysfs.names(f"block/{name}/holders") or ():
        yield from users.get(holder, ())
        yield from _users_above(sysfs, holder, users)


def _object_of(device: Placed, ranges: Iterable[Range]) -> LunObject:
    kind, uuid = _kind_and_uuid(device)
    own_ranges = tuple(part for part in ranges if part.wwid in device.luns)
    return LunObject(
        kind,
        device.layer.mapped or device.layer.name,
        device.luns,
        uuid,
        own_ranges,
        is_open=device.is_open,
        guest=device.guest,
        number=device.number if kind == lun_contents.THIN_POOL else "",
    )


def _kind_and_uuid(device: Placed) -> tuple[str, str]:
    layer = device.layer
    if device.is_lun:
        return lun_contents.LUN, ""
    if layer.is_partition:
        return lun_contents.PARTITION, layer.name.rpartition("p")[2]
    if partition := _OF_PARTITION.match(layer.uuid or ""):
        # each volume on a LUN can have a first partition
        parent = _OF_LVM.fullmatch(partition["parent"])
        volume_uuid = parent["volume"][:UUID_LENGTH] if parent else ""
        return lun_contents.PARTITION, volume_uuid + partition["number"]
    if volume := _OF_LVM.fullmatch(layer.uuid or ""):
        is_pool = volume["suffix"] in ("tpool", "pool")
        return lun_contents.THIN_POOL if is_pool else lun_contents.VOLUME, volume["volume"][:UUID_LENGTH]
    if not layer.uuid and (layer.mapped or "").endswith("-tpool"):  # lsblk shows no UUIDs
        return lun_contents.THIN_POOL, ""
    encrypted = _OF_LUKS.match(layer.uuid or "")
    return lun_contents.DEVICE, encrypted[1] if encrypted else ""


def _with_one_device_per_pool(sysfs: Sysfs, objects: Mapping[str, LunObject]) -> Iterator[LunObject]:
    """Yield the objects, which are given by the kernel's name. A pool is open if one of its volumes is.

    Once a pool has had a volume, LVM gives it the device `-tpool`, and one with the plain name on top of that.
    """
    layered = {item.identity for item in objects.values() if item.name.endswith("-tpool")}
    for name, item in objects.items():
        if item.kind != lun_contents.THIN_POOL:
            yield item
        elif item.name.endswith("-tpool") or item.identity not in layered:
            holders = sysfs.names(f"block/{name}/holders") or ()
            yield replace(item, is_open=any(objects[holder].is_open for holder in holders if holder in objects))


def _ranges(devices: Sequence[Placed], tables: str) -> Mapping[str, list[Range]]:
    """Return by name the ranges of the devices that lie directly on a LUN, or on a partition of a map."""
    segments = defaultdict[str, list[tuple[str, int, int]]](list)
    for name, sectors, number, start in _LINEAR.findall(tables):
        segments[name].append((number, int(start), int(sectors)))
    wwids = {device.number: device.luns[0] for device in devices if device.is_lun}
    offsets = {number: (wwid, 0) for number, wwid in wwids.items()}
    for device in devices:
        own = segments.get(device.layer.mapped or "")
        if own and _OF_PARTITION.match(device.layer.uuid or ""):
            below, start, _ = own[0]
            if below in wwids:
                offsets[device.number] = wwids[below], start
    ranges = defaultdict[str, list[Range]](list)
    for name, own in segments.items():
        for number, start, sectors in own:
            if number in offsets:
                wwid, offset = offsets[number]
                ranges[name].append(Range(wwid, offset + start, sectors))
    return ranges


class _FileSystems:
    """The mounted file systems. sysfs also has those that only a container has mounted."""

    def __init__(self, sysfs: Sysfs, mounts: Iterable[MountEntry]) -> None:
        self._sysfs = sysfs
        self._mounts = defaultdict[str, list[MountEntry]](list)
        for mount in mounts:
            is_numbered = mount.number and not mount.number.startswith("0:")
            if key := mount.number if is_numbered else mount.source:
                self._mounts[key].append(mount)
        self._types = {name: kind for kind in ("ext4", "xfs") for name in sysfs.names(f"fs/{kind}") or ()}
        #: A mount of Btrfs names only one of its devices.
        self._siblings: dict[str, Sequence[str]] = {}
        for uuid in sysfs.names("fs/btrfs") or ():
            members = sysfs.names(f"fs/btrfs/{uuid}/devices") or ()
            self._types |= dict.fromkeys(members, "btrfs")
            self._siblings |= dict.fromkeys(members, members)

    def added_to(self, item: LunObject, device: Placed) -> LunObject:
        """Return the object of a device with its file system, if it has one."""
        name = device.layer.name
        keys = [device.number, *device.layer.paths]
        for sibling in self._siblings.get(name, ()):
            keys += Layer(sibling, "", self._sysfs.text(f"block/{sibling}/dm/name")).paths
        mounts = [mount for key in keys for mount in self._mounts.get(key, ())]
        if name in self._types:
            item = replace(item, instance=superblock(self._sysfs, name))
        if mounts:
            kind = mounts[0].file_system or self._types.get(name, "")
            is_read_only = all(mount.is_read_only for mount in mounts)
            return replace(item, file_system=kind, place=mounts[0].place, is_read_only=is_read_only, is_open=True)
        if name not in self._types:
            return item
        options = self._sysfs.content(f"../proc/fs/ext4/{name}/options") or b""
        return replace(item, file_system=self._types[name], is_read_only=options.split()[:1] == [b"ro"], is_open=True)


def _zfs_pools(sysfs: Sysfs, devices: Iterable[Placed]) -> Iterator[LunObject]:
    """Yield the pools that can write. The clone of a LUN has the label too, but the node has not written to it."""
    pools = Pools(sysfs)
    luns_by_pool = defaultdict[str, set[str]](set)
    for device in devices:
        pool = pools.of_label(device.layer)
        if pool and written_sectors(sysfs, device.layer.directory):
            luns_by_pool[pool].update(device.luns)
    for pool in sorted(luns_by_pool.keys() - pools.suspended()):
        luns = tuple(sorted(luns_by_pool[pool]))
        yield LunObject(lun_contents.ZFS_POOL, pool, luns, pools.guids[pool] or "", is_open=True)


class ContentsReader:
    """Reads the objects again and again. Thousands of volumes take long, so it does that only after a change.

    `ask` runs the task in the executor, and blocks. Without it, ranges are unknown.
    """

    def __init__(self, sysfs: Sysfs, ask: Callable[[ReadLinearTables], LinearTables] | None) -> None:
        self._sysfs = sysfs
        self._ask = ask
        self._tables = ""
        self._tables_read_at: str | None = None
        self._paused_until = 0.0
        self._read_from: object = None
        self._objects: tuple[LunObject, ...] = ()

    def read(
        self, devices: Sequence[Placed], mounts: Sequence[MountEntry], pools: Collection[str]
    ) -> tuple[LunObject, ...]:
        """Return the objects on these devices. `pools` are the imported ones of ZFS."""
        self._renew_tables(devices)
        mounted = [name for kind in ("ext4", "xfs", "btrfs") for name in self._sysfs.names(f"fs/{kind}") or ()]
        instances = {name: superblock(self._sysfs, name) for name in mounted}
        inputs = devices, mounts, instances, self._tables
        if inputs != self._read_from or pools:  # nothing here shows that a pool is suspended
            self._objects = tuple(read_objects(self._sysfs, devices, mounts, self._tables))
            self._read_from = inputs
        return self._objects

    def _renew_tables(self, devices: Iterable[Placed]) -> None:
        """Ask for the tables if they may have changed. Each change raises a uevent."""
        last_uevent = self._sysfs.text("kernel/uevent_seqnum")
        if self._ask is None or (last_uevent and last_uevent == self._tables_read_at):
            return
        self._tables = ""
        self._tables_read_at = None
        if time.monotonic() < self._paused_until:
            return
        try:
            if any(device.layer.mapped and not device.is_lun for device in devices):
                self._tables = self._ask(ReadLinearTables()).text
                self._tables_read_at = last_uevent
        except PathfleetError as error:
            log.debug("ranges-unknown error=%s", error)
            self._paused_until = time.monotonic() + _RETRY_SECONDS
