"""A condition is a problem as alerts see it. `from_problems.py` makes them, and this module compares them."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.alerts.impact import Impact
from pathfleet.core.alerts.record import Expected, Guest, Item
from pathfleet.core.doctor.findings import PATHS, Examined
from pathfleet.core.doctor.harm import harm
from pathfleet.core.doctor.problems.outputs import LAST_REPORT_FAILED, Harm, Problem
from pathfleet.core.doctor.problems.same_fact import partners
from pathfleet.core.doctor.rules import BY_CODE, RULES
from pathfleet.core.fabric.model.ids import CauseId, Mode, mode_of
from pathfleet.core.matrix.causes import OF_UNKNOWN
from pathfleet.core.matrix.column import Column
from pathfleet.core.report.fabric import DOWN, GONE
from pathfleet.core.wire.wire import Severity

UNSTEADY_SECONDS: Final = BY_CODE["part-unsteady"].delay or 0

NVME_GONE: Final = "nvme-controller-gone"
#: One loss of paths can turn from one of these into another, or into a cause.
_OF_PATHS: Final = tuple(rule.code for rule in RULES if PATHS in rule.groups)
_OTHER_OUTAGES: Final = (LAST_REPORT_FAILED, "all-paths-size-zero", "luns-suspended", "luns-read-only-in-use")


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

    @property
    def is_settled_or_overdue(self) -> bool:
        """Whether it need not wait for a better diagnosis."""
        return self.settled or bool(self.impact and self.impact.overdue)


def overlap(names: Iterable[str], others: Iterable[str]) -> bool:
    """Return whether two lists of nodes, LUNs or keys have one in common."""
    return not set(names).isdisjoint(others)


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
    return tuple(condition for condition in conditions if condition.is_settled_or_overdue and not condition.muted)


def superseded_by(
    former: str, conditions: Iterable[Condition], successor: Callable[[str], str | None], nodes: Collection[str] = ()
) -> str | None:
    """Return what has become of the condition with the id `former`, so that its alert ends only if it is over.

    That is the id of the condition that includes it now, `former` if its end is unknown, or None if it has ended.
    `successor` returns the same for causes. `nodes` are those of the former one: a failure elsewhere does not count.
    """
    if mode_of(former) is Mode.UNSTEADY:
        return _successor_of_flapping(former, conditions, successor)
    nearby = (condition for condition in conditions if _may_be_on(condition, nodes))
    kind = former.partition(":")[0]
    if kind in BY_CODE:  # it is the finding of a rule, and no cause
        return _successor_of_finding(former, nearby)
    if kind == "lun" and nodes and not any(condition.nodes for condition in nearby):
        return None  # its nodes have no problem left, even if the LUN fails on others
    return successor(former)


def _may_be_on(condition: Condition, nodes: Collection[str]) -> bool:
    """Return whether a condition can concern one of some nodes. An empty list on either side stands for any node."""
    return not nodes or not condition.nodes or overlap(nodes, condition.nodes)


def _successor_of_finding(former: str, conditions: Iterable[Condition]) -> str | None:
    """Return the id of the condition that continues a finding whose id is gone, so that its alert does not end.

    That is the first one that reports the same fact about the same LUN or node. None if the problem is over.
    """
    code, _, subject = former.partition(":")
    same_fact = {code, *partners([code])}  # the codes of all rules that can report this fact
    for condition in conditions:
        is_milder = BY_CODE[code].severity == "error" and condition.severity != "error"
        if is_milder or condition.id == former:  # an error that has become a warning must end
            continue
        if condition.kind in same_fact and subject in ("cluster", *condition.nodes, *condition.luns):
            return condition.id
        if code in _OF_PATHS and is_of_paths(condition) and subject in condition.luns:
            return condition.id  # one loss of paths has turned into another
    return None


def _successor_of_flapping(
    former: str, conditions: Iterable[Condition], successor: Callable[[str], str | None]
) -> str | None:
    """Return the id of the alert that continues one about a flapping part, None if the fault is over.

    That is a wider part that flaps, or else the lasting failure of the same part. `successor` maps the id of a former
    cause to that of the current one, and returns the same id if its end is unknown.
    """
    wider = successor(former)
    is_end_unknown = wider == former
    # a wider part counts only if it has a condition: one that flaps rarely would keep this alert open for days
    if is_end_unknown or any(condition.id == wider for condition in conditions):
        return wider
    return successor(CauseId.parse(former).subject)  # a part that stays down is not repaired


def is_harming(nodes: Collection[str], conditions: Iterable[Condition]) -> bool:
    """Return whether one of these nodes has an error about lost paths, now or in its last report."""
    errors = (condition for condition in conditions if condition.severity == "error")
    on_nodes = (error for error in errors if overlap(nodes, error.nodes))
    return any(is_of_paths(error) or error.kind == LAST_REPORT_FAILED for error in on_nodes)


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
    if item.kind == NVME_GONE:  # this alert has no LUNs
        return _expected_connections(columns)
    if not is_of_paths(item):
        return ()
    return tuple(_expected_of_lun(wwid, columns, examined) for wwid in item.luns)


def _expected_of_lun(wwid: str, columns: Iterable[Column], examined: Examined) -> tuple[int, int, int]:
    """Return how much of a LUN some nodes expect, so that the end of its alert can tell a repair from a retirement.

    The counts are the nodes that expect it, the nodes that have its map, and the paths that these expect in all.
    """
    configured = examined.expectations.get(wwid)
    nodes_expecting = nodes_with_map = paths = 0
    for column in columns:
        if wwid in column.maps:
            nodes_expecting += 1
            nodes_with_map += 1
            baseline = column.details[wwid].expected if wwid in column.details else 0
            paths += max(column.maps[wwid].paths_total, baseline)  # the baseline also counts paths that have vanished
            continue
        has_lost_map = wwid in column.had
        if has_lost_map or (configured and configured.is_declared_on(column.node)):
            nodes_expecting += 1
    return nodes_expecting, nodes_with_map, paths


def _expected_connections(columns: Collection[Column]) -> Expected:
    """Return the numbers of nodes, of their working connections, and of all their connections.

    An alert about a lost NVMe controller has no LUNs, so these show at its end whether the controller is back.
    """
    reports = [column.published.fabric for column in columns if column.published.fabric]
    states = [state for report in reports for _, _, state in report.nexuses]
    working = sum(state not in (DOWN, GONE) for state in states)
    return ((len(reports), working, len(states)),)


def harm_of(conditions: Iterable[Condition], examined: Examined) -> tuple[Harm, ...]:
    """Return the errors and warnings about the LUNs and users that some conditions harm, one line for each."""
    return tuple(line for line in harm(problems_of(conditions), examined) if line.severity != "info")


def problems_of(conditions: Iterable[Condition]) -> list[Problem]:
    """Return the problems of `status` behind some conditions, reduced to the LUNs and severities of the conditions.

    The functions that describe harm take problems, but a message must describe only the share of its own alerts.
    """
    luns_by_source: dict[tuple[str, Severity], tuple[Problem, set[str]]] = {}
    for condition in conditions:
        for source in condition.sources:  # several conditions can each have one LUN of the same source
            _, luns = luns_by_source.setdefault((source.id, condition.severity), (source, set()))
            luns.update(condition.luns)
    problems = []
    for (_, severity), (source, luns) in luns_by_source.items():
        cells = tuple(replace(block, luns=tuple(luns.intersection(block.luns))) for block in source.cells)
        problems.append(replace(source, severity=severity, cells=cells))
    return problems
