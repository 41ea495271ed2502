"""The messages about alerts. Each function takes the alerts by id, the worst first, and the routes."""

from __future__ import annotations

import hashlib
from collections.abc import Iterator, Mapping, Sequence
from datetime import datetime, tzinfo
from itertools import accumulate
from typing import Final

from msgspec.structs import replace

from pathfleet.core import words
from pathfleet.core.alerts import failed_io
from pathfleet.core.alerts.conditions import Condition
from pathfleet.core.alerts.length import Outline
from pathfleet.core.alerts.now import Ending, Now, ending_of, items_of
from pathfleet.core.alerts.record import Alert, Event, Failover, Item, Message
from pathfleet.core.alerts.state import NO_ERROR, entered, state_of
from pathfleet.core.fabric._model.ids import Mode, mode_of
from pathfleet.core.quantities import duration_text
from pathfleet.core.words import listed

_SHOWN: Final = 20
_EASED: Final = "Downgraded to warning: "
_PROVISIONAL: Final = "The cause is not certain yet, because reports still arrive. `pathfleet status` has the latest."
_STAYS_A_WARNING: Final = (
    "It has not happened again. It stays a warning until its guests were restarted and its file "
    "systems mounted again, or you acknowledge it."
)
#: The start of the subject, and the text.
_ENDINGS: Final = {
    Ending.REPAIRED: ("Resolved: ", "This is over: {title}"),
    Ending.GIVEN_UP: (
        "No longer expected: ",
        "{title}.\nWhat was missing is no longer expected: it was decommissioned, retired or released",
    ),
    Ending.REMOVED: ("No longer expected: ", "{title}.\nRemoved from the cluster: {nodes}"),
    Ending.UNSURE: (
        "Closed: ",
        "This is no longer a problem: {title}.\nWhat was missing is back, or is no longer expected",
    ),
    Ending.STILL_FAILED: ("Closed: ", "The state of {nodes} is known again, and it still cannot use some LUNs"),
    Ending.UNMEASURED: ("Closed: ", "{title}.\nIt has too little I/O to be measured, so it may still be slow"),
    Ending.QUIET: (
        failed_io.PREFIX,
        "{title}.\nIt has been stable for a while. Unless you repaired it, it may fail again",
    ),
    Ending.NARROWED: (
        "Closed: ",
        "{title}.\nThe nodes that report again do not show this so far. The fault on the others has its own alert",
    ),
    Ending.NO_NOTICE: (failed_io.PREFIX, "{title}.\nUnless you have added space, the pool is still nearly full"),
    Ending.NOT_REPEATED: (failed_io.PREFIX, "{title}.\n" + failed_io.ENDING),
}


def beginning(alerts: Mapping[str, Alert], to: tuple[str, ...], now: Now, included: Sequence[Alert] = ()) -> Message:
    """Return the message about current problems: their harm with one line for each, then their details."""
    by_id = {condition.id: condition for condition in now.conditions}
    conditions = [replace(by_id[name], since=alert.since) for name, alert in alerts.items()]
    harms, shown, first = now.harm(conditions), conditions[:_SHOWN], conditions[0]
    lines = [f"{harm.severity}: {harm.text}" for harm in harms]
    lines += [f"  {told.short_id}  {told.title}: {told.action}" for told in shown if told.action]
    parts = [_paragraph(told, now.zone, with_users=not harms) for told in shown]
    if included:
        parts.append("\n".join(("This includes what was reported before:", *(old.title for old in included[:_SHOWN]))))
    is_eased = state_of(alerts[first.id]) in NO_ERROR
    subjects = {first.id: _EASED + first.title} if is_eased else now.subjects(shown)
    head = ["\n".join(lines), "Details:"] if lines else []
    message = _message("begin", alerts, next(iter(subjects.values())), head + parts, now)
    own = {item.key: _clean(subjects[item.id]) for item in message.alerts if len(subjects) > 1 and item.id in subjects}
    checks = tuple(_clean(told.check) for told in shown if told.check)
    outline = Outline(1 if lines else 0, checks, _places(message.alerts, head, parts), own)
    return replace(message, to=to, outline=outline)


