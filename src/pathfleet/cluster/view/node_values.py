"""Write this node's values when they are due or the store lost them, and tell which nodes no longer count."""

from __future__ import annotations

import logging
import time
from collections.abc import Callable, Mapping

from msgspec import Struct

from pathfleet.cluster.platform.platform import platform_of
from pathfleet.core.report.node import KEY
from pathfleet.core.view import forgotten
from pathfleet.core.view.forgotten import of_proxmox
from pathfleet.core.wire import wire
from pathfleet.core.wire.wire import REFRESH, Content
from pathfleet.errors import StoreError
from pathfleet.store import Member, Store

log = logging.getLogger(__name__)


class Held(Struct, frozen=True):
    """What the store has of a key since a time of the clock. Both None: the key was cleared."""

    since: float
    content: Content | None
    value: bytes | None
    #: The time of day in the value.
    stamp: int = 0

    def is_fresh(self, now: float, time_of_day: int) -> bool:
        """Return whether it is recent by both clocks. Readers have only the time of day, which can be set."""
        return now - self.since < REFRESH and abs(time_of_day - self.stamp) <= REFRESH


class NodeValues:
    """The values of this node, and what the store holds of them. Logs each store trouble once."""

    def __init__(
        self,
        store: Store,
        *,
        clock: Callable[[], float] = time.monotonic,
        wall_clock: Callable[[], float] = time.time,
    ) -> None:
        self._store = store
        self._clock = clock
        self._wall_clock = wall_clock
        self._held: dict[str, Held] = {}
        self._stored: Mapping[str, bytes] = {}
        self._troubles: dict[str, str] = {}
        #: The error of the last write, if the store rejected it.
        self.rejection: StoreError | None = None

    def missing(self, stored: Mapping[str, bytes]) -> frozenset[str]:
        """Return the keys whose values differ from what was written; `stored` is what the store has of this node.

        A store that restarted forgets values. After a network partition, cleared values can return.
        """
        return frozenset(key for key, held in self._held.items() if stored.get(key) != held.value)

    def check(self, stored: Mapping[str, bytes]) -> None:
        """Note what the store has of this node, and make the lost values due again."""
        self._stored = stored
        for key in self.missing(stored):
            log.warning("value-lost key=%s next=writing-it-again", key)
            del self._held[key]

    def forget(self, which: Callable[[str], bool]) -> None:
        """Make some values due again."""
        self._held = {key: held for key, held in self._held.items() if not which(key)}

    async def write(self, key: str, content: Content | None) -> bool:
        """Write a value, or clear it for None, if it changed or is due again. Return whether the store has it."""
        now = self._clock()
        # a value that can return after it was cleared must be cleared again and again
        is_lasting_clear = content is None and not self._store.clears_return
        if is_lasting_clear and key not in self._stored:
            self._held[key] = Held(now, None, None)
            return True
        held = self._held.pop(key, None)
        stamp = int(self._wall_clock())
        if held and held.content == content and (held.is_fresh(now, stamp) or is_lasting_clear):
            self._held[key] = held
            return True
        value = None if content is None else wire.stamp(content, stamp)
        try:
            await (self._store.clear(key) if value is None else self._store.put(key, value))
        except Exception as error:  # noqa: BLE001 - no store error may stop the caller's loop
            self.troubled(key, error)
            self.rejection = error if isinstance(error, StoreError) else None
            return False
        self._held[key] = Held(now, content, value, stamp)
        self.recovered(key)
        if value is not None:  # a full store still clears values
            self.rejection = None
        return True

    def troubled(self, what: str, error: Exception) -> None:
        """Log a trouble that is new."""
        text = str(error) or repr(error)
        if self._troubles.get(what) != text:
            self._troubles[what] = text
            defect = None if isinstance(error, StoreError) else error
            log.warning("store-trouble %s error=%s next=trying-again-each-cycle", what, text, exc_info=defect)

    def is_troubled(self, *what: str) -> bool:
        """Return whether one of these has a trouble now."""
        return not self._troubles.keys().isdisjoint(what)

    def recovered(self, what: str) -> None:
        """Log the end of a trouble."""
        if self._troubles.pop(what, None) is not None:
            log.info("store-recovered %s", what)


async def is_removed(store: Store, name: str) -> bool:
    """Return whether a node was removed, and its agent has not reported since. Raises StoreError."""
    file = None if platform_of(store).keeps_members else await store.read(forgotten.FILE)
    return file is not None and name in forgotten.salvage(file.content) and KEY not in await store.values(name)


async def without_forgotten(
    store: Store, members: Mapping[str, Member], values: Mapping[str, Mapping[str, bytes]]
) -> tuple[Mapping[str, Member], Mapping[str, Mapping[str, bytes]]]:
    """Return members and values without what is forgotten. Raises StoreError.

    A forgotten node stays while it is online and Proxmox VE reports it.
    """
    file = await store.read(forgotten.FILE) if platform_of(store).keeps_members else None
    nodes, members, values = forgotten.salvage(file.content if file else None), dict(members), dict(values)
    for name in nodes:
        if forgotten.is_forgotten(name, nodes, forgotten.last_report(values.get(name, {}))):
            values[name] = of_proxmox(values.get(name, {}))
            if not (values[name] and name in members and members[name].online):
                del values[name]
                members.pop(name, None)
    return members, values
