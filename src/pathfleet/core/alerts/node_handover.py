"""Keep a node and the cluster from paging twice for one outage.

Before a node sends its `own` alert, it looks whether the record of the cluster has announced the same impact.
Afterwards it hands the alert over to that record, where the problem that the cluster has found continues it.
"""

from __future__ import annotations

from collections.abc import Sequence

from msgspec.structs import replace

from pathfleet.core.alerts.conditions import Condition, overlap
from pathfleet.core.alerts.deadline import packed
from pathfleet.core.alerts.node_impact import FAILED_IO_PREFIX, PATHS_PREFIX, own_id, sorted_union, users_of
from pathfleet.core.alerts.record import LUNS_KEPT, Alert, Item, Record
from pathfleet.core.alerts.state import CLOSING, State, is_part_of_inactive_alert, state_of
from pathfleet.core.doctor.problems.outputs import IO_FAILED
from pathfleet.core.report.examination import split as split_marks


def waiting_routes(cluster_record: Record, own: Condition) -> set[str]:
    """Return the routes that have not accepted the cluster's message about a node's impact."""
    beginnings = (message for message in cluster_record.messages if message.event == "begin")
    about_it = (message for message in beginnings if any(_is_about(item, own) for item in message.alerts))
    return {route for message in about_it for route in message.to}


def announcements(cluster_record: Record, own: Condition) -> list[Alert]:
    """Return the cluster's errors that have announced a node's impact, which then needs no message from the node.

    The list is empty if they lack a part of that impact.
    """
    alerts = []
    for alert in cluster_record.alerts.values():
        if not alert.is_announced or alert.severity != "error":
            continue
        if state_of(alert) in CLOSING or is_part_of_inactive_alert(alert, cluster_record.alerts):
            continue  # an alert that is about to end, or part of a muted one, covers no further outage
        if own.kind == IO_FAILED and alert.muted and not set(alert.marks).issuperset(own.marks):
            continue  # an acknowledged alert covers no later failure
        if any(_is_about(item, own) for item in alert.items):
            alerts.append(alert)
    return alerts if _have_whole_impact(alerts, own) else []


def _have_whole_impact(alerts: Sequence[Alert], own: Condition) -> bool:
    """Return whether some alerts together have announced all of a node's impact.

    This compares the most exact detail that both sides have: their users, or else their failures or guests (`marks`),
    or else their LUNs.
    """
    if users_of(own) and all(alert.impact for alert in alerts):  # a large record has no `impact`
        return users_of(own).issubset(sorted_union(split_marks(alert.impact) for alert in alerts))
    if own.marks:
        return set(own.marks).issubset(sorted_union(alert.marks for alert in alerts))
    luns = sorted_union(alert.items[0].luns for alert in alerts)
    return len(luns) >= LUNS_KEPT or set(own.luns).issubset(luns)  # a list that was cut may have had them all


def is_in_cluster_record(cluster_record: Record, own: Condition) -> bool:
    """Return whether the cluster has a node's own alert with all its users.

    An ending row counts too. The cluster has no problem with this id, so the row looks over until `adopted` runs.
    """
    alert = cluster_record.alerts.get(own.id)
    return alert is not None and users_of(own).issubset(split_marks(alert.impact))


def informed_routes(cluster_record: Record, own: Condition) -> set[str]:
    """Return the routes that have the cluster's announcements of a node's impact."""
    addressed = {name for alert in announcements(cluster_record, own) for name in alert.to}
    return addressed - waiting_routes(cluster_record, own)


def failing_routes(cluster_record: Record) -> set[str]:
    """Return the routes that refused their last message."""
    return {name for name, state in cluster_record.routes.items() if state.failing}


def _is_about(item: Item, own: Condition) -> bool:
    """Return whether an alert of the cluster reports the same kind of impact on the same node as `own`."""
    (node,) = own.nodes
    # a large record has no nodes in its items
    return own_id(item, node) == own.id and (node in item.nodes or not item.nodes)


def handed_over(cluster_record: Record, own: Record) -> Record:
    """Return the cluster's record with the open alerts and waiting messages of a node. A repetition adds nothing."""
    known = {message.id for message in cluster_record.messages}
    new_messages = (message for message in own.messages if message.id not in known)
    return replace(
        cluster_record, alerts=cluster_record.alerts | own.alerts, messages=(*cluster_record.messages, *new_messages)
    )


