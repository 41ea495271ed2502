"""Agents are killed at random while a SAN fails and recovers.

At the end the matrix of every node must be true, and a client that reconnects must have missed no change. The test
uses real processes and sockets. PATHFLEET_FAULT_SECONDS is its duration (default 1).
"""

from __future__ import annotations

import asyncio
import contextlib
import json
import os
import random
import signal
import sys
import time
from collections.abc import AsyncIterator
from pathlib import Path
from typing import Any

import httpx2
import pytest

from pathfleet.core.maps import maps
from pathfleet.core.maps.health import Facts, judge
from pathfleet.core.report import report
from pathfleet.lab.fabric import san_file
from pathfleet.lab.fabric.clock import Clock
from pathfleet.lab.fabric.faults import inflict, relieve
from pathfleet.lab.fabric.san import San
from pathfleet.lab.host.node import Node
from pathfleet.lab.host.sysfs_tree import Tree
from pathfleet.lab.maps.commands import Commands
from tests.patience import until
from tests.ports import free_ports

SECONDS = float(os.environ.get("PATHFLEET_FAULT_SECONDS", "1"))
#: The agent with a shorter poll interval.
AGENT = "from pathfleet import cli; from pathfleet.agent.report import loop; loop.POLL_SECONDS = 1.0; cli.main()"
#: Only a failure takes this long, even on a busy machine.
SETTLED_SECONDS = 90
SAN = """
name = "killed"
switches = [{ name = "switch-a", fabric = "a" }, { name = "switch-b", fabric = "b" }]
arrays = [{ name = "array1" }]
hosts = [{ name = "node", count = 3, version = "0.11.1" }]
luns = [{ name = "lun", count = 6, size = "10G" }]
"""
BREAKABLE = ("switch-a", "switch-b")
API = "/api2/json/cluster/multipath"


class Host:
    """The agent of one host as a process."""

    def __init__(self, node: Node, directory: Path) -> None:
        self.node = node
        self.name = node.name
        self.socket = directory / f"{self.name}.api"
        self.settings = directory / f"{self.name}.toml"
        self.process: asyncio.subprocess.Process | None = None
        self._log = directory / f"{self.name}.log"
        (directory / self.name).mkdir()
        Tree(node.kernel, directory / f"{self.name}.sysfs").write()
        lines = {
            "node": self.name,
            "store": f"sqlite://{directory}/cluster.db",
            "state-directory": f"{directory}/{self.name}",
            "multipathd-socket": node.multipathd_socket,
            "sysfs": f"{directory}/{self.name}.sysfs",
            "api-listen": f"127.0.0.1:{free_ports(1)[0]}",
            "api-socket": str(self.socket),
        }
        self.settings.write_text("".join(f"{key} = {json.dumps(value)}\n" for key, value in lines.items()))

    async def start(self) -> None:
        with self._log.open("ab") as log:
            self.process = await asyncio.create_subprocess_exec(
                *(sys.executable, "-c", AGENT, "--config", str(self.settings), "agent"), stdout=log, stderr=log
            )

    async def kill(self) -> None:
        assert self.process is not None
        with contextlib.suppress(ProcessLookupError):
            self.process.send_signal(signal.SIGKILL)
        await self.process.wait()

    def client(self) -> httpx2.AsyncClient:
        transport = httpx2.AsyncHTTPTransport(uds=str(self.socket))
        return httpx2.AsyncClient(transport=transport, base_url="http://agent", timeout=httpx2.Timeout(5, read=20))

    async def status(self) -> dict[str, Any] | None:
        """Return the matrix of this node, or None if it does not respond."""
        try:
            async with self.client() as client:
                answer = await client.get(f"{API}/status")
            answer.raise_for_status()
        except httpx2.HTTPError:
            return None
        found: dict[str, Any] = answer.json()["data"]
        return found

    def truth(self) -> dict[str, tuple[str, int, int]]:
        """Return the current state of the host's maps."""
        reply = b"".join(Commands(self.node.daemon).answer("show maps json", uid=0))
        found = report.summarise(judge(map_, Facts()) for map_ in maps.decode(reply))
        return {wwid: (map_.state, map_.paths_active, map_.paths_total) for wwid, map_ in found.items()}


Cells = dict[tuple[str, str], dict[str, Any]]


def cells(status: dict[str, Any]) -> Cells:
    """Return the cells of a matrix without their ages."""
    return {
        (lun["wwid"], node): {key: value for key, value in cell.items() if key != "age"}
        for lun in status["luns"]
        for node, cell in lun["nodes"].items()
    }


