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
from pathfleet.core.logs.kinds import KINDS, STOPPED, THIN_POOL_FAULTS
from pathfleet.errors import CannotTell
from pathfleet.system.process import deadlines, program

_OPTIONS: Final = "--system", "--quiet", "--output=json", "--output-fields=MESSAGE,_TRANSPORT,_SYSTEMD_UNIT"
_KERNEL: Final = "_TRANSPORT=kernel"
_MATCHES: Final = _KERNEL, "+", *(f"_SYSTEMD_UNIT={unit}" for unit in UNITS)
_PAST_LINES: Final = 50_000
#: Limits of the search for stopped file systems and thin pools before these lines.
_SEARCH_LINES: Final = 2000
_SEARCH_SECONDS: Final = 5.0
_CHECK_SECONDS: Final = 30.0
_CHUNK_BYTES: Final = 64 * 1024
_KILL_SECONDS: Final = 0.5
#: A file replaces those with its name in earlier directories: journald.conf(5).
_DIRECTORIES: Final = "usr/lib/systemd", "usr/local/lib/systemd", "run/systemd", "etc/systemd"
_SETTING: Final = re.compile(r"^[ \t]*(\w+)[ \t]*=[ \t]*(\S*)", re.MULTILINE)
#: The values with which messages are dropped. Failed requests have the level `err`.
_DROPPING: Final = {
    "Storage": "none",
    "ReadKMsg": "0|no?|f|false|off",
    "MaxLevelStore": "[0-2]|emerg|alert|crit",
}
#: The further levels that drop the messages of thin pools, which have the level `info` (dm-thin.c).
_BELOW_INFO: Final = "[3-5]|err|warning|notice"
#: On the kernel's command line, it outranks the files.
_LEVEL_AT_BOOT: Final = re.compile(r"(?<!\S)systemd\.journald\.max[_-]level[_-]store=(\S+)")
_PROCESSES: Final = "sys/fs/cgroup/system.slice/systemd-journald.service/cgroup.procs"
#: In /proc/PID/status: it waits for a disk or is stopped. The number grows whenever it has run and waits again.
_BLOCKED: Final = re.compile(r"^State:\s+[DT].*^voluntary_ctxt_switches:\s+(\d+)", re.MULTILINE | re.DOTALL)


class Journalctl:
    """The journal of this host. Of a long boot, only the last `past_lines` are read in full."""

    def __init__(self, command: Sequence[str] = ("journalctl",), *, past_lines: int = _PAST_LINES) -> None:
        self._program = command
        self._command: Sequence[str] = *command, *_OPTIONS, "--boot"
        self._past_lines = past_lines
        self._process: Process | None = None
        self._watch = JournaldWatch(Path("/"))
        self._environment = {**os.environ, "SYSTEMD_COLORS": "0"}

    @property
    def drops_info(self) -> bool:
        """Whether journald dropped messages of the level `info` at the last check."""
        return self._watch.drops_info

    async def follow(self, cursor: str) -> AsyncGenerator[Sequence[bytes], None]:
        """Yield the existing lines after a cursor, an empty batch, and then new lines. Raises PathfleetError."""
        await self._check()
        async with aclosing(self._after(cursor, f"--lines={'all' if cursor else self._past_lines}")) as past:
            async for lines in past:
                earlier = [] if cursor else await self._of_lasting_faults(before=_cursor_in(lines[0]))
                cursor = _cursor_in(lines[-1])
                yield earlier + lines
        if not cursor and not await self._output("--lines=1"):
            raise CannotTell("the journal has no entry of this boot; see `systemctl status systemd-journald`")
        yield []
        async with aclosing(self._after(cursor, "--lines=all", "--follow")) as news:
            async for lines in news:
                yield lines
        raise CannotTell("journalctl has stopped following the journal")

    async def backward(self, since: int, until: int) -> AsyncGenerator[Sequence[bytes], None]:
        """Yield the oldest entry, then the lines of a range in all boots, the newest first. Raises PathfleetError."""
        reader = Journalctl(self._program)  # this one's process goes on following
        reader._command = *self._program, *_OPTIONS
        await reader._check()
        async with aclosing(reader._after("", matches=())) as everything:
            oldest: list[bytes] = await anext(everything, [])
        yield oldest[:1]
        async with aclosing(reader._after("", "--reverse", f"--since=@{since}", f"--until=@{until + 1}")) as past:
            async for lines in past:
                yield lines

    async def _of_lasting_faults(self, *, before: str) -> list[bytes]:
        """Return the earlier lines about the state of file systems and thin pools, unless that takes too long."""
        lasting = {STOPPED, *THIN_POOL_FAULTS}
        kinds = [kind for kind in KINDS if not lasting.isdisjoint((kind.name, *kind.ends))]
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

    async def _after(
        self, cursor: str, *options: str, matches: Sequence[str] = _MATCHES
    ) -> AsyncGenerator[list[bytes], None]:
        """Run journalctl, and yield its lines in batches that are not empty."""
        # in older releases, --after-cursor skips another entry if that of the cursor has been deleted
        start = [f"--cursor={cursor}"] if cursor else []
        process = await self._start(*start, *options, *matches)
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
            raise CannotTell(_hangs("journalctl"))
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


