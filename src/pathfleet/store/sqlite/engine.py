"""The store in one SQLite file, for the processes of one machine."""

from __future__ import annotations

import asyncio
import os
import re
import secrets
import time
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager, suppress
from pathlib import Path
from sqlite3 import Connection
from types import TracebackType
from typing import Final, NamedTuple, Self, TypeVar

from pathfleet.errors import LockBusy, SettingsError, StoreError
from pathfleet.store.common import processes
from pathfleet.store.common.contract import (
    LEASE_SECONDS,
    ONLINE_SECONDS,
    Change,
    File,
    Members,
    checked_content,
    checked_file,
    checked_key,
    checked_value,
    within_lease,
)
from pathfleet.store.common.extras import Extras
from pathfleet.store.common.worker import Worker
from pathfleet.store.sqlite import tables
from pathfleet.store.sqlite.database import SQLiteFile

T = TypeVar("T")

#: `changes` waits for further writes, so that it reports a burst once.
SETTLE_SECONDS: Final = 0.05
#: `changes` also looks after this time, in case a writer has not woken the others.
LOOK_SECONDS: Final = 5.0
#: The same while the kernel permits no watch, or the store fails.
POLL_SECONDS: Final = 0.5
#: `lock` tries again after this time.
LOCK_POLL_SECONDS: Final = 0.05

_URL = re.compile(r"sqlite:///([^/?#%\x00-\x1f][^?#%\x00-\x1f]*[^/?#%\x00-\x1f])")
# linux/inotify.h: the times or the number of links changed; the file was renamed
_IN_ATTRIB: Final = 0x4
_IN_MOVE_SELF: Final = 0x800


class _Mark(NamedTuple):
    """The revision up to which `changes` reported. Revisions of different openings cannot be compared."""

    opening: int
    revision: int


