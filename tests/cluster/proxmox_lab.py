"""A lab with the services of Proxmox VE, for changes of the configuration."""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncIterator, Callable
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path
from typing import TypeVar

from pathfleet.cluster.client.node_tasks import Step
from pathfleet.cluster.platform.proxmox_change import Timing
from pathfleet.core.report.node_luns import ExpectedLun
from pathfleet.core.storage.tasks import Holders, MapUse, ReadSetup, Task
from pathfleet.errors import Unreachable
from pathfleet.executor.config.naming import read_setup
from pathfleet.executor.config.verify import Watch
from pathfleet.executor.platform.proxmox import ProxmoxWork
from pathfleet.system.maps.dropins import TRIAL, Files
from pathfleet.system.maps.wwids import Wwids
from pathfleet.system.services.pvesh import Pvesh
from tests.cluster.hosts import Told
from tests.executor.apply_bench import FAST, Host, lab
from tests.fakes import Memory, MemoryStore
from tests.patience import BUSY_SECONDS
from tests.proxmox import pvesh
from tests.proxmox.node import Pvestatd

R = TypeVar("R")
#: On a busy machine, a map can take long to recover from a reconfigure. Only a failure takes that long.
QUICK = Timing(watched=0.3, steady=BUSY_SECONDS, pause=0.02)


class Cluster:
    """Nodes of a lab with Proxmox VE's services. `seen` has what was tried on each node."""

    def __init__(self, stores: dict[str, MemoryStore], hosts: dict[str, Host], installed: Path) -> None:
        self.store = next(iter(stores.values()))
        self.hosts = hosts
        self.pvesh = pvesh.Pvesh(self.store)
        self.services = {
            name: Pvestatd(store, hosts[name].multipathd, hosts[name].etc, time.time) for name, store in stores.items()
        }
        self._work = {
            name: ProxmoxWork(
                host.multipathd,
                host.unit,
                Files(host.etc, host.state),
                Wwids(host.etc, host.state, late_seconds=0),
                sysfs=host.node.sysfs,
                watch=Watch(host.multipathd, FAST),
                pvesh=Pvesh(self.pvesh),
                reporter=installed,
                pending=self.services[name].pending,
                applied_seconds=BUSY_SECONDS,
            )
            for name, host in hosts.items()
        }

    async def do(self, node: str, task: Task[R]) -> R:
        if node not in self.hosts:
            raise Unreachable(f"node {node} does not run pathfleet")
        if isinstance(task, Holders):
            return MapUse("dm-0")  # type: ignore[return-value]
        if isinstance(task, ReadSetup):
            host = self.hosts[node]
            files, wwids = Files(host.etc, host.state), Wwids(host.etc, host.state, late_seconds=0)
            return await read_setup(host.multipathd, files, wwids, host.node.sysfs, task, root=Path("/nowhere"))  # type: ignore[return-value]
        return await self._work[node].do(task)  # type: ignore[arg-type,return-value]

    async def accept(self, node: str, wwid: str) -> tuple[ExpectedLun, ...]:
        raise NotImplementedError

    def file(self, name: str) -> str:
        found = self.store.memory.files.get(name)
        return found.content.decode() if found else ""

    def trials(self) -> list[Path]:
        return [file for host in self.hosts.values() for file in host.etc.glob(f"conf.d/{TRIAL}")]

    async def effective(self, text: str) -> list[bool]:
        return [text in await host.multipathd.effective() for host in self.hosts.values()]


@asynccontextmanager
async def running(tmp_path: Path) -> AsyncIterator[Cluster]:
    installed = tmp_path / "MultipathNotification.pm"
    installed.touch()
    memory = Memory()
    async with lab(tmp_path) as hosts, AsyncExitStack() as stack:
        by_name = {host.node.name: host for host in hosts}
        stores = {name: await stack.enter_async_context(MemoryStore(name, memory)) for name in by_name}
        for store in stores.values():
            store.has_proxmox_multipath = True
            await store.alive()
        cluster = Cluster(stores, by_name, installed)
        for service in cluster.services.values():
            await service.cycle()
        async with asyncio.TaskGroup() as tasks:
            loops = [tasks.create_task(service.run()) for service in cluster.services.values()]
            yield cluster
            for loop in loops:
                loop.cancel()


class During(Told):
    """Does something when a step with a word is complete."""

    def __init__(self, word: str, act: Callable[[], object]) -> None:
        super().__init__()
        self._word = word
        self._act = act

    def __call__(self, step: Step) -> None:
        super().__call__(step)
        if self._word in step.what:
            self._act()
