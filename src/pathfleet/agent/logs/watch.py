"""Get the events of the journal from the executor, bind them to LUNs and ports, and publish them."""

from __future__ import annotations

import asyncio
import logging
import math
import time
from collections.abc import Awaitable, Callable, Mapping, Sequence
from contextlib import suppress
from functools import cache, partial
from typing import Any, Final

from msgspec.structs import replace

from pathfleet.agent.logs.devices import GONE_SECONDS, Devices
from pathfleet.agent.logs.full_pools import FullPools
from pathfleet.agent.maps.collector import Collector
from pathfleet.core.fabric.observation import Portals
from pathfleet.core.logs import selection
from pathfleet.core.logs.binding import bound, offline_disks
from pathfleet.core.logs.kinds import OFFLINED, STOPPED_SOMEWHERE, THIN_POOL_FAULTS, kind_of
from pathfleet.core.logs.lun_errors import shows_failure
from pathfleet.core.logs.tally import Tally
from pathfleet.core.report import log as _log
from pathfleet.core.report.log import NodeLog
from pathfleet.core.report.log_events import Event
from pathfleet.core.report.node_reading import NodeReading
from pathfleet.core.storage.log_task import NewEvents, ReadLog
from pathfleet.errors import PathfleetError, StoreError
from pathfleet.store import Store
from pathfleet.system.process import deadlines
from pathfleet.system.services import executor

log = logging.getLogger(__name__)

#: A start or restart of a service is over after this time. Until then, an unread journal is not reported.
_GRACE_SECONDS: Final = 20.0
_SPACING_SECONDS: Final = 0.5
#: In a storm, the pause is this many times as long as the work, so that reports do not compete with it.
_REST: Final = 10
_STORM_SPACING_SECONDS: Final = 3.0
#: Failed I/O is judged by a reading that comes this long after its message.
_JUDGED_SECONDS: Final = 2.0
_RETRY_SECONDS: Final = 5.0
_VALUE_BYTES: Final = 16 * 1024
_NO_EXECUTOR: Final = "no executor responds; see `systemctl status pathfleet-executor`"
_EMPTY: Final = NodeLog(_log.VERSION)


