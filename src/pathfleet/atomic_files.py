"""Replace files atomically, also in a power failure: write a temporary file, sync, rename, sync.

A `Directory` stays open during its use, and follows no symbolic link. `replace_file` is for a single path.
"""

from __future__ import annotations

import contextlib
import errno
import os
import stat
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from types import TracebackType
from typing import NamedTuple, Self, TypeVar

import msgspec

from pathfleet.errors import PathfleetError

_REASONS = {
    errno.ELOOP: "symbolic links are not allowed",
    errno.ENOTDIR: "not a directory, or a symbolic link",
}
_REMEDIES = {
    errno.EROFS: "the file system is read-only for this program; if `dmesg` shows errors of it, unmount and check it, "
    "or else run `mount -o remount,rw MOUNTPOINT`; then run `systemctl try-restart pathfleet-executor`",
    errno.ENOSPC: "the disk is full; make room",
    errno.EDQUOT: "the quota is used up; make room",
    errno.EACCES: "run it as root",
    errno.EPERM: "run it as root",
}

_CONTENT_LIMIT = 64 << 20

T = TypeVar("T")


class DiskTrouble(PathfleetError, code="disk", status=500):
    """A file cannot be read or written."""


class _Rights(NamedTuple):
    """The mode of a file, and the ids of its user and group. None leaves them to the umask and the kernel."""

    mode: int | None
    owner: tuple[int, int] | None = None


class Disk:
    """The steps of a change on disk. Tests cut the power between them."""

    def create(self, directory: int, name: str, mode: int | None) -> int:
        """Create a file and return it, open for writing. Without a `mode`, the umask decides."""
        flags = os.O_WRONLY | os.O_CREAT | os.O_EXCL | os.O_NOFOLLOW | os.O_CLOEXEC
        file = os.open(name, flags, 0o666 if mode is None else mode, dir_fd=directory)
        # only if the umask took something, because a share of Windows can refuse to change a mode
        if mode and mode & ~os.fstat(file).st_mode:
            os.fchmod(file, mode)
        return file

    def write(self, file: int, content: bytes) -> None:
        """Write the whole content."""
        view = memoryview(content)
        while view:
            view = view[os.write(file, view) :]

    def sync(self, file: int) -> None:
        """Flush a file or directory to the disk."""
        os.fsync(file)

    def rename(self, directory: int, old: str, new: str) -> None:
        """Rename a file, and replace the one with the new name."""
        os.rename(old, new, src_dir_fd=directory, dst_dir_fd=directory)

    def unlink(self, directory: int, name: str) -> None:
        """Remove a file."""
        os.unlink(name, dir_fd=directory)

    def mkdir(self, path: Path, mode: int) -> None:
        """Create a directory."""
        path.mkdir(mode)

    def rmdir(self, path: Path) -> None:
        """Remove an empty directory."""
        path.rmdir()


class Directory:
    """A directory, open inside its context. All methods raise DiskTrouble.

    `private`: only this user may own and write it. `access`: os.O_PATH opens a directory that the user
    can only enter, to read files.
    """

    def __init__(self, path: Path, disk: Disk, *, private: bool = False, access: int = os.O_RDONLY) -> None:
        self.path = path
        self._disk = disk
        self._private = private
        self._access = access
        self.descriptor = -1

    def __enter__(self) -> Self:
        with told(self.path, "opened"):
            self.descriptor = os.open(self.path, self._access | os.O_DIRECTORY | os.O_NOFOLLOW | os.O_CLOEXEC)
        found = os.fstat(self.descriptor)
        if self._private and (found.st_uid != os.geteuid() or found.st_mode & (stat.S_IWGRP | stat.S_IWOTH)):
            os.close(self.descriptor)
            raise DiskTrouble(f"{self.path} is writable by other users; delete it and try again")
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        os.close(self.descriptor)

    def read(self, name: str) -> bytes | None:
        """Return the content of a regular file, None if it does not exist."""
        with told(self.path / name, "read"):
            try:
                file = self.open(name, os.O_RDONLY)
            except FileNotFoundError:
                return None
            try:
                return content_of(file)
            finally:
                os.close(file)

    def open(self, name: str, flags: int) -> int:
        """Open a regular file. Raises OSError."""
        file = os.open(name, flags | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_CLOEXEC, dir_fd=self.descriptor)
        if not stat.S_ISREG(os.fstat(file).st_mode):
            os.close(file)
            raise OSError(errno.EINVAL, "not a regular file")
        return file

    def replace(self, name: str, content: bytes, *, mode: int = 0o644, like: os.stat_result | None = None) -> None:
        """Replace the content of a file, with this mode or with the owner and mode of `like`."""
        with told(self.path / name, "written"):
            _replace(self._disk, self.descriptor, name, content, _rights(mode, like))
            self._disk.sync(self.descriptor)

    def replace_as_owner(self, name: str, content: bytes, *, is_secret: bool = False) -> None:
        """Replace the content of a file, and give it to the directory's owner if this process is root.

        Who can enter the directory can read the file, unless it `is_secret`.
        """
        found = os.fstat(self.descriptor)
        mode = 0o600 if is_secret else found.st_mode & 0o660 | (found.st_mode & 0o011) << 2
        owner = (found.st_uid, found.st_gid) if os.geteuid() == 0 else None
        with told(self.path / name, "written"):
            _replace(self._disk, self.descriptor, name, content, _Rights(mode, owner))
            self._disk.sync(self.descriptor)

    def remove(self, name: str) -> None:
        """Delete a file, and the temporary file of an interrupted `replace`."""
        with told(self.path / name, "removed"):
            found = False
            for each in (_aside(name), name):
                with contextlib.suppress(FileNotFoundError):
                    self._disk.unlink(self.descriptor, each)
                    found = True
            if found:
                self._disk.sync(self.descriptor)


