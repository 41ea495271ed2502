"""Take apart the failed I/O that nodes report, so that each failure gets its own episode and messages."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Final

from msgspec.structs import replace

from pathfleet.core.doctor.problems.outputs import listed
from pathfleet.core.logs.kinds import STOPPED, as_evidence
from pathfleet.core.report.failed_io import FailedIo
from pathfleet.core.report.log_events import Event, LogEvent

#: The array's answer can be logged this long before the error that it explains.
_ANSWER_SECONDS: Final = 5


def one_per_node(failed: Iterable[tuple[str, FailedIo]]) -> list[dict[str, FailedIo]]:
    """Return failures by node, in as many mappings as a node has failures."""
    mappings: list[dict[str, FailedIo]] = []
    for node, io in failed:
        if all(node in mapping for mapping in mappings):
            mappings.append({})
        next(mapping for mapping in mappings if node not in mapping)[node] = io
    return mappings


def going_on(io: FailedIo, grown: Sequence[Event]) -> FailedIo:
    """Return the part of a failure that has further messages. Its times overlap those of its episode."""
    luns = {wwid for event in grown for wwid in event.luns}
    users = tuple(replace(user, luns=user.luns & luns) for user in io.users if user.luns & luns)
    start = max(min(event.first or io.end for event in grown), io.start)
    return replace(io, start=min(start, io.end), users=users, events=tuple(grown))


def own_events(io: FailedIo) -> list[Event]:
    """Return the events of a failure without those of earlier ones."""
    luns, start = io.luns, io.start - _ANSWER_SECONDS
    return [event for event in io.events if luns.intersection(event.luns) and (event.last or start) >= start]


def evidence_of(node: str, event: Event, io: FailedIo) -> LogEvent:
    """Return an event of a failure as the history shows it, with the file systems that are stopped."""
    evidence = as_evidence(node, event)
    if event.kind != STOPPED or not io.stopped:
        return evidence
    return replace(evidence, text=f"{evidence.text} [{listed(io.stopped)}]")
