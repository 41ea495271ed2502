"""Read the disks of LUNs: their identity, and what uses them besides their map.

Synchronous, call it through `to_thread`. Omits devices that disappear meanwhile.
"""

from __future__ import annotations

import re
from collections.abc import Container, Iterable, Mapping, Sequence
from itertools import count, filterfalse
from pathlib import Path

from msgspec.structs import replace

from pathfleet.core.facts.node_facts import Disk, Holder
from pathfleet.core.storage.identity import designators, type_of
from pathfleet.errors import CannotTell
from pathfleet.system.maps import udev
from pathfleet.system.maps.sysfs import MapDevice, Sysfs, cleaned
from pathfleet.system.storage.stack import Layer, Mounts, Stacks, mounts_below
from pathfleet.system.storage.zfs import Pools

#: SCSI's unit serial number page starts with a header of four bytes (SPC-4, 7.8.15).
_PAGE_HEADER_BYTES = 4
#: Cheap disks and enclosures on these buses can all have the same WWID, although they are no paths of one LUN.
_LOCAL = ("usb", "ata")
_DISK = re.compile(r"(sd|vd|xvd|dasd)[a-z]+|nvme[0-9]+n[0-9]+")
#: multipath's default `uid_attribute`, by the start of a disk's name.
_WWID_PROPERTIES = {"sd": "ID_SERIAL", "nvme": "ID_WWN", "dasd": "ID_UID"}
#: The names take a kilobyte for each disk, and thousands have no map if multipathd has not started.
_MOST_WITH_PROPERTIES = 256


def in_sysfs(
    sysfs: Sysfs, maps: Mapping[str, MapDevice], targets: Mapping[str, str], mounts: tuple[Mounts, str | None]
) -> tuple[tuple[Disk, ...] | None, tuple[str, ...]]:
    """Return each disk that has a WWID or is a path of one of `maps`, and the reasons for missing facts."""
    map_of = {device: wwid for wwid, map_ in maps.items() for device in map_.slaves or ()}
    luns = disks_by_lun(sysfs, map_of)
    if luns is None:
        return None, ("cannot read /sys/block",)
    wwids = {device: wwid for wwid, devices in luns.items() for device in devices}
    reader = DiskReader(sysfs, mounts[0], sysfs.names("block") or ())
    names = sorted({*wwids, *map_of})
    found = tuple(reader.disk(name, wwids.get(name), map_of.get(name), targets.get(name)) for name in names)
    return found, reader.troubles(mounts[1])


def disks_by_lun(sysfs: Sysfs, paths: Container[str] = ()) -> dict[str, tuple[str, ...]] | None:
    """Return `Sysfs.luns` without local disks that share a WWID. `paths` are known to be those of maps."""

    def is_local(name: str) -> bool:
        return name not in paths and (sysfs.parent_of(name) or (None,))[0] in _LOCAL

    luns = sysfs.luns()
    if luns is None:
        return None
    kept = {wwid: tuple(filterfalse(is_local, names)) if names[1:] else names for wwid, names in luns.items()}
    return {wwid: names for wwid, names in kept.items() if names}


def without_maps(root: Path, maps: Mapping[str, MapDevice]) -> tuple[tuple[str, ...], tuple[Disk, ...]]:
    """Return the WWIDs of all LUNs with a disk, and the disks of those without one of `maps`. Reads only these."""
    sysfs = Sysfs(root)
    paths = {name for map_ in maps.values() for name in map_.slaves or ()}
    luns = disks_by_lun(sysfs, paths) or {}
    reader = DiskReader(sysfs, mounts_below(root.parent)[0], sysfs.names("block") or ())
    bare = sorted((name, wwid) for wwid, names in luns.items() if wwid not in maps for name in names)
    return tuple(luns), tuple(reader.disk(name, wwid) for name, wwid in bare)


def for_multipath(
    sysfs: Sysfs, named: Sequence[Disk], transports: Mapping[str, str | None], mounts: Mounts
) -> tuple[tuple[Disk, ...], tuple[Disk, ...]]:
    """Return the `named` disks and all others, with what multipath's choice rests on. `transports`: of paths."""
    names, known = sysfs.names("block") or (), {disk.device for disk in named}
    reader, asked = DiskReader(sysfs, mounts, names), count()

    def completed(disk: Disk) -> Disk:
        if disk.map:
            return replace(disk, transport=transports.get(disk.device))
        port, record = sysfs.port(disk.device), udev.record(sysfs, f"block/{disk.device}")
        source = next((key for start, key in _WWID_PROPERTIES.items() if disk.device.startswith(start)), "")
        return replace(
            disk,
            transport=port.transport if port else None,
            state=sysfs.text(f"block/{disk.device}/device/state"),
            udev_wwid=record.get(source) or None,
            properties=udev.names(record) if next(asked) < _MOST_WITH_PROPERTIES else None,
        )

    others = (reader.disk(name) for name in names if name not in known and _DISK.fullmatch(name))
    return tuple(map(completed, named)), tuple(map(completed, others))


