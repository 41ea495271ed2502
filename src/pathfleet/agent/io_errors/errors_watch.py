"""Read the users as soon as the journal has an error, and note when an admin acknowledges it."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from functools import partial
from typing import Final

from pathfleet.agent.io_errors.failed_io import Failures
from pathfleet.agent.use.publisher import Reader
from pathfleet.cluster.view.live import Live
from pathfleet.core.report.snapshot import Snapshot
from pathfleet.system.process import deadlines

_READING_PAUSE_SECONDS: Final = 4.0
#: An acknowledgment has no time. So an error that came up to twice this long before it can count as a later one.
_LOOK_SECONDS: Final = 1.0


async def read_users_of_errors(failures: Failures, snapshot: Callable[[], Snapshot | None], read: Reader) -> None:
    """Call `read` whenever errors wait for their users, until cancelled. It must pass its result to `failures`."""
    while True:
        await failures.logged.wants_users.wait()
        current = snapshot()
        if current and not current.failing:
            failures.logged.wants_users.clear()
            await deadlines.begun(partial(read, current.devices))
        await asyncio.sleep(_READING_PAUSE_SECONDS)


async def watch_acknowledgment(failures: Failures, node: str, live: Live) -> None:
    """Tell `failures` whether their error is acknowledged, until cancelled."""
    while True:
        await asyncio.sleep(_LOOK_SECONDS)
        if failures.found is None:
            failures.has_failed.clear()
            await failures.has_failed.wait()
        elif live.files.contents is not None:  # a node without the view has the files too
            failures.see_mutes(node, live.files.mutes, int(time.time()))
