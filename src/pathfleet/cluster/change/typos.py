"""Tell a misspelled name from the repeat of a removal. Success would tell a script that the meant object is gone."""

from __future__ import annotations

from collections.abc import Collection

from pathfleet.cluster.config import record
from pathfleet.core.text import typed_names
from pathfleet.errors import NotFound
from pathfleet.store import Store


async def note_removal(store: Store, kind: str, name: str) -> None:
    """Record that an object, such as a `storage`, has existed. Call it before the removal. Raises StoreError."""
    await record.note_removed(store, _key(kind, name))


async def hint_for_gone(store: Store, kind: str, name: str, known: Collection[str]) -> str:
    """Return a similar name for the message that an object to remove does not exist, or an empty text.

    Raises NotFound for a likely typo, so that a script does not take the meant object for removed; StoreError.
    """
    if _key(kind, name) in await record.removed_objects(store):
        return ""  # it was removed before, so this is a repeat
    if meant := typed_names.misspelled(name, known):
        raise NotFound(f"{kind} {name[:100]!r} does not exist, nothing was changed (did you mean {meant}?)")
    return typed_names.hint_for_gone(name, known)


def _key(kind: str, name: str) -> str:
    return f"{kind}/{name}"  # it shares a list with the retired LUNs, whose WWIDs have no slash
