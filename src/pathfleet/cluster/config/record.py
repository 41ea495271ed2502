"""Record who changes the cluster configuration, storages and tokens, in the store.

A writer records "begun", writes, and then records "done" or removes its entry. So no change is without an entry, and
that of a killed writer stays "not finished".
"""

from __future__ import annotations

import logging
import time
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager, suppress
from typing import Final

from msgspec.structs import replace

from pathfleet.cluster.config import progress
from pathfleet.cluster.config.author import COMMENT_LIMIT, author
from pathfleet.cluster.storage import unfinished_work
from pathfleet.cluster.store.retry import patiently
from pathfleet.core.config import record
from pathfleet.core.config.configuration import FILE, OVERRIDES_FILE
from pathfleet.core.config.record import Change, Files, Record
from pathfleet.core.storage.unfinished_work import Work
from pathfleet.errors import BadRequest, Busy, Conflict, LockBusy, Malformed, NotFound, Refused, StoreError
from pathfleet.store import File, Store, keep_aside
from pathfleet.store.common.extras import extras
from pathfleet.stored import Damaged

log = logging.getLogger(__name__)

#: The errors of an action that changed nothing.
_REJECTIONS: Final = (BadRequest, Busy, Conflict, LockBusy, NotFound, Refused)
_TRIES: Final = 20
#: How long finished work waits for the store. It may hold a lock.
_END_SECONDS: Final = 10.0


async def read(store: Store) -> Record:
    """Return the recorded changes. Raises Malformed, StoreError."""
    file = await store.read(record.FILE)
    return record.decode(file.content if file else None)


async def settled(store: Store) -> Record:
    """Return the record with an entry for the current files, even if another program or a killed writer left them.

    Raises Malformed, StoreError.
    """
    file = await store.read(record.FILE)
    for _ in range(_TRIES):
        earlier = file
        current_files = await files(store)
        file = await store.read(record.FILE)
        if file == earlier:  # no writer came between the reads, so the record and the files belong together
            break
    return record.settled(record.decode(file.content if file else None), current_files, int(time.time()))


@asynccontextmanager
async def recorded(
    store: Store,
    before: Files,
    after: Files,
    *,
    reverts: int | None = None,
) -> AsyncIterator[None]:
    """Record a change that the body writes, with the current author. Raises StoreError.

    If the body fails and wrote nothing, the entry is removed. `reverts`: the change that it undoes.
    """
    if before == after:
        yield
        return
    summary = ("" if reverts is None else f"reverts {reverts}: ") + record.summary(before, after)
    change = await _begin(store, summary, after)
    try:
        with progress.step(f"changed the configuration: {summary}", _REJECTIONS):
            yield
    except BaseException as error:  # includes an interruption by the user
        rejected = isinstance(error, _REJECTIONS)
        await _end(
            store, lambda changes, current: record.failed(changes, change, before, after, current, rejected=rejected)
        )
        raise
    await _end(store, lambda changes, current: record.written(changes, change, before, after, current), _END_SECONDS)


async def note(store: Store, text: str) -> None:
    """Record an action that changes no file, such as an accepted loss, with the current author. Raises StoreError."""
    change = _entry(store, text[:COMMENT_LIMIT], None)
    await _change(store, lambda changes, current: record.added(changes, change, current, current))


async def note_edit(store: Store, before: Files, edited: Files) -> None:
    """Record that another program changed the files, so that a revert undoes only that. Raises StoreError."""

    def add(changes: Record, current: Files) -> Record:
        if current != edited:
            return changes  # the files have changed again
        latest = next((change for change in reversed(changes.changes) if not change.is_action), None)
        if latest and latest.after == current.digest:
            return changes  # the edit has its entry already
        if changes.digest in (None, current.digest):
            # the record began after the edit, so only the caller has the earlier files
            return record.appended(changes, _entry_without_author(), before, current)
        # the record still expects the earlier files, and adds the step from those to the current ones
        return record.settled(changes, current, int(time.time()))

    await _change(store, add)


async def note_accepted(store: Store, before: Files, edited: Files) -> None:
    """Record an edit as a change of the current author. Raises Conflict if the files are others now; StoreError."""
    change = _entry(store, author().comment, f"accepted: {record.summary(before, edited)}")

    def add(changes: Record, current: Files) -> Record:
        if current != edited:
            raise Conflict("the configuration has changed again, and nothing was accepted; run the command again")
        return record.appended(record.settled(changes, current, change.time), change, before, current)

    await _change(store, add)


