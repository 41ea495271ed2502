"""The time from a uevent on one node to the status on another, beside that of one value through the same store."""

from __future__ import annotations

import asyncio
import itertools
import json
import os
import random
import statistics
import sys
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator
from contextlib import AsyncExitStack, aclosing, closing
from functools import partial
from pathlib import Path

import httpx2

from bench.row import Row
from bench.scale.cluster import directories
from bench.scale.network import Network
from bench.timing import Times
from pathfleet.agent.report.loop import FOLLOW_UP_SECONDS, POLL_SECONDS, SPACING_SECONDS
from pathfleet.lab.fabric import san_file
from pathfleet.lab.fabric.san import San
from pathfleet.lab.host.node import Node
from pathfleet.store import open_store
from pathfleet.system.maps.uevents import Uevent
from tests.patience import until
from tests.store import etcd_servers
from tests.store.etcd_peers import GeneratedPeers, topology
from tests.upgrade.previous import Member

_LUNS = 200
_REAL = 2
#: An even number, because each failure is followed by its repair.
_ROUNDS = 12
_KEY = "pathfleet-bench"


def rows() -> Iterator[Row]:
    if etcd_servers.PROGRAM is None or os.geteuid() != 0:
        yield Row("from a uevent to the status", skipped="needs etcd-server, and root")
        return
    network = Network()
    for engine, size in (("etcd", 16), ("SQLite", _REAL), ("etcd", 1000)):
        yield from asyncio.run(_collected(network, engine, size))


async def _collected(network: Network, engine: str, size: int) -> list[Row]:
    async with AsyncExitStack() as stack:
        cluster = _Cluster(network, stack)
        await cluster.start(engine, size)
        return [row async for row in _measured(cluster, f"{engine}, {size:,} nodes", size)]


async def _measured(cluster: _Cluster, name: str, size: int) -> AsyncIterator[Row]:
    def row(what: str, times: Times) -> Row:
        return Row(f"{name}: {what}", times.best * 1000, times.median * 1000, "ms")

    value, path = await _in_turn(cluster.one_value, partial(cluster.change_paths, 1))
    yield row("one value", value)
    yield row("one path", path)
    yield Row(f"{name}: one path over one value", (path / value).best, (path / value).median, "x")
    yield row("a path of each map", *await _in_turn(partial(cluster.change_paths, _LUNS)))
    if size == 1000:
        async with asyncio.TaskGroup() as tasks:
            repeating = tasks.create_task(cluster.repeat_reports())
            (path,) = await _in_turn(partial(cluster.change_paths, 1))
            repeating.cancel()
        yield row("one path, while all repeat their reports", path)


async def _in_turn(*contenders: Callable[[], Awaitable[float]]) -> list[Times]:
    """Return the times of each. A round starts when the agent is at rest, at any point between two timers."""
    chance, rounds = random.Random(1), []
    for _ in range(_ROUNDS):
        await asyncio.sleep(FOLLOW_UP_SECONDS)
        rounds.append([])
        for run in contenders:
            await asyncio.sleep(SPACING_SECONDS + chance.random())
            async with asyncio.timeout(60):
                rounds[-1].append(await run())
    return [Times(min(seconds), statistics.median(seconds)) for seconds in zip(*rounds, strict=True)]


