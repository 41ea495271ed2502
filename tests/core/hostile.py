"""Valid values of a node that reports far too many LUNs."""

from __future__ import annotations

import base64
import hashlib
import zlib
from array import array

import msgspec

from pathfleet.core.wire import wire
from pathfleet.core.wire.wire import Content

LUNS = 1_200_000
_WIDTH = 32_000


def values(now: int, luns: int = LUNS) -> dict[str, bytes]:
    """Return a readable packed report. Each LUN has its own WWID of four bytes."""
    columns = {
        "wwid": [["", 4, luns]],
        "state": [""] * luns,
        "active": [0] * luns,
        "total": [0] * luns,
        "size": [0] * luns,
        "transport": [""] * luns,
    }
    places = array("I", range(luns))
    places.byteswap()
    packed = zlib.compress(msgspec.json.encode(columns)) + places.tobytes()
    digest, text = hashlib.sha256(packed).hexdigest()[:16], base64.b64encode(packed).decode()
    texts = [text[start : start + _WIDTH] for start in range(0, len(text), _WIDTH)]
    chunks: dict[str, Content] = {
        f"multipath.{number}": {"digest": digest, "packed": text} for number, text in enumerate(texts) if number
    }
    head: dict[str, Content] = {"multipath": {"chunks": len(texts), "digest": digest, "packed": texts[0]}}
    return {key: wire.stamp(content, now) for key, content in {**chunks, **head}.items()}
