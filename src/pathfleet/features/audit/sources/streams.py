"""Bytes that are read once and forward, through any compression, and the limits of what one file may unfold to."""

from __future__ import annotations

import bz2
import io
import lzma
import zlib
from collections.abc import Callable, Iterator, Mapping
from typing import Final, Protocol

from pathfleet.errors import CannotTell

#: In bytes: an archive without compression, with those in it.
ARCHIVE_LIMIT: Final = 16 << 30
#: In bytes: all zeros and blanks between the sources in a file. tar adds up to 10 KiB to each archive.
_PADDING_LIMIT: Final = 64 << 20
MEMBERS_LIMIT: Final = 1_000_000
#: Archives, compressions and links within each other.
DEPTH_LIMIT: Final = 12
BLOCK: Final = 1 << 20
#: What reading a stream can raise.
ERRORS: Final = (CannotTell, OSError, EOFError, lzma.LZMAError, zlib.error)

_CHUNK: Final = 1 << 16
#: `xz -9` needs 65 MiB.
_XZ_MEMORY: Final = 256 << 20


class Budget:
    """What one file has unfolded to so far. `kept`: the bytes that its open archives hold in memory."""

    def __init__(self) -> None:
        self._bytes = self._members = self._padding = self.kept = 0

    def spend(self, size: int, members: int = 0) -> None:
        """Count bytes before they are read. Raises CannotTell."""
        self._bytes, self._members = self._bytes + size, self._members + members
        if self._bytes > ARCHIVE_LIMIT:
            raise CannotTell(f"the archive has more than {ARCHIVE_LIMIT >> 30} GiB, which is the limit")
        if self._members > MEMBERS_LIMIT:
            raise CannotTell(f"it has more than {MEMBERS_LIMIT} files, which is the limit")

    def pad(self, size: int) -> None:
        """Count bytes of padding. Raises CannotTell."""
        self._padding += size
        if size and self._padding > _PADDING_LIMIT:
            raise CannotTell(f"it has more than {_PADDING_LIMIT >> 20} MiB of padding, which is the limit")


class Stream(io.BufferedIOBase):
    """`more` gives up to so many bytes, and none at the end. An error repeats, so that none can pass for the end."""

    def __init__(self, more: Callable[[int], bytes], start: bytes = b"") -> None:
        self._more, self._buffer = more, io.BytesIO(start)
        self._error: Exception | None = None

    def _refill(self) -> bool:
        if self._error:
            raise self._error
        try:
            chunk = self._more(_CHUNK)
        except ERRORS as error:
            self._error = error
            raise
        if chunk:
            self._buffer = io.BytesIO(chunk)
        return bool(chunk)

    def read(self, size: int | None = -1, /) -> bytes:
        """Return `size` bytes, and fewer only at the end."""
        first = self._buffer.read(size)
        return first if len(first) == size else self._continued(first, size, is_line=False)

    def readline(self, size: int | None = -1, /) -> bytes:
        """Return a line, or its first `size` bytes."""
        first = self._buffer.readline(size)
        return first if first.endswith(b"\n") else self._continued(first, size, is_line=True)

    def _continued(self, first: bytes, size: int | None, *, is_line: bool) -> bytes:
        parts, left = [first], (ARCHIVE_LIMIT if size is None or size < 0 else size) - len(first)
        while left and not (is_line and parts[-1].endswith(b"\n")) and self._refill():
            parts.append(self._buffer.readline(left) if is_line else self._buffer.read(left))
            left -= len(parts[-1])
        return b"".join(parts)

    def drop(self, size: int) -> int:
        """Pass over `size` bytes, and return how many there were."""
        left = size
        while True:
            here = self._buffer.tell()
            left -= self._buffer.seek(min(here + left, self._buffer.seek(0, io.SEEK_END))) - here
            if not (left and self._refill()):
                return size - left

    def unread(self, content: bytes) -> None:
        """Put back the end of what was read last."""
        if len(content) <= self._buffer.tell():  # it is all from this chunk
            self._buffer.seek(-len(content), io.SEEK_CUR)
        else:
            self._buffer = io.BytesIO(content + self._buffer.read())

    def peek(self, size: int) -> bytes:
        """Return what `read` will."""
        self.unread(content := self.read(size))
        return content

    def skip(self, filler: bytes, budget: Budget) -> None:
        """Read on to the first byte that is not one of these."""
        rest = b""
        while not rest and (block := self.read(_CHUNK)):
            rest = block.lstrip(filler)
            budget.pad(len(block) - len(rest))
        self.unread(rest)


class _Decompressor(Protocol):
    @property
    def eof(self) -> bool: ...
    @property
    def needs_input(self) -> bool: ...
    @property
    def unused_data(self) -> bytes: ...
    def decompress(self, data: bytes, max_length: int) -> bytes: ...


class _Gzip:
    """zlib with the interface of the others."""

    def __init__(self) -> None:
        self._zlib = zlib.decompressobj(zlib.MAX_WBITS + 16)
        self.eof, self.needs_input, self.unused_data = False, True, b""

    def decompress(self, data: bytes, max_length: int) -> bytes:
        content = self._zlib.decompress(self._zlib.unconsumed_tail + data, max_length)
        self.eof, self.unused_data = self._zlib.eof, self._zlib.unused_data
        self.needs_input = len(content) < max_length
        return content


#: By their first bytes.
COMPRESSIONS: Final[Mapping[bytes, Callable[[], _Decompressor]]] = {
    b"\x1f\x8b\x08": _Gzip,
    b"\xfd7zXZ\0": lambda: lzma.LZMADecompressor(memlimit=_XZ_MEMORY),
    **{b"BZh%d1AY&SY" % level: bz2.BZ2Decompressor for level in range(1, 10)},
}


def unpacked(stream: Stream, budget: Budget) -> Stream | None:
    """Return the content of the compressed streams of one kind that come next, None if there are none.

    What follows them stays in `stream`. The modules `lzma` and `bz2` would drop it without a word.
    """
    kind = _compression(stream)
    if kind is None:
        return None
    chunks = _chunks(stream, kind, budget)
    return Stream(lambda _: next(chunks, b""))


def _compression(stream: Stream) -> Callable[[], _Decompressor] | None:
    start = stream.peek(10)
    return next((kind for mark, kind in COMPRESSIONS.items() if start.startswith(mark)), None)


def _chunks(stream: Stream, kind: Callable[[], _Decompressor], budget: Budget) -> Iterator[bytes]:
    while _compression(stream) is kind:
        decompressor = kind()
        while not decompressor.eof:
            packed = stream.read(_CHUNK) if decompressor.needs_input else b""
            if decompressor.needs_input and not packed:
                raise EOFError("the compressed data ends early")
            if content := decompressor.decompress(packed, 2 * _CHUNK):
                yield content
        stream.unread(decompressor.unused_data)
        stream.skip(b"\0", budget)
