"""Decide which messages are due, from the current problems and the record of what was announced."""

from __future__ import annotations

import hashlib
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from datetime import UTC, datetime, tzinfo
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.alerts import by_proxmox, failed_io
from pathfleet.core.alerts.conditions import UNSTEADY_SECONDS, Condition, is_harming
from pathfleet.core.alerts.record import Alert, Event, Expected, Item, Message, Record
from pathfleet.core.alerts.room import fitted
from pathfleet.core.alerts.routes import Route
from pathfleet.core.doctor.findings import SEVERITIES, TOGETHER
from pathfleet.core.doctor.harm import Harm
from pathfleet.core.doctor.rules import BY_CODE, RULES
from pathfleet.core.doctor.rules.failed_io import IO_FAILED
from pathfleet.core.fabric.causes import STALLED, UNSTEADY
from pathfleet.core.fabric.naming import listed
from pathfleet.core.quantities import duration_text
from pathfleet.core.typed import natural

#: A problem is over after it was absent for this time, so that one that returns is not reported again.
OVER_SECONDS: Final = 60
#: Problems of these kinds often begin on many nodes at the same time. They share a message.
_TOGETHER: Final = ("report", "daemon", *(rule.code for rule in RULES if TOGETHER in rule.groups))
#: So do all alerts that are due within this time.
_SOON_SECONDS: Final = 20
#: Nodes find these one after the other. Further ones are announced at most this often.
_LOCAL: Final = frozenset(rule.code for rule in RULES if rule.is_local)
_SPREAD_SECONDS: Final = 60
#: Proxmox VE renews its report every 10 s. An alert that was left to it is sent if the report lacks it for this time.
_UNSHOWN_SECONDS: Final = 25
#: These also end without a repair: by `accept`, `storage retire`, `cluster leave`, or a LUN on demand.
_MAY_LEAVE: Final = (
    *("lun", "path", "luns-missing", "luns-failed", "luns-without-map", "luns-below-expected"),
    *("nvme-controller-gone", "login", "etcd-member-down"),
)
#: These end when the agent reports again, even if it cannot tell the state of LUNs.
_OF_SILENCE: Final = ("report", "node-not-reporting", "report-stale", "node-unknown")
_SHOWN: Final = 20
_LUNS_SHOWN: Final = 50
_EASED: Final = "No longer an error: "
#: An alert ends by a repair, because its LUNs or paths are no longer expected, or in both ways or an unknown one.
_RESOLVED, _GIVEN_UP, _CLOSED = "Resolved: ", "No longer expected: ", "Closed: "
_PREFIXES: Final[Mapping[Event, str]] = {"begin": "", "reminder": "Still open: "}


class Now(Struct, frozen=True):
    """What a decision depends on. `time`: epoch seconds. `unknown`: nodes whose state is unknown.

    `heir` returns the id of the condition that includes a former one, the former id if its end is unknown, or None if
    it ended. `page`: the address of the web UI. `cluster`: its name. `harm` returns that of some conditions.
    `expected` returns what is expected of the LUNs of an alert. `without_daemon`: nodes whose agents report that
    multipathd does not work. `is_removed` returns whether a node is no longer in the cluster. `is_unmeasured`
    returns whether a former condition is a slow part that no I/O has shown to be fast again.
    """

    time: int
    conditions: tuple[Condition, ...]
    routes: Mapping[str, Route]
    unknown: frozenset[str] = frozenset()
    heir: Callable[[str], str | None] = lambda _: None
    page: str | None = None
    zone: tzinfo = UTC
    cluster: str = ""
    harm: Callable[[Collection[Condition]], Sequence[Harm]] = lambda _: ()
    expected: Callable[[Item], Expected] = lambda _: ()
    without_daemon: frozenset[str] = frozenset()
    is_removed: Callable[[str], bool] = lambda _: False
    is_unmeasured: Callable[[str], bool] = lambda _: False


def follow(record: Record, now: Now) -> Record:
    """Return the next record, with the messages that are due now."""
    now = replace(now, conditions=fitted(now.conditions, record.alerts))
    present = {each.id: each for each in now.conditions if not each.muted}
    alerts = {**_current(record.alerts, present, now), **_absent(record.alerts, now)}
    alerts, eased = _eased(_handed_back(alerts, (), now), present, now)
    alerts, begun = _announced(alerts, present, now)
    alerts, ended = _ended({**alerts, **_muted(record.alerts, now)}, now)
    reminders = dict(_reminders(alerts, record.reminded, now))
    return replace(
        record,
        alerts=alerts,
        messages=(*record.messages, *eased, *begun, *ended, *reminders.values()),
        reminded={**record.reminded, **dict.fromkeys(reminders, now.time)},
    )


