"""A reconfigure waits for the maps whose queued I/O it would endanger."""

import pytest

from pathfleet.executor.config import stranded_maps
from pathfleet.system.maps.multipathd import Multipathd
from pathfleet.system.maps.sysfs import Sysfs
from tests.executor.task_bench import WWID
from tests.fakes import FakeDaemon, hangs
from tests.replies import group, map_, path, reply
from tests.system.san import Node
from tests.truth.timelapse import in_simulated_time

PATHLESS = map_(WWID, name="db", queueing="on")
FAILED = map_(WWID, group(path("sda", "failed", "faulty")), name="db", queueing="on")


@pytest.mark.parametrize(
    ("listed", "disk", "leaving", "names"),
    [
        pytest.param(PATHLESS, None, (), ("db",), id="no disk"),
        pytest.param(map_(WWID, queueing="off"), None, (), (), id="no queueing"),
        pytest.param(FAILED, None, (), (), id="a failed path"),
        pytest.param(FAILED, None, (WWID,), ("db",), id="a failed path of a leaving LUN"),
        pytest.param(map_(WWID, group(path("sda")), queueing="on"), None, (WWID,), (), id="a working LUN leaves"),
        pytest.param(PATHLESS, "of the LUN", (), (), id="a disk outside the map"),
        pytest.param(PATHLESS, "in the map", (), (), id="blacklisted"),
        pytest.param(PATHLESS, "in the map", (WWID,), (), id="blacklisted and leaving"),
    ],
)
@in_simulated_time
async def test_queued_io_is_in_danger_if_multipathd_would_not_rebuild_its_map(tmp_path, listed, disk, leaving, names):
    node = Node(tmp_path)
    node.disk("sda", hctl="0:0:0:1", naa=WWID[1:] if disk == "of the LUN" else None)
    node.map(WWID, name="dm-0", paths=("sda",) if disk == "in the map" else ())
    async with FakeDaemon(str(tmp_path / "multipathd"), reply(listed)) as daemon:
        maps = await Multipathd(daemon.address).maps()
    assert stranded_maps.among(maps, Sysfs(node.sysfs), leaving) == names


@in_simulated_time
async def test_a_hung_multipathd_holds_up_a_change_but_no_rollback(tmp_path):
    async with FakeDaemon(str(tmp_path / "multipathd"), reply(), *[hangs] * 20) as daemon:
        multipathd, sysfs = Multipathd(daemon.address), Sysfs(tmp_path)
        assert "cannot check whether a map queues I/O" in await stranded_maps.why_wait(multipathd, sysfs)
        assert await stranded_maps.why_wait(multipathd, sysfs, is_rollback=True) is None
