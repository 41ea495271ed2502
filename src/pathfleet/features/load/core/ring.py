"""A day of samples in a fixed number of bytes, and the format of the files that keep such rings.

A ring has a slot for each point of each span. A slot begins with its step, the number of its interval. So nothing
needs to expire, and a wrong clock costs only the slots that are written while it is wrong.
"""

from __future__ import annotations

import struct
import zlib
from collections.abc import Callable, Iterable
from typing import Final, Generic, TypeVar

import msgspec

from pathfleet.errors import Malformed
from pathfleet.features.load.core.port_history import SCALES, Span

T = TypeVar("T")

_FIRST_SLOT: Final = {"hour": 0, "day": SCALES["hour"].points}
_SLOTS: Final = sum(scale.points for scale in SCALES.values())
#: A file and the copy that replaces it fit into 5 MiB.
_BYTES_LIMIT: Final = 5 * 2**20 // 2


class RingType(Generic[T]):
    """Reads and writes the rings whose slots have `values`, in the notation of `struct`.

    `slot` makes a slot of these values, and an empty one of none. `has_short_steps`: only the low 16 bits of a step
    are stored, to save room.
    """

    def __init__(self, values: str, slot: Callable[..., T], *, has_short_steps: bool = False) -> None:
        self._packing = struct.Struct(f"<H{values}" if has_short_steps else f"<i{values}")
        self._step_mask = 0xFFFF if has_short_steps else ~0
        self._slot = slot
        self.size_bytes = self._packing.size * _SLOTS

    def new(self) -> bytearray:
        """Return a ring without samples."""
        return bytearray(self.size_bytes)

    def read(self, ring: bytearray, span: Span, step: int) -> T:
        """Return the slot of a step, or an empty one if its place has another step."""
        stored = self._packing.unpack_from(ring, self._offset(span, step))
        return self._slot(*stored[1:]) if stored[0] == step & self._step_mask else self._slot()

    def write(self, ring: bytearray, span: Span, step: int, values: Iterable[float]) -> None:
        """Replace the slot of a step."""
        self._packing.pack_into(ring, self._offset(span, step), step & self._step_mask, *values)

    def _offset(self, span: Span, step: int) -> int:
        return (_FIRST_SLOT[span] + step % SCALES[span].points) * self._packing.size


class RingFile(Generic[T]):
    """A line with the `name` and version of the format, then a `kind` in MessagePack. Compression adds a checksum.

    `is_whole` returns whether each ring of a content has its size. Other scales or slots need a new version.
    """

    def __init__(self, name: str, kind: type[T], is_whole: Callable[[T], bool]) -> None:
        self._header = f"{name}\n".encode()
        self._simulated_header = f"{name} simulated\n".encode()
        self._decoder = msgspec.msgpack.Decoder(kind)
        self._is_whole = is_whole

    def encode(self, rings: T, *, is_simulated: bool) -> bytes:
        """Return the content of a file."""
        header = self._simulated_header if is_simulated else self._header
        return header + zlib.compress(msgspec.msgpack.encode(rings), 1)

    def decode(self, content: bytes) -> T:
        """Return the rings of a file. Raises Malformed."""
        if not content.startswith((self._header, self._simulated_header)):
            raise Malformed("the file has an unknown format")
        stream = zlib.decompressobj()
        try:
            rings = self._decoder.decode(stream.decompress(content.partition(b"\n")[2], _BYTES_LIMIT))
        except (zlib.error, msgspec.DecodeError, UnicodeDecodeError) as error:
            raise Malformed(f"the file is damaged: {error}") from error
        if not (stream.eof and self._is_whole(rings)):
            raise Malformed("the file is incomplete")
        return rings

    def is_simulated(self, content: bytes | None) -> bool:
        """Return whether a demo made up the samples of a file."""
        return content is not None and content.startswith(self._simulated_header)
