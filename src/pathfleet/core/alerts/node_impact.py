"""The alerts that a node sends about itself without the store, and how the cluster continues them.

A node has at most two: one about LUNs that it cannot use, and one about failed I/O. They have no `cause`, because
one node cannot tell its own cables from the array. Here, `own` is such an alert, and `shared` the cluster's record.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Final

from msgspec.structs import replace

from pathfleet.core.alerts.conditions import Condition, harm_of, makes_luns_unusable, only_for_alert, problems_of
from pathfleet.core.alerts.deadline import packed
from pathfleet.core.alerts.impact import Impact
from pathfleet.core.alerts.record import LUNS_KEPT, Alert, Item, Record
from pathfleet.core.alerts.state import CLOSING, State, is_dormant, state_of
from pathfleet.core.alerts.text.subjects import subjects
from pathfleet.core.doctor.findings import Examined
from pathfleet.core.doctor.harm import headline
from pathfleet.core.doctor.mutes import Mute
from pathfleet.core.doctor.problems.outputs import IO_FAILED, Problem
from pathfleet.core.fabric.model.ids import CauseId, Mode, mode_of
from pathfleet.core.fabric.model.parts import AT_NODE
from pathfleet.core.report.examination import split

_PATHS: Final = "own-paths:"
_FAILED_IO: Final = "own-io:"
_CAUSES_OF_OUTAGES: Final = ("part-down", "lun-not-served", "not-logged-in", "io-stalled")
_ALONE: Final = "{node} cannot alert through the cluster store, so it reports only itself. Others may be affected."
_LATE: Final = "The cluster has not sent this in time, so {node} reports only itself. Others may be affected."
_REMEDY: Final = "Run `pathfleet status` and `pathfleet store check` on {node}."
_UNKNOWN_ACTION: Final = "check the array, then the connections of {node} to it"
_CAUSES_NAMED: Final = 3


def paths_id(node: str) -> str:
    """Return the id of a node's own alert about LUNs without a path or with stalled I/O."""
    return _PATHS + node


def failed_io_id(node: str) -> str:
    """Return the id of a node's own alert about failed I/O."""
    return _FAILED_IO + node


def own_id(problem: Condition | Item, node: str) -> str | None:
    """Return the id under which a node reports a problem itself, None if that is no impact."""
    if problem.severity != "error":
        return None
    if problem.kind == IO_FAILED:
        return failed_io_id(node)
    if makes_luns_unusable(problem):
        return paths_id(node)
    return None


def users_of(condition: Condition) -> frozenset[str]:
    """Return the marks of the guests, mounts and pools that a condition affects."""
    return condition.impact.users if condition.impact else frozenset()


def waiting_seconds(condition: Condition) -> int:
    """Return how long a condition must last. Users without a path and failed I/O do not wait for a diagnosis."""
    if mode_of(condition.id) is Mode.STALLED:
        return condition.delay
    return 0 if users_of(condition) else condition.delay


def joined(conditions: Sequence[Condition], node: str, examined: Examined, *, has_store: bool = False) -> Condition:
    """Return the node's own alert for its conditions with one `own_id`, as a condition that is due now."""
    first = conditions[0]
    title = _title(conditions, examined)
    why_alone = _LATE if has_store else _ALONE
    remedy = f"{why_alone} {_REMEDY}".format(node=node)
    certain = list(filter(_is_certain, problems_of(conditions)))
    action = certain[0].action if certain else _UNKNOWN_ACTION.format(node=node)
    impact = _joined_impact(conditions, node)
    guests = dict.fromkeys(condition.guests for condition in conditions if condition.guests)
    problem = only_for_alert(own_id(first, node) or first.id, "error", title, remedy, nodes=(node,), action=action)
    own = Condition(
        problem=problem,
        kind=IO_FAILED if first.kind == IO_FAILED else "luns-failed",
        luns=_union(condition.luns for condition in conditions),
        impact=impact,
        marks=_union(condition.marks for condition in conditions),
        guests=" ".join(guests),
        check=first.check,
    )
    if first.kind == IO_FAILED:  # it blames no part of the SAN, so it keeps its own explanation
        return replace(own, effect=first.effect, diagnosis=first.diagnosis)
    effect = " ".join(f"{harm.text}." for harm in harm_of(conditions, examined) if harm.severity == "error")
    own = replace(own, effect=effect or first.effect, diagnosis=_diagnosis(certain, node))
    return replace(own, beside_harm="", guest_names=tuple(sorted(impact.guests)))


