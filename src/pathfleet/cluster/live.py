"""The matrix of the whole cluster, read from the store and kept up to date by its changes."""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Callable, Iterable, Mapping
from typing import NoReturn

from msgspec.structs import replace

from pathfleet.cluster import expected_luns
from pathfleet.cluster.expected_luns import ExpectedLuns
from pathfleet.cluster.journal import Journal
from pathfleet.cluster.presence import Presence
from pathfleet.core.fabric.san import Fabric
from pathfleet.core.matrix import column
from pathfleet.core.matrix.change import CausesChange, Matrix, WarningsChange
from pathfleet.core.matrix.change import Change as MatrixChange
from pathfleet.core.matrix.column import Column, Published
from pathfleet.core.matrix.expectation import Expectations
from pathfleet.core.matrix.matrix import Document, Lun
from pathfleet.errors import StoreError
from pathfleet.store import Change, Members, Store

log = logging.getLogger(__name__)

Values = Mapping[str, Mapping[str, bytes]]

#: The delay until a node counts as offline grows by up to this time. A query costs 3 ms with etcd.
_MEMBERS_SECONDS = 5.0
_JUDGE_SECONDS = 1.0
_UNREAD = "the store has not been read yet, so the state of all nodes is unknown"
#: A report that was read while its node wrote it is complete after this time.
_WRITTEN_SECONDS = 0.2


