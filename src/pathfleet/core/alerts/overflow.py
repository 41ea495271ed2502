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
    """Return the conditions with one for each kind and severity of those without room.

    The `known` alerts keep their room. Of the others, outages get it first, then other errors.
    """
    new = [each for each in conditions if each.id not in known and each.settled and not each.muted]
    new.sort(key=lambda condition: (condition.impact is None, condition.severity != "error"))
    outages = sum(condition.impact is not None for condition in new)
    room = max(0, _ROOM - len(known), min(outages, _ROOM + _RESERVE - len(known)))
    left = new[room:]
    groups = defaultdict[str, list[Condition]](list)
    for each in left:
        groups[f"too-many:{each.kind}:{each.severity}"].append(each)
    ids = {each.id for each in left}
    return (*(each for each in conditions if each.id not in ids), *map(_combined, groups, groups.values()))


def _combined(name: str, alike: Sequence[Condition]) -> Condition:
    first = alike[0]
    lines = [f"{each.title}." for each in alike[:_SHOWN]]
    lines += [f"And {len(alike) - _SHOWN} more."] if alike[_SHOWN:] else []
    title = f"Too many alerts are open to send further {first.severity}s of the kind {first.kind} one by one"
    return Condition(
        problem=only_for_alert(name, first.severity, title, "`pathfleet status --problems` lists all of them."),
        kind=first.kind,
        effect="\n".join(lines),
        since=min(filter(None, (each.since for each in alike)), default=None),
        delay=min(0 if each.is_overdue else each.delay for each in alike),
    )