def _current(known: Mapping[str, Alert], present: Mapping[str, Condition], now: Now) -> dict[str, Alert]:
    """Return the alerts of current problems. A new one needs a settled condition."""
    found = {}
    for name, each in present.items():
        before = known.get(name)
        if before and before.message:
            unshown = (before.unshown or now.time) if _owed(each, before, now.routes) else None
            is_eased = before.severity == "error" != each.severity and not _may_harm(before, now)
            eased = (before.eased or now.time) if is_eased else None
            found[name] = failed_io.waiting(each, replace(before, over=None, unshown=unshown, eased=eased), now.time)
        elif before or each.settled:
            # a part that was replaced begins anew
            before = None if before and before.over and before.over < each.first_loss else before
            began = before.since if before else min(now.time, each.since or now.time)
            found[name] = Alert(each.title, each.kind, each.severity, began, each.nodes)
    return found


def _muted(known: Mapping[str, Alert], now: Now) -> dict[str, Alert]:
    """Return the muted alerts that were announced. They stay, because only their end closes an incident."""
    return {
        each.id: replace(alert, over=None, muted=alert.muted or now.time)
        for each in now.conditions
        if each.muted and (alert := known.get(each.id)) and alert.message
    }


def _absent(known: Mapping[str, Alert], now: Now) -> dict[str, Alert]:
    """Return the alerts without a condition. They are over, unless it is unknown or a wider one has them.

    A part that comes and goes keeps its start time even before it is announced, because another failure can hide it.
    """
    named, found = {each.id for each in now.conditions}, {}
    for name, alert in known.items():
        waits = name.startswith(UNSTEADY) and now.time - (alert.over or now.time) < UNSTEADY_SECONDS
        if (alert.message or waits) and name not in named:
            is_unknown = (
                alert.kind != IO_FAILED and bool(alert.nodes) and _unknown(alert.kind, now).issuperset(alert.nodes)
            )
            heir = None if is_unknown else now.heir(name)
            # a part whose paths were accepted as gone is still down, but no problem
            is_given_up = heir == name and {*_given_up(alert, now)} == {True}
            goes_on = is_unknown or (heir is not None and not is_given_up)
            is_eased = goes_on and not is_unknown and _has_lost_its_harm(name, alert, now)
            over = alert.over or (now.time if is_eased or not goes_on else None)
            over = now.time if alert.eased and not goes_on else over  # until now, it was only no error
            found[name] = replace(alert, over=over, eased=over if is_eased else None)
    return found


def _unknown(kind: str, now: Now) -> frozenset[str]:
    """Return the nodes on which the end of such a problem cannot be seen."""
    return now.unknown - now.without_daemon if kind in _OF_SILENCE else now.unknown


def _may_harm(alert: Alert, now: Now) -> bool:
    """Return whether an error may only look better, because a node that had no path no longer reports."""
    return is_harming(alert.nodes, (each for each in now.conditions if each.kind == "last-report-failed"))


def _has_lost_its_harm(name: str, alert: Alert, now: Now) -> bool:
    """Return whether the error about a cause now belongs to a warning or to maintenance."""
    is_of_cause = alert.severity == "error" and name.partition(":")[0] not in BY_CODE
    luns = {wwid for item in alert.items[:1] if len(item.luns) < _LUNS_SHOWN for wwid in item.luns}
    near = (each for each in now.conditions if not (luns and each.luns and luns.isdisjoint(each.luns)))
    return is_of_cause and not is_harming(alert.nodes, near)