class SQLiteStore(Extras):
    """The store in the file at `path`, used by `node`, or read-only if `node` is None.

    `online_seconds`: validity of one `alive`. `lease_seconds`: lifetime of a lock. `deadline_seconds`: limit of each
    call except waiting for a lock.
    """

    clears_return = False
    is_proxmox = False
    has_proxmox_multipath = False

    def __init__(
        self,
        path: Path,
        *,
        node: str | None = None,
        online_seconds: float = ONLINE_SECONDS,
        lease_seconds: float = LEASE_SECONDS,
        deadline_seconds: float = 5.0,
    ) -> None:
        self.node = node
        self._path = path
        self._online_seconds = online_seconds
        self._lease_seconds = lease_seconds
        self._file = SQLiteFile(
            path,
            tables.SCHEMA,
            version=tables.VERSION,
            read_only=node is None,
            patience_seconds=deadline_seconds * 0.4,
        )
        self._worker = Worker(str(path), deadline_seconds=deadline_seconds, remedy="check whether its disk responds")
        self._watch = FileWatch(path, self._wake)
        self._woken = asyncio.Event()

    @classmethod
    def from_url(cls, url: str, *, node: str | None = None) -> Self:
        """Return the store at `sqlite:///PATH`, which is the file /PATH. Raises SettingsError."""
        match = _URL.fullmatch(url)
        if match is None:
            raise SettingsError(
                f"store = {url!r}: invalid URL; write sqlite:///var/lib/pathfleet/store.db for"
                " /var/lib/pathfleet/store.db (three slashes, an absolute path without ? # %)"
            )
        return cls(Path("/", match[1]), node=node)

    async def __aenter__(self) -> Self:
        self._worker.open()
        try:
            await self._read(tables.latest)
        except BaseException:
            await self._close()
            raise
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        await self._close()

    async def verify(self) -> None:
        """Raise StoreUnavailable if any page of the database is damaged, or all users can access it."""
        await self._worker.run(self._file.verify, writes=False)

    async def alive(self) -> None:
        node = self._writer()
        # It need not survive a power failure, and it is written every few seconds.
        await self._write(lambda connection: tables.alive(connection, node, self._online_seconds), kept=False)

    async def put(self, key: str, value: bytes) -> None:
        node, key, value = self._writer(), checked_key(key), checked_value(value)
        await self._write(lambda connection: tables.put(connection, node, key, value))

    async def clear(self, key: str) -> None:
        node, key = self._writer(), checked_key(key)
        await self._write(lambda connection: tables.clear(connection, node, key))

    async def values(self, node: str) -> dict[str, bytes]:
        query = "SELECT key, value FROM node_value WHERE node = ? AND value IS NOT NULL ORDER BY key"
        return dict(await self._read(lambda connection: connection.execute(query, (node,)).fetchall()))

    async def all_values(self) -> dict[str, dict[str, bytes]]:
        query = "SELECT node, key, value FROM node_value WHERE value IS NOT NULL ORDER BY node, key"
        found: dict[str, dict[str, bytes]] = {}
        for node, key, value in await self._read(lambda connection: connection.execute(query).fetchall()):
            found.setdefault(node, {})[key] = value
        return found

    async def members(self) -> Members:
        return await self._read(lambda connection: tables.members(connection, self._online_seconds))

    async def forget(self, node: str) -> None:
        self._writer()
        await self._write(lambda connection: tables.forget(connection, node, self._online_seconds))

    async def read(self, name: str) -> File | None:
        checked_file(name)
        return await self._read(lambda connection: tables.read(connection, name))

    async def file_names(self) -> list[str]:
        return await self._read(tables.file_names)

    async def swap(self, name: str, content: bytes | None, revision: str | None) -> str | None:
        self._writer()
        name, content = checked_file(name), checked_content(content)
        return await self._write(lambda connection: tables.swap(connection, name, content, revision))

    @asynccontextmanager
    async def lock(self, name: str, *, wait_seconds: float = 10.0) -> AsyncIterator[None]:
        node, name, token = self._writer(), checked_file(name), f"{secrets.token_hex(16)}@{processes.scope()}"
        try:
            await self._acquire(name, token, node, wait_seconds)
            # End the body before another node can take the lock.
            async with within_lease(name, asyncio.timeout(self._lease_seconds * 0.9)):
                yield
        finally:  # even if the wait was canceled, because the thread may have taken the lock anyway
            await self._worker.finish(
                lambda: self._file.write(lambda connection: tables.release(connection, name, token), kept=False)
            )

    async def changes(self) -> AsyncIterator[Change]:
        mark: _Mark | None = None
        first: Change | None = Change()
        self._watch.open()
        while self._worker.is_open:
            # taken before the query, so that a write during the query causes another one
            woken = self._woken
            try:
                mark, change, seconds = await self._look(mark)
            except StoreError:
                mark, change, seconds = None, first, POLL_SECONDS
            first = None
            if change is not None:
                yield change
            with suppress(TimeoutError):
                async with asyncio.timeout(seconds):
                    await woken.wait()
                if self._worker.is_open:
                    await asyncio.sleep(SETTLE_SECONDS)

    async def _look(self, mark: _Mark | None) -> tuple[_Mark, Change | None, float]:
        """Return the current mark, what changed since `mark`, and the seconds until the next look."""

        def look(connection: Connection) -> tuple[_Mark, Change | None, float]:
            seconds = LOOK_SECONDS if self._watch.renew() else POLL_SECONDS
            now = _Mark(self._file.openings, tables.latest(connection))
            if mark == now:
                return now, None, seconds
            if mark is None or mark.opening != now.opening or mark.revision > now.revision:
                return now, Change(), seconds
            return now, tables.changed(connection, mark.revision), seconds

        return await self._read(look)

    async def _acquire(self, name: str, token: str, node: str, wait_seconds: float) -> None:
        give_up = time.monotonic() + wait_seconds
        while holder := await self._write(
            lambda connection: tables.acquire(connection, name, token, node, self._lease_seconds), kept=False
        ):
            if time.monotonic() + LOCK_POLL_SECONDS > give_up:
                raise LockBusy(f"lock {name!r}: still held by {holder} after {wait_seconds:g} s; try again")
            await asyncio.sleep(LOCK_POLL_SECONDS)

    def _writer(self) -> str:
        if self.node is None:
            raise StoreError(f"store {self._path}: opened read-only")
        return self.node

    async def _read(self, work: Callable[[Connection], T]) -> T:
        return await self._worker.run(lambda: self._file.read(work), writes=False)

    async def _write(self, work: Callable[[Connection], T], *, kept: bool = True) -> T:
        def noting(connection: Connection) -> tuple[T, bool]:
            before = tables.latest(connection)
            return work(connection), tables.latest(connection) != before

        def write() -> T:
            result, is_change = self._file.write(noting, kept=kept)
            if is_change:
                touch(self._path)
            return result

        return await self._worker.run(write)

    def _wake(self) -> None:
        """Wake `changes`."""
        self._woken.set()
        self._woken = asyncio.Event()

    async def _close(self) -> None:
        await self._worker.close(self._file.close)
        self._watch.close()
        self._wake()


def touch(path: Path) -> None:
    """Wake other processes after a change of a file. inotify(7) reports the touch to their `FileWatch`.

    A change itself would be too early, because SQLite completes a commit in shared memory, which raises no event.
    """
    with suppress(OSError):  # they also look from time to time
        os.utime(path)


class FileWatch:
    """Calls `woken` in the event loop after each `touch` of the file, and after it was replaced."""

    def __init__(self, path: Path, woken: Callable[[], None]) -> None:
        self._path = path
        self._woken = woken
        self._events: int | None = None

    def open(self) -> None:
        """Start, if the kernel permits another watch. Call `renew` next."""
        import ctypes  # noqa: PLC0415 - most commands do not need it

        if self._events is None:
            self._libc = ctypes.CDLL(None)
            events = self._libc.inotify_init1(os.O_NONBLOCK | os.O_CLOEXEC)
            if events >= 0:
                self._events = events
                asyncio.get_running_loop().add_reader(events, self._read, events)

    def renew(self) -> bool:
        """Watch the file that is at the path now. Return whether that works. Blocks, so call it in a thread."""
        if self._events is None:
            return False
        watch: int = self._libc.inotify_add_watch(self._events, os.fsencode(self._path), _IN_ATTRIB | _IN_MOVE_SELF)
        return watch >= 0

    def close(self) -> None:
        """Stop."""
        events, self._events = self._events, None
        if events is not None:
            asyncio.get_running_loop().remove_reader(events)
            os.close(events)

    def _read(self, events: int) -> None:
        with suppress(BlockingIOError):
            os.read(events, 4096)
        self._woken()
