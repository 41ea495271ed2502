"""The history of the cluster as this node recorded it."""

from __future__ import annotations

import math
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
    meant = await _meant(call, is_narrow=is_narrow)
    lun = await _lun(call, meant, query)
    names = tuple(filter(None, (lun, query.node and meant.node(query.node))))
    component = meant.component(query.cause) if query.cause else Component()
    causes = component.names
    recorded = await recorder_of(call.service).find(
        Query(since, names, query.limit, query.each or query.incidents, causes, until)
    )
    luns = {wwid for entry in recorded.entries for wwid in entry.luns}
    aliases = _aliases(live, luns)
    unseen = (*recorded.unseen, *_silent(live, names if query.node else ()))
    entries = recorded.entries
    if query.incidents:
        parts = {*component.parts, *map(node_id, names)} if is_narrow else None
        entries = tuple(incidents(entries, _windows(live, recorded.since, parts)))
    changes, trouble = ([], None) if is_narrow else await _configured(call.service.store, recorded.since)
    given_names = {wwid: name for wwid, name in live.notes.lun_names.items() if wwid in luns}
    return replace(
        recorded,
        entries=tuple(_until((*entries, *changes), until)),
        trouble=_joined_troubles(recorded.trouble, trouble),
        unseen=unseen,
        unknown=meant.unknown,
        names=aliases,
        given_names=given_names,
        labels=await lun_labels(call.service, luns),
        losses=_counted_losses(live, (*causes, *component.parts), since, until) if causes else {},
    )


async def _meant(call: Call, *, is_narrow: bool) -> Meant:
    """Return the finder of typed names. Only a query with a filter needs the names in the history."""
    return await Meant.of(call.service) if is_narrow else Meant(call.service.live, RecordedNames())


def _aliases(live: Live, wwids: Iterable[str]) -> dict[str, str]:
    """Return by WWID the name of a LUN's map on the first node that has one."""
    columns = live.columns.values()
    aliases = {wwid: next(filter(None, (column.name_of(wwid) for column in columns)), None) for wwid in wwids}
    return {wwid: alias for wwid, alias in aliases.items() if alias}


def _joined_troubles(*troubles: str | None) -> str | None:
    return "; ".join(filter(None, troubles)) or None


def _counted_losses(live: Live, names: Iterable[str], since: int, until: int | None) -> dict[str, tuple[int, ...]]:
    """Return the losses within a time range of the flapping parts that have one of these names."""
    asked = set(names)
    end = math.inf if until is None else until
    by_part = {}
    for cause in live.fabric.causes(time.time()).causes:
        part = CauseId.parse(cause.id).subject
        losses = tuple(loss for loss in cause.losses if since <= loss <= end)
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
    is_narrow = any((query.lun, query.node, query.cause, query.guest, query.id))
    meant = await _meant(call, is_narrow=is_narrow)
    node = meant.node(query.node) if query.node else None
    lun = await _lun(call, meant, query)
    component = _component(meant, query)
    wanted = Wanted(
        since=since,
        until=until,
        node=node,
        lun=lun,
        guest=query.guest,
        any_of=component.names,
        limit=query.limit,
        named=query.named,
        errors_since=await errors_since(call.service),
        array_luns=component.luns,
        with_elsewhere=query.elsewhere,
    )
    recorded = await recorder_of(call.service).outages(wanted)
    slow_times = await _slow_times(call, wanted)
    if query.guest and not await _is_guest_known(live, query.guest, recorded, slow_times):
        meant.unknown["guest"] = f"the cluster and these incidents have no guest {query.guest[:127]!r}"
    events, trouble = await _events(call, wanted, component if is_narrow else None)
    return replace(
        await _with_alerts(call, recorded, now, only_theirs=is_narrow),
        events=tuple(_until(events, until)),
        incidents=await incidents_in(call.service, recorded, wanted, now),
        slow_times=slow_times,
        names=await lun_labels(call.service, harmed_luns(recorded.outages)),
        trouble=_joined_troubles(recorded.trouble, trouble, live.fabric.windows_trouble),
        unknown=meant.unknown,
        unseen=_unseen(live, recorded, wanted, now),
    )


def _component(meant: Meant, query: OutagesQuery) -> Component:
    if query.id:
        return Component((query.id,), frozenset([query.id]))
    return meant.component(query.cause) if query.cause else Component()


async def _is_guest_known(live: Live, guest: str, recorded: Outages, slow_times: Collection[SlowTime]) -> bool:
    """Return whether the history of a guest names any guest, or the cluster has it now."""
    harms = (harm for outage in recorded.outages for harm in outage.harm or ())
    if slow_times or any(harm.guests for harm in harms):
        return True
    return bool((await live.find_guests(guest)).guests)


async def _events(call: Call, wanted: Wanted, component: Component | None) -> tuple[list[Entry], str | None]:
    """Return the windows, changes of the configuration and reboots, and why some are missing.

    `component` is None for the whole cluster. A query with a filter gets only the events of its component and node.
    """
    live = call.service.live
    if component is None:
        changes, trouble = await _configured(call.service.store, wanted.since)
        windows = _windows(live, wanted.since, None)
        return [*map(of_window, windows), *changes, *await _reboots(call, wanted)], trouble
    windows = _windows(live, wanted.since, {*component.parts, f"node:{wanted.node}"})
    reboots = await _reboots(call, wanted) if wanted.node else []
    return [*map(of_window, windows), *reboots], None


def _unseen(live: Live, recorded: Outages, wanted: Wanted, now: int) -> tuple[str, ...]:
    """Return why the latest faults may be missing, if the range is recent enough to have them."""
    if wanted.until >= now:
        return (*recorded.unseen, *_silent(live, [wanted.node] if wanted.node else ()))
    if wanted.until >= now - 2 * HELD_SECONDS:  # the recorder can still hold changes of that time
        return recorded.unseen
    return ()


async def _slow_times(call: Call, wanted: Wanted) -> tuple[SlowTime, ...]:
    if wanted.any_of or not (wanted.guest or wanted.lun):
        return ()
    is_wanted = guest_called(wanted.guest) if wanted.guest else {wanted.lun}.__contains__
    found = await slow_times_in(call.service, wanted.since, wanted.until, is_wanted)
    on_node = (slow for slow in found.times if wanted.node in (None, slow.diagnosis.node))
    return tuple(slow for slow in on_node if wanted.lun in (None, slow.diagnosis.wwid))


class IncidentsQuery(Struct, frozen=True):
    """`id`: that of an incident, a problem or an alert. `at`: a time within 15 minutes of its fault."""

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
    recording(call)
    since, _ = _range(OutagesQuery())
    wanted = Wanted(since, int(time.time()), guest=query.guest, errors_since=await errors_since(call.service))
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
    """Return a sentence about these nodes, or without any about all, if their reports are in doubt."""
    silent = [node for node, column in live.columns.items() if column.doubt]
    if nodes:
        silent = [node for node in silent if node in nodes]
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
    entries = []
    for change in changes:
        if change.time < since:
            continue
        text = f"changed by {change.author or 'an unknown author'}"
        if description := change.comment or change.summary:
            text += f": {description}"
        tag = ACTION if change.is_action else ""
        nodes = (change.node,) if change.node else ()
        entries.append(Entry("configuration", text, tag=tag, time=change.time, first=change.time, nodes=nodes))
    return entries, None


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
