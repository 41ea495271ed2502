"""Take apart the failed I/O that nodes report, so that each failure gets its own episode and messages."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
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


def going_on(io: FailedIo, failures: Sequence[FailedIo], events: Iterable[Event]) -> Iterator[FailedIo]:
    """Yield those `failures` of a track that these events go on with, each with only their LUNs.

    The events of a track span all its failures. On each LUN, one belongs to the failure nearest to its last message.
    """
    candidates = [*failures, replace(io, end=io.start, last=None)]  # for the LUNs of failures that are not known apart
    luns = [failure.luns for failure in candidates]
    own = defaultdict[int, dict[Event, frozenset[str]]](dict)
    for event in events:
        distances = [_distance(failure, event.last or io.end) for failure in failures]
        left = frozenset(event.luns)
        for place in (*sorted(range(len(failures)), key=distances.__getitem__), len(failures)):
            if shared := left & luns[place]:
                own[place][event] = shared
                left -= shared
    for place, luns_by_event in own.items():
        failure, hit = candidates[place], frozenset[str]().union(*luns_by_event.values())
        users = tuple(replace(user, luns=user.luns & hit) for user in failure.users if user.luns & hit)
        yield replace(failure, users=users, events=tuple(luns_by_event), stopped=io.stopped)


def _distance(failure: FailedIo, time: int) -> int:
    return max(failure.start - time, time - failure.end, 0)


def own_events(io: FailedIo) -> list[Event]:
    """Return the events of a failure without those of earlier ones."""
    luns = io.luns
    start = io.start - _ANSWER_SECONDS
    on_its_luns = (event for event in io.events if luns.intersection(event.luns))
    return [event for event in on_its_luns if not event.last or event.last >= start]


def evidence_of(node: str, event: Event, io: FailedIo) -> LogEvent:
    """Return an event of a failure as the history shows it, with the file systems that are stopped."""
    evidence = as_evidence(node, event)
    if event.kind != STOPPED or not io.stopped:
        return evidence
    return replace(evidence, text=f"{evidence.text} [{listed(io.stopped)}]")
