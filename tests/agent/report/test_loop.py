from __future__ import annotations

import asyncio
import contextlib
import os
import signal
import socket
import sys
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import AbstractAsyncContextManager, asynccontextmanager
from itertools import pairwise
from pathlib import Path

import pytest

from pathfleet.agent.maps.collector import Collector
from pathfleet.agent.report import loop as agent_loop
from pathfleet.agent.report.loop import Agent
from pathfleet.cluster.view import live
from pathfleet.errors import CannotTell, StoreUnavailable
from pathfleet.store import Store
from pathfleet.store.sqlite.engine import SQLiteStore
from pathfleet.system.maps.multipathd import Multipathd
from pathfleet.system.maps.sysfs import Sysfs
from pathfleet.system.maps.uevents import Uevent
from pathfleet.system.process import supervise
from pathfleet.system.services.sd_notify import Notifier
from tests.agent.node import BAD, GOOD, WWID, Node
from tests.fakes import FakeDaemon, MemoryStore


class Supervisor:
    """Listens at a NOTIFY_SOCKET."""

    def __init__(self, bound: socket.socket) -> None:
        self.address = str(bound.getsockname())
        self.told: list[str] = []
        self._bound = bound

    async def hears(self, message: str) -> None:
        async with asyncio.timeout(30):
            while not any(message in told for told in self.told):
                received = await asyncio.get_running_loop().sock_recv(self._bound, 4096)
                self.told.append(received.decode())


@pytest.fixture
def supervisor(tmp_path: Path) -> Iterator[Supervisor]:
    with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as bound:
        bound.bind(str(tmp_path / "notify"))
        bound.setblocking(False)
        yield Supervisor(bound)


@pytest.fixture
async def node() -> Node:
    return Node()


Runner = Callable[..., AbstractAsyncContextManager[MemoryStore]]


@pytest.fixture
def running(node: Node, supervisor: Supervisor, tmp_path: Path) -> Runner:
    @asynccontextmanager
    async def run(store: MemoryStore | None = None) -> AsyncIterator[MemoryStore]:
        store = store or MemoryStore()
        agent = Agent(
            store,
            Collector(node, sysfs=Sysfs(tmp_path)),
            uevents=node.uevents,
            notifier=Notifier(supervisor.address),
        )
        task = asyncio.create_task(agent.run())
        try:
            yield store
        finally:
            task.cancel()
            with contextlib.suppress(asyncio.CancelledError):
                await task

    return run


@pytest.fixture
def impatient(monkeypatch: pytest.MonkeyPatch) -> None:
    """Retry immediately, so that tests do not wait."""
    monkeypatch.setattr(supervise, "_BACK_OFF_SECONDS", (0.01,))
    monkeypatch.setattr(agent_loop, "POLL_SECONDS", 0.05)


async def published(store: MemoryStore, text: bytes) -> None:
    async with asyncio.timeout(30):
        while text not in store.memory.values.get("a", {}).get("multipath", b""):
            await store.memory.stirred.wait()


