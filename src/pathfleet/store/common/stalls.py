"""Deadlines that do not blame the store for the time in which this process did not run."""

from __future__ import annotations

import asyncio
import math
import time
from collections import deque
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from typing import Final

#: The interval of a timer, and the delay of it that counts as a stall.
_TICK_SECONDS: Final = 0.1


class Stalls:
    """The latest times in which the event loop was blocked, or had no processor, during a `timeout`.

    Deadlines leave them out, because this process could not read the response of the store then.
    """

    def __init__(self) -> None:
        self._stalls = deque[tuple[float, float]](maxlen=256)
        self._tick_due = math.inf

    def since(self, moment: float) -> float:
        """Return the seconds that were lost after a loop time."""
        self._add(self._tick_due, time.monotonic())  # after a stall, the caller can run before the timer
        return sum(end - max(start, moment) for start, end in self._stalls if end > moment)

    @asynccontextmanager
    async def timeout(self, seconds: float) -> AsyncIterator[None]:
        """Raise TimeoutError if the body takes longer than `seconds`, without stalls."""
        loop = asyncio.get_running_loop()
        began = loop.time()
        timer: asyncio.TimerHandle

        def tick() -> None:
            nonlocal timer
            now = loop.time()
            self._add(timer.when(), now)
            if (left := began + seconds + self.since(began) - now) > 0:
                timer = loop.call_later(min(left, _TICK_SECONDS), tick)
                self._tick_due = timer.when()
            else:
                limit.reschedule(now)

        async with asyncio.timeout(None) as limit:
            timer = loop.call_later(max(0, min(seconds, _TICK_SECONDS)), tick)
            self._tick_due = timer.when()
            try:
                yield
            finally:
                timer.cancel()
                self._tick_due = math.inf
                self._add(timer.when(), loop.time())

    def _add(self, due: float, now: float) -> None:
        start = max(due, self._stalls[-1][1]) if self._stalls else due
        if now - start > _TICK_SECONDS:
            self._stalls.append((start, now))
