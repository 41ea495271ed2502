"""The history of the cluster as this node recorded it."""

from __future__ import annotations

import time
from collections.abc import Collection, Iterable
from typing import Annotated

from msgspec import Meta, Struct
from msgspec.structs import replace

from pathfleet.api.server.operation import Call, operation
from pathfleet.cluster.alerts import deliveries as alert_deliveries
from pathfleet.cluster.config import revert
from pathfleet.cluster.store.tokens import Role
from pathfleet.cluster.view.live import Live
from pathfleet.core.fabric.answers.messages import LastOutage
from pathfleet.core.fabric.evidence import Grounds
from pathfleet.core.fabric.maintenance.window_status import MaintenanceWindow
from pathfleet.core.fabric.model.ids import CauseId, node_id
from pathfleet.core.storage.storagecfg import Unfit
from pathfleet.core.text import quantities
from pathfleet.core.wire.wire import Time
from pathfleet.errors import Malformed, StoreError, Unreachable
from pathfleet.features.history.api.incidents import ALL, by_id, errors_since, harmed_luns, incidents_in, lun_labels
from pathfleet.features.history.api.names import Meant
from pathfleet.features.history.api.slow_times import guest_called, slow_times_in
from pathfleet.features.history.core.changes import HELD_SECONDS, REBOOT, REBOOTS, Copy, Query
from pathfleet.features.history.core.components import Component, RecordedNames
from pathfleet.features.history.core.document import ACTION, Entry, History, Outages
from pathfleet.features.history.core.faults import Wanted, last_ended, unannounced, with_deliveries
from pathfleet.features.history.core.folding import incidents, of_window
from pathfleet.features.history.service import HistoryService, recorder_of
from pathfleet.features.load.core.slow_times import SlowTime
from pathfleet.store import Store

Moment = Time | Annotated[str, Meta(max_length=100, extra_json_schema={"format": "date-time"})] | None


class HistoryQuery(Struct, frozen=True):
    """The changes to return. Without `since`, those of the last 24 hours.

    `since` is in epoch seconds, or a time such as `90min` or `2026-12-24T09:12:00Z`. `lun` is a WWID or a name,
    `cause` the id of a cause, or a component, which includes its parts. `each`: return repeated changes one by one.
    `limit`: the number of changes to read. `incidents`: return a cause or a maintenance window as one entry with its
    duration. `until`: leave out later changes.
    """

    since: Moment = None
    lun: str | None = None
    node: str | None = None
    cause: str | None = None
    each: bool = False
    limit: Annotated[int, Meta(ge=1, le=10_000)] = 2000
    incidents: bool = False
    until: Moment = None


class OutagesQuery(Struct, frozen=True):
    """The faults to return. `since`, `until`, `lun`, `node` and `cause` are as in the history.

    `guest`: a name or an ID; faults whose guests are not recorded stay in the list. `id`: that of a fault, in the
    place of `cause`. `named`: the number of LUNs and guests to list for each harm. `elsewhere`: if `cause` is an
    array, add the faults of other components that left its LUNs without I/O.
    """

    since: Moment = None
    until: Moment = None
    lun: str | None = None
    node: str | None = None
    cause: str | None = None
    guest: str | None = None
    id: str | None = None
    limit: Annotated[int, Meta(ge=1, le=10_000)] = 1000
    named: Annotated[int, Meta(ge=1, le=10_000)] = 3
    elsewhere: bool = False


@operation(
    "GET",
    "/cluster/multipath/history",
    needs=Role.AUDITOR,
    summary="Changes of LUNs, nodes and causes, the newest first",
    tag="cluster",
)
async def history(call: Call, query: HistoryQuery) -> History:
    """Return the changes of the cluster as this node recorded them or copied them from others.

    The same change of the same LUNs and nodes is one entry with the number of `times`. Entries of the kind `gap` show
    when nothing was recorded.
    """
    live, (since, until) = recording(call), _range(query)
    is_narrow = bool(query.lun or query.node or query.cause)
    meant = await Meant.of(call.service) if is_narrow else Meant(live, RecordedNames())
    lun = await _lun(call, meant, query)
    names = tuple(filter(None, (lun, query.node and meant.node(query.node))))
    component = meant.component(query.cause) if query.cause else Component()
    causes = component.names
    found = await recorder_of(call.service).find(
        Query(since, names, query.limit, query.each or query.incidents, causes, until)
    )
    columns, luns = live.columns.values(), {wwid for entry in found.entries for wwid in entry.luns}
    aliases = {wwid: next(filter(None, (column.name_of(wwid) for column in columns)), None) for wwid in luns}
    entries, unseen = found.entries, (*found.unseen, *_silent(live, names if query.node else ()))
    if query.incidents:
        asked = {*component.parts, *map(node_id, names)} if is_narrow else None
        entries = tuple(incidents(entries, _windows(live, found.since, asked)))
    changes, trouble = ([], None) if is_narrow else await _configured(call.service.store, found.since)
    return replace(
        found,
        entries=tuple(_until((*entries, *changes), until)),
        trouble="; ".join(filter(None, (found.trouble, trouble))) or None,
        unseen=unseen,
        unknown=meant.unknown,
        names={wwid: alias for wwid, alias in aliases.items() if alias},
        given_names={wwid: name for wwid, name in live.notes.lun_names.items() if wwid in luns},
        labels=await lun_labels(call.service, luns),
        losses=_counted_losses(live, (*causes, *component.parts), since, until) if causes else {},
    )


