"""The entries of /etc/multipath/wwids that multipathd finds."""

from __future__ import annotations

import re
from typing import Final

#: Group 1 is a WWID. After any other first character than a slash, `lookup_wwid` of multipath-tools skips to the next
#: line feed. If that character is a line feed, it therefore skips the line after the empty one.
LINE: Final = re.compile(rb"^(?:\n|/([^/\n]+)/)[^\n]*\n?", re.MULTILINE)


def entries(content: bytes) -> frozenset[str]:
    """Return the WWIDs in a file's content."""
    return frozenset(wwid.decode(errors="surrogateescape") for wwid in LINE.findall(content) if wwid)
