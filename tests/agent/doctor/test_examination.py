"""The examiner of an agent whose executor hangs or fails."""

import asyncio
from contextlib import asynccontextmanager
from itertools import chain, pairwise, repeat

import pytest

from pathfleet.agent.doctor.examination import Examiner
from pathfleet.core.config.rollout import applied
from pathfleet.core.doctor.findings import Examined
from pathfleet.core.doctor.second_look import confirmed
from pathfleet.core.facts.node_facts import Disk, NodeFacts, Unexamined
from pathfleet.core.maps.maps import Daemon
from pathfleet.core.report import examination
from pathfleet.core.report.examination import Examination, LocalMatch, marks
from pathfleet.core.report.node_reading import NodeReading
from pathfleet.errors import Unreachable
from tests.core.doctor.clusters import ON_A_PATH
from tests.core.tables import table
from tests.fakes import Memory, MemoryStore
from tests.truth import timelapse


def test_an_error_stays_and_the_gap_is_named_while_the_node_cannot_be_examined():
    async def fails():
        raise Unreachable("no executor responds")

    async def works():
        return ON_A_PATH

    async def work():
        replies = iter((works, fails, asyncio.Event().wait))

        def facts():
            return next(replies)()

        async with MemoryStore("a", Memory()) as store:
            examiner, told = Examiner(store, facts, lambda: Examined(0)), []
            for _ in range(3):
                await examiner.once()
                told.append(examination.decode((await store.values("a"))[examination.KEY]))
            return told

    first, failed, hung = timelapse.run(work())
    assert first.matches[0].code == "lvm-on-component-device"
    assert first.matches == failed.matches == hung.matches
    assert (first.unexamined, failed.unexamined[0]) == ((), ("disks", "no executor responds"))
    assert hung.unexamined[0] == ("disks", "the examination did not finish")


@pytest.mark.parametrize(("duration", "longest_pause"), [(0.1, 60), (1, 200), (10, 900)])
@timelapse.in_simulated_time
async def test_a_lasting_problem_is_examined_less_often_if_that_is_costly(duration, longest_pause):
    starts, files, loop = [], [], asyncio.get_running_loop()

    async def facts():
        starts.append(loop.time())
        await asyncio.sleep(duration)
        return ON_A_PATH

    async with MemoryStore("a", Memory()) as store, asyncio.TaskGroup() as tasks:
        examiner = Examiner(store, facts, lambda: Examined(0, digest="read"))
        running = tasks.create_task(examiner.run(lambda: NodeReading(Daemon.RUNNING), files.copy, tuple))
        await asyncio.sleep(3500)
        pauses = [later - earlier - duration for earlier, later in pairwise(starts)]
        starts.clear()
        files.append("changed")
        await asyncio.sleep(160)
        running.cancel()

    assert (pauses[0], pauses[-1]) == pytest.approx((60, longest_pause), abs=3)
    assert len(starts) >= 2  # at the change, and soon again


@pytest.mark.parametrize(("absence", "is_reported"), [(15, False), (45, True)])
@timelapse.in_simulated_time
async def test_a_restart_of_iscsid_is_not_reported(absence, is_reported):
    is_missing, reported = False, []

    async def facts():
        return NodeFacts("a", 0, disks=(), lacks_iscsid=is_missing)

    async with MemoryStore("a", Memory()) as store, asyncio.TaskGroup() as tasks:
        examiner = Examiner(store, facts, lambda: Examined(0, digest="read"))
        running = tasks.create_task(examiner.run(lambda: NodeReading(Daemon.RUNNING), lambda: is_missing, tuple))
        await asyncio.sleep(100)
        for second in range(absence + 20):
            is_missing = second < absence
            await asyncio.sleep(1)
            reported.append(b"iscsid-not-running" in (await store.values("a"))[examination.KEY])
        running.cancel()

    assert (any(reported), reported[-1]) == (is_reported, False)


HEALTHY = NodeFacts("a", 0, disks=())
DEAD_MOUNT = NodeFacts("a", 0, disks=(), dead_disks=(Disk("nvme0n1", mounts=("/mnt",)),))
WITHOUT_ROOT = NodeFacts("a", 0, disks=(), unexamined=(Unexamined("files", "Permission denied"),))


@asynccontextmanager
async def examining(store, read, **options):
    """Run an examiner on a slow node, which needs 4 s for each examination."""

    async def facts():
        found = read()
        await asyncio.sleep(4)
        return found

    examiner = Examiner(store, facts, lambda: Examined(0, digest="read"), **options)
    async with asyncio.TaskGroup() as tasks:
        running = tasks.create_task(examiner.run(lambda: NodeReading(Daemon.RUNNING), tuple, tuple))
        yield examiner
        running.cancel()


