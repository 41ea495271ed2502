"""Acknowledge one incident of failed I/O, or all. The evidence of the mute has the marks of their series."""

from __future__ import annotations

from collections.abc import Iterable

from msgspec.structs import replace

from pathfleet.core.doctor.mutes import Mute
from pathfleet.core.doctor.problems.examined import Examined
from pathfleet.core.doctor.problems.outputs import ALL_FAILED_IO, IO_FAILED, Problem
from pathfleet.errors import NotFound


def evidence(problem: Problem, examined: Examined) -> tuple[str, ...]:
    """Return the marks that acknowledge a problem. Raises NotFound if its incident has ended.

    Only the acknowledgment of all has the marks of nodes, because these cover all failures of a node.
    """
    all_series = [series for incident in examined.incidents_of(problem) for series in incident.failure_series]
    if not all_series:
        raise NotFound(f"the problem {problem.short_id} has just changed; `pathfleet status` lists all")
    marks = {series.mark for series in all_series}
    if problem.id == ALL_FAILED_IO:
        marks.update(series.node_mark for series in all_series)
    return tuple(sorted(marks))


def unacknowledged(mutes: Iterable[Mute], problem: Problem, examined: Examined) -> list[Mute]:
    """Return the mutes without the acknowledgments of a problem. Those of other incidents stay."""
    if problem.id == ALL_FAILED_IO:
        return [mute for mute in mutes if not _acknowledges_failed_io(mute)]
    own = {
        mark
        for incident in examined.incidents_of(problem)
        for series in incident.failure_series
        for mark in series.marks
    }
    others = {series.mark for incident in examined.io_incidents for series in incident.failure_series} - own
    remaining = []
    for mute in mutes:
        if not _acknowledges_failed_io(mute) or own.isdisjoint(mute.evidence):
            remaining.append(mute)
        elif not others.isdisjoint(mute.evidence):
            remaining.append(replace(mute, evidence=tuple(mark for mark in mute.evidence if mark not in own)))
    return remaining


def _acknowledges_failed_io(mute: Mute) -> bool:
    return mute.code == IO_FAILED and mute.accepted is not None
