"""Turn one message into an event, by the table of kinds."""

from __future__ import annotations

import re
from collections.abc import Mapping
from functools import cache
from typing import Final, Literal

from msgspec import Struct

from pathfleet.core.logs.hints import KINDS_AND_HINTS
from pathfleet.core.logs.kinds import KINDS, UNREAD_ERROR, Kind
from pathfleet.core.report.log_events import Event

#: `unknown`: a pasted line without its prefix.
Source = Literal["kernel", "daemon", "unknown"]

#: Only the start of a message is read.
MESSAGE_LIMIT: Final = 600
_VALUE_LIMIT: Final = 223  # of an iSCSI name
#: These programs put their name before what they print.
_OWN_NAME: Final = re.compile(r"^(?:iscsid|iscsiadm|iscsistart): ")
_GROUP: Final = re.compile(r"\(\?P<\w+>")
#: In our texts, backticks enclose commands.
_NOT_PLAIN: Final = re.compile(r"[^ -~]|`")
_DOTS: Final = r"(?:\.{2,9}+|…)"
_LEFT_OUT: Final = rf"(?:\d*+{_DOTS}\d*+|[\[(] ?{_DOTS} ?[\])]|<[\w.…]{{1,12}}>|\d*+[NnXx]++\b)"
#: The numbers that people leave out of a paste, each with a stand-in. No event needs them.
_ABRIDGED: Final = (
    (rf"^\[ *+{_DOTS} *+\] *+", ""),
    (rf"(sector |LBA |logical block |tag#|ping timeout of ){_LEFT_OUT}", r"\g<1>0"),
    (rf"LBA \d++,? (?:{_LEFT_OUT}(?: blocks)?,? )?+(?!\d)", "LBA 0, 0 blocks, "),
    (rf"^sd {_LEFT_OUT}:? (?=\[sd)", "sd 0:0:0:0: "),
)
_MAY_BE_ABRIDGED: Final = re.compile(r"\.\.|…|sector |LBA |logical block |tag#")
_HARMS: Final = tuple(pattern for kind in KINDS if kind.role == "harm" for pattern in kind.kernel)


class Message(Struct, frozen=True, gc=False):
    """The `text` of a message without its prefix. `time` is as in an event. `host` and `boot` are empty if unknown."""

    text: str
    source: Source = "unknown"
    time: int | None = None
    host: str = ""
    boot: str = ""


class _Patterns:
    """Finds the first pattern that fits with a single match, which is much faster than trying each."""

    def __init__(self, rows: list[tuple[Kind, str]]) -> None:
        self._rows = rows
        # the only groups are the empty ones, which number the rows
        self._any = _compiled("|".join(f"(?:{_GROUP.sub('(?:', pattern)})()" for _, pattern in rows))

    def match(self, text: str) -> tuple[Kind, dict[str, str]] | None:
        first = self._any.match(text)
        if first is None or first.lastindex is None:
            return None
        kind, pattern = self._rows[first.lastindex - 1]
        match = _compiled(pattern).match(text)
        groups = match.groupdict() if match else {}
        return kind, {name: _plain(value) for name, value in groups.items() if value}


def event_of(message: Message, *, with_hints: bool = False) -> Event | None:
    """Return the event of a message, None if the table lacks it. `with_hints` is for pasted text."""
    text = _OWN_NAME.sub("", message.text[:MESSAGE_LIMIT].strip())
    if with_hints:
        text = _unabridged(text)
    match = _patterns(message.source).match(text)
    if match is None and with_hints:
        match = _hints().match(text)
    if match is None:
        return None
    kind, values = match
    return Event(
        kind.name,
        _device(values),
        # a new disk has two names, and earlier events can have either
        values.get("address" if kind.renames else "code", ""),
        first=message.time,
        last=message.time,
        operation=values.get("operation", ""),
        target=_target(values),
    )


def quoted_error(text: str) -> Event | None:
    """Return the event for an I/O error anywhere in a text. Its writer and its time are unknown."""
    if "rror" not in text:  # much faster, and few lines have it
        return None
    text = _unabridged(text[:MESSAGE_LIMIT])
    for pattern in _HARMS:
        if match := _compiled(pattern).search(text):
            return Event(UNREAD_ERROR, _plain(match["device"]))
    return None


def _unabridged(text: str) -> str:
    if _MAY_BE_ABRIDGED.search(text):
        for pattern, stand_in in _ABRIDGED:
            text = _compiled(pattern).sub(stand_in, text)
    return text


@cache
def _patterns(source: Source) -> _Patterns:
    rows = []
    for kind in KINDS:
        by_source = {"kernel": kind.kernel, "daemon": kind.daemon, "unknown": kind.kernel + kind.daemon}
        rows += [(kind, pattern) for pattern in by_source[source]]
    return _Patterns(rows)


@cache
def _hints() -> _Patterns:
    return _Patterns([(kind, pattern) for kind in KINDS_AND_HINTS for pattern in kind.pasted])


@cache
def _compiled(pattern: str) -> re.Pattern[str]:
    return re.compile(pattern, re.ASCII)


def _plain(value: str) -> str:
    return _NOT_PLAIN.sub("?", value[:_VALUE_LIMIT])


def _device(values: Mapping[str, str]) -> str:
    """Return the most exact name in a message, as sysfs has it."""
    if "nexus" in values:  # Fibre Channel has only the channel 0
        return values["nexus"].replace(":", ":0:", 1)
    for numbered in ("session", "host"):
        if numbered in values:
            return numbered + values[numbered]
    return values.get("device") or values.get("address") or values.get("map", "")


def _target(values: Mapping[str, str]) -> str:
    """Return the name of a target port, as `Port` has it. Some messages lack the IQN."""
    if "portal" not in values:
        return ""
    address = values["portal"][:64]
    if ":" in address:
        address = f"[{address}]"
    portal = f"{address}:{values['port'][:5]}"
    return f"{values['iqn']}@{portal}" if "iqn" in values else portal
