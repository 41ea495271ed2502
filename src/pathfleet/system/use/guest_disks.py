"""The disks of guests, from the users of each device on a LUN."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable
from typing import NamedTuple

from pathfleet.core.report.users import GUEST, MOUNT, POOL, GuestDisk, User


class UsedDevice(NamedTuple):
    """A device with the kernel's `name`, and its own users. `volume`: GROUP/NAME in LVM."""

    name: str
    volume: str | None
    users: tuple[User, ...]


def guest_disks(devices: Iterable[UsedDevice], lun_devices: Iterable[str]) -> tuple[GuestDisk, ...]:
    """Return the disks. All those of a guest without counters count as one, so that no LUN counts twice."""
    whole_luns = set(lun_devices)
    disks = []
    shared_names, shared_luns = defaultdict[str, set[str]](set), defaultdict[str, set[str]](set)
    for device in devices:
        guests = [user for user in device.users if user.kind == GUEST]
        places = [user.name for user in device.users if user.kind in (MOUNT, POOL)]
        # a partition of a namespace, for one, counts nothing
        has_counters = device.name in whole_luns or device.name.startswith("dm-")
        for guest in guests:
            if has_counters and len(guests) == 1 and not places:
                disks.append(
                    GuestDisk(guest.name, device.volume or device.name, tuple(sorted(guest.luns)), device.name)
                )
            else:
                shared_names[guest.name].update(places or [device.volume or device.name])
                shared_luns[guest.name].update(guest.luns)
    for name, places_of_guest in shared_names.items():
        disks.append(GuestDisk(name, ", ".join(sorted(places_of_guest)), tuple(sorted(shared_luns[name]))))
    return tuple(disks)
