"""Keep the event of a full thin pool open until the pool has space.

The kernel logs "write mode" whenever LVM resumes a pool, as for a snapshot (dm-thin.c, `bind_control_target`). Space
that is freed after that has no message. So only the pool's status tells. It can wait for the pool's LUNs, and is
read only after such a message, while these have paths.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Awaitable, Callable, Iterable
from typing import Final

from msgspec.structs import replace

from pathfleet.core.logs.kinds import THIN_POOL_FULL
from pathfleet.core.report.log_events import Event
from pathfleet.core.storage.tasks import HasPoolSpace
from pathfleet.errors import PathfleetError

log = logging.getLogger(__name__)

_SPACING_SECONDS: Final = 10.0
#: After a failure, a program may still wait for the pool.
_RETRY_SECONDS: Final = 300.0


class FullPools:
    """The pools that the kernel has called full. After a start, it trusts an old end until a status contradicts it."""

    def __init__(self, ask: Callable[[HasPoolSpace], Awaitable[bool]]) -> None:
        self._ask = ask
        #: By device number: the latest event, the pools that were last seen full, and the events that have ended.
        self._latest: dict[str, Event] = {}
        self._full: set[str] = set()
        self._ended: dict[str, Event] = {}
        self._paused_until = 0.0

    def held_open(self, events: Iterable[Event]) -> list[Event]:
        """Return events, which come in the order of the log. That of a pool that is still full is not over."""
        events = list(events)
        self._latest = {event.device: event for event in events if event.kind == THIN_POOL_FULL and event.luns}
        self._full.update(device for device, event in self._latest.items() if not event.is_over)
        still_full = [event for device, event in self._latest.items() if device in self._full]
        return [replace(event, is_over=False) if event in still_full else event for event in events]

    def end(self, device: str) -> None:
        """Record that a pool has space, or is gone."""
        self._full.discard(device)
        if device in self._latest:
            self._ended[device] = replace(self._latest[device], is_over=True)

    async def check(self, has_path: Callable[[str], bool]) -> bool:
        """Read the space of the pools that the kernel has made writable. Return whether that changes an event."""
        if time.monotonic() < self._paused_until:
            return False
        before = set(self._full)
        for device, event in self._latest.items():
            if event.is_over and event != self._ended.get(device) and all(map(has_path, event.luns)):
                await self._read(device)
        return self._full != before

    async def _read(self, device: str) -> None:
        try:
            has_space = await self._ask(HasPoolSpace(number=device))
        except PathfleetError as error:
            log.debug("pool-space-unknown error=%s", error)
            self._paused_until = time.monotonic() + _RETRY_SECONDS
            return
        if has_space:
            self.end(device)
        else:
            self._full.add(device)
            self._paused_until = max(self._paused_until, time.monotonic() + _SPACING_SECONDS)
