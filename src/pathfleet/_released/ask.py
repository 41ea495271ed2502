"""The functions that chose between the agent and the store."""

from __future__ import annotations

from collections.abc import Callable
from typing import TypeVar

from pathfleet.api._client.ask import Asker
from pathfleet.api._client.own_agent import OwnAgent
from pathfleet.cli._fabric.causes import _causes
from pathfleet.cluster._view.live import Live
from pathfleet.core._fabric.causes.document import CausesDocument
from pathfleet.settings import Settings
from pathfleet.store import Store, open_store

T = TypeVar("T")


class _Continued(Asker):
    def __init__(self, current: Settings, tried: OwnAgent | None) -> None:
        super().__init__(current)
        if tried:
            self._agent, self._has_asked = tried, True


async def seen(
    current: Settings, name: str, kind: type[T], of_store: Callable[[Live], T], *, tried: OwnAgent | None = None
) -> T:
    """Return a document from the agent, else from the store. `tried` has been asked in vain. Raises StoreError."""
    async with open_store(current.store_url) as store:
        return await _Continued(current, tried).document(name, kind, of_store, store)


async def look(store: Store, current: Settings, *, tried: OwnAgent | None = None) -> Live:
    """Return all reports from the store, with what only the agent on this node knows. Raises StoreError."""
    return await _Continued(current, tried).view(store)


async def causes(current: Settings) -> CausesDocument:
    """Return the causes. Raises StoreError, also if no node has reported yet."""
    return await seen(current, "causes", CausesDocument, _causes)