async def note_removed(store: Store, key: str) -> None:
    """Record that an object has existed, so that a repeat of its removal differs from a typo. Raises StoreError.

    `key` is the WWID of a retired LUN, or `kind/name` for anything else.
    """
    await _change(store, lambda changes, _: record.with_removed(changes, key))


async def removed_objects(store: Store) -> tuple[str, ...]:
    """Return the latest keys of `note_removed`. A damaged record has none. Raises StoreError."""
    try:
        return (await read(store)).removed
    except Malformed:
        return ()


@asynccontextmanager
async def noted(
    store: Store, text: str, *, rejections: tuple[type[Exception], ...] = _REJECTIONS, work: Work | None = None
) -> AsyncIterator[None]:
    """Record the action of the body, with the current author. Raises StoreError.

    One of the `rejections` removes the entry. After another error, the action may be partly done, so the entry stays
    "not finished". An action of several writes has no rejections. A `work` is also tracked as unfinished work.
    """
    number = (await _begin(store, text[:COMMENT_LIMIT])).id
    so_far = progress.current()
    try:
        if work:
            with progress.collected(so_far):
                async with unfinished_work.tracked(store, work):
                    yield
        else:
            with progress.step(text, rejections):
                yield
    except rejections:
        is_partly_done = work and so_far.has_changed
        if not is_partly_done:
            await _end(store, lambda changes, _: record.without(changes, number))
        raise
    await _end(store, lambda changes, _: record.done(changes, number), _END_SECONDS)


async def files(store: Store) -> Files:
    """Return the current files. Raises StoreError."""
    found = [await store.read(name) for name in (FILE, OVERRIDES_FILE)]
    return Files(*(file.content if file else b"" for file in found))


def _entry_without_author() -> Change:
    """Return an entry with the current time. It gets its id and its digests when it joins the record."""
    return Change(id=0, time=int(time.time()), before="", after="")


def _entry(store: Store, comment: str | None, summary: str | None) -> Change:
    """Return a new entry of the current author."""
    node = author().node or store.node
    return replace(_entry_without_author(), author=author().name, node=node, comment=comment, summary=summary)


async def _begin(store: Store, summary: str, after: Files | None = None) -> Change:
    """Add an entry that is "not finished", and return it with its id. `after`: the files that it will write."""
    change = _entry(store, author().comment, summary)
    changes = await _change(store, lambda changes, now: record.begun(changes, change, now, after))
    return replace(change, id=changes.changes[-1].id)


async def _end(store: Store, edit: Callable[[Record, Files], Record], seconds: float = 0) -> None:
    """Save the result of a begun entry with `edit`, and try for up to `seconds`.

    A failure of the store is only logged, because it must not hide the result of the work. The entry then stays "not
    finished".
    """
    try:
        await patiently(lambda: _change(store, edit), seconds)
    except (StoreError, Malformed) as error:
        log.warning("change-not-recorded-as-finished error=%s", error)


async def _change(store: Store, edit: Callable[[Record, Files], Record]) -> Record:
    """Edit the record, again after each conflict, and return it. `edit` also gets the current files."""
    for _ in range(_TRIES):
        file, old = await _readable(store)
        # read the files after the record: if a writer changes them later, its entry makes this swap fail
        new = edit(old, await files(store))
        with suppress(Conflict):
            if new != old:
                content = record.encode(new) if new.changes or new.removed else None
                await store.swap(record.FILE, content, file.revision if file else None)
                for line in record.log_lines(old, new):
                    extras(store).add_to_log(line)
            return new
    raise Conflict(f"other writers keep changing {record.FILE}; try again")


async def _readable(store: Store) -> tuple[File | None, Record]:
    """Return the file and its record, after the recovery of a damaged one, which must not prevent a change."""
    file = await store.read(record.FILE)
    record.FORM.refuse_later(file.content if file else None)
    with suppress(Damaged):
        return file, record.decode(file.content if file else None)
    await _recover(store)
    file = await store.read(record.FILE)
    return file, record.decode(file.content if file else None)


async def _recover(store: Store) -> None:
    """Keep a damaged record aside, and continue with its readable changes and an entry for the gap."""
    file = await store.read(record.FILE)
    if file is None:
        return
    try:
        record.decode(file.content)
    except Damaged as error:
        aside = await keep_aside(store, record.FILE, file.content)
        current = await files(store)
        log.warning("changes-damaged kept-as=%s error=%s", aside, error)
        text = f"earlier changes may be missing: the record was damaged and is kept as {aside}"
        gap = replace(_entry_without_author(), node=store.node, comment=text)
        rest = record.added(record.salvaged(file.content), gap, current, current)
        with suppress(Conflict):  # another node recovered it
            await store.swap(record.FILE, record.encode(rest), file.revision)
