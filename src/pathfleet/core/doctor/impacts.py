"""The impact of each problem alone, for its row in the terminal and the web UI."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import Final

from msgspec.structs import replace

from pathfleet.core.doctor.findings import Examined
from pathfleet.core.doctor.harm import Harm, ProblemImpact, needs_impact, outage_cells, own_harm, without_outages
from pathfleet.core.doctor.last_path import last_path_first
from pathfleet.core.doctor.problems.outputs import Concerned, Problem
from pathfleet.core.maps.health import Hold
from pathfleet.core.matrix.hold import holds_in_outage
from pathfleet.core.report.users import BEFORE_BOOT
from pathfleet.core.use.reports import last_reported

#: These limits keep the view of a large cluster quick. The total harm covers further problems.
_MOST_PROBLEMS: Final = 20
_MOST_TIMED_CELLS: Final = 2000


def impacts(
    problems: Collection[Problem], total: Sequence[Harm], examined: Examined, wwid: str | None = None
) -> tuple[ProblemImpact, ...]:
    """Return the impact of the worst problems on all LUNs or on one. `total` is the harm of all problems."""
    harmful = [*filter(needs_impact, problems)][:_MOST_PROBLEMS]
    is_alone = len(harmful) == 1 and all(line.severity != "info" for line in total)
    outages = {problem.id: outage_cells(problem, wwid) for problem in harmful}
    causes = [problem.id for problem in harmful if problem.cause]
    lost = {problem_id: _luns_by_node(cells) for problem_id, cells in outages.items()}
    order = {problem.id: last_path_first(is_cause=bool(problem.cause), start=problem.since) for problem in harmful}
    dated = {problem.id for problem in harmful if problem.since is not None}
    result = []
    for problem in harmful:
        lines = total if is_alone else own_harm(problem, examined, wwid)
        cells = outages[problem.id]
        partners = [other for other in causes if other != problem.id and _overlap(lost[problem.id], lost[other])]
        impact = ProblemImpact(problem.id, tuple(lines), together_with=tuple(sorted(partners)))
        # of two that began together, the id decides which states the outage
        later = [other for other in partners if (order[other], other) < (order[problem.id], problem.id)]
        stated = _luns_by_node([group for other in later for group in outages[other]])
        if later:
            impact = replace(impact, harm_once=own_harm(without_outages(problem, stated), examined, wwid))
        earlier = [other for other in dated.intersection(partners) if order[problem.id] < order[other]]
        if earlier and _has_more(lost[problem.id], stated):
            impact = replace(impact, took_last_path=True)
        is_timed = sum(len(group.nodes) * len(group.luns) for group in cells) <= _MOST_TIMED_CELLS
        holds = _holds(lost[problem.id], examined) if is_timed else set()
        result.append(_with_queue(impact, holds, examined.now))
    return tuple(sorted(result, key=lambda impact: impact.problem))


def queue_of(problems: Collection[Problem], examined: Examined) -> ProblemImpact:
    """Return how long the LUNs in use that some problems leave without a path or a map still queue their I/O."""
    outage: list[Concerned] = []
    for problem in problems:
        is_missing = problem.code == "luns-missing" and problem.severity == "error"
        outage += problem.cells if is_missing else outage_cells(problem, None)
    lost = _luns_by_node(outage)
    in_use = {node: luns & _luns_in_use(node, examined) for node, luns in lost.items()}
    # a node may report no users of a LUN that it has lost
    relevant = in_use if any(in_use.values()) else lost
    return _with_queue(ProblemImpact("", ()), _holds(relevant, examined), examined.now)


def _luns_in_use(node: str, examined: Examined) -> set[str]:
    """Return the LUNs with users, including the users that have ended, as a program does after an I/O error."""
    report = last_reported(examined.columns.get(node))
    ended = [user for user in report.ended if user.kind not in BEFORE_BOOT]
    return {wwid for user in (*report.active, *ended) for wwid in user.luns}


def _luns_by_node(outage: Sequence[Concerned]) -> dict[str, frozenset[str]]:
    by_node: dict[str, frozenset[str]] = {}
    for cells in outage:
        luns = frozenset(cells.luns)
        for node in cells.nodes:
            by_node[node] = by_node[node] | luns if node in by_node else luns
    return by_node


def _overlap(ours: Mapping[str, frozenset[str]], theirs: Mapping[str, frozenset[str]]) -> bool:
    pairs = {(ours[node], theirs[node]) for node in ours.keys() & theirs.keys()}
    return any(not one.isdisjoint(other) for one, other in pairs)


def _has_more(ours: Mapping[str, frozenset[str]], theirs: Mapping[str, frozenset[str]]) -> bool:
    return any(not luns.issubset(theirs.get(node, ())) for node, luns in ours.items())


def _holds(luns_by_node: Mapping[str, frozenset[str]], examined: Examined) -> set[Hold | None]:
    holds: set[Hold | None] = set()
    if examined.captured:
        return holds
    for node, luns in luns_by_node.items():
        if luns and node in examined.columns:
            holds.update(holds_in_outage(luns, examined.troubled_cells(node), examined.columns[node], examined.now))
    return holds


def _with_queue(impact: ProblemImpact, holds: set[Hold | None], now: int) -> ProblemImpact:
    fails_now = Hold(0)
    deadlines = [now + hold.seconds for hold in holds if hold and hold.seconds]
    # A map has no countdown until multipathd fails its last path, which can be long after its connections are lost.
    known = {hold for hold in holds if hold and (hold.seconds or hold.indefinitely or hold == fails_now)}
    return replace(
        impact,
        io_fails=fails_now in holds,
        queued_until=min(deadlines, default=None),
        queued_indefinitely=holds == {Hold(indefinitely=True)},
        deadline_unknown=holds != known,
        queued=bool(holds) and holds.isdisjoint((None, fails_now)),
    )
