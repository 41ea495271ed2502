"""Take a mail apart. What it quotes is older, even if it stands below."""

from __future__ import annotations

import re
from typing import Final

from msgspec.structs import replace

from pathfleet.capture.bundle.model import Output

_DEPTH_LIMIT: Final = 8
#: Quoted lines, of which a wrapped one may lack its mark; or all that follows the header of an earlier mail.
_EARLIER: Final = re.compile(
    r"^(?P<quoted>(?>>.*+\n?(?:[^>\n].*+\n(?=>)|\n++(?=>))?)++)"
    r"|^(?:--++ ?Original Message.*+(?:\nFrom:.*+)?|From: .*+\n(?:Sent|Gesendet): )(?P<below>(?s:.*+))",
    re.MULTILINE,
)
_MARKS: Final = ("\n>", "Original Message", "\nSent: ", "\nGesendet: ")
_LISTING: Final = re.compile(r"\bsize=(?:3D)?[0-9]|nvme-subsys[0-9]|\"major_version\"")


def oldest_first(thread: Output, depth: int = 0) -> list[Output]:
    """Return the parts of a text. It stays whole unless a listing is quoted below another."""
    text, line, place = thread.text, thread.line, 0
    if depth >= _DEPTH_LIMIT or not any(mark in text for mark in _MARKS):
        return [thread]
    earlier, own, is_reversed = list[Output](), list[str](), False
    for found in _EARLIER.finditer(text):
        if _LISTING.search(found[0]):
            start = found.start(found.lastgroup or 0)
            line += text.count("\n", place, start)
            inner = re.sub(r"(?m)^> ?", "", found["quoted"]) if found["quoted"] else found["below"]
            parts = oldest_first(Output(inner, thread.file, line), depth + 1)
            is_reversed = is_reversed or bool(parts[1:] or _LISTING.search(text, place, start))
            earlier += parts
            own += text[place:start], "\n" * inner.count("\n")
            place, line = found.end(), line + inner.count("\n")
    return [*earlier, replace(thread, text="".join([*own, text[place:]]))] if is_reversed else [thread]


def attachment(text: str) -> int | None:
    """Return the line of the first encoded part of a saved mail that may have a listing."""
    for found in re.finditer(r"\nContent-[Tt]ransfer-[Ee]ncoding: base64", text):
        before, after = text[max(found.start() - 500, 0) : found.end()], text[found.end() : found.end() + 500]
        header = re.split(r"\n\r?\n|\n--", before)[-1] + re.split(r"\n\r?\n", after)[0]
        if not re.search(r"(?i)type: (?:image/|\S*signature)", header):
            return text.count("\n", 0, found.end()) + 1
    return None
