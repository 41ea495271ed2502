"""Real agents on a real etcd cluster that loses its members."""

from __future__ import annotations

import asyncio
import sys
from asyncio.subprocess import PIPE
from collections.abc import AsyncIterator, Iterator
from contextlib import AsyncExitStack, asynccontextmanager, closing
from pathlib import Path

import pytest

from pathfleet.agent.maps.collector import Collector
from pathfleet.agent.report import loop
from pathfleet.agent.report.loop import Agent
from pathfleet.errors import StoreError
from pathfleet.store.etcd.engine import EtcdStore
from pathfleet.store.etcd.url import Address
from pathfleet.system.maps.sysfs import Sysfs
from pathfleet.system.process import supervise
from pathfleet.system.services.sd_notify import Notifier
from tests.agent.node import BAD, GOOD, Node
from tests.patience import until
from tests.store import etcd_servers
from tests.store.etcd_servers import EtcdServers

pytestmark = [
    pytest.mark.system,
    pytest.mark.skipif(etcd_servers.PROGRAM is None, reason="package etcd-server is not installed"),
]

NAMES = ("n1", "n2")
#: Seconds in which a cluster finds a leader and an agent comes round to its next cycle.
PATIENCE_SECONDS = 40


@pytest.fixture(autouse=True)
def impatient(monkeypatch: pytest.MonkeyPatch) -> None:
    """Elections of etcd take time."""
    monkeypatch.setattr(supervise, "_BACK_OFF_SECONDS", (0.1,))
    monkeypatch.setattr(loop, "POLL_SECONDS", 0.2)


@pytest.fixture
def servers(tmp_path: Path) -> Iterator[EtcdServers]:
    with closing(EtcdServers(tmp_path / "etcd", 3)) as started:
        yield started


def store(servers: EtcdServers, node: str | None) -> EtcdStore:
    return EtcdStore(Address(tuple(servers.endpoints)), node=node, deadline_seconds=2)


@asynccontextmanager
async def agents(servers: EtcdServers, root: Path) -> AsyncIterator[tuple[dict[str, Node], list[asyncio.Task[None]]]]:
    nodes = {name: Node() for name in NAMES}
    async with AsyncExitStack() as stack:
        tasks = []
        for name, node in nodes.items():
            collector = Collector(node, sysfs=Sysfs(root))
            agent = Agent(store(servers, name), collector, uevents=node.uevents, notifier=Notifier(None))
            tasks.append(asyncio.create_task(agent.serve()))
        stack.push_async_callback(_ended, tasks)
        yield nodes, tasks


async def _ended(tasks: list[asyncio.Task[None]]) -> None:
    for task in tasks:
        task.cancel()
    await asyncio.gather(*tasks, return_exceptions=True)


async def until_all_say(servers: EtcdServers, word: bytes) -> None:
    def all_say(values):
        return all(word in values.get(name, {}).get("multipath", b"") for name in NAMES)

    async def values():
        async with store(servers, None) as reader:
            return await reader.all_values()

    await until(values, all_say, seconds=PATIENCE_SECONDS, ignoring=StoreError)


@pytest.mark.quick
async def test_the_log_has_changes_but_no_requests_to_etcd(servers: EtcdServers, tmp_path: Path) -> None:
    environment = {
        "PATHFLEET_STORE": f"etcd://{','.join(servers.endpoints)}/log",
        "PATHFLEET_STATE_DIRECTORY": str(tmp_path),
        "PATHFLEET_MULTIPATHD_SOCKET": str(tmp_path / "absent"),
        "PATHFLEET_NODE": "n1",
    }
    command = [sys.executable, "-m", "pathfleet", "agent", "--once"]
    agent = await asyncio.create_subprocess_exec(*command, env=environment, stdout=PIPE, stderr=PIPE)
    _, log = await asyncio.wait_for(agent.communicate(), PATIENCE_SECONDS)
    assert b"not-running" in log
    assert b"httpx" not in log


async def test_agents_survive_a_killed_leader_and_a_lost_quorum(servers: EtcdServers, tmp_path: Path) -> None:
    async with agents(servers, tmp_path) as (nodes, tasks):
        await until_all_say(servers, b"optimal")
        leader = servers.leader()
        servers.kill(leader)
        for node in nodes.values():
            node.answer = BAD
        await until_all_say(servers, b"degraded")
        other = next(member for member in servers.running)
        servers.kill(other)  # one of three is left: no quorum
        for node in nodes.values():
            node.answer = GOOD
            await node.read()
        servers.start(leader, other)
        await until_all_say(servers, b"optimal")
        assert not any(task.done() for task in tasks)
