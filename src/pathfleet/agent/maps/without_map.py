"""Tell which of the maps that a node lacks still have their disks. The cause is then on the node, not in the SAN."""

from __future__ import annotations

import asyncio
import math
from collections.abc import Collection
from typing import Final

from msgspec.structs import replace

from pathfleet.agent.maps.known_maps import Reports
from pathfleet.core.report.report import NO_MAP
from pathfleet.system.maps.sysfs import Sysfs

#: A disk can go offline without a uevent.
_KEEP_SECONDS: Final = 60.0


class WithoutMap:
    """The lost maps of one node. It keeps its last reading of the disks, because there may be thousands."""

    def __init__(self, sysfs: Sysfs) -> None:
        self._sysfs = sysfs
        self._disks: dict[str, int] = {}
        #: The LUNs with a disk in any state, None if they are unknown.
        self._with_disks: frozenset[str] | None = None
        self._until = -math.inf
        self._last: Reports = {}

    def expect_change(self) -> None:
        """Read the disks again next time."""
        self._until = -math.inf

    async def marked(self, gone: Reports) -> Reports:
        """Return the maps, with the state NO_MAP and the number of disks for those that were in order and have any."""
        # the disks of a map that failed can still count as running
        suspects = {wwid for wwid, each in gone.items() if each.paths_active}
        if not suspects:
            return gone
        await self._renew()
        bare = {w: replace(gone[w], state=NO_MAP, paths_active=self._disks[w]) for w in suspects & self._disks.keys()}
        if (found := {**gone, **bare}) != self._last:
            self._last = found
        return self._last

    async def without_disks(self, wwids: Collection[str]) -> frozenset[str]:
        """Return those of these LUNs that are known to have no disk left."""
        if wwids:
            await self._renew()
        return frozenset() if self._with_disks is None else frozenset(wwids) - self._with_disks

    async def _renew(self) -> None:
        if (now := asyncio.get_running_loop().time()) > self._until:
            self._until = now + _KEEP_SECONDS
            self._disks, self._with_disks = await asyncio.to_thread(self._read)

    def _read(self) -> tuple[dict[str, int], frozenset[str] | None]:
        disks = self._sysfs.luns()
        if disks is None:
            return {}, None
        return {wwid: len(disks[wwid]) for wwid in self._sysfs.running_luns() if wwid in disks}, frozenset(disks)
