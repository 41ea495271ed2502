"""The node key `pathfleet-failed-io`: the users of LUNs that failed I/O lately, and have a path again.

A node has this value only after such a failure. It outlasts the failure, so that every reader learns of it.
"""

from __future__ import annotations

from typing import Final

import msgspec
from msgspec import Raw, Struct

from pathfleet.core import wire
from pathfleet.core.report import users
from pathfleet.core.report.users import User
from pathfleet.core.wire import Content, Count, Time

KEY: Final = "pathfleet-failed-io"
VERSION: Final = 1
#: A failure is a problem for this time after the store has it.
SHOWN_SECONDS: Final = 900
_ENVELOPE: Final = 200


class FailedIo(Struct, frozen=True):
    """I/O failed `times` times from `start` to `end`, which counts `until` a time. All are epoch seconds of the node.

    `users` have only the LUNs that failed. `cut`: the number of those without room in the value.
    `last`: the last of several failures alone. Releases before 0.5 do not report it.
    """

    start: int
    end: int
    times: int
    users: tuple[User, ...]
    until: int = 0
    cut: int = 0
    last: FailedIo | None = None

    def is_shown(self, now: float) -> bool:
        """Return whether it still counts. The agent may be gone, and its clock may have been far ahead."""
        return 0 < self.until - now <= SHOWN_SECONDS + wire.STALE


class _Last(Struct, frozen=True):
    start: Time
    users: Raw


class _Value(Struct, frozen=True):
    version: int
    start: Time
    end: Time
    times: Count
    until: Time
    users: Raw
    last: _Last | None = None


def content(found: FailedIo) -> Content:
    """Return the content of the key."""
    whom = users.encode(found.users, 0, limit=wire.VALUE_LIMIT - _ENVELOPE)
    last = _Last(found.last.start, Raw(users.encode(found.last.users, 0))) if found.last else None
    value = msgspec.structs.asdict(_Value(VERSION, found.start, found.end, found.times, found.until, Raw(whom), last))
    if not last or len(whom) + len(last.users) > wire.VALUE_LIMIT - _ENVELOPE:
        del value["last"]
    return value


_decoder = msgspec.json.Decoder(_Value)


def decode(value: bytes) -> FailedIo:
    """Decode the value. Raises Malformed."""
    found = wire.read(_decoder, value, KEY)
    whom = users.decode(bytes(found.users))
    last = None
    if found.last:
        own = users.decode(bytes(found.last.users))
        last = FailedIo(found.last.start, found.end, 1, own.users, cut=own.cut)
    return FailedIo(found.start, found.end, found.times, whom.users, found.until, whom.cut, last)
