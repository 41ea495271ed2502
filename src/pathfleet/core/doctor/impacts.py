"""The impact of each problem alone, for its row in the terminal and the web UI."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Sequence
from typing import Final

from msgspec.structs import replace

from pathfleet.core.doctor.findings import Examined
from pathfleet.core.doctor.harm import harm, needs_impact
from pathfleet.core.doctor.harmed import Victims, kind_of, used_luns
from pathfleet.core.doctor.problems.outputs import Concerned, Harm, Problem, ProblemImpact
from pathfleet.core.maps.health import Hold
from pathfleet.core.matrix.causes import LunsByNode, luns_by_node, overlap
from pathfleet.core.matrix.hold import holds_in_outage

#: These limits keep the view of a large cluster quick. The total harm covers further problems.
_MOST_PROBLEMS: Final = 20
_MOST_TIMED_CELLS: Final = 2000


def impacts(
    problems: Collection[Problem], total: Sequence[Harm], examined: Examined, wwid: str | None = None
) -> tuple[ProblemImpact, ...]:
    """Return the impact of the worst problems on all LUNs or on one. `total` is the harm of all problems."""
    harmful = [*filter(needs_impact, problems)][:_MOST_PROBLEMS]
    is_alone = len(harmful) == 1 and all(line.severity != "info" for line in total)
    outages = [_Loss(problem, wwid) for problem in harmful]
    result = []
    for outage in outages:
        problem = outage.problem
        partners = [other for other in outages if other.is_partner_of(outage)]
        # of two that began together, the id decides which states the outage
        later = [other for other in partners if (other.order, other.problem.id) < (outage.order, problem.id)]
        stated = luns_by_node(cells for other in later for cells in other.cells)
        impact = ProblemImpact(
            problem.id,
            tuple(total) if is_alone else harm([problem], examined, wwid, with_planned=False),
            together_with=tuple(sorted(other.problem.id for other in partners)),
            took_last_path=outage.took_last_path(partners, stated),
            harm_once=harm([_without_outages(problem, stated)], examined, wwid, with_planned=False) if later else None,
        )
        is_timed = sum(len(cells.nodes) * len(cells.luns) for cells in outage.cells) <= _MOST_TIMED_CELLS
        result.append(_with_queue(impact, _holds(outage.luns, examined) if is_timed else set(), examined.now))
    return tuple(sorted(result, key=lambda impact: impact.problem))


class _Loss:
    """The cells that a problem leaves without a path, of all LUNs or of one."""

    def __init__(self, problem: Problem, wwid: str | None) -> None:
        self.problem = problem
        self.cells = _cells_without_path(problem, wwid)
        self.luns = luns_by_node(self.cells)
        self.order = last_path_first(is_cause=bool(problem.cause), start=problem.since)

    def is_partner_of(self, other: _Loss) -> bool:
        """Return whether this is a cause that takes paths of the same LUNs as another problem."""
        return bool(self.problem.cause) and self.problem.id != other.problem.id and overlap(other.luns, self.luns)

    def took_last_path(self, partners: Sequence[_Loss], stated: LunsByNode) -> bool:
        """Return whether it began after a partner, and has LUNs whose outage no later partner has `stated`."""
        follows_partner = any(other.problem.since is not None and self.order < other.order for other in partners)
        return follows_partner and any(not luns.issubset(stated.get(node, ())) for node, luns in self.luns.items())


def last_path_first(*, is_cause: bool, start: int | None) -> tuple[bool, int]:
    """Return a sort key for faults with the same outage, which begins with the one that took the last path.

    That is a failed part of the SAN before other faults, and then the later one.
    """
    return not is_cause, -(start or 0)


def _cells_without_path(problem: Problem, only: str | None) -> list[Concerned]:
    lost = [cells for cells in problem.cells if kind_of(problem, cells) == "no-path"]
    return [replace(cells, luns=(only,)) for cells in lost if only in cells.luns] if only else lost


def _without_outages(problem: Problem, lost: LunsByNode) -> Problem:
    """Return a problem without the outages of these LUNs."""
    kept = []
    for cells in problem.cells:
        if kind_of(problem, cells) != "no-path":
            kept.append(cells)
            continue
        nodes_by_lost = defaultdict[frozenset[str], list[str]](list)
        for node in cells.nodes:
            nodes_by_lost[lost.get(node, frozenset())].append(node)
        for luns, nodes in nodes_by_lost.items():
            kept.append(Concerned(tuple(nodes), tuple(wwid for wwid in cells.luns if wwid not in luns), cells.reason))
    return replace(problem, cells=tuple(kept))


def queue_of(problems: Collection[Problem], examined: Examined) -> ProblemImpact:
    """Return how long the LUNs in use that some problems leave without a path or a map still queue their I/O."""
    outage: list[Concerned] = []
    for problem in problems:
        is_missing = problem.code == "luns-missing" and problem.severity == "error"
        outage += problem.cells if is_missing else _cells_without_path(problem, None)
    lost = luns_by_node(outage)
    # a node may report no users of a LUN that it has lost
    relevant = used_luns(Victims(lost, examined).possible({})) or lost
    return _with_queue(ProblemImpact("", ()), _holds(relevant, examined), examined.now)


def _holds(lost: LunsByNode, examined: Examined) -> set[Hold | None]:
    holds: set[Hold | None] = set()
    if examined.captured:
        return holds
    for node, luns in lost.items():
        if luns and node in examined.columns:
            holds.update(holds_in_outage(luns, examined.troubled_cells(node), examined.columns[node], examined.now))
    return holds


def _with_queue(impact: ProblemImpact, holds: set[Hold | None], now: int) -> ProblemImpact:
    fails_now = Hold(0)
    waits = [*filter(None, holds)]
    deadlines = [now + hold.seconds for hold in waits if hold.seconds]
    # A map has no countdown until multipathd fails its last path, which can be long after its connections are lost.
    known = {fails_now, *(hold for hold in waits if hold.seconds or hold.indefinitely)}
    return replace(
        impact,
        io_fails=fails_now in holds,
        queued_until=min(deadlines, default=None),
        queued_indefinitely=holds == {Hold(indefinitely=True)},
        deadline_unknown=not holds <= known,
        queued=bool(holds) and holds.isdisjoint((None, fails_now)),
    )
