"""Keep a reply of multipathd in little memory while it does not change. That of 1,000 maps has 3 MiB."""

from __future__ import annotations

import zlib
from collections.abc import Awaitable, Callable

from pathfleet.core.maps.maps import Map

_BLOCK_BYTES = 1 << 16


class PackedReply:
    """A compressed reply with its maps. Hashes recognize it, because decompressing takes longer."""

    def __init__(self, reply: bytes, maps: tuple[Map, ...]) -> None:
        self.maps = maps
        self._length = len(reply)
        self._compressed = zlib.compress(reply, zlib.Z_BEST_SPEED)
        sent = reply + b"\0"
        self._hashes = {start: hash(sent[start : start + _BLOCK_BYTES]) for start in range(0, len(sent), _BLOCK_BYTES)}

    def unpack(self) -> bytes:
        """Return the reply."""
        return zlib.decompress(self._compressed, bufsize=self._length)

    async def read_if_changed(self, read: Callable[[int], Awaitable[bytes]], length: int) -> bytes | None:
        """Read the `length` bytes of a reply and its NUL. Return them, or None if it is this reply again."""
        if length != self._length + 1:
            return await read(length)
        for start, expected in self._hashes.items():
            block = await read(min(_BLOCK_BYTES, length - start))
            if hash(block) != expected:
                rest = await read(length - start - len(block))
                return b"".join((memoryview(self.unpack())[:start], block, rest))
        return None
