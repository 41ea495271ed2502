from __future__ import annotations

import asyncio
import json
from pathlib import Path

import msgspec
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from pathfleet.agent.report.publish import Publisher
from pathfleet.core.maps import maps
from pathfleet.core.maps.health import Facts, judge
from pathfleet.core.maps.maps import Daemon
from pathfleet.core.matrix import column
from pathfleet.core.matrix.column import Published
from pathfleet.core.report import report, users
from pathfleet.core.report.node import NodeInfo, Versions
from pathfleet.core.report.node_reading import NodeReading
from pathfleet.errors import StoreError, StoreUnavailable, ValueTooBig
from pathfleet.store.sqlite.engine import SQLiteStore
from tests.agent.readings import many, seen
from tests.fakes import MemoryStore
from tests.replies import group, map_, path, reply

INFO = NodeInfo("running", 0, Versions())
WWID = "3600a098038314c6c6e3f4b6f4c6c5a30"


ONE = seen(reply(map_(WWID, group(path("sda"), path("sdb")))))
WORSE = seen(reply(map_(WWID, group(path("sda"), path("sdb", "failed", "faulty")))))
NO_MAPS = seen(reply())
NOT_RUNNING = NodeReading(Daemon.NOT_RUNNING, "it is not there")
CANNOT_TELL = NodeReading(Daemon.NOT_RESPONDING, "it hangs")


class Clock:
    def __init__(self) -> None:
        self.now = 1000.0

    def __call__(self) -> float:
        return self.now


class Bench:
    """A publisher with a store and a clock. `wrote` returns its last writes to the keys of the report."""

    def __init__(self, store: MemoryStore) -> None:
        self.store = store
        self.clock = Clock()
        self.publisher = Publisher(store, clock=self.clock, wall_clock=lambda: 1751546766.9)

    async def publish(self, snapshot: NodeReading, *, after: float = 0.0) -> bool:
        self.clock.now += after
        return await self.publisher.publish(snapshot, INFO)

    def wrote(self) -> list[tuple[str, bytes | None]]:
        written = [(key, value) for key, value in self.store.writes if not key.startswith("pathfleet")]
        self.store.writes.clear()
        return written

    def wrote_keys(self) -> list[str]:
        return [key for key, _ in self.wrote()]

    def reported(self) -> dict[str, report.MapReport] | None:
        found = report.decode(self.store.memory.values.get("a", {}))
        return found.maps if found else None


@pytest.fixture(params=[False, True], ids=["clears stay", "clears return"])
async def bench(request: pytest.FixtureRequest) -> Bench:
    return Bench(await MemoryStore(clears_return=request.param).__aenter__())


