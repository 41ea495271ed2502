"""Decide which messages are due as release 0.6 does. A wider alert absorbs those that it includes, as its `items`."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from typing import Final

from msgspec.structs import replace

from pathfleet.core.alerts import by_proxmox, deadline, failed_io_timing, provisional, relapses
from pathfleet.core.alerts.conditions import UNSTEADY_SECONDS, Condition, is_harming, is_of_paths
from pathfleet.core.alerts.failovers import with_failovers
from pathfleet.core.alerts.overflow import fitted
from pathfleet.core.alerts.record import LUNS_KEPT, Alert, Item, Message, Record
from pathfleet.core.alerts.routes import Route
from pathfleet.core.alerts.situation import LOCAL, Ending, Now, ending_of, given_up, items_of, unknown_for
from pathfleet.core.alerts.state import (
    CLOSING,
    OVER_SECONDS,
    UNANNOUNCED,
    Sighting,
    State,
    entered,
    in_state,
    moved,
    state_of,
)
from pathfleet.core.alerts.text import wording
from pathfleet.core.alerts.text.wording import message_id
from pathfleet.core.doctor.findings import SEVERITIES, TOGETHER
from pathfleet.core.doctor.rules import BY_CODE, RULES
from pathfleet.core.doctor.rules.failed_io import IO_FAILED, POOL_NEARLY_FULL
from pathfleet.core.fabric.model.ids import CauseId, Mode, mode_of
from pathfleet.core.text.typed_names import natural

#: Problems of these kinds often begin on many nodes at the same time. They share a message.
_TOGETHER: Final = ("report", "daemon", *(rule.code for rule in RULES if TOGETHER in rule.groups))
#: So do all alerts that are due within this time.
_SOON_SECONDS: Final = 20
#: Nodes find local problems one after the other. Further ones are announced at most this often.
_SPREAD_SECONDS: Final = 60
#: Proxmox VE renews its report every 10 s. An alert that was left to it is sent if the report lacks it for this time.
_UNSHOWN_SECONDS: Final = 25
#: An error that goes on without harm ends this much earlier beside an older release, which would call it resolved.
_LEAD_SECONDS: Final = 30


def follow(record: Record, now: Now) -> Record:
    """Return the next record, with the messages that are due now."""
    record, now = relapses.noted(_without_parts(record, now), now)
    paged = deadline.Paged(record.alerts, now.time)
    now = replace(now, conditions=fitted(deadline.scheduled(now.conditions, paged), record.alerts))
    present = {each.id: each for each in now.conditions if not each.muted}
    alerts = dict(_sighted(record.alerts, now))
    current = {condition.id: condition for condition in now.conditions}
    alerts, eased = _eased(_handed_back(alerts, (), now), current, now)
    # muted ones stay, because only their end closes an incident
    muted = {found.id: alerts.pop(found.id) for found in now.conditions if found.muted and found.id in alerts}
    alerts, updates = _diagnosed(alerts, present, paged, now)
    alerts, begun = _announced(alerts, present, now)
    alerts, ended = _ended(alerts | muted, now)
    reminders = dict(_reminders(alerts, record.reminded, now))
    following = replace(
        record,
        alerts=alerts,
        messages=(*record.messages, *eased, *updates, *begun, *ended, *reminders.values()),
        reminded={**record.reminded, **dict.fromkeys(reminders, now.time)},
    )
    return with_failovers(record.alerts, following, now)


def _without_parts(record: Record, now: Now) -> Record:
    """Return the record in which each alert that is `part_of` another one is among that one's items."""
    alerts = dict(record.alerts)
    for name, part in record.alerts.items():
        if part.part_of in alerts:
            alerts[part.part_of] = _with(part.part_of, alerts[part.part_of], name, alerts.pop(name), now)
    return replace(record, alerts=alerts)


