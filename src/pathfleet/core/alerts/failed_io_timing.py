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


def with_unsent_news(condition: Condition, alert: Alert, now: int) -> Alert:
    """Return an announced alert, marked as due again if its condition has further failures or guests.

    Each of these has a mark. `unsent_since` is when the first one appeared that no message has, and starts its delay.
    """
    if condition.marks and alert.marks_sent_at is None and set(alert.nodes).issuperset(condition.nodes):
        # its message has stored no marks, so take the current ones as announced instead of paging again
        return replace(alert, marks=condition.marks, marks_sent_at=alert.since, unsent_since=None)
    if set(alert.marks).issuperset(condition.marks):  # all have been announced
        return replace(alert, unsent_since=None)
    unsent_since = alert.unsent_since or now
    return replace(alert, unsent_since=unsent_since, since=unsent_since if _counts_as_first(alert) else alert.since)


def _counts_as_first(alert: Alert) -> bool:
    """Return whether a further failure counts as a first one, because the earlier ones are acknowledged or old."""
    return alert.kind == IO_FAILED and (alert.muted is not None or alert.severity != "error")


def acknowledged(alert: Alert, now: int) -> Alert:
    """Return an alert about failed I/O without its pending message, because an admin has acknowledged it.

    If `unsent_since` stayed, the next failure would have no delay. It would then be sent before all nodes have
    reported it, and again afterwards. Other alerts are unchanged.
    """
    if alert.kind != IO_FAILED or alert.unsent_since is None:
        return alert
    return replace(alert, unsent_since=None, muted=now)


def due_at(condition: Condition, alert: Alert) -> int:
    """Return when the next message about a condition is due.

    That is after its delay. Further failures or guests also wait for a pause after the last message, so that they do
    not page one by one.
    """
    if alert.unsent_since is None:  # it has no further failures or guests
        return alert.since + condition.delay
    if _counts_as_first(alert):
        return alert.unsent_since + condition.delay
    is_on_same_nodes = bool(alert.to) and set(alert.nodes).issuperset(condition.nodes)
    is_repeated = alert.kind in STUCK_CODES or (alert.kind == IO_FAILED and is_on_same_nodes)
    pause = _REPEATED_SECONDS if is_repeated else _PAUSE_SECONDS
    return max(alert.unsent_since + condition.delay, (alert.marks_sent_at or 0) + pause)
