"""Answer which processes have which disks open, with at most one thread."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable
from contextlib import suppress
from pathlib import Path
from typing import Final

from msgspec.structs import replace

from pathfleet.core.storage.tasks import FindOpenDevices, OpenDevices
from pathfleet.errors import PathfleetError
from pathfleet.system.process import deadlines
from pathfleet.system.use.scan import Scanner

_SCAN_SECONDS: Final = 3.0
#: A scan that ended too late for its own task serves those that follow within this time.
_LATE_SECONDS: Final = 45.0


class OpenDevicesWork:
    """Runs the scans. Failures are values, because the executor logs each error and the agent asks twice a minute."""

    def __init__(self, proc: Path, read_counts: Callable[[], Awaitable[dict[str, int]]]) -> None:
        self._scanner = Scanner(proc)
        self._read_counts = read_counts
        self._scan: asyncio.Future[None] | None = None
        self._last = OpenDevices()
        self._expires_at = 0.0

    async def do(self, task: FindOpenDevices) -> OpenDevices:
        """Return the result of a scan. One that still runs is joined: /proc waits for a process that hangs in exec."""
        if self._scan is None or self._scan.done():
            self._scan = deadlines.begun(self._renew)
        scan = self._scan
        await asyncio.wait((scan,), timeout=_SCAN_SECONDS)
        if scan.done():
            scan.result()  # raises a defect
        elif time.monotonic() >= self._expires_at:
            return OpenDevices()
        if task.with_counts:
            with suppress(PathfleetError):
                counts = await self._read_counts()
                return replace(self._last, counts={device: count for device, count in counts.items() if count})
        return self._last

    def _renew(self) -> None:
        self._last = self._scanner.scan()
        self._expires_at = time.monotonic() + _LATE_SECONDS
