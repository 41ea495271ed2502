"""Find the volume groups inside the disks of guests that are active on the host. Opens no device and runs no LVM."""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final

from msgspec import Struct

from pathfleet.core.facts.node_facts import GuestGroup
from pathfleet.core.storage.volumes import volume_of_dm
from pathfleet.system.maps.sysfs import Sysfs
from pathfleet.system.storage.stack import Layer, Mounts, Stacks
from pathfleet.system.use.descriptors import targets
from pathfleet.system.use.guests import QEMU_NAMES, is_trusted

#: How Proxmox VE names the disk of a guest or a template.
_GUEST_VOLUME: Final = re.compile(r"[^/]+/(?:vm|base)-[0-9]+-disk-[0-9]+(?:\.qcow2)?")
#: In device-mapper, the UUID of a volume begins with `LVM-` and the UUID of its group.
_GROUP_ID_LENGTH: Final = 36
#: A shorter id could end the name of another disk by chance.
_SHORTEST_ID: Final = 16
_CONFIGURED_DISK: Final = re.compile(r"^(?:ide|sata|scsi|virtio)[0-9]+: ([^\s,]+)", re.MULTILINE)
_BY_NAME: Final = ("/dev/mapper/", "/dev/disk/by-id/dm-name-")


class _Carrier(Struct, frozen=True):
    """A LUN, or a volume on it, with active volumes inside. `inside` has all devices on top of it."""

    wwid: str
    disk: Layer
    inside: Sequence[Layer]


def disks_of_guests(root: Path) -> set[str]:
    """Return the disks of running guests by the kernel's names, and those of Proxmox VE's VMs as they are configured.

    A name such as `mpatha` can be another LUN on another node, so only this node's VMs count for names.
    """
    disks = _opened_by_guests(root / "proc")
    disks.update(_configured(root, "qemu-server/*.conf"))
    disks.update(disk for disk in _configured(root, "nodes/*/qemu-server/*.conf") if not disk.startswith(_BY_NAME))
    return disks


def _configured(root: Path, pattern: str) -> Iterator[str]:
    with suppress(OSError):
        for file in (root / "etc/pve").glob(pattern):
            yield from _CONFIGURED_DISK.findall(file.read_text("utf-8", "replace"))


def _opened_by_guests(proc: Path) -> set[str]:
    """Return the kernel's names of the devices that QEMU has open. Only root sees them."""
    files, devices = Sysfs(proc), set[str]()
    for pid in filter(str.isdecimal, files.names("") or ()):
        if not (files.content(f"{pid}/comm") or b"").startswith(QEMU_NAMES):
            continue
        with suppress(OSError):
            for target in map(Path, targets(proc / pid).values()):
                if target.parent == Path("/dev") and is_trusted(proc / pid):
                    devices.add(target.name)
    return devices


def guest_groups(
    sysfs: Sysfs, luns: Mapping[str, str], mounts: Mounts, read_guest_disks: Callable[[], Collection[str]]
) -> tuple[GuestGroup, ...]:
    """Return the groups on disks that LVM can ignore without hiding storage of the host. `luns`: WWIDs by device."""
    stacks = Stacks(sysfs, mounts)
    devices = sysfs.names("block") or ()
    mapped = (name for name in devices if name.startswith("dm-") and name not in luns)
    volumes = [layer for name in mapped for layer in stacks.parts(name) if _is_volume(layer)]
    if not volumes:
        return ()
    carriers = [carrier for carrier in _carriers(stacks, luns) if not _serves_host(carrier, stacks)]
    if not carriers or stacks.unreadable:
        return ()
    guest_disks = read_guest_disks()
    carriers = [carrier for carrier in carriers if _is_guest_disk(carrier, guest_disks)]
    host_groups = _groups_beyond(carriers, volumes, sysfs)
    groups = []
    for carrier in carriers:
        inner_volumes = [*filter(_is_volume, carrier.inside)]
        if host_groups.isdisjoint(map(_group_id, inner_volumes)):
            outer_volume = carrier.disk.mapped if _is_volume(carrier.disk) else None
            names = {_volume_name(volume).partition("/")[0] for volume in inner_volumes}
            groups += [GuestGroup(carrier.wwid, name, outer_volume) for name in sorted(names)]
    return tuple(groups)


def _carriers(stacks: Stacks, luns: Mapping[str, str]) -> Iterator[_Carrier]:
    for device, wwid in sorted(luns.items()):
        lun = _carrier(stacks, wwid, device)
        volumes = [_carrier(stacks, wwid, layer.name) for layer in lun.inside if _is_volume(layer)]
        yield from (carrier for carrier in (lun, *volumes) if any(map(_is_volume, carrier.inside)))


def _carrier(stacks: Stacks, wwid: str, device: str) -> _Carrier:
    disk, *partitions = stacks.parts(device)
    above = dict.fromkeys(layer for part in (disk, *partitions) for layer in stacks.above(part))
    return _Carrier(wwid, disk, [*partitions, *above])


def _serves_host(carrier: _Carrier, stacks: Stacks) -> bool:
    """Return whether the host has mounted something on a disk, or keeps the disks of guests there."""
    return any(stacks.mounts(layer) or _is_named_for_guest(layer) for layer in carrier.inside)


def _is_guest_disk(carrier: _Carrier, guest_disks: Collection[str]) -> bool:
    if any(layer.name in guest_disks for layer in carrier.inside):  # a guest needs the host's LVM to reach it
        return False
    names = carrier.disk.name, *(f"{directory}{carrier.disk.mapped}" for directory in _BY_NAME)
    if any(name in guest_disks for name in names):
        return True
    if _is_volume(carrier.disk):
        return _is_named_for_guest(carrier.disk)
    bare_id = re.sub(r"^(?:[a-z]+\.|[23])", "", carrier.wwid)
    return len(bare_id) >= _SHORTEST_ID and any(name.endswith(bare_id) for name in guest_disks)


def _groups_beyond(carriers: Iterable[_Carrier], volumes: Iterable[Layer], sysfs: Sysfs) -> set[str]:
    """Return the ids of the groups with an active volume that needs any other disk."""
    within = {layer.name for carrier in carriers for layer in (carrier.disk, *carrier.inside)}
    return {_group_id(volume) for volume in volumes if not within.issuperset(sysfs.map_slaves(volume.name) or ())}


def _is_volume(layer: Layer) -> bool:
    return (layer.uuid or "").startswith("LVM-")


def _is_named_for_guest(layer: Layer) -> bool:
    return _GUEST_VOLUME.fullmatch(_volume_name(layer)) is not None


def _volume_name(layer: Layer) -> str:
    return volume_of_dm(layer.mapped or "")


def _group_id(volume: Layer) -> str:
    return (volume.uuid or "")[:_GROUP_ID_LENGTH]
