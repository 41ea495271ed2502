"""Acknowledge one incident of failed I/O, or all. The evidence of the mute has the marks of their tracks."""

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
    tracks = [track for incident in examined.incidents_of(problem) for track in incident.tracks]
    if not tracks:
        raise NotFound(f"the problem {problem.short_id} has just changed; `pathfleet status` lists all")
    marks = {track.mark for track in tracks}
    if problem.id == ALL_FAILED_IO:
        marks.update(track.node_mark for track in tracks)
    return tuple(sorted(marks))


def unacknowledged(mutes: Iterable[Mute], problem: Problem, examined: Examined) -> list[Mute]:
    """Return the mutes without the acknowledgments of a problem. Those of other incidents stay."""
    if problem.id == ALL_FAILED_IO:
        return [mute for mute in mutes if not _acknowledges_failed_io(mute)]
    own = {mark for incident in examined.incidents_of(problem) for track in incident.tracks for mark in track.marks}
    others = {track.mark for incident in examined.io_incidents for track in incident.tracks} - own
    remaining = []
    for mute in mutes:
        if not _acknowledges_failed_io(mute) or own.isdisjoint(mute.evidence):
            remaining.append(mute)
        elif not others.isdisjoint(mute.evidence):
            remaining.append(replace(mute, evidence=tuple(mark for mark in mute.evidence if mark not in own)))
    return remaining


def _acknowledges_failed_io(mute: Mute) -> bool:
    return mute.code == IO_FAILED and mute.accepted is not None