def update(alerts: Mapping[str, Alert], to: tuple[str, ...], now: Now) -> Message:
    """Return the message with the better cause of an outage. As a reminder, it opens no second incident."""
    message = beginning(alerts, to, now)
    topic = f"Update: {message.topic}"
    title = message.title.removesuffix(message.topic) + topic
    return replace(message, event="reminder", id=message_id("update", message.id), title=title, topic=topic)


def summary(failovers: Sequence[Failover], to: tuple[str, ...], now: Now) -> Message:
    """Return the notice about short failovers. As an end without alerts, it opens no incident."""
    topic = f"Notice: {words.count(len(failovers), 'short failover')} outside of maintenance"
    lines = ["These failed, and were back before an alert was due:"]
    for failover in failovers:
        duration = duration_text(failover.end - failover.start)
        lines.append(f"  {_moment(failover.start, now.zone)}  {failover.name}, for {duration}")
    lines.append("Check their logs, unless you know the reason.")
    return Message(
        id=message_id("summary", failovers[0].part, str(failovers[0].start)),
        event="end",
        severity="info",
        time=now.time,
        title=_clean(f"[{now.cluster}] {topic}" if now.cluster else topic),
        text="\n".join(map(_clean, lines)) + "\n",
        to=to,
        cluster=now.cluster,
        topic=topic,
    )


def reminder(alerts: Mapping[str, Alert], to: tuple[str, ...], now: Now) -> Message:
    """Return the message about alerts that are still open."""
    shown = [*alerts.values()][:_SHOWN]
    parts = [f"{alert.title}.\nSince {_moment(alert.since, now.zone)}." for alert in shown]
    message = _message("reminder", alerts, f"Still open: {shown[0].title}", parts, now)
    return replace(message, to=to, id=message_id("reminder", *_about("reminder", alerts, f"{now.time} {to}")))


def end(alerts: Mapping[str, Alert], to: tuple[str, ...], now: Now) -> Message:
    """Return the message about alerts that are over, or no longer errors."""
    shown, endings = [*alerts.values()][:_SHOWN], {ending_of(alert, now) for alert in alerts.values()}
    if endings == {Ending.GIVEN_UP, Ending.REMOVED}:
        endings = {Ending.GIVEN_UP}
    ending = endings.pop() if len(endings) == 1 else Ending.UNSURE
    is_eased = state_of(shown[0]) in NO_ERROR
    prefix = _EASED if is_eased else _ENDINGS[ending][0]
    message = _message("end", alerts, prefix + shown[0].title, [_end(alert, now) for alert in shown], now)
    if ending is Ending.REPAIRED and not is_eased:
        message = replace(message, topic=_topic(shown[0].title, len(alerts)), is_resolved=True)
    return replace(message, to=to)


def message_id(event: str, *about: str) -> str:
    """Return the Message-ID of an event. It is always the same, so that mail clients show a repetition once."""
    digest = hashlib.sha256("\n".join((event, *about)).encode()).hexdigest()
    return f"<{digest[:40]}@alerts.pathfleet>"


#: The `message` of an error that only an update has named. Releases up to 0.5 keep this field.
UNPAGED: Final = message_id("unpaged")


def _about(event: Event, alerts: Mapping[str, Alert], *occasion: str) -> Iterator[str]:
    """Yield what tells a message from others about the same alerts. All releases must agree on it."""
    yield from (f"{name} {alert.since}" for name, alert in sorted(alerts.items()))
    yield from occasion
    news = {"unmuted": "muted", "spread": "spread", "unshown": "unshown", "marked": "marked", "again": "outlasted"}
    for word, field in (*(news.items() if event == "begin" else ()), ("eased", "eased")):
        yield from (f"{word} {time}" for alert in alerts.values() if (time := getattr(alert, field)))
    if event == "end":  # their start is that of their heir, which can outlast several
        yield from (f"narrowed {alert.over}" for alert in alerts.values() if alert.is_narrowed)
    if event == "begin" and any(alert.message for alert in alerts.values()):
        yield "worse"


