"""Find the maps that are open, for the time in which the executor cannot name the programs that hold them."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable
from typing import Final

from pathfleet.agent.io_errors.failed_io import Failures
from pathfleet.agent.use.publisher import READ_SECONDS
from pathfleet.core.storage.tasks import Opened, OpenMaps
from pathfleet.errors import PathfleetError, Refused

log = logging.getLogger(__name__)

#: The pause after the executor has refused the task, which it logs each time.
_REFUSED_SECONDS: Final = 3600.0


async def watch_open_maps(failures: Failures, ask: Callable[[OpenMaps], Awaitable[Opened]]) -> None:
    """Tell `failures` of the open maps while any has no known user, until cancelled."""
    pause = READ_SECONDS
    while True:
        await asyncio.sleep(pause)
        pause, found = READ_SECONDS, Opened()
        try:
            found = await ask(OpenMaps()) if failures.without_users() else found
        except PathfleetError as error:
            pause = _REFUSED_SECONDS if isinstance(error, Refused) else pause
            log.debug("open-maps-unknown error=%s", error)
        failures.see_open(found.wwids)
