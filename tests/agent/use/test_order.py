"""An agent that sees a departure and a loss only afterward takes their order from the journal."""

import asyncio
import time
from types import SimpleNamespace

import pytest
from msgspec.structs import replace

from pathfleet.agent.io_errors.failed_io import Failures
from pathfleet.agent.report.publish import Publisher
from pathfleet.agent.report.without_store import OwnReport
from pathfleet.agent.use.last_users import LastUsers
from pathfleet.agent.use.publisher import publish_users
from pathfleet.core.logs.reader import Message
from pathfleet.core.logs.tally import Tally
from pathfleet.core.maps.maps import Daemon
from pathfleet.core.report import report, users
from pathfleet.core.report.log_events import Event
from pathfleet.core.report.node import NodeInfo, Versions
from pathfleet.core.report.node_reading import NodeReading
from pathfleet.core.report.report import MapReport
from pathfleet.core.report.users import MOUNT, PROGRAM, FileSystem, User, Users
from pathfleet.core.use.order import JOURNAL_SECONDS
from pathfleet.system.maps.sysfs import Sysfs
from pathfleet.system.maps.uevents import Uevent
from pathfleet.system.use.mount_changes import ended_file_systems, superblock
from pathfleet.system.use.scan import YOUNG_SECONDS
from tests.agent.readings import seen
from tests.fakes import MemoryStore
from tests.replies import group, map_, path, reply
from tests.truth import timelapse

WWID = "3600a098038314c6c6e3f4b6f4c6c5a30"
SRV, LEDGER = User(MOUNT, "/srv", frozenset([WWID])), User(PROGRAM, "ledger", frozenset([WWID]))
LOST = NodeReading(Daemon.RUNNING, gone={WWID: MapReport("failed", 0, 1, since=1)})
NAMESPACE, MAP = "nvme0n2", "dm-0"
LINES = {
    "mount": "EXT4-fs (DISK): mounted filesystem 3e25ed0e r/w with ordered data mode. Quota mode: none.",
    "unmount": "EXT4-fs (DISK): unmounting filesystem 3e25ed0e.",
    "unmount-xfs": "XFS (DISK): Unmounting Filesystem 3e25ed0e",
    "unmount-btrfs": "BTRFS info (device DISK): last unmount of filesystem 3e25ed0e",
    "unmount-other": "EXT4-fs (sda1): unmounting filesystem.",
    "rescan": "nvme nvme1: rescanning namespaces.",
    "disconnect": 'nvme nvme1: Removing ctrl: NQN "nqn.a"',
    "stop": "EXT4-fs (DISK): shut down requested (2)",
    "failed-read": "I/O error, dev PATH, sector 8 op 0x0:(READ) flags 0x0 phys_seg 1 prio class 0",
    "failed-request": "block DISK: no available path - failing I/O",
    "lost-write": "Buffer I/O error on dev DISK, logical block 0, lost sync page write",
    "no-path": "data: remaining active paths: 0",
}


def working(disk):
    snapshot = seen(reply(map_(WWID, group(path("sda")))))
    (verdict,) = snapshot.verdicts
    return replace(snapshot, verdicts=(replace(verdict, map=replace(verdict.map, sysfs=disk, name="data")),))


def reading(user, disk):
    mounted = (FileSystem(disk, (WWID,), ((user.kind, user.name),)),) if user.kind == MOUNT else ()
    return Users(users=(user,), file_systems=mounted, on_devices=((disk, (user,)),))


async def play(last_users, steps, user=SRV, disk=NAMESPACE, ended=list):
    """Play steps, and return how long the loss was held back. `read` reads the user, and `loss` the maps.

    A line with `+` reaches the agent only together with the next one.
    """
    snapshot = working(disk)
    tally = Tally()
    waits = []
    # a torn reading has the processes from before a close, and the disks from after the loss
    readings = {"read": reading(user, disk), "read-none": Users(), "read-torn": Users(users=(user,))}

    async def notice():
        began = time.monotonic()
        await last_users.wait_for_order(LOST, ended)
        return time.monotonic() - began

    await last_users.wait_for_order(snapshot, ended)
    last_users.see(snapshot)
    for step in steps.split():
        if step in readings:
            last_users.completed(readings[step], snapshot)
        elif step == "gone":
            last_users.is_alive = lambda _: False
        elif step in ("close", "add", "remove"):
            last_users.hear(Uevent("change", disk, is_close=True) if step == "close" else Uevent(step, disk))
        elif step == "loss":
            waits.append(asyncio.create_task(notice()))
            await asyncio.sleep(0.1)
        elif line := LINES.get(step.removesuffix("+")):
            text = line.replace("DISK", disk).replace("PATH", disk.replace("nvme0n", "nvme0c1n"))
            tally.read(Message(text, time=int(time.time())))
            assert not tally.is_empty
            if not step.endswith("+"):
                last_users.order.hear(tally.events())
                tally = Tally()
        else:
            await asyncio.sleep(float(step))
    return await waits[0] if waits else 0


