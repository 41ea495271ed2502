"""Join a message that a terminal has wrapped at any character, or a mail at a space."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Final

from msgspec.structs import replace

from pathfleet.core.logs.kinds import KINDS, rank
from pathfleet.core.logs.reader import Message, event_of

#: The end of this message tells whether the request matters, so a part of it must not count in place of the whole.
_WHOLE_REQUEST: Final = re.compile(r" error, dev \S+, sector \d+ op 0x\w+:\(\w+\) flags 0x[0-9a-f]+ phys_seg")
_SENSE: Final = re.compile(r"[A-Z][a-z ,]*")


def unwrapped(message: Message, pieces: Sequence[str]) -> Message:
    """Return a message with as many of the lines below it as give it the best meaning."""
    texts, longest = [message.text], [message.text]
    for piece in pieces:
        longest = [text + gap + piece.strip() for text in longest for gap in (" ", "")]
        texts += longest
    whole = [*filter(_WHOLE_REQUEST.search, texts)]
    return min((replace(message, text=text) for text in whole or texts), key=_vagueness)


def _vagueness(message: Message) -> tuple[int, int]:
    event = event_of(message)
    if event is None:
        return len(KINDS), 0
    # the text of an unknown sense code has no end by which to know it
    words = len(event.code.split()) if event.kind == "other-answer" and _SENSE.fullmatch(event.code) else 0
    return rank(event), -len(event.device + event.target) - words
