"""The messages about current problems: their announcement, a better cause, and reminders."""

from __future__ import annotations

import hashlib
from collections.abc import Mapping
from typing import Final

from msgspec.structs import replace

from pathfleet.core.alerts import deadline, failed_io_timing, grouping, interruptions, record
from pathfleet.core.alerts.conditions import Condition
from pathfleet.core.alerts.record import LUNS_KEPT, Alert, Item, Message
from pathfleet.core.alerts.rows import Rows, superseding_ids, titled, visible
from pathfleet.core.alerts.situation import LOCAL, Now, item_of
from pathfleet.core.alerts.state import State, in_state, state_of
from pathfleet.core.alerts.text import wording
from pathfleet.core.doctor.problems.outputs import IO_FAILED, LAST_REPORT_FAILED
from pathfleet.core.fabric.model.ids import CauseId, Mode
from pathfleet.core.report.examination import split as split_marks

#: Nodes find local problems one after the other. Further ones are announced at most this often.
_SPREAD_SECONDS: Final = 60
#: Another cause that appears later than this after the message is another failure.
_DIAGNOSED_SECONDS: Final = 120
#: Even a settled cause can change this long after its start, such as when other nodes turn out to be silent.
_YOUNG_SECONDS: Final = 60


def with_better_causes(rows: Rows, paged: deadline.Paged, now: Now) -> tuple[Rows, list[Message]]:
    """Let the true cause of an outage continue the alert that has paged with a wrong one, so that it pages once.

    Return the rows, and the updates that name the new causes. Routes that get only errors get no update.
    A better cause that has further users pages again instead.
    """
    # the recent pages whose cause is no longer found
    outdated = outdated_errors(rows, {condition.id: condition for condition in now.conditions}, now.time)
    if not outdated:
        return rows, []
    after = dict(rows)
    update_routes = [route for route in now.routes if route not in grouping.pagers(now.routes)]
    routes_by_row = {}
    for name, condition in _sendable(now).items():
        replaced_ids = explained_by(condition, outdated, is_covered=paged.covers(condition))
        if rows[name].is_announced or not replaced_ids:
            continue
        after = _taken_over(after, name, replaced_ids, now)
        if _needs_page(condition, paged):
            after[name] = after[name].with_unsent_users(now.time)  # `announced` sends that page
            continue
        row = _as_sent(after[name], condition, after, now).named_in_update()
        after[name] = replace(row, to=grouping.joined(row.to, update_routes))
        routes_by_row[name] = update_routes
    batches = grouping.batches(routes_by_row, after, now.routes)
    return after, [wording.update(batch.rows, batch.to, now) for batch in batches]


def _sendable(now: Now) -> dict[str, Condition]:
    """Return by id the problems that have settled, and are not muted."""
    return {condition.id: condition for condition in now.conditions if condition.settled and not condition.muted}


def _taken_over(rows: Rows, name: str, replaced_ids: list[str], now: Now) -> Rows:
    """Return the rows after the better cause `name` has replaced some wrong causes of the same outage.

    It continues the row of the first, and so keeps its key and its incident. The others become its parts.
    """
    remaining = [former for former in replaced_ids if former in rows]
    if not remaining:  # another better cause has taken them over
        return rows
    first, *others = remaining
    after = dict(rows)
    # `revised_at` gives its next message an id of its own
    continued = replace(after.pop(first), kind=rows[name].kind, revised_at=now.time, part_of=None)
    after[name] = in_state(continued, State.OPEN, now.time)
    for other, row in after.items():
        if other in others or row.part_of == first:
            after[other] = replace(row, part_of=name)
    return after


def _needs_page(condition: Condition, paged: deadline.Paged) -> bool:
    """Return whether a better cause is overdue, or has users that no open error has announced."""
    users = condition.impact.users if condition.impact else frozenset()
    return condition.is_overdue or bool(users & paged.lacks(condition))


