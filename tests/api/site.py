"""The API of a node for tests, with real sockets and TLS and a cluster in memory."""

from __future__ import annotations

import asyncio
import contextlib
import ssl
import tempfile
import time
from collections.abc import AsyncIterator, Callable, Collection, Iterable, Mapping
from contextlib import AsyncExitStack, asynccontextmanager
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any

import httpx2

from pathfleet.api.client.forward import Peers
from pathfleet.api.server.operation import Operation
from pathfleet.api.server.server import Server
from pathfleet.api.server.service import Service
from pathfleet.cluster.store.tokens import Access, Role, digest, secret_for
from pathfleet.cluster.view.live import Live
from pathfleet.core.alerts.record import Message
from pathfleet.core.alerts.routes import Route
from pathfleet.core.config.node_setup import Effective
from pathfleet.core.facts.node_facts import Disk, NodeFacts
from pathfleet.core.maps import maps
from pathfleet.core.maps.health import Facts, judge
from pathfleet.core.maps.listing import Answer, answer_of
from pathfleet.core.maps.maps import Daemon
from pathfleet.core.report import node
from pathfleet.core.report.node import NodeInfo, Versions
from pathfleet.core.report.node_luns import ExpectedLun
from pathfleet.core.wire import wire
from pathfleet.errors import NotRunning
from pathfleet.features.history.agent.days import DayKeeper
from pathfleet.features.history.agent.recorder import Recorder
from pathfleet.features.history.api.other_nodes import PeerDays
from pathfleet.features.history.service import HistoryService
from pathfleet.features.load.agent.port_recorder import IoRecorder
from pathfleet.features.load.service import LoadService
from pathfleet.features.lookup.api import lun_below
from pathfleet.routes import OPERATIONS
from pathfleet.settings import Endpoint, Settings
from pathfleet.system.alerts.deliver import NotDelivered
from pathfleet.system.process.supervise import for_ever
from pathfleet.system.services.executor import Executor
from tests.cluster.senders import Alerts
from tests.fakes import Memory, MemoryStore
from tests.patience import until
from tests.replies import Fields, group, map_, path, reply

LUN1 = "3600a098038314c6c6e3f4b6f4c6c5a30"
LUN2 = "3600a098038314c6c6e3f4b6f4c6c5a31"
BASE = "/api2/json"
#: A node's own.
SECRET = "the-node's-own"


@dataclass
class Site:
    """The shared store and the API of one node. `tokens` has a secret for each role, `client` is an auditor.

    A test can change `found`, the last maps of the node.
    """

    settings: Settings
    store: MemoryStore
    service: Service
    server: Server
    tokens: dict[Role, str]
    found: Answer
    client: httpx2.AsyncClient = field(init=False)

    @property
    def memory(self) -> Memory:
        """The store."""
        return self.store.memory

    @property
    def live(self) -> Live:
        """The matrix."""
        return self.service.live

    @property
    def endpoint(self) -> Endpoint:
        """The address of the port."""
        assert self.server.endpoint is not None
        return self.server.endpoint

    @property
    def url(self) -> str:
        """The URL for a client."""
        return f"{'https' if self.settings.api_has_tls else 'http'}://{self.endpoint}"

    def headers(self, role: Role = Role.AUDITOR) -> dict[str, str]:
        """Return the headers of a client with this role."""
        return {"Authorization": f"Bearer {self.tokens[role]}"}

    async def get(self, path: str, **headers: str) -> httpx2.Response:
        """Return the response to an auditor."""
        return await self.client.get(path, headers={k.replace("_", "-"): v for k, v in headers.items()})

    async def data(self, path: str) -> object:
        """Return the data of a response to an auditor."""
        answer = await self.get(path)
        assert answer.status_code == 200, answer.text
        return answer.json()["data"]

    @asynccontextmanager
    async def connected(self, role: Role | None = Role.AUDITOR) -> AsyncIterator[httpx2.AsyncClient]:
        """Give a client of the port, with a token or without."""
        verify: ssl.SSLContext | bool = True
        if self.settings.api_has_tls:
            certificate = self.settings.api_certificate or Path(self.settings.state_directory) / "api.crt"
            verify = ssl.create_default_context(cafile=str(certificate))
        headers = self.headers(role) if role else {}
        async with httpx2.AsyncClient(  # the check of a route's URL loads all services of Apprise in a new process
            base_url=self.url + BASE, headers=headers, verify=verify, trust_env=False, timeout=60
        ) as client:
            yield client

    @asynccontextmanager
    async def local(self) -> AsyncIterator[httpx2.AsyncClient]:
        """Give a client of the unix socket."""
        transport = httpx2.AsyncHTTPTransport(uds=str(self.settings.api_socket_file))
        async with httpx2.AsyncClient(base_url="http://local" + BASE, transport=transport) as client:
            yield client


@dataclass
class Speech:
    """The values of a node in the store."""

    report: Mapping[str, tuple[str, int, int]] = field(default_factory=dict)
    info: NodeInfo | None = None

    async def say(self, memory: Memory, name: str) -> None:
        """Write the values."""
        async with MemoryStore(name, memory) as store:
            await store.alive()
            now = int(time.time())
            maps_ = {
                wwid: {"state": state, "paths-active": active, "paths-total": total}
                for wwid, (state, active, total) in self.report.items()
            }
            if maps_:
                await store.put("multipath", wire.stamp({"maps": maps_}, now))
            info = self.info or NodeInfo("running", now, Versions("1.0", "0.9.4"))
            await store.put(node.KEY, wire.stamp(node.content(info), now))