def _message(event: Event, alerts: Mapping[str, Alert], title: str, parts: list[str], now: Now) -> Message:
    first, more, topic = next(iter(alerts.values())), len(alerts) - _SHOWN, _topic(title, len(alerts))
    parts += [f"And {more} more."] if more > 0 else []
    parts += [now.page] if now.page else []
    items = tuple(items_of(name, alert, now)[0] for name, alert in alerts.items())
    severity = "" if event == "end" else f"{first.severity}: "
    tag = f"[{now.cluster}] {severity}" if now.cluster else ""
    return Message(
        message_id(event, *_about(event, alerts)),
        event,
        first.severity,
        now.time,
        _clean(tag) + topic,
        "\n".join(map(_clean, "\n\n".join(parts).split("\n"))) + "\n",
        (),
        None if first.message == UNPAGED else first.message,  # unrelated mails must not share a thread
        items[0].key,
        now.cluster,
        items,
        topic,
        outline=Outline(places=_places(items, (), parts)),
    )


def _places(items: Sequence[Item], head: Sequence[str], parts: Sequence[str]) -> dict[str, int]:
    """Return by key the number of the paragraph with which the part of each alert begins."""
    starts = [0, *accumulate(part.count("\n\n") + 1 for part in (*head, *parts))]
    return dict(zip((item.key for item in items[:_SHOWN]), starts[len(head) :], strict=False))


def _topic(title: str, count: int) -> str:
    return _clean(f"{title}, and {count - 1} more" if count > 1 else title)


def _clean(line: str) -> str:
    """Return a line without control characters, because devices choose some names."""
    return "".join(each if each.isprintable() else "\N{REPLACEMENT CHARACTER}" for each in line)


def _paragraph(condition: Condition, zone: tzinfo, *, with_users: bool) -> str:
    lines = (
        f"{condition.short_id}  {condition.title}.".lstrip(),
        condition.effect if with_users else condition.evidence or condition.effect,
        condition.guests,
        _PROVISIONAL if condition.is_provisional else "",
        condition.remedy,
        condition.note and f"Note: {condition.note}",
        f"Since {_moment(condition.since or 0, zone)}.",
    )
    return "\n".join(filter(None, lines))


def _end(alert: Alert, now: Now) -> str:
    ending, moment = ending_of(alert, now), _moment(entered(alert), now.zone)
    text = _ENDINGS[ending][1].format(title=alert.title, nodes=listed(alert.nodes, _SHOWN))
    if ending is Ending.NOT_REPEATED:
        return f"{alert.title}.\n{_STAYS_A_WARNING}" if state_of(alert) in NO_ERROR else text
    if state_of(alert) in NO_ERROR:
        if any(mode_of(item.id) is Mode.STALLED for item in alert.items[:1]):
            return f"{alert.title}.\nThe component still fails. No stall has been seen since {moment}."
        return f"{alert.title}.\nThis goes on, but has not been an error since {moment}."
    if ending is Ending.REPAIRED and alert.part_down:
        text = f"{alert.part_down} works again"
    if alert.kind == "last-report-failed":
        text += ".\nI/O may have failed while the state was unknown. Check the guests and mounts on these LUNs"
    word = "Resolved" if ending is Ending.REPAIRED else "Closed"
    if alert.is_narrowed:  # its start was lost when it was replaced
        return f"{text}.\n{word} at {moment}."
    return f"{text}.\n{word} at {moment}, after {duration_text(entered(alert) - alert.since)}."


def _moment(time: int, zone: tzinfo) -> str:
    return f"{datetime.fromtimestamp(time, zone):%Y-%m-%d %H:%M:%S %Z}"
