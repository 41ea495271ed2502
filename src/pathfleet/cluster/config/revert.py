"""List the recorded changes of the configuration, and plan to undo one of them."""

from __future__ import annotations

import asyncio

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.cluster.config import config_files
from pathfleet.cluster.config import record as config_record
from pathfleet.cluster.config.plan import Current, Plan
from pathfleet.core.config import record
from pathfleet.core.config.record import Change
from pathfleet.errors import NotFound, Refused
from pathfleet.store import Store


class Detail(Struct, frozen=True):
    """A change with its `diff`, which is None if the record no longer has the files of the change."""

    change: Change
    diff: list[str] | None


async def changes(store: Store) -> tuple[Change, ...]:
    """Return the recorded changes, the newest first. Raises Malformed, StoreError."""
    history, _ = await _read(store)
    return await asyncio.to_thread(tuple, (record.summarized(history, change) for change in reversed(history.changes)))


async def _read(store: Store) -> tuple[record.Record, Current]:
    """Return the record and the current files, with a change by another program as the last one."""
    return await config_record.settled(store), await config_files.read(store)


async def detail(store: Store, number: int) -> Detail:
    """Return a change. Raises NotFound, Malformed, StoreError."""
    history, current = await _read(store)
    change = _find_change(history, number)
    old, new = (history.versions.get(digest) for digest in (change.before, change.after))
    if old is None or new is None:
        return Detail(change, None)
    before, after = (replace(current, content=kept.content, overrides_content=kept.overrides) for kept in (old, new))
    # the default is that of today's release, which an old change did not write
    return Detail(change, await asyncio.to_thread(Plan(before, after).diff, with_default=False))


async def plan(store: Store, number: int, *, digest: str | None = None) -> Plan:
    """Return a plan that undoes a change and keeps later ones. `digest` is the combined one that the client has read.

    Raises NotFound, Conflict, Refused if a later change concerns the same settings, and what the checks of every
    change raise.
    """
    history, current = await _read(store)
    change = _find_change(history, number)
    old, new = (history.versions.get(version) for version in (change.before, change.after))
    if old is None or new is None:
        raise Refused(f"nothing was changed: the files of change {number} are no longer kept")
    try:
        after = record.undone(current.files, old, new)
    except Refused as error:
        later = await asyncio.to_thread(record.obstacle, history, change, current.files)
        if later is None:
            raise Refused(f"{error}; revert that one first") from None
        raise _Obstructed(str(error), later) from None
    planned = await config_files.plan_files(store, current, after, digest=digest)
    if change.is_action:
        why = f"entry {number} did not change the configuration and cannot be undone"
        return replace(planned, warnings=(why,), no_change=why)
    return replace(planned, reverts=number, no_change=f"change {number} is already undone")


class _Obstructed(Refused):
    """A later change concerns the same settings. `errors` has its number as `obstacle`."""

    def __init__(self, why: str, later: int) -> None:
        super().__init__(f"{why}; revert change {later} first")
        self.errors = {"obstacle": str(later)}


def _find_change(history: record.Record, number: int) -> Change:
    """Return the change with this number, with its summary. Raises NotFound."""
    for change in history.changes:
        if change.id == number:
            return record.summarized(history, change)
    raise NotFound(f"no change {number} is recorded; `pathfleet config history` lists all changes")