def replace_file(file: Path, content: bytes, *, mode: int | None = 0o644, like: os.stat_result | None = None) -> None:
    """Replace a file as `Directory.replace` does, but follow links to its directory. Raises OSError.

    Without a `mode`, the umask decides.
    """
    directory = os.open(file.parent, os.O_RDONLY | os.O_DIRECTORY)
    try:
        _replace(Disk(), directory, file.name, content, _rights(mode, like))
        with contextlib.suppress(OSError):  # the file is whole, also where a directory cannot be synced
            os.fsync(directory)
    finally:
        os.close(directory)


def _rights(mode: int | None, like: os.stat_result | None) -> _Rights:
    if like is None:
        return _Rights(mode)
    return _Rights(stat.S_IMODE(like.st_mode), (like.st_uid, like.st_gid))


def _replace(disk: Disk, directory: int, name: str, content: bytes, rights: _Rights) -> None:
    """Write a temporary file and rename it. After an error, the file is unchanged and the temporary one is gone."""
    aside = _aside(name)
    with contextlib.suppress(FileNotFoundError):
        disk.unlink(directory, aside)
    try:
        # other users must not open the file before it has its owner and group
        file = disk.create(directory, aside, 0o600 if rights.owner else rights.mode)
        try:
            if rights.owner and rights.mode is not None:
                _hand_over(file, rights.owner, rights.mode)
            disk.write(file, content)
            disk.sync(file)
        finally:
            os.close(file)
        disk.rename(directory, aside, name)
    except OSError:
        with contextlib.suppress(OSError):
            os.unlink(aside, dir_fd=directory)
        raise


def _hand_over(file: int, owner: tuple[int, int], mode: int) -> None:
    """Give a file its owner and mode. Only a change needs the right to do so."""
    created = os.fstat(file)
    if (created.st_uid, created.st_gid) != owner:
        os.fchown(file, *owner)
    if stat.S_IMODE(created.st_mode) != mode:
        os.fchmod(file, mode)


def read_json(directory: Path, name: str, kind: type[T], disk: Disk, *, remedy: str) -> T | None:
    """Return the content of a file in a private directory, None if it does not exist. Raises DiskTrouble."""
    if not os.path.lexists(directory):
        return None
    with Directory(directory, disk, private=True) as opened:
        text = opened.read(name)
    try:
        return None if text is None else msgspec.json.decode(text, type=kind)
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise DiskTrouble(f"{directory / name} is invalid: {error}; {remedy}") from error


@contextmanager
def told(what: Path, done: str) -> Iterator[None]:
    """Raise DiskTrouble for an OSError of the body, with the action, the cause and the remedy."""
    try:
        yield
    except OSError as error:
        why = _REASONS.get(error.errno or 0) or error.strerror or str(error)
        remedy = _REMEDIES.get(error.errno or 0)
        raise DiskTrouble(f"{what} cannot be {done}: {why}{f'; {remedy}' if remedy else ''}") from error


def content_of(file: int) -> bytes:
    """Return the content of an open file. Raises OSError above the limit, because another user can replace files."""
    pieces, place = [], 0
    while piece := os.pread(file, 1 << 16, place):
        pieces.append(piece)
        place += len(piece)
        if place > _CONTENT_LIMIT:
            raise OSError(errno.EFBIG, os.strerror(errno.EFBIG))
    return b"".join(pieces)


def _aside(name: str) -> str:
    """Return the name of the temporary file, which multipathd ignores because it does not match `*.conf`."""
    return f".{name}.new"
