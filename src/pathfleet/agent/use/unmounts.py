"""Tell an admin's unmount from the one with which systemd follows the loss of a disk."""

from __future__ import annotations

import asyncio
from collections.abc import Callable

from pathfleet.agent.use.last_users import LastUsers
from pathfleet.core.report.snapshot import Snapshot
from pathfleet.system.maps.sysfs import Sysfs
from pathfleet.system.use.mount_changes import mounted_places, watch_mounts


async def follow_unmounts(last_users: LastUsers, snapshot: Callable[[], Snapshot | None], sysfs: Sysfs) -> None:
    """Tell `last_users` of each change of the mounts on LUNs, until cancelled."""
    loop = asyncio.get_running_loop()
    proc = sysfs.root.parent / "proc"

    def is_alive(disk: str) -> bool:
        # The kernel's del_gendisk sets the size to 0 before the first uevent, which is that of a partition.
        return bool(sysfs.size_bytes(disk))

    def look() -> None:
        current = snapshot()
        if current is None or not last_users.memory.mounts:
            return
        places = mounted_places(proc)
        if places is not None and last_users.see_mounts(places, current, is_alive):
            loop.call_soon_threadsafe(last_users.wants_reading.set)

    last_users.is_alive = is_alive
    await watch_mounts(proc, look)
