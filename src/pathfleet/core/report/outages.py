"""The node key `pathfleet-outages`. Its episodes stay encoded here, so that the executor need not load their code."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

import msgspec
from msgspec import Raw, Struct

from pathfleet.core.wire import wire

KEY: Final = "pathfleet-outages"
_VERSION: Final = 1


class _Value(Struct, frozen=True):
    episodes: list[Raw]
    version: int


_decoder = msgspec.json.Decoder(_Value)


def encode(episodes: Iterable[Struct]) -> bytes:
    """Return the value."""
    return msgspec.json.encode({"episodes": [*episodes], "version": _VERSION}, order="sorted")


def decode(value: bytes) -> list[bytes]:
    """Return the JSON of each episode, nothing for another version. Raises Malformed."""
    content = wire.read(_decoder, value, KEY)
    return [bytes(episode) for episode in content.episodes] if content.version == _VERSION else []