class TestTheReport:
    async def test_is_written_in_the_plain_form_stamped_with_whole_seconds(self, bench: Bench) -> None:
        assert await bench.publish(ONE)
        assert bench.store.memory.values["a"]["multipath"] == (
            b'{"maps":{"%s":{"paths-active":2,"paths-total":2,"state":"optimal"}},"time":1751546766}' % WWID.encode()
        )

    async def test_is_written_immediately_when_it_changes(self, bench: Bench) -> None:
        await bench.publish(ONE)
        bench.wrote()
        await bench.publish(WORSE, after=0.3)
        assert sorted(bench.wrote_keys()) == ["multipath", "multipath-detail"]

    async def test_is_refreshed_after_a_minute(self, bench: Bench) -> None:
        await bench.publish(ONE)
        bench.wrote()
        for _ in range(5):
            await bench.publish(ONE, after=10)
        assert "multipath" not in bench.wrote_keys()
        await bench.publish(ONE, after=10)
        assert "multipath" in bench.wrote_keys()

    @pytest.mark.parametrize("gone", [NO_MAPS, NOT_RUNNING], ids=["no maps", "not running"])
    async def test_is_cleared_without_maps(self, bench: Bench, gone: NodeReading) -> None:
        await bench.publish(WORSE)
        bench.wrote()
        assert await bench.publish(gone)
        assert bench.wrote() == [("multipath", None), ("multipath-detail", None)]
        assert bench.reported() is None

    @pytest.mark.parametrize("gone", [NO_MAPS, NOT_RUNNING], ids=["no maps", "not running"])
    async def test_is_cleared_again_only_if_clears_return(self, bench: Bench, gone: NodeReading) -> None:
        await bench.publish(ONE)
        await bench.publish(gone)
        bench.wrote()
        for _ in range(5):
            await bench.publish(gone, after=10)
        assert bench.wrote() == []
        await bench.publish(gone, after=10)
        assert bench.wrote_keys() == (["multipath", "multipath-detail"] if bench.store.clears_return else [])

    async def test_stays_while_multipathd_is_not_responding(self, bench: Bench) -> None:
        await bench.publish(WORSE)
        before = dict(bench.store.memory.values["a"])
        bench.wrote()
        for _ in range(20):
            assert await bench.publish(CANNOT_TELL, after=10)
        assert bench.wrote() == []
        assert bench.store.memory.values["a"]["multipath"] == before["multipath"]

    async def test_is_written_again_when_the_store_lost_it(self, bench: Bench) -> None:
        await bench.publish(ONE)
        bench.store.memory.lose("a", "multipath")
        await bench.publish(ONE, after=10)
        assert bench.reported() is not None

    async def test_that_was_cleared_and_returns_is_cleared_again(self, bench: Bench) -> None:
        await bench.publish(ONE)
        ghost = bench.store.memory.values["a"]["multipath"]
        await bench.publish(NO_MAPS)
        bench.store.memory.values["a"]["multipath"] = ghost
        await bench.publish(NO_MAPS, after=10)
        assert bench.reported() is None

    async def test_of_an_earlier_run_is_replaced_or_cleared(self, bench: Bench) -> None:
        await bench.publish(many(2500))
        assert "multipath.1" in bench.store.memory.values["a"]
        for snapshot, expected in ((ONE, report.summarise(ONE.verdicts)), (NO_MAPS, None)):
            restarted = Bench(bench.store)
            assert await restarted.publish(snapshot)
            assert bench.reported() == expected
            assert "multipath.1" not in bench.store.memory.values["a"]


def gone(count: int, since: int = 1_751_546_000) -> dict[str, report.MapReport]:
    last = report.MapReport("optimal", 4, 4, 1 << 40, "fc", since, "vm-prod", "NETAPP LUN")
    return {f"3600a0980{number * 7919:023x}": last for number in range(count)}


class TestLostMaps:
    @pytest.mark.parametrize("count", [12, 2500], ids=["plain", "packed"])
    @pytest.mark.parametrize("state", [NO_MAPS, NOT_RUNNING, CANNOT_TELL], ids=["gone", "not running", "cannot tell"])
    async def test_are_published_and_cleared_when_there_are_none(
        self, bench: Bench, state: NodeReading, count: int
    ) -> None:
        def published() -> dict[str, report.MapReport] | None:
            found = report.decode(bench.store.memory.values["a"], report.EXPECTED_KEY)
            return found.maps if found else None

        assert await bench.publish(msgspec.structs.replace(state, gone=gone(count)))
        assert published() == gone(count)
        assert await bench.publish(msgspec.structs.replace(state, gone=gone(2)))
        assert published() == gone(2)
        assert await bench.publish(ONE)
        assert not [key for key in bench.store.memory.values["a"] if key.startswith("pathfleet-")]

    async def test_are_written_before_they_leave_the_report(self, bench: Bench) -> None:
        await bench.publish(ONE)
        bench.store.writes.clear()
        await bench.publish(msgspec.structs.replace(NO_MAPS, gone=gone(1)))
        await bench.publish(ONE)
        written = [(key, value is not None) for key, value in bench.store.writes]
        reports = [each for each in written if each[0] in (report.KEY, report.EXPECTED_KEY)]
        assert reports == [
            (report.EXPECTED_KEY, True),
            (report.KEY, False),
            (report.KEY, True),
            (report.EXPECTED_KEY, False),
        ]


