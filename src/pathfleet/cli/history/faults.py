"""The words of `pathfleet history` for faults: their harm, their guests, and who was told."""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from pathfleet.cli.doctor.problem_lines import event_text
from pathfleet.cli.terminal.render import STYLES
from pathfleet.core.alerts.deliveries import Delivery
from pathfleet.core.report.log_events import LogEvent
from pathfleet.core.text.words import and_more, count, listed
from pathfleet.features.history.core.document import HARMS, Entry, Outage, Outages, PastHarm
from pathfleet.features.history.core.words import clock, duration

_OUTCOMES = {
    "sent": "notified",
    "partly": "notified some of",
    "unconfirmed": "not confirmed for",
    "waiting": "not delivered yet to",
    "given-up": "not delivered to",
}
_REASONS = {
    "muted": "it was muted",
    "acknowledged": "it was acknowledged",
    "planned": "it was planned maintenance",
    "advice": "it was only advice",
    "no-route": "the cluster had no notification target",
    "only-errors": "all notification targets took only errors",
    "part-of-another": "it became part of another fault",
    "short": "it ended too soon",
    "not-due": "it is not due yet",
}
_RANKS = {kind: rank for rank, kind in enumerate(HARMS)}
#: An incident can have the time of its first failed LUN, which is earlier by up to this time.
_EARLY_SECONDS = 3


def is_in(outage: Outage, incident: Entry) -> bool:
    """Return whether an incident of the same cause stands for an outage."""
    return incident.first <= outage.start <= incident.time + _EARLY_SECONDS


def title(outage: Outage) -> str:
    """Return an outage with its duration."""
    length = "ongoing" if outage.end is None else f"for {duration(outage.end - outage.start - outage.skipped)}"
    return f"{outage.kind}  {outage.title}, {length}{ending(outage)}"


def ending(outage: Outage) -> str:
    """Return the words after a duration whose end is no known repair."""
    text = " up to the last known error" if outage.end is not None and outage.is_logged_failure else ""
    return f"{text}, then {outage.unresolved.replace('-', ' ')}" if outage.unresolved else text


def notes(outages: Sequence[Outage], past: Outages, *, is_whole: bool) -> list[tuple[str, str]]:
    """Return the harm, events and alerts of the worst outage, each with a style. `is_whole`: also the lesser ones."""
    if not outages:
        return []
    worst = min(outages, key=lambda outage: _RANKS.get(outage.harm[0].kind, 0) if outage.harm else len(_RANKS))
    found = [("impact not recorded", "dim")] if worst.harm is None else []
    shown = (worst.harm or ())[: None if is_whole else 1]
    found += ((_harm(harm, past), STYLES["failed"] if harm.severity == "error" else "") for harm in shown)
    if worst.guests_unknown:
        found.append((f"not all guests on {listed(worst.guests_unknown)} are recorded", "dim"))
    by_kind: dict[str, LogEvent] = {}
    for event in worst.events[: None if is_whole else 1]:
        by_kind.setdefault(event.kind, event)
    found += ((f"log of {event_text(event)}", "") for event in by_kind.values())
    return [*found, (alerts_text(worst, outages, past), "dim")]


def alerts_text(worst: Outage, outages: Sequence[Outage], past: Outages) -> str:
    """Return when each notification target got its first alert and its first error, or why the worst had none."""
    first: dict[tuple[str, str, bool], Delivery] = {}
    messages = (past.deliveries[place] for outage in (worst, *outages) for place in outage.deliveries)
    for sent in sorted(messages, key=lambda sent: sent.time):
        has_had_error = (sent.route, sent.outcome, True) in first
        if sent.event != "end" and not has_had_error:
            first.setdefault((sent.route, sent.outcome, sent.severity == "error"), sent)
    has_error = any(outage.severity == "error" for outage in (worst, *outages))
    told = []
    for sent in first.values():
        lesser = f" ({sent.severity})" if has_error and sent.severity != "error" else ""
        told.append(f"{_told(sent)} at {clock(sent.time, worst.start)}{lesser}")
    return ", ".join(told) or _no_alert(worst)


def _no_alert(outage: Outage) -> str:
    if outage.told != "none":
        return "alerts not recorded"
    if outage.no_alert_reason is None:
        return "no alert sent"
    if outage.no_alert_reason == "short" and outage.alert_delay:
        return f"no alert sent: {_REASONS['short']} (delay: {duration(outage.alert_delay)})"
    return f"no alert sent: {_REASONS[outage.no_alert_reason]}"


def others(past: Outages, *, with_gaps: bool) -> Iterator[tuple[int, str]]:
    """Yield the messages that belong to no outage and what was not recorded, each with its time."""
    joined = {place for outage in past.outages for place in outage.deliveries}
    for place, sent in enumerate(past.deliveries):
        if place not in joined:
            yield sent.time, f"alert  {sent.subject}; {_told(sent)}"
    if with_gaps:
        yield from ((start, f"not recorded for {duration(end - start)} from this time") for start, end in past.gaps)
        yield from (
            (start, f"only causes for {duration(end - start)} from this time") for start, end in past.only_causes
        )


def _harm(harm: PastHarm, past: Outages) -> str:
    luns = past.names.get(harm.luns[0], harm.luns[0]) if harm.lun_count == 1 else count(harm.lun_count, "LUN")
    nodes = count(len(harm.nodes), "node") if harm.nodes[3:] else listed(harm.nodes)
    guests = dict.fromkeys(name for name, _ in harm.guests)
    users = f", used by {', '.join(guests)}{and_more(harm.guest_count - len(guests))}" if guests else ""
    return f"{harm.text}: {luns} on {nodes}{users}"


def _told(sent: Delivery) -> str:
    return f"{_OUTCOMES[sent.outcome]} {sent.route}" + (f" ({', '.join(sent.targets)})" if sent.targets else "")
