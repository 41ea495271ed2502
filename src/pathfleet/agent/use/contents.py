"""Publish what lies on this node's LUNs, and confirm the claims that another node makes too."""

from __future__ import annotations

import asyncio
import math
import time
from collections.abc import Callable, Iterable, Mapping
from typing import Final

from msgspec.structs import replace

from pathfleet.core.matrix.column import Column
from pathfleet.core.report import lun_contents
from pathfleet.core.report.lun_contents import LunContents, LunObject
from pathfleet.core.use.writers import MARGIN_SECONDS, current_contents, latest_rival
from pathfleet.core.wire import wire
from pathfleet.store import Store

_LOOK_SECONDS: Final = 3.0


class ContentsPublisher:
    """`columns` returns those of all nodes, or None on a node of a large cluster that does not hold the view."""

    def __init__(self, node: str, columns: Callable[[], Iterable[Column] | None]) -> None:
        self._node = node
        self._columns = columns
        self._reading: tuple[LunObject, ...] = ()
        self._contents = LunContents()
        self._value = b""
        self._has_claims = asyncio.Event()

    async def publish(
        self, store: Store, stored: Mapping[str, bytes], start: int, objects: tuple[LunObject, ...], began: float
    ) -> None:
        """Write the objects of a reading that `began` then, unless the store needs no news. Raises PathfleetError."""
        if objects != self._reading or start != self._contents.start or self._needs_confirmation(began):
            self._reading = objects
            self._contents = LunContents(start, int(began), tuple(map(self._dated, objects)))
            self._value = lun_contents.encode(self._contents)
        if self._contents.claims:
            self._has_claims.set()
        else:
            self._has_claims.clear()
        if stored.get(lun_contents.KEY) != self._value:
            await store.put(lun_contents.KEY, self._value)

    def _dated(self, item: LunObject) -> LunObject:
        """Return a claim with the time since which the node has it."""
        if not item.is_claim:
            return item
        earlier = self._contents.claims.get(item.identity)
        is_same = earlier and (earlier.instance, earlier.is_read_only) == (item.instance, item.is_read_only)
        return replace(item, since=earlier.since if earlier and is_same else math.ceil(time.time()))

    def _needs_confirmation(self, now: float) -> bool:
        """Return whether a rival has come since the published reading. A node that cannot tell repeats its claims."""
        if not self._contents.claims:
            return False
        columns = self._columns()
        if columns is None:
            return abs(now - self._contents.time) >= wire.REFRESH
        others = current_contents(column for column in columns if column.node != self._node)
        rival_since = latest_rival(self._contents, others.values())
        return rival_since is not None and self._contents.time < rival_since + MARGIN_SECONDS <= now

    async def watch_rivals(self, read_again: Callable[[], None]) -> None:
        """Call `read_again` whenever another node waits for a confirmation, until cancelled."""
        while True:
            await self._has_claims.wait()
            await asyncio.sleep(_LOOK_SECONDS)
            if self._needs_confirmation(time.time()):
                read_again()
