"""The files of a single node's store, which `pathfleet cluster init` copies to the store of the new cluster."""

from __future__ import annotations

from pathfleet.cluster._store import store_files
from pathfleet.store import Store


async def subjects(store: Store) -> tuple[str, ...]:
    """Return the subjects that an admin has configured in a store. Raises StoreError."""
    files = [(subject, await store.read(name)) for name, subject in store_files.SUBJECTS.items()]
    return tuple(subject for subject, file in files if file and file.content)


async def copy(old: Store, new: Store) -> None:
    """Copy the files that a new store lacks, so that another run completes the copy. Raises StoreError."""
    present = await store_files.read(new)
    for name, file in (await store_files.read(old)).items():
        if name not in present:
            await new.swap(name, file.content, None)
