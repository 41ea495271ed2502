"""For which news the update of a large view waits."""

import asyncio
import time

import pytest

from pathfleet.cluster.view.scaled_live import READ_SECONDS, Pace, ScaledLive
from pathfleet.core.report import detail, node, report
from pathfleet.core.wire import wire
from pathfleet.core.wire.cluster_size import SMALL
from pathfleet.store import Change
from tests.cluster.reports import FAILED, OPTIMAL
from tests.fakes import Memory, MemoryStore
from tests.truth import timelapse

NODES = [f"node{number}" for number in range(SMALL + 1)]


async def publish(memory, *, failing=0, age=0):
    now = int(time.time()) - age
    for number, name in enumerate(NODES):
        async with MemoryStore(name, memory) as store:
            await store.alive()
            await store.put(node.KEY, wire.stamp({"multipathd": "running", "start": 0, "versions": {}}, now))
            await store.put(report.KEY, report.plain(FAILED if number < failing else OPTIMAL, now))


@pytest.mark.parametrize(
    ("age", "failing", "waits"),
    [
        pytest.param(wire.REFRESH, 0, False, id="all repeat their values"),
        pytest.param(wire.REFRESH, 1, False, id="one fails meanwhile"),
        pytest.param(wire.REFRESH, 2, True, id="a failure spreads meanwhile"),
        pytest.param(wire.REFRESH, len(NODES), True, id="all fail"),
        pytest.param(2 * wire.STALE, 0, True, id="stale nodes return"),
    ],
)
def test_an_update_waits_only_if_several_of_many_writing_nodes_have_news(age, failing, waits):
    async def simulated_wait():
        async with MemoryStore(None, Memory()) as store:
            live = ScaledLive(store)
            live.pace = Pace.BATCHES
            await publish(store.memory, age=age)
            await live.read()
            await publish(store.memory, failing=failing)
            await live._gather(Change(frozenset(NODES)))
            began = time.monotonic()
            await live.calm()
            return time.monotonic() - began

    assert (timelapse.run(simulated_wait()) > READ_SECONDS) == waits


@pytest.mark.parametrize("pace", [Pace.EACH_CHANGE, Pace.BATCHES])
def test_a_view_catches_up_with_a_failure_although_its_watch_lags(pace):
    async def shown_maps():
        async def late_watch():
            await asyncio.sleep(3)
            await live._gather(Change(frozenset(NODES)))

        async with MemoryStore(None, Memory()) as store:
            store.wait_for_changed_values = late_watch
            live = ScaledLive(store)
            live.pace = pace
            await publish(store.memory)
            await live.read()
            await publish(store.memory, failing=1)
            judging = asyncio.create_task(live.keep_judging())
            await live.catch_up()
            judging.cancel()
            return live.columns["node0"].maps

    assert timelapse.run(shown_maps()) == FAILED


def test_a_view_catches_up_although_some_node_is_always_writing():
    async def write_in_turn(live, memory):
        for name in NODES:
            async with MemoryStore(name, memory) as store:
                await store.put(detail.KEY, wire.stamp({"maps": {}, "report": "another"}, int(time.time())))
                await store.put(report.KEY, report.plain(FAILED, int(time.time())))
                await live._gather(Change(frozenset(NODES)))
                await asyncio.sleep(2.5)
                await store.clear(detail.KEY)

    async def shown_maps():
        async with MemoryStore(None, Memory()) as store:
            store.wait_for_changed_values = lambda: asyncio.sleep(0.1)
            live = ScaledLive(store)
            live.pace = Pace.BATCHES
            await publish(store.memory)
            await live.read()
            async with asyncio.timeout(12), asyncio.TaskGroup() as group:
                tasks = [group.create_task(live.keep_judging()), group.create_task(write_in_turn(live, store.memory))]
                await live.catch_up()
                for task in tasks:
                    task.cancel()
            return live.columns["node0"].maps, list(live._torn)

    assert timelapse.run(shown_maps()) == (FAILED, ["node1"])
