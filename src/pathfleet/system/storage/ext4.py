"""Tell without the journal whether an ext4 file system has stopped. Many kernels still list it as writable."""

from __future__ import annotations

import os
import re
from typing import Final

from pathfleet.system.maps.sysfs import Sysfs
from pathfleet.system.use.guests import start_ticks

#: This function records an error only if it finds the file system's journal aborted.
_FINDS_ABORT: Final = "ext4_journal_check_start"
#: With one of these options, any error has stopped it.
_STOPPING: Final = frozenset((b"errors=remount-ro", b"emergency_ro"))


def stopped_at(sysfs: Sysfs, proc: Sysfs, device: str) -> int | None:
    """Return the time of an error that has stopped the file system on a device, None if none is known."""

    def attribute(name: str) -> str:
        return sysfs.text(f"fs/ext4/{device}/{name}") or ""

    if attribute("errors_count") in ("", "0"):
        return None
    # the superblock keeps the errors of earlier mounts until it is checked
    mounted_at = _started_at(proc, attribute("journal_task"))
    if mounted_at is None:
        return None
    stops_at_error = not _STOPPING.isdisjoint((proc.content(f"fs/ext4/{device}/options") or b"").split())
    for error in ("first_error", "last_error"):
        time = attribute(f"{error}_time")
        is_of_this_mount = time.isdecimal() and int(time) > mounted_at
        if is_of_this_mount and (stops_at_error or attribute(f"{error}_func") == _FINDS_ABORT):
            return int(time)
    return None


def _started_at(proc: Sysfs, pid: str) -> int | None:
    """Return when a process started, rounded up."""
    ticks = start_ticks(proc, pid)
    try:
        booted = re.search(r"^btime ([0-9]+)", (proc.root / "stat").read_text(), re.MULTILINE)
    except OSError:
        return None
    if not (booted and ticks.isdecimal()):
        return None
    return int(booted[1]) + int(ticks) // os.sysconf("SC_CLK_TCK") + 2
