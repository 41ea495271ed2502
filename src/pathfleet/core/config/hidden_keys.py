"""Hide the reservation keys in a multipath.conf, and put them back into an edited copy."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator

from pathfleet.core.config.language import syntax
from pathfleet.core.config.reservations import HIDDEN, KEYWORD

#: What precedes a key in multipath.conf, also in a comment or with a misspelled keyword.
_BEFORE_KEY = r"(?ai)(reserv\w{0,8}[ _-]?key[^\w\n]*)"
#: multipathd needs no `0x` (parse_prkey in libmultipath). Only letters are no key if a sentence goes on after them.
_KEY_IN_TEXT = re.compile(rf"{_BEFORE_KEY}(x?[a-f]*[0-9]\w*|x?[a-f]+(?![ \t]*\w))")
_HIDDEN_IN_TEXT = re.compile(rf"{_BEFORE_KEY}{HIDDEN}\b")


def hidden(text: str) -> str:
    """Return a multipath.conf without its keys. Nothing else changes, so that `restored` can undo this."""
    return _KEY_IN_TEXT.sub(rf"\1{HIDDEN}", text)


def lines_with_keys(text: str) -> list[int]:
    """Return the numbers of the lines that `hidden` changes."""
    return [number for number, line in enumerate(text.split("\n"), 1) if _KEY_IN_TEXT.search(line)]


def restored(text: str, source: str) -> tuple[str, list[int]]:
    """Return a text whose hidden keys are those that `source` has for the same LUNs.

    A setting for which `source` has no key becomes a comment. The list has the numbers of these lines.
    """
    keys: dict[str, list[str]] = {}
    owners = dict(_owners(syntax.parse(source).sections))
    for number, line in enumerate(source.split("\n"), 1):
        for _, key in _KEY_IN_TEXT.findall(line):
            keys.setdefault(owners.get(number) or hidden(line).strip(), []).append(key)
    lines = []
    lacking = []
    owners = dict(_owners(syntax.parse(text).sections))
    for number, written in enumerate(text.split("\n"), 1):
        line = written
        available = keys.get(owners.get(number) or written.strip(), [])
        if number in owners and not available and _HIDDEN_IN_TEXT.search(written.partition("#")[0]):
            line = f"#{written}"
            lacking.append(number)
        while available and _HIDDEN_IN_TEXT.search(line):
            line = _HIDDEN_IN_TEXT.sub(rf"\g<1>{available.pop(0)}", line, count=1)
        lines.append(line)
    return "\n".join(lines), lacking


def _owners(sections: Iterable[syntax.Section]) -> Iterator[tuple[int, str]]:
    """Yield the line of each `reservation_key` with its WWID, or else the name of its section."""
    for section in sections:
        owner = section.value("wwid") or section.name
        yield from ((entry.line, owner) for entry in section.assignments if entry.keyword == KEYWORD)
        yield from _owners(section.sections)
