"""The QEMU processes of simulated guests, and the errors that pause them."""

from __future__ import annotations

import math
import time
from itertools import count
from typing import Final

from msgspec import Struct

from pathfleet.lab.fabric.fabric import LiveLun
from pathfleet.lab.fabric.san import San
from pathfleet.lab.host.nvme import Head
from pathfleet.lab.storage.lvm import Groups, WholeLun
from pathfleet.lab.use.contents import THIN_FULL

#: The fault that gives guests `werror=stop`. By default, QEMU pauses a guest only for a lack of space.
WERROR: Final = "werror"
#: `no_space_timeout` of dm-thin: writes to a full pool wait for this time, and then fail.
_NO_SPACE_SECONDS: Final = 60


class Qemu(Struct, eq=False):
    """A process. `status`: its reply to `query-status`. `namespaces`: the devices that it has opened."""

    guest: int
    pid: int
    started: float
    status: str = "running"
    namespaces: dict[LiveLun, Head] = {}
    has_dead_disk: bool = False


class Hypervisor:
    """The processes of all hosts."""

    def __init__(self, san: San, groups: Groups) -> None:
        self._san = san
        self._groups = groups
        self._pids = count(1000)
        self._processes: dict[tuple[int, int, int], Qemu] = {}
        self._full_since: dict[tuple[LiveLun, str], float] = {}

    def process(self, guest: int, host: str) -> Qemu:
        """Return the process of a running guest. Each start, and each boot of its host, brings a new one."""
        instance = guest, self._groups.restarts[guest], self._san.node(host).kernel.boots
        new = Qemu(guest, next(self._pids), time.clock_gettime(time.CLOCK_BOOTTIME))
        return self._processes.setdefault(instance, new)

    def processes_on(self, host: str) -> set[Qemu]:
        """Return the processes of a host."""
        return {self.process(disk.owner, host) for disk, _ in self._groups.guest_disks() if host in disk.active}

    def write(self) -> set[Qemu]:
        """Let each guest write to its disks. Return all processes."""
        san = self._san
        san.clock.catch_up()
        pools = [(san.fabric.lun(case.component), case.value) for case in san.applied if case.fault == THIN_FULL]
        self._full_since = {pool: self._full_since.get(pool, san.clock.now) for pool in pools}
        processes = set()
        for disk, wwid in self._groups.guest_disks():
            lun = san.fabric.lun(wwid)
            for host in disk.active:
                qemu = self.process(disk.owner, host)
                processes.add(qemu)
                head = san.node(host).kernel.nvme.heads.get(lun)
                if head and isinstance(disk, WholeLun):
                    qemu.namespaces.setdefault(lun, head)
                qemu.has_dead_disk |= qemu.namespaces.get(lun, head) is not head
                if qemu.status == "running" and self._pauses(qemu, lun, host):
                    qemu.status = "io-error"
        return processes

    def _pauses(self, qemu: Qemu, lun: LiveLun, host: str) -> bool:
        """Return whether a write fails now, with an error at which the guest stops."""
        san = self._san
        if san.clock.now - self._full_since.get((lun, host), math.inf) >= _NO_SPACE_SECONDS:
            return True
        if not any(case.fault == WERROR and san.fabric.lun(case.component) is lun for case in san.applied):
            return False
        if lun in san.fabric.full or qemu.has_dead_disk:
            return True
        map_ = san.node(host).kernel.maps.get(lun.wwid)
        return map_ is not None and not (map_.queue or map_.suspended or any(path.active for path in map_.paths))
