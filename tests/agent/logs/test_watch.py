"""How an agent binds the events of its journal, and what it publishes of them."""

import asyncio
import time
from contextlib import asynccontextmanager

import pytest
from msgspec.structs import replace

from pathfleet.agent.logs.devices import Devices
from pathfleet.agent.logs.watch import LogWatch
from pathfleet.agent.maps.collector import Collector
from pathfleet.core.logs.binding import bound
from pathfleet.core.logs.repeats import minutes_of
from pathfleet.core.logs.selection import selected
from pathfleet.core.maps.health import Facts, judge_all
from pathfleet.core.maps.maps import Daemon, Map
from pathfleet.core.report import log as _log
from pathfleet.core.report.fabric import Initiator, PhysicalPort
from pathfleet.core.report.log_events import Event
from pathfleet.core.report.node_reading import NodeReading
from pathfleet.core.storage.log_task import NewEvents
from pathfleet.errors import Unreachable
from pathfleet.system.maps.sysfs import Sysfs
from tests.fakes import MemoryStore
from tests.truth.timelapse import in_simulated_time

NOW = 1_750_000_000
WITHOUT_MULTIPATHD = NodeReading(Daemon.NOT_RUNNING)
FILES = {
    "block/dm-1/dm/uuid": "mpath-a",
    "block/dm-1/dev": "252:1",
    "../run/udev/data/b252:1": "S:mapper/a\nI:500000000\nE:DM_NAME=a\n",
    "block/dm-2/dm/uuid": "mpath-b",
    "block/dm-3/slaves/dm-2": "",
    "block/dm-4/slaves/dm-1": "",
    "block/dm-4/slaves/dm-3": "",
    "block/dm-5/slaves/sda2": "",
    "block/sda/device/wwid": "naa.5000000000000001",
    "block/sdb/holders/dm-1": "",
    "block/nvme0n1/wwid": "eui.01",
    "block/nvme1n1/holders/dm-2": "",
    "class/scsi_device/2:0:0:1/device/block/sdb": "",
    "class/nvme/nvme0/transport": "pcie",
    "class/nvme/nvme1/transport": "tcp",
    "class/nvme/nvme1/address": "traddr=10.0.0.9,trsvcid=4420,src_addr=10.0.0.1",
    "devices/0000:00:02.0/0000:5e:00.1/host3/port_name": "0x1",
    "class/fc_remote_ports/rport-3:0-1/port_name": "0x2",
    "class/iscsi_host/host2/ipaddress": "10.0.0.1",
    "devices/host2/session1/targetname": "iqn.x",
    "class/iscsi_connection/connection1:0/persistent_address": "10.0.0.9",
    "class/iscsi_connection/connection1:0/persistent_port": "3260",
}
LINKS = {
    "dev/block/8:16": "block/sdb",
    "class/iscsi_session/session1": "devices/host2/session1",
    "class/fc_host/host3": "devices/0000:00:02.0/0000:5e:00.1/host3",
}


@pytest.fixture(scope="module")
def sysfs(tmp_path_factory):
    root = tmp_path_factory.mktemp("node") / "sys"
    for name in FILES | LINKS:
        (root / name).parent.mkdir(parents=True, exist_ok=True)
    for name, text in FILES.items():
        (root / name).write_text(text)
    for name, target in LINKS.items():
        (root / name).symlink_to(root / target)
    return Sysfs(root)


def bind(sysfs, name, age=0):
    maps = Map("old", "gone", "dm-9"), Map("older", "replaced", "dm-5")
    earlier = NodeReading(Daemon.RUNNING, verdicts=judge_all(maps, Facts()))
    ports = Initiator("0x1", "fc", host="host3"), Initiator("10.0.0.1", "iscsi", physical=(PhysicalPort("eth1"),))
    devices = Devices(sysfs, WITHOUT_MULTIPATHD, earlier, ports, now=NOW, booted=NOW - 1000)
    return bound([Event("request-failed", name, last=NOW - age)], devices.look_up)[0]


