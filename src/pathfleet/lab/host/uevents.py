"""The uevents of a simulated host, with the interface of `system.maps.uevents.Uevents`."""

from __future__ import annotations

import asyncio
from collections import deque
from types import TracebackType
from typing import Self

from pathfleet.system.maps.uevents import LOST, Uevent

#: About the size of the real listener's buffer. When it is full, the listener gets LOST instead.
_LIMIT = 4096


class Channel:
    """The uevents of one kernel. `changes` counts those of devices and tables."""

    def __init__(self) -> None:
        self.listeners: list[LabUevents] = []
        self.changes = 0

    def send(self, event: Uevent) -> None:
        """Pass a uevent to all listeners."""
        self.changes += event.dm_action is None
        for listener in self.listeners:
            listener.hear(event)


class LabUevents:
    """A listener, which gets every uevent of its channel."""

    def __init__(self, channel: Channel) -> None:
        self._channel = channel
        self._waiting: deque[Uevent] = deque(maxlen=_LIMIT)
        self._arrived = asyncio.Event()

    async def __aenter__(self) -> Self:
        """Start to listen."""
        self._channel.listeners.append(self)
        return self

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        """Stop listening."""
        self._channel.listeners.remove(self)

    async def next(self) -> Uevent:
        """Wait without a deadline for the next uevent and return it."""
        while not self._waiting:
            self._arrived.clear()
            await self._arrived.wait()
        return self._waiting.popleft()

    def hear(self, event: Uevent) -> None:
        """Queue a uevent."""
        if len(self._waiting) == _LIMIT:
            self._waiting.clear()
            event = LOST
        self._waiting.append(event)
        self._arrived.set()