class Listener:
    """A client that keeps its own matrix from one node's events, and connects again when the node was killed.

    Each change names what was there before: were one missed, that would not be what the listener has.
    """

    def __init__(self, host: Host) -> None:
        self._host = host
        self.cells: Cells = {}
        self.last = ""
        self.changes = 0
        self.connections = 0
        self.reconnects = True

    async def listen(self) -> None:
        while self.reconnects:
            with contextlib.suppress(httpx2.HTTPError):
                async with self._host.client() as client:
                    if not self.last:
                        await self._read_all(client)
                    await self._follow(client)
            await asyncio.sleep(0.1)

    async def _read_all(self, client: httpx2.AsyncClient) -> None:
        answer = await client.get(f"{API}/status")
        answer.raise_for_status()
        data = answer.json()["data"]
        self.cells, self.last = cells(data), data["event"]

    async def _follow(self, client: httpx2.AsyncClient) -> None:
        async with client.stream("GET", f"{API}/events", headers={"Last-Event-ID": self.last}) as stream:
            stream.raise_for_status()
            self.connections += 1
            event: dict[str, str] = {}
            async for line in stream.aiter_lines():
                if event.get("event") == "reset":
                    self.last = ""
                    return
                if not line and "id" in event:
                    self._take(event)
                if not line:
                    event = {}
                elif not line.startswith(":"):
                    name, _, value = line.partition(": ")
                    event[name] = value

    def _take(self, event: dict[str, str]) -> None:
        if event["event"] == "cell":
            change = json.loads(event["data"])
            place = (change["wwid"], change["node"])
            had = self.cells.get(place)
            assert change["before"] == (had["state"] if had else None), f"missed a change before {change}"
            self.changes += 1
            if change["cell"] is None:
                self.cells.pop(place)
            else:
                self.cells[place] = change["cell"]
        self.last = event["id"]


@pytest.fixture
async def hosts(tmp_path: Path) -> AsyncIterator[tuple[San, list[Host]]]:
    san = San(
        san_file.load(SAN),
        sockets=lambda host: str(tmp_path / f"{host}.socket"),
        files=tmp_path / "etc",
        clock=Clock(speed=10),
    )
    for name in san.nodes:
        (tmp_path / "etc" / name / "multipath").mkdir(parents=True, exist_ok=True)
    async with san.running():
        found = [Host(node, tmp_path) for node in san.nodes.values()]
        try:
            for host in found:
                await host.start()
            yield san, found
        finally:
            for host in found:
                await host.kill()


async def test_killed_agents_leave_a_true_matrix_and_lose_no_event(
    hosts: tuple[San, list[Host]],
) -> None:
    san, nodes = hosts
    seed = int(time.time())
    chance = random.Random(seed)
    print(f"seed {seed}")
    await all_right(nodes, SETTLED_SECONDS)
    listeners = [Listener(host) for host in nodes]
    async with asyncio.TaskGroup() as tasks:
        for listener in listeners:
            tasks.create_task(listener.listen())
        await until(lambda: all(listener.connections for listener in listeners), seconds=SETTLED_SECONDS)
        kills = await _mayhem(san, nodes, chance, time.monotonic() + SECONDS)
        took = await all_right(nodes, SETTLED_SECONDS)
        await _caught_up(nodes, listeners)
        # A listener of a killed agent may have read the whole matrix again. The repair reaches each as events.
        relieve(san, "break", "switch-a", "")
        await until(lambda: all(listener.changes for listener in listeners), seconds=SETTLED_SECONDS)
        await _caught_up(nodes, listeners)
        # Not cancel(): anyio raises InvalidStateError if data reaches a Unix socket while its reader is canceled.
        for host, listener in zip(nodes, listeners, strict=True):
            listener.reconnects = False
            await host.kill()
    print(
        f"{kills} kills; all columns right after {took:.1f} s; "
        + ", ".join(f"{each.changes} changes, {each.connections} connections" for each in listeners)
    )
    assert kills > 0
    assert all(listener.connections > 1 for listener in listeners)


async def _mayhem(san: San, nodes: list[Host], chance: random.Random, end: float) -> int:
    """Stop and start agents, and break and repair switches, until the deadline. One switch stays broken."""
    kills = 0
    broken: set[str] = set()
    while time.monotonic() < end:
        await asyncio.sleep(chance.uniform(0.05, 0.4))
        if chance.random() < 0.4:
            host = chance.choice(nodes)
            await host.kill()
            kills += 1
            await asyncio.sleep(chance.choice((0, 0, 0.5)))
            await host.start()
        else:
            switch = chance.choice(BREAKABLE)
            (relieve if switch in broken else inflict)(san, "break", switch, "")
            broken ^= {switch}
    for host in nodes:
        await host.kill()
        kills += 1
        await host.start()
    for switch in broken:
        relieve(san, "break", switch, "")
    inflict(san, "break", "switch-a", "")
    return kills


async def all_right(nodes: list[Host], seconds: float) -> float:
    """Wait until the matrix of every node is true, and return the time that it took."""
    began = time.monotonic()
    settled = began
    wrong: object = None
    while True:
        truth = {host.name: host.truth() for host in nodes}
        answers = {host.name: await host.status() for host in nodes}
        if truth != {host.name: host.truth() for host in nodes}:
            settled = time.monotonic()  # the SAN still changes, because paths return at their next check
        wrong = _wrong(truth, answers)
        if not wrong:
            return time.monotonic() - settled
        assert time.monotonic() < settled + seconds, wrong
        await asyncio.sleep(0.2)


def _wrong(truth: dict[str, dict[str, tuple[str, int, int]]], answers: dict[str, dict[str, Any] | None]) -> object:
    for answering, status in answers.items():
        if status is None:
            return f"{answering} does not answer"
        found: dict[str, dict[str, tuple[str, int, int]]] = {name: {} for name in truth}
        for (wwid, node), cell in cells(status).items():
            found[node][wwid] = (cell["state"], cell["paths-active"], cell["paths-total"])
        if found != truth:
            return answering, found, truth
    return None


async def _caught_up(nodes: list[Host], listeners: list[Listener]) -> None:
    for host, listener in zip(nodes, listeners, strict=True):
        await until(
            host.status,
            lambda status, its=listener: status and its.cells == cells(status) and its.connections >= 2,
            seconds=SETTLED_SECONDS,
        )
