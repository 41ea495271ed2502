"""Explain the events of a host without the state of its paths: in groups, with the best explanation first."""

from __future__ import annotations

import re
from bisect import bisect_right
from collections import defaultdict
from collections.abc import Callable, Iterable, Sequence
from itertools import accumulate
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.logs.binding import device_number
from pathfleet.core.logs.clock import period_text
from pathfleet.core.logs.hints import kind_or_hint, rank_with_hints
from pathfleet.core.logs.kinds import NO_HANDLER, PCI_FUNCTION, RESET, STOPPED_SOMEWHERE, UNREAD_ERROR
from pathfleet.core.logs.lun_errors import KIND_OF_STATUS, is_unsupported, looks_like_medium_error
from pathfleet.core.logs.reasons import LOGIN_REASONS, SET_RUNNING, has_set_offline, loops
from pathfleet.core.logs.repeats import is_usual_reset
from pathfleet.core.report.log_events import Event
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.text.words import first_few

#: Messages that are further apart are not about one failure. By default, iSCSI waits 120 s for a session.
_NEAR_SECONDS: Final = 150
_OF_LOCAL_DISKS_TOO: Final = (
    *("write-protected", "medium-error", "back-end-fails", "nvme-internal-error", "other-answer"),
    *("nvme-access-denied", "nvme-ids-conflict", "command-timeout", "path-request-failed", RESET),
)
_DISK: Final = re.compile(r"sd[a-z]+|nvme.*|\d+:\d+:\d+:\d+|")
_LOSSES: Final = ("ping-timeout", "session-failed", "command-timeout", "path-failed", "path-down")
#: These cause no other message.
_WITHOUT_EFFECT: Final = (
    *("pool-nearly-full", "port-not-serving", "path-not-added", "size-mismatch", "login-failed", RESET),
    *(STOPPED_SOMEWHERE, UNREAD_ERROR, NO_HANDLER),
)
#: These need their step even after the reason is repaired.
_LASTING: Final = ("controller-removed", "queueing-ended", STOPPED_SOMEWHERE, "task-hung", UNREAD_ERROR)
#: Sound hosts write these too.
_ONLY_BESIDE_FAILURE: Final = ("unit-not-ready", "luns-changed", "task-hung")
_NEEDS_INTERVENTION: Final = ("Logical unit not ready, manual intervention required", "ASC=0x4 ASCQ=0x3")
_SAID_BETTER_BY: Final = {
    "nvme-connect-failed": (
        *LOGIN_REASONS,
        "nvme-host-id-conflict",
        "nvme-ids-conflict",
        "nvme-option-invalid",
        "module-missing",
    ),
    "login-rejected": ("chap-rejected", "initiator-rejected"),
    "path-not-added": (NO_HANDLER,),
    "request-refused": ("request-failed",),
    "write-lost": ("request-failed",),
}
_OF_PATHS: Final = ("no-path-left", "path-request-failed", "path-failed", "path-down")


class MessageGroup(Struct, frozen=True, rename="kebab"):
    """At least `count` messages of one `kind` in the log of a node. `step` is null if another group explains them.

    `first` and `last` are epoch seconds, null if the log lacks the year or zone. `period` has them as text anyway.
    `ended`: later messages or a boot have ended them all. `may_be_local`: nothing shows that the disks are LUNs.
    """

    kind: str
    meaning: str
    step: str | None
    devices: tuple[str, ...]
    count: int
    first: int | None
    last: int | None
    period: str
    ended: bool
    may_be_local: bool


class _Times:
    """When some events happened."""

    def __init__(self, events: Iterable[Event]) -> None:
        spans = sorted((event.first or 0, event.last or 0) for event in events)
        self._starts = [first for first, _ in spans]
        self._latest_ends = [*accumulate((last for _, last in spans), max)]

    def is_near(self, event: Event) -> bool:
        begun = bisect_right(self._starts, (event.last or 0) + _NEAR_SECONDS)
        return bool(begun) and self._latest_ends[begun - 1] + _NEAR_SECONDS >= (event.first or 0)


class _Group:
    """Events of one kind. No other group explains those in `unexplained`."""

    def __init__(self, events: list[Event], *, may_be_local: bool) -> None:
        self.events = self.unexplained = events
        self.kind, self.may_be_local = kind_or_hint(events[0]), may_be_local
        self.has_ended = all(event.is_over for event in events)
        self._has_effects = False
        self._times = _Times(events)
        self._sessions = {_session(event) for event in events}

    def explain(self, other: _Group) -> None:
        """Account for the events of a group of a later row that came at the same time."""
        if self._can_cause(other):
            left = [event for event in other.unexplained if not self._is_beside(event)]
            self._has_effects |= len(left) < len(other.unexplained)
            other.unexplained = left

    def _can_cause(self, other: _Group) -> bool:
        if other.kind.name in _SAID_BETTER_BY:
            return self.kind.name in _SAID_BETTER_BY[other.kind.name]
        if self.kind.pasted:
            return False
        if other.kind.role != "symptom" or other.kind.name in _LASTING or self.kind.name in _WITHOUT_EFFECT:
            return False
        if self.may_be_local or self.kind.role == "harm":
            return other.kind.name == "path-request-failed"
        if self.kind.role == "answer":
            return other.kind.name in _OF_PATHS
        return self.kind.name != "path-request-failed"

    def _is_beside(self, event: Event) -> bool:
        is_other_session = _session(event) and self._sessions.isdisjoint(("", _session(event)))
        return self._times.is_near(event) and not is_other_session

    @property
    def is_loop(self) -> bool:
        """Whether it means more that its messages repeat."""
        return bool(self.kind.in_loop) and any(event.is_loop for event in self.unexplained)

    @property
    def order(self) -> int:
        """Reasons come first, then harm and what is vague, then what is over, and last what needs no step."""
        if not self.unexplained:
            return 3
        if self.has_ended and (not self._has_effects or all(event.is_former for event in self.events)):
            return 2
        vague_kinds = ("port-not-serving", "path-request-failed", STOPPED_SOMEWHERE)
        is_vague = self.may_be_local or self.kind.name in vague_kinds
        is_vague |= bool(self.kind.pasted) and self.kind.role == "symptom"
        return 1 if is_vague or self.kind.role == "harm" else 0


