"""Follow the messages of the kernel and the storage daemons with journalctl.

This process never opens the journal itself, because it can be on a LUN that hangs. journalctl exits when its pipe is
closed, so it does not outlive a killed executor.
"""

from __future__ import annotations

import asyncio
import os
import re
import time
from asyncio.subprocess import DEVNULL, PIPE, Process
from collections.abc import AsyncGenerator, Sequence
from contextlib import aclosing, suppress
from functools import partial
from pathlib import Path
from typing import Final

from pathfleet.core.logs.journal import UNITS, entry_of
from pathfleet.core.logs.kinds import KINDS
from pathfleet.errors import CannotTell
from pathfleet.system.logs import journald
from pathfleet.system.process import deadlines, program

_OPTIONS: Final = "--system", "--boot", "--quiet", "--output=json", "--output-fields=MESSAGE,_TRANSPORT,_SYSTEMD_UNIT"
_KERNEL: Final = "_TRANSPORT=kernel"
_MATCHES: Final = _KERNEL, "+", *(f"_SYSTEMD_UNIT={unit}" for unit in UNITS)
_PAST_LINES: Final = 50_000
#: Limits of the search for stopped file systems before these lines.
_SEARCH_LINES: Final = 2000
_SEARCH_SECONDS: Final = 5.0
_CHECK_SECONDS: Final = 30.0
_CHUNK_BYTES: Final = 64 * 1024
_KILL_SECONDS: Final = 0.5


class Journalctl:
    """The journal of this host. Of a long boot, only the last `past_lines` are read in full."""

    def __init__(self, command: Sequence[str] = ("journalctl",), *, past_lines: int = _PAST_LINES) -> None:
        self._command = *command, *_OPTIONS
        self._past_lines = past_lines
        self._process: Process | None = None
        self._watch = journald.Watch(Path("/"))
        self._environment = {**os.environ, "SYSTEMD_COLORS": "0"}

    async def follow(self, cursor: str) -> AsyncGenerator[Sequence[bytes], None]:
        """Yield the existing lines after a cursor, an empty batch, and then new lines. Raises PathfleetError."""
        await self._check()
        async with aclosing(self._after(cursor, f"--lines={'all' if cursor else self._past_lines}")) as past:
            async for lines in past:
                earlier = [] if cursor else await self._of_file_systems(before=_cursor_in(lines[0]))
                cursor = _cursor_in(lines[-1])
                yield earlier + lines
        if not cursor and not await self._output("--lines=1"):
            raise CannotTell("the journal has no entry of this boot; see `systemctl status systemd-journald`")
        yield []
        async with aclosing(self._after(cursor, "--lines=all", "--follow")) as news:
            async for lines in news:
                yield lines
        raise CannotTell("journalctl has stopped following the journal")

    async def _of_file_systems(self, *, before: str) -> list[bytes]:
        """Return the earlier lines about stopped and mounted file systems, unless the search takes too long."""
        kinds = [kind for kind in KINDS if "filesystem-stopped" in (kind.name, *kind.ends)]
        patterns = "|".join(re.sub(r"\?P<\w+>", "", pattern) for kind in kinds for pattern in kind.kernel)
        search = "--reverse", f"--cursor={before}", f"--lines={_SEARCH_LINES}", f"--grep=^({patterns})", _KERNEL
        try:
            return _without(before, await self._output(*search))[::-1]
        except program.NotDone:
            return []

    async def _output(self, *arguments: str) -> list[bytes]:
        ended = await program.ended(
            *self._command, *arguments, deadline_seconds=_SEARCH_SECONDS, environment=self._environment
        )
        return ended.out.encode().splitlines()

    async def _after(self, cursor: str, *options: str) -> AsyncGenerator[list[bytes], None]:
        """Run journalctl, and yield its lines in batches that are not empty."""
        # in older releases, --after-cursor skips another entry if that of the cursor has been deleted
        start = [f"--cursor={cursor}"] if cursor else []
        process = await self._start(*start, *options, *_MATCHES)
        assert process.stdout is not None  # noqa: S101 - it is a pipe
        try:
            rest = b""
            while chunk := await self._read(process.stdout):
                *lines, rest = (rest + chunk).split(b"\n")
                if lines and cursor:
                    lines, cursor = _without(cursor, lines), ""
                if lines:
                    yield lines
            if code := await process.wait():
                raise CannotTell(f"journalctl has failed with exit code {code}; try `journalctl -b -k`")
        finally:
            await _end(process)

    async def _start(self, *arguments: str) -> Process:
        if self._process and self._process.returncode is None:
            raise CannotTell(journald.hangs("journalctl"))
        try:
            self._process = await asyncio.create_subprocess_exec(
                *self._command, *arguments, stdin=DEVNULL, stdout=PIPE, stderr=DEVNULL, env=self._environment
            )
        except OSError as error:
            raise CannotTell(f"cannot run journalctl: {error.strerror}") from error
        return self._process

    async def _read(self, output: asyncio.StreamReader) -> bytes:
        while True:
            if (seconds := self._watch.checked_at + _CHECK_SECONDS - time.monotonic()) > 0:
                with suppress(TimeoutError):
                    async with asyncio.timeout(seconds):
                        return await output.read(_CHUNK_BYTES)
            await self._check()

    async def _check(self) -> None:
        """Raise CannotTell if silence would not mean that there are no messages."""
        reader = self._process.pid if self._process and self._process.returncode is None else None
        look = partial(self._watch.obstacle, reader, time.monotonic())
        if obstacle := await deadlines.waited("the disk with journald.conf", look, seconds=_CHECK_SECONDS):
            raise CannotTell(obstacle)


def _cursor_in(line: bytes) -> str:
    entry = entry_of(line)
    if entry is None:
        raise CannotTell("journalctl prints entries of an unknown form")
    return entry.cursor


def _without(cursor: str, lines: list[bytes]) -> list[bytes]:
    """Return lines without the first one if it has this cursor."""
    # an entry that moves from /run to /var keeps only its boot, times and checksum
    is_same = bool(lines) and _cursor_in(lines[0]).rpartition(";b=")[2] == cursor.rpartition(";b=")[2]
    return lines[1:] if is_same else lines


async def _end(process: Process) -> None:
    with suppress(ProcessLookupError):
        process.kill()
    with suppress(TimeoutError):  # the kernel blocks it
        async with asyncio.timeout(_KILL_SECONDS):
            await process.communicate()
