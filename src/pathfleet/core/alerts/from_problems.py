"""Turn the problems of `status` into conditions: with a delay, and LUN by LUN, so that a further LUN is news."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from typing import Final

from msgspec.structs import replace

from pathfleet.core.alerts.conditions import Condition, is_harming
from pathfleet.core.alerts.failed_io_condition import failed_io_condition, worst_incidents
from pathfleet.core.alerts.victims import with_victims
from pathfleet.core.doctor.diagnosis import joined_matches
from pathfleet.core.doctor.findings import Examined
from pathfleet.core.doctor.problems import routine
from pathfleet.core.doctor.problems.assembly import ForAlerts, for_alerts, id_of, share_of
from pathfleet.core.doctor.problems.outputs import IO_FAILED, LAST_REPORT_FAILED, Problem
from pathfleet.core.doctor.rules import BY_CODE, OF_STORE
from pathfleet.core.doctor.rules.current.last_report import lost_by_last_report
from pathfleet.core.doctor.rules.guests import STUCK_CODES
from pathfleet.core.fabric.maintenance.window_status import STOP_REMEDY
from pathfleet.core.fabric.model.ids import LOGIN, Mode, mode_of
from pathfleet.core.matrix.causes import OF_UNKNOWN, CauseEntry
from pathfleet.core.matrix.column import Column
from pathfleet.core.text.words import listed
from pathfleet.core.wire.wire import Severity

#: How long a cause must last before it is reported. Errors have settled, or are overdue.
DELAYS: Final[Mapping[Severity, int]] = {"error": 0, "warning": 120, "info": 120}
#: Ports that flap on several nodes can be one switch, seen with late reports or different clocks.
_COMPARED_SECONDS: Final = 120
#: Other findings do not settle.
_FINDING_SECONDS: Final = 60
#: While nodes apply a new configuration, they can lose paths until they verified it or rolled back.
_ROLLOUT_SECONDS: Final = 180
#: Admins remove a LUN from one node after the other, and each node is a cause of its own.
_UNMAPPING_SECONDS: Final = 3600

#: More LUNs with one problem are one alert, because the record has a size limit.
_LUNS_ALONE: Final = 50


def while_rolling(conditions: Iterable[Condition]) -> tuple[Condition, ...]:
    """Return the conditions with the delays that they have while nodes apply a new configuration."""
    return tuple(map(_delayed_for_rollout, conditions))


def _delayed_for_rollout(condition: Condition) -> Condition:
    """Return a condition with a longer delay, because a rollout can cost paths until it is verified or undone."""
    has_users_without_io = condition.impact and condition.impact.users
    if has_users_without_io or condition.kind in ("duplicate-wwid", *STUCK_CODES):
        return condition  # these cannot wait for the rollout
    # an impact would give it the deadline of an outage, which overrides the delay
    return replace(condition, delay=max(condition.delay, _ROLLOUT_SECONDS), impact=None)


def of_problems(
    problems: Collection[Problem],
    examined: Examined,
    more: Mapping[str, ForAlerts] | None = None,
    earlier: Mapping[str, Column] | None = None,
) -> tuple[Condition, ...]:
    """Turn the errors and warnings of `status` into conditions, each with its delay, its guests and its impact.

    `more` has by id what only alerts need of a problem. Without it, the rules run again.
    `earlier` has the reports of nodes from before their LUNs went missing.
    """
    if more is None:
        more = {id_of(rule, match): for_alerts(rule, match, examined) for rule, match in joined_matches(examined)}
    as_if_lasting = [_as_if_lasting(problem, more.get(problem.id)) for problem in problems]
    incidents = worst_incidents(as_if_lasting, examined)
    flapping_delay = _flapping_delay(examined.causes)
    conditions: dict[str, Condition] = {}
    # of two problems of one LUN, the worse one that is not muted counts
    for problem in sorted(as_if_lasting, key=lambda problem: problem.mute is not None):
        if problem.severity == "info" or problem.advice:
            continue
        if problem.code in OF_STORE:
            continue  # `cluster/alerts/store_failure.py` reports a failed store, because it needs none
        if problem.code == IO_FAILED:
            if not incidents or problem != incidents[0]:
                continue  # all incidents share one alert, which takes the place of the first
            failed_io = failed_io_condition(incidents, examined)
            shares = [replace(failed_io, delay=delay_of(failed_io.problem))]
        elif cause := examined.cause_of(problem):
            shares = [_from_cause(problem, cause, flapping_delay, examined)]
        else:
            shares = _from_finding(problem, more.get(problem.id, ForAlerts(problem.detail)), examined)
        for condition in shares:
            described = with_victims(_with_unsafe_work(condition, examined), examined, earlier or {})
            conditions.setdefault(condition.id, _postponed_if_routine(described, examined))
    is_rolling = any(problem.code == "rollout" for problem in problems)
    return while_rolling(conditions.values()) if is_rolling else tuple(conditions.values())


def _from_cause(problem: Problem, cause: CauseEntry, flapping_delay: int, examined: Examined) -> Condition:
    """Return the condition for a problem that blames a part of the SAN: one alert for all LUNs of that cause."""
    is_flapping = bool(cause.losses)
    delay = flapping_delay if is_flapping else _delay_of_cause(examined, problem)
    return Condition(
        problem=problem,
        kind=cause.kind,
        luns=cause.luns,
        sources=(problem,),
        since=cause.since,
        delay=delay,
        settled=cause.settled,
        first_loss=min(cause.losses, default=0),
        effect=problem.detail,
        evidence=cause.evidence,
        beside_harm=cause.doubts if _only_lacks_paths(cause) else None,
        down=cause.down or "",
        is_slow=bool(cause.slowness and not cause.slowness.counters),  # growing error counters are no latency
        is_background=cause.background,
    )


def _from_finding(problem: Problem, more: ForAlerts, examined: Examined) -> list[Condition]:
    """Return the conditions of a problem without a cause: one for each of its LUNs, unless they are too many.

    Each LUN has its own alert, so that a further LUN is news.
    """
    if not problem.is_by_lun:
        return [_from_share(problem, problem, more, examined)]
    luns = problem.luns
    if len(luns) > _LUNS_ALONE:
        return [_from_share(replace(problem, id=f"{problem.code}:cluster"), problem, more, examined)]
    conditions = []
    for wwid in luns:
        names = more.names.get(wwid, {})
        share = share_of(wwid, problem, names, examined)
        condition = _from_share(share, problem, replace(more, reason=share.seen), examined)
        conditions.append(replace(condition, other_lun=names.get("OTHER", "")))
    return conditions


def _from_share(share: Problem, whole: Problem, more: ForAlerts, examined: Examined) -> Condition:
    """Return the condition for a `share` of a problem without a cause: for one of its LUNs, or for the `whole`."""
    luns = share.luns
    if share.code == LAST_REPORT_FAILED:  # this problem is about a node, whose last report has the LUNs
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
    """Return whether missing paths are the only evidence of a cause, so that its details would repeat its harm."""
    return bool(cause.cells) and cause.state != "unsteady" and cause.kind not in (*OF_UNKNOWN, LOGIN)


def _as_if_lasting(problem: Problem, more: ForAlerts | None) -> Problem:
    """Return a problem with the severity that it has without the reboot or LUN removal that explains it.

    `status` plays such a problem down. Its alert must still see it, or the routine work would end an open alert.
    """
    return replace(more.postponed, short_id=problem.short_id) if more and more.postponed else problem


def _postponed_if_routine(condition: Condition, examined: Examined) -> Condition:
    """Return a condition, marked as unsettled if a reboot or the removal of a LUN explains it.

    It then begins no alert, but an open one stays open.
    """
    # routine work explains the whole problem, whose severity can differ from that of this one LUN
    if routine.is_explained(replace(condition.problem, severity=condition.sources[0].severity), examined):
        return replace(condition, settled=False, impact=None, is_postponed=True)
    return condition


def _delay_of_cause(examined: Examined, problem: Problem) -> int:
    """Return the delay of a cause. It is longer while an admin seems to unmap an unused LUN node by node."""
    is_unmapped = problem.code == "lun-not-served" and {cells.reason for cells in problem.cells} == {"no-path"}
    if is_unmapped and problem.severity == "warning":  # it would be an error if the LUN were in use
        maps = (column.maps.get(wwid) for column in examined.columns.values() for wwid in problem.luns)
        works_on_another_node = any(map_ and map_.paths_active for map_ in maps)
        if works_on_another_node:
            return _UNMAPPING_SECONDS
    return delay_of(problem)


def _flapping_delay(causes: Iterable[CauseEntry]) -> int:
    """Return how long flapping parts wait. Ports that flap on several nodes may turn out to be one switch."""
    nodes = {cause.nodes for cause in causes if cause.losses and len(cause.nodes) == 1}
    return _COMPARED_SECONDS if len(nodes) > 1 else 0


def _with_unsafe_work(condition: Condition, examined: Examined) -> Condition:
    """Return a condition whose remedy first says to stop maintenance, if it is an outage during unsafe work.

    That maintenance has no alert of its own, so only this message can warn the admin.
    """
    unsafe = dict(examined.planned.unsafe)  # a warning by the id of each maintenance window that is not safe now
    if not unsafe or not is_harming(condition.nodes, [condition]):
        return condition
    subjects = listed(window.subject for window in examined.planned.windows if window.id in unsafe)
    remedy = f"Maintenance of {subjects} is not safe now. {STOP_REMEDY} {condition.remedy}"
    return replace(condition, problem=replace(condition.problem, remedy=remedy))


def delay_of(problem: Problem) -> int:
    """Return the seconds that a problem must last before its alert is due."""
    if mode_of(problem.id) is Mode.STALLED and problem.severity == "error":  # even if a takeover has failed all paths
        return BY_CODE["io-stalled"].delay or 0
    rule = BY_CODE[problem.code]
    if rule.error_if == "outage" and problem.severity != "error":  # the rule's short delay is meant for its outages
        return max(rule.delay or 0, DELAYS[problem.severity])
    if rule.delay is not None:
        return rule.delay
    if problem.cause:
        return DELAYS[problem.severity]
    return max(DELAYS[problem.severity], _FINDING_SECONDS)  # unlike a cause, it has not waited to settle
