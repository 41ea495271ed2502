"""The executor of a simulated host: the real one, with simulated LVM and devices.

It starts no program and opens no device, because an imported topology has the WWIDs of a real SAN.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable, Iterable
from functools import partial
from pathlib import Path
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.facts.node_facts import NodeFacts
from pathfleet.core.storage.identity import Stray
from pathfleet.core.storage.proxmox_tasks import AnyProxmoxTask
from pathfleet.core.storage.tasks import CheckIdentities, Holder, Identities, PathSeen
from pathfleet.errors import CannotTell
from pathfleet.executor.config.apply import Applier
from pathfleet.executor.config.follow import Follower
from pathfleet.executor.config.naming import read_setup
from pathfleet.executor.config.planned_losses import PlannedLosses
from pathfleet.executor.config.verify import Watch
from pathfleet.executor.platform.proxmox import unavailable
from pathfleet.executor.server.service import Executor, TaskSocket
from pathfleet.executor.storage.group_tasks import GroupWork
from pathfleet.executor.storage.map_tasks import MapWork
from pathfleet.executor.storage.retired import Retirements
from pathfleet.lab.demo.client import Question, ask
from pathfleet.lab.host.devices import Map
from pathfleet.lab.host.kernel import Kernel
from pathfleet.lab.host.node import LabSysfs, Node, facts_of
from pathfleet.lab.host.nvme import Head
from pathfleet.lab.host.traffic import LabCounters, SysfsWithRequests
from pathfleet.lab.storage.lvm import LOAD_PROGRAM, Groups, Tools
from pathfleet.settings import Settings
from pathfleet.store import open_store
from pathfleet.system.disks.lun_devices import FoundMap, Lun
from pathfleet.system.facts.examine import of_daemon, with_lvm
from pathfleet.system.maps.dropins import Files
from pathfleet.system.maps.multipathd import Multipathd
from pathfleet.system.maps.sysfs import MapDevice, Sysfs
from pathfleet.system.maps.wwids import Wwids
from pathfleet.system.storage.lvm import LVM

_DM_MAJOR: Final = "252"


class LabLun(Lun):
    """The LUNs in a simulated kernel. `blank` is an empty file that stands for each device node.

    The executor calls the methods in threads. `scan` and `delete` change the kernel, so they do that in the event
    loop.
    """

    def __init__(self, kernel: Kernel, groups: Groups, tools: Tools, blank: Path) -> None:
        nowhere = blank.with_name("nowhere")
        super().__init__(nowhere, nowhere, nowhere)
        self._sysfs = LabSysfs(kernel)
        self._kernel = kernel
        self._groups = groups
        self._tools = tools
        self._blank = blank
        self._loop = asyncio.get_running_loop()
        self.after_scan: Callable[[], None] = lambda: None

    def find(self, wwid: str) -> FoundMap | None:
        map_ = self._kernel.maps.get(wwid)
        if map_ is None:
            return self._namespace(wwid)
        return FoundMap(f"dm-{map_.minor}", map_.name, map_.size, tuple(self.path(path.name) for path in map_.paths))

    def node(self, device: str) -> Path:
        return self._blank

    def number(self, device: str) -> tuple[str, str]:
        return _DM_MAJOR, device.removeprefix("dm-")

    def link(self, wwid: str, device: str) -> bool:
        return True

    def links(self, devices: Iterable[str]) -> tuple[str, ...]:
        return ()

    def writes_zeros(self, path: Path) -> bool:
        return True

    def path(self, name: str) -> PathSeen:
        path = self._kernel.paths.get(name)
        if path is None:
            return PathSeen(name, None, self._sysfs.size_bytes(name))
        return PathSeen(name, None if name.startswith("nvme") else path.hctl, path.size)

    def paths_of(self, wwid: str) -> tuple[PathSeen, ...]:
        return tuple(self.path(path.name) for path in [*self._kernel.by_wwid.get(wwid, ())])

    def disks(self) -> dict[str, tuple[str, ...]]:
        heads = {wwid: (each.sysfs,) for wwid, each in self.namespaces().items()}
        return heads | {
            wwid: tuple(path.name for path in paths) for wwid, paths in [*self._kernel.by_wwid.items()] if paths
        }

    def mapped(self) -> dict[str, MapDevice]:
        return {wwid: MapDevice(f"dm-{map_.minor}", map_.name, None) for wwid, map_ in [*self._kernel.maps.items()]}

    def is_served(self, name: str) -> bool | None:
        path = self._kernel.paths.get(name)
        return self._kernel.is_served(path) if path else None

    def is_stale(self, path: PathSeen) -> bool:
        return path.hctl is not None and self.is_served(path.device) is False

    def completes_io(self, name: str) -> bool:
        return self.is_served(name) is True

    def leads_to(self, name: str, wwid: str) -> str | None:
        path = self._kernel.paths.get(name)
        return path.lun.successor or path.lun.wwid if path and self._kernel.carries(path) else None

    def adapters(self) -> dict[str, str]:
        nexuses = self._kernel.fabric.nexuses[self._kernel.host]
        return {f"host{each.instance}": each.transport for each in nexuses if not each.transport.startswith("nvme")}

    def scan(self, adapter: str) -> None:
        async def scan() -> None:
            self._kernel.scan(adapter)
            self.after_scan()

        asyncio.run_coroutine_threadsafe(scan(), self._loop).result()

    def users(self, device: str) -> tuple[Holder, ...]:
        if device.startswith("dm-"):
            return self._users(self._kernel.by_minor.get(int(device.removeprefix("dm-"))), device)
        return self.holding(device) if device in self._kernel.paths else self.namespace_users(device)

    def users_by_device(self, devices: Iterable[str]) -> dict[str, tuple[Holder, ...]]:
        return {device: self.users(device) for device in devices}

    def kernel_users(self, device: str) -> tuple[Holder, ...]:
        return ()

    def namespace_users(self, device: str) -> tuple[Holder, ...]:
        return self._users({head.name: head for head in [*self._kernel.nvme.heads.values()]}.get(device), device)

    def _users(self, map_: Map | Head | None, device: str) -> tuple[Holder, ...]:
        if map_ is None:
            return ()
        place = self._kernel.lun_mounts.get(map_.wwid)
        mounts = (Holder("mount", place, device),) if place else ()
        return (*mounts, *self._open_holders(map_, device))

    def _open_holders(self, map_: Map | Head, device: str) -> tuple[Holder, ...]:
        if not map_.open:
            return ()
        group = self._groups.on(map_.wwid)
        active = [(f"{group.name}/{volume.name}", volume) for volume in self._tools.active(group)] if group else []
        programs = self._groups.programs_on(map_.wwid, self._kernel.host)
        if not active:
            if self._groups.guests_on(map_.wwid, self._kernel.host):
                return (Holder("opened", "by a guest", device),)
            return tuple(Holder("process", name, device) for name in programs or [LOAD_PROGRAM])
        guests = [
            Holder("process", f"kvm (guest {volume.name.split('-')[1]})", name)
            for name, volume in active
            if volume.guest
        ]
        return (*(Holder("volume", name, device) for name, _ in active), *guests)

    def holding(self, *devices: str) -> tuple[Holder, ...]:
        paths, mounts = map(self._kernel.paths.get, devices), self._kernel.mounts
        return tuple(Holder("mount", mounts[path], path.name) for path in paths if path in mounts)

    def rescan(self, name: str) -> None:
        is_native = name not in self._kernel.paths and self._sysfs.names(f"block/{name}")
        if is_native:  # a namespace follows its size automatically
            return
        path = self._kernel.paths.get(name)
        if path is None or not self._kernel.carries(path):
            raise CannotTell(f"cannot rescan path {name}: Input/output error; check its state with `pathfleet maps`")

    def delete(self, path: PathSeen, wwid: str, *, seen: bool = False) -> str | None:
        return asyncio.run_coroutine_threadsafe(self._deleted(path, wwid), self._loop).result()

    async def _deleted(self, path: PathSeen, wwid: str) -> str | None:
        found = self._kernel.paths.get(path.device)
        if found is None:
            return f"{path.device} did not exist"
        if path.hctl is None:
            return f"{path.device} is an NVMe namespace; it disappears when you unmap it on the array"
        if found.lun.wwid != wwid:
            return f"{path.device} is another device now ({found.lun.wwid}), so it was not deleted"
        self._kernel.delete([found])
        return None


class Unit(Struct, frozen=True):
    """The systemd unit of a host's multipathd. `control` is the socket of the lab."""

    control: Path
    host: str

    async def start(self) -> None:
        """Start the daemon unless it works."""
        await asyncio.to_thread(ask, self.control, Question("repair", self.host, "dead"))

    async def kill(self) -> None:
        """Stop the daemon."""
        await asyncio.to_thread(ask, self.control, Question("break", self.host, "dead"))


