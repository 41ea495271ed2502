"""The CPU time and the INQUIRY commands of the checks of identity, with 1,000 LUNs."""

from __future__ import annotations

import asyncio
import statistics
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from tempfile import TemporaryDirectory

from bench.row import Row
from pathfleet.agent.doctor.identities import TURN_SECONDS
from pathfleet.core.storage.tasks import EVERY_PATH, CheckIdentities
from pathfleet.system.disks.inquiry import Inquirer
from pathfleet.system.disks.scsi import identification
from pathfleet.system.maps.sysfs import Sysfs

_LUNS = 1000
_PORTS = 4
_ROUNDS = 9
_TURNS_A_MINUTE = 60 / TURN_SECONDS
_DOUBTS = {"a path returns": "sd0x0", "a port reports changed assignments": "0:0:0", "all paths": EVERY_PATH}


class _Host:
    """Maps in a tree of ordinary files, and the answers of their paths."""

    def __init__(self, root: Path) -> None:
        self._disk = root / "disk"
        self._disk.touch()
        self._pages: dict[str, bytes] = {}
        self._asked: list[str] = []
        for lun in range(_LUNS):
            naa = f"6001405{lun:025x}"
            _write(root / f"block/dm-{lun}/dm/uuid", f"mpath-3{naa}")
            _write(root / f"block/dm-{lun}/dm/name", f"3{naa}")
            for port in range(_PORTS):
                name = f"sd{lun}x{port}"
                place = f"devices/host{port}/target{port}:0:0/{port}:0:0:{lun}/block/{name}"
                _write(root / place / "device/state", "running")
                _write(root / f"block/dm-{lun}/slaves/{name}", "")
                (root / "block" / name).symlink_to(f"../{place}")
                self._pages[name] = bytes.fromhex(f"0083001401030010{naa}")
        self._inquirer = Inquirer(Sysfs(root), self._ask)

    def _ask(self, device: str) -> bytes:
        self._asked.append(device)
        with suppress(OSError):  # an ordinary file rejects the ioctl
            identification(str(self._disk))
        return self._pages[device]

    async def measured(self, task: CheckIdentities) -> tuple[float, float, float]:
        """Return the best and the median CPU seconds of a check, and its commands."""
        self._asked.clear()
        seconds = []
        for _ in range(_ROUNDS):
            began = time.process_time()
            if (await self._inquirer.check(task)).strays:
                raise AssertionError("a healthy path leads to another LUN")
            seconds.append(time.process_time() - began)
        return min(seconds), statistics.median(seconds), len(self._asked) / _ROUNDS


def _write(file: Path, text: str) -> None:
    file.parent.mkdir(parents=True, exist_ok=True)
    file.write_text(text)


def rows() -> Iterator[Row]:
    with TemporaryDirectory(prefix="pathfleet-bench-") as directory:
        yield from asyncio.run(_rows(_Host(Path(directory))))


async def _rows(host: _Host) -> list[Row]:
    best, median, commands = (_TURNS_A_MINUTE * each for each in await host.measured(CheckIdentities(is_turn=True)))
    table = [
        Row("a healthy node: CPU time", 1000 * best, 1000 * median, "ms a minute"),
        Row("a healthy node: INQUIRY commands", commands, unit="a minute", at_most=_TURNS_A_MINUTE * _LUNS),
    ]
    for what, doubt in _DOUBTS.items():
        best, median, commands = await host.measured(CheckIdentities(doubts=(doubt,)))
        table += [
            Row(f"{what}: CPU time", 1000 * best, 1000 * median, "ms"),
            Row(f"{what}: INQUIRY commands", commands),
        ]
    return table
