"""Guests as real processes, each with two volumes of its own on the LUNs of a simulated host."""

from __future__ import annotations

import asyncio
import itertools
import os
import shutil
import socket
import subprocess
import sys
from collections.abc import Callable, Coroutine, Iterator
from contextlib import ExitStack
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import NamedTuple

import msgspec

from bench.row import Row
from tests.journald import can_run

GUESTS, DISKS_OF_GUEST = 200, 2
FIRST_ID = 100
_DESCRIPTORS, _DAEMONS = 100, 50


class Volume(NamedTuple):
    """The volume `dm-N` of a guest, which has the number of the loop device that the guest has open."""

    guest: int
    disk: int
    loop_device: str

    @property
    def number(self) -> int:
        return self.guest * DISKS_OF_GUEST + self.disk

    @property
    def device(self) -> str:
        return f"dm-{10_000 + self.number}"


def rows_of(module: str) -> Iterator[Row]:
    """Run a module that calls `measure`. It has its own process ids, so that other processes do not count."""
    if not (can_run() and Path("/dev/loop-control").exists()):
        yield Row("agent and executor", skipped="needs root, journald and loop devices")
        return
    isolated = "unshare", "--pid", "--kill-child", "--mount-proc", sys.executable, "-m", module
    with TemporaryDirectory(prefix="pathfleet-bench-", dir="/var/tmp") as directory, ExitStack() as stack:
        disks = [_loop_device(stack, Path(directory, f"disk{number}")) for number in range(GUESTS * DISKS_OF_GUEST)]
        yield from msgspec.json.decode(subprocess.check_output([*isolated, directory, *disks]), type=list[Row])


def measure(measured: Callable[[Path, list[Volume]], Coroutine[None, None, list[Row]]]) -> None:
    """Start the guests in the process of `rows_of`, and pass it the rows."""
    directory, *disks = sys.argv[1:]
    # a disk needs minutes to write and remove the files of all hosts
    subprocess.run(["mount", "-t", "tmpfs", "tmpfs", directory], check=True)
    volumes = [Volume(*divmod(number, DISKS_OF_GUEST), disk) for number, disk in enumerate(disks)]
    _waiting_until_return = [*_start_processes(Path(directory), volumes)]
    print(msgspec.json.encode(asyncio.run(measured(Path(directory), volumes))).decode())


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


def _start_processes(directory: Path, volumes: list[Volume]) -> Iterator[subprocess.Popen[bytes]]:
    kvm = Path(shutil.copy("/bin/sh", directory / "kvm"))
    for guest, own in itertools.groupby(volumes, lambda volume: volume.guest):
        yield _start(kvm, ["-id", str(FIRST_ID + guest)], [volume.loop_device for volume in own], _DESCRIPTORS)
    for _ in range(_DAEMONS):
        yield _start(Path("/bin/sh"), [], [], 15)


def add_volumes(block: Path, volumes: list[Volume]) -> dict[str, list[str]]:
    """Write the volumes, and counters for all devices. Return the maps of each volume.

    The volumes use all LUNs. For an unused one, the executor would need the kernel's device-mapper.
    """
    maps = sorted(each.name for each in block.glob("dm-*"))
    maps_by_volume = {}
    for place, volume in enumerate(volumes):
        lun, number = place % len(maps), Path(volume.loop_device).stat().st_rdev
        below = maps_by_volume[volume.device] = maps[lun :: len(volumes)]
        files = {
            block / volume.device / "dev": f"{os.major(number)}:{os.minor(number)}",
            block / volume.device / "dm/name": f"san{lun}-vm--{FIRST_ID + volume.guest}--disk--{volume.disk}",
            block / volume.device / "dm/uuid": f"LVM-{lun:032}{volume.number:032}",
            **{block / map_ / "holders" / volume.device: "" for map_ in below},
        }
        for file, text in files.items():
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(text)
    for device in block.iterdir():
        write_counters(device, 1000)
    return maps_by_volume


def write_counters(device: Path, requests: int) -> None:
    """Write so many reads and as many writes, of 4 KiB and 1 ms each. The file is never empty meanwhile."""
    one_way = requests, 0, requests * 8, requests
    fields = *one_way, *one_way, 0, requests, 2 * requests, 0, 0, 0, 0, 0, 0
    with os.fdopen(os.open(device / "stat", os.O_WRONLY | os.O_CREAT, 0o644), "w", encoding="ascii") as file:
        print(*(f"{field:8}" for field in fields), file=file)
