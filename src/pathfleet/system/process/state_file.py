"""JSON files in the agent's state directory.

A `KeptFile` is read once, and written only on a change. Its owner chooses whether a damaged one stays.
The directory belongs to the agent's user, and so do the files that root writes there. No link in it is followed.
"""

from __future__ import annotations

import fcntl
import logging
import os
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from functools import partial
from pathlib import Path
from typing import Final, Generic, Literal, TypeVar

import msgspec

from pathfleet.atomic_files import Directory, Disk, DiskTrouble
from pathfleet.errors import CannotTell, SettingsError
from pathfleet.system.process.deadlines import waited

log = logging.getLogger(__name__)

T = TypeVar("T")

#: The limit for a disk that hangs and for a lock that another process holds.
_SECONDS: Final = 10.0


@contextmanager
def locked(path: Path) -> Iterator[Directory]:
    """Open and lock the directory. Raises DiskTrouble."""
    with Directory(path, Disk()) as directory:
        fcntl.flock(directory.descriptor, fcntl.LOCK_EX)  # until the directory is closed
        yield directory


async def written(write: Callable[[], T]) -> T:
    """Call `write` with a time limit, because the disk may be a LUN. Raises CannotTell if it hangs."""
    return await waited("the state directory", write, seconds=_SECONDS)


class StateFile(Generic[T]):
    """A file with JSON of the type `kind`. Several processes can change it. All methods raise SettingsError."""

    def __init__(self, directory: Path, name: str, kind: type[T], *, is_secret: bool = False) -> None:
        self._is_secret = is_secret
        self._path = directory.resolve() / name
        self._kind = kind

    def read(self) -> T | None:
        """Return the content, None without a file."""
        if not os.path.lexists(self._path.parent):
            return None
        try:
            with Directory(self._path.parent, Disk(), access=os.O_PATH) as directory:
                return self._read(directory)
        except DiskTrouble as error:
            raise SettingsError(str(error)) from error

    def replace(self, content: T) -> None:
        """Write the content."""
        self._change(lambda _: content)

    def change(self, change: Callable[[T | None], T]) -> None:
        """Write what `change` makes of the current content."""
        self._change(lambda directory: change(self._read(directory)))

    def _change(self, make: Callable[[Directory], T]) -> None:
        try:
            with locked(self._path.parent) as directory:
                content = msgspec.json.encode(make(directory), order="sorted")
                directory.replace_as_owner(self._path.name, msgspec.json.format(content), is_secret=self._is_secret)
        except DiskTrouble as error:
            raise SettingsError(
                f"cannot write {self._path}: {error}; set state-directory to a directory that pathfleet can write"
            ) from error

    def _decode(self, text: bytes) -> T:
        return msgspec.json.decode(text, type=self._kind)

    def _read(self, directory: Directory) -> T | None:
        try:
            text = directory.read(self._path.name)
            return None if text is None else self._decode(text)
        except DiskTrouble as error:
            raise SettingsError(str(error)) from error
        except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
            raise SettingsError(f"cannot read {self._path}: {error}; repair or remove it") from error


class KeptFile(Generic[T]):
    """The file `name`.json, which only this agent writes and can work without. It is read once, at the start.

    `content`: what the file has, or `empty`. `was_read`: it existed and was valid. `damage`: why it cannot be read.
    `if_damaged`: "leave" writes nothing until `damage` is reset, so that an admin can repair what the agent cannot
    find out again. "replace" writes the next change over it. Without a `directory`, there is no file.
    `subject` begins the names of its events in the log, and is the `name` by default.
    """

    def __init__(
        self,
        directory: Path | None,
        name: str,
        empty: T,
        *,
        if_damaged: Literal["leave", "replace"],
        subject: str | None = None,
        is_secret: bool = False,
    ) -> None:
        self._file = StateFile(directory, f"{name}.json", type(empty), is_secret=is_secret) if directory else None
        self._subject = subject or name
        self._leaves_damaged = if_damaged == "leave"
        self._logged_error: str | None = None
        #: A write that has timed out can still reach the disk.
        self._is_write_unfinished = False
        self.damage: str | None = None
        try:
            stored = self._file.read() if self._file else None
        except SettingsError as error:
            stored = None
            self.damage = str(error)
            next_step = "repair-or-remove-it-and-restart" if self._leaves_damaged else "starting-empty"
            log.warning("%s-unknown error=%s next=%s", self._subject, error, next_step)
        self.was_read = stored is not None
        self.content = empty if stored is None else stored

    async def write(self, content: T, *, also_equal: bool = False) -> None:
        """Write a content that differs, or `also_equal`. Raises SettingsError, CannotTell."""
        if self._file is None or (self.damage and self._leaves_damaged):
            return
        if also_equal or content != self.content or self._is_write_unfinished:
            self._is_write_unfinished = True
            await written(partial(self._file.replace, content))
            self._is_write_unfinished = False
        self.content = content  # also an equal one, because an object is compared with itself at no cost

    async def keep(self, content: T) -> None:
        """Write a content that differs. Log an error once, and leave it to the next call to try again."""
        try:
            await self.write(content)
        except (SettingsError, CannotTell) as error:
            if str(error) != self._logged_error:
                log.warning("%s-not-kept error=%s", self._subject, error)
            self._logged_error = str(error)
        else:
            self._logged_error = None
