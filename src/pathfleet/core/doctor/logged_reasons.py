"""Give the matches of rules their reason from the logs of nodes."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence

from msgspec.structs import replace

from pathfleet.core.doctor.findings import Examined, Match, Rule
from pathfleet.core.doctor.problems.outputs import listed
from pathfleet.core.facts.boot.facts import Session
from pathfleet.core.logs import reasons
from pathfleet.core.logs.kinds import MOST_EVENTS, as_evidence, rank
from pathfleet.core.maps import nvme
from pathfleet.core.report.fabric import portal_of
from pathfleet.core.report.log_events import QUIET_SECONDS, Event, LogEvent
from pathfleet.core.text.remedy import Steps, step, verbatim

#: An event with its node.
_Logged = tuple[str, Event]


def _evidence(logged: Iterable[_Logged]) -> tuple[LogEvent, ...]:
    return tuple(as_evidence(node, event) for node, event in list(dict.fromkeys(logged))[:MOST_EVENTS])


def _events(node: str, examined: Examined, seconds: int | None = None) -> list[Event]:
    """Return the events of a node about its present devices, or only those of the last `seconds`."""
    log = examined.logs.get(node)
    if log is None:
        return []
    now = log.as_of if examined.is_audit else examined.now
    start = None if now is None or seconds is None else now - seconds
    return [event for event in reasons.since_or_offline(log.events, start) if not event.is_former]


def _first_step(node: str, reason: Event, examined: Examined) -> str:
    result = examined.results.get(node)
    return reasons.first_step(reason, reasons.mtu_of(reason, result.networks if result else ()))


def _with_reasons(
    match: Match, logged: Sequence[_Logged], examined: Examined, *, rest: Steps, has_session: bool
) -> Match:
    """Return a match with the steps for each kind of reason. `rest`: the steps for what these do not explain."""
    by_kind = defaultdict[str, list[_Logged]](list)
    for node, reason in sorted(logged, key=lambda pair: rank(pair[1])):
        by_kind[reason.kind].append((node, reason))
    texts = []
    for alike in by_kind.values():
        node, reason = alike[0]
        texts += [f"For {_places(alike)}, {reasons.clause(reason)}.", _first_step(node, reason, examined)]
        if reason.kind in reasons.LOGIN_REASONS and not reason.device.startswith("nvme"):
            texts.append(reasons.login_again(reason, has_session=has_session))
        if not has_session and len(alike) > 1:
            texts.append("Do the same for the other records.")
    steps = tuple(map(verbatim, texts))
    if rest:
        return match.with_evidence(events=_evidence(logged)).with_wording(steps=(*steps, step("For the rest:"), *rest))
    best = min((reason for _, reason in logged), key=rank)
    return match.with_evidence(events=_evidence(logged)).with_wording(
        steps=steps, action=reasons.words_for(best).action
    )


def _places(logged: Iterable[_Logged]) -> str:
    places = (f"{node} at {portal_of(event.target)}" if event.target else node for node, event in logged)
    return listed(dict.fromkeys(places))


def _shared_clause(logged: Iterable[_Logged]) -> str:
    """Return the end of a title, which is empty if the reasons differ."""
    first, *others = {reasons.clause(reason) for _, reason in logged}
    return "" if others else f": {first}"


def _login_faults(node: str, records: Iterable[Session], examined: Examined) -> Iterator[_Logged]:
    """Yield why these node records have no session."""
    events = _events(node, examined)
    for record in records:
        target = f"{record.target}@{record.portal}"
        reason = reasons.portal_reason(events, target)
        if reason:
            yield node, replace(reason, target=target)


def _refusals(node: str, records: Iterable[Session], examined: Examined) -> Iterator[_Logged]:
    """Yield the faults of logins, except at portals that do not answer. Those may be unused on purpose."""
    for _, reason in _login_faults(node, records, examined):
        if reason.kind != reasons.UNREACHABLE:
            yield node, reason


def with_login_faults(match: Match, records: Sequence[Session], examined: Examined) -> Match:
    """Return a match about nodes without any session, with the reasons why their logins have failed."""
    logged = [fault for node in match.nodes for fault in _login_faults(node, records, examined)]
    return _without_sessions(match, match.wording.title, records, logged, examined)


def with_refusals(match: Match, records: Sequence[Session], examined: Examined) -> Match:
    """Return a match about node records without a session, with the reasons why their logins have failed."""
    logged = [refusal for node in match.nodes for refusal in _refusals(node, records, examined)]
    portals = listed(dict.fromkeys(record.portal for record in records))
    title = f"{listed(match.nodes)} cannot log in to {portals}"
    return _without_sessions(match, title, records, logged, examined)


def _without_sessions(
    match: Match, title: str, records: Sequence[Session], logged: Sequence[_Logged], examined: Examined
) -> Match:
    """Return a match with the reasons for its records. It gets the `title` if each of them has one."""
    if not logged:
        return match
    if len(logged) < len(records) * len(match.nodes):
        return _with_reasons(match, logged, examined, rest=match.wording.steps, has_session=False)
    titled = match.with_wording(title=title + _shared_clause(logged))
    return _with_reasons(titled, logged, examined, rest=(), has_session=False)


def if_refused(match: Match, examined: Examined) -> Match:
    """Return a lack of paths with its reason, if a target of each of its LUNs has refused a login."""
    logged: dict[_Logged, None] = {}
    for node, wwid in match.places():
        result = examined.results.get(node)
        if not (result and result.pathless):
            return match
        iqns = {target.rpartition("@")[0] for target in examined.targets(node, wwid)}
        records = [record for record in result.pathless.lacking if record.target in iqns]
        refusals = dict.fromkeys(_refusals(node, records, examined))
        if not refusals:
            return match
        logged |= refusals
    return _with_reasons(match, list(logged), examined, rest=(), has_session=False) if logged else match


def with_path_reasons(match: Match, rule: Rule, examined: Examined) -> Match:
    """Return failed paths that no cause explains with their reasons, for captures that do not name all ports."""
    by_place = _reasons_by_place(match, examined)
    logged = dict.fromkeys((node, reason) for (node, _), own in by_place.items() for reason in own)
    if not logged:
        return match
    if not all(by_place.values()):
        usual = match.wording.steps or (step(rule.without_agent),)
        return _with_reasons(match, list(logged), examined, rest=usual, has_session=True)
    luns = [examined.label(wwid) for wwid in {cell.wwid for cell in match.broken}]
    match = match.with_wording(title=rule.titled(luns, match.nodes) + _shared_clause(logged))
    match = _with_reasons(match, list(logged), examined, rest=(), has_session=True)
    if all(reason.luns for _, reason in logged):
        return match
    doubt = step("The capture does not tie sessions to disks. `iscsiadm -m session -P 3` or `nvme list-subsys` does.")
    return match.with_wording(steps=(*match.wording.steps, doubt))


def _reasons_by_place(match: Match, examined: Examined) -> dict[tuple[str, str], list[Event]]:
    """Return by node and LUN why its paths fail. A recent answer of the array goes before the faults of sessions."""
    of_sessions = {node: list(_session_reasons(node, examined)) for node in match.nodes}
    answers = defaultdict[tuple[str, str], list[Event]](list)
    for node in match.nodes:
        for event in _events(node, examined, QUIET_SECONDS):
            for wwid in event.luns:
                answers[node, wwid].append(event)
    by_place = {}
    for node, wwid in match.places():
        answer = reasons.lun_reason(answers[node, wwid])
        own = [reason for reason in of_sessions[node] if _may_carry(reason, node, wwid, examined)]
        if answer and (not own or reasons.recent([answer], _as_of(node, examined))):
            own = [answer]
        by_place[node, wwid] = own
    return by_place


def _session_reasons(node: str, examined: Examined) -> Iterator[Event]:
    """Yield why each session of a node fails now. iscsid and the kernel repeat that as long as the session exists."""
    events = _events(node, examined, reasons.RECENT_SECONDS)
    by_session = defaultdict[str, list[Event]](list)
    for event in events:
        if event.kind in reasons.LOGIN_REASONS:
            by_session[event.device or event.target].append(event)
    if len(by_session) > 1:  # no login ends a message that names neither session nor portal
        by_session.pop("", None)
    yield from filter(None, map(reasons.login_reason, by_session.values()))
    yield from reasons.recent(reasons.loops(_events(node, examined)), _as_of(node, examined))


def _as_of(node: str, examined: Examined) -> int | None:
    return examined.logs[node].as_of if node in examined.logs else None


def _may_carry(reason: Event, node: str, wwid: str, examined: Examined) -> bool:
    """Return whether the session of an event can have a path of a LUN."""
    if reason.luns:
        return wwid in reason.luns
    if reason.device.startswith("nvme") != nvme.is_namespace(wwid):
        return False
    transport = examined.columns[node].maps[wwid].transport or ""
    if transport in ("fc", "sas"):
        return False
    portals = {portal_of(target) for target in examined.targets(node, wwid)}
    return not (reason.initiator and portals) or portal_of(reason.target) in portals


def dropping_sessions(examined: Examined) -> Iterator[Match]:
    """Yield a match for each node with sessions that keep dropping, unless a cause has these events."""
    shown = {event for cause in examined.causes for event in cause.events}
    for node, log in examined.logs.items():
        loops = reasons.recent(reasons.loops(log.events), log.as_of)
        logged = [(node, drops) for drops in loops if as_evidence(node, drops) not in shown]
        if logged:
            sessions = listed(dict.fromkeys(portal_of(drops.target) or drops.device for _, drops in logged))
            title = f"iSCSI sessions of {node} are flapping{_shared_clause(logged)}"
            match = Match("node", node, f"{sessions}: each login works, and the session drops again", (node,))
            yield _with_reasons(match.with_wording(title=title), logged, examined, rest=(), has_session=True)


def events_about(match: Match, kinds: Sequence[str], examined: Examined) -> tuple[LogEvent, ...]:
    """Return the events of these kinds on the nodes of a match, unless they are about another device."""
    luns = {wwid for _, wwid in match.places()}
    logged = []
    for node in match.nodes:
        for event in _events(node, examined):
            is_own = not event.device or event.device == match.names.get("DEV") or luns.intersection(event.luns)
            if event.kind in kinds and is_own:
                logged.append((node, event))
    return _evidence(logged)
