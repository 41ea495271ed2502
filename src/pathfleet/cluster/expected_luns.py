"""Read the files of a cluster from its store."""

from __future__ import annotations

from pathfleet.core.cluster_files import FILES, ClusterFiles
from pathfleet.core.matrix.expectation import Expectations
from pathfleet.store import Store


async def read_files(store: Store) -> dict[str, bytes]:
    """Return those of FILES that exist. Raises StoreError."""
    return {name: file.content for name in FILES if (file := await store.read(name))}


class ExpectedLuns(ClusterFiles):
    """The files of a store, without a view."""

    async def read(self, store: Store) -> Expectations:
        """Read the files again. Raises StoreError."""
        return self.take(await read_files(store))