@dataclass
class Had:
    """The LUNs that the node is expected to have."""

    luns: list[ExpectedLun]

    def expected(self) -> tuple[ExpectedLun, ...]:
        return tuple(self.luns)

    async def accept(self, wwids: Collection[str] | None) -> tuple[ExpectedLun, ...]:
        accepted = tuple(lun for lun in self.luns if wwids is None or lun.wwid in wwids)
        self.luns = [lun for lun in self.luns if lun not in accepted]
        return accepted

    async def forget_ports(self, ports: tuple[str, ...]) -> None:
        """Do nothing, because this node has no connections."""


def answer(*found: Fields, facts: Facts | None = None) -> Answer:
    """Return the response of a node with these maps."""
    facts = facts or Facts()
    verdicts = [judge(each, facts) for each in maps.decode(reply(*found))]
    return answer_of(Daemon.RUNNING, None, verdicts, facts)


async def delivered(route: Route, _: Message | None) -> None:
    """Deliver a message of an alert, unless the URL has the word `refuse`."""
    if "refuse" in route.url:
        raise NotDelivered("the service refused it")


GOOD = answer(map_(LUN1, group(path("sda"), path("sdb")), name="db"))


def info(*, api: str | None = None, certificate: str | None = None, secret: str = SECRET) -> NodeInfo:
    """Return the published value of a node."""
    hashes = {node: digest(secret_for(node, secret)) for node in ("a", "b")}
    return NodeInfo("running", 1, Versions("1.0", "0.9.4"), None, api, certificate, hashes)


@asynccontextmanager
async def site(
    speeches: Mapping[str, Speech] | None = None,
    *,
    name: str = "a",
    directory: Path | None = None,
    memory: Memory | None = None,
    found: Answer = GOOD,
    secret: str = SECRET,
    deadline_seconds: float = 5.0,
    operations: Iterable[Operation] = OPERATIONS,
    executor: Path | None = None,
    facts: NodeFacts | None = None,
    examine_seconds: float = 0.0,
    in_force: Effective | None = None,
    disks: tuple[Disk, ...] = (),
    had: Had | None = None,
    reads_maps: bool = False,
    engine: type[MemoryStore] = MemoryStore,
    **settings: Any,
) -> AsyncIterator[Site]:
    """Serve the API of node `name` on loopback and on a socket in `directory`, with additional `settings`.

    `executor` is the executor's socket, `facts` the delay and result of an examination, `in_force` the effective
    configuration, `disks` its disks, `had` the LUNs that it is expected to have. With `reads_maps`, it answers
    commands as an agent with these settings.
    """
    memory = memory or Memory()
    for speaker, speech in (speeches or {}).items():
        await speech.say(memory, speaker)
    async with AsyncExitStack() as stack:
        where = str(directory or stack.enter_context(tempfile.TemporaryDirectory()))
        chosen = {"api_listen": "127.0.0.1:0", "api_socket": f"{where}/api.sock"} | settings
        current = Settings(node=name, state_directory=where, **chosen)
        store = await stack.enter_async_context(engine(name, memory))
        await store.alive()
        live, access = Live(store), Access(store)
        peers = Peers(live, name, secret, deadline_seconds=deadline_seconds)
        this: list[Site] = []

        async def examine() -> NodeFacts:
            await asyncio.sleep(examine_seconds)
            return facts or NodeFacts(name, int(time.time()), Daemon.RUNNING)

        async def of_luns(*, brief: bool, **_hints: bool) -> tuple[Disk, ...]:
            return tuple(Disk(disk.device, disk.wwid) for disk in disks) if brief else disks

        async def effective() -> Effective:
            if in_force is None:
                raise NotRunning("no process listens")
            return in_force

        recorder = Recorder(Path(where), live, gather_seconds=0, quiet_seconds=0.01)
        hands = Executor(executor or Path(where, "no-executor"))
        alerts = Alerts(store, live, delivered)
        service = Service(
            name,
            store,
            live,
            lambda: this[0].found,
            access,
            peers,
            hands,
            examine,
            effective,
            of_luns,
            had or Had([]),
            alerts,
            read_maps=partial(asyncio.sleep, 0, found) if reads_maps else None,
            settings=current if reads_maps else None,
            features=(
                LoadService(IoRecorder(Path(where)) if reads_maps else None),
                HistoryService(recorder, DayKeeper(name, recorder, live, None, PeerDays(peers)), lun_below),
            ),
        )
        server = Server(current, service, secret, operations)
        tokens = {role: await access.add(f"{role.value}-{name}", role) for role in Role}
        this.append(Site(current, store, service, server, tokens, found))
        await stack.enter_async_context(
            running(partial(for_ever, "live", live.run), recorder.run, server.serve_socket, server.serve_network)
        )
        await until(lambda: live.ready and current.api_socket_file.exists())
        await until(lambda: server.endpoint is not None or not current.api_listen)
        if server.endpoint is not None:
            this[0].client = await stack.enter_async_context(this[0].connected())
        yield this[0]


@asynccontextmanager
async def running(*bodies: Callable[[], Any]) -> AsyncIterator[None]:
    """Run tasks until the context ends, and raise their errors then."""
    begun = [asyncio.create_task(body()) for body in bodies]
    try:
        yield
    finally:
        for task in begun:
            task.cancel()
        await asyncio.wait(begun)
        for task in begun:
            with contextlib.suppress(asyncio.CancelledError):
                task.result()