def _eased(
    alerts: Mapping[str, Alert], present: Mapping[str, Condition], now: Now
) -> tuple[dict[str, Alert], list[Message]]:
    """Turn errors into the warnings that they have become. For routes that only get errors, this is their end."""
    times = {name: each.eased + OVER_SECONDS for name, each in alerts.items() if each.eased and name in present}
    due = _due(times, alerts, now.time)
    alerts = _handed_back(alerts, due, now)
    pagers = {name for name, route in now.routes.items() if route.only_errors}
    messages = [*_ends({name: pagers.intersection(alerts[name].to) for name in due}, alerts, now)]
    after, lowered = dict(alerts), dict[str, list[Item]]()
    for name in due:
        each, (item, *included) = present[name], _items(name, alerts[name], now)
        lowered[name] = [own for own in included if own.severity == "error" and own.id not in alerts]
        included = [replace(own, severity=each.severity) for own in included]
        items = replace(item, severity=each.severity, title=each.title), *included
        to = tuple(route for route in alerts[name].to if route not in pagers)
        after[name] = replace(alerts[name], severity=each.severity, title=each.title, items=items, to=to)
    for told, to in _shared({name: after[name].to for name in due}, after, now):
        parts = _beginning([replace(present[name], since=each.since) for name, each in told.items()], now)
        # the errors that it replaced are none either
        replaced = [replace(own, severity=each.severity) for name, each in told.items() for own in lowered[name]]
        message = _message("begin", told, parts, to, now)
        messages.append(replace(message, alerts=(*message.alerts, *replaced)))
    # `spread` gives the message about a further error an id of its own
    return after | {name: replace(after[name], eased=None, spread=now.time) for name in due}, messages


def _announced(
    alerts: Mapping[str, Alert], present: Mapping[str, Condition], now: Now
) -> tuple[dict[str, Alert], list[Message]]:
    """Announce the problems that have lasted long enough or became errors. They replace the alerts they include."""
    new = {name: each for name, each in present.items() if each.settled and _is_news(each, alerts[name], now.time)}
    new = {name: each for name, each in new.items() if not _stays_down(name, alerts, now)}
    late = {
        name: each
        for name, each in present.items()
        if each.settled and name not in new and now.time - (alerts[name].unshown or now.time) >= _UNSHOWN_SECONDS
    }
    due = _due({name: failed_io.due_at(each, alerts[name]) for name, each in new.items()}, alerts, now.time)
    wanted = {name: _wanting(new[name], now.routes) for name in due}
    wanted |= {name: _owed(each, alerts[name], now.routes) for name, each in late.items()}
    new, due = new | late, {*wanted}
    heirs = {name: now.heir(name) for name, each in alerts.items() if each.message and name not in present}
    after, messages = dict(alerts), list[Message]()
    for name in due:
        each, (before, *included) = new[name], _items(name, alerts[name], now)
        item = Item(
            before.key, name, each.kind, each.severity, each.title, each.nodes, each.luns[:_LUNS_SHOWN], each.cause
        )
        after[name] = replace(
            alerts[name],
            title=each.title,
            severity=each.severity,
            nodes=each.nodes,
            is_left=each.by_proxmox and any(route.is_proxmox for route in now.routes.values()),
            items=(item, *included),
            spread=now.time if _has_spread(each, alerts[name]) else alerts[name].spread,
            marks=each.marks,
            marked=now.time if each.marks else None,
            waits=None,
            expected=now.expected(item),
        )
    for told, to in _shared(wanted, after, now):
        earlier = [alerts[name].title for name, heir in heirs.items() if heir in told]
        parts = _beginning([replace(new[name], since=each.since) for name, each in told.items()], now)
        parts += ["This includes what was reported before:\n" + "\n".join(earlier[:_SHOWN])] if earlier else []
        messages.append(_message("begin", told, parts, to, now))
    sent = {item.id: each.id for each in reversed(messages) for item in each.alerts}
    for name in due:
        to = tuple(dict.fromkeys((*after[name].to, *wanted[name])))
        message = after[name].message or sent.get(name) or message_id("begin", name)
        after[name] = replace(after[name], message=message, to=to, muted=None, unshown=None)
    for name, heir in heirs.items():
        if heir and heir in present and heir in after and after[heir].message:
            if after[name].severity == "error" != after[heir].severity:  # it ends with its harm
                continue
            after[heir] = _with(heir, after[heir], name, after.pop(name), now)
    return after, messages


def _stays_down(name: str, alerts: Mapping[str, Alert], now: Now) -> bool:
    """Return whether a part that came and went is announced as down, which is then the last word about it."""
    down = alerts.get(now.heir(name.removeprefix(UNSTEADY)) or "") if name.startswith(UNSTEADY) else None
    return down is not None and down is not alerts[name] and bool(down.message)


