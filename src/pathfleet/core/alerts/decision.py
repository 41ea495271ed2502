"""Decide which messages are due, from the current problems and the record of what was announced."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final

from msgspec.structs import replace

from pathfleet.core.alerts import clock_steps, deadline, ends, news, rows
from pathfleet.core.alerts.overflow import fitted
from pathfleet.core.alerts.record import Alert, Failover, Message, Record
from pathfleet.core.alerts.situation import Now
from pathfleet.core.alerts.text import wording
from pathfleet.core.fabric.model.ids import CauseId, Mode, mode_of

_SHARED_KINDS: Final = ("controller", "array-port", "switch", "switch-link", "fabric")
#: The summary waits this long after the first failover, because that of the other controller tends to follow.
_GATHER_SECONDS: Final = 3600
_DAY_SECONDS: Final = 86_400
_FAILOVERS_KEPT: Final = 50


def follow(record: Record, now: Now) -> Record:
    """Return the next record: each alert in its next state, and with the messages that are due now."""
    record, now = clock_steps.on_this_clock(record, now)
    alerts = record.alerts
    paged = deadline.Paged(alerts, now.time)
    now = replace(now, conditions=fitted(deadline.scheduled(now.conditions, paged), alerts))

    alerts = rows.observed(alerts, now)
    alerts, updates = news.with_better_causes(alerts, paged, now)
    # ends come before beginnings, because a row that outlasts a wider one is news
    before_ends = alerts
    alerts, endings = ends.ended(alerts, now)
    alerts, beginnings = news.announced(alerts, before_ends, now)
    # only an announced row can include others
    alerts = rows.with_included_rows(alerts, now)
    reminders = news.reminders(alerts, record.reminded, now)

    following = replace(
        record,
        alerts=alerts,
        messages=(*record.messages, *updates, *_in_sending_order(beginnings, endings), *reminders.values()),
        reminded=record.reminded | dict.fromkeys(reminders, now.time),
    )
    return _with_failovers(record.alerts, following, now)


def _in_sending_order(beginnings: Sequence[Message], endings: Sequence[Message]) -> list[Message]:
    """Return errors first, because they are urgent. Warnings follow the ends, or the last word would be "Resolved"."""
    errors = [message for message in beginnings if message.severity == "error"]
    warnings = [message for message in beginnings if message.severity != "error"]
    return [*errors, *endings, *warnings]


def _with_failovers(before: Mapping[str, Alert], record: Record, now: Now) -> Record:
    """Return the record with the short failovers that have just ended, or with the notice about all once it is due.

    A failover is a failure of a shared part that was too short for an alert, such as the restart of a controller.
    `before` has the alerts of the previous step, which still include the row of such a part.
    """
    current = {condition.id for condition in now.conditions}
    failovers = list(record.failovers)
    for name, alert in before.items():
        is_shared_part = alert.kind in _SHARED_KINDS and mode_of(name) is Mode.DOWN
        if not is_shared_part or alert.is_announced:
            continue
        if name not in current and now.superseded_by(name) is None:  # the part is back
            failovers.append(Failover(part=name, name=alert.down or alert.title, start=alert.since, end=now.time))
    # a flapping part has an alert of its own
    flapping = {cause.subject for cause in map(CauseId.parse, current) if cause.mode is Mode.UNSTEADY}
    failovers = [failover for failover in failovers if failover.part not in flapping][:_FAILOVERS_KEPT]
    if not failovers or not _is_summary_due(failovers[0], record.summarized, now.time):
        return replace(record, failovers=tuple(failovers))
    routes = tuple(name for name, route in now.routes.items() if not route.only_errors)
    summaries = [wording.summary(failovers, routes, now)] if routes else []
    return replace(record, messages=(*record.messages, *summaries), failovers=(), summarized=now.time)


def _is_summary_due(first: Failover, summarized: int, now: int) -> bool:
    """Return whether the first failover is an hour old, and the last summary a day."""
    # a clock that was set back must not hold the summary for longer
    return abs(now - first.end) >= _GATHER_SECONDS and abs(now - summarized) >= _DAY_SECONDS
