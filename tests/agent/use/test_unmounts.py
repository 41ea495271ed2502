"""A mount has released its LUN only if it was seen gone while the LUN worked."""

import asyncio
import subprocess
import threading
import time
from contextlib import asynccontextmanager

import pytest
from msgspec.structs import replace

from pathfleet.agent.io_errors.failure_users import FailureUsers
from pathfleet.agent.io_errors.path_losses import Loss, PathLosses
from pathfleet.agent.use.last_users import LastUsers, follow_unmounts
from pathfleet.core.maps.maps import Daemon
from pathfleet.core.report.node_reading import NodeReading
from pathfleet.system.maps.sysfs import Sysfs
from pathfleet.system.maps.uevents import Uevent
from pathfleet.system.use import mount_changes
from tests.core.matrix.reports import MAP
from tests.core.use.sites import SRV, VG, VM, W, having

(WWID,) = W
DISK = "nvme0n1"
LOST = NodeReading(Daemon.RUNNING, nvme=NodeReading(Daemon.RUNNING, gone=MAP.maps, dead={WWID: DISK}))


class Working(NodeReading, frozen=True):
    @property
    def devices(self):
        return {WWID: DISK}


WORKING = Working(Daemon.RUNNING)


def knowing(*users):
    last_users = LastUsers(None, "")
    last_users.completed(having(*users), WORKING)
    return last_users


def look(last_users, *places, snapshot=WORKING):
    last_users.see_mounts(places, snapshot, lambda _: True)


def ended(last_users):
    return list(last_users.completed(having(), LOST).ended)


def test_an_unmount_releases_no_other_user():
    look(last_users := knowing(SRV, VM))
    assert ended(last_users) == [VM]


def test_an_unmount_from_an_unusable_lun_releases_nothing():
    look(last_users := knowing(SRV), snapshot=LOST)
    assert ended(last_users) == [SRV]


@pytest.mark.parametrize("event", [Uevent("remove", DISK), Uevent("change", DISK, "PATH_FAILED", valid_paths=0)])
def test_a_failure_counts_before_the_maps_are_read(event):
    last_users = knowing(SRV, VM)
    last_users.hear(event)
    look(last_users)
    last_users.completed(having(), WORKING)
    assert ended(last_users) == [VM, SRV]


@pytest.mark.parametrize(("snapshot", "expected"), [(WORKING, [SRV]), (LOST, [])], ids=["same LUN", "next LUN"])
def test_a_mount_point_is_used_again(snapshot, expected):
    look(last_users := knowing(SRV))
    look(last_users, SRV.name, snapshot=snapshot)
    assert ended(last_users) == expected


@pytest.mark.parametrize(("delay", "expected"), [(-10, []), (10, [SRV])])
def test_only_a_later_reading_takes_a_release_back(delay, expected):
    look(last_users := knowing(SRV))
    last_users.completed(having(SRV), WORKING, time.monotonic() + delay)
    assert ended(last_users) == expected


@pytest.mark.parametrize(("others", "stay"), [([VG, VM], True), ([VG], False)])
def test_failed_io_keeps_the_other_users(others, stay):
    def losses_of(*users):
        return {WWID: Loss(0, whom=frozenset((user.kind, user.name) for user in users))}

    losses = PathLosses(losses_of(SRV, *others), FailureUsers())
    losses.forget_users([SRV])
    assert losses.with_users == (losses_of(*others) if stay else {})


@pytest.fixture
def host(tmp_path):
    """Run commands in a private mount namespace, whose shell is process 1 below `tmp_path`."""
    shell = ["unshare", "--map-root-user", "--mount", "sh", "-e"]
    if subprocess.run([*shell, "-c", "true"], check=False).returncode:
        pytest.skip("needs a mount namespace")
    with subprocess.Popen(shell, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True, cwd=tmp_path) as process:

        def run(commands):
            print(f"{commands}; echo done", file=process.stdin, flush=True)
            assert process.stdout.readline() == "done\n"

        run(f"mkdir -p srv proc sys/block/{DISK}; ln -s /proc/$$ proc/1; echo 8 > sys/block/{DISK}/size")
        yield run


def block_until(condition):
    deadline = time.monotonic() + 20
    while not condition():
        assert time.monotonic() < deadline
        time.sleep(0.001)


@asynccontextmanager
async def running(watcher):
    before = set(threading.enumerate())
    task = asyncio.create_task(watcher)
    await asyncio.sleep(0)
    (thread,) = set(threading.enumerate()) - before
    yield
    task.cancel()
    await asyncio.wait([task])
    block_until(lambda: not thread.is_alive())


@pytest.mark.system
@pytest.mark.parametrize(
    ("first", "is_released"),
    [("true", True), (f"echo 0 > sys/block/{DISK}/size", False), (f"rm -r sys/block/{DISK}", False)],
    ids=["working", "dying", "gone"],
)
def test_a_real_unmount_is_judged_while_the_loop_is_busy(host, tmp_path, first, is_released):
    host(f"mount -t tmpfs systemd-1 srv; mount -t tmpfs /dev/{DISK} srv")
    mount = replace(SRV, name=str(tmp_path / "srv"))
    last_users = knowing(mount)
    before = last_users.memory

    async def work():
        async with running(follow_unmounts(last_users, lambda: WORKING, Sysfs(tmp_path / "sys"))):
            host(f"{first}; umount srv")
            block_until(lambda: last_users.memory is not before)

    asyncio.run(work())
    assert last_users.wants_reading.is_set() == is_released
    assert ended(last_users) == ([] if is_released else [mount])


@pytest.mark.system
def test_many_changes_get_a_small_share_of_the_cpu(host, tmp_path, monkeypatch):
    monkeypatch.setattr(mount_changes, "_BURST_CPU_SECONDS", 0)
    looks = []

    def costly_look():
        looks.append(time.monotonic())
        end = time.thread_time() + 0.003
        while time.thread_time() < end:
            pass

    async def work():
        async with running(mount_changes.watch_mounts(tmp_path / "proc", costly_look)):
            host("true")
            assert not looks
            host("mount -t tmpfs none srv")
            block_until(lambda: looks)
            host("umount srv")
            block_until(lambda: len(looks) == 2)

    asyncio.run(work())
    assert looks[1] - looks[0] >= 0.3
