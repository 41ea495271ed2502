"""The store's file `maintenance.json`: planned work on parts of the SAN, with the paths that worked before it."""

from __future__ import annotations

import lzma
from collections.abc import Iterable, Iterator
from typing import Annotated, Final

import msgspec
from msgspec import Meta, Struct
from msgspec.structs import replace

from pathfleet.core.fabric.model.ids import nodes_among
from pathfleet.core.fabric.outage_log import KEPT_SECONDS
from pathfleet.core.fabric.window_outages import WindowOutage, is_outage_expected
from pathfleet.core.wire.wire import Time
from pathfleet.errors import ValueTooBig
from pathfleet.stored import Form

FILE: Final = "maintenance.json"
VERSION: Final = 1
LONGEST_DAYS: Final = 7
REASON_LIMIT: Final = 200
#: The last ended windows stay for the history, and up to `_MOST_ENDED` of them for as long as its incidents.
_ENDED_KEPT: Final = 100
_MOST_ENDED: Final = 1000
_ENDED_SECONDS: Final = 400 * 86400
#: The latest keep their connections, within this number of bytes of JSON.
_ENDED_ROOM: Final = 1 << 20
#: The bytes of the windows in the file. More JSON is packed, up to `_JSON_LIMIT`.
_ROOM: Final = 380 * 1024
_JSON_LIMIT: Final = 32 << 20
#: Open windows have nearly the same connections. Unlike zlib, LZMA looks back far enough to store them once.
_FILTERS: Final = ({"id": lzma.FILTER_LZMA2, "preset": 1, "dict_size": 4 << 20},)

#: A node, its initiator port, and a target port without its IQN.
Ends = tuple[str, str, str]
#: A hexadecimal number whose bit N stands for connection N of the window.
Places = Annotated[str, Meta(pattern=r"\A[0-9a-f]+\Z")]


class Window(Struct, frozen=True, omit_defaults=True, rename="kebab"):
    """Work on `parts` (ids). It is open until it has `ended`, even after `until`.

    `connections`: all at its start, of which it has `taken` some. `worked`: LUNs by the connections of their usable
    paths. `links`: its network interfaces, each with its node. `abandoned`: it ended with paths missing.

    `past`: the end times of the outages before it, null if they were not recorded. `boots`:
    the boot ids of its nodes. `unnamed`: nodes that had paths without a named connection. `down`: the parts that were
    seen down, null if nobody looked. `up`: its connections that were up, with LUNs or without.
    `rejecting`: LUNs by the connections of paths that rejected requests at its start.
    `outages`: the harm during the window, which stays after its end. A node that is not yet upgraded drops it.
    `cleared`: when an admin declared that its cause is gone. `harmless_losses` are only remarks.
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
    past: tuple[Time, ...] | None = None
    boots: tuple[tuple[str, str], ...] = ()
    unnamed: tuple[str, ...] = ()
    down: tuple[str, ...] | None = None
    up: Places = "0"
    rejecting: tuple[tuple[Places, tuple[str, ...]], ...] = ()
    outages: tuple[WindowOutage, ...] = ()
    cleared: Time | None = None
    harmless_losses: tuple[WindowOutage, ...] = ()

    @property
    def has_uncleared_outage(self) -> bool:
        """Whether it has ended after an outage that may recur. That of a whole array was part of the plan."""
        was_expected = is_outage_expected(self.parts, forced=self.forced)
        return bool(self.outages) and self.ended is not None and self.cleared is None and not was_expected

    @property
    def nodes(self) -> tuple[str, ...]:
        """The nodes that are taken out as a whole."""
        return tuple(nodes_among(self.parts))

    @property
    def taken_ends(self) -> frozenset[Ends]:
        """The connections that it takes."""
        bits = int(self.taken, 16)
        return frozenset(ends for place, ends in enumerate(self.connections) if bits >> place & 1)


class _File(Struct, frozen=True):
    """`windows`: a list, or the base64 of an xz stream of its JSON."""

    version: int
    windows: tuple[Window, ...] | bytes = ()


def _decoded(content: bytes) -> tuple[Window, ...]:
    found = msgspec.json.decode(content, type=_File).windows
    return _unpacked(found) if isinstance(found, bytes) else found


FORM: Final = Form(FILE, _decoded, "components may be in maintenance", "windows", VERSION)


def decode(content: bytes | None, *, to_change: bool = False) -> tuple[Window, ...]:
    """Return the windows in the file, the oldest first. Raises Malformed."""
    if to_change:
        FORM.refuse_later(content)
    return FORM.read(content) or ()


def _unpacked(packed: bytes) -> tuple[Window, ...]:
    text = lzma.LZMADecompressor(lzma.FORMAT_XZ, _JSON_LIMIT).decompress(packed, _JSON_LIMIT)
    return msgspec.json.decode(text, type=tuple[Window, ...])


def encode(windows: Iterable[Window], now: float) -> bytes:
    """Return the file with the windows that are open, have an uncleared outage, or ended last. Raises ValueTooBig."""
    latest = sorted(windows, key=lambda each: -each.id)
    for room in (_ENDED_ROOM, 0):
        kept = tuple(_kept(latest, now, room))[::-1]
        text = msgspec.json.encode(kept)
        if len(text) <= _ROOM:
            return msgspec.json.encode(_File(VERSION, kept))
        if len(text) < _JSON_LIMIT and len(packed := lzma.compress(text, filters=_FILTERS)) <= _ROOM:
            return msgspec.json.encode(_File(VERSION, packed))
    raise ValueTooBig(f"the paths of all open windows do not fit into {FILE}: use one window for several components")


def _kept(latest: Iterable[Window], now: float, room: int) -> Iterator[Window]:
    ended = 0
    for window in latest:
        if window.ended is None:
            yield window
        elif window.has_uncleared_outage:
            room -= len(msgspec.json.encode(window))
            yield replace(window, connections=(), taken="0") if room < 0 else window
        elif (ended := ended + 1) <= (_MOST_ENDED if now - window.ended < _ENDED_SECONDS else _ENDED_KEPT):
            room -= len(msgspec.json.encode(window))
            is_spent = room < 0 or now - window.ended > KEPT_SECONDS
            outages = window.outages[:1] if room < 0 else window.outages
            spent = replace(window, connections=(), taken="0", worked=(), rejecting=(), past=None, outages=outages)
            yield replace(spent, harmless_losses=()) if is_spent else window
