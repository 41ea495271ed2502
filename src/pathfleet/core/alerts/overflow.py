"""Combine the problems for which the record of alerts has no room, so that they are still reported."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Sequence
from typing import Final

from pathfleet.core.alerts.conditions import Condition, only_for_alert

#: The number of separate alerts. With long names of nodes, they fill most of the record.
_ROOM: Final = 1000
#: Further room, only for outages.
_RESERVE: Final = 50
_SHOWN: Final = 20


def fitted(conditions: Sequence[Condition], known: Collection[str]) -> tuple[Condition, ...]:
    """Return the conditions, limited to the number of alerts that the record can hold.

    The `known` alerts keep their room. Of the others, outages get it first, then other errors. The rest become one
    condition for each kind and severity.
    """
    sendable = (condition for condition in conditions if condition.settled and not condition.muted)
    new = [condition for condition in sendable if condition.id not in known]
    new.sort(key=lambda condition: (condition.impact is None, condition.severity != "error"))
    outages = sum(condition.impact is not None for condition in new)
    room_for_outages = min(outages, _ROOM + _RESERVE - len(known))
    room = max(0, _ROOM - len(known), room_for_outages)
    groups = defaultdict[str, list[Condition]](list)
    for condition in new[room:]:
        groups[f"too-many:{condition.kind}:{condition.severity}"].append(condition)
    without_room = {condition.id for condition in new[room:]}
    separate = (condition for condition in conditions if condition.id not in without_room)
    return (*separate, *map(_combined, groups, groups.values()))


def _combined(name: str, alike: Sequence[Condition]) -> Condition:
    """Return one condition that lists similar ones, and is due with the most urgent of them."""
    first = alike[0]
    lines = [f"{condition.title}." for condition in alike[:_SHOWN]]
    if len(alike) > _SHOWN:
        lines.append(f"And {len(alike) - _SHOWN} more.")
    title = f"Too many alerts are open to send further {first.severity}s of the kind {first.kind} one by one"
    return Condition(
        problem=only_for_alert(name, first.severity, title, "`pathfleet status --problems` lists all of them."),
        kind=first.kind,
        effect="\n".join(lines),
        since=min(filter(None, (condition.since for condition in alike)), default=None),
        delay=min(0 if condition.is_overdue else condition.delay for condition in alike),
    )
