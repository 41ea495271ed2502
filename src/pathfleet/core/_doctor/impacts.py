"""The impact of each problem alone, for its row in the terminal and the web UI."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Final

from msgspec.structs import replace

from pathfleet.core._doctor.findings import Examined
from pathfleet.core._doctor.harm import Harm, ProblemImpact, needs_impact, outage_cells, own_harm
from pathfleet.core._maps.health import Hold
from pathfleet.core._matrix.hold import hold_of
from pathfleet.core._problems.outputs import Concerned, Problem
from pathfleet.core._use.reports import active_users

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
    result = []
    for problem in harmful:
        lines = total if is_alone else own_harm(problem, examined, wwid)
        cells = outages[problem.id]
        partners = [other for other in causes if other != problem.id and _overlap(lost[problem.id], lost[other])]
        impact = ProblemImpact(problem.id, tuple(lines), together_with=tuple(sorted(partners)))
        result.append(_with_queue(impact, {*_holds(cells, examined)}, examined.now))
    return tuple(sorted(result, key=lambda impact: impact.problem))


def queue_of(problems: Collection[Problem], examined: Examined) -> ProblemImpact:
    """Return how long the LUNs in use that some problems leave without a path still queue their I/O."""
    outage = [cells for problem in problems for cells in outage_cells(problem, None)]
    lost = _luns_by_node(outage)
    users = active_users(examined.columns[node] for node in lost if node in examined.columns)
    in_use = []
    for node, report in users.items():
        luns = lost[node].intersection(wwid for user in report.users for wwid in user.luns)
        in_use.append(Concerned((node,), tuple(luns), ""))
    return _with_queue(ProblemImpact("", ()), {*_holds(in_use, examined)}, examined.now)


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


def _holds(outage: Sequence[Concerned], examined: Examined) -> Iterator[Hold | None]:
    if examined.captured or sum(len(cells.nodes) * len(cells.luns) for cells in outage) > _MOST_TIMED_CELLS:
        return
    for cells in outage:
        for node in examined.columns.keys() & cells.nodes:
            troubled = examined.troubled_cells(node)
            for wwid in cells.luns:
                cell = troubled.get(wwid)
                yield hold_of(cell, examined.columns[node], wwid, examined.now) if cell else None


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
    )
