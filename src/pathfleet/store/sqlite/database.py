"""An SQLite file that several processes share: create it, open it, detect that it was replaced, and explain errors."""

from __future__ import annotations

import errno
import fcntl
import logging
import math
import os
import sqlite3
import time
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Any, TypeVar
from urllib.parse import quote

from pathfleet.errors import StoreUnavailable
from pathfleet.store.sqlite import rights

log = logging.getLogger(__name__)

T = TypeVar("T")

#: Identifies pathfleet's databases in their header ("pflt"), so that it never writes to another application's.
APPLICATION_ID = 0x70666C74
#: SQLite checks the deadline after this number of instructions, every few milliseconds.
_STEPS = 100_000
#: Larger than any valid row.
_VALUE_BYTES = 1 << 20
#: More than any valid database has.
_READ_BYTES = 1 << 28
#: RHEL 8 has SQLite 3.26, and RHEL 9 has 3.34. Their tables lack only the check of types.
_HAS_STRICT = sqlite3.sqlite_version_info >= (3, 37)

_MOVE_AWAY = "move the file and its -wal and -shm files away, then restore a backup with `pathfleet store restore`"
_READ_ONLY = (
    "its file system is read-only; if `dmesg` shows errors of it, unmount and check it, "
    "or else run `mount -o remount,rw MOUNTPOINT`"
)
_OTHERWISE = f"the operation failed; try again, and if it fails again, {_MOVE_AWAY}"
_NO_FILE = "no such file; start the agent with `systemctl start pathfleet-agent`, or correct the setting `store`"
_LOCKED = "locked by another process; try again, and find the process with `fuser -v FILE`"
_PERMISSIONS = "cannot open it; run this as root, or check the owner and mode of the file and its directory"
#: The cause and remedy of each of SQLite's primary result codes.
_REMEDIES = {
    sqlite3.SQLITE_BUSY: _LOCKED,
    sqlite3.SQLITE_LOCKED: _LOCKED,
    sqlite3.SQLITE_FULL: "no space left, nothing was changed; free some space",
    sqlite3.SQLITE_READONLY: "cannot write; check the owner and mode, and whether the file system is read-only",
    sqlite3.SQLITE_PERM: _PERMISSIONS,
    sqlite3.SQLITE_CANTOPEN: _PERMISSIONS,
    sqlite3.SQLITE_IOERR: "I/O error; check the free space and the kernel log",
    sqlite3.SQLITE_INTERRUPT: (
        "this machine is too busy, or it contains more data than can be read in time; only if this also happens on an"
        f" idle machine, {_MOVE_AWAY}"
    ),
    sqlite3.SQLITE_TOOBIG: f"it contains too much data; {_MOVE_AWAY}",
    sqlite3.SQLITE_NOTADB: f"not a database; {_MOVE_AWAY}",
    sqlite3.SQLITE_CORRUPT: f"damaged; {_MOVE_AWAY}",
}


