"""Search a text that people have pasted: a line may be wrapped at any character, joined to the next, or left out."""

from __future__ import annotations

import html
import re
from typing import Final

from pathfleet.features.audit.bundle.model import Output

_HTML: Final = re.compile(r"&(?:#x?[0-9a-f]{1,5}|[a-z]{2,6});|</?(?:br|p|b|i|pre|code|strong|em|div|span) ?/?>")
_DOTS: Final = r"\.\n*+ ?\.|…|⋮"
_LEFT_OUT: Final = r"snip\w*|omit\w*|trunca\w*|skip\w*|elided|shortened|trimmed|abbreviated|etc|and so on|continue[sd]"
_MORE: Final = r"(?:more|other|further|similar|identical|remaining|rest of(?: the)?) (?:\w+ )?"
_PARTS: Final = r"(?:paths?|luns?|maps?|devices?|disks?|volumes?|lines?|entries|output|controllers?|subsystems?)\b"
#: A pager waits here. That hides lines only if none follow.
PAGER: Final = re.compile(r"^(?:-- ?More ?--|lines [0-9]++-[0-9]++(?!.*END))", re.MULTILINE)
#: What a shell prints where an output breaks off.
_BROKEN_OFF: Final = (
    r"\^[CZ]|(?:Killed|Terminated|Aborted)$"
    r"|.{0,80}?(?:Segmentation fault|Bus error|\(core dumped\))"
)
#: What stands for an omission wherever it is. Dots that touch a word are those of a sentence.
_OMISSION: Final = re.compile(
    rf"^[^\w\n]{{0,40}}?(?:{_DOTS})|(?:{_DOTS})\n*+ ?[\])>]|^[|` ]{{0,8}}[.:]$"
    rf"|(?:^[^\w\n]{{0,40}}+|[\[(<] ?)(?:\w{{1,20}}+ ){{0,3}}(?:{_LEFT_OUT}|cut|removed|deleted)"
    rf"[ .]{{0,8}}(?:[^\w\s]|$)"
    rf"|(?:^[^\w\n]{{0,40}}+(?:and )?[0-9]{{1,6}} |[\[(<](?:\w{{1,20}}+ ){{0,2}}){_MORE}{_PARTS}"
    rf"|^ *+(?-i:{_BROKEN_OFF})",
    re.IGNORECASE | re.MULTILINE,
)
#: Such a mark in brackets or dashes, without the line breaks and spaces in it.
_WRAPPED: Final = re.compile(rf"[\[(<-]\w{{0,20}}?(?:{_LEFT_OUT}|cut|more{_PARTS})[\])>-]", re.IGNORECASE)
#: What may stand for one between the lines of a LUN.
_HINT: Final = re.compile(
    rf"{_DOTS}|\b(?:{_LEFT_OUT}|ditto)\b|\b{_MORE}{_PARTS}|\n[^\n]{{0,80}}?(?<!-)\b(?:more|same|{_PARTS})\b",
    re.IGNORECASE,
)


class Pasted:
    """The `text` of an output with the same lines, and with single spaces between their words only."""

    def __init__(self, output: Output) -> None:
        self.text = "\n".join([" ".join(line.split()) for line in _unescaped(output.text).split("\n")])
        self._output, self._place, self._line = output, 0, output.line

    def at(self, place: int, what: str) -> str:
        """Return a complaint about a place in `text`. Lines are counted from the last place, to save time."""
        self._line += self.text.count("\n", self._place, place) - self.text.count("\n", place, self._place)
        self._place = place
        return self._output.at(self._line, what)


def _unescaped(text: str) -> str:
    """Return a text without the escapes of mail, HTML, Markdown and logs. Its lines keep their numbers."""
    if "=3D" in text:
        text = re.sub(r"(?m)=(3D|20|09|C2=A0|$)", lambda found: {"3D": "=", "": ""}.get(found[1], " "), text)
    if "&" in text or "<" in text:
        text = _HTML.sub(lambda found: html.unescape(found[0]).replace("\n", " ") if found[0][0] == "&" else " ", text)
    if "*" in text:
        text = re.sub(r"(?<![\w*])(\*\*?)(\w[^*\n]{0,200}+)(?<! )\1(?![\w*])", r"\2", text)
    if "\\" in text:
        text = re.sub(r"\\(?:([|`'*])|[nr](?!vme)|(?=\n))", lambda found: found[1] or " ", text)
    return text


def word(*choices: str) -> str:
    """Return a pattern for one of these words, each also with line breaks in it."""
    longest_first = sorted(choices, key=lambda each: (-len(each), each))
    each = (r"\s++".join(r"\n*+".join(map(re.escape, part)) for part in one.split()) for one in longest_first)
    return f"(?:{'|'.join(each)})"


def run(characters: str, most: int) -> str:
    """Return a pattern for some of these characters, also with line breaks. It prefers to end with a line."""
    return rf"[{characters}]{{1,{most}}}+(?:\n++[{characters}]{{1,{most}}}+){{0,8}}?"


def unwrapped(text: str) -> str:
    """Return a word without line breaks."""
    return text.replace("\n", "")


def omission(text: str, *, inside: bool) -> int | None:
    """Return where a text says that lines are left out. Less is enough `inside` the lines of a LUN."""
    if found := _OMISSION.search(text) or (inside and _HINT.search(text)):
        return found.end() - 1
    if len(text) < 600 and _WRAPPED.search("".join(text.split())):
        return len(text) - len(text.lstrip())
    return 0 if inside and "\n" in text and _OMISSION.search(unwrapped(text)) else None