def _title(conditions: Sequence[Condition], examined: Examined) -> str:
    """Return the title of a node's own alert. It names the worst harm, because the cause is uncertain."""
    first = conditions[0]
    if first.kind == IO_FAILED:
        return subjects([first], examined, {}, {})[first.id]
    if worst := headline(problems_of(conditions), examined):
        return f"{worst.text}: {worst.guests}" if worst.guests else worst.text
    return first.title


def _joined_impact(conditions: Iterable[Condition], node: str) -> Impact:
    """Return the impacts of some conditions on a node as one. Its users are overdue, so that it is sent at once."""
    impacts = [condition.impact for condition in conditions if condition.impact]
    whole = Impact(places=frozenset(), lost={node: frozenset()})
    for impact in impacts:
        whole = Impact(
            places=whole.places | impact.places,
            users=whole.users | impact.users,
            nodes=whole.nodes | impact.nodes,
            guests=whole.guests | impact.guests,
            luns=whole.luns | impact.luns,
            without_map=whole.without_map | impact.without_map,
            lost={node: whole.lost[node].union(impact.lost.get(node, ()))},
        )
    onset = min((impact.onset for impact in impacts if impact.onset), default=None)
    return replace(whole, overdue=whole.users, onset=onset)


def _is_certain(problem: Problem) -> bool:
    """Return whether one node can know that a problem is true, without the reports of the others."""
    if problem.cause is None:  # it blames no part, and only states what the node has found
        return True
    is_own_link = CauseId.parse(problem.cause).kind in AT_NODE
    has_reason_in_log = bool(problem.events)
    return is_own_link or has_reason_in_log


def _diagnosis(certain: Sequence[Problem], node: str) -> str:
    if not certain:
        return f"The cause is unknown, because {node} alone cannot tell its own connections from the array"
    return f"Cause, as far as {node} can tell: {'; '.join(problem.title for problem in certain[:_CAUSES_NAMED])}"


def waiting_routes(shared: Record, own: Condition) -> set[str]:
    """Return the routes that have not accepted the cluster's message about a node's impact."""
    beginnings = (message for message in shared.messages if message.event == "begin")
    about_it = (message for message in beginnings if any(_is_about(item, own) for item in message.alerts))
    return {route for message in about_it for route in message.to}


def announcements(shared: Record, own: Condition) -> list[Alert]:
    """Return the cluster's announced errors about a node's impact, or none if they lack a part of it."""
    alerts = []
    for alert in shared.alerts.values():
        if not alert.message or alert.severity != "error":
            continue
        if state_of(alert) in CLOSING or is_dormant(alert, shared.alerts):
            continue  # an alert that is about to end, or part of a muted one, covers no further outage
        if own.kind == IO_FAILED and alert.muted and not set(alert.marks).issuperset(own.marks):
            continue  # an acknowledged alert covers no later failure
        if any(_is_about(item, own) for item in alert.items):
            alerts.append(alert)
    return alerts if _have_whole_impact(alerts, own) else []


def _have_whole_impact(alerts: Sequence[Alert], own: Condition) -> bool:
    """Return whether some alerts together have all of a node's impact: its users, or else its marks, or its LUNs."""
    if users_of(own) and all(alert.impact for alert in alerts):  # a large record has no `impact`
        return users_of(own).issubset(_union(split(alert.impact) for alert in alerts))
    if own.marks:
        return set(own.marks).issubset(_union(alert.marks for alert in alerts))
    luns = _union(alert.items[0].luns for alert in alerts)
    return len(luns) >= LUNS_KEPT or set(own.luns).issubset(luns)  # a list that was cut may have had them all


def is_in_cluster_record(shared: Record, own: Condition) -> bool:
    """Return whether the cluster has a node's own alert with all its users.

    An ending row counts too. The cluster has no problem with this id, so the row looks over until `adopted` runs.
    """
    alert = shared.alerts.get(own.id)
    return alert is not None and users_of(own).issubset(split(alert.impact))


def informed_routes(shared: Record, own: Condition) -> set[str]:
    """Return the routes that have the cluster's announcements of a node's impact."""
    addressed = {name for alert in announcements(shared, own) for name in alert.to}
    return addressed - waiting_routes(shared, own)


def failing_routes(shared: Record) -> set[str]:
    """Return the routes that refused their last message."""
    return {name for name, state in shared.routes.items() if state.failing}


def is_silenced(condition: Condition, node: str, mutes: Iterable[Mute]) -> bool:
    """Return whether an admin has muted an impact. The cluster may have had another cause for the same LUNs."""
    if condition.muted or condition.kind == IO_FAILED or not condition.luns:
        return condition.muted
    muted_luns = set[str]()
    for mute in mutes:
        accepts_outage = mute.accepted == "error" and mute.code in _CAUSES_OF_OUTAGES
        if accepts_outage and mute.covers_outage({node: frozenset(condition.luns)}):
            muted_luns.update(*(cells.luns for cells in mute.affected if node in cells.nodes))
    return muted_luns.issuperset(condition.luns)


