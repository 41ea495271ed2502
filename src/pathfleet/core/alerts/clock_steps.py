"""Keep the record of alerts usable after the time of day was set. Its waits and durations are differences of times.

A stored time in the future becomes now. An alert that spans a step `is_mistimed`, so its end states no duration.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final, TypeVar

from msgspec.structs import replace

from pathfleet.core.alerts.conditions import Condition
from pathfleet.core.alerts.record import Alert, Interruption, Message, Record, Refusal, RouteState
from pathfleet.core.alerts.senders import TOLERATED_SECONDS
from pathfleet.core.alerts.situation import Now

#: A smaller step changes no duration that matters.
STEP_SECONDS: Final = 5
#: A step counts for this time, in which each node has had its turn to write the record.
NOTED_SECONDS: Final = 60
#: A waiting message that seems older after a step gets its day of tries again.
_OLD_SECONDS: Final = 3600

_ALERT_TIMES: Final = (
    *("since", "absent_since", "muted", "revised_at", "marks_sent_at"),
    *("unsent_since", "milder_since", "provisional", "outlasted"),
)

_T = TypeVar("_T", Alert, Interruption, Message, Refusal, RouteState)


def on_this_clock(record: Record, now: Now) -> tuple[Record, Now]:
    """Return the record and the conditions without times that this node's clock cannot have measured."""
    alerts = {name: _corrected_alert(alert, now) for name, alert in record.alerts.items()}
    messages = tuple(_corrected_message(message, now) for message in record.messages)
    routes = {name: _corrected_route(state, now) for name, state in record.routes.items()}
    reminded = {name: now.time if _is_ahead(time, now) else time for name, time in record.reminded.items()}
    if now.has_clock_stepped:
        now = replace(now, conditions=tuple(_with_new_delay(condition, now) for condition in now.conditions))
    return replace(record, alerts=alerts, messages=messages, routes=routes, reminded=reminded), now


def _is_ahead(time: int | None, now: Now) -> bool:
    """Return whether a time is in the future. Nodes whose clocks differ a little must not correct each other."""
    tolerance = 0 if now.has_clock_stepped else TOLERATED_SECONDS
    return time is not None and time > now.time + tolerance


def _capped(value: _T, fields: Iterable[str], now: Now) -> _T:
    """Return a value in which each of these times is now if it was in the future."""
    ahead = {field: now.time for field in fields if _is_ahead(getattr(value, field), now)}
    return replace(value, **ahead) if ahead else value


def _corrected_alert(stored: Alert, now: Now) -> Alert:
    """Return an alert without future times. If it had one, or the clock was set, its duration becomes unknown."""
    alert = _capped(stored, _ALERT_TIMES, now)
    if alert.interruption:
        alert = replace(alert, interruption=_capped(alert.interruption, ("start", "end"), now))
    if alert == stored and not now.has_clock_stepped:
        return stored
    is_waiting_warning = not alert.is_announced and alert.severity != "error"
    if is_waiting_warning and not alert.is_mistimed:  # only once, because a step counts for `NOTED_SECONDS`
        alert = replace(alert, since=now.time)  # a step ahead must not cut the delay of a warning short
    return replace(alert, is_mistimed=True)


def _with_new_delay(condition: Condition, now: Now) -> Condition:
    """Return a warning that begins now, so that a step ahead does not cut its delay short. Errors do not wait."""
    return condition if condition.severity == "error" else replace(condition, since=now.time)


def _corrected_message(message: Message, now: Now) -> Message:
    """Return a waiting message that is not from the future, and that a step ahead does not make expire."""
    if now.has_clock_stepped and now.time - message.time >= _OLD_SECONDS:
        return replace(message, time=now.time)
    return _capped(message, ("time",), now)


def _corrected_route(state: RouteState, now: Now) -> RouteState:
    """Return the state of a route without future times. A message that was refused in the future is due now."""
    refused = {}
    for message_id, refusal in state.refused.items():
        was_refused_in_future = _is_ahead(refusal.last, now)
        capped = _capped(refusal, ("since", "last"), now)
        refused[message_id] = replace(capped, next_try=now.time) if was_refused_in_future else capped
    return replace(_capped(state, ("accepted", "failing"), now), refused=refused)
