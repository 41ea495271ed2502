"""The backup of a store: one JSON document with its lasting files, the same for every engine."""

from __future__ import annotations

import hashlib
from contextlib import suppress
from typing import Final, Literal

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from pathfleet.__about__ import __version__
from pathfleet.cluster.platform import proxmox
from pathfleet.cluster.store import losses, store_files
from pathfleet.core.config import configuration, record
from pathfleet.core.report import notes
from pathfleet.core.wire.wire import Time
from pathfleet.errors import Busy, Malformed
from pathfleet.store import Store

VERSION: Final = 1
#: The largest backup, in bytes.
SIZE_LIMIT: Final = 16 << 20

_TRIES: Final = 10


class _Head(Struct, frozen=True):
    format: Literal["pathfleet-backup"]
    version: int


class Backup(_Head, frozen=True, rename="kebab"):
    """The files of a store at `time`. None is a file that did not exist; one that `release` did not know is absent.

    `by_proxmox`: the configuration has the form of Proxmox VE.
    """

    release: str
    time: Time
    by_proxmox: bool
    files: dict[str, bytes | None]
    sha256: str = ""

    @property
    def damaged(self) -> list[str]:
        """The files that were damaged in the store already."""
        return [name for name, each in self.files.items() if each is not None and store_files.is_damaged(name, each)]

    @property
    def is_emptied(self) -> bool:
        """Whether the configuration has no bytes, although the last recorded change left some."""
        if self.by_proxmox or self.files.get(configuration.FILE) != b"":
            return False
        with suppress(Malformed):
            found = record.decode(self.files.get(record.FILE))
            return bool((last := found.versions.get(found.digest or "")) and last.content)
        return False

    @property
    def subjects(self) -> list[str]:
        """What admins have configured, in words. Agents write the file with the names of parts too."""
        filled = {name for name in store_files.SUBJECTS if store_files.has_entries(name, self.files.get(name) or b"")}
        found = [subject for name, subject in store_files.SUBJECTS.items() if name in filled]
        try:
            own = notes.decode(self.files.get(notes.FILE))
        except Malformed:
            return [*found, notes.FILE]
        told = {"names of components": own.names or own.joined or own.controllers, "LUNs on demand": own.on_demand}
        return [*found, *(subject for subject, is_there in told.items() if is_there)]


async def take(store: Store, now: int) -> Backup:
    """Return the files as they were at one moment. Raises Busy, Lost, StoreError."""
    await losses.refuse_missing(store, store_files.LASTING)
    by_proxmox = await proxmox.configures(store)
    before = None
    for _ in range(_TRIES):
        found = await store_files.read(store, store_files.LASTING)
        if found == before:
            files = {name: found[name].content if name in found else None for name in store_files.LASTING}
            return Backup("pathfleet-backup", VERSION, __version__, now, by_proxmox, files)
        before = found
    raise Busy("the files of the cluster store changed during each attempt; try again")


def encode(backup: Backup) -> bytes:
    """Return the document, with its checksum."""
    return msgspec.json.format(msgspec.json.encode(replace(backup, sha256=_checksum(backup)))) + b"\n"


def decode(text: str, name: str) -> Backup:
    """Return the backup in the file `name`. Raises Malformed."""
    try:
        version = msgspec.json.decode(text, type=_Head).version
        if version > VERSION:
            raise Malformed(f"{name} is a backup of version {version}, which needs a later release; upgrade pathfleet")
        backup = msgspec.json.decode(text, type=Backup)
    except (msgspec.DecodeError, RecursionError) as error:
        raise Malformed(f"{name} is damaged, or not a file of `pathfleet store backup`: {error}") from error
    if backup.sha256 != _checksum(backup):
        raise Malformed(f"{name} is damaged: its checksum does not match; use another backup")
    return backup


def _checksum(backup: Backup) -> str:
    covered = (backup.version, backup.release, backup.time, backup.by_proxmox, backup.files)
    return hashlib.sha256(msgspec.json.encode(covered, order="sorted")).hexdigest()
