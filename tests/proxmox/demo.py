"""A cluster of Proxmox VE to look at: the simulated SAN of `pathfleet demo`, with the stand-in on its hosts.

    python -m tests.proxmox.demo              run the cluster until Ctrl-C
    python -m tests.proxmox.demo COMMAND…     run `pathfleet COMMAND…` on its first node

README.md describes the nodes. SQLite replaces pmxcfs, because one machine can have only one pmxcfs.
"""

from __future__ import annotations

import asyncio
import os
import signal
import sys
import tempfile
import time
from contextlib import suppress
from functools import partial
from pathlib import Path
from typing import Any

from pathfleet import cli
from pathfleet.core.storage import storagecfg
from pathfleet.errors import StoreError
from pathfleet.executor.platform.proxmox import ProxmoxWork
from pathfleet.lab.demo.demo import Demo
from pathfleet.lab.fabric import san_file
from pathfleet.lab.host.node import Node
from pathfleet.lab.storage import executor
from pathfleet.lab.storage.lvm import guest_name
from pathfleet.store import open_store
from pathfleet.store.common.guest_files import read_below
from pathfleet.store.common.pveproxy import Pveproxy
from pathfleet.store.sqlite import engine as sqlite
from pathfleet.store.sqlite.engine import SQLiteStore
from pathfleet.system.alerts.proxmox import Notifications
from pathfleet.system.maps.multipathd import Multipathd
from pathfleet.system.process.program import Ended
from pathfleet.system.services.pvesh import Pvesh
from tests.proxmox import CYCLE_SECONDS, ha, notify, pvesh
from tests.proxmox.node import PENDING, Pvestatd
from tests.proxmox.pveproxy import Proxy

DIRECTORY = Path(tempfile.gettempdir(), f"pathfleet-proxmox-{os.getuid()}")
#: The nodes with Proxmox VE 9.3 at the start, and those with pathfleet. The last node has neither, and never reports.
UPGRADED = os.environ.get("UPGRADED", "pve1 pve2 pve3").split()
INSTALLED = ("pve1", "pve2", "pve4")
PROXY = Proxy()


def reporter(node: str | None) -> Path:
    """Return the file that exists if a node has Proxmox VE 9.3. Its text can be `stopped`: pvestatd does not run."""
    return DIRECTORY / (node or "pve1") / "proxmox-9.3"


class Shared(SQLiteStore):
    """A store that replaces pmxcfs."""

    is_proxmox = True

    @property
    def has_proxmox_multipath(self) -> bool:  # type: ignore[override]
        return reporter(self.node).exists()

    async def pveproxy(self) -> Pveproxy:
        return PROXY.found

    async def guests_revision(self) -> str | None:
        return None

    async def guest_files(self) -> dict[str, bytes | None]:
        return read_below(DIRECTORY / "pve")


