"""Find the maps whose queued I/O a `reconfigure` endangers.

multipathd builds its maps from the disks that it finds. It takes any other map for invalid (coalesce_maps in
multipathd/main.c). Since 0.10.4 and 0.11.2 it fails the queued I/O of such a map. Older releases forget its
`no_path_retry`, so that the I/O waits indefinitely.
"""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Iterable

from pathfleet.core.config.rollout import map_changes
from pathfleet.core.maps.health import is_stranded
from pathfleet.core.maps.maps import Map
from pathfleet.errors import CannotTell, NotRunning
from pathfleet.system.maps.multipathd import Multipathd
from pathfleet.system.maps.sysfs import Sysfs


def among(maps: Iterable[Map], sysfs: Sysfs, leaving: Collection[str] = ()) -> tuple[str, ...]:
    """Return the names of the maps that queue I/O, and have no disk left or are `leaving` the allowlist."""
    queueing = {wwid: verdict for wwid, verdict in map_changes.verdicts(maps).items() if verdict.queueing}
    disks = (sysfs.luns() if queueing else None) or {}
    names = []
    for wwid, verdict in queueing.items():
        # multipathd also shows no paths for a blacklisted map, which only a reconfigure repairs
        has_disk = wwid in disks or bool(sysfs.map_slaves(verdict.map.sysfs))
        if is_stranded(verdict.total, has_disk=has_disk, is_leaving=wwid in leaving):
            names.append(verdict.map.name)
    return tuple(sorted(names))


async def why_wait(multipathd: Multipathd, sysfs: Sysfs, *, is_rollback: bool = False) -> str | None:
    """Return why multipathd must not reconfigure now, None if it can."""
    try:
        maps = await multipathd.maps()
    except NotRunning:
        return None
    except CannotTell as error:
        if is_rollback:
            return None  # a hung multipathd needs its rollback
        return f"cannot check whether a map queues I/O: {error}"
    return map_changes.why_wait(await asyncio.to_thread(among, maps, sysfs))
