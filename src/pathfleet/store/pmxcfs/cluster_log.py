"""Add lines to the cluster log of Proxmox VE in the background.

pmxcfs keeps that log in a ring of 128 KiB, which also has the logins and tasks. It spreads each line to all nodes,
needs no quorum, and keeps repeated texts.
"""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Awaitable, Callable
from typing import Final

from pathfleet.core.wire.cluster_log import LogLine
from pathfleet.errors import StoreError

log = logging.getLogger(__name__)

#: With both limits, a burst takes less than a tenth of the ring, and less than half of the 50 lines in the web UI.
_LINES_PER_MINUTE: Final = 20
_TEXT_LIMIT: Final = 300
_LEFT_OUT: Final = LogLine(
    "warning", "further lines of this minute are left out; see `pathfleet history` and `pathfleet config history`"
)
#: A command that exits waits this long for its lines.
_CLOSE_SECONDS: Final = 1.0


class ClusterLog:
    """The lines of one process. `write` passes one to pmxcfs, and raises StoreError."""

    def __init__(self, write: Callable[[LogLine], Awaitable[object]]) -> None:
        self._write = write
        self._turn = asyncio.Lock()
        self._writing: set[asyncio.Task[None]] = set()
        self._minute_end = 0.0
        self._count = 0

    def add(self, line: LogLine) -> None:
        """Start to write a line, unless this minute has too many."""
        if time.monotonic() >= self._minute_end:
            self._minute_end = time.monotonic() + 60
            self._count = 0
        self._count += 1
        if self._count > _LINES_PER_MINUTE + 1:
            return
        if self._count > _LINES_PER_MINUTE:
            line = _LEFT_OUT
        text = "".join(char if char.isprintable() else " " for char in line.text[:_TEXT_LIMIT])
        task = asyncio.create_task(self._write_in_turn(LogLine(line.priority, text)))
        self._writing.add(task)
        task.add_done_callback(self._writing.discard)

    async def close(self) -> None:
        """Wait briefly for the lines that are not written yet, and drop the rest."""
        if self._writing:
            await asyncio.wait(self._writing, timeout=_CLOSE_SECONDS)
        for task in self._writing:
            task.cancel()

    async def _write_in_turn(self, line: LogLine) -> None:
        try:
            async with self._turn:  # this keeps the order, and leaves the executor's other places to pages
                await self._write(line)
        except StoreError as error:
            log.warning("cluster-log-not-written error=%s", error)
