"""A simulated cluster: nodes with one LUN, their executors, and a store in memory."""

from __future__ import annotations

from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from typing import Any, TypeVar

from pathfleet.cluster.client.node_tasks import Step
from pathfleet.core.config.node_setup import Seen, Setup
from pathfleet.core.report.node_luns import ExpectedLun
from pathfleet.core.storage import tasks
from pathfleet.core.storage.proxmox_tasks import ChangeProxmox, Ended, EndTrial, TrySettings, Unlist
from pathfleet.core.storage.tasks import Holder, MapUse, PathSeen, Task
from pathfleet.core.storage.volumes import Disk, Group, LogicalVolume, map_path
from pathfleet.errors import Busy, NotFound, PathfleetError
from pathfleet.store import File
from pathfleet.system.services import pvesh
from tests.fakes import Memory, MemoryStore
from tests.proxmox.pvesh import Pvesh

R = TypeVar("R")

WWID = "3600a"
GIB = 1 << 30
#: The LUN is on the allowlist, and an lvm storage uses it.
CONFIGURATION = f"wwid: {WWID}\n\talias db\n\n"
STORAGES = f"multipath: san\n\tcontent images\n\nlvm: vms\n\tvgname vms\n\tbase san:{WWID}\n\tshared 1\n\n"


@dataclass
class Host:
    """A node: the sizes of its paths and map in bytes, the users of the LUN, and the active volumes.

    `missing`: it lost the LUN.
    """

    paths: dict[str, int] = field(default_factory=lambda: {"sda": GIB, "sdb": GIB})
    map: int | None = GIB
    usable: int = 2
    stale: tuple[str, ...] = ()
    holders: tuple[Holder, ...] = ()
    active: set[str] = field(default_factory=set)
    missing: bool = False
    references: tasks.References = field(default_factory=tasks.References)
    #: The volumes that LVM reports as open.
    open: set[str] = field(default_factory=set)
    #: The LUNs that a scan finds, and those that the node sees.
    mapped: tuple[str, ...] = ()
    strays: tuple[str, ...] = ()
    luns: dict[str, bool] = field(default_factory=dict)

    @property
    def seen(self) -> tuple[PathSeen, ...]:
        return tuple(PathSeen(name, "0:0:0:1", size) for name, size in self.paths.items())


