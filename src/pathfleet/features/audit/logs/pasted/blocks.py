"""Decode a text in blocks of whole lines, however long it is."""

from __future__ import annotations

import codecs
from collections.abc import Iterator
from typing import Final

from pathfleet import saved
from pathfleet.errors import CannotTell
from pathfleet.features.audit.sources.streams import Stream

#: In bytes, without compression.
LOG_LIMIT: Final = 512 << 20
BLOCK: Final = 1 << 16
#: A longer line of a log is read as several.
_LINE_LIMIT: Final = 1 << 20


def refuse_long(size: int) -> None:
    """Raise CannotTell if a log of this many bytes is too long."""
    if size > LOG_LIMIT:
        raise CannotTell(
            f"the log has more than {LOG_LIMIT >> 20} MiB, which is the limit; use `journalctl --since today`"
        )


def of_text(text: str) -> Iterator[str]:
    """Yield the blocks of a text."""
    start = 0
    while start < len(text):
        end = text.find("\n", start + BLOCK) + 1 or len(text)
        yield text[start:end]
        start = end


def of_stream(stream: Stream) -> Iterator[str]:
    """Yield the blocks of all that is left of a stream. Raises its errors."""
    decoder = codecs.getincrementaldecoder(saved.encoding_of(stream.peek(4)))("replace")
    size, begun = 0, ""
    while content := stream.read(BLOCK):
        refuse_long(size := size + len(content))
        lines, newline, begun = (begun + decoder.decode(content).replace("\r", "")).rpartition("\n")
        if newline:
            yield lines + newline
        if len(begun) > _LINE_LIMIT:
            yield f"{begun}\n"
            begun = ""
    yield begun
