"""What a node has found wrong with etcd.

Only members of etcd and holders of the view look, and a value exists only while there is something to tell.
"""

from __future__ import annotations

from contextlib import suppress
from typing import Final

import msgspec
from msgspec import Struct

from pathfleet.core.wire import wire
from pathfleet.core.wire.wire import Content, Count, Time
from pathfleet.errors import Malformed

KEY: Final = "pathfleet-etcd"


class Troubles(Struct, frozen=True, omit_defaults=True, rename="kebab"):
    """`members` has the state of each of the `voters` that has been `down`, `cut-off` or `unknown` for a while.

    `is_own`: `pathfleet cluster` set up this etcd. `percent`: the part of the quota that the largest file has, if that
    is much. `stays_down`: systemd would not start the etcd of this node again. `needed_mib`: the free space that the
    disk of this node must have for a defragmentation, if it has less.
    """

    members: dict[str, str] = {}
    voters: Count = 0
    is_own: bool = False
    percent: Count = 0
    stays_down: bool = False
    time: Time = 0
    needed_mib: Count = 0


_decoder = msgspec.json.Decoder(Troubles)


def content(found: Troubles) -> Content | None:
    """Return the content of the value, None if there is nothing to tell."""
    is_fine = not (found.members or found.percent or found.stays_down or found.needed_mib)
    return None if is_fine else {**msgspec.to_builtins(found), "version": 1}


def salvage(value: bytes | None) -> Troubles | None:
    """Return what a value has, None if it is absent or invalid."""
    if not value:
        return None
    with suppress(Malformed):
        return wire.read(_decoder, value, KEY)
    return None
