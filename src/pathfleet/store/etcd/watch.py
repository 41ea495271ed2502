"""The changes in etcd: a watch that restarts after errors and collects events until the next call."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Iterable
from typing import Final

from pathfleet.errors import StoreError, StoreUnavailable
from pathfleet.store.common.contract import Change
from pathfleet.store.etcd.gateway import Gateway
from pathfleet.store.etcd.messages import Event, Range, Watched, below

#: Events within this time become one Change.
GATHER_SECONDS: Final = 0.02

_RETRY_SECONDS: Final = (0.2, 0.5, 1.0, 2.0)


class Watch:
    """The changes below `prefix` ("…/"). After `check_seconds` without events, it checks the endpoint.

    With `only`, etcd sends just the keys that continue with this text. With `events`, that dictionary gets the
    last event of each key.
    """

    def __init__(
        self,
        gateway: Gateway,
        prefix: str,
        *,
        check_seconds: float,
        only: str = "",
        events: dict[bytes, Event] | None = None,
    ) -> None:
        #: Whether changes may have been lost, and `next` has not told that yet.
        self.is_broken = False
        self.has_values = events is not None
        self._events = events
        self._gateway = gateway
        self._prefix = prefix
        self._keys = below(prefix + only)
        self._check_seconds = check_seconds
        self._pending: Change | None = None
        self._something = asyncio.Event()
        self._task: asyncio.Task[None] | None = None
        self._stopped = False
        self._failed = 0
        #: The revisions up to which events have arrived, and up to which `next` has returned them.
        self._received = self._returned = 0

    def has_returned(self, revision: int) -> bool:
        """Return whether `next` has returned all changes up to the revision of a write."""
        reached = self._received if self._pending is None else self._returned
        return not self.is_broken and reached >= revision

    async def start(self) -> None:
        """Start to collect changes. No write after this call is lost."""
        position = None
        try:
            position = self._received = await self._position()
        except StoreError:  # the first Change after the recovery is then empty
            self._failed, self.is_broken = 1, True
        if not self._stopped:
            self._task = asyncio.create_task(self._go_on(position))
            self._task.add_done_callback(lambda _: self._something.set())

    async def stop(self) -> None:
        """Stop. `next` then returns None."""
        self._stopped = True
        self._something.set()
        if self._task is not None:
            self._task.cancel()
            await asyncio.wait((self._task,))

    async def next(self) -> Change | None:
        """Wait for changes and return them as one, or None after `stop`."""
        while not self._stopped:
            await self._something.wait()
            await asyncio.sleep(GATHER_SECONDS)
            self._something.clear()
            change, self._pending = self._pending, None
            self._returned = self._received
            if change is not None:
                self.is_broken = self.is_broken and change != Change()
                return change
            if self._task is not None and self._task.done() and not self._stopped:
                if self._task.cancelled():
                    raise StoreUnavailable("the watch of etcd stopped unexpectedly; this is a defect")
                self._task.result()
        return None

    async def _go_on(self, position: int | None) -> None:
        while True:
            try:
                if position is None:
                    await asyncio.sleep(_RETRY_SECONDS[min(self._failed, len(_RETRY_SECONDS)) - 1])
                    position = self._received = await self._position()
                    self._add(Change())
                # In its own task: before Python 3.13, a TaskGroup with a failed child leaves its task marked as
                # canceled, and up to 3.11.2 asyncio.timeout does not raise TimeoutError in such a task.
                await asyncio.create_task(self._follow(position))
            except StoreError:
                pass
            self._failed += 1
            position, self.is_broken = None, True

    async def _follow(self, position: int) -> None:
        """Collect the changes after revision `position` until an error occurs."""
        request = {**self._keys, "start_revision": str(position + 1)}
        async with self._gateway.stream("watch", {"create_request": request}, Watched) as (endpoint, pieces):
            told = asyncio.Event()
            try:
                async with asyncio.TaskGroup() as group:
                    group.create_task(self._read(pieces, told))
                    group.create_task(self._check(endpoint, told))
            except* StoreError:
                pass

    async def _read(self, pieces: AsyncIterator[Watched], told: asyncio.Event) -> None:
        async for piece in pieces:
            if piece.canceled:
                why = "compacted" if piece.compact_revision else piece.cancel_reason[:200]
                raise StoreUnavailable(f"etcd ended the watch: {why}")
            told.set()
            self._failed = 0
            if piece.events:
                self._received = piece.events[-1].kv.mod_revision
            if self._events is not None:
                self._events |= {event.kv.key: event for event in piece.events}
            change = changed(piece.events, self._prefix)
            if change != Change():
                self._add(change)

    async def _check(self, endpoint: str, told: asyncio.Event) -> None:
        """Query an endpoint that has sent nothing, to detect one that hangs or lost the other members."""
        while True:
            reads = self._gateway.reads[endpoint]
            await asyncio.sleep(self._check_seconds)
            if not told.is_set() and reads == self._gateway.reads[endpoint]:
                await self._position(only=endpoint)
            told.clear()

    async def _position(self, only: str | None = None) -> int:
        question = {**self._keys, "limit": "1", "keys_only": True}
        return (await self._gateway.ask("kv/range", question, Range, only=only)).found.header.revision

    def _add(self, change: Change) -> None:
        self._pending = change if self._pending is None else merged(self._pending, change)
        self._something.set()


def changed(events: Iterable[Event], prefix: str) -> Change:
    """Return the nodes and files that `events` changed."""
    nodes, files = set(), set()
    for event in events:
        kind, _, rest = event.kv.key.decode(errors="replace").removeprefix(prefix).partition("/")
        came_or_went = event.type == "DELETE" or event.kv.version == 1
        if kind == "value":
            nodes.add(rest.rpartition("/")[0])
        elif kind == "alive" or (kind == "member" and came_or_went):
            nodes.add(rest)
        elif kind == "file":
            files.add(rest)
    return Change(frozenset(nodes), frozenset(files))


def merged(one: Change, other: Change) -> Change:
    """Return both changes as one. An empty Change, which means anything, stays empty."""
    if Change() in (one, other):
        return Change()
    return Change(one.nodes | other.nodes, one.files | other.files)
