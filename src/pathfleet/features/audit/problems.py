"""The problems and the advice of a view, as an audit lists them."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from itertools import filterfalse, product
from typing import Final

from msgspec.structs import replace

from pathfleet.core.doctor.diagnosis import in_turn, title
from pathfleet.core.doctor.findings import AGENT
from pathfleet.core.doctor.problems.outputs import Problem, listed
from pathfleet.core.doctor.rules import BY_CODE
from pathfleet.core.view.status import Status
from pathfleet.features.audit.bundle.model import Capture

#: The JSON of an audit has this advice under `problems`, and these codes once for each set of nodes.
_AS_PROBLEMS: Final = ("single-path", "settings-differ")
_BY_NODES: Final = ("single-path", "no-optimized-path")


def of_audit(status: Status, captures: Mapping[str, Capture]) -> tuple[Problem, ...]:
    """Return the problems, then the advice."""
    unread = {node for node, capture in captures.items() if capture.trouble}
    doubted = {cell for problem in status.problems if problem.code == "capture-unread" for cell in _cells(problem)}

    def is_said_by_capture_unread(problem: Problem) -> bool:
        if problem.code == "luns-unknown":
            return doubted.issuperset(_cells(problem))
        return AGENT in BY_CODE[problem.code].groups and problem.subject in unread

    found = filterfalse(is_said_by_capture_unread, (*status.problems, *status.advice))
    parts = (part for problem in found for part in _parts(problem, status))
    return in_turn(replace(part, advice=False) if part.code in _AS_PROBLEMS else part for part in parts)


def _cells(problem: Problem) -> Iterator[tuple[str, str]]:
    return (cell for group in problem.cells for cell in product(group.nodes, group.luns))


def _parts(problem: Problem, status: Status) -> Iterator[Problem]:
    if problem.code not in _BY_NODES:
        yield problem
        return
    for cells in problem.cells:
        wanted = frozenset(cells.luns)
        luns = {lun.wwid: lun.label for lun in status.luns if lun.wwid in wanted}
        seen = f"{cells.reason}. LUNs: {listed(luns.values())}"
        yield replace(
            problem,
            id=f"{problem.code}:{next(iter(luns), '')}",
            kind="cluster" if cells.nodes[1:] else "node",
            subject="cluster" if cells.nodes[1:] else cells.nodes[0],
            alias=None,
            label=None,
            nodes=cells.nodes,
            title=title(problem.code, [*luns.values()], cells.nodes),
            seen=seen,
            detail=seen,
            cells=(cells,),
        )