def files_of(directory: Path, state: Path) -> tuple[Files, Wwids]:
    """Return a host's multipath files. As on a real node, their records and lock lie beside the agent's `state`."""
    root_directory = Settings(state_directory=str(state)).root_directory
    return Files(directory, root_directory), Wwids(directory, root_directory)


def follower_of(settings: Settings, sysfs: Sysfs) -> Follower:
    """Return the part of a host's executor that applies the cluster configuration, to the files of the lab."""
    state = Path(settings.state_directory)
    directory = state.parent / "etc" / settings.node / "multipath"
    files, wwids = files_of(directory, state)
    unit = Unit(state.parent / "control", settings.node)
    multipathd, store = Multipathd(settings.multipathd_socket), open_store(settings.store_url, node=settings.node)
    watch = Watch(multipathd, planned=PlannedLosses(store))
    return Follower(store, Applier(multipathd, unit, files, wwids, sysfs, watch=watch))


def counter(
    node: Node,
    state: Path,
    sysfs: Path,
    groups: Groups | None = None,
    proxmox: Callable[[AnyProxmoxTask], Awaitable[object]] = unavailable,
    *,
    write_sysfs: Callable[[], None] = lambda: None,
) -> TaskSocket:
    """Return the socket that accepts a host's tasks. `groups`: the volume groups of the SAN.

    `write_sysfs` runs after each scan, so that the files have the disks which the scan reports.
    """
    assert node.directory is not None  # noqa: S101 - the hosts of a demo have files
    groups = groups or Groups()
    blank = state / "blank"
    state.mkdir(parents=True, exist_ok=True)
    blank.touch()
    tools = Tools(groups, node.kernel)
    multipathd = Multipathd(node.multipathd_socket)
    files, wwids = files_of(node.directory, state)
    lun = LabLun(node.kernel, groups, tools, blank)
    lun.after_scan = write_sysfs
    maps = MapWork(multipathd, lun=lun, lvm=LVM(tools, tools), run=tools)

    async def without_lvm() -> NodeFacts:
        facts = facts_of(node, int(time.time()), await of_daemon(multipathd))
        return replace(facts, lvm_skipped=True, physical_volumes=tools.probed())

    async def look() -> NodeFacts:
        facts = replace(await without_lvm(), lvm_skipped=False)
        return await with_lvm(facts, SysfsWithRequests(node), tools, Path("lvm"), lun.completes_io)

    async def check_identities(_: CheckIdentities) -> Identities:
        reused = (path for map_ in node.kernel.maps.values() for path in map_.paths if path.lun.successor)
        return Identities(tuple(Stray(path.lun.wwid, path.name, path.lun.successor or "") for path in reused))

    read = partial(read_setup, multipathd, files, wwids, node.sysfs, root=sysfs, read_timers=LabCounters(node).timers)
    work, retired = GroupWork(maps, run=tools, zero=lambda *_: None), Retirements(multipathd, files, wwids, node.sysfs)
    executor = Executor(
        maps,
        work,
        look,
        read,
        proxmox=proxmox,
        retired=retired,
        examine_without_lvm=without_lvm,
        check_identities=check_identities,
        root=sysfs.parent,
    )
    return TaskSocket(executor, (), journal=node.journal)
