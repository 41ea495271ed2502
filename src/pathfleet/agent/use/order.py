"""Ask the journal whether users left a LUN before its loss. `core.use.order` has the rules."""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress

from msgspec.structs import replace

from pathfleet.core.maps.maps import Map
from pathfleet.core.report.log_events import Event
from pathfleet.core.report.users import FileSystem, User, Users
from pathfleet.core.use.order import JOURNAL_SECONDS, KEPT_SECONDS, Departure, Lines, came_first, with_events

log = logging.getLogger(__name__)

#: Returns those file systems that are unmounted by now. It blocks.
Ended = Callable[[Iterable[FileSystem]], list[FileSystem]]


class Order:
    """`holds` tells whether a user still counts on its LUNs. `release` gets the users that have left in time."""

    def __init__(self, holds: Callable[[User], bool], release: Callable[[Iterable[User]], None]) -> None:
        self._holds = holds
        self._release = release
        self._read_at = 0.0
        #: The recent file systems, each with the start of the last reading that had it.
        self._mounted: dict[FileSystem, float] = {}
        #: By device, the closes that their LUNs have not outlasted yet.
        self._closes: dict[str, Departure] = {}
        self._lines: Lines = {}
        self._undecided: list[Departure] = []
        self._has_news = asyncio.Event()

    def see_users(self, users: Users, began: float) -> None:
        """Add a reading that began at this monotonic time. Any thread may call it."""
        current = {file_system.device for file_system in users.file_systems}
        earlier = {
            file_system: seen_at
            for file_system, seen_at in self._mounted.items()
            if began - seen_at < KEPT_SECONDS and file_system.device not in current
        }
        self._mounted = earlier | dict.fromkeys(users.file_systems, began)
        self._read_at = began

    def note_close(self, device: str, users: frozenset[User]) -> None:
        """Note that a device was closed before any uevent told of a failure of its LUNs."""
        self._closes[device] = Departure(users, device, self._read_at, is_unmount=False)

    def forget_close(self, device: str) -> None:
        """Drop a close that is judged."""
        self._closes.pop(device, None)

    def hear(self, events: Iterable[Event]) -> bool:
        """Add events of the journal, and return whether they have released users."""
        now = time.monotonic()
        self._lines = with_events(self._lines, events, time.time() - now, now)
        self._has_news.set()
        return self._decide()

    async def see_loss(self, lost: Sequence[Map], ended: Ended) -> None:
        """Judge the users that have left these LUNs, and wait a little for the lines that tell."""
        noticed_at = time.monotonic()
        unmounts = await self._unmounts({lun.uuid for lun in lost}, ended)
        for departure in (*unmounts, *self._closes.values()):
            wwids = {wwid for user in departure.users for wwid in user.luns}
            names = frozenset(name for lun in lost if lun.uuid in wwids for name in (lun.sysfs, lun.name))
            if names and noticed_at - departure.seen_at < KEPT_SECONDS:
                self._undecided.append(replace(departure, lost=names, noticed_at=noticed_at))
                self.forget_close(departure.device)
        self._decide()
        with suppress(TimeoutError):
            async with asyncio.timeout(JOURNAL_SECONDS):
                while any(departure.noticed_at == noticed_at for departure in self._undecided):
                    self._has_news.clear()
                    await self._has_news.wait()
        self._decide()

    async def _unmounts(self, wwids: set[str], ended: Ended) -> list[Departure]:
        """Return the ended file systems on these LUNs whose users still count."""
        departures = {}
        for file_system, seen_at in self._mounted.items():
            if file_system.is_stopped or wwids.isdisjoint(file_system.luns):
                continue
            users = frozenset(User(kind, name, frozenset(file_system.luns)) for kind, name in file_system.users)
            if any(map(self._holds, users)):
                departures[file_system] = Departure(users, file_system.device, seen_at, is_unmount=True)
        if not departures:
            return []
        return [departures[file_system] for file_system in await asyncio.to_thread(ended, departures)]

    def _decide(self) -> bool:
        """Release the users that the lines show to have left first, and return whether there are any."""
        has_released = False
        undecided = []
        for departure in self._undecided:
            is_first = came_first(departure, self._lines, time.monotonic())
            if is_first:
                log.info("left-before-loss device=%s", departure.device)
                self._release(departure.users)
                has_released = True
            elif is_first is None and time.monotonic() - departure.noticed_at < KEPT_SECONDS:
                undecided.append(departure)
        self._undecided = undecided
        return has_released
