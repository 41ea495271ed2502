"""Current alerts and the state of all routes, without secrets."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping

from msgspec.structs import replace

from pathfleet.core.alerts.conditions import Condition, overlap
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
    """Return all alerts, the worst first, and all routes."""
    alerts = _alert_entries(conditions, record, routes)
    worst_first = sorted(alerts, key=lambda alert: (SEVERITIES.index(alert.severity), alert.title))
    return Overview(tuple(worst_first), entries(record, routes), trouble)


def entries(record: Record, routes: Mapping[str, Route]) -> tuple[RouteEntry, ...]:
    """Return all routes with their last result."""
    return tuple(_route_entry(name, routes[name], record) for name in sorted(routes))


def without_problem(name: str, record: Record, problems: Collection[Problem]) -> str | None:
    """Return why a typed id names an alert but no problem, and what to do. None if no alert has it."""
    alert_id = next((known for known in record.alerts if stands_for(name, known)), None)
    if alert_id is None:
        return None
    alert = record.alerts[alert_id]
    code, _, wwid = alert_id.partition(":")
    for whole in problems:  # `status` has one problem for several LUNs, but each has its own alert
        if whole.code == code and wwid in (*whole.luns, "cluster"):
            return f"this alert is about a part of the problem {whole.short_id} ({whole.title}); use that id"
    gone = f'the problem "{alert.title}" is no longer found, so only its alert is left'
    if state_of(alert) in (*UNANNOUNCED, *CLOSING):
        return f"{gone}, which ends by itself in about a minute"
    silent = [problem for problem in problems if problem.silent and problem.nodes[0] in alert.nodes]
    if silent:
        return f'the problem "{alert.title}" may still exist, but {silent[0].title}; first repair {silent[0].short_id}'
    on_its_nodes = (problem for problem in problems if overlap(problem.nodes, alert.nodes))
    to_repair = [problem.short_id for problem in on_its_nodes if problem.severity != "info"]
    advice = f"; first repair {listed(to_repair)} of `pathfleet status`" if to_repair else ""
    return f"{gone}, which stays until the nodes confirm the end{advice}"


def _alert_entries(
    conditions: Iterable[Condition], record: Record, routes: Mapping[str, Route]
) -> Iterator[AlertEntry]:
    """Yield an entry for each current problem, and then for each announced alert whose problem is gone."""
    absent = dict(record.alerts)
    if record.alerts:  # problems for which the record has no room are listed as their combined alert
        conditions = fitted([*conditions], record.alerts)
    for condition in conditions:
        state: AlertState = "muted" if condition.muted else "waiting"
        entry = AlertEntry(
            id=condition.id,
            state=state,
            severity=condition.severity,
            title=condition.title,
            effect=condition.effect,
            remedy=condition.remedy,
            since=condition.since,
            nodes=condition.nodes,
        )
        if alert := absent.pop(condition.id, None):
            entry = replace(entry, since=alert.since, to=alert.to)
            if alert.is_announced and not condition.muted:
                entry = replace(entry, state="reported", delivery=_delivery(alert, record, routes))
        yield entry
    for name, alert in absent.items():
        if alert.is_announced and not alert.part_of:
            yield AlertEntry(
                name, "ending", alert.severity, alert.title, since=alert.since, nodes=alert.nodes, to=alert.to
            )


def _delivery(alert: Alert, record: Record, routes: Mapping[str, Route]) -> AlertDelivery:
    """Return how far the messages of an alert have come. It counts as sent only if all its routes have them."""
    addressed = routes.keys() & alert.to
    if not addressed:
        return "no-target"
    keys = {item.key for item in alert.items}
    for message in record.messages:
        is_its_message = message.id == alert.message or any(item.key in keys for item in message.alerts)
        if is_its_message and overlap(addressed, message.to):
            return "unconfirmed"
    if any(record.routes.get(name, RouteState()).lost for name in addressed):
        return "unconfirmed"  # the record does not say which message was lost
    if all(routes[name].target == PROXMOX for name in addressed):
        return "handed-over"
    return "sent"


def _route_entry(name: str, route: Route, record: Record) -> RouteEntry:
    """Return a route as the API shows it: without its secrets, and with its last results."""
    state = record.routes.get(name, RouteState())
    return RouteEntry(
        name=name,
        target=route.target,
        only_errors=route.only_errors,
        accepted=state.accepted,
        failing=min((refusal.since for refusal in state.refused.values()), default=state.failing),
        error=state.error,
        waiting=sum(name in message.to for message in record.messages),
        lost=state.lost,
        remind_hours=route.remind_hours,
    )
