"""Which nodes the doctor asks in a large cluster. For all others, it relies on the examinations that they publish."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Mapping
from typing import Final

from msgspec import Struct

from pathfleet.core.facts.node_facts import Unexamined
from pathfleet.core.matrix.column import Column
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.wire.reasons import Unread
from pathfleet.core.wire.wire import REFRESH, STALE

#: The doctor asks no more nodes than this, which it can do at the same time.
MOST_ASKED: Final = 16
#: An agent examines its node every 15 minutes. After this time, it has missed one.
CURRENT_SECONDS: Final = 1200
#: A report that seems older than this is late, or the clock of its node is behind.
_LATE_SECONDS: Final = REFRESH + 30
FACTS: Final = "facts that only the node has"
#: What a published examination cannot show.
SINCE: Final = "recent changes, and clocks that are a minute behind"
_ASK_ALL: Final = "`pathfleet doctor --fresh` asks every node"


class Relied(Struct, frozen=True):
    """The `nodes` whose published examination is current, the `age` of the oldest in seconds, and what is missing."""

    nodes: tuple[str, ...] = ()
    age: int = 0
    unexamined: tuple[Unexamined, ...] = ()


def chosen(columns: Mapping[str, Column], asker: str, now: int) -> list[str]:
    """Return the nodes to ask: the `asker`, those with a rare finding, and those without a current examination.

    Whoever repairs one of a few nodes thus sees the result at once.
    """
    there = {node: columns[node] for node in in_order(columns) if columns[node].online is not False}
    found = {node: _findings(column, now) for node, column in there.items()}
    counts = Counter(each for of in found.values() for each in of)
    rarest = {node: min(map(counts.__getitem__, of)) for node, of in found.items() if of}
    rare = sorted((node for node, count in rarest.items() if count < MOST_ASKED), key=rarest.__getitem__)
    lacking = [node for node, column in there.items() if _lack(column, now)]
    # each node that is not asked costs the result, so these come first if all of them fit
    order = (*lacking, *rare) if len(lacking) < MOST_ASKED else (*rare, *lacking)
    return [node for node in dict.fromkeys((asker, *order)) if node in there][:MOST_ASKED]


def relied(columns: Mapping[str, Column], asked: Collection[str], now: int) -> Relied:
    """Return what the online nodes have examined that were not `asked`."""
    ages, gaps = dict[str, int](), list[Unexamined]()
    for node in in_order(node for node, column in columns.items() if column.online is not False and node not in asked):
        column, found = columns[node], columns[node].published.examination
        if why := _lack(column, now):
            gaps.append(Unexamined(FACTS, f"{why}; {_ASK_ALL}", node, kind=Unread.OTHER))
        elif found:
            ages[node] = _age(column, now) or 0
            gaps += found.gaps(node)
    age = max((0, *ages.values()))
    if ages:
        nodes = f"{len(ages)} nodes examined themselves" if len(ages) > 1 else "1 node examined itself"
        gaps.append(
            Unexamined(SINCE, f"{nodes} up to {age // 60 + 1} min ago; {_ASK_ALL}", counts=False, kind=Unread.RECENT)
        )
    return Relied(tuple(ages), age, tuple(gaps))


def _age(column: Column, now: int) -> int | None:
    """Return the age of the examination, which a clock that is ahead does not lower."""
    info = column.published.info
    return max(now, info.time) - info.examined if info and info.examined is not None else None


def _lack(column: Column, now: int) -> str | None:
    """Return why the published examination of a node cannot stand for asking it."""
    found, age = column.published.examination, _age(column, now)
    if not column.online or column.spoke_at is None or now - column.spoke_at > STALE:
        return "the node has no current report"
    if found is None or age is None:
        return "the agent has not published an examination yet; it has just started"
    if not -REFRESH <= age <= CURRENT_SECONDS:
        return "the last examination is overdue"
    return "its problems do not fit into its report" if found.cut else None


def _findings(column: Column, now: int) -> set[str]:
    """Return a word for each thing that only asking can show as repaired, or tell."""
    words = {"late"} if column.spoke_at is not None and now - column.spoke_at > _LATE_SECONDS else set()
    if found := column.published.examination:
        words.update(each.code for each in found.matches)
        words.update(each.code for each in (found.boot.faults if found.boot else ()))
        words.update(what for what, _ in found.unexamined if what not in found.uncounted)
        words.update(found.unmet)
    return words
