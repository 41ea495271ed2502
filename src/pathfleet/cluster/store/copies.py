"""A node's copies of the files that admins fill. While the store has lost or damaged one, the node uses its copy."""

from __future__ import annotations

import asyncio
import hashlib
from collections.abc import Collection, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Final, Literal

from msgspec import Struct

from pathfleet.__about__ import __version__
from pathfleet.cluster.store import losses, store_files, tokens
from pathfleet.core.config import record
from pathfleet.core.config.releases import releases
from pathfleet.core.doctor import mutes
from pathfleet.core.report import node
from pathfleet.core.use.guests import last_known
from pathfleet.core.view import forgotten
from pathfleet.core.wire.losses import BLANK
from pathfleet.errors import Malformed
from pathfleet.store import Store
from pathfleet.store.common.extras import values_with
from pathfleet.system.process.state_file import KeptFile

_NAME: Final = "store-copies"
_WRITE_SECONDS: Final = 2.0
_UNRECORDED: Final = (mutes.FILE, forgotten.FILE, last_known.FILE)


class _Kept(Struct, frozen=True):
    """The `files` that had entries, and a hash of the URL of their `store`."""

    store: str = ""
    files: dict[str, bytes] = {}
    version: Literal[1] = 1


class Copies:
    """The copies in a state directory, for the store at `url`. `lost`: the files that it lacked when last read."""

    def __init__(self, directory: Path, url: str) -> None:
        self.lost: set[str] = set()
        self._store = hashlib.sha256(url.encode()).hexdigest()[:16]
        self._file = KeptFile(directory, _NAME, _Kept(self._store), if_damaged="replace", is_secret=True)
        self._source = self._file.content.store
        self.files = {name: content for name, content in self._file.content.files.items() if name in BLANK}

    async def completed(self, store: Store, names: Collection[str], found: Mapping[str, bytes]) -> dict[str, bytes]:
        """Return the files `found` of these names, with a copy for each lost or damaged one. Raises StoreError."""
        await self._follow_move(store)
        files = dict(found)
        for name in filter(BLANK.__contains__, names):
            content = found.get(name)
            if name in self.files and await self._is_lost(store, name, content):
                self.lost.add(name)
            else:
                self.lost.discard(name)
                self._take(name, content)
            is_damaged = content is not None and store_files.is_damaged(name, content)
            if name in self.files and (name in self.lost or is_damaged):
                files[name] = self.files[name]
        return files

    async def _follow_move(self, store: Store) -> None:
        """Drop the copies if the node has joined another cluster.

        An empty store is a mistake in the settings, unless no admin has configured the former one either.
        """
        if self._source != self._store:
            is_unconfigured = self.files.keys().isdisjoint(store_files.SUBJECTS)
            if is_unconfigured or await store_files.read(store, tuple(BLANK)):
                self.files = {}
            self._source = self._store

    async def _is_lost(self, store: Store, name: str, content: bytes | None) -> bool:
        if not await losses.is_gone(store, name, content):
            return False
        if name in self.lost or content is not None:
            return True
        return not await _may_be_deleted_by_earlier_release(store, name)

    def _take(self, name: str, content: bytes | None) -> None:
        if content is not None and (content == self.files.get(name) or store_files.is_damaged(name, content)):
            return
        if content is None or not store_files.has_entries(name, content):
            self.files.pop(name, None)
        elif name == tokens.FILE:  # an old copy would bring revoked tokens back
            self.files[name] = BLANK[name]
        else:
            self.files[name] = content

    async def keep(self) -> None:
        """Write the copies after each change, until cancelled. Only their owner can read them."""
        while True:
            await asyncio.sleep(_WRITE_SECONDS)
            await self._file.keep(_Kept(self._source, dict(self.files)))


def drop(directory: Path) -> None:
    """Remove the copies of a node that leaves its cluster, so that it misses none of them. Raises OSError."""
    (directory / f"{_NAME}.json").unlink(missing_ok=True)


async def _may_be_deleted_by_earlier_release(store: Store, name: str) -> bool:
    """Return whether a member may have deleted a file with its last entry, as an earlier release does."""
    if name in losses.CONFIGURATION:
        return False
    # they record all other removals, so a store without that record has lost everything
    if name not in _UNRECORDED and await store.read(record.FILE) is None:
        return False
    versions = {__version__}
    for value in (await values_with(store, node.KEY)).values():
        with suppress(Malformed):
            versions.add(node.decode(value).versions.pathfleet or "")
    return releases(versions)[0] != releases([__version__])[0]
