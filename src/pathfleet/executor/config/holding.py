"""Keep the node's configuration while the store has one that needs a consent which no admin has given."""

from __future__ import annotations

import asyncio

from msgspec import Struct

from pathfleet.cluster.config import record as config_record
from pathfleet.cluster.store import losses
from pathfleet.core.config import record
from pathfleet.core.config.record import Files
from pathfleet.core.config.rollout import unplanned
from pathfleet.core.wire.losses import REPAIR
from pathfleet.errors import CannotTell, Refused
from pathfleet.executor.config.apply import Applier
from pathfleet.store import Store


class Held(Struct, frozen=True):
    """The `stored` files that a node does not apply, and those that are `planned`.

    `edit` is the id of the change to revert, if the record has one. `is_outdated`: the store is older than the node.
    """

    planned: Files
    stored: Files
    edit: int | None = None
    is_outdated: bool = False

    def __str__(self) -> str:
        difference = record.summary(self.planned, self.stored)
        if self.edit is None:
            return f"the cluster store has an older configuration ({difference}); to undo that, {REPAIR}"
        return (
            f"change {self.edit} was made without pathfleet ({difference}); to undo it, run"
            f" `pathfleet config revert {self.edit}`"
        )


class Holding:
    """The check of one node. All methods raise DiskTrouble, StoreError."""

    def __init__(self, node: str, applier: Applier) -> None:
        self._node = node
        self._applier = applier
        #: The files that are known to be saved, so that an idle node reads nothing.
        self._saved: Files | None = None

    async def remember(self, store: Store, files: Files, *, is_empty: bool) -> None:
        """Save the files that the node has applied, to compare later ones with them. `is_empty`: it has none."""
        if files == self._saved:
            return
        followed = await asyncio.to_thread(self._applier.files.followed)
        if is_empty:
            await asyncio.to_thread(self._applier.files.note_followed, None)
        elif followed is None or followed.files != files:
            changes = await losses.changes_of(store)
            if await config_record.files(store) != files:
                return  # the record has a later change, which the node has not followed
            await asyncio.to_thread(self._applier.files.note_followed, unplanned.following(changes, files))
        self._saved = files

    async def unplanned(self, store: Store, files: Files, *, records: bool) -> Held | None:
        """Return the hold if the store is outdated, or if its `files` have an edit that no command planned, else None.

        With `records`, such an edit gets an entry in the record of changes, so that an admin can revert it.
        """
        self._saved = None
        followed = await asyncio.to_thread(self._applier.files.followed)
        if followed is None or followed.files == files:
            return None  # a new node has nothing to keep
        since = unplanned.since(followed, await losses.changes_of(store), files)
        if since.is_outdated or (await losses.outdated(store)).keys() & set(losses.CONFIGURATION):
            return Held(followed.files, files, is_outdated=True)
        if since.planned == files:
            return None  # commands made all changes
        if not (files.content + files.overrides).strip():
            return None  # cleared on purpose, or the earlier check for lost files would have refused them
        if records:
            await config_record.note_edit(store, since.planned, files)
            since = unplanned.since(followed, await losses.changes_of(store), files)
        return Held(since.planned, files, edit=since.edits[-1] if since.edits else None)

    async def held(self, store: Store, files: Files, *, records: bool) -> Held | None:
        """Return the change that the node must not apply, or None. An edit that needs no consent is applied.

        `records` is as for `unplanned`. Also raises Refused if the effects of the edit are unknown.
        """
        held = await self.unplanned(store, files, records=records)
        if held is None or held.is_outdated:
            return held
        from pathfleet.cluster.config.edits import needs_consent  # noqa: PLC0415 - it loads the model of the SAN

        try:
            setup = await self._applier.setup()
        except CannotTell as error:
            raise Refused(f"not applied, because the effects of an edit are unknown: {error}") from error
        return held if await needs_consent(store, self._node, setup, held.planned, files) else None