class SQLiteFile:
    """The file at `path`, for use by one thread. It opens on first use, and again after the file was replaced.

    A missing file is created with the statements of `schema`, unless `read_only`. `patience_seconds` limits the wait
    for other processes. All errors are StoreUnavailable.
    """

    def __init__(
        self, path: Path, schema: Sequence[str], *, version: int, read_only: bool, patience_seconds: float
    ) -> None:
        self.path = path
        self._schema = schema
        self._version = version
        self._read_only = read_only
        self.patience_seconds = patience_seconds
        self._connection: sqlite3.Connection | None = None
        self._opened_file: tuple[int, int] | None = None
        self._opened_wal: tuple[int, int] | None = None
        self._wal = self._shm = path
        #: SQLite aborts a statement at this time.
        self._end = math.inf
        self._left_bytes = _READ_BYTES
        #: Revisions of two openings cannot be compared, because the file may have been replaced.
        self.openings = 0

    def read(self, work: Callable[[sqlite3.Connection], T]) -> T:
        """Return the result of `work` on a snapshot."""
        return self._run("BEGIN", work)

    def write(self, work: Callable[[sqlite3.Connection], T], *, kept: bool = True) -> T:
        """Run `work` in a transaction, which survives a power failure if `kept`.

        `work` runs again if the file was replaced meanwhile.
        """
        return self._run("BEGIN IMMEDIATE", work, synchronous="FULL" if kept else "NORMAL")

    def verify(self) -> None:
        """Check all pages and the mode."""
        (result,), mode = self.read(
            lambda connection: (connection.execute("PRAGMA integrity_check(1)").fetchone(), self.path.stat().st_mode)
        )
        if result != "ok":
            raise self._refusal(f"{_REMEDIES[sqlite3.SQLITE_CORRUPT]} ({result.splitlines()[-1]})")
        if mode & 0o006:
            raise self._refusal("all users have access to it, and it can contain passwords; run `chmod 600 FILE`")

    def close(self) -> None:
        """Close the file. The next use opens it again."""
        connection, self._connection = self._connection, None
        if connection is not None:
            with suppress(sqlite3.Error):
                connection.close()

    def _run(self, begin: str, work: Callable[[sqlite3.Connection], T], synchronous: str = "FULL") -> T:
        try:
            for _ in range(3):
                self._end, self._left_bytes = time.monotonic() + self.patience_seconds, _READ_BYTES
                connection = self._current()
                connection.execute(f"PRAGMA synchronous = {synchronous}")
                with connection:
                    connection.execute(begin)
                    self._end = time.monotonic() + self.patience_seconds
                    result = work(connection)
                if self._in_place():  # otherwise the change went into a file that was replaced
                    return result
        except sqlite3.Error as error:
            raise self._explained(error) from error
        except OSError as error:
            self.close()
            if self._read_only and isinstance(error, FileNotFoundError):
                raise self._refusal(_NO_FILE) from error
            if error.errno == errno.EROFS:
                raise self._refusal(_READ_ONLY) from error
            if isinstance(error, PermissionError):
                raise self._refusal(f"{_PERMISSIONS} ({error.strerror})") from error
            raise self._refusal(f"{error}; check that its directory exists and that this user can write it") from error
        raise self._refusal("another program replaces the file repeatedly; stop that program")

    def _explained(self, error: sqlite3.Error) -> StoreUnavailable:
        code = getattr(error, "sqlite_errorcode", sqlite3.SQLITE_ERROR) & 0xFF
        if code not in (sqlite3.SQLITE_BUSY, sqlite3.SQLITE_FULL):
            self.close()  # only a new connection notices some repairs
        if code in (sqlite3.SQLITE_CANTOPEN, sqlite3.SQLITE_READONLY, sqlite3.SQLITE_IOERR):
            with suppress(OSError):
                if os.statvfs(self.path).f_flag & os.ST_RDONLY:
                    return self._refusal(f"{_READ_ONLY} ({error})")
        if not _HAS_STRICT and '"STRICT"' in str(error):
            return self._refusal(
                f"it needs SQLite 3.37, and this machine has {sqlite3.sqlite_version}; run `pathfleet store backup`"
                " where it was created, and `pathfleet store restore` here"
            )
        return self._refusal(f"{_REMEDIES.get(code, _OTHERWISE)} ({error})")

    def _in_place(self) -> bool:
        """Whether the open file and its log are still those at the path."""
        return (self._opened_file, self._opened_wal) == (_identity(self.path), _identity(self._wal))

    def _current(self) -> sqlite3.Connection:
        """Return a connection to the file that is at the path now."""
        if self._connection is not None and self._in_place():
            return self._connection
        if self._connection is not None:
            self._leave(self._connection)
        if os.geteuid() == 0:
            rights.adopt(rights.owner_of_path(self.path))
        # If the path is a link, SQLite creates the -wal file next to the target.
        real = Path(os.path.realpath(self.path))
        with self._directory_held(real.parent) as directory:
            self._wal, self._shm = (real.with_name(real.name + suffix) for suffix in ("-wal", "-shm"))
            if not real.exists():
                self._make(real, directory)
            self._opened_file = _identity(real)
            self._connection = self._connected(real)
            self._opened_wal = _identity(self._wal)
            for file in () if self._read_only else (real, self._wal, self._shm):
                _make_private(file)
        self.openings += 1
        return self._connection

    def _connected(self, real: Path) -> sqlite3.Connection:
        uri = f"file://{quote(bytes(real))}?mode=rw"  # `as_uri` loads the HTTP client from Python 3.14 on
        connection = sqlite3.connect(uri, uri=True, isolation_level=None, timeout=self.patience_seconds)
        try:
            # Another user may have replaced a table by a view that never ends, or fills the memory.
            connection.set_progress_handler(lambda: time.monotonic() > self._end, _STEPS)
            connection.row_factory = self._counted
            connection.setlimit(sqlite3.SQLITE_LIMIT_LENGTH, _VALUE_BYTES)
            connection.execute("PRAGMA trusted_schema = OFF")
            self._adopt(connection)
        except BaseException:
            connection.close()
            raise
        return connection

    def _counted(self, _: sqlite3.Cursor, row: tuple[Any, ...]) -> tuple[Any, ...]:
        """Return a row, unless all rows together are too large."""
        self._left_bytes -= sum(len(value) for value in row if isinstance(value, bytes | str))
        if self._left_bytes < 0:
            error = sqlite3.DataError(f"more than {_READ_BYTES >> 20} MiB")
            error.sqlite_errorcode = sqlite3.SQLITE_TOOBIG
            raise error
        return row

    def _leave(self, connection: sqlite3.Connection) -> None:
        """Complete the replaced file and remove its log, which SQLite would otherwise replay into the new file.

        Another process may open the new file before that. Therefore stop all agents before you restore a backup.
        """
        with self._directory_held(self._wal.parent):
            ours = _identity(self._wal) in (self._opened_wal, None)  # another process may have created a new log
            if ours:
                with suppress(sqlite3.Error):
                    connection.execute("PRAGMA wal_checkpoint(TRUNCATE)").fetchone()
            self.close()
            if ours:
                self._wal.unlink(missing_ok=True)
                self._shm.unlink(missing_ok=True)

    def _make(self, real: Path, directory: int) -> None:
        """Create an empty file that only its owner can read, and remove a log that an earlier file left."""
        if self._read_only:
            raise self._refusal(_NO_FILE)
        self._wal.unlink(missing_ok=True)
        self._shm.unlink(missing_ok=True)
        # Only before SQLite opens it: closing any descriptor of the file releases all locks that SQLite holds.
        file = os.open(real, os.O_RDWR | os.O_CREAT | os.O_EXCL | os.O_CLOEXEC, 0o600)
        os.close(file)
        os.fsync(directory)

    def _adopt(self, connection: sqlite3.Connection) -> None:
        """Check that the database belongs to pathfleet, and create the tables if it is empty."""
        application, version = (
            connection.execute(f"PRAGMA {name}").fetchone()[0] for name in ("application_id", "user_version")
        )
        empty = not (application or version or connection.execute("SELECT 1 FROM sqlite_master").fetchone())
        if not empty and application != APPLICATION_ID:
            raise self._refusal("this database belongs to another application; correct the setting `store`")
        if version > self._version:
            raise self._refusal(f"created by a newer pathfleet (schema {version}); upgrade pathfleet on this machine")
        if self._read_only:
            if empty:
                raise self._refusal("the cluster store is empty; start `pathfleet agent`")
            connection.execute("PRAGMA query_only = ON")
            return
        if connection.execute("PRAGMA journal_mode = WAL").fetchone() != ("wal",):
            raise self._refusal("its file system does not support shared memory; move it to a local disk")
        if empty:
            with connection:
                connection.execute("BEGIN IMMEDIATE")
                for statement in self._schema:
                    connection.execute(statement if _HAS_STRICT else statement.removesuffix(" STRICT"))
                connection.execute(f"PRAGMA application_id = {APPLICATION_ID}")
                connection.execute(f"PRAGMA user_version = {self._version}")

    def _refusal(self, why: str) -> StoreUnavailable:
        return StoreUnavailable.of(self.path, why)

    @contextmanager
    def _directory_held(self, directory: Path) -> Iterator[int]:
        """Lock `directory`, created if it is missing, so that one process at a time opens or removes files there."""
        if not self._read_only:
            with suppress(FileExistsError):
                directory.mkdir(mode=0o700)
        descriptor = os.open(directory, os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC)
        try:
            self._lock(descriptor)
            yield descriptor
        finally:
            os.close(descriptor)

    def _lock(self, descriptor: int) -> None:
        give_up = time.monotonic() + self.patience_seconds
        while True:
            try:
                fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                if time.monotonic() >= give_up:
                    raise self._refusal(
                        "another process locks its directory; find the process with `fuser -v DIRECTORY`"
                    ) from None
                time.sleep(0.01)
            else:
                return


def _make_private(file: Path) -> None:
    """Close a file that all users can access, as `cp` leaves it. Access for a group alone is an admin's choice."""
    with suppress(OSError):  # `pathfleet store check` reports a file of another owner
        if file.stat().st_mode & 0o006:
            file.chmod(0o600)
            log.warning("mode-corrected file=%s mode=0600", file)


def _identity(path: Path) -> tuple[int, int] | None:
    """Return the device and inode of a file, or None if it does not exist."""
    try:
        found = path.stat()
    except FileNotFoundError:
        return None
    return found.st_dev, found.st_ino
