"""A cluster of three real nodes on the lab's SAN, among generated ones."""

from __future__ import annotations

import asyncio
import os
import shutil
import ssl
import subprocess
import sys
import tempfile
import time
from collections.abc import Awaitable, Callable
from contextlib import AsyncExitStack, closing, suppress
from functools import partial
from pathlib import Path

import httpx2
import msgspec

from bench import process
from bench.scale.etcd import Etcd
from bench.scale.network import Network
from bench.scale.peers import Setup, Totals
from bench.scale.servers import Meter, PeerApi, Webhook
from pathfleet.core.alerts import routes
from pathfleet.core.report import examination, users
from pathfleet.core.wire.cluster_size import HOLDERS, SMALL
from pathfleet.lab.fabric import faults, san_file
from pathfleet.lab.fabric.san import San
from pathfleet.lab.host.node import Node
from pathfleet.lab.host.sysfs_tree import Tree
from pathfleet.store.etcd.engine import EtcdStore
from tests import journald, patience
from tests.cli.commands import Ran, spawn
from tests.ports import free_ports
from tests.store.etcd_peers import topology

LUNS = 200
REAL = 3
_GUESTS = 10
#: The lab changes sysfs for this time after a fault, also without a uevent.
_UNSETTLED_SECONDS = 40
#: Runs a command with the journal in the directory $0, because a node without one has a warning.
_WITH_JOURNAL = "unshare", "--mount", "sh", "-c", 'mount --bind "$0/run" /run && exec "$@"'

until = partial(patience.until, seconds=240)
_Serve = Callable[[asyncio.StreamReader, asyncio.StreamWriter], Awaitable[None]]


def can_run() -> bool:
    return shutil.which("etcd") is not None and os.geteuid() == 0 and journald.can_run()


def directories(stack: AsyncExitStack) -> list[str]:
    """Return a temporary directory on a disk and one in memory."""
    return [
        stack.enter_context(tempfile.TemporaryDirectory(prefix="pathfleet-bench-", dir=parent))
        for parent in ("/var/tmp", "/dev/shm")
    ]