async def test_no_reader_finds_fewer_paths_without_their_flag(bench: Bench) -> None:
    facts = Facts(baseline={WWID: 2})

    def with_paths(*names: str) -> NodeReading:
        found = maps.decode(reply(map_(WWID, group(*map(path, names)))))
        return NodeReading(Daemon.RUNNING, None, tuple(judge(each, facts) for each in found), facts)

    for snapshot in (with_paths("sda", "sdb"), with_paths("sda"), with_paths("sda", "sdb")):
        await bench.publish(snapshot)
    values: dict[str, bytes] = {}
    said, seen_ = Published(), []
    for key, value in bench.store.writes:  # a reader may come between any two
        values = {name: old for name, old in values.items() if name != key} | ({key: value} if value else {})
        found = column.read(values, said)
        if not found.torn:
            said = found
            if said.report:
                flags = said.details[WWID].flags if WWID in said.details else ()
                seen_.append((said.report.maps[WWID].paths_total, "below-expected" in flags))
    assert sorted({*seen_}) == [(1, True), (2, False)]


class TestAReportInChunks:
    async def test_has_its_first_value_written_last(self, bench: Bench) -> None:
        big = many(2500)
        await bench.publish(big)
        keys = [key for key in bench.wrote_keys() if key != "multipath-detail"]
        assert len(keys) > 1
        assert keys[-1] == "multipath"
        assert bench.reported() == report.summarise(big.verdicts)

    async def test_that_becomes_plain_loses_its_chunks_afterwards(self, bench: Bench) -> None:
        await bench.publish(many(2500))
        bench.wrote()
        await bench.publish(ONE)
        written = [key for key in bench.wrote_keys() if key != "multipath-detail"]
        assert written[0] == "multipath"
        assert set(written[1:]) == {"multipath.1"}
        assert bench.reported() == report.summarise(ONE.verdicts)

    async def test_is_cleared_from_the_first_value_on(self, bench: Bench) -> None:
        await bench.publish(many(2500))
        bench.wrote()
        await bench.publish(NOT_RUNNING)
        assert bench.wrote_keys()[0] == "multipath"
        assert set(bench.store.memory.values["a"]) == {"pathfleet"}

    async def test_keeps_its_chunks_while_multipathd_is_not_responding(self, bench: Bench) -> None:
        await bench.publish(many(2500))
        before = bench.reported()
        await Bench(bench.store).publish(CANNOT_TELL)
        assert bench.reported() == before

    async def test_keeps_the_last_report_if_a_chunk_is_rejected(self) -> None:
        class Small(MemoryStore):
            async def put(self, key: str, value: bytes) -> None:
                if key == "multipath.1":
                    raise ValueTooBig("no room")
                await super().put(key, value)

        bench = Bench(await Small().__aenter__())
        await bench.publish(ONE)
        assert await bench.publish(many(2500)) is False
        assert bench.reported() == report.summarise(ONE.verdicts)

    async def test_is_refreshed_as_a_whole(self, bench: Bench) -> None:
        await bench.publish(many(2500))
        bench.wrote()
        await bench.publish(many(2500), after=60)
        assert [key for key in bench.wrote_keys() if key != "multipath-detail"] == ["multipath.1", "multipath"]


FAULTS = [
    StoreUnavailable("down"),
    ValueTooBig("too big"),
    StoreError(""),
    ValueError("no"),
    OSError(5, "I/O"),
    ZeroDivisionError(),
]


