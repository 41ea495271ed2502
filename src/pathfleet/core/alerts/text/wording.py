"""The messages about alerts. Each function takes the alerts by id, the worst first, and the routes."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from itertools import accumulate
from typing import Final
from urllib.parse import urlencode

from msgspec.structs import replace

from pathfleet.core.alerts.conditions import Condition
from pathfleet.core.alerts.record import Alert, Event, Failover, Item, Message, message_id
from pathfleet.core.alerts.situation import Ending, Now, ending_of, item_of, remainders
from pathfleet.core.alerts.state import BECOMING_WARNING, entered, state_of
from pathfleet.core.alerts.text import outcome, page
from pathfleet.core.alerts.text.length import Outline
from pathfleet.core.alerts.text.page import moment
from pathfleet.core.doctor.problems.outputs import IO_FAILED
from pathfleet.core.fabric.model.ids import Mode, mode_of
from pathfleet.core.text import words
from pathfleet.core.text.quantities import duration_text
from pathfleet.core.text.words import listed

_SHOWN: Final = 20
_NO_OUTCOME: Final = outcome.Outcome()
_DOWNGRADED: Final = "Downgraded to warning: "
_NOT_REPEATED: Final = "Not repeated: "
_PATH_OF_ANOTHER_LUN: Final = "path-of-another-lun"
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
        _NOT_REPEATED,
        "{title}.\nIt has been stable for a while. Unless you repaired it, it may fail again",
    ),
    Ending.REPLACED: ("Closed: ", "{title}.\nIt was marked as replaced, so its earlier failures no longer count"),
    Ending.NARROWED: (
        "Closed: ",
        "{title}.\nThe nodes that report again do not show this so far. The fault on the others has its own alert",
    ),
    Ending.PARTLY: ("Closed: ", "{title}.\nOnly a part of this is over. This goes on: {remainders}"),
    Ending.UPGRADED: (
        "Closed: ",
        "{title}.\nThis alert is from before an upgrade. `pathfleet status` shows whether its problem goes on",
    ),
    Ending.UNCONTRADICTED: (
        "Closed: ",
        "{title}.\nNo other node shows this now. Unless you have removed the device, it may still be stale",
    ),
    Ending.MAYBE_MOVED: (
        "Closed: ",
        (
            "{title}.\nThis no longer shows. If pvmove has moved the data, writes still go to the old place. "
            "Back up the volume on the node that has it open before you stop or migrate its guest"
        ),
    ),
    Ending.NOT_RUNNING: ("Closed: ", "This no longer shows: {title}"),
    Ending.NO_NOTICE: (_NOT_REPEATED, "{title}.\nUnless you have added space, the pool is still nearly full"),
    Ending.NOT_REPEATED: (
        _NOT_REPEATED,
        (
            "{title}.\nIt has not happened again, so the alert is closed. Check the file systems of the guests and "
            "mounts in the earlier message, unless you have."
        ),
    ),
}


def beginning(alerts: Mapping[str, Alert], to: tuple[str, ...], now: Now, included: Sequence[Alert] = ()) -> Message:
    """Return the message that announces some alerts: a summary that fits a phone, and then the details of each.

    `included` has the earlier alerts that these wider ones now include.
    """
    by_id = {condition.id: condition for condition in now.conditions}
    conditions = {name: replace(by_id[name], since=alert.since) for name, alert in alerts.items()}
    # a cause is in the background if it shares its outage with a more urgent one
    foreground_first = sorted(conditions.values(), key=lambda condition: condition.is_background)
    subjects = _subjects(foreground_first[:_SHOWN], alerts, now)
    described = [conditions[name] for name in subjects]
    undescribed = foreground_first[_SHOWN:]
    urgent_first = {name: alerts[name] for name in dict.fromkeys((*subjects, *alerts))}

    # the outage of an error that becomes a warning is over, so the summary begins with its outcome
    downgraded = [alert for alert in urgent_first.values() if state_of(alert) in BECOMING_WARNING]
    summary, details = page.sections(described, undescribed, now, outcome.of(downgraded, now).sentences)
    head = ["\n".join(summary), "Details:"]
    if included:
        titles = (alert.title for alert in included[:_SHOWN])
        details.append("\n".join(("This includes what was reported before:", *titles)))

    foreground_count = sum(not condition.is_background for condition in conditions.values())
    topic = _topic(subjects[described[0].id], foreground_count)
    message = _message("begin", urgent_first, topic, head + details, now)
    outline = _outline(message.alerts, described, subjects, _places(message.alerts, head, details))
    return replace(message, to=to, outline=outline)


def _outline(
    items: Sequence[Item], described: Sequence[Condition], subjects: Mapping[str, str], places: dict[str, int]
) -> Outline:
    """Return the structure of a beginning, with which a delivery can shorten its text, or find one alert in it."""
    subjects_by_key = {item.key: _clean(subjects[item.id]) for item in items if item.id in subjects}
    return Outline(
        summary=1,
        checks=tuple(_clean(condition.check) for condition in described if condition.check),
        places=places,
        subjects=subjects_by_key if len(subjects) > 1 else {},  # a single alert has the subject of the message
    )


def _subjects(conditions: Sequence[Condition], alerts: Mapping[str, Alert], now: Now) -> Mapping[str, str]:
    """Return the subject of each condition by id, the most urgent first."""
    if state_of(alerts[conditions[0].id]) in BECOMING_WARNING:
        return {condition.id: _DOWNGRADED + condition.title for condition in conditions}
    return now.subjects(conditions)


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
        lines.append(f"  {moment(failover.start, now.zone)}  {failover.name}, for {duration}")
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
    parts = [f"{alert.title}.\nSince {moment(alert.since, now.zone)}." for alert in shown]
    message = _message("reminder", alerts, _topic(f"Still open: {shown[0].title}", len(alerts)), parts, now)
    return replace(message, to=to, id=message_id("reminder", *_id_parts("reminder", alerts, f"{now.time} {to}")))


def end(
    alerts: Mapping[str, Alert],
    to: tuple[str, ...],
    now: Now,
    lasting: Sequence[Alert] = (),
    result: outcome.Outcome = _NO_OUTCOME,
) -> Message:
    """Return the message about alerts that are over, or no longer errors.

    Its subject says how they ended. Its text begins with the `result` of their outage, and has a paragraph for each
    alert and for each `lasting` one: a further cause of that outage, which stays open as a warning.
    """
    alerts = dict(sorted(alerts.items(), key=lambda named: _place_in_end(named[1])))
    over = [alert for alert in alerts.values() if state_of(alert) not in BECOMING_WARNING]
    ending = _common_ending(over, now) if over else None  # None if all are only downgraded
    first = next(iter(alerts.values()))
    topic = _topic(first.title, len(over or alerts)) + _what_is_left_to_do(over, result)
    verdict = _ENDINGS[ending][0] if ending else _DOWNGRADED  # such as "Resolved: "
    subject = _clean(result.lead) + verdict + topic

    described = (*list(alerts.values())[:_SHOWN], *lasting[:_SHOWN])
    paragraphs = [_end_paragraph(alert, now) for alert in described]
    paragraphs[0] = "\n".join((*result.sentences, paragraphs[0]))
    message = _message("end", alerts, subject, paragraphs, now)
    are_guests_still_down = bool(result.lead)
    if ending is Ending.REPAIRED and not are_guests_still_down:
        message = replace(message, topic=topic, is_resolved=True)
    return replace(message, to=to)


def _what_is_left_to_do(over: Sequence[Alert], result: outcome.Outcome) -> str:
    """Return the sentence that the subject of an end adds if the admin is not done, or else an empty text."""
    if result.headline:
        return _clean(f". {result.headline}")
    if any(alert.kind == _PATH_OF_ANOTHER_LUN for alert in over):
        return ". Check the data on both LUNs"
    return ""


def _place_in_end(alert: Alert) -> tuple[bool, bool]:
    """Return a sort key that begins with what is over, and of that with the cause that led its page."""
    return state_of(alert) in BECOMING_WARNING, bool(alert.interruption and alert.interruption.is_background)


def _common_ending(alerts: Sequence[Alert], now: Now) -> Ending:
    """Return the one ending that the subject of several alerts can claim."""
    endings = {ending_of(alert, now) for alert in alerts}
    if endings == {Ending.GIVEN_UP, Ending.REMOVED}:  # both subjects say "No longer expected"
        return Ending.GIVEN_UP
    return endings.pop() if len(endings) == 1 else Ending.UNSURE


def _id_parts(event: Event, alerts: Mapping[str, Alert], *occasion: str) -> Iterator[str]:
    """Yield the texts from which the id of a message is hashed.

    A receiver can drop a message whose id it knows. So all nodes must make the same texts for one message, and each
    further message about the same alerts needs another text.

    `occasion`: the time and routes of a reminder, whose alerts are the same each time.
    """
    rows = alerts.values()
    yield from (f"{name} {alert.since}" for name, alert in sorted(alerts.items()))
    yield from occasion
    if event == "begin":
        yield from _reasons_to_announce_again(rows)
    yield from (f"eased {row.milder_since}" for row in rows if row.milder_since)
    if event == "end":
        yield from (f"narrowed {row.absent_since}" for row in rows if row.is_narrowed)
    was_announced_before = any(row.message for row in rows)
    if event == "begin" and was_announced_before:
        yield "worse"  # the words are arbitrary, but all nodes must use the same


def _reasons_to_announce_again(rows: Collection[Alert]) -> Iterator[str]:
    """Yield a text for each event that makes an alert due again, so that its next message gets a new id."""
    yield from (f"unmuted {row.muted}" for row in rows if row.muted)
    yield from (f"spread {row.revised_at}" for row in rows if row.revised_at)
    yield from (f"marked {row.marks_sent_at}" for row in rows if row.marks_sent_at)
    yield from (f"again {row.outlasted}" for row in rows if row.outlasted)


def _message(event: Event, alerts: Mapping[str, Alert], topic: str, parts: list[str], now: Now) -> Message:
    """Return a message about some alerts, with its id, subject and link, but no routes. `parts`: its paragraphs."""
    first = next(iter(alerts.values()))
    items = tuple(item_of(name, alert, now) for name, alert in alerts.items())
    if len(alerts) > _SHOWN:
        parts = [*parts, f"And {len(alerts) - _SHOWN} more."]
    if link := _link(items[0], first, now):
        parts = [*parts, link]
    severity = "" if event == "end" else f"{first.severity}: "
    tag = f"[{now.cluster}] {severity}" if now.cluster else ""
    return Message(
        id=message_id(event, *_id_parts(event, alerts)),
        event=event,
        severity=first.severity,
        time=now.time,
        title=_clean(tag) + topic,
        text="\n".join(map(_clean, "\n\n".join(parts).split("\n"))) + "\n",
        to=(),
        about=None if first.is_named_only_in_update else first.message,  # unrelated mails must not share a thread
        key=items[0].key,
        cluster=now.cluster,
        alerts=items,
        topic=topic,
        outline=Outline(places=_places(items, (), parts)),
    )


def _link(item: Item, alert: Alert, now: Now) -> str | None:
    """Return the address of an alert's incident, which still works after its end."""
    if now.history_page is None:
        return now.page
    return f"{now.history_page}?{urlencode({'id': item.id, 'at': alert.marks_sent_at or alert.since})}"


