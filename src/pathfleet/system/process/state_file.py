"""JSON files in the agent's state directory.

The directory belongs to the agent's user, and so do the files that root writes there. No link in it is followed.
"""

from __future__ import annotations

import fcntl
import os
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Final, Generic, TypeVar

import msgspec

from pathfleet.atomic_files import Directory, Disk, DiskTrouble
from pathfleet.errors import SettingsError
from pathfleet.system.process.deadlines import waited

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
