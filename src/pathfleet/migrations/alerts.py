"""Bring a record of alerts from an earlier release into its current form. This serves the nodes' own records too."""

from __future__ import annotations

import re
from collections.abc import Collection, Mapping
from typing import Final

from msgspec.structs import replace

from pathfleet.core.alerts.record import Alert, Item, Message, Record, message_id
from pathfleet.core.alerts.state import NO_IMPACT
from pathfleet.core.alerts.text.length import Outline
from pathfleet.core.fabric.model.ids import Mode, mode_of

#: The `message` of a row that was sent to no route. It only kept nodes with 0.3 or 0.4 from sending that alert.
_STAND_IN: Final = message_id("stand-in")
#: Release 0.5 ends the alerts of these kinds. Beside it, later releases held them open with an end in the future.
_HELD_KINDS: Final = (
    *("all-paths-size-zero", "change-incomplete", "guest-group-active", "io-unclear", "iscsid-not-running"),
    *("journal-unread", "last-report-failed", "luns-read-only-in-use", "paths-failed-often", "pool-nearly-full"),
    "sessions-dropping",
)
#: A time that is less far ahead is no hold. It can be from another node's clock.
_SKEW_SECONDS: Final = 300
_TO_CHECK: Final = re.compile(r"^I/O failed .*? UTC on .*?\. (Check .*)", re.MULTILINE)


def migrated(record: Record, now: float, pagers: Collection[str] = ()) -> Record:
    """Return a record in its current form. `pagers`: the routes that get only errors."""
    alerts = {}
    for name, stored in record.alerts.items():
        if stored.message == _STAND_IN and not stored.to:  # it would count as the page of its outage
            continue
        # while releases disagreed about a mute, each noted its own in one of these fields
        alert = replace(stored, muted=stored.muted or stored.silenced, silenced=None)
        alerts[name] = _with_fields_from_title(_without_hold(alert, now))
    messages = tuple(_with_outline(_with_topic(message)) for message in record.messages)
    return replace(record, alerts=_with_absorbed_rows(alerts, pagers), messages=messages)


def _without_hold(alert: Alert, now: float) -> Alert:
    """Return an alert without the end or the downgrade that was put into the future for 0.5."""
    latest = now + _SKEW_SECONDS
    if alert.absent_since and alert.absent_since > latest and alert.kind in _HELD_KINDS:
        return replace(alert, absent_since=None)
    if alert.milder_since and alert.milder_since > latest and not alert.absent_since:
        return replace(alert, milder_since=None)
    return alert


def _with_fields_from_title(alert: Alert) -> Alert:
    """Return an alert with `down` and `is_slow`. One that lacks them can also have an id of 0.5 or older."""
    if alert.down is not None:
        return alert
    return replace(
        alert,
        down=alert.title.removesuffix(" is down") if alert.title.endswith(" is down") else "",
        is_slow=alert.title.endswith(" is slow"),
        is_inherited=bool(alert.message) and not alert.absent_since,
    )


def _with_absorbed_rows(alerts: Mapping[str, Alert], pagers: Collection[str]) -> dict[str, Alert]:
    """Return the alerts with a row for each one that 0.6 or older kept among the `items` of a wider one."""
    rows = {name: replace(alert, items=alert.items[:1]) for name, alert in alerts.items()}
    for name, wider in alerts.items():
        for item in wider.items[1:]:
            same_id = rows.get(item.id)
            if same_id is None or not same_id.message:
                rows[item.id] = _absorbed_row(item, name, wider, pagers)
            elif any(own.key != item.key for own in same_id.items):  # it was announced twice; each key needs its end
                rows[f"{item.id}#{item.key}"] = _absorbed_row(item, name, wider, pagers)
    return rows


def _absorbed_row(item: Item, wider_name: str, wider: Alert, pagers: Collection[str]) -> Alert:
    return Alert(
        title=item.title,
        kind=item.kind,
        severity=item.severity,
        since=wider.since,
        nodes=item.nodes,
        message=wider.message,
        to=tuple(route for route in wider.to if item.severity == "error" or route not in pagers),
        items=(item,),
        down="",
        is_slow=mode_of(item.id) is Mode.SLOW,
        impact=NO_IMPACT,
        part_of=wider_name,
        is_inherited=wider.is_inherited,
    )


def _with_topic(message: Message) -> Message:
    """Return a message with `topic` and `is_resolved`, which 0.4 and older have only in its title."""
    if message.topic:
        return message
    title = message.title.removeprefix(f"[{message.cluster}] ")
    state = "Resolved" if message.event == "end" else message.severity
    return replace(message, topic=title.removeprefix(f"{state}: "), is_resolved=title.startswith("Resolved: "))


def _with_outline(message: Message) -> Message:
    """Return a message about alerts with an `outline`, which 0.4 and older have only in its text."""
    if message.outline or not message.alerts:
        return message
    paragraphs = message.text.strip("\n").split("\n\n")
    places: dict[str, int] = {}
    for number, paragraph in enumerate(paragraphs):
        if " is late. " in paragraph:  # this notice only quotes titles
            continue
        heading = paragraph.partition("\n")[0]
        for item in message.alerts:
            if heading.endswith(f"{item.title}."):
                places.setdefault(item.key, number)
    summary = paragraphs.index("Details:") if "Details:" in paragraphs else 0
    return replace(message, outline=Outline(summary, tuple(_TO_CHECK.findall(message.text)), places))
