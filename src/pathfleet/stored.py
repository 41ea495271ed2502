"""Read the JSON files of the store. A file is absent, damaged, of a later release, or has content.

No release writes an empty file, so an empty one is damaged. A file without a `version` has version 1.
"""

from __future__ import annotations

import lzma
from collections.abc import Callable
from contextlib import suppress
from typing import Final, Generic, TypeVar

import msgspec
from msgspec import Struct

from pathfleet.errors import Malformed, StoreError

_T = TypeVar("_T")
_INVALID: Final = (msgspec.DecodeError, UnicodeDecodeError, RecursionError, lzma.LZMAError, EOFError)
#: The file of the notification targets.
ROUTES_FILE = "priv/pathfleet-alert-routes.json"
#: The file with the node that pathfleet has put into HA's maintenance mode.
HA_FILE = "priv/pathfleet-ha.json"


class Damaged(Malformed):
    """A file of the store cannot be decoded."""


class LaterRelease(Malformed, StoreError):
    """A later release wrote a file of the store, so this one cannot read or change it."""


class _Head(Struct):
    version: int = 1


class Form(Struct, Generic[_T], frozen=True):
    """How to read the file `name`. `effect` completes "cannot read it, so".

    A later version is read if it still has the field `content`. `is_secret`: errors do not quote the file.
    """

    name: str
    decode: Callable[[bytes], _T]
    effect: str = "its entries are unknown"
    content: str | None = None
    version: int = 1
    is_secret: bool = False

    def read(self, content: bytes | None) -> _T | None:
        """Return what the file has, None if it is absent. Raises Damaged, LaterRelease."""
        if content is None:
            return None
        if self.is_later(content):
            with suppress(*_INVALID):
                if self.content in msgspec.json.decode(content, type=dict[str, msgspec.Raw]):
                    return self.decode(content)
            raise LaterRelease(
                f"cannot read {self.name}, so {self.effect}: a later release wrote it; upgrade pathfleet on this node"
            )
        try:
            return self.decode(content)
        except _INVALID as error:
            reason = " (empty)" if not content else "" if self.is_secret else f" ({error})"
            raise Damaged(
                f"cannot read {self.name}, so {self.effect}: the file in the cluster store is invalid{reason};"
                " `pathfleet store repair` moves it aside"
            ) from None

    def salvage(self, content: bytes | None) -> _T | None:
        """Return what a file of work in progress has, None if it is absent or damaged. Raises LaterRelease."""
        try:
            return self.read(content)
        except Damaged:
            return None

    def is_damaged(self, content: bytes) -> bool:
        """Return whether no release can read the file."""
        return not self.is_later(content) and self.salvage(content) is None

    def is_later(self, content: bytes | None) -> bool:
        """Return whether a later release wrote the file."""
        try:
            return msgspec.json.decode(content or b"{}", type=_Head).version > self.version
        except _INVALID:
            return False

    def refuse_later(self, content: bytes | None) -> None:
        """Raise LaterRelease if a change would lose what a later release wrote."""
        if self.is_later(content):
            raise LaterRelease(
                f"a later release of pathfleet wrote {self.name}: change it on a node with that release"
            )
