"""Choose the messages that an audit shows beside its problems."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from functools import partial

from msgspec import Struct

from pathfleet.capture._bundle.model import Capture
from pathfleet.core._doctor.problems import Problem
from pathfleet.core._logs.digest import MessageGroup, digest
from pathfleet.core._logs.events import Event
from pathfleet.core._logs.hints import kind_or_hint
from pathfleet.core._logs.kinds import STOPPED_SOMEWHERE
from pathfleet.core._text.typed_names import in_order


class ExplainedLog(Struct, frozen=True):
    """The `messages` of a node, with the best explanation first. It is empty if a log alone has no known fault."""

    node: str
    messages: tuple[MessageGroup, ...]


def explained_logs(captures: Mapping[str, Capture], problems: Iterable[Problem]) -> tuple[ExplainedLog, ...]:
    """Return all messages of nodes without known LUNs, and of other nodes those that the verdict may have missed."""
    cited = {(event.node, event.kind) for problem in problems for event in problem.events}
    logs = []
    for node in in_order(captures):
        capture = captures[node]
        if capture.log is None or capture.log.unread:
            continue
        groups = digest(capture.log.events, partial(_is_shown, capture, cited))
        if groups or capture.unread:
            logs.append(ExplainedLog(node, tuple(groups)))
    return tuple(logs)


def _is_shown(capture: Capture, cited: Collection[tuple[str, str]], event: Event) -> bool:
    if capture.unread:
        return True
    if event.is_former or event.is_over or capture.knows_all_devices:
        return False
    kind = kind_or_hint(event)
    if kind.role in ("harm", "answer") and not event.luns:
        return capture.cannot_place(event.device)
    if (capture.node, event.kind) in cited or capture.kind != "text":
        return False
    if kind.role in ("harm", "answer"):
        return not any(node == capture.node for node, _ in cited)
    return kind.role == "reason" or kind.name == STOPPED_SOMEWHERE or bool(kind.in_loop and event.is_loop)
