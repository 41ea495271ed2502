"""Record who changes the cluster configuration, storages and tokens, in the store."""

from __future__ import annotations

import logging
import time
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager, suppress
from typing import Final

from msgspec.structs import replace

from pathfleet.cluster.author import COMMENT_LIMIT, author
from pathfleet.core.config import record
from pathfleet.core.config.configuration import FILE, OVERRIDES_FILE
from pathfleet.core.config.record import Change, Files, Record
from pathfleet.errors import BadRequest, Busy, Conflict, LockBusy, NotFound, Refused, StoreError
from pathfleet.store import Store, change_file, keep_aside
from pathfleet.stored import Damaged

log = logging.getLogger(__name__)

#: The errors of an action that changed nothing.
_REJECTIONS: Final = (BadRequest, Busy, Conflict, LockBusy, NotFound, Refused)


async def read(store: Store) -> Record:
    """Return the recorded changes. Raises Malformed, StoreError."""
    file = await store.read(record.FILE)
    return record.decode(file.content if file else None)


@asynccontextmanager
async def recorded(
    store: Store, before: Files, after: Files, *, by_proxmox: bool = False, reverts: int | None = None
) -> AsyncIterator[None]:
    """Record a change that the body writes, with the current author. Raises StoreError.

    The record is written first, so that no change is without one. If the body fails and wrote no file, the record is
    removed again. `by_proxmox`: Proxmox VE writes the files, in its own form. `reverts`: the change that it undoes.
    """
    if before == after:
        yield
        return
    summary = ("" if reverts is None else f"reverts {reverts}: ") + record.summary(before, after)
    number = await _add(store, before, after, author().comment, summary)
    try:
        yield
    except BaseException:  # includes an interruption by the user
        with suppress(StoreError):
            if not _is_written(await files(store), before, after):
                await _change(store, lambda found: _without(found, number))
        raise
    if by_proxmox and (now := await files(store)) != after:
        await _change(store, lambda found: record.left(found, number, now))


def _is_written(now: Files, before: Files, after: Files) -> bool:
    """Return whether a file has its new content."""
    return now.content == after.content != before.content or now.overrides == after.overrides != before.overrides


async def note(store: Store, text: str) -> None:
    """Record an action that changes no file, such as an accepted loss, with the current author. Raises StoreError."""
    now = await files(store)
    await _add(store, now, now, text[:COMMENT_LIMIT])


@asynccontextmanager
async def noted(
    store: Store, text: str, *, rejections: tuple[type[Exception], ...] = _REJECTIONS
) -> AsyncIterator[None]:
    """Record the action of the body before it starts, with the current author. Raises StoreError.

    One of the `rejections` removes the entry. After another error, the action may be partly done, so the entry stays.
    """
    now = await files(store)
    number = await _add(store, now, now, text[:COMMENT_LIMIT])
    try:
        yield
    except BaseException as error:
        amend = _without if isinstance(error, rejections) else _unfinished
        with suppress(StoreError):
            await _change(store, lambda found: amend(found, number))
        raise


async def files(store: Store) -> Files:
    """Return the current files. Raises StoreError."""
    found = [await store.read(name) for name in (FILE, OVERRIDES_FILE)]
    return Files(*(file.content if file else b"" for file in found))


async def _add(store: Store, before: Files, after: Files, comment: str | None, summary: str | None = None) -> int:
    change = Change(0, int(time.time()), "", "", author().name, author().node or store.node, comment, summary)
    return (await _change(store, lambda found: record.added(found, change, before, after))).changes[-1].id


def _without(found: Record, number: int) -> Record:
    return replace(found, changes=tuple(each for each in found.changes if each.id != number))


def _unfinished(found: Record, number: int) -> Record:
    changes = (
        replace(each, comment=f"not finished: {each.comment}") if each.id == number else each for each in found.changes
    )
    return replace(found, changes=tuple(changes))


async def _change(store: Store, edit: Callable[[Record], Record]) -> Record:
    """Edit the record and return it. A damaged one must not prevent a change."""
    new = Record()

    def edited(content: bytes | None) -> bytes | None:
        nonlocal new
        new = edit(record.decode(content))
        return record.encode(new) if new.changes else None

    try:
        await change_file(store, record.FILE, edited)
    except Damaged:
        await _recover(store)
        await change_file(store, record.FILE, edited)
    return new


async def _recover(store: Store) -> None:
    """Keep a damaged record aside, and continue with its readable changes and an entry for the gap."""
    file = await store.read(record.FILE)
    if file is None:
        return
    try:
        record.decode(file.content)
    except Damaged as error:
        aside, now = await keep_aside(store, record.FILE, file.content), await files(store)
        log.warning("changes-damaged kept-as=%s error=%s", aside, error)
        text = f"earlier changes may be missing: the record was damaged and is kept as {aside}"
        gap = Change(0, int(time.time()), "", "", None, store.node, text)
        rest = record.added(record.salvaged(file.content), gap, now, now)
        with suppress(Conflict):  # another node recovered it
            await store.swap(record.FILE, record.encode(rest), file.revision)
