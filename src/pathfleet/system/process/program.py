"""Run a program to its end, within a deadline.

At the deadline, a program that only reads is killed. A program that changes devices receives only SIGTERM, because LVM
killed between suspend and resume leaves the users of a device blocked.
"""

from __future__ import annotations

import asyncio
import contextlib
import fcntl
import os
import shlex
import signal
import subprocess
from asyncio.subprocess import DEVNULL, PIPE, Process
from collections.abc import Awaitable, Callable, Mapping
from pathlib import Path
from typing import Any, Final, Protocol

from msgspec import Struct

from pathfleet.errors import Busy, CannotTell, PathfleetError, StoreError
from pathfleet.system.process.deadlines import begun, deadline

_SAID_LIMIT: Final = 300
_KILL_SECONDS: Final = 0.5
#: The time to exit after SIGTERM.
_END_SECONDS: Final = 1.0
#: The processes that were killed and have not exited, with their program.
_killed: Final[dict[Process, str]] = {}


class Ended(Struct, frozen=True):
    """The result of a program: its exit code, its output, and its error output."""

    code: int
    out: str
    complaint: str

    @property
    def said(self) -> str:
        """The end of the error output, in one line, or the signal that stopped the program."""
        silent = f"stopped by signal {-self.code}" if self.code < 0 else "no error output"
        return "; ".join(self.complaint.split("\n")).strip("; ")[-_SAID_LIMIT:] or silent


class NotDone(PathfleetError, code="not-done"):
    """A program did not start, or did not finish in time."""


class StillRunning(CannotTell):
    """A program that changes something ignores SIGTERM at its deadline. `end` is done when it exits."""

    def __init__(self, reason: str, end: asyncio.Future[Any]) -> None:
        super().__init__(reason)
        self.end = end


#: Runs a program for its effect, as `run` does.
Command = Callable[..., Awaitable[None]]


class Runner(Protocol):
    """A function that runs programs."""

    async def __call__(
        self, program: str, *arguments: str, deadline_seconds: float, environment: Mapping[str, str] | None = None
    ) -> Ended:
        """Run a program without a shell and without input. Raises NotDone."""


async def ended(
    program: str,
    *arguments: str,
    deadline_seconds: float,
    environment: Mapping[str, str] | None = None,
    umask: int = -1,
    given: bytes | None = None,
    stdin: int = DEVNULL,
    on_start: Callable[[int], None] = lambda _pid: None,
) -> Ended:
    """Run a program that can be killed, with `given` or else `stdin` as its standard input. Raises NotDone."""
    name = _name(program, *arguments)
    stdin = stdin if given is None else PIPE
    try:
        process = await asyncio.create_subprocess_exec(
            program, *arguments, stdin=stdin, stdout=PIPE, stderr=PIPE, env=environment, umask=umask
        )
    except OSError as error:
        raise NotDone(f"cannot run {name}: {error.strerror}") from error
    try:
        on_start(process.pid)
        async with deadline(deadline_seconds, NotDone(f"{name} did not finish within {deadline_seconds:g} s")):
            out, complaint = await process.communicate(given)
    finally:
        _killed[process] = program
        await _end(process)
        _forget_ended()
    return Ended(process.returncode or 0, out.decode(errors="replace"), complaint.decode(errors="replace"))


def is_blocked(program: str) -> bool:
    """Return whether a run of this program outlives its kill, because it waits in the kernel."""
    _forget_ended()
    return program in _killed.values()


def _forget_ended() -> None:
    for process in [each for each in _killed if each.returncode is not None]:
        del _killed[process]


class Changes:
    """Runs programs as `patient` does, but none while a program of an earlier process still runs.

    Each program has a shared lock on `file` as its standard input. LVM closes all other inherited descriptors. So the
    lock lasts as long as the program, even if this process exits.
    """

    def __init__(self, file: Path) -> None:
        self._file = file
        self._alone = False

    async def __call__(
        self, program: str, *arguments: str, deadline_seconds: float, environment: Mapping[str, str] | None = None
    ) -> Ended:
        """Run a program. Raises Busy if one of an earlier process runs, NotDone, StillRunning."""
        lock = self._locked()
        try:
            return await patient(
                program, *arguments, deadline_seconds=deadline_seconds, environment=environment, stdin=lock
            )
        finally:
            os.close(lock)

    def _locked(self) -> int:
        lock = os.open(self._file, os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW | os.O_CLOEXEC, 0o600)
        try:
            if not self._alone:
                fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
                self._alone = True
            fcntl.flock(lock, fcntl.LOCK_SH | fcntl.LOCK_NB)
        except BlockingIOError:
            os.close(lock)
            raise Busy(
                "a command from before the executor's restart still runs; nothing was changed. See"
                f" `fuser -v {shlex.quote(str(self._file))}`, and try again when it has finished"
            ) from None
        return lock


async def patient(
    program: str,
    *arguments: str,
    deadline_seconds: float,
    environment: Mapping[str, str] | None = None,
    stdin: int = DEVNULL,
) -> Ended:
    """Run a program that must not be killed, not even if this process exits.

    Raises NotDone if it did not start or finish, StillRunning if it continues after the deadline.
    """
    name = _name(program, *arguments)
    try:
        # asyncio would kill its subprocesses when the loop closes
        process = subprocess.Popen(  # noqa: ASYNC220, S603 - a thread waits for it; no shell
            (program, *arguments), stdin=stdin, stdout=PIPE, stderr=PIPE, env=environment
        )
    except OSError as error:
        raise NotDone(f"cannot run {name}: {error.strerror}") from error
    end = begun(process.communicate)
    done, _ = await asyncio.wait((end,), timeout=deadline_seconds)
    if not done:
        process.terminate()
        done, _ = await asyncio.wait((end,), timeout=_END_SECONDS)
    if not done:
        raise StillRunning(
            f"{name} is still running after {deadline_seconds:g} s because the LUN does not respond; it exits when the"
            " LUN does",
            end,
        )
    if process.returncode == -signal.SIGTERM:
        raise NotDone(f"{name} did not finish within {deadline_seconds:g} s and was stopped")
    out, complaint = end.result()
    return Ended(process.returncode, out.decode(errors="replace"), complaint.decode(errors="replace"))


async def run(program: str, *arguments: str, deadline_seconds: float, umask: int = -1) -> None:
    """Run a program for its effect. Raises StoreError if it fails."""
    try:
        done = await ended(program, *arguments, deadline_seconds=deadline_seconds, umask=umask)
    except NotDone as error:
        raise StoreError(str(error)) from error
    if done.code != 0:
        raise StoreError(f"{_name(program, *arguments)} failed with exit code {done.code}: {done.said}")


def _name(program: str, *arguments: str) -> str:
    """Return the command for an error."""
    return f"`{' '.join((program, *arguments))}`"


async def _end(process: Process) -> None:
    if process.returncode is not None:
        return
    process.kill()
    # a process that the kernel blocks exits later, and is reaped then
    with contextlib.suppress(TimeoutError):
        async with asyncio.timeout(_KILL_SECONDS):
            await process.wait()
