"""A simulated cluster whose nodes send alerts to a real mail server and a real webhook, in simulated time.

The nodes share one reading of the store. Everything else is real: the store engine, the decisions, and the deliveries.
"""

from __future__ import annotations

import asyncio
import json
import time
import warnings
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass, field
from importlib import import_module
from pathlib import Path
from sqlite3 import Connection
from typing import Any

from aiosmtpd.smtp import SMTP, Envelope

from pathfleet.cluster.alerts.store_failure import Elsewhere
from pathfleet.cluster.view.live import Live
from pathfleet.core.alerts import routes
from pathfleet.core.alerts.record import Message
from pathfleet.core.alerts.routes import Route
from pathfleet.errors import StoreUnavailable
from pathfleet.lab.fabric import san_file
from pathfleet.store.sqlite import tables
from pathfleet.store.sqlite.engine import SQLiteStore
from pathfleet.system.alerts.deliver import Letter, NotDelivered
from pathfleet.system.alerts.delivery_process import delivered
from tests.cluster.senders import Alerts
from tests.core.fabric.san import Fault, San
from tests.truth.timelapse import beside

_SAN = san_file.load("""
name = "sixteen"
switches = [{ name = "switch-a", fabric = "a" }, { name = "switch-b", fabric = "b" }]
arrays = [{ name = "array", controllers = 2, ports = 2 }]
hosts = [{ name = "node", count = 16 }]
luns = [{ name = "lun", count = 4, size = "1G" }]
""")
#: Longer than the interval of the simulation.
_ONLINE_SECONDS = 400.0


class Killed(BaseException):
    """The node was killed."""


class NodeStore(SQLiteStore):
    """The store of a node, which can be killed at any use of it."""

    nerves: Nerves

    async def _read(self, work: Any) -> Any:
        self.nerves.use()
        return await super()._read(work)

    async def _write(self, work: Any, *, kept: bool = True) -> Any:
        self.nerves.use()
        return await super()._write(work, kept=kept)


@dataclass
class Nerves:
    """What a node notices: `uses_left` until it is killed, and whether the store is lost."""

    cluster: Cluster
    uses_left: int | None = None
    is_dead: bool = False

    def use(self, *, store: bool = True) -> None:
        """Count a use of the store or of the network."""
        if self.uses_left is not None:
            self.uses_left -= 1
            self.is_dead = self.is_dead or self.uses_left < 0
        if self.is_dead:
            raise Killed
        if store and self.cluster.is_store_lost:
            raise StoreUnavailable("the cluster store has no quorum")


@dataclass
class Node:
    """One node."""

    store: NodeStore
    alerts: Alerts
    nerves: Nerves


