"""Look for restarts and acknowledgments of the users whose I/O failed."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from functools import partial
from typing import Final

from pathfleet.agent.io_errors.tracks import Tracks
from pathfleet.agent.use.publisher import Reader
from pathfleet.cluster.view.live import Live, NoView
from pathfleet.core.report.snapshot import Snapshot
from pathfleet.system.process import deadlines

_PAUSE_SECONDS: Final = 10.0


async def watch_unchecked(
    unchecked: Tracks, node: str, live: Live, snapshot: Callable[[], Snapshot | None], read: Reader
) -> None:
    """Update `unchecked` until cancelled. While it is empty, nothing is read."""
    while True:
        await asyncio.sleep(_PAUSE_SECONDS)
        if unchecked.value is None:
            continue
        try:
            columns = live.view.matrix.columns
        except NoView:
            columns = {}
        unchecked.see_cluster(node, columns, live.files.mutes, time.time())
        current = snapshot()
        if current and not current.failing:
            unchecked.see_users(await deadlines.begun(partial(read, current.devices)))
