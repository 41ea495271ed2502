"""Current alerts and the state of all routes, without secrets."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping

from pathfleet.core.alerts.conditions import Condition
from pathfleet.core.alerts.document import AlertDelivery, AlertEntry, AlertState, Overview, RouteEntry
from pathfleet.core.alerts.overflow import fitted
from pathfleet.core.alerts.record import Alert, Record, RouteState
from pathfleet.core.alerts.routes import PROXMOX, Route
from pathfleet.core.alerts.state import CLOSING, UNANNOUNCED, state_of
from pathfleet.core.doctor.problems.outputs import Problem, listed
from pathfleet.core.doctor.problems.short_ids import stands_for
from pathfleet.core.wire.wire import SEVERITIES

#: The start of the `trouble` of an overview whose routes are unknown or old.
UNREAD = "cannot read the routes"


def overview(
    conditions: Iterable[Condition], record: Record, routes: Mapping[str, Route], trouble: str | None = None
) -> Overview:
    """Return the overview."""
    alerts = sorted(
        _alerts(conditions, record, routes), key=lambda each: (SEVERITIES.index(each.severity), each.title)
    )
    return Overview(tuple(alerts), entries(record, routes), trouble)


def entries(record: Record, routes: Mapping[str, Route]) -> tuple[RouteEntry, ...]:
    """Return all routes with their last result."""
    return tuple(_route(name, routes[name], record) for name in sorted(routes))


def without_problem(name: str, record: Record, problems: Collection[Problem]) -> str | None:
    """Return what became of the alert with an id that no problem has, None if there is no such alert."""
    full = next((each for each in record.alerts if stands_for(name, each)), None)
    if full is None:
        return None
    alert, (code, _, wwid) = record.alerts[full], full.partition(":")
    if whole := next((each for each in problems if each.code == code and wwid in (*each.luns, "cluster")), None):
        return f"this alert is about a part of the problem {whole.short_id} ({whole.title}); use that id"
    gone = f'the problem "{alert.title}" is no longer found, so only its alert is left'
    if state_of(alert) in (*UNANNOUNCED, *CLOSING):
        return f"{gone}, which ends by itself in about a minute"
    silent = [problem for problem in problems if problem.silent and problem.nodes[0] in alert.nodes]
    if silent:
        return f'the problem "{alert.title}" may still exist, but {silent[0].title}; first repair {silent[0].short_id}'
    near = [each.short_id for each in problems if each.severity != "info" and {*each.nodes} & {*alert.nodes}]
    first = f"; first repair {listed(near)} of `pathfleet status`" if near else ""
    return f"{gone}, which stays until the nodes confirm the end{first}"


def _alerts(conditions: Iterable[Condition], record: Record, routes: Mapping[str, Route]) -> Iterator[AlertEntry]:
    left = dict(record.alerts)
    for each in fitted([*conditions], record.alerts) if record.alerts else conditions:
        known = left.pop(each.id, None)
        state: AlertState = "muted" if each.muted else "reported" if known and known.message else "waiting"
        since = known.since if known else each.since
        told = each.severity, each.title, each.effect, each.remedy
        delivery = _delivery(known, record, routes) if known and state == "reported" else None
        yield AlertEntry(each.id, state, *told, since, each.nodes, known.to if known else (), delivery)
    for name, alert in left.items():
        if alert.message and not alert.part_of:
            yield AlertEntry(
                name, "ending", alert.severity, alert.title, since=alert.since, nodes=alert.nodes, to=alert.to
            )


def _delivery(alert: Alert, record: Record, routes: Mapping[str, Route]) -> AlertDelivery:
    addressed = routes.keys() & alert.to
    if not addressed:
        return "no-target"
    keys = {item.key for item in alert.items}
    for message in record.messages:
        is_its_message = message.id == alert.message or any(item.key in keys for item in message.alerts)
        if is_its_message and not addressed.isdisjoint(message.to):
            return "unconfirmed"
    if any(record.routes.get(name, RouteState()).lost for name in addressed):
        return "unconfirmed"  # the record does not say which message was lost
    if all(routes[name].target == PROXMOX for name in addressed):
        return "handed-over"
    return "sent"


def _route(name: str, route: Route, record: Record) -> RouteEntry:
    state = record.routes.get(name, RouteState())
    waiting = sum(name in message.to for message in record.messages)
    return RouteEntry(
        name,
        route.target,
        route.only_errors,
        state.accepted,
        min((each.since for each in state.refused.values()), default=state.failing),
        state.error,
        waiting,
        state.lost,
        route.remind_hours,
    )