def _counted_losses(live: Live, names: Iterable[str], since: int, until: int | None) -> dict[str, tuple[int, ...]]:
    """Return the losses within a time range of the flapping parts that have one of these names."""
    asked, by_part = set(names), {}
    for cause in live.fabric.causes(time.time()).causes:
        part = CauseId.parse(cause.id).subject
        losses = tuple(loss for loss in cause.losses if since <= loss and (until is None or loss <= until))
        if losses and not asked.isdisjoint((cause.id, part, *cause.ports)):
            by_part[part] = losses
    return by_part


@operation(
    "GET",
    "/cluster/multipath/history/outages",
    needs=Role.AUDITOR,
    summary="Incidents of a time range with their faults, impact and alerts",
    tag="cluster",
)
async def outages(call: Call, query: OutagesQuery) -> Outages:
    """Return the faults that reach into a range, with windows, reboots, configuration changes and sent alerts."""
    live, (since, until), now = recording(call), _range(query), int(time.time())
    if since > now:
        return Outages(since, until or since, gaps=((since, until or since),))
    until = now if until is None else min(until, now)
    is_narrow = bool(query.lun or query.node or query.cause or query.guest or query.id)
    meant = await Meant.of(call.service) if is_narrow else Meant(live, RecordedNames())
    node, lun = meant.node(query.node) if query.node else None, await _lun(call, meant, query)
    component = Component()
    if query.id:
        component = Component((query.id,), frozenset([query.id]))
    elif query.cause:
        component = meant.component(query.cause)
    wanted = Wanted(
        since,
        until,
        node,
        lun,
        query.guest,
        component.names,
        query.limit,
        query.named,
        errors_since=errors_since(live),
        array_luns=component.luns,
        with_elsewhere=query.elsewhere,
    )
    found = await recorder_of(call.service).outages(wanted)
    slow_times = await _slow_times(call, wanted)
    has_guests = slow_times or any(harm.guests for outage in found.outages for harm in outage.harm or ())
    if query.guest and not has_guests and not (await live.find_guests(query.guest)).guests:
        meant.unknown["guest"] = f"the cluster and these incidents have no guest {query.guest[:127]!r}"
    changes, trouble = ([], None) if is_narrow else await _configured(call.service.store, since)
    windows = _windows(live, since, {*component.parts, f"node:{node}"} if is_narrow else None)
    held = found.unseen if until >= now - 2 * HELD_SECONDS else ()
    reboots = await _reboots(call, wanted) if node or not is_narrow else []
    return replace(
        await _with_alerts(call, found, now, only_theirs=is_narrow),
        events=tuple(_until((*map(of_window, windows), *changes, *reboots), until)),
        incidents=await incidents_in(call.service, found, wanted, now),
        slow_times=slow_times,
        names=await lun_labels(call.service, harmed_luns(found.outages)),
        trouble="; ".join(filter(None, (found.trouble, trouble, live.fabric.windows_trouble))) or None,
        unknown=meant.unknown,
        unseen=(*found.unseen, *_silent(live, [node] if node else ())) if until >= now else held,
    )


async def _slow_times(call: Call, wanted: Wanted) -> tuple[SlowTime, ...]:
    if wanted.any_of or not (wanted.guest or wanted.lun):
        return ()
    is_wanted = guest_called(wanted.guest) if wanted.guest else {wanted.lun}.__contains__
    found = await slow_times_in(call.service, wanted.since, wanted.until, is_wanted)
    on_node = (slow for slow in found.times if wanted.node in (None, slow.diagnosis.node))
    return tuple(slow for slow in on_node if wanted.lun in (None, slow.diagnosis.wwid))


class IncidentsQuery(Struct, frozen=True):
    """`id`: the short or full id of a problem or an alert. `at`: a time within 15 minutes of its fault."""

    id: Annotated[str, Meta(min_length=1, max_length=1000)]
    at: Moment = None


@operation(
    "GET",
    "/cluster/multipath/history/incidents",
    needs=Role.AUDITOR,
    summary="The incidents of a problem or an alert",
    tag="cluster",
)
async def _incidents(call: Call, query: IncidentsQuery) -> Outages:
    """Return the latest incidents with an id, or the one `at` a time. The list is empty if the history has none."""
    recording(call)
    now = int(time.time())
    at = None if query.at is None else past_moment(query.at)
    found = await by_id(call.service, query.id, at, now)
    names = await lun_labels(call.service, harmed_luns(found.outages))
    return replace(await _with_alerts(call, found, now, only_theirs=True), names=names)


