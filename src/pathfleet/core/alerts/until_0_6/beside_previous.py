"""Give the record a form that release 0.5 leaves alone, or the releases would undo each other's writes without end.

It drops a waiting alert of a kind that it does not know, and marks an announced one as over. But it keeps the time of
such a mark, and sends the end only after it. So a time in the future *holds* an alert. The same works for an error
that it would downgrade, such as an outage in which paths of size 0 are left.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import Final

from msgspec.structs import replace

from pathfleet.core.alerts.record import Alert, Record
from pathfleet.core.alerts.state import State, entered, state_of

#: The codes that it does not know.
NEW_CODES: Final = (
    "change-incomplete",
    *("all-paths-size-zero", "guest-group-active", "iscsid-not-running", "luns-read-only-in-use"),
    *("io-unclear", "journal-unread", "paths-failed-often", "pool-nearly-full", "sessions-dropping"),
)
#: It knows these codes, but not all their evidence.
_WIDENED_CODES: Final = ("last-report-failed",)
#: If no upgraded node renews a hold, the alert ends after this time.
_HOLD_SECONDS: Final = 3600
#: A time that is less far ahead is no hold. It can be from another node's clock.
_SKEW_SECONDS: Final = 300


def without_holds(record: Record, now: float) -> Record:
    """Return the record with its held alerts as open."""
    return replace(record, alerts={name: _without_hold(alert, now) for name, alert in record.alerts.items()})


def _without_hold(alert: Alert, now: float) -> Alert:
    if _hold_left(alert, now) > _SKEW_SECONDS:
        return replace(alert, over=None)
    if state_of(alert) is State.EASING and entered(alert) - now > _SKEW_SECONDS:
        return replace(alert, eased=None)
    return alert


def _hold_left(alert: Alert, now: float) -> float:
    return alert.over - now if alert.over and alert.kind in NEW_CODES + _WIDENED_CODES else 0


def to_store(following: Record, stored: Record, renamed: Collection[str], now: int) -> Record:
    """Return the next record in that form. `renamed`: the ids that only 0.5 gives to current problems."""
    alerts = {}
    for name, alert in following.alerts.items():
        before = stored.alerts.get(name, alert)
        if alert.kind in NEW_CODES:
            if alert.message:  # until then, each node remembers when it began
                alerts[name] = _held(alert, before, now)
        elif not alert.message:  # each release has its own words, and uses them when it sends
            alerts[name] = replace(alert, title=before.title, down=before.down)
        elif alert.kind in _WIDENED_CODES and before.over:
            alerts[name] = _held(alert, before, now)
        elif name in renamed:  # as an inherited alert, it keeps this id after the upgrade
            alerts[name] = replace(_kept_as_error(alert, before, now), down=None)
        else:
            alerts[name] = _kept_as_error(alert, before, now)
    return replace(following, alerts=alerts)


def _held(alert: Alert, stored: Alert, now: int) -> Alert:
    if alert.over or alert.eased:
        return alert
    is_fresh = _hold_left(stored, now) > _HOLD_SECONDS / 2
    return replace(alert, over=stored.over if is_fresh else now + _HOLD_SECONDS)


def _kept_as_error(alert: Alert, stored: Alert, now: int) -> Alert:
    """Return an open error with a hold if another node has begun to downgrade it."""
    if alert.severity != "error" or state_of(alert) is not State.OPEN or state_of(stored) is not State.EASING:
        return alert
    is_fresh = entered(stored) - now > _HOLD_SECONDS / 2
    return replace(alert, eased=stored.eased if is_fresh else now + _HOLD_SECONDS)
