"""Have the executor check that paths still lead to their LUNs: in turn, and at once when a uevent casts doubt.

A check raises no problem itself. If its result changes, the node is examined.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable
from contextlib import suppress
from typing import Final

from pathfleet.core.storage.identity import Stray
from pathfleet.core.storage.tasks import DOUBTS_LIMIT, EVERY_PATH, CheckIdentities, Identities
from pathfleet.errors import PathfleetError
from pathfleet.system.maps.uevents import LOST, Uevent

log = logging.getLogger(__name__)

#: The time between two turns. It leaves the rest of a minute for the examination and the alert.
TURN_SECONDS: Final = 30.0
#: The pause after a check, in which further uevents gather.
_PAUSE_SECONDS: Final = 5.0


class IdentityWatch:
    """The checks of one node. `ask` raises PathfleetError."""

    def __init__(self, ask: Callable[[CheckIdentities], Awaitable[Identities]], on_change: Callable[[], None]) -> None:
        self._ask = ask
        self._on_change = on_change
        self._doubts: set[str] = set()
        self._has_doubts = asyncio.Event()
        self._strays: tuple[Stray, ...] = ()

    def hear(self, event: Uevent) -> None:
        """Note the paths that may lead to another LUN after a uevent."""
        if event.changed_target:
            self._doubts.add(event.changed_target)
        elif event.dm_action == "PATH_REINSTATED" and event.from_kernel and event.path:
            self._doubts.add(event.path)
        elif event == LOST:
            self._doubts.add(EVERY_PATH)
        else:
            return
        if len(self._doubts) > DOUBTS_LIMIT:
            self._doubts = {EVERY_PATH}
        self._has_doubts.set()

    async def run(self) -> None:
        """Check until cancelled."""
        clock = asyncio.get_running_loop().time
        next_turn = clock() + TURN_SECONDS
        while True:
            with suppress(TimeoutError):
                async with asyncio.timeout_at(next_turn):
                    await self._has_doubts.wait()
            is_turn = clock() >= next_turn or not self._doubts
            if is_turn:
                next_turn = clock() + TURN_SECONDS
            task = CheckIdentities(is_turn=is_turn, doubts=tuple(sorted(self._doubts)))
            self._doubts.clear()
            self._has_doubts.clear()
            await self._check(task)
            await asyncio.sleep(_PAUSE_SECONDS)

    async def _check(self, task: CheckIdentities) -> None:
        try:
            result = await self._ask(task)
        except PathfleetError as error:  # the examination reports what it cannot ask
            log.debug("identities-unchecked error=%s", error)
            return
        if result.strays != self._strays:
            self._strays = result.strays
            self._on_change()