async def shown(store, text, seconds):
    """Return for each second with a published result whether that has a text."""
    values = []
    for _ in range(seconds):
        await asyncio.sleep(1)
        values.append((await store.values("a")).get(examination.KEY))
    return [text in value for value in values if value]


@pytest.mark.parametrize(("later", "is_reported"), [(HEALTHY, False), (DEAD_MOUNT, True)])
@timelapse.in_simulated_time
async def test_a_new_problem_needs_a_prompt_second_look(later, is_reported):
    replies = chain([HEALTHY, DEAD_MOUNT], repeat(later))
    async with MemoryStore("a", Memory()) as store, examining(store, lambda: next(replies)) as examiner:
        await asyncio.sleep(10)
        await examiner.examine()
        assert any(await shown(store, b"nvme-dead-disk", 10)) is is_reported


@pytest.mark.parametrize(("keeps_value", "executor_seconds"), [(True, 0), (False, 0), (True, 15)])
@timelapse.in_simulated_time
async def test_a_restart_ends_no_problem(keeps_value, executor_seconds):
    clock = asyncio.get_running_loop().time
    async with MemoryStore("a", Memory()) as store:
        async with examining(store, lambda: DEAD_MOUNT):
            await asyncio.sleep(20)
        if not keeps_value:
            await store.clear(examination.KEY)
        start = clock() + executor_seconds

        def has_executor():
            return clock() >= start

        async with examining(store, lambda: DEAD_MOUNT if has_executor() else WITHOUT_ROOT, has_executor=has_executor):
            assert set(await shown(store, b"nvme-dead-disk", 40)) == {True}


@pytest.mark.parametrize("is_first_start", [False, True])
@timelapse.in_simulated_time
async def test_a_start_shows_no_gaps_while_the_executor_is_still_loading(is_first_start):
    clock = asyncio.get_running_loop().time
    start = clock() + 15

    def has_executor():
        return clock() >= start

    async with MemoryStore("a", Memory()) as store:
        if not is_first_start:
            await store.put(applied.KEY, b"{}")
        executor = {"has_executor": has_executor, "is_executor_enabled": lambda: is_first_start}
        async with examining(store, lambda: HEALTHY if has_executor() else WITHOUT_ROOT, **executor):
            assert set(await shown(store, b"Permission denied", 25)) == {False}


@timelapse.in_simulated_time
async def test_gaps_end_as_soon_as_the_executor_runs():
    runs = False
    async with (
        MemoryStore("a", Memory()) as store,
        examining(store, lambda: HEALTHY if runs else WITHOUT_ROOT, has_executor=lambda: runs),
    ):
        assert (await shown(store, b"Permission denied", 6))[-1]
        runs = True
        assert not (await shown(store, b"Permission denied", 7))[-1]


@table(
    ("is_asked", "is_hurried", "count"),
    {
        "a plain start": (False, False, 1),
        "the facts of a doctor serve as the first examination": (True, False, 1),
        "they can be older than an urgent change": (True, True, 2),
    },
)
@timelapse.in_simulated_time
async def test_how_often_a_new_agent_examines_a_healthy_node(is_asked, is_hurried, count):
    reads = []

    async def facts():
        reads.append(HEALTHY)
        return HEALTHY

    async with MemoryStore("a", Memory()) as store, asyncio.TaskGroup() as tasks:
        examiner = Examiner(store, facts, lambda: Examined(0, digest="read"))
        if is_asked:
            await examiner.examine()
        if is_hurried:
            examiner.hurry()
        running = tasks.create_task(examiner.run(lambda: NodeReading(Daemon.RUNNING), tuple, tuple))
        await asyncio.sleep(30)
        running.cancel()

    assert len(reads) == count


def test_only_new_problems_that_a_second_look_can_refute_are_withheld():
    def of_luns(luns):
        return LocalMatch("map-size-differs", "warning", "lun", "", "", luns=marks(luns))

    at_once = (
        LocalMatch("all-paths-size-zero", "error", "lun", "a", ""),
        LocalMatch("duplicate-pv", "error", "lun", "a", "", used=("lvm",)),
        LocalMatch("disk-outside-map", "warning", "lun", "a", "", advice=True),
    )
    bypass = LocalMatch("component-device-in-use", "error", "lun", "z", "")
    found = Examination(1, (*at_once, of_luns("abcde"), bypass), bypassed=("z",))
    first = confirmed(found, Examination(1, (of_luns("abcd"),)), {}, 0)
    assert first.result == Examination(1, (*at_once, of_luns("abcd")))
    assert confirmed(found, first.result, first.suspects, 2).result == found
