"""Which maps the kernel's uevents show without a path."""

import asyncio

import pytest

from pathfleet.agent.maps.pathless import PathlessMaps
from pathfleet.core.maps.maps import Daemon
from pathfleet.core.report.node_reading import NodeReading
from pathfleet.core.storage.tasks import PathCounts
from pathfleet.errors import Malformed, Refused, Unreachable
from pathfleet.system.maps.sysfs import MapDevice
from pathfleet.system.maps.uevents import LOST, Uevent
from tests.truth import timelapse

DEVICES = {"one": "dm-1", "two": "dm-2"}
LAST_FAILS = Uevent("change", "dm-1", "PATH_FAILED", valid_paths=0)
RESUMED = Uevent("change", "dm-1")
HUNG = NodeReading(Daemon.NOT_RESPONDING, kernel_devices=DEVICES)


@pytest.mark.parametrize(("event", "wwids"), [
    (Uevent("change", "dm-2", "PATH_FAILED", valid_paths=1), {"one"}),
    (Uevent("change", "dm-1", "PATH_FAILED", from_kernel=False, valid_paths=1), {"one"}),
    (Uevent("change", "dm-1"), {"one"}),
    (LOST, {"one"}),
    (Uevent("change", "dm-1", "PATH_REINSTATED", valid_paths=1), set()),
    (Uevent("remove", "dm-1"), set()),
])  # fmt: skip
def test_only_a_valid_path_or_a_removal_ends_it(event, wwids):
    maps = PathlessMaps(None, "boot")
    maps.hear(LAST_FAILS)
    maps.hear(event)
    assert maps.among(DEVICES) == wwids


def test_a_reply_covers_only_the_failures_before_its_request():
    maps = PathlessMaps(None, "boot")
    maps.hear(Uevent("change", "dm-2", "PATH_FAILED", valid_paths=0))
    maps.begin_reading()
    maps.hear(LAST_FAILS)
    maps.end_reading()
    assert maps.among(DEVICES) == {"one"}


async def test_it_outlasts_the_agent_but_not_the_boot(tmp_path):
    (tmp_path / "pathless.json").write_text("damaged")
    maps = PathlessMaps(tmp_path, "boot")
    maps.hear(LAST_FAILS)
    await maps.keep()
    assert [PathlessMaps(tmp_path, boot).among(DEVICES) for boot in ("boot", "next")] == [{"one"}, set()]


@pytest.mark.parametrize(("events", "disks", "wwids"), [
    pytest.param([RESUMED], ("sda", "sdb"), set(), id="new disk"),
    pytest.param([RESUMED], ("sda",), {"one"}, id="udevadm trigger"),
    pytest.param([RESUMED], (), {"one"}, id="empty table"),
    pytest.param([], ("sda", "sdb"), {"one"}, id="the reload hangs"),
    pytest.param([RESUMED, LAST_FAILS], ("sda", "sdb"), {"one"}, id="the new disk fails"),
    pytest.param([LAST_FAILS, RESUMED], ("sda", "sdb"), {"one"}, id="queued I/O fails it at once"),
])  # fmt: skip
def test_a_reload_with_a_new_disk_ends_it(events, disks, wwids):
    maps = PathlessMaps(None, "boot")
    for heard, slaves in (([LAST_FAILS], ("sda",)), (events, disks)):
        for event in heard:
            maps.hear(event)
        maps.begin_reading()
        maps.see_disks({"w": MapDevice("dm-1", "one", slaves)})
    assert maps.among(DEVICES) == wwids


@pytest.mark.parametrize(("snapshot", "reply", "meanwhile", "requests", "wwids"), [
    pytest.param(HUNG, {"dm-1": 2, "dm-2": 0}, [], 4, {"two"}, id="a reload and a missed uevent"),
    pytest.param(HUNG, {"dm-1": 1}, [LAST_FAILS], 4, {"one"}, id="a newer uevent"),
    pytest.param(HUNG, {}, [], 4, {"one"}, id="unreadable status"),
    pytest.param(HUNG, Unreachable("absent"), [], 4, {"one"}, id="no executor"),
    pytest.param(HUNG, Malformed("unknown task"), [], 2, {"one"}, id="older executor"),
    pytest.param(HUNG, Refused("off"), [], 1, {"one"}, id="no storage tasks"),
    pytest.param(NodeReading(Daemon.RUNNING), {}, [], 0, {"one"}, id="multipathd works"),
    pytest.param(NodeReading(Daemon.NOT_INSTALLED), {}, [], 0, {"one"}, id="no maps"),
])  # fmt: skip
def test_the_executor_corrects_the_uevents(snapshot, reply, meanwhile, requests, wwids):
    maps, asked = PathlessMaps(None, "boot"), []

    async def ask(task):
        asked.append(task)
        for event in meanwhile:
            maps.hear(event)
        if isinstance(reply, Exception):
            raise reply
        return PathCounts(reply)

    maps.hear(LAST_FAILS)
    with pytest.raises(TimeoutError):
        timelapse.run(asyncio.wait_for(maps.follow_kernel(lambda: snapshot, ask, lambda: None), 45))
    assert (len(asked), maps.among(DEVICES)) == (requests, wwids)


@pytest.mark.parametrize("seconds", [4, 45])
def test_a_starting_agent_counts_after_its_first_reading_and_is_woken_once(seconds):
    maps, published, readings = PathlessMaps(None, "boot"), [], [None]

    async def ask(_):
        return PathCounts({"dm-1": 0})

    async def start():
        asyncio.get_running_loop().call_later(2.5, readings.append, HUNG)
        await maps.follow_kernel(lambda: readings[-1], ask, lambda: published.append(maps.among(DEVICES)))

    with pytest.raises(TimeoutError):
        timelapse.run(asyncio.wait_for(start(), seconds))
    assert published == [{"one"}]
