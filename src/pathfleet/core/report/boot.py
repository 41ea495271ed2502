"""The node key `pathfleet-boot`, which tells a reboot from a restart of the agent. Each agent writes it once."""

from __future__ import annotations

from typing import Annotated, Final

import msgspec
from msgspec import Meta, Struct

from pathfleet.core.wire import wire
from pathfleet.core.wire.wire import Time

KEY: Final = "pathfleet-boot"
#: How long a node may stay away after a clean shutdown, and how long its storage may take after a boot.
AWAY_SECONDS: Final = 15 * 60
BOOT_SECONDS: Final = 3 * 60


class Boot(Struct, frozen=True):
    """The kernel's boot `id`, from the agent with this `start` time. `new`: the agent before it had another one."""

    id: Annotated[str, Meta(max_length=64)]
    start: Time
    new: bool = False
    version: int = 1


_decoder = msgspec.json.Decoder(Boot)


def encode(boot: Boot) -> bytes:
    """Return the value."""
    return msgspec.json.encode(boot, order="sorted")


def decode(value: bytes) -> Boot:
    """Decode the value. Raises Malformed."""
    return wire.read(_decoder, value, KEY)