def _sighted(known: Mapping[str, Alert], now: Now) -> Iterator[tuple[str, Alert]]:
    """Yield each alert in its next state. A new one needs a settled condition."""
    absent = dict(known)
    for condition in now.conditions:
        before = absent.pop(condition.id, None)
        if before:
            before = deadline.relapsed(before, condition, known.get(f"{IO_FAILED}:cluster"))
        if (before or condition.settled) and (alert := _current(condition, before, now)):
            yield condition.id, alert
    for name, before in absent.items():
        state = state_of(before)
        # a part that comes and goes keeps its start for a while, because another failure can hide it
        is_recent = state is State.WAITING or now.time - entered(before) < UNSTEADY_SECONDS
        is_kept = state not in UNANNOUNCED or (mode_of(name) is Mode.UNSTEADY and is_recent)
        if is_kept and (alert := moved(before, sighting := _absence(name, before, now), now.time)):
            # an older release takes each alert that it does not know for over, and returning nodes have seen little
            is_doubtful = now.is_mixed or before.is_narrowed
            is_misjudged = is_doubtful and (state, sighting) == (State.ENDING, Sighting.UNKNOWN)
            yield name, in_state(alert, State.OPEN, now.time) if is_misjudged else alert


def _current(condition: Condition, alert: Alert | None, now: Now) -> Alert | None:
    """Return the alert of a current problem, with the times since which its routes lack some news."""
    # a part that was replaced begins anew
    if alert is None or (state_of(alert) is State.HIDDEN and entered(alert) < condition.first_loss):
        alert = Alert("", condition.kind, condition.severity, min(now.time, condition.since or now.time))
    if condition.muted:
        alert = failed_io_timing.acknowledged(alert, now.time)
        # an acknowledged warning that was an outage for a while must end for the pager
        was_paged = bool(alert.message) and alert.kind != IO_FAILED and not now.is_mixed
        return moved(
            alert, Sighting.MILDER if was_paged and _is_milder(condition, alert, now) else Sighting.MUTED, now.time
        )
    if state_of(alert) in UNANNOUNCED:
        alert = replace(_titled(alert, condition), kind=condition.kind, nodes=condition.nodes)
        if now.is_mixed:  # an older release drops it, and a node that has just started may write it again
            alert = replace(alert, since=min(alert.since, condition.since or now.time))
    else:
        unshown = (alert.unshown or now.time) if _owed(condition, alert, now.routes) else None
        alert = failed_io_timing.waiting(condition, replace(alert, unshown=unshown, is_narrowed=False), now.time)
        alert = deadline.with_places(alert, condition)
        if alert.outlasted and condition.since:  # while it was out of sight, it had the start of the wider alert
            alert = replace(alert, since=min(alert.since, condition.since))
    return moved(alert, Sighting.MILDER if _is_milder(condition, alert, now) else Sighting.PRESENT, now.time)


def _is_milder(condition: Condition, alert: Alert, now: Now) -> bool:
    return alert.severity == "error" != condition.severity and not _may_harm(alert, now)


def _titled(alert: Alert, condition: Condition) -> Alert:
    return replace(
        alert,
        title=condition.title,
        severity=condition.severity,
        down=condition.part_down,
        is_slow=condition.is_about_latency,
    )


def _absence(name: str, alert: Alert, now: Now) -> Sighting:
    """Return what it means that an alert has no condition."""
    ends_with_time = alert.kind in (IO_FAILED, POOL_NEARLY_FULL)
    if not ends_with_time and alert.nodes and unknown_for(alert.kind, now).issuperset(alert.nodes):
        return Sighting.UNKNOWN
    heir = now.heir(name)
    # a part whose paths were accepted as gone is still down, but no problem
    if heir is None or (heir == name and {*given_up(alert, now)} == {True}):
        return Sighting.GONE
    return Sighting.HARMLESS if _has_lost_its_harm(name, alert, now) else Sighting.UNKNOWN


def _lasted(alerts: Mapping[str, Alert], states: Collection[State], now: Now) -> set[str]:
    """Return the alerts that have had one of these states for so long that it is no brief change."""
    times = {name: entered(alert) + OVER_SECONDS for name, alert in alerts.items() if state_of(alert) in states}
    if now.is_mixed:
        times |= {name: time - _LEAD_SECONDS for name, time in times.items() if state_of(alerts[name]) is State.FADING}
    return _due(times, alerts, now.time)


def _may_harm(alert: Alert, now: Now) -> bool:
    """Return whether an error may only look better, because a node that had no path no longer reports."""
    return is_harming(alert.nodes, (each for each in now.conditions if each.kind == "last-report-failed"))


