"""Agents on stores that reject or lose values for a while."""

from __future__ import annotations

import asyncio
import sqlite3
from collections.abc import AsyncIterator, Mapping
from contextlib import AsyncExitStack, asynccontextmanager, closing
from dataclasses import dataclass
from pathlib import Path

import pytest

from pathfleet.agent.maps.collector import Collector
from pathfleet.agent.report import loop as agent_loop
from pathfleet.agent.report.loop import Agent
from pathfleet.cluster.view import live
from pathfleet.cluster.view.live import Live
from pathfleet.store import Store
from pathfleet.store.pmxcfs.engine import PmxcfsStore
from pathfleet.store.sqlite.engine import SQLiteStore
from pathfleet.system.maps.sysfs import Sysfs
from pathfleet.system.services.sd_notify import Notifier
from tests import proxmox
from tests.agent.node import Node
from tests.fakes import MemoryStore
from tests.patience import until
from tests.store.needs import require_libqb
from tests.store.pmxcfs_cluster import Pmxcfs
from tests.truth.timelapse import in_simulated_time

#: A busy machine can delay heartbeats for a second.
ONLINE_SECONDS = 2.5


@dataclass
class Member:
    """An agent with its matrix. `seen` records whether each node was ever offline."""

    agent: Agent
    live: Live
    saw_offline: bool = False

    def online(self) -> dict[str, bool | None]:
        found = {name: column.online for name, column in self.live.columns.items()}
        self.saw_offline = self.saw_offline or False in found.values()
        return found


@asynccontextmanager
async def members(root: Path, *stores: Store) -> AsyncIterator[list[Member]]:
    started = [_member(root, store) for store in stores]
    async with AsyncExitStack() as stack:
        for each in started:
            stack.push_async_callback(_ended, asyncio.create_task(each.agent.serve()))
        yield started


def _member(root: Path, store: Store) -> Member:
    def check(stored: Mapping[str, bytes]) -> None:
        agent.check(stored)

    matrix, node = Live(store, on_own=check), Node()
    agent = Agent(
        store, Collector(node, sysfs=Sysfs(root)), uevents=node.uevents, notifier=Notifier(None),
        on_store={"live": matrix.run}, on_alive=matrix.heartbeat,
    )  # fmt: skip
    return Member(agent, matrix)


async def _ended(task: asyncio.Task[None]) -> None:
    task.cancel()
    await asyncio.gather(task, return_exceptions=True)


@pytest.mark.system
async def test_a_locked_store_is_reported_once_and_makes_no_node_offline(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    monkeypatch.setattr(agent_loop, "ALIVE_SECONDS", 0.1)
    monkeypatch.setattr(agent_loop, "ALIVE_AGAIN_SECONDS", 0.1)
    monkeypatch.setattr(live, "_MEMBERS_SECONDS", 0.05)
    file = tmp_path / "cluster.db"
    stores = [SQLiteStore(file, node=name, online_seconds=ONLINE_SECONDS, deadline_seconds=0.5) for name in "ab"]
    async with members(tmp_path, *stores) as (a, b), AsyncExitStack() as stack:
        await until(lambda: a.online() == b.online() == {"a": True, "b": True})
        reader = await stack.enter_async_context(SQLiteStore(file, online_seconds=ONLINE_SECONDS))
        with closing(sqlite3.connect(file, isolation_level=None)) as other:
            other.execute("BEGIN IMMEDIATE")
            while (found := await reader.members()).nodes["a"].online is True or found.nodes["b"].online is True:
                assert a.online()["a"] is b.online()["b"] is True
            assert {member.online for member in found.nodes.values()} == {None}
            await until(lambda: any("not accepted heartbeats" in warning for warning in a.live.document().warnings))
            other.execute("ROLLBACK")
        while (found := await reader.members()).nodes["a"].online is None or found.nodes["b"].online is None:
            assert not a.saw_offline
        assert {member.online for member in found.nodes.values()} == {True}
        await until(lambda: not a.live.document().warnings)
        await until(lambda: a.online() == b.online() == {"a": True, "b": True})
        assert (a.saw_offline, b.saw_offline) == (False, False)
    assert sum("heartbeat-failed" in message for message in caplog.messages) == len(stores)


async def test_values_that_pmxcfs_lost_are_published_again(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    require_libqb()
    # after a write that failed because pmxcfs was down, the next cycle tries again
    monkeypatch.setattr(agent_loop, "POLL_SECONDS", 1.0)
    with closing(Pmxcfs(tmp_path)) as pve:
        pve.join("a")
        store, reader = (
            PmxcfsStore(pve.mount_of("a"), node=node, service=pve.service("a"), poll_seconds=0.05)
            for node in ("a", None)
        )
        async with members(tmp_path, store), reader:
            await _published(reader, b"optimal")
            pve.stop("a")
            pve.start("a")
            await _published(reader, b"optimal")


async def test_a_report_that_proxmox_ve_replaced_is_published_again(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    require_libqb()
    monkeypatch.setattr(agent_loop, "POLL_SECONDS", 600.0)
    with closing(Pmxcfs(tmp_path)) as pve:
        pve.join("a")
        store, theirs = (PmxcfsStore(pve.mount, node="a", service=pve.service("a"), poll_seconds=0.05) for _ in "ab")
        async with members(tmp_path, store), theirs:
            await _published(theirs, b"optimal")
            await theirs.put("multipath", proxmox.value(1797487200))
            await _published(theirs, b"optimal", key="pathfleet-report")


async def _published(store: Store, word: bytes, key: str = "multipath") -> None:
    await until(lambda: store.values("a"), lambda values: word in values.get(key, b""))


@pytest.mark.parametrize("is_proxmox", [False, True])
async def test_the_service_announces_its_stop_where_no_heartbeat_does(tmp_path: Path, is_proxmox: bool) -> None:
    store = MemoryStore("a")
    store.is_proxmox = is_proxmox
    member = _member(tmp_path, store)
    running = asyncio.create_task(member.agent.run())
    await until(lambda: "a" in member.live.columns and member.live.columns["a"].published.info is not None)
    await _ended(running)
    async with MemoryStore(None, store.memory) as reader:
        assert (b'"stopped":true' in (await reader.values("a"))["pathfleet"]) is is_proxmox


class HangingStore(MemoryStore):
    async def put(self, *_):
        await asyncio.Event().wait()


@in_simulated_time
async def test_an_agent_that_was_stopped_has_not_waited_for_its_store_meanwhile(tmp_path):
    async with members(tmp_path, HangingStore()) as (member,):
        await asyncio.sleep(1)
        asyncio.get_running_loop().now += 30
        assert member.agent.unpublished_seconds == pytest.approx(1, abs=0.3)
        await asyncio.sleep(12)
        assert member.agent.unpublished_seconds == pytest.approx(13, abs=0.3)
