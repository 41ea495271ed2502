"""The trends of a range, and the rows of days that nodes send to each other."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Collection
from typing import Annotated

from msgspec import Meta
from msgspec.structs import replace

from pathfleet.api.server.operation import Call, operation
from pathfleet.cluster.store.tokens import Role
from pathfleet.features.history.api.incidents import ALL
from pathfleet.features.history.core.days.document import Trends
from pathfleet.features.history.core.days.rows import DAY_SECONDS, KEPT_DAYS, DayIndex, DayRow, Scope, day_of
from pathfleet.features.history.core.days.sizes import lun_sizes
from pathfleet.features.history.core.days.trends import days_for, labels_of, trends_of
from pathfleet.features.history.core.faults import Wanted
from pathfleet.features.history.service import HistoryService, recorder_of

_Day = Annotated[int, Meta(ge=0, le=1_000_000)]


async def trends(
    call: Call, since: int, until: int, luns: Collection[str] | None = None, ports: Collection[str] | None = None
) -> Trends:
    """Return what is getting worse and the capacity of arrays, or only of these WWIDs and ports. Raises StoreError."""
    live, now = call.service.live, int(time.time())
    until = min(until, now)
    since = max(min(since, until), until - KEPT_DAYS * DAY_SECONDS)
    days = days_for(since, until)
    rows, silent = await call.service.feature(HistoryService).days.days(days)
    faults = await recorder_of(call.service).outages(Wanted(days.start * DAY_SECONDS, until, limit=ALL))
    if day_of(now) in days:
        await live.read_guests()
        rows[day_of(now)] = DayRow(sizes=lun_sizes(live.view))
    last = await recorder_of(call.service).labels()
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
    return await call.service.feature(HistoryService).days.index()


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
    return await call.service.feature(HistoryService).days.row(scope, day)


OPERATIONS = (day_index, day_row)
