"""Two real agents and an executor among generated peers, on a real etcd: their cost, and the failure of a switch."""

from __future__ import annotations

import asyncio
import os
import re
import subprocess
import sys
import tempfile
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from contextlib import AsyncExitStack, closing, suppress
from functools import partial
from pathlib import Path

import httpx2
from msgspec.structs import replace

from bench.row import Row
from pathfleet.core.alerts import routes
from pathfleet.core.cluster_size import HOLDERS, SMALL
from pathfleet.core.fabric import report as fabric
from pathfleet.lab import faults, san_file
from pathfleet.lab.clock import Clock
from pathfleet.lab.san import San
from pathfleet.store.etcd import EtcdStore
from tests.patience import until
from tests.store import etcd_servers
from tests.store.etcd_peers import GeneratedPeers, port_of, topology
from tests.upgrade.previous import Member

_SIZES = (16, 100, 1_000)
_LUNS = 200
_WARM_UP_SECONDS = 15
_SECONDS = 60  # one update of all values
_MIB = 1 << 20


def rows() -> Iterator[Row]:
    if etcd_servers.PROGRAM is None or os.geteuid() != 0:
        yield Row("clusters on etcd", skipped="needs etcd-server, and root for the executor")
        return
    found = asyncio.run(_measured())
    for size, of_size in found.items():
        for row in of_size.values():
            yield replace(row, what=f"{size:,} nodes: {row.what}")
    few, some, many = found.values()
    for what in ("agent, CPU", "agent, RSS", "executor, CPU", "executor, RSS"):
        yield Row(f"{what}: 1,000 nodes over 16", many[what].best / few[what].best, unit="x", at_most=1.5)
    for what, limit in (("etcd to agent and executor", 1.5), ("etcd to a holder", 12)):
        yield Row(f"{what}: 1,000 nodes over 100", many[what].best / some[what].best, unit="x", at_most=limit)


class _Meter:
    """A way to etcd that counts the bytes which etcd sends."""

    def __init__(self, endpoint: str) -> None:
        self.bytes = 0
        self._endpoint = endpoint.split(":")

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        async def copy(source: asyncio.StreamReader, target: asyncio.StreamWriter) -> None:
            with suppress(ConnectionError), closing(target):
                while piece := await source.read(_MIB):
                    self.bytes += len(piece) if target is writer else 0
                    target.write(piece)

        behind, ahead = await asyncio.open_connection(*self._endpoint)
        await asyncio.gather(copy(reader, ahead), copy(behind, writer))


