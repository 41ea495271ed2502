"""The expected LUNs as release 0.2 read them."""

from __future__ import annotations

from pathfleet.cluster._view.cluster_files import read_files
from pathfleet.core._matrix.expectation import Expectations
from pathfleet.core._view.cluster_files import ClusterFiles
from pathfleet.store import Store


class ExpectedLuns(ClusterFiles):
    """The files of a store, without a view."""

    async def read(self, store: Store) -> Expectations:
        """Read the files again. Raises StoreError."""
        return self.take(await read_files(store))
