"""Why a guest or LUN was slow earlier: the diagnosis for the history, and the answers from it."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Collection
from typing import Annotated, Final

from msgspec import Meta, Struct
from msgspec.structs import replace

from pathfleet.api.client.forward import Peers
from pathfleet.api.load.operations import needs_other_nodes, selection_of
from pathfleet.api.server.operation import Call, operation
from pathfleet.api.server.service import Service
from pathfleet.api.traffic.current import NODE_SECONDS, of_nodes
from pathfleet.cluster.store.tokens import Role
from pathfleet.cluster.view.live import Live
from pathfleet.core.history import availability
from pathfleet.core.history.spans import uncovered
from pathfleet.core.load.cluster_load import SanFacts, san_facts, slow_times_of
from pathfleet.core.load.node_load import NodeLoad, guest_key
from pathfleet.core.load.selection import Selection, nodes_to_ask, nodes_with
from pathfleet.core.load.slow_times import DAYS, LAG_SECONDS, PastLoad, SlowTime, SlowTimes, joined, past_load
from pathfleet.core.text import quantities
from pathfleet.core.use.guests.located import Located
from pathfleet.core.wire.cluster_size import SMALL
from pathfleet.core.wire.wire import Time
from pathfleet.errors import BadRequest, BadValue, NotFound

_MINUTE: Final = 60
_DAY: Final = 86400
_OTHER_NODES: Final = {"other nodes": "the cluster is too large to ask them"}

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
    record = await call.service.history.slow_times(at - DAYS * _DAY, at + _DAY, is_wanted)
    answer = past_load(record, at, nodes)
    if answer.state == "stalled":
        return answer
    # failed requests and a missing map leave no latency
    then = await call.service.history.availability(availability.Selection(at - _MINUTE, at + _MINUTE))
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
    record = await service.history.slow_times(since, until, is_wanted)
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

        if not (await call.service.history.slow_times(0, int(time.time()), is_former)).times:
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


async def diagnose(
    load: NodeLoad, subjects: Collection[str], now: int, *, node: str, live: Live, peers: Peers
) -> list[SlowTime]:
    """Return the diagnoses of guests and LUNs in the load of this node. Other nodes are asked only if they matter."""
    has_view = live.has_view and live.ready
    san = san_facts(live.view, live.labels, now) if has_view else SanFacts({}, {}, {}, {}, {}, frozenset())
    loads, silent = {node: load}, dict[str, str]()
    alone = await asyncio.to_thread(slow_times_of, subjects, loads, silent, san, node=node, now=now)
    wwids = frozenset(time.diagnosis.wwid or "" for time in alone if needs_other_nodes(time.diagnosis))
    if not wwids:
        return alone
    others = nodes_to_ask(live.view, Selection("lun", wwids=wwids)) - {node} if has_view else None
    if others is None or len(others) > SMALL:
        silent = _OTHER_NODES
    else:

        async def ask(other: str) -> NodeLoad:
            path = "nodes", other, "multipath", "load"
            return await peers.ask(other, path, NodeLoad, deadline_seconds=NODE_SECONDS)

        of_others, silent = await of_nodes(others, ask)
        loads |= of_others
    return await asyncio.to_thread(slow_times_of, subjects, loads, silent, san, node=node, now=now)


OPERATIONS = (past, slow_times)