class _Cluster:
    """The first of `members` holds the view. The second gets all requests, and has the executor.

    The generated peers publish and answer what the second does. The other seats are blocked, because real holders
    would share this machine.
    """

    def __init__(self, stack: AsyncExitStack, size: int) -> None:
        self.stack, self.size = stack, size
        self.directory = Path(stack.enter_context(tempfile.TemporaryDirectory(prefix="pathfleet-bench-")))
        self.etcd = stack.enter_context(closing(etcd_servers.EtcdServers(self.directory / "etcd", 1)))
        url, shape = f"etcd://{self.etcd.endpoints[0]}/bench", san_file.load(topology(2, _LUNS))
        self.url, self.store = url, EtcdStore.from_url(url, node="bench", waits=lambda _: None)
        self.peers = GeneratedPeers(url, shape, size - 2)
        self.san = San(
            shape,
            sockets=lambda host: f"{self.directory}/{host}.socket",
            files=self.directory / "files",
            clock=Clock(),
        )
        self.members = [Member(node, self.directory) for node in self.san.nodes.values()]
        self.meters: list[_Meter] = []
        self.agents: list[subprocess.Popen[bytes]] = []
        self.messages: list[bytes] = []
        self._answers: dict[str, asyncio.Task[httpx2.Response]] = {}
        self._ports: list[str] = []

    async def start(self) -> None:
        for context in (self.store, self.san.running(), self.peers.running()):
            await self.stack.enter_async_context(context)
        for number in range(1, HOLDERS) if self.size > SMALL else ():
            async with EtcdStore.from_url(self.url, node=f"absent{number}") as peer:
                await peer.sit(number, 3600)
        for member in self.members:
            meter = _Meter(self.etcd.endpoints[0])
            member.environment["PATHFLEET_STORE"] = f"etcd://{await self._serving(meter.serve)}/bench"
            if self.agents and self.size > SMALL:
                await _until(lambda: self.holds(self.members[0]))
            self.meters.append(meter)
            self.agents.append(self._process(member, "agent"))
        self.executor = self._process(member, "executor", "--directory", str(self.san.nodes[member.name].directory))
        transport = httpx2.AsyncHTTPTransport(uds=member.environment["PATHFLEET_API_SOCKET"])
        self.api = httpx2.AsyncClient(
            transport=transport, base_url="http://a/api2/json/cluster/multipath", timeout=120
        )
        await self.stack.enter_async_context(self.api)
        await _until(self._has_started)
        self.stack.callback(asyncio.create_task(self._copy(f"http://{await self._serving(self._answer)}")).cancel)
        route = routes.Route(f"json://{await self._serving(self._receive)}/", int(time.time()))
        await self.store.swap(routes.FILE, routes.encode({"bench": route}), None)

    async def _copy(self, api: str) -> None:
        while True:
            values = await self.store.values(self.members[1].name)
            self._ports = [port.name for port in fabric.decode(values[fabric.KEY]).initiators]
            await asyncio.sleep(0.1)
            if values == await self.store.values(self.members[1].name):  # else the agent is writing
                await self.peers.copy(values, api)

    async def _answer(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with closing(writer), suppress(ConnectionError, EOFError):
            if asked := re.match(r"GET /api2/json/nodes/(\w+)(\S+)", (await reader.readuntil(b"\r\n\r\n")).decode()):
                url = f"http://a/api2/json/nodes/{self.members[1].name}{asked[2]}"
                if url not in self._answers:
                    self._answers[url] = asyncio.create_task(self.api.get(url))
                response = await self._answers[url]
                body = response.content.replace(self.members[1].name.encode(), asked[1].encode())
                body = re.sub(rb'"time":\d+', b'"time":%d' % time.time(), body, count=1)
                for place, port in enumerate(self._ports):
                    body = body.replace(port.encode(), port_of(asked[1], place).encode())
                writer.write(
                    b"HTTP/1.1 %d -\r\nContent-Length: %d\r\n\r\n%s" % (response.status_code, len(body), body)
                )

    def inflict(self, fault: str, part: str) -> None:
        faults.inflict(self.san, fault, part)
        for member in self.members:
            member.tree.write()
        self._answers.clear()

    async def _has_started(self) -> bool:
        with suppress(httpx2.TransportError):
            response = await self.api.get("/history")
            return response.is_success and bool(response.json()["data"]["entries"])
        return False

    async def holds(self, member: Member) -> bool:
        return any(seat.is_held and seat.node == member.name for seat in await self.store.seats())

    async def _serving(self, serve: Callable[..., Awaitable[None]]) -> str:
        server = self.stack.enter_context(closing(await asyncio.start_server(serve, "127.0.0.1", 0)))
        return f"127.0.0.1:{server.sockets[0].getsockname()[1]}"

    async def _receive(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with closing(writer):
            length = re.search(rb"(?i)content-length: (\d+)", await reader.readuntil(b"\r\n\r\n"))
            self.messages.append(await reader.readexactly(int(length[1])))
            writer.write(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n")

    def _process(self, member: Member, *arguments: str) -> subprocess.Popen[bytes]:
        environment = {**os.environ, **member.environment, "PATHFLEET_LOG_LEVEL": "warning", "no_proxy": "*"}
        process = subprocess.Popen([sys.executable, "-m", "pathfleet", *arguments], env=environment)
        self.stack.enter_context(process)
        self.stack.callback(process.kill)
        return process


_until = partial(until, seconds=240)


async def _measured() -> dict[int, dict[str, Row]]:
    """Measure all idle clusters in the same minute, then the failures in the largest one."""

    async def of(cluster: _Cluster, *parts: Callable[[_Cluster], AsyncIterator[Row]]) -> dict[str, Row]:
        return {row.what: row for part in parts async for row in part(cluster)}

    async with AsyncExitStack() as stack:
        # all before the first starts, because this blocks the ways to etcd and multipathd
        clusters = [_Cluster(stack, size) for size in _SIZES]
        await asyncio.gather(*(cluster.start() for cluster in clusters))
        await asyncio.sleep(_WARM_UP_SECONDS)
        found = await asyncio.gather(*(of(cluster, _idle) for cluster in clusters))
        found[-1] |= await of(clusters[-1], _switch_fails, _commands, _holder_fails)
    return dict(zip(_SIZES, found, strict=True))


def _mebibytes(pid: int, field: str = "VmRSS") -> float:
    return int(re.findall(rf"{field}:\s*(\d+)", Path(f"/proc/{pid}/status").read_text("ascii"))[0]) / 1024


def _cpu_seconds(pid: int) -> float:
    """Read the process's CPU clock (clock_getcpuclockid(3)), because an idle executor takes only a few ticks."""
    return time.clock_gettime(~pid << 3 | 2)


async def _idle(cluster: _Cluster) -> AsyncIterator[Row]:
    pids = {"agent": cluster.agents[-1].pid, "executor": cluster.executor.pid, "holder": cluster.agents[0].pid}
    began, before = time.monotonic(), {name: _cpu_seconds(pid) for name, pid in pids.items()}
    for meter in cluster.meters:
        meter.bytes = 0
    await asyncio.sleep(_SECONDS)
    seconds = time.monotonic() - began
    for name, pid in pids.items():
        yield Row(f"{name}, CPU", (_cpu_seconds(pid) - before[name]) / seconds * 100, unit="% of a core")
        yield Row(f"{name}, RSS", _mebibytes(pid), unit="MiB")
    yield Row("etcd to agent and executor", cluster.meters[-1].bytes / seconds / 1000, unit="kB/s")
    yield Row("etcd to a holder", cluster.meters[0].bytes / seconds / 1000, unit="kB/s")


async def _switch_fails(cluster: _Cluster) -> AsyncIterator[Row]:
    pid, waits, causes = cluster.agents[0].pid, [], []

    async def is_one_cause() -> bool:
        asked = time.monotonic()
        causes[:] = (await cluster.api.get("/causes")).raise_for_status().json()["data"]["causes"]
        waits.append(time.monotonic() - asked)
        return [len(cause["nodes"]) for cause in causes] == [cluster.size]

    began, before = time.monotonic(), _cpu_seconds(pid)
    cluster.inflict("break", "switch-a")
    await _until(is_one_cause)
    yield Row("a switch fails, until it is the one cause", time.monotonic() - began, unit="s", at_most=10)
    yield Row("CPU time of the holder until then", _cpu_seconds(pid) - before, unit="s")
    while not cluster.messages and time.monotonic() - began < 3 * _SECONDS:
        await is_one_cause()
        await asyncio.sleep(0.5)
    yield Row("until its message arrives", time.monotonic() - began, unit="s")
    yield Row("slowest relayed response until then", max(waits), unit="s", at_most=5)
    yield Row("causes", len(causes), at_most=1)
    entries = (await cluster.api.get("/history")).json()["data"]["entries"]
    yield Row("causes in the history", len({each["cause"] for each in entries if each["kind"] == "cause"}), at_most=1)
    yield Row("holder, highest RSS until then", _mebibytes(pid, "VmHWM"), unit="MiB", at_most=500)


async def _commands(cluster: _Cluster) -> AsyncIterator[Row]:
    for command, code in {"status": 0, "causes": 1, "impact fabric:B": 2, "history": 0, "top": 0}.items():
        began = time.monotonic()
        ran = await cluster.members[1].run(*command.split())
        assert (ran.code, ran.err) == (code, ""), ran
        yield Row(f"`pathfleet {command}`", time.monotonic() - began, unit="s")
    yield Row("holder, highest RSS after these", _mebibytes(cluster.agents[0].pid, "VmHWM"), unit="MiB", at_most=500)


async def _holder_fails(cluster: _Cluster) -> AsyncIterator[Row]:
    async def is_recording() -> bool:
        return bool((await cluster.api.get("/history/after/0")).json()["data"]["is-current"])

    cluster.agents[0].kill()
    began = time.monotonic()
    await _until(is_recording)
    yield Row(
        "the holder is killed, until another node has its duties", time.monotonic() - began, unit="s", at_most=90
    )
    await asyncio.sleep(_WARM_UP_SECONDS)
    told = [message for message in cluster.messages if cluster.members[0].name.encode() + b" does not" not in message]
    assert told, "the failure of the switch sent no message"
    yield Row("messages of both holders, except about the killed one", len(told), at_most=1)