def _is_news(condition: Condition, alert: Alert, now: int) -> bool:
    if (
        not alert.message
        or alert.muted
        or alert.waits
        or (condition.severity == "error" and alert.severity != "error")
    ):
        return True
    return _has_spread(condition, alert) and now - (alert.spread or alert.since) >= _SPREAD_SECONDS


def _has_spread(condition: Condition, alert: Alert) -> bool:
    """Return whether further nodes have found an error of their own. Each needs its own repair."""
    is_own = condition.severity == "error" and condition.kind in _LOCAL
    return bool(alert.message) and is_own and not {*alert.nodes}.issuperset(condition.nodes)


def _with(name: str, alert: Alert, former: str, replaced: Alert, now: Now) -> Alert:
    """Return an alert whose end is also the end of one that it replaced."""
    items = {each.key: each for each in (*_items(name, alert, now), *_items(former, replaced, now))}
    return replace(alert, items=tuple(items.values()), to=tuple(dict.fromkeys((*alert.to, *replaced.to))))


def _items(name: str, alert: Alert, now: Now) -> tuple[Item, ...]:
    added = min((route.added for route in now.routes.values()), default=0)  # two clusters can have one name
    key = hashlib.sha256(f"{now.cluster}\n{added}\n{name}".encode()).hexdigest()[:32]
    return alert.items or (Item(key, name, alert.kind, alert.severity, alert.title, alert.nodes),)


def _ended(alerts: Mapping[str, Alert], now: Now) -> tuple[dict[str, Alert], list[Message]]:
    """Return the alerts that are not over, and the messages about those that are."""
    alerts = _outlived(_handed_over(alerts, now), now)
    over = {name: each.over + OVER_SECONDS for name, each in alerts.items() if each.over and each.message}
    due = _due(over, alerts, now.time)
    alerts = _handed_back(alerts, due, now)
    left = {name: each for name, each in alerts.items() if name not in due}
    return left, [*_ends({name: alerts[name].to for name in due}, alerts, now)]


def _handed_over(alerts: Mapping[str, Alert], now: Now) -> dict[str, Alert]:
    """Return the alerts, in which a replaced one about a part that came and went belongs to that of its outage."""
    after = dict(alerts)
    for name, item in [(name, item) for name, each in alerts.items() for item in each.items[1:]]:
        part = item.id.removeprefix(UNSTEADY)
        if part not in (item.id, name) and (down := after.get(part)) and down.message and not down.over:
            after[name] = replace(after[name], items=tuple(each for each in after[name].items if each != item))
            after[part] = _with(part, down, item.id, replace(after[name], items=(item,)), now)
    return after


def _outlived(alerts: Mapping[str, Alert], now: Now) -> dict[str, Alert]:
    """Return the alerts, with each replaced one about nodes as over if only other nodes still have its problem."""
    after = dict(alerts)
    for name, item in [(name, item) for name, each in alerts.items() if not each.over for item in each.items[1:]]:
        wider = after[name]
        if item.kind == wider.kind and item.nodes and not (item.luns or item.cause or item.id in after):
            having = (node for each in now.conditions if each.kind == item.kind for node in each.nodes)
            if _unknown(item.kind, now).union(having).isdisjoint(item.nodes):
                own = Alert(item.title, item.kind, item.severity, wider.since, item.nodes, wider.message, wider.to)
                after[item.id] = replace(own, over=now.time, items=(item,))
                after[name] = replace(wider, items=tuple(each for each in wider.items if each != item))
    return after


def _handed_back(alerts: Mapping[str, Alert], ending: Collection[str], now: Now) -> dict[str, Alert]:
    """Return the alerts, in which replaced ones that are back count as announced, so that they get their end.

    That is so if the wider one is `ending`, or if an error is back as a warning. Others are announced anew.
    """
    after = dict(alerts)
    for name, item in [(name, item) for name, each in alerts.items() for item in each.items[1:]]:
        own, wider, is_error = after.get(item.id), after[name], item.severity == "error"
        is_eased = own is not None and is_error and own.severity != "error"
        if own and not own.message and (is_eased or name in ending):
            to = tuple(
                each for each in wider.to if is_error or each not in now.routes or not now.routes[each].only_errors
            )
            eased = now.time if is_eased else None
            after[item.id] = replace(
                own, severity=item.severity, message=wider.message, to=to, items=(item,), eased=eased
            )
            after[name] = replace(wider, items=tuple(each for each in wider.items if each != item))
    return after


