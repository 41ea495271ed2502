from __future__ import annotations

import asyncio
import json
import time
from collections.abc import AsyncIterator, Mapping
from contextlib import asynccontextmanager, suppress
from functools import partial
from pathlib import Path

import pytest

from pathfleet.cluster.view import live
from pathfleet.cluster.view.live import Live
from pathfleet.core.matrix import column
from pathfleet.core.matrix.column import Published
from pathfleet.core.matrix.matrix import Document, State
from pathfleet.core.report import report
from pathfleet.core.report.report import MapReport
from pathfleet.core.wire import wire
from pathfleet.errors import StoreError
from pathfleet.store import ONLINE_SECONDS, Change, Store
from pathfleet.store.sqlite.engine import SQLiteStore
from tests import patience
from tests.cluster.reports import FAILED, OPTIMAL, WWID
from tests.fakes import Memory, MemoryStore, add_route
from tests.truth.timelapse import in_simulated_time

STORAGE_CFG = f"multipath: san\n\nlvm: vg1\n\tvgname vg1\n\tbase san:{WWID}\n\tshared 1\n"
DEADLINE = 10.0
until = partial(patience.until, seconds=DEADLINE)


class Clock:
    def __init__(self) -> None:
        self.now = 1_751_546_766.5

    def __call__(self) -> float:
        return self.now


class CountingStore(MemoryStore):
    """A store that records which nodes were read."""

    def __init__(self, node: str | None, memory: Memory) -> None:
        super().__init__(node, memory)
        self.read_nodes: list[str] = []

    async def values(self, node: str) -> dict[str, bytes]:
        self.read_nodes.append(node)
        return await super().values(node)


@pytest.fixture
def clock() -> Clock:
    return Clock()


@pytest.fixture
def memory() -> Memory:
    return Memory()


def value(clock: Clock, maps: Mapping[str, MapReport] = OPTIMAL) -> bytes:
    return report.plain(maps, int(clock.now))


def info(clock: Clock) -> bytes:
    """The information of a node with a running multipathd."""
    return wire.stamp({"multipathd": "running", "start": 0, "versions": {}}, int(clock.now))


def packed(clock: Clock, state: str) -> dict[str, bytes]:
    contents = report.contents({f"{number:x}": MapReport(state, 4, 4) for number in range(99)}, limit=300)
    return {key: wire.stamp(content, int(clock.now)) for key, content in contents.items()}


async def member(memory: Memory, name: str) -> MemoryStore:
    store = await MemoryStore(name, memory).__aenter__()
    await store.alive()
    return store


@asynccontextmanager
async def following(it: Live) -> AsyncIterator[Live]:
    task = asyncio.create_task(it.run())
    await until(lambda: it.ready)
    try:
        yield it
    finally:
        task.cancel()
        with suppress(asyncio.CancelledError):
            await task


def state(it: Live, node: str, wwid: str = WWID) -> State | None:
    lun = it.lun(wwid)
    return lun.nodes[node].state if lun and node in lun.nodes else None


async def shown(store: Store, clock: Clock) -> Document:
    """Return the matrix of a command, which reads the store once."""
    return (await live.look(store, wall_clock=clock)).document()


def reason(it: Live, node: str) -> str:
    lun = it.lun(WWID)
    assert lun is not None
    return lun.nodes[node].reason


async def test_a_followed_matrix_equals_one_that_is_read_once(memory: Memory, clock: Clock) -> None:
    for name in ("b", "a"):
        store = await member(memory, name)
        await store.put("multipath", value(clock))
    await store.swap("storage.cfg", STORAGE_CFG.encode(), None)
    await (await member(memory, "c")).put("pathfleet", info(clock))
    it = Live(store, wall_clock=clock)
    assert (it.ready, it.document().luns) == (False, [])
    assert "has not been read yet" in it.document().warnings[0]
    async with following(it):
        found = it.document()
        assert found == await shown(store, clock)
        assert [(node.node, node.online) for node in found.nodes] == [("a", True), ("b", True), ("c", True)]
        assert {name: cell.state for name, cell in found.luns[0].nodes.items()} == {
            "a": "optimal", "b": "optimal", "c": "missing"
        }  # fmt: skip


async def test_it_follows_a_node_and_reads_only_that_one(memory: Memory, clock: Clock) -> None:
    a, _ = await member(memory, "a"), await member(memory, "b")
    watcher = CountingStore(None, memory)
    async with watcher, following(Live(watcher, wall_clock=clock)) as it:
        assert watcher.read_nodes == []
        await a.put("multipath", value(clock))
        await until(lambda: state(it, "a") == State.OPTIMAL)
        start = it.journal.latest
        await a.put("multipath", value(clock, FAILED))
        await until(lambda: state(it, "a") == State.FAILED)
        assert set(watcher.read_nodes) == {"a"}
        assert [event.change.kind for event in it.journal.since(start) or ()] == ["lun", "cell"]
        await a.clear("multipath")
        await until(lambda: it.lun(WWID) is None)