@pytest.mark.parametrize(
    ("name", "age", "meaning"),
    [
        *((name, 0, "a") for name in ("dm-1", "sdb", "sdb1", "8:16", "2:0:0:1")),
        *((local, 0, "") for local in ("sda", "dm-5", "nvme0", "nvme0n1p1", "eth0", "host0", "../block/dm-4")),
        ("dm-4", 0, "a b"),
        ("dm-1", 500, "a"),
        ("dm-1", 501, ""),
        ("dm-9", 2, "gone"),
        ("dm-9", 60, ""),
        ("session1", 0, "10.0.0.1 iqn.x@10.0.0.9:3260"),
        ("nvme1", 0, "10.0.0.1 10.0.0.9:4420"),
        ("rport-3:0-1", 0, "0x1 0x2"),
        ("host3", 0, "0x1"),
        ("0000:5e:00.1", 0, "0x1"),
        ("0000:5e:00.0", 0, ""),
        ("eth1", 0, "10.0.0.1"),
    ],
)
def test_what_a_name_stands_for(sysfs, name, age, meaning):
    event = bind(sysfs, name, age)
    assert " ".join((*event.luns, event.initiator, event.target)).strip() == meaning


def test_an_error_on_an_nvme_path_of_a_map_is_no_harm(sysfs):
    assert [bind(sysfs, name).kind for name in ("nvme1n1", "dm-2")] == ["path-request-failed", "request-failed"]


def test_many_luns_crowd_out_no_other_kind():
    many = [
        Event(kind, f"sd{number}", last=NOW, luns=(f"{number:033}",), target=f"0x{number % 4}")
        for number in range(1000)
        for kind in ("path-failed", "command-timeout", "back-end-fails")
    ]
    events = selected([Event("request-failed", "dm-1", last=NOW - 9, luns=("a",)), *many], NOW)
    assert [event.kind for event in events[:2]] == ["back-end-fails", "request-failed"]
    assert len(_log.encode(_log.NodeLog(1, events=tuple(events)))) < 12_000


class Node:
    """A watch with its store. `reply` stands for the executor."""

    def __init__(self, sysfs, **options):
        self.replies = asyncio.Queue()
        self.error = None
        self.harm = asyncio.Event()
        self.store = MemoryStore(**options)
        self.watch = LogWatch(Collector(None, sysfs=sysfs), self.reply, self.harm.set)

    async def reply(self, _):
        if self.error:
            raise self.error
        try:
            return await asyncio.wait_for(self.replies.get(), 60)
        except TimeoutError:
            return NewEvents("")

    async def logs(self, *events):
        now = int(time.time())
        self.replies.put_nowait(NewEvents("", tuple(replace(event, first=now, last=now) for event in events)))
        await asyncio.sleep(2)

    @property
    def log(self):
        value = self.store.memory.values.get("a", {}).get(_log.KEY)
        return value and _log.decode(value)

    @asynccontextmanager
    async def running(self):
        self.watch.see(WITHOUT_MULTIPATHD)
        async with self.store:
            tasks = asyncio.gather(self.watch.follow(), self.watch.publish(self.store, 1), return_exceptions=True)
            yield self
            tasks.cancel()
            await asyncio.gather(tasks, return_exceptions=True)


@pytest.mark.parametrize("clears_return", [False, True])
@in_simulated_time
async def test_the_life_of_the_value(sysfs, clears_return):
    async with Node(sysfs, clears_return=clears_return).running() as node:
        await node.logs(Event("request-failed", "dm-5"), Event("logged-in", "session1"))
        assert (node.store.writes, node.harm.is_set()) == ([], False)
        for _ in range(150):
            await node.logs(Event("chap-rejected", "session1"))
        assert len(node.store.writes) <= 7
        await node.logs(Event("request-failed", "dm-2"))
        assert node.harm.is_set()
        assert [event.count for event in node.log.events] == [150, 1]
        node.store.memory.lose("a", _log.KEY)
        node.watch.check({})
        await asyncio.sleep(1)
        assert len(node.log.events) == 2
        await asyncio.sleep(3700)
        assert [event.kind for event in node.log.events] == ["chap-rejected"]
        await node.logs(Event("logged-in", "session1"))
        await asyncio.sleep(15)
        assert node.log == (_log.NodeLog(1, 1) if clears_return else None)


