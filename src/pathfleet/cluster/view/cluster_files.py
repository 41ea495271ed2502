"""Read the files of a cluster from its store."""

from __future__ import annotations

from pathfleet.core.view.cluster_files import FILES
from pathfleet.store import Store
from pathfleet.store.common.extras import extras


async def read_files(store: Store) -> dict[str, bytes]:
    """Return those of FILES that exist. Raises StoreError."""
    return {name: file.content for name, file in (await extras(store).read_each(FILES)).items()}