class _Cluster:
    """Two real agents among generated nodes. Paths fail on the first, and the second is asked."""

    def __init__(self, network: Network, stack: AsyncExitStack) -> None:
        self._network, self._stack = network, stack
        self._disk, self._memory = map(Path, directories(stack))
        self._is_failed = False

    async def start(self, engine: str, size: int) -> None:
        enter, shape = self._stack.enter_async_context, san_file.load(topology(_REAL, _LUNS))
        url = f"sqlite://{self._disk}/cluster.db"
        if engine == "etcd":
            etcd = self._stack.enter_context(closing(etcd_servers.EtcdServers(self._disk / "etcd", 1)))
            url = f"etcd://{etcd.endpoints[0]}/bench"
            self._peers = await enter(GeneratedPeers(url, shape, size - _REAL).running())
        san = San(shape, sockets=lambda host: f"{self._memory}/{host}.socket", files=self._memory / "files")
        await enter(san.running())
        self._failing, asked = san.nodes.values()
        self._writer, self._reader = [await enter(open_store(url, node=name)) for name in san.nodes]
        await self._start_agent(self._failing, url)
        transport = httpx2.AsyncHTTPTransport(uds=await self._start_agent(asked, url))
        base = "http://agent/api2/json/cluster/multipath"
        self._api = await enter(httpx2.AsyncClient(transport=transport, base_url=base, timeout=60))
        wanted = f" optimal={_LUNS};", f" online={size};"
        await until(self._counts, lambda text: all(w in text for w in wanted), seconds=180, ignoring=httpx2.HTTPError)
        await asyncio.sleep(POLL_SECONDS)  # past the work of the start

    async def one_value(self) -> float:
        """Return the seconds until a client that follows the store has read what another one writes."""
        node, value = self._failing.name, b"%d" % time.time_ns()
        async with aclosing(self._reader.changes()) as changes:
            await anext(changes)
            await asyncio.sleep(0.2)  # etcd takes up to 0.1 s to catch up with a new watch
            began = time.monotonic()
            await self._writer.put(_KEY, value)
            async for change in changes:
                if node in change.nodes and (await self._reader.values(node)).get(_KEY) == value:
                    break
            return time.monotonic() - began

    async def change_paths(self, count: int) -> float:
        """Fail or repair a path of `count` maps. Return the seconds from the first uevent until the status has all."""
        self._is_failed = not self._is_failed
        # asking again and again would slow the agent down
        async with self._api.stream("GET", "/events") as events, aclosing(events.aiter_lines()) as lines:
            while await anext(lines) != "event: reset":
                pass
            uevents, began = self._set_paths(count), time.monotonic()
            self._network.send(uevents)
            await self._cells(lines, count)
            counts, seconds = await self._counts(), time.monotonic() - began
        assert f" degraded={count if self._is_failed else 0};" in counts, counts
        return seconds

    async def repeat_reports(self) -> None:
        """Have all generated nodes repeat their reports within one poll, again and again."""
        steps = 100
        for step in itertools.cycle(range(steps)):
            await asyncio.gather(
                self._peers.repeat(self._peers.names[step::steps]), asyncio.sleep(POLL_SECONDS / steps)
            )

    def _set_paths(self, count: int) -> list[Uevent]:
        maps, daemon = [*self._failing.kernel.maps.values()][:count], self._failing.daemon
        for map_ in maps:
            daemon.pin(map_.groups[0][0], failed=self._is_failed)
            daemon.check(map_.groups[0][0])
        action = "PATH_FAILED" if self._is_failed else "PATH_REINSTATED"
        return [Uevent("change", f"dm-{map_.minor}", action, map_.groups[0][0].dev_t) for map_ in maps]

    async def _cells(self, lines: AsyncIterator[str], count: int) -> None:
        wanted, seen = (self._failing.name, "degraded" if self._is_failed else "optimal"), set()
        while len(seen) < count:
            if await anext(lines) == "event: cell":
                change = json.loads((await anext(lines)).removeprefix("data: "))
                if (change["node"], change["cell"]["state"]) == wanted:
                    seen.add(change["wwid"])

    async def _counts(self) -> str:
        """Return the numbers of `status --one-line`."""
        return (await self._api.get("/summary")).raise_for_status().json()["data"]["performance"]

    async def _start_agent(self, node: Node, url: str) -> str:
        """Return the socket of its API."""
        own = {"PATHFLEET_STORE": url, "PATHFLEET_LOG_LEVEL": "error", "no_proxy": "*"}
        environment = os.environ | Member(node, self._memory).environment | own
        agent = await asyncio.create_subprocess_exec(sys.executable, "-m", "pathfleet", "agent", env=environment)
        self._stack.push_async_callback(agent.wait)
        self._stack.callback(agent.kill)
        return environment["PATHFLEET_API_SOCKET"]