class Live:
    """The matrix. `read` reads it once, `run` keeps it up to date.

    After a StoreError from `run`, the caller runs it again. Until then the last known state stays and becomes stale.

    `ready`: everything has been read once. `trouble`: why the matrix may be out of date, None if it is not.
    `on_own` is called with this node's own values when they may have changed. `file_changes` grows with each change of
    the store's files.
    """

    def __init__(
        self,
        store: Store,
        *,
        on_own: Callable[[Mapping[str, bytes]], None] = lambda _: None,
        clock: Callable[[], float] = time.monotonic,
        wall_clock: Callable[[], float] = time.time,
    ) -> None:
        self.journal = Journal()
        self.fabric = Fabric()
        self.ready = False
        self.trouble: str | None = None
        self._failure = ""
        self.file_changes = 0
        self._quorate = True
        self._store = store
        self._wall_clock = wall_clock
        self._matrix = Matrix()
        self._on_own = on_own
        self._presence = Presence(store.node, clock)
        self._online: Mapping[str, bool | None] = {}
        self._is_old = False
        self._unheard: str | None = None
        self._published: dict[str, Published] = {}
        self._expected = ExpectedLuns()
        self._warned: tuple[str, ...] = ()
        # keeps the order of readings
        self._reading = asyncio.Lock()

    @property
    def columns(self) -> Mapping[str, Column]:
        """The current column of every node."""
        self._judge()
        return self._matrix.columns

    @property
    def expectations(self) -> Expectations:
        """Which LUNs are expected on which nodes."""
        return self._matrix.expectations

    @property
    def outage(self) -> str | None:
        """Why the store cannot be used now, None if it can."""
        quorum = None if self._quorate else "the store has no quorum"
        return (self.trouble and self._failure) or self._unheard or quorum

    def document(self) -> Document:
        """Return the current matrix. Its warnings are about the whole."""
        self._judge()
        unread = () if self.ready or self.trouble else (_UNREAD,)
        found = self._matrix.document(self._now())
        return replace(found, warnings=unread + self._warnings(), causes=self.fabric.causes(self._wall_clock()).causes)

    def lun(self, wwid: str) -> Lun | None:
        """Return one current row, None if the matrix does not have it."""
        self._judge()
        return self._matrix.lun(wwid, self._now())

    def heartbeat(self, error: StoreError | None) -> None:
        """Record whether the store accepted this node's heartbeat. If not, it accepts none of other nodes either."""
        before = self._unheard
        if error is None:
            self._unheard = None
        elif before is None:
            self._unheard = f"the store has not accepted heartbeats since {self._clock_time()}: {error}"
        if self._unheard != before:
            self._take_note()

    async def read(self) -> None:
        """Read everything once. Raises StoreError."""
        if torn := await self._read(Change()):
            await self._read_again(torn)

    async def run(self) -> None:
        """Follow the store until cancelled. Raises StoreError."""
        self._judge()
        try:
            async with asyncio.TaskGroup() as tasks:
                tasks.create_task(self._follow_changes(tasks))
                tasks.create_task(self._follow_members())
        except* StoreError as errors:
            trouble = errors
        self._troubled(trouble)

    async def _follow_changes(self, tasks: asyncio.TaskGroup) -> None:
        async for change in self._store.changes():
            if torn := await self._read(change):
                tasks.create_task(self._read_again(torn))
        raise StoreError("the store was closed while it was followed")

    async def _read(self, change: Change) -> list[str]:
        """Read what may have changed. Return the nodes that were writing their reports."""
        async with self._reading:
            self.file_changes += bool(change.files) or change == Change()
            if change == Change():
                return await self._read_all()
            if not change.files.isdisjoint(expected_luns.FILES):
                self._expect(await self._expected.read(self._store))
            torn = self._take({node: await self._store.values(node) for node in sorted(change.nodes)})
            if not all(map(self._online.get, change.nodes)):  # one may have come online
                self._join(await self._store.members())
            return torn

    async def _read_all(self) -> list[str]:
        members, values = await self._store.members(), await self._store.all_values()
        self._expect(await self._expected.read(self._store))
        self._join(members)
        torn = self._take({node: values.get(node, {}) for node in sorted({*values, *self._published})})
        self.trouble = None
        self._take_note()
        self.ready = self.ready or not torn
        return torn

    async def _read_again(self, nodes: list[str]) -> None:
        await asyncio.sleep(_WRITTEN_SECONDS)
        async with self._reading:
            self._take({node: await self._store.values(node) for node in nodes}, whole=True)
            self.ready = True

    async def _follow_members(self) -> None:
        while True:
            await asyncio.sleep(_MEMBERS_SECONDS)
            async with self._reading:
                self._presence.take(await self._store.members())
                self._judge()

    async def keep_judging(self) -> None:
        """Record what becomes unknown over time, even while `run` waits for the store."""
        while True:
            await asyncio.sleep(_JUDGE_SECONDS)
            self._judge()

    def _expect(self, expectations: Expectations) -> None:
        self._tell(self._matrix.expect(expectations))
        self._warn()

    def _follow_reported(self) -> list[MatrixChange]:
        """Update where LUNs are expected if Proxmox VE reports other LUNs."""
        changed = self._expected.follow(self._matrix.columns.values())
        return [] if changed is None else self._matrix.expect(changed)

    def _join(self, members: Members) -> None:
        self._quorate = members.quorate
        self._presence.take(members)
        self._see()

    def _see(self) -> None:
        """Update the columns of nodes that came online or went offline."""
        before, self._online = self._online, self._presence.now()
        changed = {node for node, _ in before.items() ^ self._online.items()}
        was_old, self._is_old = self._is_old, self._presence.is_old
        if was_old != self._is_old and self._store.node in self._published:
            changed.add(self._store.node)
        self._place(sorted(changed))

    def _take(self, values: Values, *, whole: bool = False) -> list[str]:
        """Take the values of nodes. Return the nodes that are writing their reports.

        Those keep their last report, unless `whole`.
        """
        torn, read = [], []
        for node, of_node in values.items():
            published = _published(node, of_node, self._published.get(node))
            if published.torn and not whole:
                torn.append(node)
                continue
            if node == self._store.node:
                self._on_own(of_node)
            if of_node:
                self._published[node] = published
            else:
                self._published.pop(node, None)
            read.append(node)
        self._place(read)
        return torn

    def _place(self, nodes: Iterable[str]) -> None:
        """Update the columns of these nodes. Drop those that the store no longer has."""
        now, placed, gone = self._now(), [], []
        for node in nodes:
            if node in self._online or node in self._published:
                published = self._published.get(node, Published())
                if node == self._store.node and self._is_old:
                    published = replace(published, trouble=column.UNACCEPTED)
                placed.append(column.judge(node, self._online.get(node, False), published, now))
            else:
                gone.append(node)
        changes = [*self._matrix.place(*placed), *self._matrix.drop(*gone), *self._follow_reported()]
        self._tell([*changes, *self._causes()])

    def _judge(self) -> None:
        """Update the columns for the current time."""
        self._see()
        now = self._now()
        judged = [column.again(each, now) for each in self._matrix.columns.values()]
        changes = self._matrix.place(*(each for each in judged if each is not self._matrix.columns[each.node]))
        self._tell([*changes, *self._follow_reported(), *self._causes()])

    def _causes(self) -> list[MatrixChange]:
        """Find the causes of trouble in the current columns. Return what changed."""
        now, is_lost = self._wall_clock(), bool(self.outage)
        began, ended = self.fabric.follow(self._matrix.columns, now, is_first=not self.ready, is_store_lost=is_lost)
        return [CausesChange(began, ended)] if began or ended else []

    def _warnings(self) -> tuple[str, ...]:
        return (*filter(None, (self.trouble, self._unheard)), *self._expected.problems)

    def _warn(self) -> None:
        before, self._warned = self._warned, self._warnings()
        if self._warned != before:
            self._tell([WarningsChange(self._warned)])

    def _tell(self, changes: list[MatrixChange]) -> None:
        """Add changes to the journal, but not those of the first reading."""
        if self.ready:
            self.journal.append(changes)
        elif changes:
            self.journal.forget()

    def _troubled(self, errors: ExceptionGroup[StoreError]) -> NoReturn:
        error = errors.exceptions[0]
        self._failure = str(error)
        if self.trouble is None:
            self.trouble = f"the store has failed since {self._clock_time()}, so this may be out of date: {error}"
            self._take_note()
        raise error

    def _take_note(self) -> None:
        """Update the warnings and the online states after the store failed or recovered."""
        self._presence.away(is_away=bool(self.trouble or self._unheard))
        self._warn()

    def _clock_time(self) -> str:
        return time.strftime("%F %T", time.localtime(self._wall_clock()))

    def _now(self) -> int:
        return int(self._wall_clock())


async def look(store: Store, *, wall_clock: Callable[[], float] = time.time) -> Live:
    """Return the matrix after reading it once, for a command. Raises StoreError."""
    live = Live(store, wall_clock=wall_clock)
    await live.read()
    return live


def _published(node: str, values: Mapping[str, bytes], before: Published | None = None) -> Published:
    try:
        return column.read(values, before)
    except Exception as error:  # a defect here must not affect the columns of other nodes
        log.exception("values-unreadable node=%s", node)
        return Published(trouble=f"cannot read its values because of a defect in pathfleet: {error!r}", values=values)
