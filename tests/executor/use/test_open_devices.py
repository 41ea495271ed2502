"""The scan of real processes, and one that the kernel blocks."""

import asyncio
import os
import shutil
import subprocess
import tempfile
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

import pytest

from pathfleet.core.report.users import GUEST, PROGRAM
from pathfleet.core.storage.tasks import FindOpenDevices, OpenDevices, OpenDisk
from pathfleet.executor.use.open_devices import OpenDevicesWork
from pathfleet.system.use.scan import Scanner
from pathfleet.system.use.users import LunUsers
from tests.patience import block_until, until
from tests.system.processes import LUNS, MAP, host, process


@contextmanager
def running(root, name, file, flags):
    """Run a process that is the only real one below `root`. Yield a function that runs a line of shell in it."""
    descriptor = os.open(file, flags)
    command = shutil.copy("/bin/sh", root / name), "-c", 'while read line; do eval "$line"; echo; done', "-id", "104"
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=descriptor) as child:
        os.close(descriptor)
        (root / "proc").mkdir(exist_ok=True)
        for pid in child.pid, "self":
            (root / f"proc/{pid}").symlink_to(f"/proc/{pid}")

        def run(line):
            os.write(child.stdin.fileno(), f"{line}\n".encode())
            child.stdout.readline()

        run(":")
        yield run


@pytest.fixture
def disk(tmp_path):
    if os.geteuid() or not Path("/dev/loop-control").exists():
        pytest.skip("needs root and loop devices")
    (tmp_path / "disk").write_bytes(bytes(4096))
    device = subprocess.check_output(["losetup", "--find", "--show", tmp_path / "disk"], text=True).strip()
    yield Path(device)
    subprocess.run(["losetup", "--detach", device], check=True)


@pytest.mark.parametrize(
    ("name", "flags", "only_reads"),
    [("kvm", os.O_RDWR, [set()]), ("kvm", os.O_RDONLY, [{MAP}]), ("kvm", os.O_PATH, []), ("young", os.O_RDWR, [])],
)
def test_a_device_counts_by_its_number_and_its_access_mode(tmp_path, disk, name, flags, only_reads):
    number = disk.stat().st_rdev
    host(tmp_path, ["init"], {"sys/block/dm-0/dev": f"{os.major(number)}:{os.minor(number)}"})
    shutil.rmtree(tmp_path / "sys/block/loop0")  # the real device can have this name
    with running(tmp_path, name, disk, flags):
        report = LunUsers(tmp_path / "sys", lambda _: Scanner(tmp_path / "proc").scan()).read(LUNS)
    assert [user.only_reads for user in report.users if user.kind in (GUEST, PROGRAM)] == only_reads


def test_a_private_dev_neither_hides_nor_feigns_a_disk(tmp_path, disk):
    major, minor = os.major(disk.stat().st_rdev), os.minor(disk.stat().st_rdev)
    private = f"mount -t tmpfs none /dev; mknod /dev/any b {major} {minor}; exec 3</dev/any 4>/dev/dm-0; echo; read x"
    with running(tmp_path, "shell", "/dev/null", os.O_RDWR) as run:
        run(f"exec unshare --mount sh -ec '{private}'")
        (opener,) = Scanner(tmp_path / "proc").scan().openers
    assert opener.disks == {OpenDisk("/dev/any", f"{major}:{minor}", only_reads=True)}


@pytest.fixture
def image():
    """A file whose reader waits in open() for a writer. `tmp_path` can be in /dev/shm, which a scan skips."""
    with tempfile.TemporaryDirectory(dir="/var/tmp") as directory:
        os.mkfifo(file := Path(directory, "disk.raw"))
        yield file


@pytest.mark.skipif(os.geteuid() != 0, reason="another user's process is no guest")
def test_a_disk_that_opens_slowly_shows_in_the_next_scan(tmp_path, image):
    scanner, marker = Scanner(tmp_path / "proc"), tmp_path / "opens"
    with running(tmp_path, "kvm", "/dev/null", os.O_RDWR) as run, ThreadPoolExecutor() as pool:
        (guest,) = scanner.scan().openers
        opening = pool.submit(run, f": >{marker}; exec 3<{image}")
        try:
            block_until(marker.exists)
            block_until(lambda: "(kvm) S" in Path(f"/proc/{guest.pid}/stat").read_text())
            assert scanner.scan().openers == (guest,)
        finally:
            image.write_text("")
        opening.result()
        assert [disk.path for disk in scanner.scan().openers[0].disks] == [str(image)]


async def test_a_blocked_scan_has_one_thread_and_answers_late(tmp_path):
    host(tmp_path, ["lxc-start"], {"proc/77/task/77/children": "80"})
    process(tmp_path, 77, "lxc-start", [])
    process(tmp_path, 80, "init", [], "0::/lxc/104/ns\n")
    os.mkfifo(blocking := tmp_path / "proc/80/mountinfo")
    work, threads = OpenDevicesWork(tmp_path / "proc", None), set(threading.enumerate())
    assert await asyncio.gather(*(work.do(FindOpenDevices()) for _ in range(5))) == [OpenDevices()] * 5
    assert len(set(threading.enumerate()) - threads) == 1
    blocking.write_text("")
    await until(lambda: set(threading.enumerate()) <= threads)
    await asyncio.sleep(0)
    assert (await work.do(FindOpenDevices())).is_complete  # the next scan blocks too, so this is the late result
    os.close(os.open(blocking, os.O_RDWR))
