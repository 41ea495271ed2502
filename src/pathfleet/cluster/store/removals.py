"""Read and write the list of removed tokens and notification targets."""

from __future__ import annotations

from collections.abc import Mapping

from pathfleet.core.wire import removals
from pathfleet.core.wire.removals import State
from pathfleet.store import Store, change_file


async def read(store: Store) -> Mapping[str, State]:
    """Return the states by mark. Raises StoreError."""
    file = await store.read(removals.FILE)
    return removals.salvage(file.content if file else None)


async def note(store: Store, mark: str, state: State) -> None:
    """Store a state. Call it before the change itself, so that no removal is missing. Raises StoreError."""
    await change_file(
        store, removals.FILE, lambda content: removals.with_state(content, mark, state), form=removals.FORM
    )
