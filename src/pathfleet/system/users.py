"""The guests, mounts and volume groups on all LUNs of this node. Needs no privilege, and touches no disk."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from pathlib import Path, PurePosixPath
from typing import Final

from msgspec import Struct

from pathfleet.core import typed
from pathfleet.core.paths.dmstatus import unmangled
from pathfleet.core.report.users import GROUP, GUEST, MOUNT, User
from pathfleet.core.storage.volumes import volume_of_dm
from pathfleet.errors import BadRequest
from pathfleet.system.guests import Guest, guests
from pathfleet.system.lun import MountEntry, mount_entries
from pathfleet.system.sysfs import Sysfs

_DEPTH: Final = 8
#: Proxmox VE names a volume after its guest, which also finds the disks that were added or moved after the start.
_OF_GUEST: Final = re.compile(r"/vm-([0-9]+)-")
#: A renamed or moved volume changes no list, so all devices are read again after this number of calls.
_CALLS: Final = 10


class _Device(Struct, frozen=True):
    """A LUN or a device on top of LUNs. `names`: its number and its paths. `volume`: GROUP/NAME in LVM."""

    names: tuple[str, ...]
    volume: str | None
    luns: set[str]


class LunUsers:
    """Reads them again and again. `proc` is beside `sysfs`. Not for several threads at once."""

    def __init__(self, sysfs: Path) -> None:
        self._sysfs = Sysfs(sysfs)
        self._proc = sysfs.parent / "proc"
        self._calls = 0
        self._made_of: object = None
        self._found: tuple[User, ...] = ()

    def read(self, luns: Mapping[str, str]) -> tuple[User, ...]:
        """Return the users of LUNs, which are given by WWID with their `dm-N` or `nvmeXnY`."""
        self._calls += 1
        running, mounts = frozenset(guests(self._proc)), self._mounts()
        made_of = luns, running, mounts, self._sysfs.names("block"), self._calls // _CALLS
        if made_of != self._made_of:
            devices: dict[str, _Device] = {}
            for wwid, name in luns.items():
                self._climb(f"block/{name}", wwid, devices, _DEPTH)
            self._found, self._made_of = _users(devices.values(), mounts, running, luns), made_of
        return self._found

    def _mounts(self) -> list[MountEntry]:
        # a service has mounts of its own, so those of process 1 come first
        for name in ("1", "self"):
            try:
                return [*mount_entries((self._proc / name / "mountinfo").read_text("utf-8", "replace").split("\n"))]
            except OSError:
                continue
        return []

    def _climb(self, directory: str, wwid: str, devices: dict[str, _Device], depth: int) -> None:
        """Add a device and all on top of it."""
        name = directory.rpartition("/")[2]
        if name not in devices:
            devices[name] = self._device(directory, name)
        devices[name].luns.add(wwid)
        entries = () if name.startswith("dm-") else self._sysfs.names(directory) or ()
        above = [f"{directory}/{each}" for each in entries if each.startswith(name)]
        above += [f"block/{each}" for each in self._sysfs.names(f"{directory}/holders") or ()]
        for each in above if depth else ():
            self._climb(each, wwid, devices, depth - 1)

    def _device(self, directory: str, name: str) -> _Device:
        number, mapped, uuid = (
            self._sysfs.text(f"{directory}/{each}") or "" for each in ("dev", "dm/name", "dm/uuid")
        )
        volume = volume_of_dm(unmangled(mapped)) if uuid.startswith("LVM-") else None
        links = [f"mapper/{mapped}", f"disk/by-id/dm-name-{mapped}", f"disk/by-id/dm-uuid-{uuid}"] if mapped else []
        return _Device((number, *(f"/dev/{each}" for each in (name, volume, *links) if each)), volume, set())


def _users(
    devices: Iterable[_Device], mounts: Iterable[MountEntry], running: Iterable[Guest], wwids: Iterable[str]
) -> tuple[User, ...]:
    found: dict[tuple[str, str], set[str]] = defaultdict(set)
    of_guest: dict[str | None, set[str]] = defaultdict(set)
    below: dict[str, set[str]] = {}
    for device in devices:
        below |= dict.fromkeys(filter(None, device.names), device.luns)
        if device.volume:
            found[GROUP, device.volume.partition("/")[0]] |= device.luns
            if owner := _OF_GUEST.search(device.volume):
                of_guest[owner[1]] |= device.luns
    seen = set[str]()
    for mount in mounts:
        below[mount.place] = below.get(mount.number) or below.get(mount.source) or set()
        if mount.number not in seen:  # the others are bind mounts
            found[MOUNT, mount.place] |= below[mount.place]
        seen.add(mount.number)
    below |= _linked({disk for guest in running for disk in guest.disks} - below.keys(), {*wwids})
    for guest in running:
        found[GUEST, guest.title].update(of_guest[guest.number], *(_luns_of(disk, below) for disk in guest.disks))
    return tuple(User(kind, name, frozenset(luns)) for (kind, name), luns in found.items() if luns)


def _linked(disks: set[str], wwids: set[str]) -> dict[str, set[str]]:
    """Return the LUNs behind udev's links. The agent has a /dev of its own, so it cannot follow them."""
    links = [disk for disk in disks if disk.startswith("/dev/disk/by-id/")]
    try:
        meant = typed.luns([re.sub(r"-part[0-9]+\Z", "", each) for each in links], dict.fromkeys(wwids).items())
    except BadRequest:
        return {}
    return {link: {wwid} & wwids for link, wwid in zip(links, meant, strict=True)}


def _luns_of(disk: str, below: Mapping[str, set[str]]) -> Iterator[str]:
    """Yield the LUNs of a device, or of the file system that has a file."""
    places = [disk] if disk.startswith("/dev/") else [disk, *map(str, PurePosixPath(disk).parents)]
    yield from next((below[place] for place in places if place in below), ())
