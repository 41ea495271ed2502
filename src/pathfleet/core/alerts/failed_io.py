"""When failed I/O gets a message. Unlike other problems, it is over when it is found, and it can happen again."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import Final

from msgspec.structs import replace

from pathfleet.core.alerts.conditions import Condition
from pathfleet.core.alerts.record import Alert, Message
from pathfleet.core.doctor.findings import PATHS
from pathfleet.core.doctor.rules import BY_CODE
from pathfleet.core.doctor.rules.failed_io import IO_FAILED

#: The words of its end, which is no repair.
PREFIX: Final = "Not repeated: "
ENDING: Final = (
    "It has not happened again, so the alert is closed. pathfleet cannot see whether the users have recovered. "
    "Check those in the earlier message, unless you have."
)
#: Further failures on the same nodes are announced at most this often.
_REPEATED_SECONDS: Final = 300
#: The same for all other news.
_PAUSE: Final = 60


def waiting(condition: Condition, alert: Alert, now: int) -> Alert:
    """Return an announced alert with the time since which it has further failures or guests.

    Release 0.3 drops the marks whenever it writes the record. Only a further node then shows that there is news.
    """
    if condition.marks and alert.marked is None and {*alert.nodes}.issuperset(condition.nodes):
        return replace(alert, marks=condition.marks, marked=alert.since, waits=None)
    return replace(alert, waits=None if {*alert.marks}.issuperset(condition.marks) else alert.waits or now)


def due_at(condition: Condition, alert: Alert) -> int:
    """Return when the news of any condition is due."""
    if alert.waits is None:
        return alert.since + condition.delay
    is_repeated = alert.kind == IO_FAILED and bool(alert.to) and {*alert.nodes}.issuperset(condition.nodes)
    return max(alert.waits + condition.delay, (alert.marked or 0) + (_REPEATED_SECONDS if is_repeated else _PAUSE))


def is_told(condition: Condition, alerts: Mapping[str, Alert]) -> bool:
    """Return whether errors have reported this outage, and their end is about to name the users."""
    if condition.kind != IO_FAILED:
        return False
    ending = [each for each in alerts.values() if (each.over or each.eased) and not each.is_left and _is_outage(each)]
    nodes = {node for each in ending for node in each.nodes}
    luns = {wwid for each in ending for item in each.items for wwid in item.luns}
    return nodes.issuperset(condition.nodes) and luns.issuperset(condition.luns)


def notes(ended: Collection[Alert], conditions: Iterable[Condition]) -> Iterator[str]:
    """Yield the paragraph about failed I/O for a message about the end of these alerts."""
    nodes = {node for each in ended if _is_outage(each) for node in each.nodes}
    for each in conditions:
        if each.kind == IO_FAILED and not each.muted and not nodes.isdisjoint(each.nodes):
            yield f"{each.short_id}  {each.title}.\n{each.effect}\n{each.remedy}"


def titled(message: Message, paragraphs: Collection[str]) -> Message:
    """Return a message whose subject tells of its `notes`. A pager may show only the subject."""
    return replace(message, title=f"{message.title}; I/O failed, check its users") if paragraphs else message


def _is_outage(alert: Alert) -> bool:
    is_of_paths = alert.kind not in BY_CODE or PATHS in BY_CODE[alert.kind].groups
    return is_of_paths and alert.severity == "error" and bool(alert.to)