def _places(items: Sequence[Item], head: Sequence[str], parts: Sequence[str]) -> dict[str, int]:
    """Return by key the number of the paragraph with which the text of each alert begins, for its `Outline`.

    `parts` has one text for each of the `items`, and `head` the texts before them.
    """
    starts = [0, *accumulate(part.count("\n\n") + 1 for part in (*head, *parts))]
    return dict(zip((item.key for item in items[:_SHOWN]), starts[len(head) :], strict=False))


def _topic(title: str, count: int) -> str:
    return _clean(f"{title}, and {count - 1} more" if count > 1 else title)


def _clean(line: str) -> str:
    """Return a line without control characters, because devices choose some names."""
    return "".join(char if char.isprintable() else "\N{REPLACEMENT CHARACTER}" for char in line)


def _luns_to_check(alert: Alert) -> str:
    """Return the rest of the sentence "Check the data on …", for the end of an alert about a path of another LUN.

    A path of one LUN has led to another, so writes may have damaged both. They are named if both are known.
    """
    luns = [wwid for item in alert.items[:1] for wwid in item.luns]
    if luns and alert.other_lun:
        return f"LUN {listed(luns)} and on LUN {alert.other_lun}"
    return "each LUN of this alert, and on the LUN that had its number"


def _end_paragraph(alert: Alert, now: Now) -> str:
    """Return the text about an alert that is over: how it has ended, what to check, and when that was."""
    if state_of(alert) in BECOMING_WARNING:
        return _downgrade_paragraph(alert, now)
    ending = ending_of(alert, now)
    lasting = "; ".join(condition.title for condition in remainders(alert, now)[:_SHOWN])
    text = _ENDINGS[ending][1].format(title=alert.title, nodes=listed(alert.nodes, _SHOWN), remainders=lasting)
    if ending is Ending.NOT_REPEATED:  # failed I/O was over when it was found, so it has no time of repair
        return text
    if ending is Ending.REPAIRED and alert.down:
        text = f"{alert.down} works again"
    if alert.kind == "last-report-failed":
        text += ".\nI/O may have failed while the state was unknown. Check the guests and mounts on these LUNs"
    if alert.kind == _PATH_OF_ANOTHER_LUN:
        text += f".\nWrites may have reached the wrong volume. Check the data on {_luns_to_check(alert)}"
    text += f".\n{'Resolved' if ending is Ending.REPAIRED else 'Closed'} at {moment(entered(alert), now.zone)}"
    is_unseen = alert.interruption and (alert.interruption.is_start_unseen or alert.interruption.is_end_unseen)
    # a narrowed one lost its start when it was replaced
    is_duration_unknown = alert.is_narrowed or alert.is_mistimed or is_unseen
    if is_duration_unknown:
        return f"{text}."
    return f"{text}, after {duration_text(entered(alert) - alert.since)}."


def _downgrade_paragraph(alert: Alert, now: Now) -> str:
    """Return the text about an error that goes on as a warning or as maintenance."""
    if alert.kind == IO_FAILED:
        return f"{alert.title}.\n{_STAYS_A_WARNING}"
    time = moment(entered(alert), now.zone)
    if alert.items and mode_of(alert.items[0].id) is Mode.STALLED:
        return f"{alert.title}.\nThe component still fails. No stall has been seen since {time}."
    return f"{alert.title}.\nThis goes on, but has not been an error since {time}."
