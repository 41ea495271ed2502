"""The files of a single node's store, which `pathfleet cluster init` copies to the store of the new cluster."""

from __future__ import annotations

from pathfleet.cluster.store import store_files
from pathfleet.store import Store


async def subjects(store: Store) -> tuple[str, ...]:
    """Return the subjects that an admin has configured in a store. Raises StoreError."""
    files = await store_files.read(store, tuple(store_files.SUBJECTS))
    filled = {name for name, file in files.items() if store_files.has_entries(name, file.content)}
    return tuple(subject for name, subject in store_files.SUBJECTS.items() if name in filled)


async def copy(old: Store, new: Store) -> None:
    """Copy the files that a new store lacks, so that another run completes the copy. Raises StoreError."""
    present = await store_files.read(new)
    for name, file in (await store_files.read(old)).items():
        if name not in present:
            await new.swap(name, file.content, None)
