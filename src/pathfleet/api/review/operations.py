"""The report on the SAN: its document, and its page."""

from __future__ import annotations

import time
from typing import Annotated, Final

from msgspec import Meta, Struct

from pathfleet.api.server.operation import Call, operation
from pathfleet.api.view.matrix import ready
from pathfleet.cluster.store.tokens import Role
from pathfleet.core.review.document import OpenItems, SanReport
from pathfleet.core.review.redundancy import redundancy
from pathfleet.core.storage.storagecfg import Unfit
from pathfleet.core.text import quantities
from pathfleet.core.wire.wire import Time

_Moment = Time | Annotated[str, Meta(max_length=100, extra_json_schema={"format": "date-time"})] | None
_DEFAULT_SECONDS: Final = 30 * 86400


class ReportQuery(Struct, frozen=True):
    """`component`: an id or a name. `since` and `until` are as in the history. By default, the range has 30 days."""

    component: Annotated[str, Meta(min_length=1, max_length=1000)] | None = None
    since: _Moment = None
    until: _Moment = None


@operation(
    "GET", "/cluster/multipath/report", needs=Role.AUDITOR, summary="A report on the SAN for a range", tag="cluster"
)
async def report(call: Call, query: ReportQuery) -> SanReport:
    """Return what `pathfleet report` prints."""
    live, now = call.service.live, int(time.time())
    ready(live)
    since, until = _range(query, now)
    status, san = live.document(), live.fabric
    parts = san.named(query.component) if query.component else None
    only = (
        {other.id for part in parts for other in san.parts.values() if not other.through & ~part.through}
        if parts
        else None
    )
    windows = None if san.windows_trouble else san.planned.windows
    return SanReport(
        cluster=status.name,
        component=san.title(parts[0]) if parts else None,
        since=since,
        until=until,
        time=now,
        node=call.service.node,
        warnings=status.warnings,
        redundancy=redundancy(san, only),
        open=OpenItems(status.problems, status.advice, status.unexamined, windows),
    )


def _range(query: ReportQuery, now: int) -> tuple[int, int]:
    """Return the start and the end, which is now at the latest. Raises BadRequest."""
    since = None if query.since is None else _moment(query.since, now)
    until = now if query.until is None else min(_moment(query.until, now, since or 0), now)
    if since is None:
        since = max(until - _DEFAULT_SECONDS, 0)
    if since >= now:
        raise Unfit({"since": "the range does not begin in the past"})
    if until <= since:
        raise Unfit({"until": "the end of the range is not after its start"})
    return since, until


def _moment(given: int | str, now: int, not_before: int = 0) -> int:
    text = str(given)
    return quantities.past_moment(f"@{text}" if text.isdecimal() else text, now, not_before=not_before)


OPERATIONS = (report,)