def adopted(cluster_record: Record, conditions: Sequence[Condition]) -> Record:
    """Return the record in which problems of the cluster continue the alerts that nodes have sent about them.

    So a lasting outage pages no second time, and its end closes their incidents. Other alerts of nodes just end.
    """
    alerts = dict(cluster_record.alerts)
    for name, own in cluster_record.alerts.items():
        if not name.startswith((PATHS_PREFIX, FAILED_IO_PREFIX)) or own.part_of:
            continue
        candidates = [condition for condition in conditions if _can_continue(condition, name, own)]
        successor = next((condition for condition in candidates if condition.is_settled_or_overdue), None)
        if successor and not _lacks_latest_failure(successor, own, alerts.get(successor.id)):
            del alerts[name]
            alerts |= _continued(name, own, successor, alerts.get(successor.id))
        elif candidates:  # the outage goes on, so the node's alert stays open until one of them can take it over
            alerts[name] = replace(own, absent_since=None)
    return replace(cluster_record, alerts=alerts)


def _can_continue(condition: Condition, name: str, own: Alert) -> bool:
    """Return whether a problem of the cluster has the same kind of impact, node and LUNs as a node's own alert."""
    node = name.partition(":")[2]
    if own_id(condition, node) != name or node not in condition.nodes:
        return False
    luns = {wwid for item in own.items for wwid in item.luns}  # a large record has none
    return not luns or not condition.luns or overlap(luns, condition.luns)


def _lacks_latest_failure(successor: Condition, own: Alert, alert: Alert | None) -> bool:
    """Return whether the cluster's acknowledged alert lacks the failed I/O for which a node has just paged.

    The report with that failure has not arrived yet. Until it does, the muted `successor` must not take over the
    node's alert, or the new failure would count as acknowledged.
    """
    if successor.kind != IO_FAILED or not successor.muted or alert is None or not alert.muted:
        return False
    acknowledged = set(alert.marks)
    return acknowledged.issuperset(successor.marks) and not acknowledged.issuperset(own.marks)


def _continued(name: str, own: Alert, successor: Condition, alert: Alert | None) -> dict[str, Alert]:
    """Return by id the rows that result when a problem of the cluster, the `successor`, takes over a node's alert.

    `alert` is the row that the problem has so far. If both were announced under different keys, the row of the node
    stays as a part, so that its incident gets an end too.
    """
    if alert is None or not alert.is_announced:  # the node's message becomes the announcement of the problem
        items = tuple(replace(item, id=successor.id, kind=successor.kind, cause=successor.cause) for item in own.items)
        row = replace(
            own, kind=successor.kind, title=successor.title, down=successor.down, items=items, absent_since=None
        )
        return {successor.id: row}
    if alert.severity != "error" or state_of(alert) is not State.OPEN:
        alert = _reopened(alert, own, successor)
    # both have announced it, so all that either has named counts as announced
    joined = replace(
        alert,
        nodes=sorted_union((alert.nodes, own.nodes)),
        marks=sorted_union((alert.marks, own.marks)),
        marks_sent_at=alert.marks_sent_at and max(alert.marks_sent_at, own.marks_sent_at or 0),
        impact=alert.impact
        and packed({*split_marks(alert.impact), *split_marks(own.impact)}),  # an unknown one stays unknown
        to=sorted_union((alert.to, own.to)),
    )
    has_same_incident = {item.key for item in own.items} <= {item.key for item in alert.items}
    if has_same_incident:
        return {successor.id: joined}
    return {successor.id: joined, name: replace(own, part_of=successor.id)}


def _reopened(alert: Alert, own: Alert, successor: Condition) -> Alert:
    """Return a muted, milder or ending alert of the cluster as an open error, because a node has paged for it.

    Only the impact in that page counts as announced.
    """

    def as_error(item: Item) -> Item:
        return replace(item, severity="error", title=successor.title) if item.id == successor.id else item

    return replace(
        alert,
        title=successor.title,
        severity="error",
        since=own.since if successor.kind == IO_FAILED else alert.since,
        items=tuple(map(as_error, alert.items)),
        impact=own.impact,
        marks_sent_at=own.marks_sent_at or alert.marks_sent_at,
        muted=None,
        milder_since=None,
        absent_since=None,
    )
