"""The files in which Proxmox VE publishes the states of simulated guests. The agents' real reader gets them."""

from __future__ import annotations

import asyncio
import os
import time
from collections.abc import Mapping
from itertools import count
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from pathfleet.agent.use.publisher import Reader
from pathfleet.core.report.users import Users
from pathfleet.lab.storage.lvm import guest_name, guest_title
from pathfleet.lab.use.qemu import Hypervisor, Qemu
from pathfleet.system.use.guest_watch import GuestWatch

_UPDATE_SECONDS: Final = 10


async def run(hypervisor: Hypervisor, root: Path) -> None:
    """Let the guests write each second, and publish their states below `root`, until canceled."""
    for second in count():
        processes = hypervisor.write()
        if second % _UPDATE_SECONDS == 0:
            _write(root / "etc/pve/.rrd", "".join(map(_rrd_line, processes)))
        await asyncio.sleep(1)


def with_states(read: Reader, hypervisor: Hypervisor, host: str, watch: GuestWatch, root: Path) -> Reader:
    """Return a reader that adds the states of a host's guests to their users."""
    announced = set[str]()

    def read_with_states(luns: Mapping[str, str]) -> Users:
        processes = {str(qemu.pid): qemu for qemu in hypervisor.processes_on(host)}
        for pid in processes.keys() - announced:
            qemu = processes[pid]
            _write(root / f"run/qemu-server/{qemu.guest}.pid", f"{pid}\n")
            ticks = int(qemu.started * os.sysconf("SC_CLK_TCK"))
            _write(root / f"proc/{pid}/stat", f"{pid} (kvm) S{' 0' * 18} {ticks} 0\n")
            announced.add(pid)
        names = {pid: guest_title(qemu.guest) for pid, qemu in processes.items()}
        states = watch.read(names, {pid: qemu.has_dead_disk for pid, qemu in processes.items()})
        return replace(read(luns), states=states)

    return read_with_states


def _rrd_line(qemu: Qemu) -> str:
    """Return a line as `update_qemu_status` writes it. Each of its 17 measurements is 1."""
    uptime = int(time.clock_gettime(time.CLOCK_BOOTTIME) - qemu.started)
    return f"pve-vm-9.0/{qemu.guest}:{uptime}:{guest_name(qemu.guest)}:{qemu.status}:0:{int(time.time())}{':1' * 17}\n"


def _write(file: Path, text: str) -> None:
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(text)
