"""Simulated I/O of a host, told as `system._traffic.counters` reads it from a real sysfs."""

from __future__ import annotations

import math
import time
from collections import Counter
from collections.abc import Callable, Iterable

from pathfleet.core._fabric.report import Initiator
from pathfleet.core._maps.timers import Timers
from pathfleet.core._traffic.link_errors import OF_INITIATOR, OF_TARGET
from pathfleet.lab._fabric.fabric import LiveLun, Nexus
from pathfleet.lab._host.node import LabSysfs, Node

#: Only the first LUNs of an array have I/O, which keeps a large lab cheap.
_BUSY_LUNS = 10
_LAG_MS = 8.0
_SECTORS = 32


class SysfsWithRequests(LabSysfs):
    """The sysfs of a host, with the `stat` of its path devices."""

    def __init__(self, node: Node) -> None:
        super().__init__(node.kernel)
        self.volumes = node.sysfs.volumes
        self._counters = LabCounters(node)

    def content(self, path: str) -> bytes | None:
        """Return the bytes of a file."""
        match path.split("/"):
            case ["block", device, "stat"]:
                return self._counters.stat(device)
        return super().content(path)


class LabCounters:
    """The counters of one host. The load of each LUN rises and falls, and its best paths share it."""

    def __init__(self, node: Node, clock: Callable[[], float] = time.monotonic) -> None:
        self._node = node
        self._clock = clock
        self._fabric = node.kernel.fabric
        #: By device, the time of the last reading, and the requests and their milliseconds until then.
        self._counted: dict[str, tuple[float, float, float]] = {}
        self._errors = Counter[str]()
        #: The devices with a request that was lost.
        self._open: set[str] = set()

    def stat(self, device: str) -> bytes | None:
        """Return the file `stat` of a path device."""
        found, now = self._find(device), self._clock()
        if found is None:
            return None
        nexus, lun, used = found
        at, requests, ms = self._counted.get(device, (now, 0, 0))
        if not (hangs := self._hangs(nexus)):
            self._open.discard(device)
        if lun.lun.number < _BUSY_LUNS:
            if nexus in used and hangs:
                self._open.add(device)
            elif nexus in used and self._fabric.reachable(nexus):
                load = 1 + 0.5 * math.sin(now / 23 + lun.lun.number + sum(nexus.host.encode()))
                new = (now - at) * 600 * load / (1 + lun.lun.number) / len(used)
                lag = 0 if self._fabric.lagging.isdisjoint(nexus.parts) else _LAG_MS
                requests, ms = requests + new, ms + new * (0.6 + 0.3 * load + lag)
            self._counted[device] = now, requests, ms
        fields = (share * each for share in (0.7, 0.3) for each in (requests, 0, requests * _SECTORS, ms))
        return b" ".join(b"%d" % each for each in (*fields, device in self._open, ms, ms))

    def _hangs(self, nexus: Nexus) -> bool:
        return nexus.dropping is not None and self._fabric.reachable(nexus)

    def file(self, device: str, name: str) -> bytes | None:
        """Return a file with the open requests or the commands of a path device."""
        if name == "inflight":
            return b"%d 0" % (device in self._open)
        path = self._node.kernel.paths.get(device)
        if path is None or path.nexus.transport == "nvme-tcp" or not path.nexus.connected:
            return None
        if name == "stat":
            return self.stat(device)
        hangs = self._hangs(path.nexus)
        # a disk answers one command in each second
        done = int(path.nexus.dropping or 0 if hangs else self._node.kernel.clock.now)
        files = {"device/state": b"running", "device/device_busy": b"%d" % hangs, "device/iodone_cnt": b"%#x" % done}
        return files.get(name)

    def _find(self, device: str) -> tuple[Nexus, LiveLun, list[Nexus]] | None:
        """Return the connection and the LUN of a path device, and the connections that carry the LUN's I/O."""
        kernel = self._node.kernel
        if path := kernel.paths.get(device):
            map_ = kernel.maps.get(path.lun.wwid)
            if map_ is None and path in kernel.mounts:
                return path.nexus, path.lun, [path.nexus]
            groups = map_.groups[map_.current :][:1] if map_ and map_.open and not map_.suspended else []
            return path.nexus, path.lun, [each.nexus for group in groups for each in group if each.active]
        controllers = [*kernel.nvme.controllers.items()]
        for lun, head in [*kernel.nvme.heads.items()]:
            for nexus, controller in controllers:
                if device == f"nvme{head.subsystem}c{controller.number}n{head.number}":
                    usable = kernel.nvme.usable(lun)
                    best = [each for each, of in controllers if each in usable and of.paths.get(lun) == "optimized"]
                    return nexus, lun, best or usable
        return None

    def timers(self, device: str) -> Timers:
        """Return the timers of a path device: the defaults of its driver, and those that multipathd sets."""
        found, configuration = self._find(device), self._node.daemon.configuration
        if found is None or found[0].transport == "sas":
            return {}
        nexus, fast = found[0], configuration.seconds("fast_io_fail_tmo", 0) or math.inf
        if nexus.transport == "iscsi":
            return {"recv_tmo": 5, "ping_tmo": 5, "recovery_tmo": 120 if fast == math.inf else fast}
        if nexus.transport == "fc":
            return {"fast_io_fail_tmo": fast, "dev_loss_tmo": self._node.kernel.dev_loss_seconds}
        loss = math.inf if nexus.array.ctrl_loss_tmo < 0 else nexus.array.ctrl_loss_tmo
        return {"kato": 5, "reconnect_delay": 10, "ctrl_loss_tmo": loss, "fast_io_fail_tmo": math.inf}

    def speeds(self, ports: Iterable[Initiator]) -> dict[str, float]:
        """Return the same speed for all ports."""
        return {port.name: 3.2e9 for port in ports}

    def errors(self) -> dict[str, dict[str, int]]:
        """Return the error counters of Fibre Channel ports. Those of noisy ports grow with each reading."""
        found = {}
        for nexus in self._fabric.nexuses[self._node.name]:
            if nexus.transport == "fc" and self._fabric.reachable(nexus):
                for port, names in ((nexus.initiator, OF_INITIATOR), (nexus.target, OF_TARGET)):
                    self._errors[port.name] += 7 * (port.name in self._fabric.noisy)
                    found[port.address] = dict.fromkeys(names, 0) | {names[0]: self._errors[port.name]}
        return found
