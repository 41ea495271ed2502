"""Simulated I/O of a host, told as `system.traffic.counters` reads it from a real sysfs."""

from __future__ import annotations

import math
import time
from collections import Counter
from collections.abc import Callable, Iterable

from pathfleet.core.maps.timers import Timers
from pathfleet.core.report.fabric import Initiator
from pathfleet.core.traffic.link_errors import OF_INITIATOR, OF_TARGET
from pathfleet.lab.fabric.fabric import LiveLun, Nexus
from pathfleet.lab.host.load import REQUEST_BYTES, SHARES, Rate, flood_iops, has_load, on_connection, queue_ms
from pathfleet.lab.host.node import LabSysfs, Node

_SECTORS = REQUEST_BYTES // 512
#: That of a LUN which never has I/O.
_NO_LOAD = Rate()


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
        self._searched: dict[str, tuple[object, list[str]]] = {}
        self._errors = Counter[str]()
        #: The devices with a request that was lost.
        self._open: set[str] = set()
        #: By path or map, the connections that carried its I/O at the last reading, with the number of their hangs.
        self._carriers: dict[str, dict[Nexus, int]] = {}
        #: By path or map, the milliseconds of each lost request that has ended.
        self._lost: dict[str, tuple[float, ...]] = {}

    def stat(self, device: str) -> bytes | None:
        """Return the file `stat` of a path, map or volume."""
        now = self._clock()
        rate = self._rate_of_dm(device, now) if device.startswith("dm-") else self._rate_of_path(device, now)
        if rate is None:
            return None
        at, requests, ms = self._counted.get(device, (now, 0, 0))
        new = (now - at) * rate.iops
        requests, ms = requests + new, ms + new * rate.latency_ms
        if rate is not _NO_LOAD or device in self._counted:
            self._counted[device] = now, requests, ms
        fields: list[float] = []
        for of_requests, of_time in SHARES:
            fields += (requests * of_requests, 0, requests * of_requests * _SECTORS, ms * of_time)
        lost = self._lost.get(device, ())
        fields[0] += len(lost)
        fields[3] += sum(lost)
        return b" ".join(b"%d" % each for each in (*fields, device in self._open, ms + sum(lost), ms + sum(lost)))

    def _count_lost(self, device: str, carriers: Iterable[Nexus]) -> None:
        """Count one read without data for the hangs that have ended on a device since its last reading."""
        ended = [seconds for nexus, known in self._carriers.get(device, {}).items() for seconds in nexus.hangs[known:]]
        if ended:
            self._lost[device] = *self._lost.get(device, ()), 1000 * max(ended)
        self._carriers[device] = {nexus: len(nexus.hangs) for nexus in carriers}

    def _rate_of_path(self, device: str, now: float) -> Rate | None:
        found = self._find(device)
        if found is None:
            return None
        nexus, lun, used = found
        if not self._hangs(nexus):
            self._open.discard(device)
        if not has_load(self._fabric, lun):
            return _NO_LOAD
        self._count_lost(device, {nexus}.intersection(used))
        if nexus in used and self._hangs(nexus):
            self._open.add(device)
        return self._share(nexus, lun, used, now) if nexus in used else Rate()

    def _share(self, nexus: Nexus, lun: LiveLun, used: list[Nexus], now: float) -> Rate:
        """Return the I/O on one of the connections that carry a LUN's I/O."""
        if self._hangs(nexus) or not self._fabric.reachable(nexus):
            return Rate()
        rate = on_connection(self._fabric, nexus, lun, now)
        return Rate(rate.iops / len(used), rate.latency_ms)

    def _rate_of_dm(self, device: str, now: float) -> Rate | None:
        """Return the I/O of a map, or of a volume. The volumes on a LUN share its load, and the first floods."""
        volumes = self._node.sysfs.volumes
        below = [*volumes(f"block/{device}/slaves")]
        wwid = self._wwid_of(below[0] if below else device)
        if wwid is None:
            return None
        lun = self._fabric.lun(wwid)
        rate = self._rate_of_lun(lun, now)
        if rate is _NO_LOAD:
            return rate
        if not below:
            self._count_lost(device, self._used_by_map(lun))
            return rate
        neighbors = self._volumes_on(below[0])
        flood = min(flood_iops(self._fabric, lun, self._node.name), rate.iops)
        return Rate((rate.iops - flood) / len(neighbors) + (flood if device == neighbors[0] else 0), rate.latency_ms)

    def _volumes_on(self, device: str) -> list[str]:
        """Return the volumes on a device. They are searched once while the host returns the same listing."""
        volumes = self._node.sysfs.volumes
        listing = volumes("block")
        searched, names = self._searched.get(device, (None, []))
        if searched is not listing:
            names = [name for name in listing if device in volumes(f"block/{name}/slaves")]
            self._searched[device] = listing, names
        return names

    def _wwid_of(self, device: str) -> str | None:
        kernel = self._node.kernel
        if device.startswith("dm-"):
            map_ = kernel.by_minor.get(int(device.removeprefix("dm-")))
            return map_.wwid if map_ else None
        return next((head.wwid for head in [*kernel.nvme.heads.values()] if device == head.name), None)

    def _rate_of_lun(self, lun: LiveLun, now: float) -> Rate:
        if not has_load(self._fabric, lun):
            return _NO_LOAD
        used = self._used_by_namespace(lun) if lun in self._node.kernel.nvme.heads else self._used_by_map(lun)
        shares = [self._share(nexus, lun, used, now) for nexus in used]
        iops = sum(share.iops for share in shares)
        if not iops:
            return Rate()
        at_paths_ms = sum(share.iops * share.latency_ms for share in shares) / iops
        return Rate(iops, at_paths_ms + queue_ms(self._fabric, lun, self._node.name))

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
            return path.nexus, path.lun, self._used_by_map(path.lun)
        for lun, head in [*kernel.nvme.heads.items()]:
            for nexus, controller in [*kernel.nvme.controllers.items()]:
                if device == f"nvme{head.subsystem}c{controller.number}n{head.number}":
                    return nexus, lun, self._used_by_namespace(lun)
        return None

    def _used_by_map(self, lun: LiveLun) -> list[Nexus]:
        map_ = self._node.kernel.maps.get(lun.wwid)
        groups = map_.groups[map_.current :][:1] if map_ and map_.open and not map_.suspended else []
        return [path.nexus for group in groups for path in group if path.active]

    def _used_by_namespace(self, lun: LiveLun) -> list[Nexus]:
        nvme = self._node.kernel.nvme
        usable, controllers = nvme.usable(lun), [*nvme.controllers.items()]
        best = [nexus for nexus, of in controllers if nexus in usable and of.paths.get(lun) == "optimized"]
        return best or usable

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