def _has_lost_its_harm(name: str, alert: Alert, now: Now) -> bool:
    """Return whether the error about a cause now belongs to a warning or to maintenance."""
    is_of_cause = alert.severity == "error" and name.partition(":")[0] not in BY_CODE
    luns = {wwid for item in alert.items[:1] if len(item.luns) < LUNS_KEPT for wwid in item.luns}
    near = (each for each in now.conditions if not (luns and each.luns and luns.isdisjoint(each.luns)))
    return is_of_cause and not is_harming(alert.nodes, near)


def _eased(
    alerts: Mapping[str, Alert], present: Mapping[str, Condition], now: Now
) -> tuple[dict[str, Alert], list[Message]]:
    """Turn errors into the warnings that they have become. For routes that only get errors, this is their end."""
    due = _lasted({name: alert for name, alert in alerts.items() if name in present}, [State.EASING], now)
    alerts = _handed_back(alerts, due, now)
    pagers = {name for name, route in now.routes.items() if route.only_errors}
    messages = [*_ends({name: pagers.intersection(alerts[name].to) for name in due}, alerts, now)]
    after, lowered = dict(alerts), dict[str, list[Item]]()
    for name in due:
        each, (item, *included) = present[name], items_of(name, alerts[name], now)
        lowered[name] = [own for own in included if own.severity == "error" and own.id not in alerts]
        included = [replace(own, severity=each.severity) for own in included]
        items = replace(item, severity=each.severity, title=each.title), *included
        to = tuple(route for route in alerts[name].to if route not in pagers)
        after[name] = replace(_titled(alerts[name], each), items=items, to=to, muted=None, outlasted=None)
    for told, to in _shared({name: after[name].to for name in due}, after, now):
        # the errors that it replaced are none either
        replaced = [replace(own, severity=each.severity) for name, each in told.items() for own in lowered[name]]
        message = wording.beginning(told, to, now)
        messages.append(replace(message, alerts=(*message.alerts, *replaced)))
    # `spread` gives the message about a further error an id of its own
    opened = {name: replace(in_state(after[name], State.OPEN, now.time), spread=now.time) for name in due}
    return after | opened, messages


def _diagnosed(
    alerts: Mapping[str, Alert], present: Mapping[str, Condition], paged: deadline.Paged, now: Now
) -> tuple[dict[str, Alert], list[Message]]:
    """Give provisional errors their better causes. Unless these have further users, that is an update and no page."""
    after, updated = dict(alerts), dict[str, tuple[str, ...]]()
    outdated = {} if now.is_mixed else provisional.outdated(alerts, present, now.time)
    readers = tuple(name for name, route in now.routes.items() if not route.only_errors)
    for name, condition in present.items() if outdated else ():
        if not condition.settled or condition.impact is None or alerts[name].message:
            continue
        explained = provisional.explained_by(condition, outdated, is_covered=paged.covers(condition))
        if not explained or _replaced_key(name, alerts):  # with two keys, one would get no end
            continue
        taken_over = [after.pop(former) for former in explained if former in after]
        if taken_over:
            after[name] = provisional.continued(alerts[name], taken_over, now.time)
        if condition.is_overdue or paged.lacks(condition) & condition.impact.users:
            after[name] = replace(after[name], waits=now.time, marked=None)
            continue
        after[name] = _as_sent(condition, after, now)
        if not taken_over:  # a second cause of the outage, which pages if it outlasts the first one's alert
            after[name] = replace(after[name], message=wording.UNPAGED)
        after[name] = replace(after[name], to=tuple(dict.fromkeys((*after[name].to, *readers))))
        updated[name] = readers
    return after, [wording.update(shared, to, now) for shared, to in _shared(updated, after, now)]


def _as_sent(condition: Condition, alerts: Mapping[str, Alert], now: Now) -> Alert:
    """Return the alert of a condition with all that its next message has."""
    alert = alerts[condition.id]
    before, *included = items_of(condition.id, alert, now)
    key = before.key
    if not alert.items:
        key = _replaced_key(condition.id, alerts) or provisional.unused_key(before, alerts)
    luns = condition.luns[:LUNS_KEPT]
    item = Item(
        key, condition.id, condition.kind, condition.severity, condition.title, condition.nodes, luns, condition.cause
    )
    lacks_cause = condition.is_provisional or (condition.is_overdue and not condition.cause)
    has_spread = _has_spread(condition, alert) or (alert.message and condition.is_overdue)
    return replace(
        _titled(alert, condition),
        nodes=condition.nodes,
        is_left=condition.by_proxmox and any(route.is_proxmox for route in now.routes.values()),
        items=(item, *included),
        spread=now.time if has_spread else alert.spread,
        marks=condition.marks,
        marked=now.time if condition.marks else None,
        waits=None,
        expected=now.expected(item),
        impact=deadline.announced_impact(alert, condition),
        provisional=now.time if lacks_cause else None,
    )


