"""Which work is a problem, and what its remedy can contain."""

import asyncio
import re
import time
from contextlib import suppress

import pytest

from pathfleet.cluster.client import node_tasks
from pathfleet.cluster.config import record
from pathfleet.cluster.storage.unfinished_work import tracked
from pathfleet.cluster.view import live
from pathfleet.core.storage import tasks, unfinished_work
from pathfleet.core.storage.unfinished_work import Run, Work
from pathfleet.errors import Busy, PathfleetError, StoreError, Unreachable
from tests.fakes import MemoryStore
from tests.truth import timelapse


def retiring(only=""):
    return Work("retire", {"WWID": "36a", "ONLY": only})


@pytest.fixture
async def store():
    async with MemoryStore("pve1") as opened:
        yield opened


async def problems(store):
    return [problem for problem in (await live.look(store)).document().problems if problem.code == "work-unfinished"]


async def attempt(store, work, *errors):
    """Run work with one task for each error. None is a task that succeeds."""

    async def reply(error):
        if error:
            raise error("no")

    with suppress(PathfleetError):
        async with record.noted(store, "did it", work=work):
            for error in errors:
                await node_tasks.of_task("pve1", tasks.Flush("36a"), reply(error))


@pytest.mark.parametrize(
    ("errors", "count"),
    [([None], 0), ([Busy], 0), ([None, Busy], 1), ([Unreachable], 1)],
    ids=["finished", "refused", "refused halfway", "no reply"],
)
async def test_work_is_a_problem_only_if_it_may_have_changed_something(store, errors, count):
    await attempt(store, retiring(), *errors)
    assert len(await problems(store)) == count
    assert str((await record.read(store)).changes).count("not finished") == count
    assert bool(await store.read(unfinished_work.FILE)) == bool(count)


async def test_only_a_finished_run_on_all_its_nodes_ends_it(store):
    await attempt(store, retiring("pve1,pve2"), None, Busy)
    await attempt(store, retiring("pve1,pve2"), Busy)
    await attempt(store, retiring("pve1"), None)
    await attempt(store, Work("retire", {"WWID": "36b"}), None)
    (problem,) = await problems(store)
    assert problem.action == "run `pathfleet storage retire 36a --node pve1,pve2`"
    await attempt(store, retiring(), None)
    assert not await problems(store)


async def test_an_entry_in_the_history_alone_is_no_problem(store):
    with suppress(StoreError):
        async with record.noted(store, "retired LUN 36a"):
            raise StoreError("gone")
    assert (await record.read(store)).changes[0].comment == "not finished: retired LUN 36a"
    assert not await problems(store)


def test_work_of_hours_is_no_problem_even_after_the_store_was_away():
    async def hours():
        async with MemoryStore("pve1") as store, tracked(store, retiring()):
            await asyncio.sleep(7200)
            assert not await problems(store)
            store.memory.lost = True
            await asyncio.sleep(600)
            store.memory.lost = False
            await asyncio.sleep(31)
            assert not await problems(store)

    timelapse.run(hours())


@pytest.mark.parametrize("kind", [*unfinished_work._KINDS, "`evil`"])
@pytest.mark.parametrize("text", ["a;evil", "$(evil)", "a --evil", "--evil", "a\nevil", "`evil`", "a'evil"])
async def test_a_writer_of_the_store_cannot_insert_a_command(store, kind, text):
    names = dict.fromkeys(re.findall("[A-Z]{2,}", str(unfinished_work._KINDS)), text)
    run = Run(text, Work(kind, names | {"storage": "evil"}), int(time.time()), text, text, stopped=True)
    await store.swap(unfinished_work.FILE, unfinished_work.encode([run]), None)
    (problem,) = await problems(store)
    assert "evil" not in str(problem)
    assert "evil" not in Work(kind, {"FILE": "evil"}).command
