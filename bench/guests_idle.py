"""An idle agent and executor beside 200 guests, against those of release 0.6 in the same run."""

from __future__ import annotations

import asyncio
import os
import shutil
import socket
import subprocess
import sys
from collections.abc import Iterator
from contextlib import AsyncExitStack, ExitStack
from pathlib import Path
from tempfile import TemporaryDirectory

import msgspec

from bench import release
from bench.row import Row
from bench.services_idle import TOPOLOGY, Services
from pathfleet.agent._doctor.examination import PERIOD_SECONDS
from pathfleet.core._report import examination, users
from pathfleet.lab._fabric import san_file
from pathfleet.lab._fabric.san import San
from tests.journald import can_run

_GUESTS, _DESCRIPTORS, _LUNS, _DAEMONS = 200, 100, 50, 50
_WARM_UP_SECONDS = 120


def rows() -> Iterator[Row]:
    if not (can_run() and Path("/dev/loop-control").exists()):
        yield Row("agent and executor", skipped="needs root, journald and loop devices")
        return
    # with its own process ids, so that the other processes of the machine do not count
    isolated = "unshare", "--pid", "--kill-child", "--mount-proc", sys.executable, "-m", "bench.guests_idle"
    with TemporaryDirectory(prefix="pathfleet-bench-", dir="/var/tmp") as directory, ExitStack() as stack:
        disks = [_loop_device(stack, Path(directory, f"disk{number}")) for number in range(_LUNS)]
        yield from msgspec.json.decode(subprocess.check_output([*isolated, directory, *disks]), type=list[Row])


def _loop_device(stack: ExitStack, file: Path) -> str:
    file.write_bytes(bytes(4096))
    device = subprocess.check_output(["losetup", "--find", "--show", file], text=True).strip()
    stack.callback(subprocess.run, ["losetup", "--detach", device], check=True)
    return device


def _start(program: Path, arguments: list[str], files: list[str], descriptors: int) -> subprocess.Popen[bytes]:
    """Start a process that waits with these files, six sockets, and eventfds for the rest. It ends with this one."""
    opened = [os.open(file, os.O_RDWR) for file in files]
    opened += [socket.socket(socket.AF_UNIX).detach() for _ in range(6)]
    opened += [os.eventfd(0) for _ in range(descriptors - 3 - len(opened))]
    command = [program, "-c", "read line", *arguments]
    null = subprocess.DEVNULL
    started = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=null, stderr=null, pass_fds=opened)
    for descriptor in opened:
        os.close(descriptor)
    return started


def _start_processes(directory: Path, disks: list[str]) -> Iterator[subprocess.Popen[bytes]]:
    kvm = Path(shutil.copy("/bin/sh", directory / "kvm"))
    for guest in range(_GUESTS):
        own = [disks[guest % _LUNS], disks[(guest + 1) % _LUNS]]
        yield _start(kvm, ["-id", str(100 + guest)], own, _DESCRIPTORS)
    for _ in range(_DAEMONS):
        yield _start(Path("/bin/sh"), [], [], 15)


def _add_volumes(block: Path, disks: list[str]) -> None:
    """Write a volume for each guest. The first on each LUN has the number of a loop device."""
    maps = sorted(block.glob("dm-*"))
    for guest in range(_GUESTS):
        name, lun = f"dm-{1000 + guest}", guest % _LUNS
        number = Path(disks[lun]).stat().st_rdev if guest < _LUNS else os.makedev(252, 1000 + guest)
        files = {
            block / name / "dev": f"{os.major(number)}:{os.minor(number)}",
            block / name / "dm/name": f"san{lun}-vm--{100 + guest}--disk--0",
            block / name / "dm/uuid": f"LVM-{lun:032}{guest:032}",
            maps[lun] / "holders" / name: "",
        }
        for file, text in files.items():
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(text)


async def _measured(directory: Path, disks: list[str]) -> list[Row]:
    shape = san_file.load(TOPOLOGY.replace("1000", str(_LUNS)))
    san = San(shape, sockets=lambda _: f"{directory}/multipathd.sock", files=directory)
    both = {}
    for name, source in release.sources(directory / "release", "0.6").items():
        both[name] = Services(source, directory / name, san.node("node1"))
        _add_volumes(directory / name / "sys/block", disks)
    async with AsyncExitStack() as stack:
        await stack.enter_async_context(san.running())
        for services in both.values():
            await stack.enter_async_context(services.running())
        for services in both.values():
            await asyncio.wait_for(services.published(examination.KEY), 120)
        await asyncio.sleep(_WARM_UP_SECONDS)
        _check(both)
        for services in both.values():
            services.begin()
        await asyncio.sleep(PERIOD_SECONDS)
        _check(both)
        now, before = (sum(both[name].cpu_seconds().values()) for name in ("now", "0.6"))
    return [
        Row("CPU", now / PERIOD_SECONDS * 100, unit="% of a core"),
        Row("CPU over 0.6", now / before, unit="x", at_most=1.1),
    ]


def _check(both: dict[str, Services]) -> None:
    for name, services in both.items():
        report = users.decode(services.value(users.KEY))
        guests = sum(user.kind == users.GUEST for user in report.users)
        if guests != _GUESTS or report.by_open_devices != (name == "now"):
            raise RuntimeError(f"{name} reports {guests} guests, by open devices: {report.by_open_devices}")


if __name__ == "__main__":
    processes = [*_start_processes(Path(sys.argv[1]), sys.argv[2:])]
    print(msgspec.json.encode(asyncio.run(_measured(Path(sys.argv[1]), sys.argv[2:]))).decode())
