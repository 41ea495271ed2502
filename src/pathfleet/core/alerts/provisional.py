"""Continue an outage that was sent before its cause had settled. The better cause keeps its incident."""

from __future__ import annotations

import hashlib
from collections.abc import Mapping
from typing import Final

from msgspec.structs import replace

from pathfleet.core.alerts.conditions import Condition
from pathfleet.core.alerts.deadline import packed
from pathfleet.core.alerts.record import Alert, Item
from pathfleet.core.alerts.state import State, in_state
from pathfleet.core.report.examination import split

#: Another cause that appears later than this after the message is another failure.
_DIAGNOSED_SECONDS: Final = 120
#: Even a settled cause can change this long after its start, such as when other nodes turn out to be silent.
_YOUNG_SECONDS: Final = 60


def outdated(alerts: Mapping[str, Alert], present: Mapping[str, Condition], now: int) -> dict[str, Alert]:
    """Return the provisional or young errors whose cause is no longer found."""
    return {name: alert for name, alert in alerts.items() if name not in present and _may_change(alert, now)}


def _may_change(alert: Alert, now: int) -> bool:
    if not alert.impact or alert.severity != "error" or alert.muted:
        return False
    if alert.provisional:
        return now - alert.provisional <= _DIAGNOSED_SECONDS
    return now - alert.since <= _YOUNG_SECONDS


def explained_by(condition: Condition, errors: Mapping[str, Alert], *, is_covered: bool) -> list[str]:
    """Return the errors whose whole outage a condition has. A part of one is what a repair has left.

    Unless it `is_covered` by open errors, it is a larger failure, and continues only provisional ones.
    """
    if condition.impact is None or condition.cause is None:
        return []
    marks = condition.impact.marks
    candidates = (name for name, alert in errors.items() if alert.provisional or is_covered)
    return [name for name in candidates if marks.issuperset(split(errors[name].impact))]


def unused_key(item: Item, alerts: Mapping[str, Alert]) -> str:
    """Return the key for a new alert. A better cause may still have its usual one."""
    key, used = item.key, {other.key for alert in alerts.values() for other in alert.items if other.id != item.id}
    while key in used:
        key = hashlib.sha256(key.encode()).hexdigest()[: len(key)]
    return key


def continued(own: Alert, former: list[Alert], now: int) -> Alert:
    """Return the alert of a better cause, with the key of the first former one. The others end with it."""
    merged = replace(
        former[0],
        kind=own.kind,
        to=tuple(dict.fromkeys(route for alert in former for route in alert.to)),
        items=tuple(item for alert in former for item in alert.items),
        impact=packed({mark for alert in former for mark in split(alert.impact)}),
        spread=now,  # gives its next message an id of its own
    )
    return in_state(merged, State.OPEN, now)