def _due_at(condition: Condition, alert: Alert, now: int) -> int:
    if condition.is_overdue:
        return now
    if alert.since > now and condition.since:  # it was written by a clock that is ahead
        alert = replace(alert, since=condition.since)
    return max(failed_io_timing.due_at(condition, alert), condition.not_before)


def _announced(
    alerts: Mapping[str, Alert], present: Mapping[str, Condition], now: Now
) -> tuple[dict[str, Alert], list[Message]]:
    """Announce the problems that have lasted long enough or became errors. They replace the alerts they include."""
    new = {name: each for name, each in present.items() if each.settled and _is_news(each, alerts[name], now.time)}
    new = {name: each for name, each in new.items() if not _stays_down(name, alerts, now)}
    if now.is_mixed:  # an older release would replace these again after each message
        replaced = {(item.id, item.severity) for _, item in _replaced(alerts)}
        new = {
            name: told for name, told in new.items() if alerts[name].message or (name, told.severity) not in replaced
        }
    late = {
        name: each
        for name, each in present.items()
        if each.settled and name not in new and now.time - (alerts[name].unshown or now.time) >= _UNSHOWN_SECONDS
    }
    due = _due({name: _due_at(each, alerts[name], now.time) for name, each in new.items()}, alerts, now.time)
    wanted = {name: _wanting(new[name], now.routes) for name in due}
    wanted |= {name: _owed(each, alerts[name], now.routes) for name, each in late.items()}
    new, due = new | late, {*wanted}
    heirs = {name: now.heir(name) for name, each in alerts.items() if each.message and name not in present}
    after, messages = dict(alerts), list[Message]()
    for name in due:
        after[name] = _as_sent(new[name], alerts, now)
    for told, to in _shared(wanted, after, now):
        included_alerts = [alerts[name] for name, heir in heirs.items() if heir in told]
        messages.append(wording.beginning(told, to, now, included_alerts))
    sent = {item.id: each.id for each in reversed(messages) for item in each.alerts}
    for name in due:
        to = tuple(dict.fromkeys((*after[name].to, *wanted[name])))
        first_page = None if after[name].message == wording.UNPAGED else after[name].message
        message = first_page or sent.get(name) or message_id("begin", name)
        after[name] = replace(after[name], message=message, to=to, muted=None, unshown=None, outlasted=None)
    if now.is_mixed:  # an older release announces a replaced alert again if it still sees it, so it does the replacing
        return after, messages
    for name, heir in heirs.items():
        if heir and heir in present and heir in after and after[heir].message:
            if after[name].severity == "error" != after[heir].severity:  # it ends with its harm
                continue
            after[heir] = _with(heir, after[heir], name, after.pop(name), now)
    return after, messages


def _stays_down(name: str, alerts: Mapping[str, Alert], now: Now) -> bool:
    """Return whether a part that came and went is announced as down, which is then the last word about it."""
    cause = CauseId.parse(name)
    if cause.mode is not Mode.UNSTEADY:
        return False
    down = alerts.get(now.heir(cause.subject) or "")
    return down is not None and down is not alerts[name] and bool(down.message)


def _is_news(condition: Condition, alert: Alert, now: int) -> bool:
    is_worse = condition.severity == "error" != alert.severity
    if state_of(alert) in (State.WAITING, State.MUTED) or is_worse or alert.waits or condition.is_overdue:
        return True
    if alert.outlasted and condition.severity == alert.severity:
        return True
    return _has_spread(condition, alert) and now - (alert.spread or alert.since) >= _SPREAD_SECONDS


def _has_spread(condition: Condition, alert: Alert) -> bool:
    """Return whether further nodes have found an error of their own. Each needs its own repair."""
    is_own = condition.severity == "error" and condition.kind in LOCAL
    return bool(alert.message) and is_own and not {*alert.nodes}.issuperset(condition.nodes)