def announced(rows: Rows, before_ends: Rows, now: Now) -> tuple[Rows, list[Message]]:
    """Announce the problems that have lasted long enough, or that are worse than their last message says.

    Return the rows as sent, and the messages.
    No new alert gets a key of the rows `before_ends`, because an end that is sent after it would close its incident.
    """
    conditions = _sendable(now)
    routes_by_row = _routes_with_news(conditions, rows, now)
    if not routes_by_row:
        return rows, []
    after = rows | {name: _as_sent(rows[name], conditions[name], before_ends, now) for name in routes_by_row}
    # a message also names the earlier alerts that its wider problems now include
    newly_hidden = {name: wider for name, wider in superseding_ids(rows, now).items() if not rows[name].part_of}
    messages = []
    for batch in grouping.batches(routes_by_row, after, now.routes):
        included = [rows[name] for name, wider in newly_hidden.items() if wider in batch.rows]
        messages.append(wording.beginning(batch.rows, batch.to, now, included))
    # by row, the first message that has it
    message_ids = {item.id: message.id for message in reversed(messages) for item in message.alerts}
    for name, routes in routes_by_row.items():
        message_id = message_ids.get(name) or record.message_id("begin", name)  # it may have no route
        after[name] = _after_message(after[name], message_id, routes)
    return after, messages


def _after_message(row: Alert, message_id: str, routes: tuple[str, ...]) -> Alert:
    """Return a row after a message has announced it to some routes, so that it is not due again.

    It is then neither muted nor part of another. It keeps the id of its first message, which is its mail thread.
    """
    is_first = row.message is None or row.is_named_only_in_update
    return replace(
        row,
        message=message_id if is_first else row.message,
        to=grouping.joined(row.to, routes),
        muted=None,
        outlasted=None,
        part_of=None,
    )


def _routes_with_news(conditions: Mapping[str, Condition], rows: Rows, now: Now) -> dict[str, tuple[str, ...]]:
    """Return the routes of each row whose message is due."""
    due_times = {}
    paged = deadline.Paged(rows, now.time)
    for name, condition in conditions.items():
        row = rows[name]
        if _repeats_last_report(condition, now) and not row.is_announced and paged.covers(condition):
            continue  # that outage has paged; this pages only if it outlasts that alert
        has_news = _is_news(condition, row, now.time) or _needs_first_delivery(condition, row, now)
        if has_news and not _is_announced_as_down(name, rows, now):
            due_times[name] = _due_at(condition, row, now.time)
    return {
        name: grouping.routes_for(conditions[name], now.routes) for name in grouping.due(due_times, rows, now.time)
    }


def _repeats_last_report(condition: Condition, now: Now) -> bool:
    """Return whether a problem only repeats the outage in a node's last report. A failed multipathd is news."""
    return condition.kind == LAST_REPORT_FAILED and now.without_daemon.isdisjoint(condition.nodes)


def _needs_first_delivery(condition: Condition, row: Alert, now: Now) -> bool:
    """Return whether an open alert needs a message because a route is new, and no current route has got it."""
    if row.is_named_only_in_update or state_of(row) is not State.OPEN:
        return False
    return now.routes.keys().isdisjoint(row.to) and bool(grouping.routes_for(condition, now.routes))


def _is_news(condition: Condition, row: Alert, now: int) -> bool:
    """Return whether a problem needs a message: its first, one after a mute, or one because it has become worse."""
    if state_of(row) in (State.WAITING, State.MUTED):
        return True
    is_worse = condition.severity == "error" and row.severity != "error"
    has_further_users = bool(row.unsent_since) or condition.is_overdue
    # the wider alert that included it has ended, so the admin could take it for over
    has_outlasted_wider = bool(row.outlasted) and condition.severity == row.severity
    if is_worse or has_further_users or has_outlasted_wider:
        return True
    return _has_spread(condition, row) and now - (row.revised_at or row.since) >= _SPREAD_SECONDS


def _has_spread(condition: Condition, row: Alert) -> bool:
    """Return whether further nodes have found an announced error of their own. Each needs its own repair."""
    is_local_error = condition.severity == "error" and condition.kind in LOCAL
    return row.is_announced and is_local_error and not set(row.nodes).issuperset(condition.nodes)


def _is_announced_as_down(name: str, rows: Rows, now: Now) -> bool:
    """Return whether a flapping part has an alert that calls it down. A message about flapping would contradict it."""
    cause = CauseId.parse(name)
    if cause.mode is not Mode.UNSTEADY:
        return False
    failure = now.superseded_by(cause.subject)  # `subject` is the id that the same part has while it is down
    return failure != name and failure in rows and rows[failure].is_announced


def _due_at(condition: Condition, row: Alert, now: int) -> int:
    """Return when the message about a problem is due. An overdue outage ignores all delays."""
    if condition.is_overdue:
        return now
    if row.since > now and condition.since:  # it was written by a clock that is a little ahead
        row = replace(row, since=condition.since)
    return max(failed_io_timing.due_at(condition, row), condition.not_before)