class LastOutageQuery(Struct, frozen=True):
    """`guest`: a name or an ID."""

    guest: str | None = None


@operation(
    "GET",
    "/cluster/multipath/history/last-outage",
    needs=Role.AUDITOR,
    summary="The last recorded interruption of I/O",
    tag="internal",
)
async def last_outage(call: Call, query: LastOutageQuery) -> LastOutage | None:
    """Return what `pathfleet status` mentions of the last 24 hours. Null does not prove that there was no outage."""
    live = recording(call)
    since, _ = _range(OutagesQuery())
    wanted = Wanted(since, int(time.time()), guest=query.guest, errors_since=errors_since(live))
    recent = await recorder_of(call.service).outages(wanted)
    return last_ended(recent.outages, since, needs_guest=bool(query.guest))


async def _with_alerts(call: Call, found: Outages, now: int, *, only_theirs: bool) -> Outages:
    deliveries = await alert_deliveries.read(call.service.store, now)
    context = Outages(found.since, found.until)
    if spans := unannounced(found, deliveries, now):
        since = min(start for start, _ in spans)
        context = await recorder_of(call.service).outages(Wanted(since, now, limit=ALL, named=ALL, during=spans))
    return with_deliveries(found, deliveries, now, only_theirs=only_theirs, context=context.outages)


async def _reboots(call: Call, wanted: Wanted) -> list[Entry]:
    names = (REBOOTS, wanted.node) if wanted.node else (REBOOTS,)
    changes = await recorder_of(call.service).find(Query(wanted.since, names, each=True, until=wanted.until))
    return [entry for entry in changes.entries if entry.tag == REBOOT]


def recording(call: Call) -> Live:
    """Return the view of this node. Raises Unreachable if it does not record."""
    relay = call.service.relay
    if relay and not relay.holders.on_duty.value:
        holders = ", ".join(relay.holders.names) or "none yet"
        raise Unreachable(f"cannot reach the nodes that record the history ({holders}); try again in 90 s")
    return call.service.live


def _silent(live: Live, nodes: Collection[str]) -> tuple[str, ...]:
    silent = [node for node, column in live.columns.items() if column.doubt and (not nodes or node in nodes)]
    return (Grounds.of(silent, "recent changes may be missing for").text(),) if silent else ()


def _windows(live: Live, since: int, parts: set[str] | None) -> list[MaintenanceWindow]:
    windows = () if live.fabric.windows_trouble else live.fabric.all_windows()
    recent = (window for window in windows if window.ended is None or window.ended >= since)
    return [window for window in recent if parts is None or parts.intersection(window.components)]


def _until(entries: Iterable[Entry], until: int | None) -> list[Entry]:
    return sorted((entry for entry in entries if until is None or entry.time <= until), key=lambda entry: -entry.time)


@operation(
    "GET",
    "/cluster/multipath/history/after/{second}",
    needs=Role.AUDITOR,
    summary="A page of this node's history for another node",
    tag="internal",
    local=True,
)
async def copy(call: Call, second: Time) -> Copy:
    """Return the first changes after a time, with which another node fills a gap in its history."""
    return await recorder_of(call.service).copy(second)


async def _configured(store: Store, since: int) -> tuple[list[Entry], str | None]:
    """Return the changes of the configuration, which the store records, or why they are missing."""
    try:
        changes = await revert.changes(store)
    except (StoreError, Malformed) as error:
        return [], f"changes of the configuration are missing: {error}"
    return [
        Entry(
            "configuration",
            ": ".join(
                filter(None, (f"changed by {change.author or 'an unknown author'}", change.comment or change.summary))
            ),
            tag=ACTION if change.is_action else "",
            time=change.time,
            first=change.time,
            nodes=(change.node,) if change.node else (),
        )
        for change in changes
        if change.time >= since
    ], None


def _range(query: HistoryQuery | OutagesQuery) -> tuple[int, int | None]:
    since = past_moment("1d" if query.since is None else query.since)
    until = None if query.until is None else past_moment(query.until, since)
    if until is not None and until < since:
        raise Unfit({"until": "the end of the range is before its start"})
    return since, until


def past_moment(given: int | str, not_before: int = 0) -> int:
    """Return epoch seconds. They may be in the future, because they come from the clock of a client."""
    text = str(given)
    return quantities.past_moment(f"@{text}" if text.isdecimal() else text, int(time.time()), not_before=not_before)


async def _lun(call: Call, meant: Meant, query: HistoryQuery | OutagesQuery) -> str | None:
    """Return the WWID of the LUN that a query names, or of the only one below a device, volume or mount."""
    if not query.lun:
        return None
    wwid = meant.lun(query.lun)
    if "lun" not in meant.unknown:
        return wwid
    lun_below = await call.service.feature(HistoryService).find_lun(call, query.lun, query.node)
    if not lun_below:
        return wwid
    del meant.unknown["lun"]
    return lun_below


OPERATIONS = (history, outages, _incidents, last_outage, copy)
