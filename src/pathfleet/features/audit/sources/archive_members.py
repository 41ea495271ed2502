"""List an archive or a directory in one form. Nothing here decides what a member means."""

from __future__ import annotations

import io
import os
import stat
import tarfile
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager
from functools import partial
from pathlib import Path
from typing import Final, Literal

from msgspec import Struct

from pathfleet.errors import CannotTell
from pathfleet.features.audit.sources.streams import BLOCK, Budget, Stream

#: So many bytes tell what a file is.
HEAD: Final = 2048
_PATH_LIMIT: Final = 4096


class ArchiveMember(Struct, frozen=True, gc=False):
    """An entry of an archive or a directory. A `copy` is a hard link to an earlier one.

    `path` is relative, with a slash after a directory.
    `target`: the path to which a link or copy leads, None if that is outside. `time`: when the host wrote it, or 0.
    `place`: where it is on disk. Without one, it can be opened only until the next member is listed, and
    `start` has its first bytes.
    """

    path: str
    kind: Literal["file", "directory", "link", "copy", "error"]
    open: Callable[[], AbstractContextManager[io.BufferedIOBase]]
    target: str | None = None
    time: float = 0
    place: Path | None = None
    start: bytes = b""


def of_directory(top: Path, *, is_wanted: Callable[[str], bool]) -> Iterator[ArchiveMember]:
    """Yield all below a directory, without following links. Raises CannotTell, and OSError for `top` itself."""
    real, budget, waiting = top.resolve(), Budget(), [""]
    while waiting:
        directory = waiting.pop()
        try:
            entries = [*os.scandir(top / directory)]
        except OSError as error:
            if not directory:
                raise
            yield ArchiveMember(directory[:-1], "error", partial(_fail, error), place=top / directory)
            continue
        yield ArchiveMember(directory, "directory", _nothing)
        budget.spend(0, len(entries))
        for entry in entries:
            path = directory + entry.name
            if not entry.is_dir(follow_symlinks=False):
                yield from _of_entry(entry, path, real)
            elif is_wanted(f"{path}/"):
                waiting.append(f"{path}/")


def _of_entry(entry: os.DirEntry[str], path: str, top: Path) -> Iterator[ArchiveMember]:
    place = Path(entry.path)
    try:
        found = entry.stat(follow_symlinks=False)
        if stat.S_ISLNK(found.st_mode):
            target = os.path.relpath(top.joinpath(path).parent / place.readlink(), top)
            yield ArchiveMember(path, "link", _nothing, _inside(target), place=place)
        elif stat.S_ISREG(found.st_mode):
            # tar restores the time of a file, but a plain copy has the time of the copying
            time = found.st_mtime if found.st_mtime < found.st_ctime - 1 else 0
            yield ArchiveMember(path, "file", partial(_opened, place), time=time, place=place)
    except OSError as error:
        yield ArchiveMember(path, "error", partial(_fail, error), place=place)


def _opened(place: Path) -> io.BufferedIOBase:
    return place.open("rb")


def _fail(error: OSError) -> io.BufferedIOBase:
    raise error


def _nothing() -> io.BufferedIOBase:
    return io.BytesIO()


def _inside(target: str) -> str | None:
    target = os.path.normpath(target)
    return None if target.partition("/")[0] in ("", "..") else target


class _Forward(io.RawIOBase):
    """An archive for tarfile, which alone takes a cut for the end, and reads headers of any size."""

    def __init__(self, stream: Stream, budget: Budget) -> None:
        self._stream, self._budget = stream, budget
        self._place = self._paid = 0
        self.last = b""

    def tell(self) -> int:
        return self._place

    def seek(self, place: int, _whence: int = 0, /) -> int:
        if place < self._place:
            raise CannotTell("the archive is damaged: a file has a negative size")
        self._place += self._stream.drop(place - self._place)
        if self._place < place:
            raise CannotTell(f"the archive is cut off after {self._place} bytes")
        return place

    def read(self, size: int = -1, /) -> bytes:
        if not 0 <= size < BLOCK:  # newer Pythons read a larger header in pieces of exactly this size
            raise CannotTell(f"a header in the archive reaches {BLOCK} bytes, which is the limit")
        self.last = self._stream.read(size)
        self._place += len(self.last)
        if len(self.last) < size:
            raise CannotTell(f"the archive is cut off after {self._place} bytes")
        return self.last

    def pay(self, end: int) -> None:
        """Count a member that ends here, so that one beyond the limit is refused before it is read."""
        self._budget.spend(max(0, end - self._paid), 1)
        self._paid = max(end, self._paid)

    def up_to(self, end: int, start: bytes) -> io.BufferedIOBase:
        return Stream(lambda size: self.read(max(0, min(size, end - self._place))), start)


def is_archive(start: bytes) -> bool:
    """Return whether these bytes begin a tar archive."""
    return start[257:262] == b"ustar"


def of_archive(stream: Stream, budget: Budget) -> Iterator[ArchiveMember]:
    """Yield the members of the archive that comes next, and leave the stream after its end. Raises its errors."""
    forward = _Forward(stream, budget)
    try:
        with tarfile.TarFile(fileobj=forward) as archive:
            for member in iter(archive.next, None):
                archive.members.clear()  # type: ignore[attr-defined]  # it would keep all headers
                forward.pay(archive.offset)
                if not member.isdev():
                    yield _of_header(member, archive, forward)
    except (tarfile.TarError, ValueError, RecursionError) as error:
        raise CannotTell(f"the archive is damaged: {error}") from error
    if any(forward.last):
        raise CannotTell(f"the archive is damaged after {forward.tell()} bytes")
    stream.skip(b"\0", budget)


def _of_header(member: tarfile.TarInfo, archive: tarfile.TarFile, forward: _Forward) -> ArchiveMember:
    path = _relative(member.name)
    if member.isdir():
        return ArchiveMember(path and f"{path}/", "directory", _nothing)
    if member.issym():
        return ArchiveMember(path, "link", _nothing, _inside(str(Path(path).parent / member.linkname)))
    if member.islnk():
        return ArchiveMember(path, "copy", _nothing, _relative(member.linkname), member.mtime)
    if member.sparse is not None and (file := archive.extractfile(member)):
        forward.pay(member.offset_data + member.size)
        start = file.read(HEAD)
        return ArchiveMember(path, "file", partial(Stream, file.read, start), time=member.mtime, start=start)
    start = forward.read(max(0, min(member.size, HEAD)))
    opened = partial(forward.up_to, member.offset_data + member.size, start)
    return ArchiveMember(path, "file", opened, time=member.mtime, start=start)


def _relative(name: str) -> str:
    if len(name) > _PATH_LIMIT:
        raise CannotTell(f"a name in the archive has more than {_PATH_LIMIT} characters, which is the limit")
    if "/." not in name and "//" not in name and not name.startswith(("/", ".")):
        return name
    return "/".join([part for part in name.split("/") if part not in ("", ".", "..")])
