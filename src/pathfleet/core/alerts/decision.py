"""Decide which messages are due, from the current problems and the record of what was announced."""

from __future__ import annotations

from collections.abc import Sequence

from msgspec.structs import replace

from pathfleet.core.alerts import clock_steps, deadline, ends, news, relapses, rows
from pathfleet.core.alerts.conditions import Condition
from pathfleet.core.alerts.failovers import with_failovers
from pathfleet.core.alerts.overflow import fitted
from pathfleet.core.alerts.record import Message, Record
from pathfleet.core.alerts.situation import Now
from pathfleet.core.alerts.state import OVER_SECONDS
from pathfleet.core.alerts.text.wording import message_id

__all__ = ["OVER_SECONDS", "Now", "follow", "message_id"]


def follow(record: Record, now: Now) -> Record:
    """Return the next record, with the messages that are due now."""
    record, now = clock_steps.on_this_clock(record, now)
    record, now = relapses.noted(record, now)  # a LUN that fails again cannot be left to Proxmox VE
    alerts = record.alerts
    already_paged = deadline.Paged(alerts, now.time)
    now = replace(now, conditions=_with_due_times(now.conditions, alerts, already_paged))

    alerts = rows.observed(alerts, now)
    alerts, updates = news.with_better_causes(alerts, already_paged, now)
    # ends come before beginnings, because a row that outlasts a wider one is news
    before_ends = alerts
    alerts, endings = ends.ended(alerts, now)
    alerts, beginnings = news.announced(alerts, before_ends, now)
    # only an announced row can include others
    alerts = rows.with_included_rows(alerts, now)
    reminders = news.reminders(alerts, record.reminded, now)

    following = replace(
        record,
        alerts={name: replace(row, silenced=row.muted) for name, row in alerts.items()},
        messages=(*record.messages, *updates, *_in_sending_order(beginnings, endings), *reminders.values()),
        reminded=record.reminded | dict.fromkeys(reminders, now.time),
    )
    return with_failovers(record.alerts, following, now)


def _with_due_times(
    conditions: Sequence[Condition], alerts: rows.Rows, paged: deadline.Paged
) -> tuple[Condition, ...]:
    """Return the conditions with the times at which they are due, and combined if the record has no room for all."""
    return fitted(deadline.scheduled(conditions, paged), alerts)


def _in_sending_order(beginnings: Sequence[Message], endings: Sequence[Message]) -> list[Message]:
    """Return errors first, because they are urgent. Warnings follow the ends, or the last word would be "Resolved"."""
    errors = [message for message in beginnings if message.severity == "error"]
    warnings = [message for message in beginnings if message.severity != "error"]
    return [*errors, *endings, *warnings]
