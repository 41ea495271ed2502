"""The node key `pathfleet-slow`. Its times stay encoded here, so that the executor need not load their code."""

from __future__ import annotations

from typing import Final

import msgspec
from msgspec import Struct

from pathfleet.core.wire import wire

KEY: Final = "pathfleet-slow"
VERSION: Final = 1


class SlowValue(Struct, frozen=True):
    """The recent slow `times` of a node, as compressed JSON. `start`: that of its agent.

    `since`: from when on it has missed none, None while it does not measure.
    """

    version: int
    start: wire.Time = 0
    since: wire.Time | None = None
    times: bytes = b""


_decoder = msgspec.json.Decoder(SlowValue)


def decode(value: bytes) -> SlowValue:
    """Return a value, which is empty for another version. Raises Malformed."""
    content = wire.read(_decoder, value, KEY)
    return content if content.version == VERSION else SlowValue(VERSION)