def _hangs(name: str) -> str:
    """Return the reason for a program that makes no progress."""
    return f"{name} hangs; check the disk of /var/log/journal"


class JournaldWatch:
    """Finds out why messages cannot arrive: journald drops them, or it or its reader hangs.

    It looks at the host below `root` again and again. That blocks, so call it in a thread.
    """

    def __init__(self, root: Path) -> None:
        self.checked_at = 0.0
        self.drops_info = False
        self._root = root
        self._blocked = set[tuple[str, str, str]]()

    def obstacle(self, reader: int | None, now: float) -> str | None:
        """Return why messages do not reach the journalctl with this process id, None if nothing is in the way."""
        self.checked_at = now
        return self._hanging(reader) or self._dropping()

    def _hanging(self, reader: int | None) -> str | None:
        names = dict.fromkeys(_text(self._root / _PROCESSES).split(), "systemd-journald")
        if reader:
            names[str(reader)] = "journalctl"
        before, self._blocked = self._blocked, set()
        for pid, name in names.items():
            if waits := _BLOCKED.search(_text(self._root / f"proc/{pid}/status")):
                self._blocked.add((name, pid, waits[1]))
        return max((_hangs(name) for name, _, _ in before & self._blocked), default=None)

    def _dropping(self) -> str | None:
        settings = dict[str, str]()
        for file in self._files():
            settings.update(_SETTING.findall(_text(file)))
        if levels := _LEVEL_AT_BOOT.findall(_text(self._root / "proc/cmdline")):
            settings["MaxLevelStore"] = levels[-1]
        self.drops_info = bool(re.fullmatch(_BELOW_INFO, settings.get("MaxLevelStore", "").lower()))
        for name, values in _DROPPING.items():
            if re.fullmatch(values, settings.get(name, "").lower()):
                source = "the kernel's command line" if levels and name == "MaxLevelStore" else "journald.conf"
                return f"journald drops them, because {source} has {name}={settings[name]}"
        return None

    def _files(self) -> list[Path]:
        """Return the files of journald's configuration, of which the last one wins."""
        main, drop_ins = list[Path](), dict[str, Path]()
        for directory in _DIRECTORIES:
            if (file := self._root / directory / "journald.conf").exists():
                main = [file]
            drop_ins |= {drop_in.name: drop_in for drop_in in Path(f"{file}.d").glob("*.conf")}
        return main + [drop_ins[name] for name in sorted(drop_ins)]


def _text(file: Path) -> str:
    try:
        return file.read_text("utf-8", "replace")
    except OSError:
        return ""
