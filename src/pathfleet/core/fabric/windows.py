"""The store's file `maintenance.json`: planned work on parts of the SAN, with the paths that worked before it."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Annotated, Final

import msgspec
from msgspec import Meta, Struct
from msgspec.structs import replace

from pathfleet.core.fabric.outage_log import KEPT_SECONDS
from pathfleet.core.wire import Time
from pathfleet.errors import Malformed

FILE: Final = "maintenance.json"
VERSION: Final = 1
LONGEST_DAYS: Final = 7
REASON_LIMIT: Final = 200
#: Ended windows stay for the history. They give up their connections while the file is larger than `_ROOM` bytes.
ENDED_KEPT: Final = 100
_ROOM: Final = 256 * 1024

#: A node, its initiator port, and a target port without its IQN.
Ends = tuple[str, str, str]
#: A hexadecimal number whose bit N stands for connection N of the window.
Places = Annotated[str, Meta(pattern=r"\A[0-9a-f]+\Z")]


class Window(Struct, frozen=True, omit_defaults=True, rename="kebab"):
    """Work on `parts` (ids). It is open until it has `ended`, even after `until`.

    `connections`: all at its start, of which it has `taken` some. `worked`: LUNs by the connections of their usable
    paths. `links`: its network interfaces that had link, each with its node. `abandoned`: it ended with paths missing.
    """

    id: int
    parts: tuple[str, ...]
    subject: str
    start: Time
    until: Time
    reason: str
    author: str | None = None
    forced: bool = False
    ended: Time | None = None
    ended_by: str | None = None
    abandoned: bool = False
    connections: tuple[Ends, ...] = ()
    taken: Places = "0"
    worked: tuple[tuple[Places, tuple[str, ...]], ...] = ()
    links: tuple[tuple[str, str], ...] = ()

    @property
    def nodes(self) -> tuple[str, ...]:
        """The nodes that are taken out as a whole."""
        return tuple(part.removeprefix("node:") for part in self.parts if part.startswith("node:"))


class _File(Struct, frozen=True):
    version: int
    windows: tuple[Window, ...] = ()


def decode(content: bytes | None, *, to_change: bool = False) -> tuple[Window, ...]:
    """Return the windows in the file, the oldest first. Raises Malformed."""
    try:
        found = msgspec.json.decode(content, type=_File) if content else _File(VERSION)
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise Malformed(
            f"cannot read {FILE}, so parts may be in maintenance: {error}; `pathfleet store repair` moves it aside"
        ) from error
    if to_change and found.version > VERSION:
        raise Malformed(f"a later release of pathfleet wrote {FILE}: change it on a node with that release")
    return found.windows


def encode(windows: Iterable[Window], now: float) -> bytes:
    """Return the file with all open windows and the latest ended ones."""
    kept, room, ended = list[Window](), _ROOM, 0
    for window in sorted(windows, key=lambda each: (each.ended is not None, -each.id)):
        room -= len(msgspec.json.encode(window))
        ended += window.ended is not None
        is_spent = window.ended is not None and (room < 0 or now - window.ended > KEPT_SECONDS)
        if ended <= ENDED_KEPT:
            kept.append(replace(window, connections=(), taken="0") if is_spent else window)
    return msgspec.json.encode(_File(VERSION, tuple(sorted(kept, key=lambda each: each.id))))
