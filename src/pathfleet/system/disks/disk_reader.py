"""Run the programs that read disks, such as LVM, one at a time on the whole node. Needs root.

Such a program cannot be killed while a disk holds its read. It has a lock as its standard input, so the lock lasts as
long as the program, even if the process that started it exits.
"""

from __future__ import annotations

import asyncio
import fcntl
import hashlib
import os
import time
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final

import msgspec
from msgspec import Struct

from pathfleet.errors import CannotTell
from pathfleet.system.process.program import Ended, NotDone, ended

_STEP_SECONDS: Final = 0.05
#: A program that has waited for its turn does not start with less time left.
_LEAST_SECONDS: Final = 1.0


class _Run(Struct, frozen=True):
    """The program that has the lock. All times are by the monotonic clock, which processes share."""

    program: str
    pid: int
    deadline: float
    version: int = 1


class _Result(Struct, frozen=True):
    began: float
    ended: Ended
    version: int = 1


_RUN: Final = msgspec.json.Decoder(_Run)
_RESULT: Final = msgspec.json.Decoder(_Result)


class DiskReader(Struct, frozen=True):
    """A `Runner` with its files in `directory`.

    With `shares_since`, it takes the result of an equal command that began after this time. So LVM runs once although
    a doctor and the executor both examine the node. With `has_spare`, one program can run beside one that hangs.
    """

    directory: Path = Path("/run/pathfleet-lvm")
    shares_since: float | None = None
    has_spare: bool = False

    async def __call__(
        self, program: str, *arguments: str, deadline_seconds: float, environment: Mapping[str, str] | None = None
    ) -> Ended:
        """Run a program in its turn. Raises NotDone, and CannotTell if it or an earlier one hangs."""
        if self.has_spare and self.hanging():
            spare = DiskReader(self.directory / "spare")
            return await spare(program, *arguments, deadline_seconds=deadline_seconds, environment=environment)
        deadline = time.monotonic() + deadline_seconds
        try:
            with self._lock_file() as lock:
                await self._wait_for_turn(lock, deadline)
                return await self._run(lock, (program, *arguments), deadline, environment)
        except OSError as error:
            raise CannotTell(f"cannot use {self.directory}: {error.strerror}") from error
        except NotDone as error:
            if hanging := self.hanging():
                raise CannotTell(hanging) from error
            raise

    def hanging(self) -> str | None:
        """Return a clause that names the program that outlives its deadline, None without one."""
        with suppress(OSError, msgspec.DecodeError), (self.directory / "lock").open("rb") as lock:
            run = _RUN.decode(lock.read())
            if time.monotonic() >= run.deadline and not _try_lock(lock.fileno()):
                return (
                    f"{run.program} (process {run.pid}) still waits for a disk, and exits when the disk responds;"
                    " find the stalled or failed LUN with `pathfleet status`, and repair it"
                )
        return None

    @contextmanager
    def _lock_file(self) -> Iterator[int]:
        self.directory.mkdir(mode=0o700, exist_ok=True)
        lock = os.open(self.directory / "lock", os.O_RDWR | os.O_CREAT | os.O_NOFOLLOW | os.O_CLOEXEC, 0o600)
        try:
            yield lock
        finally:
            os.close(lock)

    async def _wait_for_turn(self, lock: int, deadline: float) -> None:
        was_hanging = False
        while not _try_lock(lock):
            hanging = self.hanging()
            if hanging and was_hanging:  # a killed program needs a moment to exit
                raise CannotTell(hanging)
            if time.monotonic() >= deadline - _LEAST_SECONDS:
                raise CannotTell(
                    hanging or f"another program still reads the disks; see `fuser -v {self.directory}/lock`"
                )
            was_hanging = bool(hanging)
            await asyncio.sleep(_STEP_SECONDS)
        os.ftruncate(lock, 0)

    async def _run(
        self, lock: int, command: tuple[str, ...], deadline: float, environment: Mapping[str, str] | None
    ) -> Ended:
        def note_start(pid: int) -> None:
            with suppress(OSError):  # the lock works without the name
                os.pwrite(lock, msgspec.json.encode(_Run(Path(command[0]).name, pid, deadline)), 0)

        if shared := self._shared_result(command):
            return shared
        began = time.monotonic()
        result = await ended(
            *command, deadline_seconds=deadline - began, environment=environment, stdin=lock, on_start=note_start
        )
        self._share(command, _Result(began, result))
        return result

    def _shared_result(self, command: tuple[str, ...]) -> Ended | None:
        if self.shares_since is None:
            return None
        try:
            result = _RESULT.decode(self._result_file(command).read_bytes())
        except (OSError, msgspec.DecodeError):
            return None
        return result.ended if self.shares_since <= result.began <= time.monotonic() else None

    def _share(self, command: tuple[str, ...], result: _Result) -> None:
        if self.shares_since is not None:
            with suppress(OSError):
                self._result_file(command).write_bytes(msgspec.json.encode(result))

    def _result_file(self, command: tuple[str, ...]) -> Path:
        return self.directory / hashlib.sha256(repr(command).encode()).hexdigest()


DISK_READER: Final = DiskReader()


def _try_lock(lock: int) -> bool:
    try:
        fcntl.flock(lock, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except BlockingIOError:
        return False
    return True
