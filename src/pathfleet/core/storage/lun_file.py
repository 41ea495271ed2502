"""The file with the LUNs that nodes have reported below shared storages.

A report names a volume group only while a volume is active. The file outlasts guests, agents and nodes.
"""

from __future__ import annotations

from collections.abc import Mapping
from contextlib import suppress
from typing import Final

import msgspec
from msgspec import Struct

from pathfleet.core.wire.wire import Time
from pathfleet.errors import Malformed
from pathfleet.stored import Form

FILE: Final = "pathfleet-storage-luns.json"


class Sighting(Struct, frozen=True):
    """The `node` that first reported a LUN below a storage, with the `time` of its evidence (epoch seconds)."""

    node: str
    time: Time


class StorageLuns(Struct, frozen=True, rename="kebab"):
    """The LUNs of the volume group or directory `source`, by WWID. Backups of LVM before `backup-time` are void."""

    source: str
    luns: dict[str, Sighting] = {}
    backup_time: Time = 0


#: By the id of the storage.
Learned = Mapping[str, StorageLuns]


class _File(Struct, frozen=True):
    storages: dict[str, StorageLuns]
    version: int = 1


FORM: Final = Form(FILE, msgspec.json.Decoder(_File).decode, "the LUNs of idle storages are unknown", "storages")


def decode(content: bytes | None) -> Learned:
    """Return the LUNs of each storage. Raises Malformed."""
    file = FORM.read(content)
    return file.storages if file else {}


def salvage(content: bytes | None) -> Learned:
    """Return the LUNs of each storage. A file that cannot be read has none; a rule reports it."""
    with suppress(Malformed):
        return decode(content)
    return {}


def encode(learned: Learned) -> bytes | None:
    """Return the file, None if it has no storage."""
    return msgspec.json.encode(_File(dict(learned)), order="sorted") if learned else None
