"""Check whether a block device is empty."""

from __future__ import annotations

import shlex
from pathlib import Path
from typing import Final

from pathfleet.errors import CannotTell
from pathfleet.system.process import program
from pathfleet.system.process.deadlines import waited
from pathfleet.system.process.program import Runner
from pathfleet.system.storage.lvm import run_tool

_READ_SECONDS: Final = 15.0
_FIRST_BYTES: Final = 1024 * 1024


async def data_on(device: Path, *, run: Runner = program.ended, first: int = _FIRST_BYTES) -> str | None:
    """Return a description of the data on a block device, or None if it is empty. Raises CannotTell.

    Looks for partition tables, for all signatures of blkid(8) and wipefs(8), and for nonzero bytes in the first MiB.
    """
    probed = await run_tool(run, "blkid", "--probe", "--output", "export", str(device), seconds=_READ_SECONDS)
    if probed.code == 8:
        return "several signatures (`wipefs` lists them)"
    if probed.code not in (0, 2):
        raise CannotTell(f"`blkid --probe {device}` returned exit code {probed.code}: {probed.said}")
    words = dict(line.partition("=")[::2] for line in probed.out.splitlines())
    if found := words.get("TYPE") or words.get("PTTYPE"):
        return f"{'a partition table' if 'TYPE' not in words else 'a signature'} ({found[:40]})"
    wiped = await run_tool(
        run, "wipefs", "--no-act", "--noheadings", "--parsable", "--output", "TYPE", str(device), seconds=_READ_SECONDS
    )
    if wiped.code != 0:
        command = f"`wipefs --no-act {shlex.quote(str(device))}`"
        raise CannotTell(f"{command} returned exit code {wiped.code}: {wiped.said}")
    if types := wiped.out.split():
        return f"a signature ({types[0][:40]})"
    return None if await _is_zero(device, first) else "data without a signature in its first MiB"


async def _is_zero(device: Path, length: int) -> bool:
    def look() -> bool:
        with device.open("rb", buffering=0) as file:
            return not any(file.read(length) or b"")

    try:
        return await waited(str(device), look, seconds=_READ_SECONDS)
    except OSError as error:
        raise CannotTell(f"cannot read {device}: {error.strerror}") from error
