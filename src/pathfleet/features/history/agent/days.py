"""Keep this node's share of each day. Where the history is recorded, also make the rows of the cluster."""

from __future__ import annotations

import asyncio
import math
import time
from collections.abc import Collection, Mapping
from contextlib import suppress
from functools import partial
from sqlite3 import Connection
from statistics import median_low
from typing import Final

from msgspec.structs import replace

from pathfleet.cluster.client.node_tasks import asked
from pathfleet.cluster.view.live import Live, NoView
from pathfleet.core.text.typed_names import in_order
from pathfleet.errors import StoreError
from pathfleet.features.history.agent import day_tables
from pathfleet.features.history.agent.day_share import ShareMeter
from pathfleet.features.history.agent.recorder import Recorder
from pathfleet.features.history.core.days.rows import KEPT_DAYS, DayIndex, DayRow, DaySource, Scope, day_of
from pathfleet.features.history.core.days.sizes import lun_sizes
from pathfleet.system.process.mode_switch import Mode

#: The share is written this often, and so a stop of the agent loses at most this time.
TICK_SECONDS: Final = 300
#: After this time, the other nodes have begun a new day too.
_LATE_SECONDS: Final = 5
#: While a node is silent or rows still change, the nodes are asked this often.
_AGAIN_SECONDS: Final = 3600
_QUERY_SECONDS: Final = 20


class DayKeeper:
    """The days in the file of a `recorder`. `meter` is None without samples. Only a node `on_duty` asks its `peers`.

    Methods raise StoreError.
    """

    def __init__(
        self,
        node: str,
        recorder: Recorder,
        live: Live,
        meter: ShareMeter | None,
        peers: DaySource,
        *,
        on_duty: Mode[bool] | None = None,
    ) -> None:
        self._node = node
        self._recorder = recorder
        self._live = live
        self._meter = meter
        self._peers = peers
        self._on_duty = on_duty or Mode(True)
        #: The day to which the next share belongs.
        self._day = day_of(time.time())
        self._measuring = asyncio.Lock()
        self._collecting = asyncio.Lock()
        #: The day on which all nodes responded and had nothing new.
        self._settled_on: int | None = None
        self._indexes: dict[str, DayIndex] = {}
        self._silent: dict[str, str] = {}

    async def run(self) -> None:
        """Measure and collect until cancelled."""
        collected_at = -math.inf
        while True:
            await asyncio.sleep(TICK_SECONDS - (time.time() - _LATE_SECONDS) % TICK_SECONDS)
            with suppress(StoreError, NoView):  # the recorder reports the errors of the file
                await self._measure()
                is_due = self._settled_on != self._day and time.monotonic() - collected_at >= _AGAIN_SECONDS
                if is_due and self._on_duty.value and self._live.ready:
                    collected_at = time.monotonic()
                    await self._collect()

    async def days(self, days: range) -> tuple[dict[int, DayRow], Mapping[str, str]]:
        """Return the rows of the cluster for those of these days that are over, and by node why some may lack."""
        today = day_of(time.time())
        try:
            async with asyncio.timeout(_QUERY_SECONDS):
                await self._collect()
            silent = {node: self._silent[node] for node in in_order(self._silent)}
        except TimeoutError:
            silent = {self._node: "it is still copying days from other nodes; try again"}
        except StoreError as error:  # a full disk can still be read
            silent = {self._node: str(error)}
        kept = range(max(days.start, today - KEPT_DAYS), min(days.stop, today))
        return await self._recorder.read(partial(day_tables.rows, scope="cluster", days=kept)), silent

    async def index(self) -> DayIndex:
        """Return the days that this node has."""
        today = day_of(time.time())
        if today != self._day:
            await self._measure()
        return await self._recorder.read(partial(day_tables.index, today=today))

    async def row(self, scope: Scope, day: int) -> DayRow:
        """Return the row of a day, or an empty one."""
        return await self._recorder.read(partial(day_tables.row, scope=scope, day=day))

    async def _measure(self) -> None:
        async with self._measuring:
            day, today = self._day, day_of(time.time())
            share = await asyncio.to_thread(self._meter.take) if self._meter else DayRow({self._node: 0})

            def add(db: Connection) -> None:
                day_tables.put(db, "own", day, day_tables.row(db, "own", day).continued(share))

            try:
                await self._recorder.write(add)
            finally:
                self._day = today

    async def _collect(self) -> None:
        """Take the better rows of other nodes, and add the shares that the rows lack."""
        async with self._collecting:
            if self._settled_on == day_of(time.time()):
                return
            own = await self.index()
            await self._read_indexes(own)
            # a day is not over because one clock is ahead
            today = median_low(index.today for index in self._indexes.values())
            for day in reversed(range(today - KEPT_DAYS, today)):
                await self._complete(day, own.cluster.get(day, 0), is_yesterday=day == today - 1)
            has_one_date = all(index.today == own.today for index in self._indexes.values())
            if has_one_date and not self._silent and await self.index() == own:
                self._settled_on = own.today

    async def _read_indexes(self, own: DayIndex) -> None:
        """Ask the nodes for their days. One without rows of the cluster has nothing new until tomorrow."""
        peers = self._live.view.matrix.columns.keys() - {self._node}
        unchanged = {
            node: index
            for node, index in self._indexes.items()
            if node in peers and index.today == own.today and not index.cluster
        }
        indexes, errors = await asked(peers - unchanged.keys(), self._peers.index)
        self._indexes = unchanged | indexes | {self._node: own}
        self._silent = {node: str(error) for node, error in errors.items()}

    async def _complete(self, day: int, rank: int, *, is_yesterday: bool) -> None:
        ranks = {node: index.cluster.get(day, 0) for node, index in self._indexes.items()}
        better = [node for node in ranks if ranks[node] > rank]
        offering = {node for node, index in self._indexes.items() if day in index.own}
        if not (better or offering):
            return
        stored = await self.row("cluster", day)
        copies = await self._fetch(sorted(better, key=ranks.__getitem__)[-1:], "cluster", day)
        row = max([stored, *copies], key=DayRow.rank)
        shares = await self._fetch(offering - row.seconds.keys(), "own", day)
        row = await asyncio.to_thread(row.with_shares, shares)
        if is_yesterday and row.sizes is None and self._live.ready:
            await self._live.read_guests()
            view = self._live.view
            nodes = (node for node, column in view.matrix.columns.items() if column.maps or column.had)
            row = replace(row, sizes=lun_sizes(view), nodes=tuple(sorted(nodes)))
        if row != stored:
            await self._recorder.write(partial(day_tables.put, scope="cluster", day=day, row=row))

    async def _fetch(self, nodes: Collection[str], scope: Scope, day: int) -> list[DayRow]:
        """Return the rows of these nodes. One that fails is not asked again in this round."""

        async def ask(node: str) -> DayRow:
            return await (self.row(scope, day) if node == self._node else self._peers.row(node, scope, day))

        rows, errors = await asked(nodes, ask)
        for node, error in errors.items():
            self._silent[node] = str(error)
            del self._indexes[node]
        return list(rows.values())