def is_outage(steps, **options):
    async def work():
        last_users = LastUsers(None, "")
        await play(last_users, steps, **options)
        return bool(last_users.completed(Users(), LOST).ended)

    return timelapse.run(work())


@pytest.mark.parametrize(
    ("steps", "expected"),
    [
        ("rescan mount read unmount rescan loss", False),
        ("read unmount-xfs rescan loss", False),
        ("read unmount-btrfs disconnect loss", False),
        ("read loss 3 unmount rescan", False),
        ("read remove read-none loss 3 unmount rescan", False),
        pytest.param("read gone read-none unmount rescan loss", False, id="a reading precedes the uevent"),
        pytest.param("read gone read-none rescan unmount loss", True, id="it does so after the other order"),
        pytest.param("read rescan unmount rescan loss", False, id="another namespace went first"),
        pytest.param("read unmount+ rescan+ loss 20 rescan", False, id="the journal is late"),
        pytest.param("read unmount rescan failed-read loss", False, id="a probe fails"),
        pytest.param("read unmount disconnect failed-request loss", False, id="a probe finds no path"),
        pytest.param("read rescan unmount loss", True, id="an old kernel logs no error"),
        pytest.param("read rescan unmount loss 20 rescan", True, id="it returns"),
        ("read rescan stop unmount rescan loss", True),
        ("read rescan unmount lost-write rescan loss", True),
        pytest.param("unmount 5 mount read rescan loss", True, id="an earlier unmount"),
        ("read unmount-other rescan loss", True),
        pytest.param("read loss", True, id="no journal"),
    ],
)
def test_a_mount_on_a_namespace(steps, expected):
    assert is_outage(steps) == expected


@pytest.mark.parametrize(
    ("steps", "expected"),
    [
        ("read unmount no-path loss", False),
        pytest.param("read unmount loss", False, id="multipathd removes the closed map"),
        ("no-path 30 read unmount loss no-path", False),
        ("read no-path unmount loss", True),
        ("no-path 5 read unmount loss", True),
        ("read unmount lost-write no-path loss", True),
    ],
)
def test_a_mount_on_a_map(steps, expected):
    assert is_outage(steps, disk=MAP) == expected


@pytest.mark.parametrize(
    ("steps", "expected"),
    [
        ("read close remove rescan loss", False),
        ("read close remove 1 loss 2 rescan", False),
        pytest.param("read 5 rescan 5 gone read-none close remove loss", False, id="a reading precedes the uevents"),
        pytest.param("read rescan gone read-none read-none close remove loss", False, id="two readings do"),
        pytest.param("read rescan gone read-torn close remove loss", False, id="a reading lacks only its disk"),
        pytest.param("read rescan gone read-torn remove loss", True, id="it lacks only the disk, which is not closed"),
        pytest.param("read rescan gone read-none remove close loss", True, id="it does so after the other order"),
        pytest.param("read rescan failed-read gone read-none close remove loss", True, id="it does so after an error"),
        pytest.param("read rescan gone read-none remove loss", True, id="it does so without a close"),
        pytest.param("read rescan gone read-none read-none remove loss", True, id="two do so without a close"),
        pytest.param("read gone read-none 30 close remove rescan loss", True, id="a close is too late to be queued"),
        ("read disconnect failed-request gone read-none close 1 remove loss", True),
        ("read rescan remove close loss", True),
        ("read failed-read close remove rescan loss", True),
        pytest.param("read disconnect failed-request close remove loss", True, id="its request finds no path"),
        pytest.param("read disconnect close remove loss 1 failed-read", True, id="the line of its error is late"),
        pytest.param("read close 1 read remove rescan loss", True, id="another writer has closed it"),
        pytest.param("read close remove loss", True, id="no journal"),
        pytest.param(
            "read failed-read close 0.7 remove rescan loss", True, id="the disk outlasts its exit on an error"
        ),
        pytest.param("read failed-read close 2 read-none 30 remove rescan loss", True, id="it does so for long"),
        pytest.param("read failed-read read-none 2 remove rescan loss", True, id="no uevent tells of a reader's exit"),
        pytest.param("read failed-read close 3 read-none failed-read remove loss", True, id="a probe fails too"),
        pytest.param("read close 0.7 remove rescan loss", False, id="the disk outlasts a clean close"),
        pytest.param("read close 2 rescan failed-read remove loss", False, id="a probe fails after a clean close"),
        pytest.param("read failed-read 30 close 2 remove rescan loss", False, id="it closes long after an error"),
        pytest.param("read failed-read read-none 1 read 30 close 1 remove loss", False, id="it has started again"),
        pytest.param("add 9 failed-read 60 read close remove rescan loss", True, id="it outlives its error"),
    ],
)
def test_a_program_on_a_namespace(steps, expected):
    assert is_outage(steps, user=LEDGER) == expected