def _as_sent(row: Alert, condition: Condition, rows: Rows, now: Now) -> Alert:
    """Return a row that stores what its next message says of its problem, so that only later changes are news."""
    item = _next_item(row, condition, rows, now)
    other_lun = condition.other_lun or row.other_lun  # the end names it, although it may no longer be known
    is_repeated = row.is_announced and condition.is_overdue
    # a receiver can drop a message whose id it knows, and `revised_at` is a part of that id
    needs_new_message_id = is_repeated or _has_spread(condition, row)
    # a page without a certain cause is `provisional`, which gives a better cause more time to take it over
    lacks_cause = condition.is_provisional or (condition.is_overdue and not condition.cause)
    return replace(
        titled(row, condition),
        nodes=condition.nodes,
        items=(item,),
        expected=now.expected(item),
        impact=deadline.announced_impact(row, condition),
        interruption=interruptions.interruption_of(condition, row, now),
        revised_at=now.time if needs_new_message_id else row.revised_at,
        other_lun=other_lun,
        marks=condition.marks,
        marks_sent_at=now.time if condition.marks else None,
        unsent_since=None,
        provisional=now.time if lacks_cause else None,
    )


def _next_item(row: Alert, condition: Condition, rows: Rows, now: Now) -> Item:
    """Return the entry of a problem in its next message. It keeps the key of its first message."""
    before = item_of(condition.id, row, now)
    return Item(
        key=before.key if row.items else unused_key(before, rows),
        id=condition.id,
        kind=condition.kind,
        severity=condition.severity,
        title=condition.title,
        nodes=condition.nodes,
        luns=condition.luns[:LUNS_KEPT],
        cause=condition.cause,
    )


def reminders(rows: Rows, reminded: Mapping[str, int], now: Now) -> dict[str, Message]:
    """Return by route the reminder of open alerts that is due now. `reminded` has when each route got its last."""
    messages = {}
    for name, route in now.routes.items():
        if not route.remind_hours:
            continue
        lasting = {key: row for key, row in visible(rows, now.conditions).items() if _needs_reminder(row, name)}
        first_start = min((row.since for row in lasting.values()), default=now.time)
        interval_start = max(reminded.get(name, 0), first_start)
        if now.time - interval_start >= route.remind_hours * 3600:
            messages[name] = wording.reminder(grouping.worst_first(lasting), (name,), now)
    return messages


def _needs_reminder(row: Alert, route: str) -> bool:
    return route in row.to and state_of(row) in (State.OPEN, State.EASING) and row.kind != IO_FAILED


def outdated_errors(alerts: Mapping[str, Alert], present: Mapping[str, Condition], now: int) -> dict[str, Alert]:
    """Return the recent outages whose cause is no longer found. A better cause may take their alerts over."""
    return {name: alert for name, alert in alerts.items() if name not in present and _may_change(alert, now)}


def _may_change(alert: Alert, now: int) -> bool:
    """Return whether an outage is recent enough for another cause to count as a better diagnosis of it."""
    if not alert.impact or alert.severity != "error" or alert.muted:
        return False
    if alert.provisional:  # the time of a page that was sent before its cause had settled
        return now - alert.provisional <= _DIAGNOSED_SECONDS
    return now - alert.since <= _YOUNG_SECONDS


def explained_by(condition: Condition, errors: Mapping[str, Alert], *, is_covered: bool) -> list[str]:
    """Return the ids of those `errors` for which a condition is a better cause, because it has their whole outage.

    `is_covered`: open errors have paged for all of the condition. If not, it is a larger failure, and replaces only
    errors whose cause had not settled. A smaller outage replaces none, because it is what a repair has left.
    """
    if condition.impact is None or condition.cause is None:
        return []
    marks = condition.impact.marks
    candidates = (name for name, alert in errors.items() if alert.provisional or is_covered)
    return [name for name in candidates if marks.issuperset(split_marks(errors[name].impact))]


def unused_key(item: Item, alerts: Mapping[str, Alert]) -> str:
    """Return a key for a new alert that no other has, so that it gets an incident of its own.

    Its usual key is in use if a better cause has taken over an earlier alert with the same id.
    """
    used = {other.key for alert in alerts.values() for other in alert.items if other.id != item.id}
    key = item.key
    while key in used:
        key = hashlib.sha256(key.encode()).hexdigest()[: len(key)]
    return key
