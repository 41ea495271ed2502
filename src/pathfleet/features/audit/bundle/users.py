"""The users of LUNs as far as a capture shows them: mounts, suspended pools and open devices."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable
from typing import Final

from msgspec.structs import replace

from pathfleet.core.maps.maps import Map
from pathfleet.core.report.users import MOUNT, POOL, FileSystem, User, Users
from pathfleet.features.audit.bundle.model import Capture, LunMount, Stop
from pathfleet.system.maps.sysfs import Sysfs
from pathfleet.system.storage.stack import READ_ONLY, Layer, Mounts, Stacks, stops_by_number
from pathfleet.system.storage.zfs import Pools

#: Under this key, the script lists the mounts for which `MountEntry.is_stopped` holds.
_STOPPED: Final = "0:stopped"
#: Those of them that are OCFS2.
_OCFS2: Final = "0:ocfs2"


def luns_by_layer(luns: Iterable[Map], sysfs: Sysfs) -> dict[Layer, set[str]]:
    """Return these LUNs and the devices on them, each with the WWIDs below it."""
    stacks = Stacks(sysfs, {}, sysfs.names("block") or ())
    below = defaultdict[Layer, set[str]](set)
    for lun in luns:
        for part in stacks.parts(lun.sysfs) if lun.sysfs else ():
            for layer in (part, *stacks.above(part)):
                below[layer].add(lun.uuid)
    return below


def mounts_on(luns: Iterable[Map], sysfs: Sysfs, mounts: Mounts) -> tuple[LunMount, ...]:
    """Return the first mount of each device on these LUNs."""
    result = []
    for layer, wwids in luns_by_layer(luns if mounts else (), sysfs).items():
        names = (sysfs.text(f"{layer.directory}/dev"), *layer.paths)
        if places := [place for name in names if name for place in mounts.get(name, ())]:
            is_read_only = places[0] in mounts.get(READ_ONLY, ())
            result.append(LunMount(layer.name, places[0], tuple(sorted(wwids)), is_read_only))
    return tuple(result)


def stops_on(luns: Iterable[Map], sysfs: Sysfs, mounts: Mounts) -> tuple[Stop, ...]:
    """Return the file systems and ZFS pools on these LUNs whose state shows that they have stopped."""
    pools = Pools(sysfs)
    suspended = {name: set[str]() for name in pools.suspended()}
    withdrawn = {number for number, is_stopped in stops_by_number(sysfs).items() if is_stopped}
    clustered = withdrawn | _devices_under(_OCFS2, mounts)
    numbers = withdrawn | _devices_under(_STOPPED, mounts)
    if not (numbers or suspended):
        return ()
    stops = []
    for layer, wwids in luns_by_layer(luns, sysfs).items():
        names = {sysfs.text(f"{layer.directory}/dev"), *layer.paths}
        if names & numbers:
            stops.append(Stop(layer.name, tuple(sorted(wwids)), is_clustered=bool(names & clustered)))
        elif (pool := pools.of_label(layer)) in suspended:
            suspended[pool] |= wwids
    return *stops, *(Stop(name, tuple(sorted(wwids)), is_pool=True) for name, wwids in suspended.items() if wwids)


def _devices_under(key: str, mounts: Mounts) -> set[str]:
    """Return the devices whose mounts the script has all listed under a key."""
    listed = set(mounts.get(key, ()))
    return {device for device, places in mounts.items() if device and places and listed.issuperset(places)}


def open_counts(printed: str) -> dict[str, int]:
    """Return how often each `dm-N` is open, from the output of the script's function `openers`."""
    rows = re.findall(r"(?m)^ *+(\d{1,9}): *+(\d{1,9})\s*?$", printed)
    return {f"dm-{minor}": int(count) for minor, count in rows}


def with_openers(capture: Capture, sysfs: Sysfs, printed: str) -> Capture:
    """Return a capture with its open LUNs. `printed` is the output of the script's function `openers`."""
    logged = {wwid for event in capture.log.events for wwid in event.luns} if capture.log else set()
    counts = open_counts(printed)
    guest_disks = set(printed.split())
    stacks = Stacks(sysfs, {})

    def is_open(layer: Layer) -> bool:
        holders = sysfs.names(f"{layer.directory}/holders") or ()  # each has it open once
        return layer.name in guest_disks or counts.get(layer.name, 0) > len(holders)

    open_luns, maybe_open_luns = [], []
    for lun in capture.luns:
        if lun.uuid not in logged or not lun.sysfs:
            continue
        parts = stacks.parts(lun.sysfs)
        above = [layer for part in parts for layer in stacks.above(part)]
        volumes = [layer for layer in above if not (layer.uuid or "").startswith("part")]
        suspects = (*parts, *above) if "hidden" in guest_disks else volumes
        if any(map(is_open, (*parts, *above))):
            open_luns.append(lun.uuid)
        elif any(layer.name not in counts for layer in suspects):
            maybe_open_luns.append(lun.uuid)
    return replace(capture, open_luns=tuple(open_luns), maybe_open_luns=tuple(maybe_open_luns))


def users_in(capture: Capture) -> Users:
    """Return the mounts of a capture as an agent reads them."""
    users, file_systems = [], []
    for mount in capture.lun_mounts:
        luns = frozenset(mount.luns)
        users.append(User(MOUNT, mount.place, luns, only_reads=luns if mount.is_read_only else frozenset()))
        file_systems.append(FileSystem(mount.device, mount.luns, ((MOUNT, mount.place),)))
    for pool in (stop for stop in capture.stops if stop.is_pool):
        users.append(User(POOL, pool.device, frozenset(pool.luns)))
        file_systems.append(FileSystem(pool.device, pool.luns, ((POOL, pool.device),)))
    return Users(users=tuple(users), file_systems=tuple(file_systems))
