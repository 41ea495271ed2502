"""When failed I/O gets a message. Unlike other problems, it is over when it is found, and it can happen again."""

from __future__ import annotations

from typing import Final

from msgspec.structs import replace

from pathfleet.core.alerts.conditions import Condition
from pathfleet.core.alerts.record import Alert
from pathfleet.core.doctor.problems.outputs import IO_FAILED
from pathfleet.core.doctor.rules.guests import STUCK_CODES

#: The words of its end, which is no repair.
PREFIX: Final = "Not repeated: "
ENDING: Final = (
    "It has not happened again, so the alert is closed. Check the file systems of the guests and mounts in the "
    "earlier message, unless you have."
)
#: Further failures on the same nodes, and further paused guests, are announced at most this often.
_REPEATED_SECONDS: Final = 300
#: The same for all other news.
_PAUSE: Final = 60


def waiting(condition: Condition, alert: Alert, now: int) -> Alert:
    """Return an announced alert with the time since which it has further failures or guests.

    If its message had no marks, only a further node shows that there is news.
    """
    if condition.marks and alert.marked is None and {*alert.nodes}.issuperset(condition.nodes):
        return replace(alert, marks=condition.marks, marked=alert.since, waits=None)
    if {*alert.marks}.issuperset(condition.marks):
        return replace(alert, waits=None)
    waits = alert.waits or now
    return replace(alert, waits=waits, since=waits if _begins_anew(alert) else alert.since)


def _begins_anew(alert: Alert) -> bool:
    """Return whether a further failure counts as a first one, because the earlier ones are acknowledged or old."""
    return alert.kind == IO_FAILED and (alert.muted is not None or alert.severity != "error")


def acknowledged(alert: Alert, now: int) -> Alert:
    """Return a muted alert without the failure that waited for its message.

    The next failure needs its own delay, or it would be sent before all nodes have reported it, and then again.
    """
    if alert.kind != IO_FAILED or alert.waits is None:
        return alert
    return replace(alert, waits=None, muted=now)


def due_at(condition: Condition, alert: Alert) -> int:
    """Return when the news of any condition is due."""
    if alert.waits is None:
        return alert.since + condition.delay
    if _begins_anew(alert):
        return alert.waits + condition.delay
    is_on_same_nodes = bool(alert.to) and {*alert.nodes}.issuperset(condition.nodes)
    is_repeated = alert.kind in STUCK_CODES or (alert.kind == IO_FAILED and is_on_same_nodes)
    return max(alert.waits + condition.delay, (alert.marked or 0) + (_REPEATED_SECONDS if is_repeated else _PAUSE))