@in_simulated_time
async def test_a_session_that_keeps_dropping_has_its_logins_and_few_writes(sysfs):
    async with Node(sysfs).running() as node:
        for _ in range(75):
            await node.logs(Event("connection-closed", "session1"), Event("session-failed", "session1"))
            await node.logs(Event("logged-in", "session1"))
        assert "logged-in" in [event.kind for event in node.log.events]
        assert len(node.store.writes) <= 18


@in_simulated_time
async def test_only_a_lasting_lack_of_the_executor_is_published(sysfs):
    async with Node(sysfs).running() as node:
        node.error = Unreachable("")
        await asyncio.sleep(15)
        assert node.log is None
        await asyncio.sleep(10)
        assert "no executor" in node.log.unread
        node.error = None
        await node.logs()
        await asyncio.sleep(5)
        assert node.log is None


ENABLED = {"multi-user.target.wants": "/lib/systemd/system/pathfleet-executor.service"}


@pytest.mark.parametrize(("links", "is_fault"), [({}, False), (ENABLED, True), (ENABLED | {".": "/dev/null"}, False)])
@in_simulated_time
async def test_the_lack_of_an_executor_is_a_fault_only_if_its_unit_is_enabled(tmp_path, links, is_fault):
    for name, target in links.items():
        directory = tmp_path / "etc/systemd/system" / name
        directory.mkdir(parents=True, exist_ok=True)
        (directory / "pathfleet-executor.service").symlink_to(target)
    async with Node(Sysfs(tmp_path / "sys")).running() as node:
        node.error = Unreachable("")
        await asyncio.sleep(60)
        assert (bool(node.log.fault_since), len(node.store.writes)) == (is_fault, 1)


@in_simulated_time
async def test_a_journal_that_the_executor_cannot_read_is_a_fault(sysfs):
    async with Node(sysfs).running() as node:
        node.replies.put_nowait(NewEvents("", unread="journalctl hangs"))
        await asyncio.sleep(25)
        assert node.log.fault_since


@in_simulated_time
async def test_resets_are_written_only_if_they_keep_coming(sysfs):
    async with Node(sysfs).running() as node:
        for minute in range(8):
            assert minute > 5 or not node.store.writes
            await node.logs(Event("device-reset", "session1"))
            await asyncio.sleep(58)
        assert [event.kind for event in node.log.events] == ["device-reset"]


def test_the_timeouts_of_many_luns_keep_their_minutes_and_their_sum():
    times = [NOW - 60 * number for number in reversed(range(9))]
    events = [Event("command-timeout", first=at, last=at, luns=(str(at),), initiator="0x1") for at in times]
    (event,) = selected(events, NOW)
    assert (event.count, event.first, minutes_of(event)) == (9, times[0], {at // 60 for at in times})


def test_the_reason_of_an_offline_disk_stays_as_long_as_that():
    old = [Event("command-timeout", "2:0:0:1", "Device offlined", last=NOW - 86400, luns=("a",))]
    assert (selected(old, NOW, {"2:0:0:1"}), selected(old, NOW, {"2:0:0:2"})) == (old, [])


@pytest.mark.parametrize("fails_again", [False, True])
@in_simulated_time
async def test_a_pool_that_is_activated_anew_has_only_its_new_fault(tmp_path, fails_again):
    for name in "sys/block/dm-1/dm", "run/udev/data":
        (tmp_path / name).mkdir(parents=True)
    (tmp_path / "sys/block/dm-1/dm/uuid").write_text("mpath-a")
    (tmp_path / "sys/block/dm-1/dev").write_text("252:1")
    failure = Event("thin-pool-failed", "dm-1")
    async with Node(Sysfs(tmp_path / "sys")).running() as node:
        await node.logs(failure)
        await asyncio.sleep(10)
        (tmp_path / "run/udev/data/b252:1").write_text(f"I:{int(time.monotonic() - 2)}000000\n")
        await node.logs(*[failure] * fails_again)
        await asyncio.sleep(200)
        events = node.watch.current.events if node.watch.current else ()
        assert any(event.kind == failure.kind and not event.is_over for event in events) == fails_again
