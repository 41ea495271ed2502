"""The losses of this node that open maintenance windows explain. A new configuration is not their cause."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Mapping
from contextlib import suppress
from typing import Final

from pathfleet.core.fabric import windows
from pathfleet.core.report import notes
from pathfleet.errors import StoreError
from pathfleet.store import Store

#: A slow store must not use up the time of an apply. Without its answer, no loss is planned.
_SECONDS: Final = 2.0


class PlannedLosses:
    """Compares the reports of this node's agent. It reads no other node, because all of them can ask at once."""

    def __init__(self, store: Store) -> None:
        self._store = store
        self._node = store.node or ""
        self._before: Mapping[str, bytes] = {}

    async def begin(self) -> None:
        """Keep the report from before a change."""
        self._before = {}
        with suppress(StoreError, TimeoutError):
            async with asyncio.timeout(_SECONDS):
                self._before = await self._store.values(self._node)

    async def usable(self) -> dict[str, int]:
        """Return by WWID how many paths still work, for the LUNs that lost paths since `begin` only by maintenance.

        The apply does not blame the new configuration for these losses.
        """
        with suppress(StoreError, TimeoutError):
            async with asyncio.timeout(_SECONDS):
                files = {
                    name: file.content for name in (windows.FILE, notes.FILE) if (file := await self._store.read(name))
                }
                values = await self._store.values(self._node)
            if windows.FILE in files:
                return await asyncio.to_thread(self._usable, values, files)
        return {}

    def _usable(self, values: Mapping[str, bytes], files: Mapping[str, bytes]) -> dict[str, int]:
        """Return the usable paths of each LUN whose losses, from the kept report to `values`, a window explains."""
        from pathfleet.core.fabric.planned_loss import planned_losses  # noqa: PLC0415 - an idle executor saves 4 MiB
        from pathfleet.core.view.view import View  # noqa: PLC0415

        before = View(self._node)
        after = View(self._node)
        now = time.time()
        for view, reported in ((before, self._before), (after, values)):
            view.online = {self._node: True}
            view.take({self._node: reported})
            view.take_files(files, now)
            view.update(now)
        maps = after.matrix.columns[self._node].maps
        lost = planned_losses(before.fabric, after.fabric)
        return {wwid: maps[wwid].paths_active for _, wwid in lost if wwid in maps}