@pytest.mark.parametrize(
    ("steps", "is_hit"), [("read failed-read close 1", True), ("read close 2 failed-read", False)]
)
def test_a_failed_read_counts_although_its_program_has_exited_and_the_lun_works(steps, is_hit):
    async def work():
        failures = Failures()
        await play(failures.last_users, f"{steps} read-none", user=LEDGER, disk=MAP)
        now = int(time.time())
        error = Event("request-failed", MAP, "I/O", first=now, last=now, luns=(WWID,), operation="READ")
        failures.hear_events([error], now)
        failures.logged.see_users(Users(), now)
        failures.see(working(MAP), Users(), now + 1)
        return failures.found.users if failures.found else ()

    assert timelapse.run(work()) == ((LEDGER,) if is_hit else ())


@pytest.mark.parametrize(("order", "is_released"), [("unmount rescan", True), ("rescan unmount", False)])
def test_the_order_also_counts_if_the_disk_is_back_before_its_loss_is_seen(order, is_released):
    """Unless the mount is released, the return of the LUN counts as the end of its failed I/O."""

    async def work():
        last_users = LastUsers(None, "")
        await play(last_users, f"read {order} remove read-none 20 add read-none loss")
        return SRV in last_users.memory.released

    assert timelapse.run(work()) == is_released


def test_an_unmount_after_the_loss_was_seen_releases_nothing():
    assert is_outage("read rescan loss 1 unmount rescan", ended=lambda _: [])


@pytest.mark.parametrize(
    ("steps", "ended", "seconds"),
    [
        ("read loss", lambda _: [], 0),
        ("read rescan stop loss", list, 0),
        ("read loss 3 unmount rescan", list, 3),
        ("read loss", list, JOURNAL_SECONDS),
    ],
)
def test_a_loss_waits_only_while_the_order_is_unknown(steps, ended, seconds):
    async def work():
        return await play(LastUsers(None, ""), steps, ended=ended)

    assert timelapse.run(work()) == pytest.approx(seconds, abs=0.5)


def test_the_users_are_read_again_when_a_program_that_had_just_started_counts():
    async def work():
        last_users = LastUsers(None, "")
        await play(last_users, "loss")
        async with asyncio.timeout(YOUNG_SECONDS + 1):
            return await last_users.wants_reading.wait()

    assert timelapse.run(work())


@pytest.mark.parametrize(("steps", "expected"), [("read unmount rescan loss", ()), ("read stop loss", (SRV,))])
def test_the_store_never_has_a_loss_with_a_user_that_left_before(steps, expected):
    async def work():
        async with MemoryStore() as store:
            publisher = Publisher(store)
            await store.put(users.KEY, users.encode([SRV], 0))
            await play(publisher.failures.last_users, steps)
            await publisher.publish(LOST, NodeInfo("running", 0, Versions()))
            return store.writes

    writes = timelapse.run(work())
    before_report = dict(writes[: [key for key, _ in writes].index(report.EXPECTED_KEY)])
    assert users.decode(before_report[users.KEY]).users == expected