class TestAUevent:
    async def test_wakes_the_agent(self, node: Node, running: Runner, monkeypatch: pytest.MonkeyPatch) -> None:
        monkeypatch.setattr(agent_loop, "POLL_SECONDS", 600.0)
        async with running() as store:
            await published(store, b"optimal")
            await node.read()
            await asyncio.sleep(agent_loop.SPACING_SECONDS)
            node.answer = BAD
            node.events.put_nowait(Uevent("change", "dm-0", "PATH_FAILED"))
            await published(store, b"degraded")

    async def test_causes_a_second_reading_for_the_path_checker(
        self, node: Node, running: Runner, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        monkeypatch.setattr(agent_loop, "FOLLOW_UP_SECONDS", 0.3)
        monkeypatch.setattr(agent_loop, "POLL_SECONDS", 600.0)
        async with running():
            await node.read()
            node.events.put_nowait(Uevent("change"))
            first = await node.read()
            assert await node.read() - first > 0.25
            with pytest.raises(TimeoutError):
                await asyncio.wait_for(node.readings.get(), 0.5)

    async def test_in_a_burst_causes_few_readings(
        self, node: Node, running: Runner, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        monkeypatch.setattr(agent_loop, "FOLLOW_UP_SECONDS", 60.0)
        async with running():
            times = [await node.read()]
            for _ in range(200):
                node.events.put_nowait(Uevent("change"))
                await asyncio.sleep(0.001)
            with contextlib.suppress(TimeoutError):
                while True:
                    times.append(await asyncio.wait_for(node.readings.get(), 1.5))
            assert len(times) > 1
            assert all(after - before >= agent_loop.SPACING_SECONDS for before, after in pairwise(times))

    async def test_that_comes_during_a_reading_is_not_lost(
        self, node: Node, running: Runner, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        monkeypatch.setattr(agent_loop, "POLL_SECONDS", 600.0)
        async with running() as store:
            await node.read()
            node.answer = BAD
            node.events.put_nowait(Uevent("change"))
            await published(store, b"degraded")


class TestThePoll:
    async def test_finds_changes_without_a_uevent(
        self, node: Node, running: Runner, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        monkeypatch.setattr(agent_loop, "POLL_SECONDS", 0.1)
        async with running() as store:
            await published(store, b"optimal")
            node.answer = BAD
            await published(store, b"degraded")

    async def test_is_every_ten_seconds(self) -> None:
        assert agent_loop.POLL_SECONDS == 10


async def test_the_first_report_follows_a_heartbeat_so_that_the_node_never_looks_offline(running: Runner) -> None:
    class Slow(MemoryStore):
        async def alive(self) -> None:
            await asyncio.sleep(0.1)
            await super().alive()

        async def put(self, key: str, value: bytes) -> None:
            seen.append("a" in self.memory.seen)
            await super().put(key, value)

    seen: list[bool] = []
    async with running(Slow()) as store:
        await published(store, b"optimal")
    assert set(seen) == {True}


@pytest.mark.usefixtures("impatient")
class TestTheAgentGoesOn:
    async def test_after_a_defect_in_a_reading(
        self, node: Node, running: Runner, caplog: pytest.LogCaptureFixture
    ) -> None:
        node.answer = ZeroDivisionError()
        async with running() as store:
            await node.read(times=3)
            node.answer = GOOD
            await published(store, b"optimal")
        assert any(record.exc_info and "defect" in record.message for record in caplog.records)

    async def test_while_multipathd_is_not_responding(self, node: Node, running: Runner) -> None:
        async with running() as store:
            await published(store, b"optimal")
            node.answer = CannotTell("it hangs")
            async with asyncio.timeout(30):
                while b"it hangs" not in store.memory.values["a"]["pathfleet"]:
                    await store.memory.stirred.wait()
            assert b"optimal" in store.memory.values["a"]["multipath"]

    @pytest.mark.parametrize("trouble", [OSError(1, "no netlink"), ZeroDivisionError()])
    async def test_after_an_error_of_the_uevents(
        self, node: Node, running: Runner, monkeypatch: pytest.MonkeyPatch, trouble: Exception
    ) -> None:
        monkeypatch.setattr(agent_loop, "POLL_SECONDS", 60.0)
        async with running() as store:
            await node.listening.wait()
            node.listening.clear()
            node.events.put_nowait(trouble)
            await node.listening.wait()
            node.answer = BAD
            node.events.put_nowait(Uevent("change"))
            await published(store, b"degraded")

    @pytest.mark.parametrize("trouble", [StoreUnavailable("the disk is full"), ZeroDivisionError()])
    @pytest.mark.parametrize("method", ["values", "put", "alive"])
    async def test_after_an_error_of_the_store(
        self, node: Node, running: Runner, monkeypatch: pytest.MonkeyPatch, trouble: Exception, method: str
    ) -> None:
        monkeypatch.setattr(agent_loop, "ALIVE_SECONDS", 0.01)
        store = MemoryStore()
        store.faults[method] = trouble
        async with running(store):
            await node.read(times=3)
            store.faults.clear()
            await published(store, b"optimal")
            while (await store.members()).nodes["a"].online is not True:
                await node.read()

    @pytest.mark.parametrize("trouble", [StoreUnavailable("not there yet"), ZeroDivisionError()])
    async def test_while_its_store_cannot_be_opened_and_reports_that(
        self, running: Runner, supervisor: Supervisor, trouble: Exception
    ) -> None:
        store = MemoryStore()
        store.faults["open"] = trouble
        async with running(store):
            await supervisor.hears("STATUS=failed, trying again")
            assert "READY=1" in supervisor.told
            store.faults.clear()
            await published(store, b"optimal")
            await supervisor.hears("STATUS=1 optimal")

    async def test_and_its_status_shows_start_and_end_of_an_error(
        self, node: Node, running: Runner, supervisor: Supervisor
    ) -> None:
        async with running():
            await supervisor.hears("STATUS=1 optimal")
            node.answer = ZeroDivisionError("a defect")
            await supervisor.hears("STATUS=failed, trying again: a defect")
            supervisor.told.clear()
            node.answer = GOOD
            await supervisor.hears("STATUS=1 optimal")


async def test_systemd_is_notified_of_start_and_stop(running: Runner, supervisor: Supervisor) -> None:
    async with running() as store:
        await published(store, b"optimal")
    await supervisor.hears("STOPPING=1")
    assert supervisor.told == ["READY=1", *["WATCHDOG=1"] * 3, "STATUS=1 optimal", "WATCHDOG=1", "STOPPING=1"]


async def test_two_agents_share_a_store(tmp_path: Path) -> None:
    def store(name: str | None) -> Store:
        return SQLiteStore(tmp_path / "store.db", node=name)

    async def once(name: str, text: bytes) -> bool:
        async with FakeDaemon(str(tmp_path / f"{name}.socket"), text) as daemon:
            agent = Agent(
                store(name),
                Collector(Multipathd(daemon.address), sysfs=Sysfs(tmp_path)),
                uevents=Node().uevents,
                notifier=Notifier(None),
            )
            _, published = await agent.once()
            return published

    assert all(await asyncio.gather(once("one", GOOD), once("two", BAD)))
    async with store(None) as reader:
        one, two = (await live.look(reader)).columns.values()
    assert (one.node, one.online, one.maps[WWID].state, one.doubt) == ("one", True, "optimal", None)
    assert (two.node, two.online, two.maps[WWID].state, two.doubt) == ("two", True, "degraded", None)


@pytest.mark.system
@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT])
async def test_a_signal_stops_the_process_cleanly(
    tmp_path: Path, supervisor: Supervisor, number: signal.Signals
) -> None:
    async with FakeDaemon(str(tmp_path / "socket"), GOOD) as daemon:
        process = await asyncio.create_subprocess_exec(
            sys.executable, "-m", "pathfleet", "agent",
            env={
                **os.environ,
                "NOTIFY_SOCKET": supervisor.address,
                "PATHFLEET_NODE": "n1",
                "PATHFLEET_STATE_DIRECTORY": str(tmp_path),
                "PATHFLEET_MULTIPATHD_SOCKET": daemon.address,
            },
            stderr=asyncio.subprocess.PIPE,
        )  # fmt: skip
        try:
            await supervisor.hears("STATUS=1 optimal")
            process.send_signal(number)
            _, log = await asyncio.wait_for(process.communicate(), 30)
        finally:
            if process.returncode is None:
                process.kill()
                await process.wait()
    await supervisor.hears("STOPPING=1")
    assert process.returncode == 0, log.decode()
    assert {"READY=1", "STATUS=1 optimal"} < set(supervisor.told)
    assert b"Traceback" not in log
    async with SQLiteStore(tmp_path / "cluster.db") as store:
        assert b'"state":"optimal"' in (await store.values("n1"))["multipath"]