def _with(name: str, alert: Alert, former: str, replaced: Alert, now: Now) -> Alert:
    """Return an alert whose end is also the end of one that it replaced."""
    items = {each.key: each for each in (*items_of(name, alert, now), *items_of(former, replaced, now))}
    return replace(alert, items=tuple(items.values()), to=tuple(dict.fromkeys((*alert.to, *replaced.to))))


def _ended(alerts: Mapping[str, Alert], now: Now) -> tuple[dict[str, Alert], list[Message]]:
    """Return the alerts that are not over, and the messages about those that are."""
    alerts = _narrowed(_outlived(_handed_over(alerts, now), now), now)
    due = _lasted(alerts, CLOSING, now)
    alerts = _still_muted(_handed_back(alerts, due, now), due, now)
    if not now.is_mixed:  # otherwise an older release does the replacing
        alerts = _still_unknown(_with_repairs(alerts, now), due, now)
    left = {name: each for name, each in alerts.items() if name not in due}
    return left, [*_ends({name: alerts[name].to for name in due}, alerts, now)]


def _replaced(alerts: Mapping[str, Alert]) -> list[tuple[str, Item]]:
    """Return the replaced alerts, each after the id of the one that includes it."""
    return [(name, item) for name, alert in alerts.items() for item in alert.items[1:]]


def _replaced_key(name: str, alerts: Mapping[str, Alert]) -> str | None:
    """Return the key under which a problem is still open, as a part of a wider alert."""
    return next((item.key for _, item in _replaced(alerts) if item.id == name), None)


def _handed_over(alerts: Mapping[str, Alert], now: Now) -> dict[str, Alert]:
    """Move replaced alerts about parts that came and went to the alerts about their outages.

    A port came and went, and the alert about its switch replaced that. If the port stays down, both end with the port.
    """
    after = dict(alerts)
    for name, item in _replaced(alerts):
        cause = CauseId.parse(item.id)
        part = cause.subject
        if (
            cause.mode is Mode.UNSTEADY
            and part != name
            and (down := after.get(part))
            and state_of(down) not in (*UNANNOUNCED, *CLOSING)
        ):
            after[name] = replace(after[name], items=tuple(each for each in after[name].items if each != item))
            after[part] = _with(part, down, item.id, replace(after[name], items=(item,)), now)
    return after


def _outlived(alerts: Mapping[str, Alert], now: Now) -> dict[str, Alert]:
    """Return the alerts, with each replaced one about nodes as over if only other nodes still have its problem."""
    after = dict(alerts)
    lasting = {name: alert for name, alert in alerts.items() if state_of(alert) not in CLOSING}
    for name, item in _replaced(lasting):
        wider = after[name]
        if item.kind == wider.kind and item.nodes and not (item.luns or item.cause or item.id in after):
            having = (node for each in now.conditions if each.kind == item.kind for node in each.nodes)
            if unknown_for(item.kind, now).union(having).isdisjoint(item.nodes):
                own = Alert(item.title, item.kind, item.severity, wider.since, item.nodes, wider.message, wider.to)
                after[item.id] = in_state(replace(own, items=(item,), down=""), State.ENDING, now.time)
                after[name] = replace(wider, items=tuple(each for each in wider.items if each != item))
    return after


def _narrowed(alerts: Mapping[str, Alert], now: Now) -> dict[str, Alert]:
    """Return the alerts, with each replaced warning as over if nodes that were silent do not see its cause.

    While only one node reports, the alert about its port can replace that about the switch, and last much longer.
    """
    after, current = dict(alerts), {condition.id for condition in now.conditions}
    lasting = {name: alert for name, alert in alerts.items() if state_of(alert) not in CLOSING}
    for name, item in _replaced(lasting):
        heir = after[name]
        if not _is_wider_warning(item, heir):
            continue
        has_returned = bool(set(item.nodes).difference(heir.nodes, now.unknown))
        is_absent = item.id not in after and item.id not in current
        if has_returned and is_absent and now.heir(item.id) is None:
            own = _to_be_repeated(_as_announced(_alert_of(item, heir, now), item, heir, now), now)
            after[item.id] = in_state(replace(own, is_narrowed=True), State.ENDING, now.time)
        # if it was announced again, it has its own end too
        if item.id in after and any(own.key == item.key for own in after[item.id].items):
            after[name] = replace(heir, items=tuple(each for each in heir.items if each != item))
    return after


