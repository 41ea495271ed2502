"""A node for the loop of an agent."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from pathfleet.agent.report.loop import UeventSource
from pathfleet.core.maps import maps
from pathfleet.core.maps.maps import Map
from pathfleet.system.maps.uevents import Uevent
from tests.replies import group, map_, path, reply

WWID = "3600a098038314c6c6e3f4b6f4c6c5a30"
GOOD = reply(map_(WWID, group(path("sda"), path("sdb"))))
BAD = reply(map_(WWID, group(path("sda"), path("sdb", "failed", "faulty"))))


class Node:
    """A multipathd that records its readings, and uevents that a test sends."""

    def __init__(self) -> None:
        self.answer: bytes | Exception = GOOD
        self.readings: asyncio.Queue[float] = asyncio.Queue()
        self.events: asyncio.Queue[Uevent | Exception] = asyncio.Queue()
        self.listening = asyncio.Event()

    async def maps(self) -> tuple[Map, ...]:
        self.readings.put_nowait(asyncio.get_running_loop().time())
        if isinstance(self.answer, Exception):
            raise self.answer
        return maps.decode(self.answer)

    async def version(self) -> str | None:
        return "0.9.4"

    @asynccontextmanager
    async def uevents(self) -> AsyncIterator[UeventSource]:
        self.listening.set()
        yield self

    async def next(self) -> Uevent:
        event = await self.events.get()
        if isinstance(event, Exception):
            raise event
        return event

    async def read(self, times: int = 1) -> float:
        """Wait for more readings. Return the start time of the last one."""
        async with asyncio.timeout(30):
            for _ in range(times):
                last = await self.readings.get()
        return last
