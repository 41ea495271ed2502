"""The QEMU processes of simulated guests: when they pause, and what Proxmox VE publishes about them."""

from __future__ import annotations

import asyncio
import math
import time
from itertools import count
from typing import Final

from msgspec import Struct

from pathfleet.lab.fabric.fabric import LiveLun
from pathfleet.lab.fabric.san import San
from pathfleet.lab.host.nvme import Head
from pathfleet.lab.storage.lvm import Groups, guest_name
from pathfleet.lab.use.contents import THIN_FULL

#: The fault that gives guests `werror=stop`. By default, QEMU pauses a guest only for a lack of space.
WERROR: Final = "werror"
#: `no_space_timeout` of dm-thin: writes to a full pool wait for this time, and then fail.
_NO_SPACE_SECONDS: Final = 60
_PVESTATD_SECONDS: Final = 10


class Qemu(Struct, eq=False):
    """A process. `status`: its reply to `query-status`. `namespaces`: the devices that it has opened."""

    status: str = "running"
    namespaces: dict[LiveLun, Head] = {}


class Hypervisor:
    """The guests of all hosts. `rrd` is the content of /etc/pve/.rrd."""

    def __init__(self, san: San, groups: Groups) -> None:
        self.rrd = ""
        self._san = san
        self._groups = groups
        self._processes: dict[tuple[int, int, int], Qemu] = {}
        self._full_since: dict[tuple[LiveLun, str], float] = {}

    def process(self, guest: int, host: str) -> Qemu:
        """Return the process of a running guest. Each start, and each boot of its host, brings a new one."""
        instance = guest, self._groups.restarts[guest], self._san.node(host).kernel.boots
        return self._processes.setdefault(instance, Qemu())

    async def run(self) -> None:
        """Let the guests write, and pvestatd publish their states, until canceled."""
        for second in count():
            statuses = self.write()
            if second % _PVESTATD_SECONDS == 0:
                self.rrd = "".join(_rrd_line(guest, status, uptime=second) for guest, status in statuses.items())
            await asyncio.sleep(1)

    def write(self) -> dict[int, str]:
        """Let each running guest write to its disks. Return the status of each guest."""
        san = self._san
        san.clock.catch_up()
        pools = [(san.fabric.lun(case.component), case.value) for case in san.applied if case.fault == THIN_FULL]
        self._full_since = {pool: self._full_since.get(pool, san.clock.now) for pool in pools}
        statuses = {}
        for disk, wwid in self._groups.guest_disks():
            for host in disk.active:
                qemu = self.process(disk.owner, host)
                if self._has_write_paused(qemu, san.fabric.lun(wwid), host) and qemu.status == "running":
                    qemu.status = "io-error"
                statuses[disk.owner] = qemu.status
        return statuses

    def _has_write_paused(self, qemu: Qemu, lun: LiveLun, host: str) -> bool:
        san, kernel = self._san, self._san.node(host).kernel
        if head := kernel.nvme.heads.get(lun):
            qemu.namespaces.setdefault(lun, head)
        if san.clock.now - self._full_since.get((lun, host), math.inf) >= _NO_SPACE_SECONDS:
            return True
        if not any(case.fault == WERROR and san.fabric.lun(case.component) is lun for case in san.applied):
            return False
        if lun in san.fabric.full or qemu.namespaces.get(lun) is not head:
            return True
        map_ = kernel.maps.get(lun.wwid)
        return map_ is not None and not (map_.queue or map_.suspended or any(path.active for path in map_.paths))


def _rrd_line(guest: int, status: str, *, uptime: int) -> str:
    """Return a line as `update_qemu_status` of pvestatd writes it. Its 17 measurements are undefined."""
    return f"pve-vm-9.0/{guest}:{uptime}:{guest_name(guest)}:{status}:0:{int(time.time())}{':U' * 17}\n"