def _is_wider_warning(item: Item, heir: Alert) -> bool:
    """Return whether a replaced warning about a cause has more nodes than its heir. An error ends with its harm."""
    is_of_cause = item.cause is not None and is_of_paths(item)
    return is_of_cause and item.severity != "error" and set(item.nodes) > set(heir.nodes)


def _handed_back(alerts: Mapping[str, Alert], ending: Collection[str], now: Now) -> dict[str, Alert]:
    """Return the alerts, in which replaced ones that are back count as announced, so that they get their end.

    That is so if the wider one is `ending`, or if an error is back as a warning. Others are announced anew.
    """
    after = dict(alerts)
    for name, item in _replaced(alerts):
        own, wider, is_error = after.get(item.id), after[name], item.severity == "error"
        is_eased = own is not None and is_error and own.severity != "error"
        if own and state_of(own) in UNANNOUNCED and (is_eased or name in ending):
            told = _as_announced(own, item, wider, now)
            eased = State.FADING if state_of(own) is State.HIDDEN else State.EASING
            after[item.id] = in_state(told, eased, now.time) if is_eased else _to_be_repeated(told, now)
            after[name] = replace(wider, items=tuple(each for each in wider.items if each != item))
    return after


def _still_muted(alerts: Mapping[str, Alert], ending: Collection[str], now: Now) -> dict[str, Alert]:
    """Reopen the replaced alerts whose problems are muted, so that they do not end with the wider one."""
    after, muted = dict(alerts), {found.id: found for found in now.conditions if found.muted}
    for name, item in _replaced(alerts):
        if name in ending and item.id not in after and (found := muted.get(item.id)):
            own = _titled(Alert("", item.kind, item.severity, found.since or alerts[name].since, item.nodes), found)
            after[item.id] = in_state(_as_announced(own, item, alerts[name], now), State.MUTED, now.time)
    return after


def _with_repairs(alerts: Mapping[str, Alert], now: Now) -> dict[str, Alert]:
    """Note in each closing alert which replaced ones are seen to be over, because their nodes may fall silent next."""
    after, current = dict(alerts), {condition.id for condition in now.conditions}
    for name, alert in alerts.items():
        if state_of(alert) in CLOSING:
            over = {item.id for item in alert.items[1:] if item.id not in current and not _is_out_of_sight(item, now)}
            after[name] = replace(alert, repaired=tuple(sorted(over.union(alert.repaired) - current)))
        elif alert.repaired:
            after[name] = replace(alert, repaired=())
    return after


def _still_unknown(alerts: Mapping[str, Alert], ending: Collection[str], now: Now) -> dict[str, Alert]:
    """Reopen the replaced alerts whose repair no node has seen, so that they do not end with the wider one."""
    after = dict(alerts)
    for name, item in _replaced(alerts):
        wider = alerts[name]
        if name not in ending or item.id in after or item.id in wider.repaired:
            continue
        own = _alert_of(item, wider, now)
        if item.severity == "error":
            own = replace(own, impact=deadline.NO_IMPACT)
        after[item.id] = _to_be_repeated(_as_announced(own, item, wider, now), now)
    return after


def _alert_of(item: Item, wider: Alert, now: Now) -> Alert:
    """Return a replaced alert as one of its own, without a condition to describe it."""
    own = Alert(item.title, item.kind, item.severity, wider.since, item.nodes, down="")
    return replace(own, expected=now.expected(item), is_slow=mode_of(item.id) is Mode.SLOW)


def _is_out_of_sight(item: Item, now: Now) -> bool:
    """Return whether the nodes of a replaced alert are silent, or a further failure hides its cause."""
    if item.nodes and unknown_for(item.kind, now).issuperset(item.nodes):
        return True
    if item.severity == "error" and not is_harming(item.nodes, now.conditions):  # it ends with its harm
        return False
    return item.cause is not None and now.heir(item.id) not in (None, item.id)


