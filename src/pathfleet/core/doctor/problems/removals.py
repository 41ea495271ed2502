"""The warnings that the removal of unused LUNs explains. Until their nodes forget these LUNs, they are only shown."""

from __future__ import annotations

from collections.abc import Collection
from typing import Final

from msgspec.structs import replace

from pathfleet.core.doctor.findings import PATHS, Examined
from pathfleet.core.doctor.problems.outputs import Problem
from pathfleet.core.doctor.rules import rule_of
from pathfleet.core.report.examination import split
from pathfleet.core.use.states import is_removed

_FORGETTING: Final = "Nothing uses or needs what was removed, so pathfleet forgets it within about a minute."


def is_explained(problem: Problem, examined: Examined, luns: Collection[str] = ()) -> bool:
    """Return whether a problem, or its share in these `luns`, is only about removed LUNs."""
    if problem.severity != "warning" or not problem.nodes or not examined.detaching.issuperset(problem.nodes):
        return False
    if any(cause.disks for cause in examined.causes if cause.id == problem.cause):
        return False
    for node in problem.nodes:
        lost = [wwid for wwid in _lost_luns(problem, node, examined) if wwid in luns or not luns]
        if not lost or not all(is_removed(wwid, node, examined.evidence_of_use) for wwid in lost):
            return False
    return True


def as_shown(problem: Problem) -> Problem:
    """Return a problem that a removal explains as information."""
    return replace(
        problem,
        severity="info",
        plugin="OK",
        title=f"Removed: {problem.title}",
        action="wait a minute",
        detail=f"{problem.detail.removesuffix('.')}. {_FORGETTING}",
    )


def _lost_luns(problem: Problem, node: str, examined: Examined) -> Collection[str]:
    """Return the LUNs from which a problem takes paths on a node."""
    if problem.code == "nvme-controller-gone":
        info = examined.columns[node].published.info
        marks = split(info.nvme.lacking) if info and info.nvme else ()
        luns = examined.luns_of(marks)
        return luns if len(luns) == len(marks) else ()
    if problem.cause or PATHS in rule_of(problem.code).groups:
        return [wwid for cells in problem.cells if node in cells.nodes for wwid in cells.luns]
    return ()
