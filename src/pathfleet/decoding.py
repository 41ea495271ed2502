"""Decode JSON into a type, safely in any thread.

Before 0.23, msgspec crashes the process if two threads are the first to use a class. pathfleet requires 0.23, and the
lock only protects an installation that ignores this.
"""

from __future__ import annotations

from collections.abc import Hashable
from functools import cache
from threading import RLock
from typing import Any, TypeVar, cast, overload

import msgspec

T = TypeVar("T")

_Text = bytes | bytearray | memoryview | str | msgspec.Raw
_LEARNING = RLock()


@cache
def _decoder(kind: Hashable, *, strict: bool) -> msgspec.json.Decoder[Any]:
    with _LEARNING:
        return msgspec.json.Decoder(kind, strict=strict)


@overload
def decoded(text: _Text, kind: type[T], *, strict: bool = True) -> T: ...
@overload
def decoded(text: _Text, kind: object, *, strict: bool = True) -> Any: ...  # noqa: ANN401 - of any annotation
def decoded(text: _Text, kind: object, *, strict: bool = True) -> Any:
    """Return the value of a JSON text. Raises what `msgspec.json.decode` does."""
    return _decoder(kind, strict=strict).decode(text)


def converted(value: object, kind: type[T], *, strict: bool = True) -> T:
    """Return decoded JSON as a type. Raises what `msgspec.convert` does."""
    _decoder(cast("Hashable", kind), strict=strict)
    return msgspec.convert(value, kind, strict=strict)