def _to_be_repeated(alert: Alert, now: Now) -> Alert:
    """Return an alert that outlasts a wider one. It is sent again once it is due, unless older releases decide too."""
    if now.is_mixed or state_of(alert) is not State.OPEN:
        return alert
    return replace(alert, outlasted=now.time)


def _as_announced(own: Alert, item: Item, wider: Alert, now: Now) -> Alert:
    """Return an alert as it was announced before a wider one replaced it."""
    pagers = {name for name, route in now.routes.items() if route.only_errors}
    to = tuple(route for route in wider.to if item.severity == "error" or route not in pagers)
    return replace(own, severity=item.severity, message=wider.message, to=to, items=(item,))


def _ends(wanted: Mapping[str, Collection[str]], alerts: Mapping[str, Alert], now: Now) -> Iterator[Message]:
    # A repair gets its own subject. Older releases write one message, whose id must be the same on every node.
    repaired = {name: to for name, to in wanted.items() if ending_of(alerts[name], now) is Ending.REPAIRED}
    others = {name: to for name, to in wanted.items() if name not in repaired}
    groups = [wanted] if now.is_mixed else [repaired, others]
    for told, to in (shared for group in groups for shared in _shared(group, alerts, now)):
        message = wording.end(told, to, now)
        # a replaced alert ends too, unless it is open again
        replaced = (item for each in told.values() for item in each.items[1:] if item.id not in alerts)
        yield replace(message, alerts=(*message.alerts, *replaced))


def _reminders(alerts: Mapping[str, Alert], reminded: Mapping[str, int], now: Now) -> Iterator[tuple[str, Message]]:
    """Yield the routes that get their open alerts again, each with the message."""
    for name, route in now.routes.items():
        known = {
            key: each
            for key, each in _worst_first(alerts).items()
            if name in each.to and state_of(each) in (State.OPEN, State.EASING) and each.kind != IO_FAILED
        }
        if known and route.remind_hours:
            last = max(reminded.get(name, 0), min(each.since for each in known.values()))
            if now.time - last >= route.remind_hours * 3600:
                yield name, wording.reminder(known, (name,), now)


def _due(times: Mapping[str, int], alerts: Mapping[str, Alert], now: int) -> set[str]:
    """Return the alerts whose time has come, and those that share their message."""
    kinds = {alerts[name].kind for name, time in times.items() if time <= now}
    alike = kinds.intersection(_TOGETHER)
    return {
        name for name, time in times.items() if kinds and (time <= now + _SOON_SECONDS or alerts[name].kind in alike)
    }


def _shared(
    wanted: Mapping[str, Collection[str]], alerts: Mapping[str, Alert], now: Now
) -> Iterator[tuple[dict[str, Alert], tuple[str, ...]]]:
    """Yield the alerts of each message with its routes, so that a route gets one. `wanted`: the routes by alert."""
    worst_first, routes = _worst_first({name: alerts[name] for name in wanted}), dict[tuple[str, ...], list[str]]()
    for route in now.routes:
        routes.setdefault(tuple(name for name in worst_first if route in wanted[name]), []).append(route)
    for names in sorted(filter(None, routes), key=len, reverse=True):
        yield {name: alerts[name] for name in names}, tuple(routes[names])


def _worst_first(alerts: Mapping[str, Alert]) -> dict[str, Alert]:
    return dict(
        sorted(
            alerts.items(),
            key=lambda each: (SEVERITIES.index(each[1].severity), -len(each[1].nodes), natural(each[0])),
        )
    )


def _wanting(condition: Condition, routes: Mapping[str, Route]) -> tuple[str, ...]:
    """Return the routes that get an alert. Proxmox VE does not get what it reports itself."""
    return tuple(
        name
        for name, route in routes.items()
        if not (condition.by_proxmox and route.is_proxmox) and (condition.severity == "error" or not route.only_errors)
    )


def _owed(condition: Condition, alert: Alert, routes: Mapping[str, Route]) -> tuple[str, ...]:
    """Return the routes that did not get an announced alert because of notifications that no longer cover it.

    Release 0.3 leaves alerts to Proxmox VE by their kind, and does not record it.
    """
    if condition.kind not in by_proxmox.KINDS:
        return ()
    return tuple(
        name
        for name in _wanting(condition, routes)
        if routes[name].is_proxmox and (alert.is_left or name not in alert.to)
    )