class TestAnErrorOfTheStore:
    @pytest.mark.parametrize("fault", FAULTS, ids=repr)
    @pytest.mark.parametrize("method", ["put", "values"])
    async def test_is_not_raised_and_tried_again(self, bench: Bench, fault: Exception, method: str) -> None:
        bench.store.faults[method] = fault
        assert await bench.publish(ONE) is False
        assert bench.wrote() == []
        bench.store.faults.clear()
        assert await bench.publish(ONE, after=1) is True
        assert bench.reported() == report.summarise(ONE.verdicts)

    @pytest.mark.parametrize("fault", FAULTS, ids=repr)
    async def test_to_a_clear_is_not_raised_and_tried_again(self, bench: Bench, fault: Exception) -> None:
        await bench.publish(ONE)
        bench.store.faults["clear"] = fault
        assert await bench.publish(NO_MAPS) is False
        assert bench.reported() is not None
        bench.store.faults.clear()
        assert await bench.publish(NO_MAPS, after=1) is True
        assert bench.reported() is None

    async def test_is_logged_once_at_start_and_end(self, bench: Bench, caplog: pytest.LogCaptureFixture) -> None:
        caplog.set_level("INFO")
        bench.store.faults["values"] = StoreUnavailable("the disk is full")
        for _ in range(5):
            await bench.publish(ONE, after=10)
        bench.store.faults.clear()
        for _ in range(5):
            await bench.publish(ONE, after=10)
        (trouble, well) = caplog.messages
        assert "the disk is full" in trouble
        assert "recovered" in well

    async def test_cancellation_still_ends_it(self, bench: Bench) -> None:
        bench.store.faults["put"] = asyncio.CancelledError()
        with pytest.raises(asyncio.CancelledError):
            await bench.publish(ONE)

    async def test_a_failed_refresh_is_tried_again_in_the_next_cycle(self, bench: Bench) -> None:
        await bench.publish(ONE)
        bench.store.faults["put"] = StoreUnavailable("down")
        await bench.publish(ONE, after=60)
        bench.store.faults.clear()
        bench.wrote()
        await bench.publish(ONE, after=10)
        assert "multipath" in bench.wrote_keys()

    async def test_one_rejected_key_does_not_affect_the_others(self) -> None:
        class Small(MemoryStore):
            async def put(self, key: str, value: bytes) -> None:
                if key == "multipath":
                    raise ValueTooBig("no room")
                await super().put(key, value)

        store = await Small().__aenter__()
        assert await Bench(store).publish(WORSE) is False
        assert set(store.memory.values["a"]) == {"multipath-detail", "pathfleet"}


FOUND = st.sampled_from([ONE, WORSE, NO_MAPS, NOT_RUNNING, CANNOT_TELL, many(2500), many(300)])
TROUBLE = st.sampled_from(["", "", "", "put", "clear", "values", "lost", "ghost"])
TIME = st.sampled_from([0.3, 10.0, 70.0])


@settings(max_examples=30)
@given(st.lists(st.tuples(FOUND, TROUBLE, TIME), max_size=8), st.booleans())
def test_after_any_errors_one_good_cycle_corrects_the_store(
    history: list[tuple[NodeReading, str, float]], clears_return: bool
) -> None:
    async def play() -> None:
        store = await MemoryStore(clears_return=clears_return).__aenter__()
        bench = Bench(store)
        expected: dict[str, report.MapReport] | None = None
        for found, trouble, seconds in history:
            values = store.memory.values.setdefault("a", {})
            if trouble == "lost":
                values.clear()
                expected = None
            elif trouble == "ghost":
                values["multipath.7"] = b"of a healed partition"
            elif trouble:
                store.faults[trouble] = StoreUnavailable("down")
            await bench.publish(found, after=seconds)
            store.faults.clear()
            assert await bench.publish(found, after=1)
            if found is not CANNOT_TELL:
                expected = report.summarise(found.verdicts) or None
                assert "multipath.7" not in store.memory.values["a"]
            assert bench.reported() == expected

    asyncio.run(play())


