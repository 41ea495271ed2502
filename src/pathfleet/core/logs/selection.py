"""Choose the events that a node publishes, and when it writes them."""

from __future__ import annotations

import math
from collections import Counter, defaultdict
from collections.abc import Container, Iterable, Sequence
from typing import Final

from msgspec.structs import replace

from pathfleet.core.logs.kinds import NO_HANDLER, OFFLINED, RESET, THIN_POOL_FAULTS, kind_of, rank
from pathfleet.core.logs.repeats import repeats, with_minutes
from pathfleet.core.report.log_events import COUNT_LIMIT, KEPT_SECONDS, Event

_LOGIN_FAULTS: Final = kind_of(Event("logged-in")).ends
#: These are about the SAN, even if nothing tells which part.
_WITHOUT_DEVICE: Final = *_LOGIN_FAULTS, "nvme-host-id-conflict", "request-too-large", NO_HANDLER
#: A failover causes these on every path or LUN, whose state is in the report.
IN_REPORT: Final = (
    "path-reinstated",
    "path-left",
    "path-down",
    "path-failed",
    "path-request-failed",
    "port-not-serving",
    "no-path-left",
    "queueing-ended",
)
#: More equal events of one connection become one, which names only some of their LUNs.
_SINGLE_EVENTS: Final = 4
_LUNS_OF_SYMPTOM: Final = 4
_LUNS: Final = 64

#: New details are written at once this many times, and then once in `_DETAIL_SECONDS`.
_DETAIL_WRITES: Final = 6
_DETAIL_SECONDS: Final = 30.0
#: Growing counts wait as long as messages have been coming, within these limits. Readers take a loop for ended
#: after three minutes.
_FIRST_COUNT_SECONDS: Final = 10.0
_LAST_COUNT_SECONDS: Final = 120.0
_CALM_SECONDS: Final = 60.0


def is_of_storage(event: Event) -> bool:
    """Return whether a bound event can be worth publishing."""
    if event.is_former or event.kind in IN_REPORT or kind_of(event).role == "mark":
        return False
    return bool(event.luns or event.initiator or event.target) or event.kind in _WITHOUT_DEVICE


def selected(events: Iterable[Event], now: int, offline: Container[str] = ()) -> list[Event]:
    """Return the events to publish. Kinds take turns, so that none crowds out another, and symptoms come last.

    `offline`: the disks that are offline now, whose reason stays.
    """
    current = [event for event in events if _is_current(event, now, offline)]
    # healthy nodes have resets too, and must not write them
    repeated = {event for errors in repeats(current, now) for event in errors.events}
    current = [event for event in current if event.kind != RESET or event in repeated]
    # only its logins tell a session that keeps dropping from one that is rejected
    dropping = {event.device for event in current if event.kind == "connection-closed" and event.is_loop}
    groups = defaultdict[object, list[Event]](list)
    for event in current:
        if is_of_storage(event) or (event.kind == "logged-in" and event.device in dropping):
            groups[_detail(event)].append(event)
    merged = [event for group in groups.values() for event in _merged(group)]
    turns, places = Counter[str](), dict[Event, tuple[bool, int, int]]()
    for event in sorted(merged, key=lambda event: (event.is_over, -(event.last or 0))):
        turns[event.kind] += 1
        places[event] = kind_of(event).role == "symptom", turns[event.kind], rank(event)
    return sorted(places, key=places.__getitem__)


def _is_current(event: Event, now: int, offline: Container[str]) -> bool:
    is_lasting = event.kind in (*_LOGIN_FAULTS, *THIN_POOL_FAULTS) and not event.is_over
    is_lasting |= event.code == OFFLINED and event.device in offline
    return is_lasting or abs(now - (event.last or 0)) < KEPT_SECONDS  # the clock may have been set back


def _detail(event: Event) -> tuple[object, ...]:
    return event.kind, event.code, event.operation, event.initiator, event.target, event.is_over, event.is_loop


def _merged(group: list[Event]) -> list[Event]:
    """Return few events as they are, and many as the last one with the LUNs of others."""
    if len(group) <= _SINGLE_EVENTS:
        return group
    last = group[-1]
    if last.luns and kind_of(last).too_often:
        total = min(sum(event.count for event in group), COUNT_LIMIT)
        last = with_minutes(replace(last, first=min(event.first or 0 for event in group), count=total), group)
    if not last.luns:  # readers compare the events of a session, so each kind keeps the same ones
        return sorted(group, key=lambda event: event.device)[:_SINGLE_EVENTS]
    newest_luns = dict.fromkeys(wwid for event in reversed(group) for wwid in event.luns)
    room = _LUNS_OF_SYMPTOM if kind_of(last).role == "symptom" else _LUNS
    return [replace(last, luns=tuple(sorted([*newest_luns][:room])))]


class Pace:
    """Decides when changed events are written. Times are those of a monotonic clock."""

    def __init__(self) -> None:
        self._written: Sequence[Event] = ()
        self._written_at = self._changed_at = self._busy_since = -math.inf
        #: Each write moves it ahead, so that writes of details become rare once it is in the future.
        self._details_due = -math.inf

    def note_change(self, now: float) -> None:
        """Note that the events have changed."""
        if now - self._changed_at > _CALM_SECONDS:
            self._busy_since = now
        self._changed_at = now

    def note_write(self, events: Sequence[Event], now: float) -> None:
        """Note that the store has these events."""
        self._written, self._written_at = events, now
        saved_up = now - (_DETAIL_WRITES - 1) * _DETAIL_SECONDS
        self._details_due = min(max(self._details_due, saved_up), now) + _DETAIL_SECONDS

    def due(self, events: Sequence[Event]) -> float:
        """Return when these events must be written."""
        if not self._written or {event.kind for event in events} - {event.kind for event in self._written}:
            return -math.inf
        if _details(events) - _details(self._written):
            return self._details_due
        busy_seconds = self._written_at - self._busy_since
        return self._written_at + min(max(busy_seconds, _FIRST_COUNT_SECONDS), _LAST_COUNT_SECONDS)


def _details(events: Iterable[Event]) -> set[object]:
    """Return what events say apart from counts, times, and the choice among many LUNs."""
    return {(_detail(event), event.luns if len(event.luns) < _SINGLE_EVENTS else ()) for event in events}
