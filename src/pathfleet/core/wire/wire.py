"""The common form of all node values: canonical JSON with a `time`.

Decoders are not `strict`, because Perl may write a number as text.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from datetime import UTC, datetime
from typing import Annotated, Literal, TypeVar

import msgspec
from msgspec import Meta

from pathfleet.errors import Malformed

#: Seconds after which a node writes unchanged content again.
REFRESH = 60
#: Seconds after which a value is stale.
STALE = 3 * REFRESH
#: A value must have fewer bytes than this, which is the limit of pmxcfs.
VALUE_LIMIT = 32 * 1024

#: The content of a key, without `time`.
Content = dict[str, object]

#: Epoch seconds.
Time = Annotated[int, Meta(ge=0, lt=1 << 40)]
Count = Annotated[int, Meta(ge=0, lt=1 << 31)]
Bytes = Annotated[int, Meta(ge=0, le=(1 << 63) - 1)]
Severity = Literal["error", "warning", "info"]
#: The worst comes first.
SEVERITIES: tuple[Severity, ...] = ("error", "warning", "info")

T = TypeVar("T")

_TIME = re.compile(rb'"time":\d+')


def stamp(content: Mapping[str, object], time: int) -> bytes:
    """Return the node value with `content` and `time`: sorted keys, no blanks."""
    return msgspec.json.encode({**content, "time": time}, order="sorted")


def is_repeated(value: bytes, before: bytes) -> bool:
    """Return whether two values differ at most in fields named `time`."""
    return value == before or _TIME.split(value) == _TIME.split(before)


def read(decoder: msgspec.json.Decoder[T], value: bytes, key: str) -> T:
    """Return the decoded value of `key`. Raises Malformed."""
    try:
        return decoder.decode(value)
    except (msgspec.DecodeError, UnicodeDecodeError, RecursionError) as error:
        raise Malformed(f"the value of `{key}` is invalid: {error}") from error


def utc(time: int) -> datetime:
    """Return the date of a time that a node has published. A damaged one can exceed the year 9999."""
    return datetime.fromtimestamp(min(time, 1 << 36), UTC)