@dataclass
class San:
    """The LUN on the array with its group and volumes, and the nodes. `fails` has the errors by node and task."""

    hosts: dict[str, Host] = field(default_factory=lambda: {"a": Host(), "b": Host()})
    size: int = GIB
    disk: int | None = GIB
    volumes: dict[str, int] = field(default_factory=dict)
    fails: dict[tuple[str, str], PathfleetError] = field(default_factory=dict)
    told: list[tuple[str, str]] = field(default_factory=list)
    before: Callable[[str, Task[Any]], None] = lambda _, __: None
    more_disks: tuple[Disk, ...] = ()
    partial: bool = False
    free: int = 100 * GIB
    #: It starts the UUID of each volume.
    uuid_prefix: str = "0"
    #: The command of Proxmox VE, in a cluster that it configures.
    pvesh: Pvesh | None = None

    async def do(self, node: str, task: Task[R]) -> R:
        if isinstance(task, ChangeProxmox):
            assert self.pvesh is not None
            await pvesh.Pvesh(self.pvesh).change(task)
        answer: R = self.answer(node, task)
        return answer

    async def accept(self, node: str, wwid: str) -> tuple[ExpectedLun, ...]:
        if error := self.fails.get((node, "accept")):
            raise error
        was, self.hosts[node].missing = self.hosts[node].missing, False
        return (ExpectedLun(wwid, None, 1, 2, 0),) if was else ()

    def answer(self, node: str, task: Any) -> Any:
        """Return the result of a task on a node."""
        name = type(task).__name__
        self.before(node, task)
        self.told.append((node, name))
        if error := self.fails.get((node, name)):
            raise error
        return self._done(node, self.hosts[node], task)

    def steps(self, *names: str) -> list[tuple[str, str]]:
        """Return the executed tasks with these names, in order."""
        return [(node, name) for node, name in self.told if name in names]

    def _done(self, node: str, host: Host, task: Any) -> Any:  # noqa: C901, PLR0912 - one line for each task
        match task:
            case ChangeProxmox() | TrySettings() | Unlist():
                return tasks.Done()
            case EndTrial():
                return Ended(applied=True)
            case tasks.ReadSetup():
                return Setup(Seen({WWID: "db"}), listed=(WWID,))
            case tasks.Discover():
                return self._discovered(host, task)
            case tasks.Holders() | tasks.Openers():
                if host.map is None:
                    return MapUse(None, paths=host.seen)
                active = tuple(Holder("volume", f"vms/{name}", "dm-3") for name in sorted(host.active))
                group = self._groups(task.wwid)
                return MapUse(
                    "dm-3", host.map, host.seen, host.usable, (*host.holders, *active, *group), (), host.stale
                )
            case tasks.AllOpeners():
                return tasks.UsersByLun({WWID: self._done(node, host, tasks.Openers(WWID)).users})
            case tasks.Rescan():
                host.paths = dict.fromkeys(host.paths, self.size)
                return tasks.Paths(host.seen)
            case tasks.ResizeMap():
                before, host.map = host.map or 0, min(host.paths.values())
                return tasks.Sizes(before, host.map)
            case tasks.ResizeGroupDisk():
                if self.disk is None:
                    return tasks.Sizes(0, 0)
                before, self.disk = self.disk, host.map or 0
                return tasks.Sizes(before, self.disk, "vms")
            case tasks.Flush():
                host.map = None
                return tasks.Paths(host.seen)
            case tasks.DeletePaths():
                gone, host.paths = host.seen, {}
                return tasks.Paths(gone)
            case tasks.KeepRetired():
                return tasks.Paths(())
            case tasks.NoticeGroup() | tasks.CheckNewGroup():
                return tasks.Done()
            case tasks.CreateGroup():
                return tasks.MadeGroup(self._group(), adopted=False)
            case tasks.GroupStatus():
                if self.disk is None or task.vgname != "vms":
                    raise NotFound(f"there is no group {task.vgname}")
                return self._group(host.map or 0)
            case tasks.GroupStatuses():
                groups = {"vms": self._group(host.map or 0)} if self.disk is not None else {}
                errors = {name: f"there is no group {name}" for name in task.vgnames if name not in groups}
                return tasks.GroupList(groups, errors)
            case tasks.FindReferences():
                return host.references
            case tasks.ActivateMap():
                return MapUse("dm-3", host.map, host.seen, host.usable)
        return self._of_volume(node, host, task)

    def _discovered(self, host: Host, task: tasks.Discover) -> tasks.Discovered:
        if task.dry_run:
            return tasks.Discovered(("host3 (fc)",))
        new = [wwid for wwid in host.mapped if wwid not in host.luns]
        host.luns |= dict.fromkeys(new, False)
        seen = (tasks.SeenLun(wwid, GIB, 2, has_map, wwid in new) for wwid, has_map in host.luns.items())
        return tasks.Discovered(("host3 (fc)",), tuple(seen), warnings=host.strays)

    def _of_volume(self, node: str, host: Host, task: Any) -> Any:  # noqa: C901 - likewise
        if isinstance(task, tasks.Volumes):
            return tasks.VolumeList(tuple(self._volume(host, name) for name in sorted(self.volumes)))
        if isinstance(task, tasks.CreateVolume | tasks.CreateTemporary):
            assert task.name not in self.volumes
            self.volumes[task.name] = task.size
            return self._volume(host, task.name)
        if task.name not in self.volumes:
            raise NotFound(f"there is no volume {task.name}")
        match task:
            case tasks.ResizeVolume():
                self.volumes[task.name] = task.size
            case tasks.Activate():
                host.active.add(task.name)
            case tasks.Deactivate():
                host.active.discard(task.name)
            case tasks.ZeroVolume() | tasks.ZeroTemporary():
                total = self.volumes[task.name]
                return tasks.Zeroed(min(task.offset + GIB, total), total)
            case tasks.RenameVolume():
                self.volumes[task.to] = self.volumes.pop(task.name)
                return tasks.Done()
            case tasks.RenameTemporary():
                self.volumes[task.to] = self.volumes.pop(task.name)
                return self._volume(host, task.to)
            case tasks.AppendTemporary():
                self.volumes[task.to] += self.volumes.pop(task.name)
                return self._volume(host, task.to)
            case tasks.RemoveVolume() | tasks.RemoveTemporary():
                if task.name in host.active:
                    raise Busy(f"volume {task.name} is in use on {node}")
                del self.volumes[task.name]
                return tasks.Done()
        return (
            tasks.Done() if isinstance(task, tasks.Deactivate | tasks.RefreshVolume) else self._volume(host, task.name)
        )

    def _volume(self, host: Host, name: str) -> LogicalVolume:
        path = f"/dev/vms/{name}"
        uuid = f"{self.uuid_prefix}-{name}"
        return LogicalVolume(name, self.volumes[name], name in host.active, name in host.open, path, uuid=uuid)

    def _groups(self, wwid: str) -> tuple[Holder, ...]:
        if self.disk is None or wwid != WWID:
            return ()
        count = len(self.volumes)
        return (Holder("group", f"vms ({count} volumes)", "dm-3") if count else Holder("empty-group", "vms", "dm-3"),)

    def _group(self, device_size: int = GIB) -> Group:
        disk = Disk(map_path(WWID), WWID, "vms", self.disk or 0, device_size)
        disks = (disk, *self.more_disks)
        return Group(
            "vms", "uuid", self.disk or 0, self.free, 4 << 20, len(self.volumes), partial=self.partial, disks=disks
        )


@dataclass
class Told:
    """Collects steps."""

    steps: list[Step] = field(default_factory=list)

    def __call__(self, step: Step) -> None:
        self.steps.append(step)

    @property
    def failed(self) -> list[str | None]:
        return [step.node for step in self.steps if step.failed]


def goes_down(memory: Memory, node: str) -> None:
    """Make a node offline."""
    memory.seen[node] = -1e9


@asynccontextmanager
async def opened(
    san: San, *, storages: str = STORAGES, configuration: str = CONFIGURATION
) -> AsyncIterator[MemoryStore]:
    """Open the store of a cluster with these nodes, as node `a`."""
    memory = Memory()
    memory.files["storage.cfg"] = File(storages.encode(), "s")
    memory.files["multipath.cfg"] = File(configuration.encode(), "m")
    for name in san.hosts:
        async with MemoryStore(name, memory) as other:
            await other.alive()
    async with MemoryStore("a", memory) as store:
        yield store
