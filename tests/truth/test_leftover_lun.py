"""An unused LUN that was unmapped, but not cleaned up, stays a warning through other routine work."""

import asyncio
from random import Random

import msgspec
import pytest

from pathfleet.lab.fabric import san_file
from pathfleet.lab.use import plugin
from tests.truth.deadlines.cases import Scene, simulate
from tests.truth.deadlines.fleet import Fleet
from tests.truth.deadlines.store import Failure
from tests.truth.routine import acts

pytestmark = pytest.mark.system

SITE = {
    "name": "untidy",
    "defaults": {"no_path_retry": "queue"},
    "switches": [{"name": "switch-a", "fabric": "a"}, {"name": "switch-b", "fabric": "b"}],
    "arrays": [{"name": "box", "transport": "iscsi"}],
    "hosts": [{"name": "pve1"}, {"name": "pve2"}],
    "luns": [{"name": "data", "size": "9G", "in-use": True}, {"name": "spare", "size": "1G", "in-use": False}],
}


async def restart_store(scene):
    for failure, seconds in ((Failure.REFUSES, 40), (None, 0)):
        for store in scene.fleet.stores.values():
            store.failure = failure
        await asyncio.sleep(seconds)


async def reboot(scene):
    await acts.reboot(scene, away=(200,), late=(20,))


WORK = (acts.restart_agents, acts.restart_iscsid, acts.step_clock, acts.update_controllers, reboot, restart_store)


@pytest.mark.long_table
@pytest.mark.parametrize("work", WORK, ids=lambda work: work.__name__)
def test_routine_work_beside_a_dead_unused_lun_pages_no_one(work):
    async def play(directory):
        fleet = Fleet.prepared(san_file.expand(msgspec.convert(SITE, san_file.TopologyFile)), directory)
        async with fleet.running():
            scene = Scene(fleet, Random(0))
            await scene.start()
            for node in fleet.san.nodes.values():
                plugin.unmap(node, fleet.san.fabric.lun("spare"))
            await asyncio.sleep(200)
            await work(scene)
            await asyncio.sleep(120)
            begun = [arrival.message.severity for arrival in fleet.received if arrival.message.event == "begin"]
            assert begun == ["warning"], "\n".join(fleet.log)

    simulate(play, "beside a dead LUN")
