"""Read the files of a cluster from its store."""

from __future__ import annotations

from typing import TYPE_CHECKING

from pathfleet._released import names_of
from pathfleet.core.cluster_files import FILES
from pathfleet.store import Store


async def read_files(store: Store) -> dict[str, bytes]:
    """Return those of FILES that exist. Raises StoreError."""
    return {name: file.content for name in FILES if (file := await store.read(name))}


if not TYPE_CHECKING:
    __getattr__ = names_of(__name__)
