"""The trends of a range, and the rows of days that nodes send to each other."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Collection
from typing import Annotated

from msgspec import Meta
from msgspec.structs import replace

from pathfleet.api.client.forward import Peers
from pathfleet.api.incidents.reading import ALL
from pathfleet.api.server.operation import Call, operation
from pathfleet.api.server.service import Days
from pathfleet.cluster.store.tokens import Role
from pathfleet.core.history.days.document import Trends
from pathfleet.core.history.days.rows import DAY_SECONDS, KEPT_DAYS, DayIndex, DayRow, Scope, day_of
from pathfleet.core.history.days.sizes import lun_sizes
from pathfleet.core.history.days.trends import days_for, labels_of, trends_of
from pathfleet.core.history.faults import Wanted
from pathfleet.errors import CannotTell, NotFound

_PATH = "cluster", "multipath", "history", "days"
_Day = Annotated[int, Meta(ge=0, le=1_000_000)]


async def trends(
    call: Call, since: int, until: int, luns: Collection[str] | None = None, ports: Collection[str] | None = None
) -> Trends:
    """Return what is getting worse and the capacity of arrays, or only of these WWIDs and ports. Raises StoreError."""
    live, now = call.service.live, int(time.time())
    until = min(until, now)
    since = max(min(since, until), until - KEPT_DAYS * DAY_SECONDS)
    days = days_for(since, until)
    rows, silent = await _own_days(call).days(days)
    faults = await call.service.history.outages(Wanted(days.start * DAY_SECONDS, until, limit=ALL))
    if day_of(now) in days:
        await live.read_guests()
        rows[day_of(now)] = DayRow(sizes=lun_sizes(live.view))
    last = await call.service.history.labels()
    found = await asyncio.to_thread(trends_of, rows, faults, labels_of(live.view, last), since, luns=luns, ports=ports)
    return replace(found, silent=silent)


@operation(
    "GET",
    "/cluster/multipath/history/days",
    needs=Role.AUDITOR,
    summary="The days that this node has, for another node",
    tag="internal",
    local=True,
)
async def day_index(call: Call) -> DayIndex:
    """Return the numbers of the days, counted from the epoch."""
    return await _own_days(call).index()


@operation(
    "GET",
    "/cluster/multipath/history/days/{scope}/{day}",
    needs=Role.AUDITOR,
    summary="The figures of a day, for another node",
    tag="internal",
    local=True,
)
async def day_row(call: Call, scope: Scope, day: _Day) -> DayRow:
    """Return this node's share of a day, or its row of the cluster."""
    return await _own_days(call).row(scope, day)


def _own_days(call: Call) -> Days:
    if call.service.days is None:
        raise CannotTell(f"node {call.service.node} keeps no daily figures")
    return call.service.days


class PeerDays:
    """The days of the other nodes. Methods raise PathfleetError."""

    def __init__(self, peers: Peers) -> None:
        self._peers = peers

    async def index(self, node: str) -> DayIndex:
        """Return the days that a node has. One without this route has none."""
        try:
            return await self._peers.ask(node, _PATH, DayIndex, skips_silent=True)
        except NotFound:
            return DayIndex(day_of(time.time()))

    async def row(self, node: str, scope: Scope, day: int) -> DayRow:
        """Return a row of a node."""
        return await self._peers.ask(node, (*_PATH, scope, str(day)), DayRow, skips_silent=True)


OPERATIONS = (day_index, day_row)
