"""Decide which messages are due, from the current problems and the record of what was announced."""

from __future__ import annotations

from msgspec.structs import replace

from pathfleet.core._alerts import ends, news, rows
from pathfleet.core._alerts.until_0_6.follow import follow as follow_as_0_6
from pathfleet.core.alerts import _deadline, relapses
from pathfleet.core.alerts._failovers import with_failovers
from pathfleet.core.alerts.now import Now
from pathfleet.core.alerts.record import Record
from pathfleet.core.alerts.room import fitted
from pathfleet.core.alerts.state import OVER_SECONDS
from pathfleet.core.alerts.wording import message_id

__all__ = ["OVER_SECONDS", "Now", "follow", "message_id"]


def follow(record: Record, now: Now) -> Record:
    """Return the next record, with the messages that are due now."""
    if now.has_older_member or now.is_mixed:
        return follow_as_0_6(record, now)
    record, now = relapses.noted(record, now)
    alerts = rows.flatten(record.alerts, now)
    paged = _deadline.Paged(alerts, now.time)
    now = replace(now, conditions=fitted(_deadline.scheduled(now.conditions, paged), alerts))

    alerts = rows.observed(alerts, now)
    alerts, updates = news.with_better_causes(alerts, paged, now)
    alerts, endings = ends.ended(alerts, now)
    alerts, beginnings = news.announced(alerts, now)
    alerts = rows.with_parts(alerts, now)
    reminders = news.reminders(alerts, record.reminded, now)

    # pages must not wait, and a warning that goes on must be the last word
    pages = [message for message in beginnings if message.severity == "error"]
    warnings = [message for message in beginnings if message.severity != "error"]
    following = replace(
        record,
        alerts=alerts,
        messages=(*record.messages, *updates, *pages, *endings, *warnings, *reminders.values()),
        reminded=record.reminded | dict.fromkeys(reminders, now.time),
    )
    return with_failovers(record.alerts, following, now)
