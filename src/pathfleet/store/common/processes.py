"""Tell whether the holder of a lock is dead. Only processes with the same process ids can know that."""

from __future__ import annotations

import os
from pathlib import Path


def scope() -> str:
    """Return a name for the processes whose ids this one shares, "" if it is unknown."""
    try:
        boot = Path("/proc/sys/kernel/random/boot_id").read_text(encoding="ascii").strip()
        return f"{boot}/{Path('/proc/self/ns/pid').stat().st_ino}"
    except OSError:
        return ""


def is_abandoned(name: str, pid: int, of_holder: str) -> bool:
    """Return whether the lock `name` is free, because the process `pid` in the scope `of_holder` has ended.

    Only locks of files end with their holder. The others cover tasks on nodes, which can still be running.
    """
    is_of_file = name.endswith((".cfg", ".conf", ".json")) and not name.startswith("storage-")
    if not (is_of_file and pid > 0 and of_holder and of_holder == scope()):
        return False
    try:
        os.kill(pid, 0)
    except OSError as error:
        return isinstance(error, ProcessLookupError)
    return False
