"""Choose the messages that an audit shows beside its problems."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping, Sequence
from functools import partial
from typing import Final

from msgspec import Struct

from pathfleet.core.doctor.problems.outputs import Problem
from pathfleet.core.logs.clock import Scale, scale_of
from pathfleet.core.logs.hints import kind_or_hint
from pathfleet.core.logs.kinds import STOPPED_SOMEWHERE, UNREAD_ERROR
from pathfleet.core.report.log_events import QUIET_SECONDS, Event, LogEvent
from pathfleet.core.text.typed_names import in_order
from pathfleet.features.audit.bundle.model import Capture
from pathfleet.features.audit.logs.digest import MessageGroup, digest, is_of_interface, may_be_of_local_disk

#: An audit often follows an outage of the night before.
_RECENT_SECONDS: Final = 86_400


class ExplainedLog(Struct, frozen=True):
    """The `messages` of a node, with the best explanation first. It is empty if a log alone has no known fault."""

    node: str
    messages: tuple[MessageGroup, ...]


def explained_logs(captures: Mapping[str, Capture], problems: Iterable[Problem]) -> tuple[ExplainedLog, ...]:
    """Return all messages of nodes without known LUNs, and of other nodes the faults that no problem cites."""
    cited = defaultdict[str, list[LogEvent]](list)
    for problem in problems:
        for event in problem.events:
            cited[event.node].append(event)
    logs = []
    for node in in_order(captures):
        capture = captures[node]
        if capture.log is None or capture.log.unread:
            continue
        groups = digest(capture.log.events, partial(_is_shown, capture, cited[node]))
        only_effects_of_problems = cited[node] and not any(group.step for group in groups)
        if capture.unread or (groups and not only_effects_of_problems):
            logs.append(ExplainedLog(node, tuple(groups)))
    return tuple(logs)


def _is_shown(capture: Capture, cited: Sequence[LogEvent], event: Event) -> bool:
    if capture.unread:
        return True
    if not _may_be_of_san(capture, event):
        return False
    is_of_unknown_device = _is_about_requests(event) and not event.luns  # a problem of a LUN does not cover it
    if _is_cited(event, cited) and not is_of_unknown_device:
        return False
    return _is_recent(capture, event) or _may_last(capture, event)


def _may_be_of_san(capture: Capture, event: Event) -> bool:
    """Return whether an event is about the SAN, or about a volume or interface that may belong to it."""
    if event.luns or event.initiator or event.target:
        return True
    if event.kind == "link-down" and is_of_interface(event):
        return not capture.knows_all_devices
    if kind_or_hint(event).role == "harm" or event.kind == UNREAD_ERROR:
        return capture.cannot_place(event.device) and not event.is_former
    return not may_be_of_local_disk(event)


def _is_about_requests(event: Event) -> bool:
    return kind_or_hint(event).role in ("harm", "answer")


def _is_cited(event: Event, cited: Iterable[LogEvent]) -> bool:
    """Return whether a problem cites this message, or one of its kind from the same fault."""
    starts = [each.first or 0 for each in cited if each.kind == event.kind]
    if not starts:
        return False
    return not event.is_dated or (event.last or 0) >= min(starts) - QUIET_SECONDS


def _is_recent(capture: Capture, event: Event) -> bool:
    now = capture.log.as_of if capture.log else None
    if now is None or event.last is None or scale_of(event.last) != scale_of(now):
        return not event.is_former
    if event.is_former and scale_of(now) == Scale.UPTIME:  # it may count from another boot
        return False
    return now - event.last <= _RECENT_SECONDS


def _may_last(capture: Capture, event: Event) -> bool:
    """Return whether an old event may still matter, because a listing shows too little of the present."""
    if capture.kind != "text" or event.is_over or event.is_former:
        return False
    kind = kind_or_hint(event)
    return kind.role != "symptom" or kind.name == STOPPED_SOMEWHERE or bool(kind.in_loop and event.is_loop)
