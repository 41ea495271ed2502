"""Decide which LUNs are disks of guests in the storages of plug-ins.

Only a plug-in can ask its array for the LUN of a volume. But if a guest has such a volume, and has a LUN open that
neither its other disks nor the host account for, then that LUN is the volume.
"""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import Final

from msgspec import Struct

from pathfleet.core.report.plugin_disks import PluginDisk
from pathfleet.core.report.users import GROUP, GUEST, MOUNT, POOL, Users, number_of
from pathfleet.core.storage.storagecfg import Storage
from pathfleet.core.use.guests.configs import Disk, Guest, Guests
from pathfleet.core.use.guests.references import NAME, is_of_plugin, marks

#: The paths of passed-through disks that can be on any LUN.
_ANY_LUN: Final = re.compile(r"/dev/(sd|dm-|nvme|md|disk/by-(?!id/))")

#: By WWID, the volumes of which a LUN is one.
_Volumes = dict[str, tuple[str, ...]]


class DiskClues(Struct, frozen=True):
    """The `users` of one node by their open devices, and the files of its cluster. The last two are by WWID."""

    users: Users
    guests: Guests
    storages: Mapping[str, Storage]
    map_names: Mapping[str, str] = {}
    size_bytes: Mapping[str, int] = {}


class Learned(Struct, frozen=True):
    """The records of a node. Unless `is_complete`, a guest has a LUN open that its configuration lacks so far."""

    disks: tuple[PluginDisk, ...]
    is_complete: bool


def learn(clues: DiskClues, own: Iterable[PluginDisk], known: Mapping[str, PluginDisk], now: int) -> Learned:
    """Return the `own` records of a node, brought up to date. `known` has those of all nodes by WWID."""
    # a migrating guest runs on its new node before its configuration moves there
    guests = {guest.number: guest for guest in clues.guests.guests}
    for_other_purposes = _luns_of_host(clues)
    found: _Volumes = {}
    is_complete = True
    for user in clues.users.users:
        if guest := guests.get(number_of(user) or ""):
            for_other_purposes.update(_luns_of_other_disks(guest, user.luns, clues))
            luns = user.luns - for_other_purposes
            found |= _volumes_of(guest, luns, clues, known)
            is_complete &= luns <= found.keys()
    earlier = (known.get(disk.wwid, disk) for disk in own)
    disks = {disk.wwid: disk for disk in _without_deleted(earlier, clues, now)}
    disks |= {wwid: PluginDisk(wwid, volumes, now) for wwid, volumes in found.items()}
    kept = tuple(disks[wwid] for wwid in sorted(disks.keys() - for_other_purposes))
    return Learned(kept, is_complete and not clues.guests.unread)


def _luns_of_host(clues: DiskClues) -> set[str]:
    """Return the LUNs below the mounts, pools and storages of a node, and those that its guests share.

    Other volume groups do not count, because a host also activates those that a guest has made on its disk.
    """
    groups = {storage.vgname for storage in clues.storages.values()}
    luns, guest_counts = set[str](), Counter[str]()
    for user in clues.users.users:
        if user.kind in (MOUNT, POOL) or (user.kind == GROUP and user.name in groups):
            luns |= user.luns
        elif user.kind == GUEST:
            guest_counts.update(user.luns)
    return luns | {wwid for wwid, count in guest_counts.items() if count > 1}


def _luns_of_other_disks(guest: Guest, luns: Iterable[str], clues: DiskClues) -> Iterator[str]:
    """Yield the LUNs to which the configuration of a guest leads without a plug-in."""
    wanted = {mark for disk in guest.disks for mark in marks(disk, clues.storages)}
    for wwid in luns:
        if (NAME, wwid) in wanted or (NAME, clues.map_names.get(wwid)) in wanted:
            yield wwid
    for user in clues.users.users:
        if (user.kind, user.name) in wanted:
            yield from user.luns


def _volumes_of(guest: Guest, luns: frozenset[str], clues: DiskClues, known: Mapping[str, PluginDisk]) -> _Volumes:
    """Return the volumes of those open LUNs of a guest that are certain to be a plug-in's."""
    of_plugins = [disk for disk in guest.disks if is_of_plugin(disk, clues.storages)]
    sources = {disk.source for disk in of_plugins}
    earlier: _Volumes = {}
    for wwid in luns & known.keys():
        if volumes := tuple(volume for volume in known[wwid].volumes if volume in sources):
            earlier[wwid] = volumes
    # two LUNs that are each one of the same two volumes leave neither to a third
    lun_counts = Counter(earlier.values())
    taken = {volume for volumes, count in lun_counts.items() if count >= len(volumes) for volume in volumes}
    free = {disk.source: disk for disk in of_plugins if disk.is_attached and disk.source not in taken}
    new = luns - earlier.keys()
    is_ahead_of_configuration = len(new) > len(free)  # as while a disk is moved
    may_be_passed_through = any(disk.is_attached and _ANY_LUN.match(disk.source) for disk in guest.disks)
    if is_ahead_of_configuration or may_be_passed_through:
        return earlier
    return earlier | _by_size(new, free.values(), clues.size_bytes)


def _by_size(luns: Collection[str], disks: Collection[Disk], size_bytes: Mapping[str, int]) -> _Volumes:
    """Pair each LUN with the disk of its size, if no other has that size. The rest can be any remaining disk."""
    sizes = [size_bytes.get(wwid) for wwid in luns]
    paired = {}
    if len(luns) == len(disks) and all(sizes):
        for wwid in luns:
            fitting = [disk.source for disk in disks if disk.size_bytes == size_bytes[wwid]]
            if len(fitting) == sizes.count(size_bytes[wwid]) == 1:
                paired[wwid] = fitting[0]
    rest = tuple(sorted({disk.source for disk in disks}.difference(paired.values())))
    return {wwid: (paired[wwid],) if wwid in paired else rest for wwid in luns}


def _without_deleted(records: Iterable[PluginDisk], clues: DiskClues, now: int) -> Iterator[PluginDisk]:
    """Yield the records, without volumes if no guest has any of these now."""
    disks = (disk for guest in clues.guests.guests for disk in guest.disks)
    existing = {disk.source for disk in disks if is_of_plugin(disk, clues.storages)}
    for record in records:
        is_deleted = record.volumes and existing.isdisjoint(record.volumes) and not clues.guests.unread
        yield PluginDisk(record.wwid, (), now) if is_deleted else record