def _ends(wanted: Mapping[str, Collection[str]], alerts: Mapping[str, Alert], now: Now) -> Iterator[Message]:
    for told, to in _shared(wanted, alerts, now):
        parts = [_end(each, now) for each in told.values()][:_SHOWN]
        message = _message("end", told, parts, to, now)
        # a replaced alert ends too, unless it is open again
        replaced = (item for each in told.values() for item in each.items[1:] if item.id not in alerts)
        yield replace(message, alerts=(*message.alerts, *replaced))


def _reminders(alerts: Mapping[str, Alert], reminded: Mapping[str, int], now: Now) -> Iterator[tuple[str, Message]]:
    """Yield the routes that get their open alerts again, each with the message."""
    for name, route in now.routes.items():
        known = {
            key: each
            for key, each in _worst_first(alerts).items()
            if name in each.to and not (each.over or each.muted)
        }
        if known and route.remind_hours:
            last = max(reminded.get(name, 0), min(each.since for each in known.values()))
            if now.time - last >= route.remind_hours * 3600:
                parts = [f"{each.title}.\nSince {_moment(each.since, now.zone)}." for each in known.values()][:_SHOWN]
                yield name, _message("reminder", known, parts, (name,), now)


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


def message_id(event: str, *about: str) -> str:
    """Return the Message-ID of an event. It is always the same, so that mail clients show a repetition once."""
    digest = hashlib.sha256("\n".join((event, *about)).encode()).hexdigest()
    return f"<{digest[:40]}@alerts.pathfleet>"


def _message(event: Event, alerts: Mapping[str, Alert], parts: list[str], to: tuple[str, ...], now: Now) -> Message:
    first, *others = alerts.values()
    more = len(alerts) - _SHOWN
    parts += [f"And {more} more."] if more > 0 else []
    parts += [now.page] if now.page else []
    items = tuple(_items(name, each, now)[0] for name, each in alerts.items())
    severity = "" if event == "end" else f"{first.severity}: "
    tag = f"[{now.cluster}] {severity}" if now.cluster else ""
    title = (_headline(items[0], now) if event == "begin" else first.title) + (
        f", and {len(others)} more" if others else ""
    )
    about = [f"{name} {each.since}" for name, each in sorted(alerts.items())]
    about += [f"{now.time} {to}"] if event == "reminder" else []
    about += [f"unmuted {each.muted}" for each in alerts.values() if each.muted and event == "begin"]
    about += [f"spread {each.spread}" for each in alerts.values() if each.spread and event == "begin"]
    about += [f"unshown {each.unshown}" for each in alerts.values() if each.unshown and event == "begin"]
    about += [f"marked {each.marked}" for each in alerts.values() if each.marked and event == "begin"]
    about += [f"eased {each.eased}" for each in alerts.values() if each.eased]
    about += ["worse"] if event == "begin" and any(each.message for each in alerts.values()) else []
    endings = {_ending(each, now) for each in alerts.values() if event == "end"}
    prefix = _PREFIXES[event] if not endings else endings.pop() if len(endings) == 1 else _CLOSED
    prefix = _EASED if first.eased and event != "reminder" else prefix
    return Message(
        message_id(event, *about),
        event,
        first.severity,
        now.time,
        _clean(tag + prefix + title),
        "\n".join(map(_clean, "\n\n".join(parts).split("\n"))) + "\n",
        to,
        first.message,
        items[0].key,
        now.cluster,
        items,
    )


def _headline(item: Item, now: Now) -> str:
    """Return the title of an alert. If LUNs have no path, that comes before the part."""
    effect = next(each.effect for each in now.conditions if each.id == item.id)
    lost, found, _ = effect.partition(" no path")
    return f"{lost}{found}. {item.title}" if found and item.cause and item.severity == "error" else item.title


def _clean(line: str) -> str:
    """Return a line without control characters, because devices choose some names."""
    return "".join(each if each.isprintable() else "\N{REPLACEMENT CHARACTER}" for each in line)