class RealNode:
    """An agent and an executor. The bytes of its connections to etcd and of those to its API are counted."""

    def __init__(self, cluster: Cluster, node: Node) -> None:
        self.name, self.lab, self.directory = node.name, node, cluster.directory / node.name
        self._cluster = cluster
        self.directory.mkdir()
        self.root = cluster.in_memory / node.name
        self.tree = Tree(node.kernel, self.root / "sys", node.startup)
        self.tree.write()
        (self.root / "etc").mkdir(exist_ok=True)  # the examination looks for the files beside sysfs
        (self.root / "etc/multipath").symlink_to(node.directory)
        (self.root / "etc/multipath.conf").symlink_to(node.directory / "multipath.conf")
        self._write_guests()
        self.socket, port = str(self.directory / "api.sock"), free_ports(1)[0]
        self.to_etcd = Meter(partial(asyncio.open_connection, *cluster.etcd.endpoint.split(":")))
        self.to_api = Meter(partial(asyncio.open_connection, cluster.address, port))
        self.highest_mib = 0.0
        self._unsettled_until = 0.0
        self.environment = {
            "PATHFLEET_CONFIG": "",
            "PATHFLEET_NODE": node.name,
            "PATHFLEET_STATE_DIRECTORY": str(self.directory),
            "PATHFLEET_MULTIPATHD_SOCKET": node.multipathd_socket,
            "PATHFLEET_SYSFS": str(self.root / "sys"),
            "PATHFLEET_API_LISTEN": f"{cluster.address}:{port}",
            "PATHFLEET_API_SOCKET": self.socket,
            "PATHFLEET_EXECUTOR_SOCKET": str(self.directory / "executor.sock"),
            "no_proxy": "*",
        }

    async def start(self) -> None:
        through = await self._cluster.serving(self.to_etcd.serve)
        self.environment["PATHFLEET_STORE"] = self._cluster.etcd.url(self.name, through)
        self.environment["PATHFLEET_API_ADDRESS"] = await self._cluster.serving(self.to_api.serve)
        # it warns twice a minute that the kernel does not have these maps
        self.executor = self._service("executor", "--directory", str(self.lab.directory), log="error")
        await until((self.directory / "executor.sock").exists)
        self.start_agent()
        self._uevents = await self._cluster.stack.enter_async_context(self.lab.uevents())
        self._cluster.stack.callback(asyncio.create_task(self._follow_kernel()).cancel)

    def start_agent(self) -> None:
        self.agent = self._service("agent")

    def kill_agent(self) -> None:
        self.peak_mib()
        self.agent.kill()
        self.agent.wait()

    def peak_mib(self) -> float:
        """Return the highest RSS of its agents."""
        self.highest_mib = max(self.highest_mib, process.mib(self.agent.pid, "VmHWM"))
        return self.highest_mib

    async def run(self, command: str, **environment: str) -> Ran:
        return await spawn(*command.split(), **self.environment | environment)

    def guest_on(self, lun: int) -> str:
        return f"{self.name}vm{lun}"

    def expect_changes(self) -> None:
        """Keep its sysfs current after a fault or a repair."""
        self._unsettled_until = time.monotonic() + _UNSETTLED_SECONDS

    async def show_changes(self) -> None:
        """Write its sysfs, and then send the waiting uevents."""
        events = []
        with suppress(TimeoutError):
            async with asyncio.timeout(0):
                while True:
                    events.append(await self._uevents.next())
        if events or time.monotonic() < self._unsettled_until:
            self.tree.write()
        if events and self in self._cluster.uevent_sources:
            self._cluster.network.send(events)

    async def _follow_kernel(self) -> None:
        while True:
            await asyncio.sleep(0.5)
            await self.show_changes()

    def _write_guests(self) -> None:
        """Write the processes of virtual machines, each on a LUN. Generated nodes get their own names for them."""
        for number, map_ in zip(range(_GUESTS), self.lab.kernel.maps.values(), strict=False):
            directory = self.root / f"proc/{1000 + number}"
            directory.mkdir(parents=True)
            arguments = "kvm", "-name", f"guest={self.guest_on(number)}", "-drive", f"file=/dev/dm-{map_.minor}"
            (directory / "comm").write_text("kvm\n")
            (directory / "cmdline").write_text("\0".join(arguments))

    def _service(self, *arguments: str, log: str = "warning") -> subprocess.Popen[bytes]:
        command = [*_WITH_JOURNAL, self._cluster.in_memory, sys.executable, "-m", "pathfleet", *arguments]
        environment = os.environ | self.environment | {"PATHFLEET_LOG_LEVEL": log}
        started = self._cluster.stack.enter_context(subprocess.Popen(command, env=environment))
        self._cluster.stack.callback(started.kill)
        return started