async def test_the_first_reading_makes_no_events(memory: Memory, clock: Clock) -> None:
    a = await member(memory, "a")
    await a.put("multipath", value(clock))
    it = Live(a, wall_clock=clock)
    before = it.journal.latest
    async with following(it):
        assert it.journal.since(before) is None
        assert it.journal.since(it.journal.latest) == []


class TestStorageCfg:
    async def test_decides_whether_a_lun_is_missing(self, memory: Memory, clock: Clock) -> None:
        a = await member(memory, "a")
        await a.put("pathfleet", info(clock))
        async with following(Live(a, wall_clock=clock)) as it:
            revision = await a.swap("storage.cfg", STORAGE_CFG.encode(), None)
            await until(lambda: state(it, "a") == State.MISSING)
            await a.swap("storage.cfg", None, revision)
            await until(lambda: it.lun(WWID) is None)

    async def test_that_is_invalid_only_affects_the_expectations(self, memory: Memory, clock: Clock) -> None:
        a = await member(memory, "a")
        await a.put("multipath", value(clock))
        await a.swap("storage.cfg", b"\xff\x00garbage\n\tnonsense\n", None)
        async with following(Live(a, wall_clock=clock)) as it:
            assert state(it, "a") == State.OPTIMAL
            assert "storage.cfg, line 1" in it.document().warnings[0]
        assert (await shown(a, clock)).warnings == it.document().warnings


async def test_a_lun_is_expected_on_the_nodes_in_multipath_cfg(memory: Memory, clock: Clock) -> None:
    a = await member(memory, "a")
    await a.put("pathfleet", info(clock))
    async with following(Live(a, wall_clock=clock)) as it:
        await a.swap("multipath.cfg", f"wwid: {WWID}\n\tnodes a\n\tpaths-expected 4\n".encode(), None)
        await until(lambda: state(it, "a") == State.MISSING)
        assert reason(it, "a").startswith("expected by `nodes` in multipath.cfg")
        await a.put("multipath", value(clock))
        await until(lambda: state(it, "a") == State.DEGRADED)
        found = it.document()
        assert found == await shown(a, clock)
        assert found.luns[0].nodes["a"].flags == ("below-expected",)