class Cluster(Demo):
    """The hosts with their services. `cycle_seconds` is the interval of pvestatd."""

    cycle_seconds = CYCLE_SECONDS

    async def _fill_store(self) -> None:
        await super()._fill_store()
        self._add_guests()
        vm = self.san.fabric.lun("vm1").wwid
        files = {
            storagecfg.FILE: "".join(
                f"lvm: {name}\n\tvgname {name}\n\tcontent images,rootdir\n\tshared 1\n\n"
                for name in self.groups.by_name
            ),
            pvesh.ENTRIES: f"wwid: {vm}\n\talias vm-prod\n\tpaths-expected 4\n\n"
            + "".join(f"wwid: {self.san.fabric.lun(name).wwid}\n\n" for name in ("vm3", "backup", "old")),
            **ha.CONFIGURATION,
        }
        ha.install(DIRECTORY / "bin", self._settings("pve1").store_url)
        async with self.store_of("pve1") as store:
            for name, content in files.items():
                before = await store.read(name)
                await store.swap(name, content.encode(), before.revision if before else None)

    def _add_guests(self) -> None:
        """Write the configuration of each guest. The one without an active volume is stopped, on the first node."""
        for number, host in enumerate(("pve1", *self.san.nodes), 100):
            disks = (f"scsi{at}: {name}:vm-{number}-disk-0\n" for at, name in enumerate(self.groups.by_name))
            file = DIRECTORY / f"pve/nodes/{host}/qemu-server/{number}.conf"
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(f"name: {guest_name(number)}\n{''.join(disks)}")

    def store_of(self, host: str) -> Any:
        return open_store(self._settings(host).store_url, node=host)

    async def _member(self, node: Node) -> None:
        if node.name in INSTALLED:
            await super()._member(node)
        async with self.store_of(node.name) as store:
            while True:
                if node.powered:
                    await store.alive()
                await asyncio.sleep(2)

    async def _executor(self, node: Node) -> None:
        if node.name in UPGRADED:
            reporter(node.name).touch()
        async with self.store_of(node.name) as store, asyncio.TaskGroup() as tasks:
            tasks.create_task(self._pvestatd(node, store))
            if node.name == "pve1":
                tasks.create_task(self._ha(store))
            if node.name in INSTALLED:
                await self._proxmox_executor(node, store)

    async def _ha(self, store: SQLiteStore) -> None:
        master = ha.Master(store, DIRECTORY / "pve", self.groups)
        while True:
            await asyncio.sleep(self.cycle_seconds)
            with suppress(StoreError):
                await master.cycle({name: node.powered for name, node in self.san.nodes.items()})

    async def _pvestatd(self, node: Node, store: SQLiteStore) -> None:
        assert node.directory is not None
        look = partial(self._lun, node)
        service = Pvestatd(store, Multipathd(node.multipathd_socket), node.directory, time.time, look=look)
        while True:
            is_installed = reporter(node.name).exists()
            service.is_active = node.powered and is_installed and reporter(node.name).read_text() != "stopped\n"
            await service.cycle()
            await asyncio.sleep(self.cycle_seconds)

    def _lun(self, node: Node, wwid: str) -> dict[str, Any]:
        map_, group = node.kernel.maps.get(wwid), self.groups.on(wwid)
        return {"size": map_.size if map_ else 0, "vgname": group.name if group else None}

    async def _proxmox_executor(self, node: Node, store: SQLiteStore) -> None:
        assert node.directory is not None
        state = self._directory / node.name
        follower = executor.follower_of(self._settings(node.name), node.sysfs)
        work = ProxmoxWork(
            Multipathd(node.multipathd_socket),
            executor.Unit(self._directory / "control", node.name),
            *executor.files_of(node.directory, state),
            sysfs=node.sysfs,
            pvesh=Pvesh(pvesh.Pvesh(store)),
            run=partial(_forget, node.directory / "wwids"),
            reporter=reporter(node.name),
            pending=node.directory / PENDING,
            handed_over=follower.wake,
            notifications=Notifications(node.name, _notify, notify.TEMPLATES),
        )
        socket = executor.counter(node, state, state / "sys", self.groups, work.do, write_sysfs=self._write_sysfs)
        async with work.running(), socket.open(Path(f"{state}.executor")):
            await follower.serve()


async def _notify(*command: str, **options: Any) -> Ended:
    """Run `PVE::Notify` with the targets in the file `targets`."""
    proxmox, file = notify.Notify(_receive), DIRECTORY / "targets"
    if file.exists():
        proxmox.targets = dict(word.split("=") for word in file.read_text().split())
    return await proxmox(*command, **options)


def _receive(got: notify.Notification) -> None:
    with (DIRECTORY / "notifications").open("a") as file:
        print(f"To {got.target}: {got.severity} {got.fields}\nSubject: {got.subject}\n\n{got.body}", file=file)


async def _forget(file: Path, program: str, *arguments: str, **_: object) -> Ended:
    """Run `multipath -w -- WWID`."""
    assert (program, *arguments[:2]) == ("multipath", "-w", "--")
    file.write_text(file.read_text().replace(f"/{arguments[2]}/\n", ""))
    return Ended(0, "", "")


async def run(cluster: Cluster) -> None:
    stopped = asyncio.Event()
    for number in (signal.SIGINT, signal.SIGTERM):
        asyncio.get_running_loop().add_signal_handler(number, stopped.set)
    async with PROXY.running(DIRECTORY), cluster.running():
        print(
            f"""\
Open this link in a browser. It signs you in once:
  {cluster.address("pve1")}/#/?once={cluster.link.secret}

In another terminal:
  alias pathfleet='{sys.executable} -m tests.proxmox.demo'
  pathfleet status
  pathfleet lab break switch-a
  pathfleet config set no-path-retry=24

To sign in with Proxmox VE, run `pathfleet token proxmox on`, and open these. Users: {", ".join(PROXY.users)}
  https://127.0.0.1:{PROXY.found.port}/login/admin@pve
  {cluster.address("pve1")}/""",
            flush=True,
        )
        await stopped.wait()


def main() -> None:
    sqlite.SQLiteStore = Shared  # type: ignore[misc]
    if sys.argv[1:]:
        os.environ.setdefault("PATHFLEET_CONFIG", str(DIRECTORY / "pve1.toml"))
        os.environ["PATH"] = f"{DIRECTORY / 'bin'}:{os.environ['PATH']}"
        cli.main()
    topology = san_file.find(str(Path(__file__).with_suffix(".toml")))
    asyncio.run(run(Cluster.prepared(topology, DIRECTORY)))


if __name__ == "__main__":
    main()