def _beginning(conditions: Sequence[Condition], now: Now) -> list[str]:
    """Return the paragraphs about new alerts: their harm with one line for each, then their details."""
    harm, shown = now.harm(conditions), conditions[:_SHOWN]
    lines = [f"{each.severity}: {each.text}" for each in harm]
    lines += [f"  {each.short_id}  {each.title}: {each.action}" for each in shown if each.action]
    details = [_paragraph(each, now.zone, with_users=not harm) for each in shown]
    return ["\n".join(lines), "Details:", *details] if lines else details


def _paragraph(condition: Condition, zone: tzinfo, *, with_users: bool) -> str:
    lines = (
        f"{condition.short_id}  {condition.title}.".lstrip(),
        condition.effect if with_users else condition.evidence or condition.effect,
        condition.guests,
        condition.remedy,
        condition.note and f"Note: {condition.note}",
        f"Since {_moment(condition.since or 0, zone)}.",
    )
    return "\n".join(filter(None, lines))


def _given_up(alert: Alert, now: Now) -> list[bool]:
    """Return for each LUN of an alert whether less of it is expected than before. Empty if that is unknown."""
    after = now.expected(alert.items[0]) if alert.expected and alert.items else ()
    return [
        nodes < max(before[0], 1) or (having >= before[1] and paths < before[2])
        for before, (nodes, having, paths) in zip(alert.expected, after, strict=False)
    ]


def _removed(alert: Alert, now: Now) -> tuple[str, ...]:
    """Return the nodes of an alert about their agents or multipathd that were removed from the cluster."""
    is_of_nodes = alert.kind in (*_OF_SILENCE, "daemon", "last-report-failed") or alert.kind in _LOCAL
    return tuple(filter(now.is_removed, alert.nodes)) if is_of_nodes else ()


def _is_unmeasured(alert: Alert, now: Now) -> bool:
    """Return whether an alert about latency ends only for lack of samples. Error counters need no I/O."""
    return alert.title.endswith(" is slow") and any(now.is_unmeasured(each.id) for each in alert.items[:1])


def _ending(alert: Alert, now: Now) -> str:
    """Return the start of the subject for an alert that is over."""
    if alert.kind == IO_FAILED:
        return failed_io.PREFIX
    if removed := _removed(alert, now):
        return _GIVEN_UP if removed == alert.nodes else _CLOSED
    if _is_unmeasured(alert, now):
        return _CLOSED
    fell = _given_up(alert, now)
    if fell and all(fell):
        return _GIVEN_UP
    return _CLOSED if alert.kind in _MAY_LEAVE and (any(fell) or not fell) else _RESOLVED


def _end(alert: Alert, now: Now) -> str:
    if alert.kind == IO_FAILED:
        return f"{alert.title}.\n{failed_io.ENDING}"
    if alert.eased and any(each.id.startswith(STALLED) for each in alert.items[:1]):
        return f"{alert.title}.\nThe part still fails. No stall has been seen since {_moment(alert.eased, now.zone)}."
    if alert.eased:
        return f"{alert.title}.\nThis goes on, but has not been an error since {_moment(alert.eased, now.zone)}."
    end, ending = alert.over or alert.since, _ending(alert, now)
    part = alert.title.removesuffix(" is down")
    text = f"{part} works again" if part != alert.title else f"This is over: {alert.title}"
    if ending == _GIVEN_UP:
        text = f"{alert.title}.\nWhat was missing is no longer expected: it was accepted, retired or released"
    if ending == _GIVEN_UP and (removed := _removed(alert, now)):
        text = f"{alert.title}.\nRemoved from the cluster: {listed(removed, _SHOWN)}"
    if ending == _CLOSED:
        text = f"This is no longer a problem: {alert.title}.\nWhat was missing is back, or is no longer expected"
    if _is_unmeasured(alert, now):
        text = f"{alert.title}.\nIt has too little I/O to be measured, so it may still be slow"
    if alert.kind == "last-report-failed":
        text += ".\nI/O that failed while no agent ran is not noted. Check the guests and mounts on these LUNs"
    word = "Resolved" if ending == _RESOLVED else "Closed"
    return f"{text}.\n{word} at {_moment(end, now.zone)}, after {duration_text(end - alert.since)}."


def _moment(time: int, zone: tzinfo) -> str:
    return f"{datetime.fromtimestamp(time, zone):%Y-%m-%d %H:%M:%S %Z}"