class LogWatch:
    """The events of this node. `on_harm` is called when the collector has heard of failed I/O or of its users."""

    def __init__(
        self,
        collector: Collector,
        ask: Callable[[Any], Awaitable[Any]],
        on_harm: Callable[[], None],
    ) -> None:
        self._collector = collector
        self._ask = ask
        self._on_harm = on_harm
        self._cursor = ""
        self._tally = Tally()
        self._full_pools = FullPools(ask)
        self._snapshot: NodeReading | None = None
        self._has_snapshot = asyncio.Event()
        #: The last snapshot before devices went, and until when it is used.
        self._earlier: NodeReading | None = None
        self._earlier_until = -math.inf
        self._log = _EMPTY
        self._unread_notice: asyncio.TimerHandle | None = None
        self._pace = selection.Pace()
        self._written: bytes | None = None
        #: Whether the store may have another value than the written one.
        self._is_in_doubt = True
        self._has_news = asyncio.Event()

    def see(self, snapshot: NodeReading) -> None:
        """Add a reading of the maps."""
        now = time.monotonic()
        if now > self._earlier_until:
            self._earlier = None
        if self._snapshot and self._earlier is None and _has_lost_devices(self._snapshot, snapshot):
            self._earlier, self._earlier_until = self._snapshot, now + GONE_SECONDS
        self._snapshot = snapshot
        self._has_snapshot.set()

    async def follow(self) -> None:
        """Ask for new events until cancelled. The journal keeps those from before the first snapshot."""
        await self._has_snapshot.wait()
        while True:
            try:
                news: NewEvents = await self._ask(ReadLog(self._cursor))
            except PathfleetError:
                await self._note_lack_of_executor()
                await self._hear(())
                await asyncio.sleep(_RETRY_SECONDS)
                continue
            self._cursor = news.cursor
            self._note_unread(news.unread)
            if not news.unread:
                self._change(replace(self._log, drops_info=news.drops_info))
            began = time.monotonic()
            self._collector.failures.losses.hear_paths(news.events)
            if self._collector.failures.last_users.order.hear(news.events):
                self._on_harm()
            await self._hear([event for event in news.events if event.kind not in selection.IN_REPORT])
            await asyncio.sleep(min(_SPACING_SECONDS + _REST * (time.monotonic() - began), _STORM_SPACING_SECONDS))

    async def _note_lack_of_executor(self) -> None:
        is_enabled = await deadlines.begun(partial(executor.is_enabled, self._collector.sysfs.root.parent))
        self._note_unread(_NO_EXECUTOR, lacks_executor=True, is_fault=is_enabled)

    def _note_unread(self, reason: str | None, *, lacks_executor: bool = False, is_fault: bool = True) -> None:
        def announce() -> None:
            since = (self._log.fault_since or int(time.time())) if reason and is_fault else None
            self._change(replace(self._log, unread=reason, lacks_executor=lacks_executor, fault_since=since))

        loop = asyncio.get_running_loop()
        notice, self._unread_notice = self._unread_notice, None
        if notice:
            notice.cancel()
        if reason is None:
            announce()
        else:
            self._unread_notice = loop.call_at(notice.when() if notice else loop.time() + _GRACE_SECONDS, announce)

    async def _hear(self, events: Sequence[Event]) -> None:
        """Add events, and drop old ones. A storm names thousands of devices, so the work is done in threads."""
        if events and self._snapshot:
            events = await deadlines.begun(partial(bound, events, cache(self._devices(self._snapshot).look_up)))
            self._collector.failures.hear_events(events, int(time.time()))
            if any(event.kind == STOPPED_SOMEWHERE or (event.luns and shows_failure(event)) for event in events):
                self._on_harm()
                asyncio.get_running_loop().call_later(_JUDGED_SECONDS, self._on_harm)
        if events or self._log.events:
            selected = await deadlines.begun(partial(self._select, events, self._collector.portals()))
            if await self._full_pools.check(self._has_path):
                selected = await deadlines.begun(partial(self._current_events, self._collector.portals()))
            self._change(replace(self._log, events=selected))

    def _has_path(self, wwid: str) -> bool:
        verdicts = self._snapshot.luns.verdicts if self._snapshot else ()
        return any(verdict.active for verdict in verdicts if verdict.map.uuid == wwid)

    def _devices(self, snapshot: NodeReading) -> Devices:
        now, uptime = time.time(), time.monotonic()
        earlier = self._earlier if uptime <= self._earlier_until else None
        sysfs, initiators = self._collector.sysfs, self._collector.initiators
        return Devices(sysfs, snapshot, earlier, initiators, now=int(now), booted=now - uptime)

    def _select(self, news: Sequence[Event], portals: Portals) -> tuple[Event, ...]:
        self._end_deactivated_pools()  # first, because a pool that is activated anew can fail again at once
        for event in news:
            if kind_of(event).role == "mark" or selection.is_of_storage(event):
                self._tally.add(event)
        return self._current_events(portals)

    def _current_events(self, portals: Portals) -> tuple[Event, ...]:
        events = self._full_pools.held_open(self._tally.events())
        named = (replace(event, target=portals.name(event.target)) if event.initiator else event for event in events)
        offline = self._offline_disks() if any(event.code == OFFLINED for event in events) else ()
        return tuple(selection.selected(named, int(time.time()), offline))

    def _end_deactivated_pools(self) -> None:
        """End the events of thin pools whose device is gone or new. The kernel has no message for that."""
        faults = [event for event in self._log.events if event.kind in THIN_POOL_FAULTS and not event.is_over]
        if not (faults and self._snapshot):
            return
        for event in bound([replace(event, luns=()) for event in faults], self._devices(self._snapshot).look_up):
            if not event.luns:
                self._tally.add(Event("thin-pool-writable", event.device))
                self._full_pools.end(event.device)

    def _offline_disks(self) -> set[str]:
        luns = self._snapshot.luns if self._snapshot else None
        return offline_disks((lun.map for lun in luns.verdicts), luns.facts.ports) if luns else set()

    def _change(self, changed: NodeLog) -> None:
        if changed != self._log:
            self._log = changed
            self._pace.note_change(asyncio.get_running_loop().time())
            self._has_news.set()

    @property
    def current(self) -> NodeLog | None:
        """What there is to publish, without the agent's start time."""
        return None if self._log == _EMPTY else self._log

    def check(self, stored: Mapping[str, bytes]) -> None:
        """Write the value again if it is not among this node's values in the store."""
        if stored.get(_log.KEY) != self._written:
            self._is_in_doubt = True
            self._has_news.set()

    async def publish(self, store: Store, start: int) -> None:
        """Write the value when it is due, until cancelled."""
        self._is_in_doubt = True
        while True:
            self._has_news.clear()
            try:
                due = await self._write(store, start)
            except StoreError as error:  # the publisher of the report warns of it
                log.debug("log-unpublished error=%s", error)
                self._is_in_doubt = True
                due = asyncio.get_running_loop().time() + _RETRY_SECONDS
            await asyncio.sleep(_SPACING_SECONDS)
            with suppress(TimeoutError):
                async with asyncio.timeout_at(due):
                    await self._has_news.wait()

    async def _write(self, store: Store, start: int) -> float | None:
        """Write the value, or return when it will be due."""
        stored = self._written
        if self._is_in_doubt:
            self._is_in_doubt = False
            stored = (await store.values(store.node or "")).get(_log.KEY)
        current, now = self._log, asyncio.get_running_loop().time()
        # where a cleared value can return, an empty one replaces it
        is_cleared = current == _EMPTY and not (stored and store.clears_return)
        value = None if is_cleared else _log.encode(replace(current, start=start), _VALUE_BYTES)
        if value != stored:
            can_wait = stored and stored == self._written and _log.decode(stored).unread == current.unread
            if can_wait and now < (due := self._pace.due(current.events)):
                return due
            await (store.clear(_log.KEY) if value is None else store.put(_log.KEY, value))
            self._pace.note_write(current.events, now)
        self._written = value
        return None


def _has_lost_devices(before: NodeReading, now: NodeReading) -> bool:
    if before is now:
        return False
    return len(now.luns.verdicts) < len(before.luns.verdicts) or len(now.luns.facts.ports) < len(
        before.luns.facts.ports
    )
