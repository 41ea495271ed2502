"""The state of an alert, and its transitions. The record has no field for it, only times."""

from __future__ import annotations

from collections.abc import Mapping
from enum import Enum, auto
from typing import Final

from msgspec.structs import replace

from pathfleet.core.alerts.record import Alert
from pathfleet.core.report.examination import mark

#: A problem is over after it was absent for this time, so that one that returns is not reported again.
OVER_SECONDS: Final = 60
#: The `impact` of an error that covers no outage. An empty one is unknown, as in a record that had no room for it.
NO_IMPACT: Final = mark("no impact")


class State(Enum):
    """Where an alert is between its first sighting and its last message."""

    WAITING = auto()  # not announced yet
    HIDDEN = auto()  # the same for a part that comes and goes, while another failure hides it
    OPEN = auto()
    MUTED = auto()  # it is announced again when the mute ends
    EASING = auto()  # an error that is about to become a warning
    FADING = auto()  # an error that is about to end, because it is now part of a warning or of maintenance
    ENDING = auto()


class Sighting(Enum):
    """What a node sees of the problem of an alert."""

    PRESENT = auto()
    MILDER = auto()  # present, but no longer an error
    MUTED = auto()
    UNKNOWN = auto()  # absent, but its nodes are silent or a wider problem has it
    HARMLESS = auto()  # part of a wider problem that is no error
    GONE = auto()


_WAITING, _HIDDEN, _OPEN, _MUTED, _EASING, _FADING, _ENDING = State
# fmt: off
#: The next state for each sighting. None: the alert is forgotten.
_NEXT: Final[Mapping[State, tuple[State | None, ...]]] = {
    #          PRESENT   MILDER    MUTED   UNKNOWN   HARMLESS GONE
    _WAITING: (_WAITING, _WAITING, None,   _WAITING, _HIDDEN, _HIDDEN),
    _HIDDEN:  (_WAITING, _WAITING, None,   _HIDDEN,  _HIDDEN, _HIDDEN),
    _OPEN:    (_OPEN,    _EASING,  _MUTED, _OPEN,    _FADING, _ENDING),
    _MUTED:   (_MUTED,   _EASING,  _MUTED, _MUTED,   _FADING, _ENDING),
    _EASING:  (_OPEN,    _EASING,  _MUTED, _OPEN,    _FADING, _ENDING),
    _FADING:  (_OPEN,    _EASING,  _MUTED, _ENDING,  _FADING, _ENDING),
    _ENDING:  (_OPEN,    _EASING,  _MUTED, _ENDING,  _FADING, _ENDING),
}
# fmt: on
#: After these transitions, the time in the former state still counts.
_CONTINUED: Final = (
    (_FADING, Sighting.MILDER),
    (_FADING, Sighting.UNKNOWN),
    (_ENDING, Sighting.HARMLESS),
)
UNANNOUNCED: Final = (_WAITING, _HIDDEN)
BECOMING_WARNING: Final = (_EASING, _FADING)
CLOSING: Final = (_FADING, _ENDING)


def state_of(alert: Alert) -> State:
    """Return the state of an alert, which follows from the times that it has."""
    if not alert.is_announced:
        return _HIDDEN if alert.absent_since else _WAITING
    if alert.absent_since:
        return _FADING if alert.milder_since else _ENDING
    if alert.milder_since:
        return _EASING
    return _MUTED if alert.muted else _OPEN


def entered(alert: Alert) -> int:
    """Return since when an alert has its state. For an open one, that is its beginning."""
    return alert.absent_since or alert.milder_since or alert.muted or alert.since


def is_part_of_inactive_alert(alert: Alert, alerts: Mapping[str, Alert]) -> bool:
    """Return whether an alert is part of one that is muted or about to end. It then covers no further outage."""
    wider = alerts.get(alert.part_of or "")
    return wider is not None and state_of(wider) is not _OPEN


def in_state(alert: Alert, state: State, since: int) -> Alert:
    """Return an alert that has a state since this time, by setting the fields that `state_of` reads.

    `muted` stays set until the alert is announced again.
    """
    absent_since = since if state in (_HIDDEN, *CLOSING) else None
    milder_since = since if state in BECOMING_WARNING else None
    muted = since if state is _MUTED else None
    return replace(alert, absent_since=absent_since, milder_since=milder_since, muted=alert.muted or muted)


def moved(alert: Alert, sighting: Sighting, now: int) -> Alert | None:
    """Return an alert in the state that `_NEXT` has for this sighting of its problem, None if it is forgotten."""
    state = state_of(alert)
    following = _NEXT[state][sighting.value - 1]
    if following is None:
        return None
    keeps_time = following is state or (state, sighting) in _CONTINUED
    return in_state(alert, following, entered(alert) if keeps_time else now)
