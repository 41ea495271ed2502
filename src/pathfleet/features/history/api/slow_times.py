"""When and why a guest or LUN was slow, as the history has it."""

from __future__ import annotations

import time
from collections.abc import Callable, Collection
from typing import Annotated, Final

from msgspec import Meta, Struct
from msgspec.structs import replace

from pathfleet.api.server.operation import Call, operation
from pathfleet.api.server.service import Service
from pathfleet.cluster.store.tokens import Role
from pathfleet.core.text import quantities
from pathfleet.core.use.guests.located import Located
from pathfleet.core.wire.wire import Time
from pathfleet.errors import BadRequest, BadValue, NotFound
from pathfleet.features.history.core import availability
from pathfleet.features.history.core.spans import uncovered
from pathfleet.features.history.service import recorder_of
from pathfleet.features.load.api.operations import selection_of
from pathfleet.features.load.core.node_load import guest_key
from pathfleet.features.load.core.selection import nodes_with
from pathfleet.features.load.core.slow_times import DAYS, LAG_SECONDS, PastLoad, SlowTimes, joined, past_load

_MINUTE: Final = 60
_DAY: Final = 86400

_Name = Annotated[str, Meta(min_length=1, max_length=1000)]
_Moment = Time | Annotated[str, Meta(max_length=100, extra_json_schema={"format": "date-time"})]


class PastLoadQuery(Struct, frozen=True):
    """`name`: a guest, LUN or storage. `at`: epoch seconds, or a time such as `90min` or `yesterday 14:00`."""

    name: _Name
    at: _Moment


class SlowTimesQuery(Struct, frozen=True):
    """`name`: a guest, LUN or storage. `since` and `until` are as in the history."""

    name: _Name
    since: _Moment = "7d"
    until: _Moment = "now"


@operation(
    "GET", "/cluster/multipath/load/past", needs=Role.AUDITOR, summary="Where a guest's time went", tag="cluster"
)
async def past(call: Call, query: PastLoadQuery) -> PastLoad:
    """Return whether a guest or LUN was slow at a time, with the diagnosis of then."""
    at = _moment(query.at, "at")
    if at > time.time() + LAG_SECONDS:
        raise BadValue("at", str(query.at), "a time that is not in the future")
    is_wanted, nodes = await _subjects(call, query.name)
    record = await recorder_of(call.service).slow_times(at - DAYS * _DAY, at + _DAY, is_wanted)
    answer = past_load(record, at, nodes)
    if answer.state == "stalled":
        return answer
    # failed requests and a missing map leave no latency
    then = await recorder_of(call.service).availability(availability.Selection(at - _MINUTE, at + _MINUTE))
    harmed = (row.name for row in (*then.guests, *then.luns) if row.without_io_seconds or row.failed_io_count)
    if not any(map(is_wanted, harmed)):
        return answer
    return replace(answer, state="outage", time=None, nearest=answer.time or answer.nearest)


@operation(
    "GET", "/cluster/multipath/load/slow-times", needs=Role.AUDITOR, summary="When a guest was slow", tag="cluster"
)
async def slow_times(call: Call, query: SlowTimesQuery) -> SlowTimes:
    """Return the times in which a guest or LUN stayed slow for a minute."""
    since, until = _moment(query.since, "since"), _moment(query.until, "until")
    is_wanted, _ = await _subjects(call, query.name)
    return await slow_times_in(call.service, since, until, is_wanted)


async def slow_times_in(
    service: Service, since: int, until: int, is_wanted: Callable[[str], bool] = bool
) -> SlowTimes:
    """Return the slow times of a range. `is_wanted` gets WWIDs and the names of guests. Raises StoreError."""
    record = await recorder_of(service).slow_times(since, until, is_wanted)
    times = tuple(run.with_text() for run in joined(record.times) if run.state == "slow")
    known_until = min(until, int(time.time()) - 2 * LAG_SECONDS)
    gaps = {node: tuple(uncovered(record.measured.get(node, ()), since, known_until)) for node in service.live.columns}
    return SlowTimes(times, {node: spans for node, spans in gaps.items() if spans}, record.cut)


def guest_called(name: str, keys: Collection[str] = ()) -> Callable[[str], bool]:
    """Return the test for the subjects that had a typed name, or have one of these `guest_key`s."""
    return lambda subject: guest_key(subject) in keys or Located(subject, "", "unknown", frozenset()).is_called(name)


def _moment(given: int | str, parameter: str) -> int:
    text = str(given)
    return quantities.moment(f"@{text}" if text.isdecimal() else text, int(time.time()), parameter=parameter)


async def _subjects(call: Call, name: str) -> tuple[Callable[[str], bool], Collection[str]]:
    """Return the test for the subjects of a name, and the nodes that would have measured them."""
    live = call.service.live
    try:
        selection = await selection_of(call, name)
    except NotFound:

        def is_former(subject: str) -> bool:
            return subject == name or guest_called(name)(subject)

        if not (await recorder_of(call.service).slow_times(0, int(time.time()), is_former)).times:
            raise
        return is_former, [*live.columns]
    wwids = selection.wwids or frozenset()
    if selection.subject == "guest":
        keys = {guest_key(guest.name) for guest in selection.guests}
        return guest_called(name, keys), nodes_with(live.view, wwids) if wwids else ()
    if selection.subject == "component":
        why = "the name must stand for a guest, LUN or storage, and not for a node or component"
        raise BadRequest({"name": why}, why)
    return wwids.__contains__, nodes_with(live.view, wwids)


OPERATIONS = (past, slow_times)
