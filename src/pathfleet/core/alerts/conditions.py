"""Problems as alerts see them: with a delay, and LUN by LUN, so that a further LUN is a further alert."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.alerts.failed_io_condition import details_of, led_by_first, worst_incidents
from pathfleet.core.alerts.impact import Impact, awaits_use, impact_of
from pathfleet.core.alerts.record import Expected, Guest, Item
from pathfleet.core.doctor.diagnosis import joined_matches
from pathfleet.core.doctor.findings import PATHS, Examined
from pathfleet.core.doctor.harm import harm
from pathfleet.core.doctor.harmed import Harmed
from pathfleet.core.doctor.problems import routine
from pathfleet.core.doctor.problems.assembly import ForAlerts, for_alerts, id_of, share_of, why_not_forgotten
from pathfleet.core.doctor.problems.outputs import IO_FAILED, LAST_REPORT_FAILED, Harm, Problem
from pathfleet.core.doctor.problems.same_fact import partners
from pathfleet.core.doctor.rules import BY_CODE, OF_STORE, RULES
from pathfleet.core.doctor.rules.current.last_report import lost_by_last_report
from pathfleet.core.doctor.rules.failed_io import unaccepted
from pathfleet.core.doctor.rules.guests import STUCK_CODES
from pathfleet.core.fabric.maintenance.window_status import STOP_REMEDY
from pathfleet.core.fabric.model.ids import LOGIN, CauseId, Mode, mode_of
from pathfleet.core.logs.kinds import THIN_POOL_FAILED, THIN_POOL_FULL
from pathfleet.core.matrix.causes import OF_UNKNOWN, CauseEntry
from pathfleet.core.matrix.column import Column
from pathfleet.core.report.cause_users import LISTED, NodeUser, by_kind_and_node
from pathfleet.core.report.examination import mark
from pathfleet.core.report.fabric import DOWN, GONE
from pathfleet.core.report.users import GUEST
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.text.words import listed
from pathfleet.core.use.reports import last_reported
from pathfleet.core.use.texts import idle_sentence
from pathfleet.core.wire.wire import Severity

#: How long a cause must last before it is reported. Errors have settled, or are overdue.
DELAYS: Final[Mapping[Severity, int]] = {"error": 0, "warning": 120, "info": 120}
UNSTEADY_SECONDS: Final = BY_CODE["part-unsteady"].delay or 0
#: Ports that flap on several nodes can be one switch, seen with late reports or different clocks.
_COMPARED_SECONDS: Final = 120
#: Other findings do not settle.
_FINDING_SECONDS: Final = 60
#: While nodes apply a new configuration, they can lose paths until they verified it or rolled back.
_ROLLOUT_SECONDS: Final = 180
#: Admins remove a LUN from one node after the other, and each node is a cause of its own.
_UNMAPPING_SECONDS: Final = 3600

NVME_GONE: Final = "nvme-controller-gone"
#: One loss of paths can turn from one of these into another, or into a cause.
_OF_PATHS: Final = tuple(rule.code for rule in RULES if PATHS in rule.groups)
_OTHER_OUTAGES: Final = (LAST_REPORT_FAILED, "all-paths-size-zero", "luns-suspended", "luns-read-only-in-use")
#: More LUNs with one problem are one alert, because the record has a size limit.
_LUNS_ALONE: Final = 50


class Condition(Struct, frozen=True, kw_only=True):
    """A `problem` that exists now, with when its alert is due and what its message adds."""

    problem: Problem
    #: The kind of its cause, or else the code of its problem.
    kind: str
    #: All that it concerns, which can be more than its cells have.
    luns: tuple[str, ...] = ()
    #: The problems of `status` that it is a share of, or that it joins.
    sources: tuple[Problem, ...] = ()
    #: Only an outage has one.
    impact: Impact | None = None
    #: One for each failure of I/O, or for each guest without a path.
    marks: tuple[str, ...] = ()
    #: The guests that it leaves without I/O. Its end has their states.
    victims: tuple[Guest, ...] = ()

    # When it is due. Times are epoch seconds.
    #: None if it is older than the agent.
    since: int | None = None
    #: The seconds that it must last.
    delay: int = 0
    #: Only a further failure can change it.
    settled: bool = True
    #: Routine work explains it.
    is_postponed: bool = False
    #: The earliest loss that counts against a part that comes and goes.
    first_loss: int = 0
    #: Since when its cause is visible, which a larger one may have hidden.
    appeared: int | None = None
    #: The seconds by which the view can be behind the state of some node.
    lag: int = 0
    #: `deadline.scheduled` sets these three: it is sent now whatever its delay, although its cause has not settled,
    #: or else at the earliest at this time.
    is_overdue: bool = False
    is_provisional: bool = False
    not_before: int = 0

    # What its message adds.
    effect: str = ""
    #: The `effect` without its users.
    evidence: str = ""
    #: What the `evidence` adds to the lines about its harm, None for all of it.
    beside_harm: str | None = None
    #: A sentence with all its guests, because other texts only count them, and their names if it has no others.
    guests: str = ""
    guest_names: tuple[str, ...] = ()
    #: The line about its cause, if that is not its title.
    diagnosis: str = ""
    #: The sentence with the users of failed I/O.
    check: str = ""
    #: The part that its title calls down.
    down: str = ""
    #: It is about latency.
    is_slow: bool = False
    #: It shares its outage with a more urgent cause.
    is_background: bool = False
    #: The LUN to which a path of its LUN leads.
    other_lun: str = ""

    @property
    def id(self) -> str:
        """The id of its alert."""
        return self.problem.id

    @property
    def severity(self) -> Severity:
        """That of its problem."""
        return self.problem.severity

    @property
    def title(self) -> str:
        """That of its problem."""
        return self.problem.title

    @property
    def remedy(self) -> str:
        """That of its problem."""
        return self.problem.remedy

    @property
    def action(self) -> str:
        """That of its problem."""
        return self.problem.action

    @property
    def nodes(self) -> tuple[str, ...]:
        """Those of its problem."""
        return self.problem.nodes

    @property
    def cause(self) -> str | None:
        """The id of the cause that it is."""
        return self.problem.cause

    @property
    def muted(self) -> bool:
        """Whether an admin has muted or acknowledged it."""
        return self.problem.mute is not None


def only_for_alert(
    problem_id: str, severity: Severity, title: str, remedy: str, *, nodes: tuple[str, ...] = (), action: str = ""
) -> Problem:
    """Return the problem of an alert that no rule finds, and so `status` does not list."""
    return Problem(
        code="",
        severity=severity,
        kind="cluster",
        subject="cluster",
        nodes=nodes,
        seen="",
        meaning="",
        remedy=remedy,
        id=problem_id,
        title=title,
        detail="",
        plugin="OK",
        action=action,
    )


def for_rules(conditions: Iterable[Condition]) -> tuple[Condition, ...]:
    """Return the conditions for the metric `pathfleet_alert`, which an admin's own rules for Prometheus read.

    A cause that has not settled is left out, unless its outage is overdue. Delays do not count.
    """
    unmuted = (condition for condition in conditions if not condition.muted)
    return tuple(shown for shown in unmuted if shown.settled or (shown.impact and shown.impact.overdue))


def while_rolling(conditions: Iterable[Condition]) -> tuple[Condition, ...]:
    """Return the conditions with the delays that they have while nodes apply a new configuration."""
    return tuple(map(_while_rolling, conditions))


def _while_rolling(condition: Condition) -> Condition:
    if condition.kind in ("duplicate-wwid", *STUCK_CODES) or (condition.impact and condition.impact.users):
        return condition
    return replace(condition, delay=max(condition.delay, _ROLLOUT_SECONDS), impact=None)


def heir(
    former: str, conditions: Iterable[Condition], successor: Callable[[str], str | None], nodes: Collection[str] = ()
) -> str | None:
    """Return the id of the condition that a former one became, `former` if that is unknown, or None if it ended.

    `successor` does this for causes. `nodes` are those of the former one: a failure elsewhere does not include it.
    """
    kind, _, wwid = former.partition(":")
    if mode_of(former) is Mode.UNSTEADY:
        return _heir_of_flapping(former, conditions, successor)
    near = (each for each in conditions if not (nodes and each.nodes and {*nodes}.isdisjoint(each.nodes)))
    if kind not in BY_CODE:
        is_elsewhere = kind == "lun" and bool(nodes) and not any(each.nodes for each in near)
        return None if is_elsewhere else successor(former)
    as_bad = (each for each in near if each.severity == "error" or BY_CODE[kind].severity != "error")
    kinds = {kind, *partners([kind])}
    heirs = (each for each in as_bad if each.kind in kinds or (kind in _OF_PATHS and is_of_paths(each)))
    return next((each.id for each in heirs if each.id != former and _includes(each, kind, wwid)), None)


def _heir_of_flapping(
    former: str, conditions: Iterable[Condition], successor: Callable[[str], str | None]
) -> str | None:
    wider = successor(former)
    # a wider part that flaps too rarely for an alert of its own would keep this one open for days
    if wider == former or any(condition.id == wider for condition in conditions):
        return wider
    return successor(CauseId.parse(former).subject)  # a part that stays down is not repaired


def is_harming(nodes: Collection[str], conditions: Iterable[Condition]) -> bool:
    """Return whether LUNs on one of these nodes have no path, or had none by its last report."""
    errors = (each for each in conditions if each.severity == "error" and not {*nodes}.isdisjoint(each.nodes))
    return any(is_of_paths(each) or each.kind == "last-report-failed" for each in errors)


def is_of_paths(condition: Condition | Item) -> bool:
    """Return whether a problem is a loss of paths."""
    return condition.kind in _OF_PATHS or (condition.cause is not None and condition.kind not in OF_UNKNOWN)


def makes_luns_unusable(condition: Condition | Item) -> bool:
    """Return whether a problem is an error about LUNs that lack paths, or that block I/O although they have some."""
    return condition.severity == "error" and (is_of_paths(condition) or condition.kind in _OTHER_OUTAGES)


def expected_of(item: Item, examined: Examined) -> Expected:
    """Return what the nodes of an alert about paths expect of each of its LUNs, or nothing if that is unknown.

    If it has fallen when the alert ends, the loss was accepted or the LUN was retired, and so nothing was repaired.
    """
    columns = [examined.columns[node] for node in item.nodes if node in examined.columns]
    if any(column.doubt or column.proxmox_reports for column in columns):  # only an agent reports what it expects
        return ()
    if item.kind == NVME_GONE:
        return _expected_connections(columns)
    if not is_of_paths(item):
        return ()
    return tuple(_expected_of_lun(wwid, columns, examined) for wwid in item.luns)


def _expected_of_lun(wwid: str, columns: Iterable[Column], examined: Examined) -> tuple[int, int, int]:
    """Return how many nodes expect a LUN, how many have its map, and how many paths these expect in all."""
    configured = examined.expectations.get(wwid)
    nodes_expecting = nodes_with_map = paths = 0
    for column in columns:
        if wwid in column.maps:
            nodes_expecting += 1
            nodes_with_map += 1
            baseline = column.details[wwid].expected if wwid in column.details else 0
            paths += max(column.maps[wwid].paths_total, baseline)
        elif wwid in column.had or (configured and configured.is_declared_on(column.node)):
            nodes_expecting += 1
    return nodes_expecting, nodes_with_map, paths


def _expected_connections(columns: Collection[Column]) -> Expected:
    """Return one entry for an alert without LUNs: the numbers of nodes, working connections and all connections."""
    reports = [column.published.fabric for column in columns if column.published.fabric]
    states = [state for report in reports for _, _, state in report.nexuses]
    return ((len(reports), sum(state not in (DOWN, GONE) for state in states), len(states)),)


def _includes(condition: Condition, kind: str, wwid: str) -> bool:
    is_alike = condition.kind == kind or condition.kind in partners([kind])
    return wwid in condition.luns or (is_alike and wwid in ("cluster", *condition.nodes))


def of_problems(
    problems: Collection[Problem],
    examined: Examined,
    more: Mapping[str, ForAlerts] | None = None,
    earlier: Mapping[str, Column] | None = None,
) -> tuple[Condition, ...]:
    """Return the conditions of all errors and warnings in `examined`. Without `more` by id, the rules run again.

    `earlier`: the columns of nodes from before their LUNs went missing.
    """
    if more is None:
        more = {id_of(rule, match): for_alerts(rule, match, examined) for rule, match in joined_matches(examined)}
    counting = [_as_after_routine(problem, more.get(problem.id)) for problem in problems]
    incidents = worst_incidents(counting, examined)
    flapping_delay = _flapping_delay(examined.causes)
    conditions: dict[str, Condition] = {}
    # of two problems of one LUN, the worse one that is not muted counts
    for problem in sorted(counting, key=lambda problem: problem.mute is not None):
        # `cluster/alerts/store_failure.py` reports a failed store, because it needs none
        if problem.severity == "info" or problem.advice or problem.code in OF_STORE:
            continue
        if problem.code == IO_FAILED:
            own = [_of_failed_io(incidents, examined)] if problem in incidents[:1] else []
        elif cause := examined.cause_of(problem):
            own = [_of_cause(problem, cause, flapping_delay, examined)]
        else:
            own = _of_rule(problem, more.get(problem.id, ForAlerts(problem.detail)), examined)
        for condition in own:
            named = _with_victims(_with_unsafe_work(condition, examined), examined, earlier or {})
            conditions.setdefault(condition.id, _during_routine(named, examined))
    is_rolling = any(problem.code == "rollout" for problem in problems)
    return while_rolling(conditions.values()) if is_rolling else tuple(conditions.values())


def _of_cause(problem: Problem, cause: CauseEntry, flapping_delay: int, examined: Examined) -> Condition:
    return Condition(
        problem=problem,
        kind=cause.kind,
        luns=cause.luns,
        sources=(problem,),
        since=cause.since,
        delay=flapping_delay if cause.losses else _delay_in(examined, problem),
        settled=cause.settled,
        first_loss=min(cause.losses, default=0),
        effect=problem.detail,
        evidence=cause.evidence,
        beside_harm=cause.doubts if _only_lacks_paths(cause) else None,
        down=cause.down or "",
        is_slow=bool(cause.slowness and not cause.slowness.counters),
        is_background=cause.background,
    )


def _of_rule(problem: Problem, more: ForAlerts, examined: Examined) -> list[Condition]:
    """Return the conditions of a problem without a cause: one for each of its LUNs, unless they are too many."""
    if not problem.is_by_lun:
        return [_of_share(problem, problem, more, examined)]
    luns = problem.luns
    if len(luns) > _LUNS_ALONE:
        return [_of_share(replace(problem, id=f"{problem.code}:cluster"), problem, more, examined)]
    conditions = []
    for wwid in luns:
        names = more.names.get(wwid, {})
        share = share_of(wwid, problem, names, examined)
        condition = _of_share(share, problem, replace(more, reason=share.seen), examined)
        conditions.append(replace(condition, other_lun=names.get("OTHER", "")))
    return conditions


def _of_share(share: Problem, whole: Problem, more: ForAlerts, examined: Examined) -> Condition:
    """Return the condition of some or all LUNs of a problem without a cause."""
    luns = share.luns
    if share.code == LAST_REPORT_FAILED:
        luns = tuple(sorted(lost_by_last_report(examined.columns[share.nodes[0]])))
    return Condition(
        problem=share,
        kind=share.code,
        luns=luns,
        sources=(whole,),
        delay=max(delay_of(share), more.delay),
        effect=f"{share.meaning} Reason: {share.detail}.",
        evidence=f"{share.meaning} Reason: {more.reason}.",
    )


def _only_lacks_paths(cause: CauseEntry) -> bool:
    """Return whether the harm of a cause is all its evidence. Others also have measurements or a reason."""
    return bool(cause.cells) and cause.state != "unsteady" and cause.kind not in (*OF_UNKNOWN, LOGIN)


def _as_after_routine(problem: Problem, more: ForAlerts | None) -> Problem:
    return replace(more.postponed, short_id=problem.short_id) if more and more.postponed else problem


def _during_routine(condition: Condition, examined: Examined) -> Condition:
    """Return a condition that routine work explains as unsettled. It begins no alert, but an open one stays open."""
    if routine.is_explained(replace(condition.problem, severity=condition.sources[0].severity), examined):
        return replace(condition, settled=False, impact=None, is_postponed=True)
    return condition


def _delay_in(examined: Examined, problem: Problem) -> int:
    """Return `delay_of`, but longer for unused LUNs that are unmapped from only some of their nodes so far."""
    is_unmapped = problem.code == "lun-not-served" and {cells.reason for cells in problem.cells} == {"no-path"}
    if is_unmapped and problem.severity == "warning":
        maps = (column.maps.get(wwid) for column in examined.columns.values() for wwid in problem.luns)
        if any(map_ and map_.paths_active for map_ in maps):
            return _UNMAPPING_SECONDS
    return delay_of(problem)


def _flapping_delay(causes: Iterable[CauseEntry]) -> int:
    nodes = {cause.nodes for cause in causes if cause.losses and len(cause.nodes) == 1}
    return _COMPARED_SECONDS if len(nodes) > 1 else 0


def _with_unsafe_work(condition: Condition, examined: Examined) -> Condition:
    """Return an outage with the maintenance that must stop, because a window sends no alert of its own."""
    unsafe = dict(examined.planned.unsafe)
    if not unsafe or not is_harming(condition.nodes, [condition]):
        return condition
    subjects = listed(window.subject for window in examined.planned.windows if window.id in unsafe)
    remedy = f"Maintenance of {subjects} is not safe now. {STOP_REMEDY} {condition.remedy}"
    return replace(condition, problem=replace(condition.problem, remedy=remedy))


def _with_victims(condition: Condition, examined: Examined, earlier: Mapping[str, Column]) -> Condition:
    """Return a condition with the impact of its outage, and with the words for its guests."""
    harmed = Harmed(condition.problem, examined)
    if condition.problem.silent:
        last = last_reported(examined.columns.get(condition.nodes[0]))
        names = tuple(user.name for user in last.users if user.kind == GUEST)
        return replace(condition, guests=_sentence("Guests in its last report", names), guest_names=names)
    if condition.severity != "error":
        if condition.kind == IO_FAILED:
            return replace(condition, guests=_probable_guests(harmed))
        return replace(condition, guests=why_not_forgotten(condition.problem, examined))
    impact = impact_of(harmed, examined, earlier)
    settled = condition.settled and not awaits_use(harmed, examined)  # its impact keeps the deadline
    victims = tuple((user.node, user.name) for user in _without_io(condition, harmed, examined, earlier))
    condition = replace(condition, impact=impact, settled=settled, victims=victims)

    if condition.kind in STUCK_CODES:
        stuck = _located(harmed.stuck)
        names = tuple(name for _, name in victims)
        return replace(condition, guests=_sentence("Guests", stuck), guest_names=names, marks=tuple(map(mark, stuck)))

    if condition.kind in (THIN_POOL_FULL, THIN_POOL_FAILED):  # their paths work, so no line of harm has the guests
        return replace(condition, guests=_sentence("Guests in the pool", _located(harmed.pool_users)))

    is_past = condition.kind == LAST_REPORT_FAILED
    probable = "" if is_past else _probable_guests(harmed)
    if impact and not probable:
        condition = replace(condition, guest_names=tuple(in_order(impact.guests)))
    pathless = harmed.cut_off if condition.cause else harmed.everyone
    if is_of_paths(condition) and (running := _located(by_kind_and_node(pathless.running))):
        sentence = _sentence("Guests without a path", running)
        condition = replace(condition, marks=tuple(map(mark, running[:LISTED])))
    elif impact and impact.guests:
        possible = harmed.cut_off.possible(earlier) | harmed.stalled.possible(earlier)
        others = (user for user in possible if not (probable and user.node in harmed.silent.luns))
        sentence = _sentence(
            "Last known guests on these LUNs" if is_past else "Guests on these LUNs", _located(others)
        )
    elif probable or harmed.stalled.luns:  # guests matter more than what else needs the LUNs
        sentence = ""
    else:
        sentence = idle_sentence(harmed.cut_off.luns.items(), examined.evidence_of_use, examined.label)
    return replace(condition, guests=f"{sentence} {probable}".strip())


def _without_io(
    condition: Condition, harmed: Harmed, examined: Examined, earlier: Mapping[str, Column]
) -> list[NodeUser]:
    """Return the guests whose I/O an error stops."""
    users: Iterable[NodeUser] = harmed.stuck | harmed.pool_users
    if condition.kind == IO_FAILED:
        failures = unaccepted(examined).items()
        users = (NodeUser(node, user.kind, user.name) for node, failure in failures for user in failure.users)
    elif condition.cause or condition.kind == LAST_REPORT_FAILED:
        users = harmed.cut_off.possible(earlier) | harmed.stalled.possible(earlier)
    elif makes_luns_unusable(condition):
        users = harmed.everyone.possible(earlier)
    return [user for user in users if user.kind == GUEST]


def _probable_guests(harmed: Harmed) -> str:
    label = "Probably also these last known guests of nodes in an unknown state"
    return _sentence(label, _located(harmed.silent.last_known))


def _located(users: Iterable[NodeUser]) -> list[str]:
    """Return each guest among some users with its node."""
    return [f"{user.name} on {user.node}" for user in users if user.kind == GUEST]


def _sentence(label: str, names: Collection[str]) -> str:
    return f"{label}: {listed(names, LISTED)}." if names else ""


def _of_failed_io(incidents: Sequence[Problem], examined: Examined) -> Condition:
    problem = led_by_first(incidents)
    details = details_of(problem, examined)
    return Condition(
        problem=problem,
        kind=IO_FAILED,
        luns=problem.luns,
        sources=tuple(incidents),
        marks=details.marks,
        delay=delay_of(problem),
        effect=details.evidence,
        evidence=details.evidence,
        diagnosis=details.diagnosis,
        check=details.check,
    )


def harm_of(conditions: Iterable[Condition], examined: Examined) -> tuple[Harm, ...]:
    """Return the harm of these conditions."""
    return tuple(line for line in harm(problems_of(conditions), examined) if line.severity != "info")


def problems_of(conditions: Iterable[Condition]) -> list[Problem]:
    """Return the sources of these conditions, with only the LUNs and the severities that the conditions have."""
    shares: dict[tuple[str, Severity], tuple[Problem, set[str]]] = {}
    for condition in conditions:
        for source in condition.sources:
            shares.setdefault((source.id, condition.severity), (source, set()))[1].update(condition.luns)
    problems = []
    for (_, severity), (source, luns) in shares.items():
        cells = tuple(replace(block, luns=tuple(luns.intersection(block.luns))) for block in source.cells)
        problems.append(replace(source, severity=severity, cells=cells))
    return problems


def delay_of(problem: Problem) -> int:
    """Return the seconds that a problem must last before its alert is due."""
    if mode_of(problem.id) is Mode.STALLED and problem.severity == "error":  # even if a takeover has failed all paths
        return BY_CODE["io-stalled"].delay or 0
    rule = BY_CODE[problem.code]
    if rule.error_if == "outage" and problem.severity != "error":
        return max(rule.delay or 0, DELAYS[problem.severity])
    if rule.delay is not None:
        return rule.delay
    return max(DELAYS[problem.severity], 0 if problem.cause else _FINDING_SECONDS)
