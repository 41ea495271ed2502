"""What a running process has used."""

from __future__ import annotations

import os
import time
from contextlib import suppress
from pathlib import Path

_PF_FORKNOEXEC = 0x40  # linux/sched.h


def cpu_seconds(pid: int) -> float:
    """Return the CPU time of all its threads. /proc has it only in ticks of 10 ms."""
    return time.clock_gettime(~pid << 3 | 2)  # the clock that clock_getcpuclockid(3) returns


def mib(pid: int, field: str) -> float:
    """Return a size from its status in /proc, for example `VmRSS`."""
    lines = Path(f"/proc/{pid}/status").read_text("utf-8").splitlines()
    return next(int(line.split()[1]) for line in lines if line.startswith(f"{field}:")) / 1024


def written_bytes(pid: int) -> int:
    """Return the bytes that it has written to disks."""
    lines = Path(f"/proc/{pid}/io").read_text("utf-8").splitlines()
    return next(int(line.split()[1]) for line in lines if line.startswith("write_bytes:"))


def children_cpu_seconds(pid: int) -> float:
    """Return the CPU time of its children that have ended."""
    fields = Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].split()
    return (int(fields[13]) + int(fields[14])) / os.sysconf("SC_CLK_TCK")


def running_children_cpu_seconds(pid: int) -> float:
    """Return the CPU time of its other descendants."""
    seconds = 0.0
    for child in descendants(pid):
        with suppress(OSError):
            seconds += cpu_seconds(child)
    return seconds


def resident_mib(pid: int) -> float:
    """Return its resident memory, 0 if it has ended."""
    with suppress(FileNotFoundError, ProcessLookupError):
        return int(Path(f"/proc/{pid}/statm").read_bytes().split()[1]) * os.sysconf("SC_PAGESIZE") / (1 << 20)
    return 0


def descendants(pid: int) -> list[int]:
    """Return its children and theirs, without those that still share its memory before exec."""
    children: list[int] = []
    with suppress(FileNotFoundError, ProcessLookupError):
        for thread in Path(f"/proc/{pid}/task").iterdir():
            children += map(int, (thread / "children").read_bytes().split())
    return [each for child in children if not _is_fork(child) for each in (child, *descendants(child))]


def _is_fork(pid: int) -> bool:
    with suppress(FileNotFoundError, ProcessLookupError):
        return bool(int(Path(f"/proc/{pid}/stat").read_bytes().rpartition(b")")[2].split()[6]) & _PF_FORKNOEXEC)
    return True