@pytest.mark.parametrize(("steps", "expected"), [("read unmount rescan loss", ()), ("read stop loss", (SRV,))])
def test_a_slow_reading_does_not_bring_back_a_user_that_left_meanwhile(steps, expected):
    async def work():
        async with MemoryStore() as store:
            publisher, is_late = Publisher(store), asyncio.Event()
            last_users = publisher.failures.last_users

            async def outlasts_the_loss(found, _snapshot):
                await play(last_users, steps)
                await publisher.publish(LOST, NodeInfo("running", 0, Versions()))
                is_late.set()
                return found

            await store.put(users.KEY, users.encode([SRV], 0))
            publishing = asyncio.create_task(
                publish_users(
                    store,
                    lambda: LOST,
                    lambda _: reading(SRV, NAMESPACE),
                    outlasts_the_loss,
                    released=lambda: last_users.memory.released,
                )
            )
            await is_late.wait()
            await asyncio.sleep(1)
            publishing.cancel()
            return dict(store.writes)[users.KEY]

    assert users.decode(timelapse.run(work())).users == expected


@pytest.mark.parametrize(("steps", "expected"), [("read unmount rescan loss", ()), ("read stop loss", (SRV,))])
def test_a_node_without_its_store_reports_no_user_that_left_before_the_loss(steps, expected):
    async def work():
        agent = SimpleNamespace(snapshot=working(NAMESPACE), info=lambda _: NodeInfo("running", 0, Versions()))
        failures = Failures()
        own_report = OwnReport(lambda: agent, failures, lambda _: reading(SRV, NAMESPACE))
        own_report.read_users(agent.snapshot.devices)
        await play(failures.last_users, steps)
        agent.snapshot = LOST
        return own_report.values()[users.KEY]

    assert users.decode(timelapse.run(work())).users == expected


@pytest.mark.parametrize(("disks", "expected"), [((), (SRV,)), ((NAMESPACE,), ())])
def test_a_lost_namespace_does_not_get_the_users_of_the_next_disk_with_its_name(disks, expected):
    snapshot = NodeReading(Daemon.RUNNING, nvme=replace(LOST, dead={WWID: NAMESPACE}))
    own_report = OwnReport(
        lambda: SimpleNamespace(snapshot=snapshot),
        Failures(),
        lambda devices: reading(SRV, NAMESPACE) if devices else Users(),
        has_disk=disks.__contains__,
    )
    assert own_report.read_users(snapshot.devices).users == expected


def test_a_user_that_only_seemed_to_leave_is_published_again_at_once():
    async def work():
        agent, failures = SimpleNamespace(snapshot=working(MAP)), Failures()
        own_report = OwnReport(lambda: agent, failures, lambda _: reading(LEDGER, MAP))
        failures.last_users.see(agent.snapshot)
        own_report.read_users(agent.snapshot.devices)
        failures.last_users.hear(Uevent("change", MAP, is_close=True, of_volume=True))
        await asyncio.sleep(1)
        assert LEDGER in failures.last_users.memory.released
        following = asyncio.create_task(own_report.follow_changes())
        await asyncio.sleep(1)
        following.cancel()
        return own_report.has_new_users.is_set()

    assert timelapse.run(work())


def test_a_file_system_has_ended_if_its_superblock_or_else_its_mount_point_is_gone(tmp_path):
    (tmp_path / "sys/fs/ext4/dm-1").mkdir(parents=True)
    sysfs = Sysfs(tmp_path / "sys")
    in_container = FileSystem("dm-1", (WWID,), instance=superblock(sysfs, "dm-1"))
    replaced = FileSystem("dm-1", (WWID,), ((MOUNT, "/srv"),), instance="0")
    other, unmounted = (FileSystem("dm-2", (WWID,), ((MOUNT, place),)) for place in ("/srv", "/mnt"))
    earlier = in_container, replaced, other, unmounted
    assert ended_file_systems(sysfs, earlier) == []
    (tmp_path / "proc/1").mkdir(parents=True)
    (tmp_path / "proc/1/mountinfo").write_text("2 1 252:2 / /srv rw - vfat /dev/dm-2 rw\n")
    assert ended_file_systems(sysfs, earlier) == [replaced, unmounted]
