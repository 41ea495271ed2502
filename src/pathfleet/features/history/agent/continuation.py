"""Continue a history with what another node recorded after it ended."""

from __future__ import annotations

from sqlite3 import Connection
from typing import Final

import msgspec

from pathfleet.features.history.agent import faults, labels, slow_times, tables
from pathfleet.features.history.agent.present import set_present
from pathfleet.features.history.core.changes import CopiedEntry, Copy, Present
from pathfleet.features.history.core.document import Change
from pathfleet.features.history.core.spans import within

#: A page ends with the second in which its entries reach this number of names.
_NAMES: Final = 50_000
#: It also ends with the start of this number of episodes, because those outlast their entries.
_EPISODES: Final = 200


def end(db: Connection) -> int:
    """Return the time until which the file is complete, 0 for an empty one."""
    return tables.extent(db)[1]


def page(db: Connection, after: int, now: int | None) -> Copy:
    """Return the first entries after a time. `now` is None unless this node is recording."""
    texts = {0: "", **dict(db.execute("SELECT id, text FROM name"))}
    entries, count = list[CopiedEntry](), 0
    until = faults.start_of_nth(db, after, _EPISODES)
    for time, change, concerned in tables.after(db, after):
        if until is not None and time > until:
            break
        if count >= _NAMES and time > entries[-1].time:
            until = entries[-1].time
            break
        about = [[texts[name] for name in names] for names in msgspec.json.decode(concerned, type=list[list[int]])]
        entries.append(CopiedEntry(time, msgspec.json.decode(change, type=Change), about))
        count += 1 + sum(map(len, about))
    if until is not None:
        episodes = faults.reaching(db, after, until)
        return Copy(until, entries, episodes=episodes, watched=[*within(faults.watched(db), after, until)])
    nodes: dict[tuple[bytes, str], list[str]] = {}
    for node, facts, luns in db.execute("SELECT node, facts, group_concat(lun) FROM present GROUP BY node, facts"):
        nodes.setdefault((facts, luns), []).append(texts[node])
    present = [Present(facts, [texts[int(lun)] for lun in luns.split(",")], of) for (facts, luns), of in nodes.items()]
    watched = faults.watched(db)
    if now and watched:
        watched[-1] = watched[-1][0], now
    episodes = faults.reaching(db, after)
    return Copy(now or end(db), entries, present, now is not None, episodes, [*within(watched, after, now or end(db))])


def append(db: Connection, copy: Copy) -> None:
    """Add a page that begins at the `end` of the file."""
    ids = tables.Ids(db)
    for entry in copy.entries:
        if not entry.change.cause:  # the episodes bring those of causes
            tables.add(ids, entry.time, entry.change, *entry.about)
    if copy.present is not None:
        db.execute("DELETE FROM present")
        for each in copy.present:
            luns, nodes = ([ids[name] for name in names] for names in (each.luns, each.nodes))
            for lun in luns:
                set_present(db, lun, nodes, each.facts)
    faults.add(db, copy.episodes, copy.watched)
    slow_times.add(db, copy.slow)
    labels.add_missing(db, copy.labels)
    tables.alive(db, copy.until)
