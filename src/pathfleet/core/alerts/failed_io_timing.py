"""When failed I/O gets a message. Unlike other problems, it is over when it is found, and it can happen again."""

from __future__ import annotations

from typing import Final

from msgspec.structs import replace

from pathfleet.core.alerts.conditions import Condition
from pathfleet.core.alerts.record import Alert
from pathfleet.core.doctor.problems.outputs import IO_FAILED
from pathfleet.core.doctor.rules.guests import STUCK_CODES

#: Further failures on the same nodes, and further paused guests, are announced at most this often.
_REPEATED_SECONDS: Final = 300
#: The same for all other news.
_PAUSE_SECONDS: Final = 60


def waiting(condition: Condition, alert: Alert, now: int) -> Alert:
    """Return an announced alert whose `waits` is the time since which it has further failures or guests."""
    if condition.marks and alert.marked is None and set(alert.nodes).issuperset(condition.nodes):
        # its message had no marks, so only a further node would show that there is news
        return replace(alert, marks=condition.marks, marked=alert.since, waits=None)
    if set(alert.marks).issuperset(condition.marks):  # all have been announced
        return replace(alert, waits=None)
    waits = alert.waits or now
    return replace(alert, waits=waits, since=waits if _counts_as_first(alert) else alert.since)


def _counts_as_first(alert: Alert) -> bool:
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
    """Return when the next message about any condition is due: after its delay, and not too soon after the last."""
    if alert.waits is None:  # it has no further failures or guests
        return alert.since + condition.delay
    if _counts_as_first(alert):
        return alert.waits + condition.delay
    is_on_same_nodes = bool(alert.to) and set(alert.nodes).issuperset(condition.nodes)
    is_repeated = alert.kind in STUCK_CODES or (alert.kind == IO_FAILED and is_on_same_nodes)
    pause = _REPEATED_SECONDS if is_repeated else _PAUSE_SECONDS
    return max(alert.waits + condition.delay, (alert.marked or 0) + pause)
