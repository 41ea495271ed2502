"""Notice at once when the host mounts or unmounts something. It needs no privilege, and no CPU in between."""

from __future__ import annotations

import asyncio
import os
import select
import time
from collections.abc import Callable, Iterable
from contextlib import suppress
from pathlib import Path
from threading import Thread
from typing import Final

from pathfleet.core.report.users import FileSystem
from pathfleet.system.maps.sysfs import Sysfs
from pathfleet.system.storage.stack import host_mounts

#: Containers can change thousands of mounts all the time. Beyond a burst, that gets only this share of a CPU.
_CPU_SHARE: Final = 0.01
_BURST_CPU_SECONDS: Final = 0.2


def mounted_places(proc: Path) -> frozenset[str] | None:
    """Return the mount points of the host's disks, None if they are unknown. An idle automount is none."""
    mounts = host_mounts(proc)
    if not mounts:
        return None
    return frozenset(each.place for each in mounts if each.source.startswith("/") or not each.number.startswith("0:"))


def superblock(sysfs: Sysfs, device: str) -> str:
    """Return a text that changes when a device is mounted anew, empty for other file systems than ext4 and XFS.

    The kernel reuses the ids in mountinfo. But these two create a directory in sysfs, which gets a new inode.
    """
    for file_system in ("ext4", "xfs"):
        with suppress(OSError):
            return str((sysfs.root / "fs" / file_system / device).stat().st_ino)
    return ""


def ended_file_systems(sysfs: Sysfs, earlier: Iterable[FileSystem]) -> list[FileSystem]:
    """Return those of an earlier reading that are known to be unmounted."""
    places = mounted_places(sysfs.root.parent / "proc")
    if places is None:
        return []

    def has_ended(file_system: FileSystem) -> bool:
        if file_system.instance:
            return superblock(sysfs, file_system.device) != file_system.instance
        return file_system.name not in places

    return list(filter(has_ended, earlier))


async def watch_mounts(proc: Path, on_change: Callable[[], None]) -> None:
    """Call `on_change` after changes, until cancelled. It runs in a thread, so that a busy loop does not delay it."""
    mountinfo = _open_mountinfo(proc)
    if mountinfo is None:
        return
    stopped, stop = os.pipe()
    try:
        Thread(target=_watch, args=(mountinfo, stopped, on_change), daemon=True, name="mounts").start()
        await asyncio.Event().wait()
    finally:
        os.close(stop)


def _open_mountinfo(proc: Path) -> int | None:
    for process in ("1", "self"):  # as in `host_mounts`
        with suppress(OSError):
            return os.open(proc / process / "mountinfo", os.O_RDONLY)
    return None


def _watch(mountinfo: int, stopped: int, on_change: Callable[[], None]) -> None:
    poll = select.poll()
    poll.register(mountinfo, select.POLLPRI)  # proc_pid_mounts(5)
    poll.register(stopped, select.POLLHUP)
    paid_off_at = cpu_seconds = 0.0
    try:
        while stopped not in dict(poll.poll()):
            on_change()
            now, before, cpu_seconds = time.monotonic(), cpu_seconds, time.thread_time()
            paid_off_at = max(paid_off_at, now) + (cpu_seconds - before) / _CPU_SHARE
            time.sleep(max(0.0, paid_off_at - now - _BURST_CPU_SECONDS / _CPU_SHARE))
    finally:
        os.close(mountinfo)
        os.close(stopped)
