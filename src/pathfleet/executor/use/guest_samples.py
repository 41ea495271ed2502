"""Answer which states the guests have, with at most one thread."""

from __future__ import annotations

import asyncio
from functools import partial
from pathlib import Path
from typing import Final

from pathfleet.core.storage.tasks import GuestSamples
from pathfleet.system.process import deadlines
from pathfleet.system.use.hypervisors import read_samples

_READ_SECONDS: Final = 1.0


class GuestSamplesWork:
    """Runs the readings. A failure is an empty answer, because the executor logs each error."""

    def __init__(self, root: Path) -> None:
        self._root = root
        self._reading: asyncio.Future[GuestSamples] | None = None

    async def do(self) -> GuestSamples:
        """Return the samples. While an earlier reading waits for /etc/pve, return none at once."""
        if self._reading is None or self._reading.done():
            self._reading = deadlines.begun(partial(read_samples, self._root))
            await asyncio.wait((self._reading,), timeout=_READ_SECONDS)
        return self._reading.result() if self._reading.done() else GuestSamples()