def _is_about(item: Item, own: Condition) -> bool:
    """Return whether an alert of the cluster reports the same kind of impact on the same node as `own`."""
    (node,) = own.nodes
    # a large record has no nodes in its items
    return own_id(item, node) == own.id and (node in item.nodes or not item.nodes)


def handed_over(shared: Record, own: Record) -> Record:
    """Return the cluster's record with the open alerts and waiting messages of a node. A repetition adds nothing."""
    known = {message.id for message in shared.messages}
    new_messages = (message for message in own.messages if message.id not in known)
    return replace(shared, alerts=shared.alerts | own.alerts, messages=(*shared.messages, *new_messages))


def adopted(shared: Record, conditions: Sequence[Condition]) -> Record:
    """Return the record in which the alerts of single nodes count as the announcements of the cluster's problems.

    So a lasting outage pages no second time, and its end closes their incidents. Other alerts of nodes just end.
    """
    alerts = dict(shared.alerts)
    for name, own in shared.alerts.items():
        if not name.startswith((_PATHS, _FAILED_IO)) or own.part_of:
            continue
        candidates = [condition for condition in conditions if _can_continue(condition, name, own)]
        successor = next((condition for condition in candidates if condition.is_settled_or_overdue), None)
        if successor and not _lacks_latest_failure(successor, own, alerts.get(successor.id)):
            del alerts[name]
            alerts |= _continued(name, own, successor, alerts.get(successor.id))
        elif candidates:  # the outage goes on, so the node's alert stays open until one of them can take it over
            alerts[name] = replace(own, over=None)
    return replace(shared, alerts=alerts)


def _can_continue(condition: Condition, name: str, own: Alert) -> bool:
    """Return whether a problem of the cluster has the same kind of impact, node and LUNs as a node's own alert."""
    node = name.partition(":")[2]
    if own_id(condition, node) != name or node not in condition.nodes:
        return False
    luns = {wwid for item in own.items for wwid in item.luns}  # a large record has none
    return not luns or not condition.luns or not luns.isdisjoint(condition.luns)


def _lacks_latest_failure(successor: Condition, own: Alert, alert: Alert | None) -> bool:
    """Return whether failed I/O only looks acknowledged, because the report with the node's failure is not in yet."""
    if successor.kind != IO_FAILED or not successor.muted or alert is None or not alert.muted:
        return False
    return {*alert.marks}.issuperset(successor.marks) and not {*alert.marks}.issuperset(own.marks)


def _continued(name: str, own: Alert, successor: Condition, alert: Alert | None) -> dict[str, Alert]:
    """Return by id the rows that result when a problem of the cluster takes over a node's `own` alert.

    `alert` is the row that the problem has so far. The row of the node stays as its part if it has another key.
    """
    if alert is None or not alert.message:  # the node's message becomes the announcement of the problem
        items = tuple(replace(item, id=successor.id, kind=successor.kind, cause=successor.cause) for item in own.items)
        row = replace(own, kind=successor.kind, title=successor.title, down=successor.down, items=items, over=None)
        return {successor.id: row}
    if alert.severity != "error" or state_of(alert) is not State.OPEN:
        alert = _reopened(alert, own, successor)
    wider = replace(
        alert,
        nodes=_union((alert.nodes, own.nodes)),
        marks=_union((alert.marks, own.marks)),
        marked=alert.marked and max(alert.marked, own.marked or 0),
        impact=alert.impact and packed({*split(alert.impact), *split(own.impact)}),  # an unknown one stays unknown
        to=_union((alert.to, own.to)),
    )
    has_same_incident = {item.key for item in own.items} <= {item.key for item in alert.items}
    if has_same_incident:
        return {successor.id: wider}
    return {successor.id: wider, name: replace(own, part_of=successor.id)}


def _reopened(alert: Alert, own: Alert, successor: Condition) -> Alert:
    """Return a muted, milder or ending alert as an open error. Only the node's impact counts as announced."""

    def as_error(item: Item) -> Item:
        return replace(item, severity="error", title=successor.title) if item.id == successor.id else item

    return replace(
        alert,
        title=successor.title,
        severity="error",
        since=own.since if successor.kind == IO_FAILED else alert.since,
        items=tuple(map(as_error, alert.items)),
        impact=own.impact,
        marked=own.marked or alert.marked,
        muted=None,
        eased=None,
        over=None,
    )


def _union(groups: Iterable[Iterable[str]]) -> tuple[str, ...]:
    return tuple(sorted({name for group in groups for name in group}))
