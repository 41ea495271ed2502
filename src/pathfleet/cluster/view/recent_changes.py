"""The latest changes of the matrix, in order, for all clients that follow it."""

from __future__ import annotations

import asyncio
import itertools
import re
import secrets
import time
from collections import deque
from collections.abc import Sequence
from functools import cached_property

import msgspec
from msgspec import Struct

from pathfleet.core.view.view import Change

#: A client that misses more events reads the whole matrix again.
LIMIT = 20_000
#: So does one that is this far behind. Otherwise, a flapping link would keep tens of MiB for good.
_KEPT_SECONDS = 300

_ID = re.compile(r"([0-9a-f]{8})-([0-9]{1,18})")


class Event(Struct, frozen=True, dict=True):
    """A change with its id."""

    id: str
    change: Change

    @cached_property
    def data(self) -> bytes:
        """The change as JSON, encoded once for all clients."""
        return msgspec.json.encode(self.change)


class Journal:
    """The latest events. An id is `START-NUMBER`, so that an id from before a restart is recognized.

    A client keeps only the id of its last event.
    """

    def __init__(self, limit: int = LIMIT) -> None:
        self._boot = secrets.token_hex(4)
        self._number = 0
        self._events: deque[Event] = deque(maxlen=limit)
        #: The monotonic time of each `append`, with the number of its last event.
        self._appended: deque[tuple[float, int]] = deque()
        self._limit = limit
        self._stirred = asyncio.Event()

    @property
    def latest(self) -> str:
        """The id of the latest event."""
        return f"{self._boot}-{self._number}"

    def append(self, changes: Sequence[Change]) -> None:
        """Add changes, and drop old ones. If they exceed the limit, clients read the whole matrix instead."""
        self._drop_old()
        if len(changes) > self._limit:
            self.forget(len(changes))
        elif changes:
            for change in changes:
                self._number += 1
                self._events.append(Event(self.latest, change))
            self._appended.append((time.monotonic(), self._number))
            self._wake()

    def _drop_old(self) -> None:
        while self._appended and time.monotonic() - self._appended[0][0] > _KEPT_SECONDS:
            _, last_old = self._appended.popleft()
            while len(self._events) > self._number - last_old:
                self._events.popleft()

    def forget(self, count: int = 1) -> None:
        """Skip `count` events, so that every client reads the whole matrix again."""
        self._number += count
        self._events.clear()
        self._wake()

    def since(self, last: str | None) -> list[Event] | None:
        """Return the events after the one with the id `last`.

        None means that some are no longer known: the client must read the whole matrix, which names the latest event.
        """
        missed = self._missed(last)
        if missed is None or missed > len(self._events):
            return None
        return list(itertools.islice(reversed(self._events), missed))[::-1]

    async def wait(self, last: str | None, timeout: float) -> bool:  # noqa: ASYNC109 - a deadline, not an error
        """Wait until there is an event after `last`. Return False after `timeout` seconds."""
        try:
            async with asyncio.timeout(timeout):
                while self._missed(last) == 0:
                    await self._stirred.wait()
        except TimeoutError:
            return False
        return True

    def _missed(self, last: str | None) -> int | None:
        found = _ID.fullmatch(last or "")
        if found is None or found[1] != self._boot or int(found[2]) > self._number:
            return None
        return self._number - int(found[2])

    def _wake(self) -> None:
        self._stirred.set()
        self._stirred = asyncio.Event()
