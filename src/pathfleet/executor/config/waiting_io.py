"""Find the maps whose I/O waits now. Sends no command to a disk."""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Iterable, Mapping
from typing import Final

from pathfleet.core.maps.health import usable, waiting
from pathfleet.core.maps.maps import Map
from pathfleet.system.maps.sysfs import MapDevice, Sysfs
from pathfleet.system.traffic.stalls import stalled_luns

_NO_REQUESTS: Final = ("0", "0")
#: The checker directio keeps one read open on a failed path.
_CHECKER_READ: Final = ("1", "0")


async def about_to_queue(maps: Iterable[Map], sysfs: Sysfs) -> tuple[str, ...]:
    """Return the WWIDs of the maps with queueing whose I/O stands still, although multipathd shows usable paths.

    They will queue once multipathd fails these paths, so a change must treat them as queueing already.
    """
    devices = {}
    for map_ in filter(waiting, maps):
        if paths := tuple(path.dev for group in map_.path_groups for path in group.paths if usable(path)):
            devices[map_.uuid] = MapDevice(map_.sysfs, map_.name, paths)
    return await standing_still(devices, sysfs)


async def standing_still(maps: Mapping[str, MapDevice], sysfs: Sysfs) -> tuple[str, ...]:
    """Return the WWIDs of the maps that are stalled, or have no running disk."""
    # before Linux 6.10, a request that waits for a blocked disk does not count as open
    blocked = await asyncio.to_thread(
        lambda: {wwid for wwid, map_ in maps.items() if not has_running_disk(map_.slaves or (), sysfs)}
    )
    others = {wwid: (map_.dm, *(map_.slaves or ())) for wwid, map_ in maps.items() if wwid not in blocked}
    return (*sorted(blocked), *await stalled_luns(sysfs, others))


async def blocking_a_reload(maps: Collection[Map], sysfs: Sysfs) -> tuple[str, ...]:
    """Return the names of the maps with requests that a path has taken, and does not end.

    A reload waits for these (dm_wait_for_completion), and multipathd checks no path of any map meanwhile.
    """
    devices = await asyncio.to_thread(lambda: {map_.uuid: _possible_holders(map_, sysfs) for map_ in maps})
    stalled = await stalled_luns(sysfs, devices)
    return tuple(sorted(map_.name for map_ in maps if map_.uuid in stalled))


def _possible_holders(map_: Map, sysfs: Sysfs) -> list[str]:
    """Return the devices to watch for stalled requests of a map, none if the map has no open request.

    A failed path counts too if it has more open requests than the read of its checker, because it keeps them.
    """
    if _sent_requests(map_.sysfs, sysfs) == _NO_REQUESTS:
        return []
    devices = [map_.sysfs]
    for path in (path for group in map_.path_groups for path in group.paths):
        sent = _sent_requests(path.dev, sysfs)
        if usable(path) or sent not in (_NO_REQUESTS, _CHECKER_READ):
            devices.append(path.dev)
    return devices


def _sent_requests(device: str, sysfs: Sysfs) -> tuple[str, ...]:
    """Return the numbers of open reads and writes. Unlike `stat`, `inflight` omits those that wait for a path."""
    return tuple((sysfs.text(f"block/{device}/inflight") or "").split()) or _NO_REQUESTS


def has_running_disk(disks: Collection[str], sysfs: Sysfs) -> bool:
    """Return whether the kernel sends requests to one of these disks. Some kinds of disks have no state."""
    return any(sysfs.text(f"block/{disk}/device/state") in ("running", "live", None) for disk in disks)
