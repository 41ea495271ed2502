"""Find the devices of volumes that LVM has since deleted, renamed or moved on another node.

LVM's metadata is on the LUN, and is not read. Two things show such a device without it: one name with two UUIDs, and
two volumes on the same sectors. Neither tells which of the two is stale, but an open device is probably current.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import lru_cache
from itertools import permutations
from typing import Final

from msgspec import Struct

from pathfleet.core.report.lun_contents import VOLUME, LunContents, LunObject, Range
from pathfleet.core.storage.volumes import volume_of_dm

#: Proxmox VE activates such a volume wherever its guest starts. Other platforms may need it active on all nodes.
_OF_PROXMOX_GUEST: Final = re.compile(r"[^-]-vm--[0-9]+--")
#: While pvmove runs, such a volume on its node has the sectors of those that it moves. LVM reserves the name.
OF_PVMOVE: Final = re.compile(r"pvmove[0-9]+(_mimage_[0-9]+)?")


class Device(Struct, frozen=True):
    """The device of a volume on a node."""

    node: str
    item: LunObject


class Stale(Struct, frozen=True):
    """A `device` that contradicts a `rival`. If both are open or both closed, either can be the stale one."""

    device: Device
    rival: Device

    @property
    def has_same_name(self) -> bool:
        """Whether it keeps its node from activating the rival's volume. Otherwise their sectors overlap."""
        return self.device.item.name == self.rival.item.name


class Leftovers(Struct, frozen=True):
    """The `stale` devices, and those that are `idle` while their guest runs on another node.

    `moved` has the open devices whose sectors pvmove is moving on another node. Their rival is its device.
    """

    stale: tuple[Stale, ...]
    idle: tuple[Device, ...]
    moved: tuple[Stale, ...]


def leftovers(contents: Mapping[str, LunContents]) -> Leftovers:
    """Compare the volumes of nodes. Rules ask every few seconds, so the answer is cached."""
    return _leftovers(tuple(sorted(contents.items())))


@lru_cache(maxsize=4)
def _leftovers(contents: tuple[tuple[str, LunContents], ...]) -> Leftovers:
    devices = []
    for node, own in contents:
        devices += [Device(node, item) for item in own.objects if item.kind == VOLUME and item.uuid]
    in_use = {device.item.identity: device for device in devices if device.item.is_open}
    stale: dict[tuple[str, str], Stale] = {}
    for one, other in _namesakes(devices):
        # a snapshot keeps the old volume open under a new name, so only these devices tell who has the name now
        stale |= _unless_current(one, _opened(one), other, _opened(other))
    moved: dict[Device, Stale] = {}
    for one, other in _overlaps(devices):
        if _is_of_pvmove(other):
            moved |= _left_behind(one, mover=other[0])
        if _is_of_pvmove(one) or _is_of_pvmove(other):
            continue
        own_user = in_use.get(one[0].item.identity)
        other_user = in_use.get(other[0].item.identity)
        for place, overlap in _unless_current(one, own_user, other, other_user).items():
            stale.setdefault(place, overlap)
    idle = []
    for device in devices:
        is_closed_only_here = device.item.is_open is False and device.item.identity in in_use
        is_stale = (device.node, device.item.name) in stale
        if is_closed_only_here and not is_stale and _OF_PROXMOX_GUEST.search(device.item.name):
            idle.append(device)
    return Leftovers(tuple(stale.values()), tuple(idle), tuple(moved.values()))


def _left_behind(devices: Iterable[Device], mover: Device) -> dict[Device, Stale]:
    """Return the open devices whose sectors pvmove is moving on another node."""
    return {device: Stale(device, mover) for device in devices if device.item.is_open and device.node != mover.node}


def _is_of_pvmove(devices: Sequence[Device]) -> bool:
    _, _, volume = volume_of_dm(devices[0].item.name).partition("/")
    return bool(OF_PVMOVE.fullmatch(volume))


def _opened(devices: Iterable[Device]) -> Device | None:
    return next((device for device in devices if device.item.is_open), None)


def _unless_current(
    devices: Iterable[Device], own_user: Device | None, rivals: Sequence[Device], rival_user: Device | None
) -> dict[tuple[str, str], Stale]:
    """Return by node and name the devices of one of two volumes, unless only that one is open somewhere."""
    if own_user and not rival_user:
        return {}
    return {(device.node, device.item.name): Stale(device, rival_user or rivals[0]) for device in devices}


#: The devices of two volumes that cannot both be current. Each pair comes in both orders.
_Pairs = Iterator[tuple[list[Device], list[Device]]]


def _namesakes(devices: Iterable[Device]) -> _Pairs:
    """Yield the volumes that have one name on one LUN."""
    volumes_by_name = defaultdict[tuple[str, str], dict[str, list[Device]]](dict)
    for device in devices:
        for wwid in device.item.luns:
            volumes_by_name[wwid, device.item.name].setdefault(device.item.uuid, []).append(device)
    for volumes in volumes_by_name.values():
        yield from permutations(volumes.values(), 2)


def _overlaps(devices: Iterable[Device]) -> _Pairs:
    """Yield the volumes that have sectors in common."""
    devices_by_range = defaultdict[tuple[Range, str], list[Device]](list)
    for device in devices:
        for part in device.item.ranges:
            devices_by_range[part, device.item.uuid].append(device)
    reaching: list[tuple[Range, str]] = []
    for part, uuid in sorted(devices_by_range):
        reaching = [(earlier, its_uuid) for earlier, its_uuid in reaching if _reaches(earlier, part)]
        for earlier in reaching:
            if earlier[1] != uuid:
                yield from permutations((devices_by_range[earlier], devices_by_range[part, uuid]), 2)
        reaching.append((part, uuid))


def _reaches(earlier: Range, later: Range) -> bool:
    return earlier.wwid == later.wwid and earlier.start + earlier.sectors > later.start


def blocked_guests(contents: Mapping[str, LunContents]) -> set[tuple[str, str]]:
    """Return each running guest with each node that has a stale device under the name of one of its volumes."""
    stale = leftovers(contents).stale
    return {(each.rival.item.guest, each.device.node) for each in stale if each.has_same_name}