async def test_hostile_names_are_published_as_text(tmp_path: Path) -> None:
    hostile = 'a"b\\c\x1b[31m\u2028\U0001f9f1\x7f'
    snapshot = seen(
        reply(map_(hostile, group(path("sda", "failed", "faulty", host_wwpn=hostile)), name=f"{hostile}1"))
    )
    async with SQLiteStore(tmp_path / "store.db", node="a") as store:
        assert await Publisher(store).publish(snapshot, INFO)
        values = await store.values("a")
    assert set(json.loads(values["multipath"])["maps"]) == {snapshot.verdicts[0].map.uuid}
    assert json.loads(values["multipath-detail"])["maps"]


async def test_an_impossible_size_does_not_raise(bench: Bench) -> None:
    verdict = msgspec.structs.replace(ONE.verdicts[0], size=10**23)
    assert await bench.publish(msgspec.structs.replace(ONE, verdicts=(verdict,))) in (True, False)


async def test_a_new_agent_replaces_all_values_of_the_last_one(tmp_path: Path) -> None:
    async with SQLiteStore(tmp_path / "store.db", node="a") as store:
        assert await Publisher(store).publish(many(2500), INFO)
        assert "multipath.1" in await store.values("a")
        assert await Publisher(store).publish(ONE, INFO)
        assert set(await store.values("a")) == {"multipath", "multipath-detail", "pathfleet"}


async def test_users_that_the_store_lost_are_back_before_the_report() -> None:
    async with MemoryStore() as store:
        publisher, value = Publisher(store), users.encode([users.User("guest", "VM 100", frozenset([WWID]))], 0)
        await publisher.publish(many(1), INFO)
        await store.put(users.KEY, value)
        assert not publisher.misses(await store.values("a"))
        store.memory.values.clear()
        store.writes.clear()
        await publisher.publish(many(1), INFO)
    assert store.writes[0] == (users.KEY, value)


def spread(degraded: int, failed: int = 0) -> NodeReading:
    """Return 30 maps, of which the first ones have lost one path or both."""
    paths = [
        [
            path(f"sd{side}", *(("failed", "faulty") if number < lost else ()))
            for side, lost in (("a", degraded), ("b", failed))
        ]
        for number in range(30)
    ]
    return seen(reply(*(map_(f"{WWID[:-2]}{number:02}", group(*each)) for number, each in enumerate(paths))))


@pytest.mark.parametrize(("is_large", "steps"), [(True, [1, 11]), (False, [*range(1, 19)])])
async def test_a_large_cluster_gets_fewer_steps_of_a_failure_and_its_last_one(
    bench: Bench, is_large: bool, steps: list[int]
) -> None:
    bench.publisher = Publisher(bench.store, clock=bench.clock, is_large=lambda: is_large)

    def told(state: bytes) -> list[int]:
        return [value.count(state) for key, value in bench.wrote() if key == report.KEY and value]

    await bench.publish(spread(0))
    bench.wrote()
    for count in range(1, 19):
        await bench.publish(spread(count), after=1)
    assert (told(b"degraded"), bench.publisher.is_behind) == (steps, is_large)
    assert await bench.publish(spread(18), after=1) != is_large
    assert await bench.publish(spread(18), after=2)
    assert told(b"degraded") == [18] * is_large
    for failed in (1, 2):
        await bench.publish(spread(18, failed), after=0.1)
    assert told(b'"failed"') == [1, 2]
    for count in (0, 1):
        await bench.publish(spread(count), after=0.1)
    assert told(b"degraded") == [0, 1]


async def test_a_slow_store_does_not_look_like_an_agent_that_hangs(monkeypatch):
    store, clock, signs = MemoryStore(), Clock(), []
    put = store.put

    async def slowly(key, value):
        clock.now += 5
        await put(key, value)

    monkeypatch.setattr(store, "put", slowly)
    async with store:
        began = clock.now
        assert await Publisher(store, clock=clock, on_delay=lambda: signs.append(clock.now)).publish(many(2000), INFO)
    assert clock.now - began > 15
    assert max(later - earlier for earlier, later in zip([began, *signs], [*signs, clock.now], strict=True)) == 5