def digest(events: Sequence[Event], is_wanted: Callable[[Event], bool]) -> list[MessageGroup]:
    """Return the groups of the wanted events. The others can still explain them."""
    groups = _grouped(_with_implied_answers(_without_noise(events)))
    for place, group in enumerate(groups):
        for later in groups[place + 1 :]:
            group.explain(later)
    groups = [group for group in groups if group.unexplained or not group.kind.pasted]
    groups.sort(key=lambda group: group.order)
    shown = [(group, [*filter(is_wanted, group.events)]) for group in groups]
    return [_described(group, wanted, _step(group, events)) for group, wanted in shown if wanted]


def is_of_interface(link_loss: Event) -> bool:
    """Return whether a lost link is that of a network interface, and not of a Fibre Channel port."""
    return not re.fullmatch(rf"host\d+|{PCI_FUNCTION}|", link_loss.device)


def may_be_of_local_disk(event: Event) -> bool:
    """Return whether a local disk can cause the same message."""
    return event.kind in _OF_LOCAL_DISKS_TOO and bool(_DISK.fullmatch(event.device))


def _session(event: Event) -> str:
    return event.device if event.device.startswith("session") else ""


def _without_noise(events: Sequence[Event]) -> list[Event]:
    losses = _Times(event for event in events if event.kind in _LOSSES)
    needed_requests = _Times(event for event in events if event.operation and event.code == "critical target")
    refusals = _Times(event for event in events if is_unsupported(event))
    failure_kinds = (*_LOSSES, *_OF_PATHS, "request-failed", "contact-lost")
    failures = _Times(event for event in events if event.kind in failure_kinds)
    failed_paths = _Times(event for event in events if event.kind == "path-failed")

    def is_noise(event: Event) -> bool:
        if event.kind in _ONLY_BESIDE_FAILURE or (event.kind == "wwid-unreadable" and not event.is_loop):
            return not failures.is_near(event)
        if event.kind == "discard-refused":
            return not failed_paths.is_near(event)
        if event.kind == "link-down":
            return is_of_interface(event) and not losses.is_near(event)
        if is_unsupported(event):
            return not needed_requests.is_near(event)
        if event.code == "critical target" and not event.operation:
            return refusals.is_near(event)
        return kind_or_hint(event).role == "mark" or is_usual_reset(event)

    return [event for event in events if not is_noise(event)]


def _with_implied_answers(events: list[Event]) -> list[Event]:
    """Add the answers that only the code of another message shows, such as the status of a request."""
    stated = {event.kind for event in events}
    if any(map(looks_like_medium_error, events)):
        stated.add("medium-error")
    implied = []
    for event in events:
        answer = "unit-not-ready" if event.code in _NEEDS_INTERVENTION else KIND_OF_STATUS.get(event.code)
        if answer and answer not in stated:
            implied.append(replace(event, kind=answer))
    return events + implied


def _grouped(events: Sequence[Event]) -> list[_Group]:
    paths = {event.device for event in events if event.kind in ("request-refused", "path-down", "path-failed")}
    by_kind = defaultdict[tuple[int, bool], list[Event]](list)
    for event in events:
        number = device_number(event.device) if event.device.startswith("sd") else None
        is_lun = bool(event.luns or event.target) or event.device in paths or number in paths
        by_kind[rank_with_hints(event), may_be_of_local_disk(event) and not is_lun].append(event)
    return [_Group(by_kind[key], may_be_local=key[1]) for key in sorted(by_kind)]


def _step(group: _Group, log: Sequence[Event]) -> str | None:
    kind = group.kind
    if not (group.unexplained and kind.step):
        return None
    if group.may_be_local and kind.name != "path-request-failed":
        return f"Check with `lsblk -o NAME,TRAN,MODEL` whether it is a LUN. If so: {kind.step}"
    if any(map(has_set_offline, group.events)):
        return f"{kind.step} {SET_RUNNING}"
    if not group.is_loop:
        return kind.step
    most_often = max(group.unexplained, key=lambda event: event.count)
    if kind.name == "connection-closed" and not loops([event for event in log if event.device == most_often.device]):
        return f"Look for a rejected login in `journalctl -u iscsid`. If there is none: {kind.in_loop}"
    return kind.in_loop


def _described(group: _Group, events: Sequence[Event], step: str | None) -> MessageGroup:
    meaning = group.kind.meaning
    if codes := sorted({event.code for event in events if event.code}):
        meaning += f" ({first_few(codes, 3)})"
    if group.is_loop:
        meaning += ", again and again"
    if group.may_be_local and group.kind.role == "answer":
        meaning = f"unless the disk is local, {meaning}"
    times = [time for event in events for time in (event.first, event.last) if time is not None]
    first, last = (min(times), max(times)) if all(event.is_dated for event in events) else (None, None)
    places = {place for event in events for place in (event.device, event.target.rpartition("@")[2]) if place}
    return MessageGroup(
        events[0].kind,
        meaning,
        step,
        tuple(in_order(places)),
        sum(event.count for event in events),
        first,
        last,
        period_text(min(times), max(times)) if times else "",
        all(event.is_over for event in events),
        group.may_be_local,
    )
