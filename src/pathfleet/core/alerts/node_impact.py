"""The alerts that a node sends about itself without the store, and how the cluster continues them.

A node has at most two: one about LUNs that it cannot use, and one about failed I/O. They have no `cause`, because
one node cannot tell its own cables from the array.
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
    """Return the conditions with one `own_id` as one that is due now."""
    first = conditions[0]
    title = first.title
    sentences = [f"{harm.text}." for harm in harm_of(conditions, examined) if harm.severity == "error"]
    if first.kind == IO_FAILED:
        title = subjects([first], examined, {}, {})[first.id]
        sentences = []
    elif worst := headline(problems_of(conditions), examined):
        title = f"{worst.text}: {worst.guests}" if worst.guests else worst.text
    impacts = [condition.impact for condition in conditions if condition.impact]
    users = frozenset(_union(impact.users for impact in impacts))
    impact = Impact(
        places=frozenset(_union(impact.places for impact in impacts)),
        users=users,
        overdue=users,
        nodes=frozenset(_union(impact.nodes for impact in impacts)),
        guests=frozenset(_union(impact.guests for impact in impacts)),
        luns=frozenset(_union(impact.luns for impact in impacts)),
        without_map=frozenset(_union(impact.without_map for impact in impacts)),
        lost={node: frozenset(_union(impact.lost.get(node, ()) for impact in impacts))},
        onset=min((impact.onset for impact in impacts if impact.onset), default=None),
    )
    alone = (_LATE if has_store else _ALONE).format(node=node)
    certain = [problem for problem in problems_of(conditions) if _is_certain(problem)]
    action = certain[0].action if certain else _UNKNOWN_ACTION.format(node=node)
    remedy = f"{alone} {_REMEDY.format(node=node)}"
    own = Condition(
        problem=only_for_alert(own_id(first, node) or first.id, "error", title, remedy, nodes=(node,), action=action),
        kind=IO_FAILED if first.kind == IO_FAILED else "luns-failed",
        luns=_union(condition.luns for condition in conditions),
        impact=impact,
        marks=_union(condition.marks for condition in conditions),
        effect=" ".join(sentences) or first.effect,
        guests=" ".join(dict.fromkeys(condition.guests for condition in conditions if condition.guests)),
        check=first.check,
    )
    if first.kind == IO_FAILED:
        return replace(own, diagnosis=first.diagnosis)
    return replace(own, beside_harm="", guest_names=_union([impact.guests]), diagnosis=_diagnosis(certain, node))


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
    errors = (alert for alert in shared.alerts.values() if alert.message and alert.severity == "error")
    lasting = (alert for alert in errors if state_of(alert) not in CLOSING and not is_dormant(alert, shared.alerts))
    alerts = [alert for alert in lasting if any(_is_about(item, own) for item in alert.items)]
    if own.kind == IO_FAILED:  # an acknowledged alert covers no later failure
        alerts = [alert for alert in alerts if not alert.muted or {*alert.marks}.issuperset(own.marks)]
    if users_of(own) and all(alert.impact for alert in alerts):
        is_complete = users_of(own).issubset(_union(split(alert.impact) for alert in alerts))
    elif own.marks:  # a large record has no `impact`
        is_complete = {*own.marks}.issubset(_union(alert.marks for alert in alerts))
    else:
        luns = _union(alert.items[0].luns for alert in alerts)
        is_complete = len(luns) >= LUNS_KEPT or {*own.luns}.issubset(luns)
    return alerts if is_complete else []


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
    of_errors = (mute for mute in mutes if mute.accepted == "error" and mute.code in _CAUSES_OF_OUTAGES)
    covering = (mute for mute in of_errors if mute.covers_outage({node: frozenset(condition.luns)}))
    on_node = (cells.luns for mute in covering for cells in mute.affected if node in cells.nodes)
    return {*_union(on_node)}.issuperset(condition.luns)


def _is_about(item: Item, own: Condition) -> bool:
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
        node = name.partition(":")[2]
        candidates = [condition for condition in conditions if own_id(condition, node) == name]
        heirs = [condition for condition in candidates if node in condition.nodes and _overlaps(condition, own)]
        settled = [
            condition for condition in heirs if condition.settled or (condition.impact and condition.impact.overdue)
        ]
        if settled and not _predates(settled[0], own, alerts.get(settled[0].id)):
            del alerts[name]
            alerts |= _continued(name, own, settled[0], alerts.get(settled[0].id))
        elif heirs:
            alerts[name] = replace(own, over=None)
    return replace(shared, alerts=alerts)


def _overlaps(condition: Condition, own: Alert) -> bool:
    luns = {wwid for item in own.items for wwid in item.luns}
    return not luns or not condition.luns or not luns.isdisjoint(condition.luns)


def _predates(heir: Condition, own: Alert, alert: Alert | None) -> bool:
    """Return whether failed I/O only looks acknowledged, because the report with the node's failure is not in yet."""
    if heir.kind != IO_FAILED or not heir.muted or alert is None or not alert.muted:
        return False
    return {*alert.marks}.issuperset(heir.marks) and not {*alert.marks}.issuperset(own.marks)


def _continued(name: str, own: Alert, heir: Condition, alert: Alert | None) -> dict[str, Alert]:
    """Return the `alert` of a problem after it has taken over the alert of a node. With two keys, both stay."""
    if alert is None or not alert.message:
        items = tuple(replace(item, id=heir.id, kind=heir.kind, cause=heir.cause) for item in own.items)
        return {heir.id: replace(own, kind=heir.kind, title=heir.title, down=heir.down, items=items, over=None)}
    if alert.severity != "error" or state_of(alert) is not State.OPEN:
        alert = _reopened(alert, own, heir)
    wider = replace(
        alert,
        nodes=_union((alert.nodes, own.nodes)),
        marks=_union((alert.marks, own.marks)),
        marked=alert.marked and max(alert.marked, own.marked or 0),
        impact=alert.impact and packed({*split(alert.impact), *split(own.impact)}),
        to=_union((alert.to, own.to)),
    )
    has_own_key = {item.key for item in own.items} <= {item.key for item in alert.items}
    if has_own_key:
        return {heir.id: wider}
    return {heir.id: wider, name: replace(own, part_of=heir.id)}


def _reopened(alert: Alert, own: Alert, heir: Condition) -> Alert:
    """Return a muted, milder or ending alert as an open error. Only the node's impact counts as announced."""

    def as_error(item: Item) -> Item:
        return replace(item, severity="error", title=heir.title) if item.id == heir.id else item

    return replace(
        alert,
        title=heir.title,
        severity="error",
        since=own.since if heir.kind == IO_FAILED else alert.since,
        items=tuple(map(as_error, alert.items)),
        impact=own.impact,
        marked=own.marked or alert.marked,
        muted=None,
        eased=None,
        over=None,
    )


def _union(groups: Iterable[Iterable[str]]) -> tuple[str, ...]:
    return tuple(sorted({name for group in groups for name in group}))
