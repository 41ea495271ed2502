"""Whether a storage is usable, as the API returns it."""

from __future__ import annotations

from typing import Literal

from msgspec import Struct

Usability = Literal["usable", "degraded", "unusable", "unknown"]


class StorageOnNode(Struct, frozen=True):
    """A storage on one of its nodes. A `degraded` one is usable. `reason` is empty if all its LUNs are optimal."""

    node: str
    state: Usability
    reason: str = ""


class StorageHealth(Struct, frozen=True):
    """A storage by the state of its known `luns`. `usable`: they are known to work on all its nodes.

    `text` is the answer in words. `plugin` is the result of `status STORAGE --one-line`.
    """

    id: str
    usable: bool
    text: str
    plugin: Literal["OK", "WARNING", "CRITICAL", "UNKNOWN"]
    nodes: tuple[StorageOnNode, ...] = ()
    luns: tuple[str, ...] = ()
