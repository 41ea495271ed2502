"""What a running process has used."""

from __future__ import annotations

import time
from pathlib import Path


def cpu_seconds(pid: int) -> float:
    """Return the CPU time of all its threads. /proc has it only in ticks of 10 ms."""
    return time.clock_gettime(~pid << 3 | 2)  # the clock that clock_getcpuclockid(3) returns


def mib(pid: int, field: str, file: str = "status") -> float:
    """Return a size from a file in /proc, for example `VmRSS`."""
    lines = Path(f"/proc/{pid}/{file}").read_text("utf-8").splitlines()
    return next(int(line.split()[1]) for line in lines if line.startswith(f"{field}:")) / 1024
