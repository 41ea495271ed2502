"""The report on the SAN: its document, and its page."""

from __future__ import annotations

import time
from collections.abc import Awaitable
from typing import Annotated, Final, TypeVar

from msgspec import Meta, Struct
from msgspec.structs import replace

from pathfleet.api.history import days
from pathfleet.api.history.names import Meant
from pathfleet.api.history.operations import recording
from pathfleet.api.incidents.reading import ALL, errors_since, incidents_in
from pathfleet.api.load.slow_times import slow_times_in
from pathfleet.api.server.operation import Call, operation
from pathfleet.api.server.service import Service
from pathfleet.api.view.matrix import ready
from pathfleet.cluster.store.tokens import Role
from pathfleet.core.fabric.model.ids import PartId
from pathfleet.core.fabric.model.parts import KINDS
from pathfleet.core.history.availability import Selection
from pathfleet.core.history.faults import Wanted
from pathfleet.core.review.document import OpenItems, PastIncidents, ReportPage, SanReport
from pathfleet.core.review.redundancy import redundancy
from pathfleet.core.review.scope import Scope
from pathfleet.core.storage.storagecfg import Unfit
from pathfleet.core.text import quantities
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.text.words import listed
from pathfleet.core.wire.wire import Time
from pathfleet.errors import NotFound, PathfleetError, StoreError

_Moment = Time | Annotated[str, Meta(max_length=100, extra_json_schema={"format": "date-time"})] | None
_T = TypeVar("_T")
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
    return await _made(call, query)


@operation(
    "GET", "/cluster/multipath/report/page", needs=Role.AUDITOR, summary="The report for the web UI", tag="internal"
)
async def report_page(call: Call, query: ReportQuery) -> ReportPage:
    """Return what `pathfleet report --html` writes."""
    from pathfleet.core.review.page import page  # noqa: PLC0415 - an idle agent does not need it

    return page(await _made(call, query))


async def _made(call: Call, query: ReportQuery) -> SanReport:
    """Return a report. What cannot be read of the past is left out with its reason. Raises PathfleetError."""
    service, now = call.service, int(time.time())
    live = recording(call)
    ready(live)
    since, until = _range(query, now)
    scope = await _scope(service, query.component) if query.component else Scope()
    unread: dict[str, str] = {}

    async def read(name: str, reading: Awaitable[_T]) -> _T | None:
        try:
            return await reading
        except PathfleetError as error:
            unread[name] = str(error)
            return None

    selection = Selection(since, until, scope.luns, scope.nodes)
    availability = await read("availability", service.history.availability(selection))
    past = await read("past", _incidents(service, scope, since, until, now))
    trends = await read("trends", days.trends(call, since, until, scope.luns, scope.parts))
    wwids = {wwid for wwid, _ in live.view.known_luns()} if scope.luns is None else scope.luns
    slow = await read("slow", slow_times_in(service, since, until, wwids.__contains__))

    status, san = live.document(), live.fabric
    running, guests_unknown = scope.guests(live.columns)
    harmed = availability.guests if availability else ()
    names = san.names
    return SanReport(
        cluster=status.name,
        component=scope.title,
        since=since,
        until=until,
        time=now,
        node=service.node,
        warnings=status.warnings,
        unread=unread,
        redundancy=redundancy(san, scope.parts),
        availability=availability,
        other_guests=tuple(in_order(running.difference(guest.name for guest in harmed))),
        guests_unknown=guests_unknown,
        lun_names={lun.name: names.lun(lun.name) for lun in availability.luns} if availability else {},
        past=past,
        trends=trends,
        slow=slow,
        open=OpenItems(
            status.problems, status.advice, status.unexamined, None if san.windows_trouble else san.planned.windows
        ),
    )


async def _scope(service: Service, typed: str) -> Scope:
    """Return the scope of a component that exists, or that the history has. Raises NotFound."""
    try:
        recorded = {*await service.history.names()}
    except StoreError:  # each section reports that
        recorded = set()
    meant = Meant(service.live, recorded)
    san = service.live.fabric
    try:
        parts = san.named(typed)
    except NotFound:
        former = meant.component(typed)
        if recorded.isdisjoint(former.names) or PartId.parse(former.names[0]).kind not in KINDS:
            raise
        return Scope(former.names[0], former, luns=former.luns)
    if len(parts) > 1:
        raise NotFound(f"{typed!r} stands for several components; name one of {listed(part.id for part in parts)}")
    return Scope.of(parts[0], meant.component(parts[0].id), san)


async def _incidents(service: Service, scope: Scope, since: int, until: int, now: int) -> PastIncidents:
    wanted = Wanted(since, until, scope.whole_node, limit=ALL, errors_since=errors_since(service.live))
    if scope.component and not scope.whole_node:
        wanted = replace(wanted, any_of=scope.component.names, refused_luns=scope.component.luns)
    found = await service.history.outages(wanted)
    incidents = await incidents_in(service, found, wanted, now)
    # their places refer to a list of faults, which a report does not have
    alone = tuple(replace(incident, faults=(), drops=()) for incident in incidents)
    return PastIncidents(alone, found.cut, doubts=tuple(filter(None, (found.trouble, *found.unseen))))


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


OPERATIONS = (report, report_page)