class TestAReportThatIsBeingWritten:
    async def test_leaves_the_last_one_until_it_is_complete(
        self, memory: Memory, clock: Clock, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        monkeypatch.setattr(live, "_WRITTEN_SECONDS", 0.05)
        a = await member(memory, "a")
        for key, each in packed(clock, "optimal").items():
            await a.put(key, each)
        watcher = CountingStore(None, memory)
        async with watcher, following(Live(watcher, wall_clock=clock)) as it:
            start = it.journal.latest
            first, *others = sorted(packed(clock, "degraded").items())
            await a.put(*first)
            await until(lambda: watcher.read_nodes)
            assert state(it, "a", "1") == State.OPTIMAL
            for key, each in others:
                memory.values["a"][key] = each  # without a change: only the second reading can find it
            await until(lambda: state(it, "a", "1") == State.DEGRADED)
            events = it.journal.since(start)
            assert events is not None
            assert b"unknown" not in b"".join(event.data for event in events)

    async def test_makes_the_maps_unknown_if_it_stays_incomplete(
        self, memory: Memory, clock: Clock, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        monkeypatch.setattr(live, "_WRITTEN_SECONDS", 0.01)
        a = await member(memory, "a")
        for key, each in packed(clock, "optimal").items():
            await a.put(key, each)
        await a.clear("multipath.1")
        async with following(Live(a, wall_clock=clock)) as it:
            assert "being written" in (it.columns["a"].doubt or "")

    async def test_is_read_twice(self, memory: Memory, clock: Clock, monkeypatch: pytest.MonkeyPatch) -> None:
        monkeypatch.setattr(live, "_WRITTEN_SECONDS", 0.05)
        a = await member(memory, "a")
        whole = packed(clock, "optimal")
        memory.values["a"] = {**whole, "multipath.1": packed(clock, "degraded")["multipath.1"]}
        looking = asyncio.create_task(shown(a, clock))
        await asyncio.sleep(0)
        memory.values["a"] = whole
        found = await looking
        assert {lun.cluster_state for lun in found.luns} == {State.OPTIMAL}


class TestTime:
    async def test_makes_a_report_stale_with_an_event(
        self, memory: Memory, clock: Clock, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        monkeypatch.setattr(live, "_MEMBERS_SECONDS", 0.01)
        a = await member(memory, "a")
        await add_route(a)
        await a.put("multipath", value(clock))
        async with following(Live(a, wall_clock=clock)) as it:
            start = it.journal.latest
            clock.now += wire.STALE
            await asyncio.sleep(0.03)
            assert it.journal.latest == start
            clock.now += 1
            assert await it.journal.wait(start, DEADLINE)
            assert state(it, "a") == State.UNKNOWN

    async def test_shows_nodes_that_went_offline(
        self, memory: Memory, clock: Clock, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        monkeypatch.setattr(live, "_MEMBERS_SECONDS", 0.01)
        a = await member(memory, "a")
        await a.put("multipath", value(clock))
        async with MemoryStore(None, memory) as watcher, following(Live(watcher, wall_clock=clock)) as it:
            memory.seen["a"] -= 100
            await until(lambda: it.columns["a"].online is False)
            assert reason(it, "a").startswith("the node is offline, or its agent does not run; last reported")
            await member(memory, "b")
            await until(lambda: "b" in it.columns)
            del memory.seen["a"], memory.values["a"]
            await until(lambda: "a" in it.columns and it.columns["a"].online is False)
            await a.clear("multipath")
            memory.stir(Change(nodes=frozenset({"a"})))
            await until(lambda: "a" not in it.columns)
            assert [node.node for node in it.document().nodes] == ["b"]

    async def test_shows_a_new_node_with_its_first_report(
        self, memory: Memory, clock: Clock, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        monkeypatch.setattr(live, "_MEMBERS_SECONDS", 3600)
        async with following(Live(await member(memory, "a"), wall_clock=clock)) as it:
            b = await member(memory, "b")
            await b.put("multipath", value(clock))
            await until(lambda: state(it, "b") == State.OPTIMAL)


class TestANodeThatIsForgotten:
    async def test_disappears_from_the_matrix_with_an_event(
        self, memory: Memory, clock: Clock, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        monkeypatch.setattr(live, "_MEMBERS_SECONDS", 0.01)
        a, b = await member(memory, "a"), await member(memory, "b")
        for each in (a, b):
            await each.put("multipath", value(clock))
        memory.seen["b"] -= 100
        async with following(Live(a, wall_clock=clock)) as it:
            assert it.columns["b"].online is False
            start = it.journal.latest
            await a.forget("b")
            await until(lambda: "b" not in it.columns)
            assert [*it.document().luns[0].nodes] == ["a"]
            assert it.document() == await shown(a, clock)
            told = [json.loads(event.data) for event in it.journal.since(start) or () if event.change.kind == "node"]
            assert (told[-1]["node"], told[-1]["head"]) == ("b", None)
            await b.alive()
            await b.put("multipath", value(clock))
            await until(lambda: state(it, "b") == State.OPTIMAL)
            assert it.columns["b"].online is True

    async def test_disappears_even_if_it_never_published_a_value(
        self, tmp_path: Path, clock: Clock, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        monkeypatch.setattr(live, "_MEMBERS_SECONDS", 0.01)
        file = tmp_path / "cluster.db"
        async with SQLiteStore(file, node="a") as a, SQLiteStore(file, node="b", online_seconds=0.05) as b:
            await a.alive()
            async with following(Live(b, wall_clock=clock)) as it:
                async with asyncio.timeout(DEADLINE):
                    while it.columns["a"].online is not False:
                        await b.alive()  # without any heartbeat, a silent node proves nothing
                await b.forget("a")
                await until(lambda: "a" not in it.columns)


class TestAStoreInTrouble:
    async def test_is_reported_until_everything_was_read_again(
        self, memory: Memory, clock: Clock, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        monkeypatch.setattr(live, "_MEMBERS_SECONDS", 0.01)
        a = await member(memory, "a")
        await a.put("multipath", value(clock))
        it = Live(a, wall_clock=clock)
        async with following(it):
            start = it.journal.latest
        memory.lost = True
        for _ in range(2):
            with pytest.raises(StoreError, match="store memory: unavailable"):
                await it.run()
            (warning,) = it.document().warnings
            assert "the cluster store has failed since 2025-07-03" in warning
            assert "store memory: unavailable" in warning
        assert state(it, "a") == State.OPTIMAL
        memory.regain()
        async with following(it):
            await until(lambda: it.trouble is None)
            assert it.document().warnings == ()
        told = [event for event in it.journal.since(start) or () if event.change.kind == "warnings"]
        assert [json.loads(event.data)["warnings"] for event in told] == [[warning], []]

    async def test_ends_the_following(self, memory: Memory, clock: Clock, monkeypatch: pytest.MonkeyPatch) -> None:
        monkeypatch.setattr(live, "_MEMBERS_SECONDS", 0.01)
        a = await member(memory, "a")
        it = Live(a, wall_clock=clock)
        running = asyncio.create_task(it.run())
        await until(lambda: it.ready)
        memory.lost = True
        async with asyncio.timeout(DEADLINE):
            with pytest.raises(StoreError, match="store memory: unavailable"):
                await running

    async def test_makes_all_nodes_unknown_after_a_while(self, memory: Memory, clock: Clock) -> None:
        a = await member(memory, "a")
        await a.put("multipath", value(clock))
        it = Live(a, wall_clock=clock)
        async with following(it):
            pass
        memory.lost = True
        clock.now += wire.STALE + 1
        assert it.document().luns[0].cluster_state is State.UNKNOWN
        assert it.columns["a"].doubt

    async def test_makes_this_nodes_report_out_of_date(self, memory: Memory, clock: Clock) -> None:
        a = await member(memory, "a")
        await a.put("multipath", value(clock))
        passed = Clock()
        it = Live(a, clock=passed, wall_clock=clock)
        async with following(it):
            pass
        memory.lost = True
        with pytest.raises(StoreError):
            await it.run()
        passed.now += ONLINE_SECONDS + 1
        assert state(it, "a") == State.UNKNOWN
        assert it.columns["a"].online
        memory.regain()
        async with following(it):
            await until(lambda: state(it, "a") == State.OPTIMAL)

    async def test_that_is_closed_is_an_error(self, memory: Memory, clock: Clock) -> None:
        a = await member(memory, "a")
        it = Live(a, wall_clock=clock)
        running = asyncio.create_task(it.run())
        await until(lambda: it.ready)
        await a.__aexit__(None, None, None)
        async with asyncio.timeout(DEADLINE):
            with pytest.raises(StoreError, match="closed"):
                await running

    async def test_that_cannot_be_read_is_an_error(self, memory: Memory, clock: Clock) -> None:
        a = await member(memory, "a")
        memory.lost = True
        with pytest.raises(StoreError):
            await shown(a, clock)


class TestAnInvalidValue:
    async def test_affects_only_its_node(self, memory: Memory, clock: Clock) -> None:
        a, b = await member(memory, "a"), await member(memory, "b")
        await b.put("multipath", value(clock))
        async with following(Live(a, wall_clock=clock)) as it:
            await a.put("multipath", b"garbage")
            await until(lambda: it.columns["a"].doubt)
            assert state(it, "b") == State.OPTIMAL

    async def test_that_triggers_a_defect_affects_only_its_node(
        self, memory: Memory, clock: Clock, monkeypatch: pytest.MonkeyPatch
    ) -> None:
        read = column.read

        def defective(values: Mapping[str, bytes], before: Published | None = None) -> Published:
            if values.get("multipath") == b"x":
                raise OverflowError("an unexpected error")
            return read(values, before)

        monkeypatch.setattr(column, "read", defective)
        a, b = await member(memory, "a"), await member(memory, "b")
        await b.put("multipath", value(clock))
        async with following(Live(a, wall_clock=clock)) as it:
            await a.put("multipath", b"x")
            await until(lambda: "an unexpected error" in (it.columns["a"].doubt or ""))
            assert state(it, "b") == State.OPTIMAL
            await a.put("multipath", value(clock))
            await until(lambda: state(it, "a") == State.OPTIMAL)


async def test_a_node_shows_what_another_one_writes_to_a_real_store(tmp_path: Path) -> None:
    file = tmp_path / "cluster.db"
    clock = Clock()
    async with SQLiteStore(file, node="a") as a, SQLiteStore(file, node="b") as b:
        await a.alive()
        await a.put("multipath", value(clock))
        async with following(Live(b, wall_clock=clock)) as it:
            assert state(it, "a") == State.OPTIMAL
            await a.put("multipath", value(clock, FAILED))
            await until(lambda: state(it, "a") == State.FAILED)
            await a.swap("storage.cfg", STORAGE_CFG.encode(), None)
            await until(lambda: [lun.storages for lun in it.document().luns] == [("vg1",)])
            await b.alive()
            await until(lambda: state(it, "b") == State.UNKNOWN)
            await b.put("pathfleet", info(clock))
            await until(lambda: state(it, "b") == State.MISSING)
        assert it.document().luns == (await shown(b, clock)).luns


@in_simulated_time
async def test_a_quiet_view_notices_a_stale_report_while_the_store_sends_nothing(memory: Memory) -> None:
    store = await member(memory, "a")
    await store.put(report.KEY, report.plain(OPTIMAL, int(time.time()) - wire.STALE + 2))
    it = await live.look(store, wall_clock=time.time)
    assert [problem.code for problem in it.document().problems] == ["no-notification-target"]
    seen = it.journal.latest

    with suppress(TimeoutError):
        await asyncio.wait_for(it.keep_judging(), 7)

    codes = [problem.code for problem in it.journal.since(seen)[-1].change.problems]
    assert codes == ["report-stale", "no-notification-target"]