def of_luns(root: Path, *, lean: bool = False) -> tuple[Disk, ...]:
    """Return all disks that have a WWID. `lean`: one vendor and product for each LUN is enough. Raises CannotTell."""
    sysfs = Sysfs(root)
    luns = disks_by_lun(sysfs)
    if luns is None:
        raise _unlisted(root)
    mounts, why_no_mounts = mounts_below(root.parent)
    reader = DiskReader(sysfs, mounts, sysfs.names("block") or ())
    disks = []
    for wwid, names in luns.items():
        with_texts = True
        for name in names:
            disk = reader.disk(name, wwid, with_texts=with_texts)
            disks.append(disk)
            if lean and disk.vendor and disk.product:
                with_texts = False
    if trouble := reader.troubles(why_no_mounts):  # a disk in use would look unused
        raise CannotTell(f"cannot read the disks of this node: {'; '.join(trouble)}")
    return tuple(sorted(disks, key=lambda disk: disk.device))


def one_of_each_lun(sysfs: Path) -> tuple[Disk, ...]:
    """Return one disk of each LUN in `of_luns`, with only its name and its WWID. Raises CannotTell."""
    luns = disks_by_lun(Sysfs(sysfs))
    if luns is None:
        raise _unlisted(sysfs)
    return tuple(Disk(names[0], wwid) for wwid, names in luns.items())


def _unlisted(sysfs: Path) -> CannotTell:
    return CannotTell(f"cannot read the disks of this node: cannot read {sysfs}/block")


class DiskReader:
    """One reading of disks. `devices` are those that can be loop devices."""

    def __init__(self, sysfs: Sysfs, mounts: Mounts, devices: Iterable[str] = ()) -> None:
        self.stacks = Stacks(sysfs, mounts, devices)
        self.pools = Pools(sysfs)
        self._sysfs = sysfs
        #: The paths of a map share their holders and texts.
        self._holders: dict[frozenset[Layer], tuple[Holder, ...]] = {}
        self._texts: dict[bytes | None, str | None] = {}

    def disk(
        self,
        name: str,
        wwid: str | None = None,
        map_: str | None = None,
        target: str | None = None,
        *,
        with_texts: bool = True,
    ) -> Disk:
        """Return a disk with what uses it or its partitions. `with_texts`: also its vendor, product and serial."""
        parts = self.stacks.parts(name)
        device = f"block/{name}/device"
        above = frozenset(layer for part in parts for layer in self.stacks.above(part, 1) if not layer.is_partition)
        vendor = product = serial = None
        if with_texts:
            vendor, product, page = self._sysfs.contents(device, ("vendor", "model", "vpd_pg80"))
            serial = self._sysfs.content(f"{device}/serial") if page is None else page[_PAGE_HEADER_BYTES:]
        if wwid and map_ and wwid != map_ and self._are_names_of_one_lun(device, wwid, map_):
            wwid = map_
        holders = self._holders_of(above)
        is_path = map_ or any((layer.uuid or "").startswith("mpath-") for layer in above)
        if not is_path:
            holders += self.pools.holders(parts)
        return Disk(
            name,
            wwid,
            map_,
            self._sysfs.size_bytes(name),
            self._text(vendor),
            self._text(product),
            self._text(serial),
            target,
            tuple(part.name for part in parts[1:]),
            holders,
            tuple(dict.fromkeys(place for part in parts for place in self.stacks.mounts(part))),
        )

    def _holders_of(self, above: frozenset[Layer]) -> tuple[Holder, ...]:
        if above not in self._holders:
            ordered = sorted(above, key=lambda layer: layer.name)
            self._holders[above] = tuple(Holder(layer.name, layer.mapped, layer.uuid) for layer in ordered)
        return self._holders[above]

    def _are_names_of_one_lun(self, device: str, wwid: str, other: str) -> bool:
        """Return whether a disk has both names. Of those of one type, the kernel takes the last, udev the first."""
        names = designators(self._sysfs.content(f"{device}/vpd_pg83") or b"")
        return wwid in names and other in names and type_of(wwid) == type_of(other)

    def troubles(self, why_no_mounts: str | None) -> tuple[str, ...]:
        """Return why the disks that were read can have unknown users."""
        unreadable = (f"cannot read /sys/{directory}" for directory in self.stacks.unreadable[:1])
        return tuple(filter(None, (why_no_mounts, *unreadable)))

    def _text(self, content: bytes | None) -> str | None:
        if content not in self._texts:
            self._texts[content] = cleaned(content or b"")
        return self._texts[content]