@dataclass
class Cluster:
    """The cluster. `mails` and `hooks` have the id and title of each accepted message."""

    directory: Path
    nodes: dict[str, Node] = field(default_factory=dict)
    mails: list[tuple[str, str]] = field(default_factory=list)
    hooks: list[tuple[str, str]] = field(default_factory=list)
    is_store_lost: bool = False
    is_mail_down: bool = False
    is_broken: bool = False
    live: Live = field(init=False)
    observer: SQLiteStore = field(init=False)
    _latest: object = None

    async def handle_DATA(self, _: object, __: object, envelope: Envelope) -> str:  # noqa: N802 - aiosmtpd's name
        """Take a mail, as the server calls it."""
        if self.is_mail_down:
            return "451 try again later"
        from email import message_from_bytes, policy

        assert isinstance(envelope.content, bytes)
        mail = message_from_bytes(envelope.content, policy=policy.default)
        self.mails.append((str(mail["message-id"]), str(mail["subject"]).lstrip()))  # it can be folded at its start
        return "250 OK"

    async def hook(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        """Take a request of the webhook."""
        head = await reader.readuntil(b"\r\n\r\n")
        length = next(
            int(line.split(b":")[1]) for line in head.splitlines() if line.lower().startswith(b"content-len")
        )
        body = json.loads(await reader.readexactly(length))
        self.hooks.append((body["id"], body["title"]))
        writer.write(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\nConnection: close\r\n\r\n")
        await writer.drain()
        writer.close()

    async def boot(self, name: str) -> None:
        """Start a node."""
        nerves = Nerves(self)
        store = NodeStore(self.directory / "cluster.db", node=name, online_seconds=_ONLINE_SECONDS)
        store.nerves = nerves

        async def send(route: Route, message: Message | None) -> None:
            nerves.use(store=False)
            error = await beside(lambda: delivered(Letter(route.url, message)))
            nerves.use(store=False)
            if error:
                raise NotDelivered(error)

        async def ask() -> Elsewhere:
            others = (node for other, node in self.nodes.items() if other != name and not node.nerves.is_dead)
            return Elsewhere.of(
                [Elsewhere(not self.is_store_lost, each.alerts.store_failure.accepted) for each in others]
            )

        if earlier := self.nodes.get(name):
            await earlier.store.__aexit__(None, None, None)
        await store.__aenter__()
        (self.directory / name).mkdir(exist_ok=True)
        self.nodes[name] = Node(
            store, Alerts(store, self.live, send, ask=ask, directory=self.directory / name), nerves
        )

    async def pass_time(self, seconds: float, *, step: float) -> None:
        """Publish the reports of all nodes, and send alerts."""
        end = time.monotonic() + seconds
        while time.monotonic() < end:
            await asyncio.sleep(step)
            self.live.heartbeat(StoreUnavailable("no quorum") if self.is_store_lost else None)
            if not self.is_store_lost:
                await self._publish()
                await self._look()
            for node in list(self.nodes.values()):
                if not node.nerves.is_dead:
                    try:
                        await node.alerts.step()
                    except Killed:
                        continue

    async def _look(self) -> None:
        """Read the store. Nodes read its files again only if one has changed, as with `Live.run`."""
        before = self.live.file_changes
        await self.live.read()
        latest = "SELECT max(revision) FROM file"
        changed, self._latest = self._latest, await self.observer._read(lambda store: store.execute(latest).fetchone())
        self.live.file_changes = before + (changed != self._latest)

    async def _publish(self) -> None:
        now = int(time.time())
        alive = [name for name, node in self.nodes.items() if not node.nerves.is_dead]

        def write(connection: Connection) -> None:
            for name in alive:
                tables.alive(connection, name, _ONLINE_SECONDS)
                for key, value in _VALUES[self.is_broken][name].items():
                    tables.put(connection, name, key, value.replace(b'"time":0}', b'"time":%d}' % now))

        await self.observer._write(write, kept=False)


_VALUES = {
    is_broken: {
        host.name: San(_SAN, [Fault("break", "switch-a")] * is_broken).values(host.name, 0) for host in _SAN.hosts
    }
    for is_broken in (False, True)
}


@asynccontextmanager
async def cluster(directory: Path) -> AsyncIterator[Cluster]:
    """Run a healthy cluster with two routes: mail and a webhook."""
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")  # it imports a deprecated module if Python still has it
        import_module("apprise.plugins.email.base")
    found = Cluster(directory)
    mail = await asyncio.get_running_loop().create_server(lambda: SMTP(found), "127.0.0.1", 0)
    hook = await asyncio.start_server(found.hook, "127.0.0.1", 0)
    ports = [server.sockets[0].getsockname()[1] for server in (mail, hook)]
    async with SQLiteStore(
        directory / "cluster.db", node="observer", online_seconds=_ONLINE_SECONDS
    ) as found.observer:
        urls = f"mailto://127.0.0.1:{ports[0]}?from=a@example.com&to=b@example.com", f"json://127.0.0.1:{ports[1]}"
        chosen = {name: Route(url) for name, url in zip(("mail", "hook"), urls, strict=True)}
        await found.observer.swap(routes.FILE, routes.encode(chosen), None)
        found.live = Live(found.observer)
        for host in _SAN.hosts:
            await found.boot(host.name)
        await found.pass_time(60, step=30)
        yield found
        for node in found.nodes.values():
            await node.store.__aexit__(None, None, None)
    for server in (mail, hook):
        server.close()
        await server.wait_closed()
