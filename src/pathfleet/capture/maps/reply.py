"""Read a saved reply to `multipathd show maps json`."""

from __future__ import annotations

import re

from pathfleet.capture.bundle.model import MAPS_LIMIT, OBJECTS_LIMIT
from pathfleet.core.maps import maps
from pathfleet.errors import CannotTell

#: multipathd prints the outer braces on lines of their own, which a mail or a wiki may indent.
_START = re.compile(rb"(?:^|multipathd>) *+(?=\{\s*+\")", re.MULTILINE)
_END = re.compile(rb"(?s:.*)[\]}]\s*+\}")


def parse(text: str) -> tuple[maps.Map, ...]:
    """Return the maps. Text before and after the reply is skipped. Raises CannotTell."""
    found = maps.decode(_reply(text.encode()))
    if len(found) > MAPS_LIMIT:
        raise CannotTell(f"the file has more than {MAPS_LIMIT} maps, which is the limit")
    return found


def _reply(text: bytes) -> bytes:
    """Return a saved reply as multipathd sent it. Raises CannotTell."""
    if text.count(b"{") > OBJECTS_LIMIT:
        raise CannotTell(f"the file has more than {OBJECTS_LIMIT} maps, path groups and paths, which is the limit")
    if text.count(b'"major_version"') > 1:
        raise CannotTell("the file has several replies of multipathd; save each in a file of its own")
    start, end = _START.search(text), _END.match(text)
    # fields outside these braces belong to a reply that is cut short
    if start and end and not re.search(rb'" ?:', text[: start.end()] + text[end.end() :]):
        return text[start.end() : end.end()]
    return text
