"""Announce a change of what a guest of Proxmox VE refers to, whether it runs or not."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Final

from pathfleet.cluster.platform.platform import platform_of
from pathfleet.core.storage.storagecfg import Storage
from pathfleet.core.text.words import listed
from pathfleet.core.use.guests.configs import Guests
from pathfleet.core.use.guests.references import VOLUME, Reference, references
from pathfleet.store import Store

_RESIZE: Final = {"VM": "qm disk resize", "CT": "pct resize"}
#: The disks that these commands grow.
_RESIZABLE: Final = re.compile(r"(?:ide|sata|scsi|virtio|mp)[0-9]+|rootfs")
_UNITS: Final = ((40, "T"), (30, "G"), (20, "M"), (0, ""))


async def read(store: Store) -> Guests:
    """Return the guests as they are now. Other stores than Proxmox VE's have none. Raises StoreError."""
    return await platform_of(store).guests() or Guests()


def of_volume(guests: Guests, storages: Mapping[str, Storage], volume: str) -> list[Reference]:
    """Return the guests that refer to the logical volume `GROUP/NAME`."""
    return references(guests, storages, lambda _: [(VOLUME, volume)])


async def resizing(store: Store, storages: Mapping[str, Storage], volume: str, size: int) -> tuple[str, ...]:
    """Return the warnings against growing the logical volume `GROUP/NAME` to `size` bytes. Raises StoreError."""
    guests = await read(store)
    wanted = next(f"{size >> bits}{unit}" for bits, unit in _UNITS if not size % (1 << bits))
    owners = of_volume(guests, storages, volume)
    disks = [(owner.guest, disk) for owner in owners for disk in owner.disks]
    warnings = [
        f"this is {disk.place} of {guest.title}, which would not get the new space, not even from Proxmox VE"
        f" afterward. Instead, run `{_RESIZE[guest.kind]} {guest.number} {disk.place} {wanted}` on {guest.node}"
        for guest, disk in disks
        if _RESIZABLE.fullmatch(disk.place) and not disk.source.startswith("/")
    ]
    if not warnings:  # Proxmox VE has no command that resizes it
        warnings = [
            f"this volume belongs to {owner}; Proxmox VE would not know its new size, and it cannot shrink again"
            for owner in owners
            if not all(disk.place.startswith("unused") for disk in owner.disks)
        ]
    if guests.unread and not warnings:
        return (f"cannot check whether this is the disk of a guest: {_unread(guests)}",)
    return tuple(warnings)


def _unread(guests: Guests) -> str:
    return listed(f"/etc/pve/{path} {why}" for path, why in guests.unread.items())
