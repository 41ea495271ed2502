"""Tell which lost LUNs of this node come on demand, and what still uses them."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Collection, Iterable, Mapping
from contextlib import suppress
from functools import partial
from typing import Final

from msgspec.structs import replace

from pathfleet.agent.use.publisher import Reader
from pathfleet.core.matrix.leaving import Demand
from pathfleet.core.report import notes
from pathfleet.core.report.users import Users
from pathfleet.core.view.cluster_files import FILES, ClusterFiles
from pathfleet.errors import PathfleetError
from pathfleet.store import Store
from pathfleet.store.common.extras import extras
from pathfleet.system.process import deadlines

#: The longest delay of a report by one question. Without an answer, a LUN stays lost.
_SECONDS: Final = 2.0


class OnDemand:
    """`followed` returns the files as another task has them. While that is None, they are read from the store.

    `plugin_luns` returns the WWIDs of the known disks of plug-ins. `has_failed`: whether one that was lost at a time
    failed under its guest.
    """

    def __init__(
        self,
        store: Store,
        users: Reader | None = None,
        followed: Callable[[], Demand | None] = lambda: None,
        plugin_luns: Callable[[], Collection[str]] = tuple,
        has_failed: Callable[[str, int], bool] = lambda *_: False,
    ) -> None:
        self.has_failed = has_failed
        self._plugin_luns = plugin_luns
        self._store = store
        self._users = users
        self._followed = followed
        self._reading: asyncio.Future[Users] | None = None

    async def among(
        self, luns: Iterable[str], targets: Callable[[str], Iterable[str]], cut_off: Collection[str] = ()
    ) -> set[str]:
        """Return those LUNs that come on demand. `targets` returns the target ports at which the node had one.

        A LUN that is `cut_off` from its array needs a declaration, because nothing else would report that outage.
        """
        demand = await self.declared() or Demand()
        demand = replace(demand, plugin_luns={*demand.plugin_luns}.difference(cut_off))
        return {wwid for wwid in luns if demand.covers(self._store.node or "", wwid, targets(wwid))}

    async def declared(self) -> Demand | None:
        """Return which LUNs come on demand, None if the files of the cluster cannot be read."""
        with suppress(PathfleetError, TimeoutError):
            async with asyncio.timeout(_SECONDS):
                return replace(self._followed() or await self._stored(), plugin_luns=self._plugin_luns())
        return None

    async def _stored(self) -> Demand:
        file = await self._store.read(notes.FILE)
        stored = notes.decode(file.content if file else None)
        if not (stored.on_demand or self._plugin_luns()):
            return Demand()
        files = await extras(self._store).read_each(FILES)
        return Demand(stored, ClusterFiles().take({name: file.content for name, file in files.items()}))

    async def users(self, luns: Mapping[str, str]) -> Users | None:
        """Return the current users of LUNs, which are given with their devices. None if they are unknown."""
        if self._users is None or (self._reading and not self._reading.done()):
            return None
        self._reading = deadlines.begun(partial(self._users, luns))
        await asyncio.wait([self._reading], timeout=_SECONDS)
        return self._reading.result() if self._reading.done() and not self._reading.exception() else None
