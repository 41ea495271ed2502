"""Simulated time, which jumps from one scheduled action to the next.

Tests move the clock with `advance`. In a running lab it follows the event loop's time, `speed` times as fast.
"""

from __future__ import annotations

import asyncio
import heapq
from collections.abc import Callable

Action = Callable[[], None]


class Clock:
    """A schedule of actions. `now` counts simulated seconds since the start of the lab."""

    def __init__(self, speed: float = 1.0) -> None:
        self.now = 0.0
        self.speed = speed
        self._due: list[tuple[float, int, Action]] = []
        self._count = 0
        self._loop: asyncio.AbstractEventLoop | None = None
        self._began = 0.0
        self._sooner = asyncio.Event()
        self._is_advancing = False

    def at(self, when: float, action: Action) -> None:
        """Schedule `action` for `when`, or as soon as possible if that has passed."""
        self._count += 1
        if not self._due or when < self._due[0][0]:
            self._sooner.set()
        heapq.heappush(self._due, (when, self._count, action))

    def after(self, seconds: float, action: Action) -> None:
        """Schedule `action` for `seconds` from now."""
        self.at(self.now + seconds, action)

    def advance(self, to: float) -> None:
        """Move the clock to `to` and run all actions that are due."""
        self._is_advancing = True
        try:
            while self._due and self._due[0][0] <= to:
                when, _, action = heapq.heappop(self._due)
                self.now = max(self.now, when)
                action()
        finally:
            self._is_advancing = False
        self.now = max(self.now, to)

    def catch_up(self) -> None:
        """Advance to the event loop's time if the clock runs. Call this before each access to the lab."""
        # in an action, this would run later ones before it, such as a repair before its fault
        if self._loop is not None and not self._is_advancing:
            self.advance((self._loop.time() - self._began) * self.speed)

    async def run(self) -> None:
        """Follow the event loop's time until canceled."""
        self._loop = asyncio.get_running_loop()
        self._began = self._loop.time() - self.now / self.speed
        try:
            while True:
                self._sooner.clear()
                self.catch_up()
                await self._next_due()
        finally:
            self._loop = None

    async def _next_due(self) -> None:
        if not self._due:
            await self._sooner.wait()
            return
        try:
            async with asyncio.timeout(max(0.0, (self._due[0][0] - self.now) / self.speed)):
                await self._sooner.wait()
        except TimeoutError:
            return