class Cluster:
    """`size` nodes. Two real ones are `holders`. The third is the `model` of the generated ones, and runs commands.

    The remaining seat is blocked. So the model stays an ordinary node, and this machine has one view less to compute.
    The simulated hosts have their files below `memory`. etcd and the agents write below `disk`.
    `defaults` has settings for multipath.conf, in TOML.
    """

    def __init__(self, network: Network, size: int, disk: str, memory: str, *, defaults: str = "") -> None:
        self.size, self.stack, self.address, self.network = size, AsyncExitStack(), network.new_address(), network
        self.directory, self.in_memory = (Path(tempfile.mkdtemp(dir=each)) for each in (disk, memory))
        self.etcd = self.stack.enter_context(closing(Etcd(self.directory, self.address)))
        self.san = San(
            san_file.load(f"{topology(REAL, LUNS)}[defaults]\n{defaults}"),
            sockets=lambda host: f"{self.directory}/{host}.socket",
            files=self.in_memory / "files",
        )
        self.nodes = [RealNode(self, node) for node in self.san.nodes.values()]
        *self.holders, self.model = self.nodes
        #: All agents get the uevents of these nodes. In a common failure, those of one stand for all.
        self.uevent_sources = [self.model]
        transport = httpx2.AsyncHTTPTransport(uds=self.model.socket)
        self.api = httpx2.AsyncClient(transport=transport, base_url="http://a/api2/json", timeout=120)
        self.webhook, self._peer_api = Webhook(), PeerApi(self.api)
        self.is_switch_broken = False

    async def start(self) -> None:
        """Return when all nodes have published their examination and their guests."""
        await self.etcd.init(self.holders[0].name)
        for node in self.nodes[1:]:
            await self.etcd.join(node.name, self.network.new_address())
        self.store = self._store_of("bench")
        for context in (self.store, self.api, journald.Journald(self.in_memory).running()):
            await self.stack.enter_async_context(context)
        for work in (self._run_san, self.etcd.watch_size):
            self.stack.callback(asyncio.create_task(work()).cancel)
        tls = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        await self._start_peers(f"https://{await self.serving(self._peer_api.serve, tls)}")
        for holder in self.holders:
            await holder.start()
            if self.size > SMALL:
                await until(self.seated, lambda names, name=holder.name: name in names)
        if self.size > SMALL:
            await self.block_free_seat()
        await self.model.start()
        await until(
            lambda: self.store.values(self.model.name), lambda values: {examination.KEY, users.KEY} <= {*values}
        )
        tls.load_cert_chain(self.model.directory / "api.crt", self.model.directory / "api.key")
        await self.peers_have_written()

    async def add_route(self) -> None:
        route = routes.Route(f"json://{await self.serving(self.webhook.serve)}/", int(time.time()))
        await self.store.swap(routes.FILE, routes.encode({"bench": route}), None)

    async def data(self, path: str) -> dict:
        """Return what the model's API has about the cluster."""
        return (await self.api.get(f"/cluster/multipath/{path}")).raise_for_status().json()["data"]

    def set_switch(self, *, broken: bool) -> None:
        (faults.inflict if broken else faults.relieve)(self.san, "break", "switch-a")
        self.is_switch_broken = broken
        for node in self.nodes:
            node.expect_changes()
        self._peer_api.forget()

    async def peers_have_written(self, *, silence: int = 0) -> Totals:
        """Stop `silence` generated nodes, and wait until the others have repeated the writes of the model."""
        self._peers.stdin.write(b"%d\n" % silence)
        async with asyncio.timeout(until.keywords["seconds"]):
            return msgspec.json.decode(await self._peers.stdout.readline(), type=Totals)

    async def seated(self) -> list[str]:
        """Return the holders, the one that sends messages first."""
        return [seat.node for seat in await self.store.seats() if seat.is_held]

    async def block_free_seat(self) -> None:
        """Wait for a free seat, and take it before the model does."""
        await until(self.seated, lambda names: len(names) < HOLDERS)
        number = min({*range(HOLDERS)} - {seat.number for seat in await self.store.seats() if seat.is_held})
        async with self._store_of(f"absent{number}") as store:
            assert await store.sit(number, 3600)

    async def serving(self, serve: _Serve, tls: ssl.SSLContext | None = None) -> str:
        """Start a server, and return its HOST:PORT."""
        server = self.stack.enter_context(closing(await asyncio.start_server(serve, self.address, 0, ssl=tls)))
        return f"{self.address}:{server.sockets[0].getsockname()[1]}"

    def _store_of(self, node: str) -> EtcdStore:
        return EtcdStore.from_url(self.etcd.url(self.model.name), node=node, waits=lambda _: None)

    async def _start_peers(self, api: str) -> None:
        ports = sorted(file.read_text().strip() for file in self.model.root.glob("sys/class/fc_host/*/port_name"))
        setup = self._peer_api.setup = Setup(
            self.etcd.url(self.model.name), self.size - REAL, self.model.name, tuple(ports), api
        )
        self.generated = setup.names()
        command = sys.executable, "-m", "bench.scale.peers", msgspec.json.encode(setup)
        self._peers = await asyncio.create_subprocess_exec(*command, stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        self.stack.push_async_callback(self._peers.wait)
        self.stack.callback(self._peers.kill)
        await self.peers_have_written()

    async def _run_san(self) -> None:
        async with self.san.running():
            await asyncio.Event().wait()
