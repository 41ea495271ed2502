"""The last known facts of each LUN and node, from which the entries of their changes follow."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from sqlite3 import Connection

from pathfleet.core.matrix.change import CellChange, NodeChange
from pathfleet.core.matrix.matrix import Document
from pathfleet.core.view import view
from pathfleet.features.history.agent.tables import Ids, Texts, add, add_start, as_json
from pathfleet.features.history.core.changes import (
    Point,
    completed,
    grouped,
    lun_changes,
    node_changes,
    of_cell,
    of_head,
    steps,
)
from pathfleet.features.history.core.document import Change

#: A time, a LUN, a node and the facts about them, None if they are gone. For a node itself, the LUN is empty.
Seen = tuple[int, str, str, bytes | None]


def all_seen(document: Document, now: int) -> list[Seen]:
    """Return the facts of all nodes and LUNs."""
    cells = ((now, lun.wwid, node, of_cell(cell)) for lun in document.luns for node, cell in lun.nodes.items())
    return [*((now, "", node.node, of_head(node)) for node in document.nodes), *cells]


def seen_in(changes: Iterable[tuple[int, view.Change]]) -> list[Seen]:
    """Return the facts in changes of the view, each with its time."""
    seen: list[Seen] = []
    for now, change in changes:
        match change:
            case CellChange():
                seen.append((now, change.wwid, change.node, of_cell(change.cell)))
            case NodeChange():
                seen.append((now, "", change.node, of_head(change.head)))
    return seen


def record(db: Connection, now: int, seen: Sequence[Seen], *, whole: bool) -> bool:
    """Record what differs from the last known facts. `whole`: LUNs and nodes that are not in `seen` are gone.

    Returns False in an empty file, which needs the whole state first.
    """
    is_first = db.execute("SELECT 1 FROM present LIMIT 1").fetchone() is None
    if is_first and not whole:
        return False
    ids = Ids(db)
    all_changes: list[tuple[int, str, str, Change]] = []
    names = dict.fromkeys(name for _, lun, node, _ in seen for name in (lun, node))
    ids.load(names)
    known = _present(db, None if whole else [ids[name] for name in names])
    fresh = dict[tuple[int, bytes], list[int]]()
    all_points = _of_whole(ids, now, seen, known) if whole else _points(seen).items()
    for (lun, node), points in all_points:
        key = ids[lun], ids[node]
        before = old = known.get(key[1], {}).get(key[0])
        for time, seen_then in steps(old, points) if lun and not whole else points:
            facts = seen_then if lun else completed(before, seen_then)
            if not is_first:
                changes = lun_changes(before, facts) if lun else node_changes(before, facts)
                all_changes += ((time, lun, node, change) for change in changes)
            before = facts
        if before is None:
            db.execute("DELETE FROM present WHERE lun = ? AND node = ?", key)
        elif before != old:
            fresh.setdefault((key[0], before), []).append(key[1])
    _set_all_present(db, fresh)
    if is_first:
        add_start(ids, now, Change("gap", "recording starts"))
    for group in grouped(all_changes):
        add(ids, group.time, group.change, group.nodes, group.luns)
    return True


def _set_all_present(db: Connection, nodes_by_lun: dict[tuple[int, bytes], list[int]]) -> None:
    """Set the last known facts of LUNs on their nodes. LUNs with the same facts and nodes share one statement."""
    alike = dict[tuple[bytes, str], list[int]]()
    for (lun, facts), nodes in nodes_by_lun.items():
        alike.setdefault((facts, as_json(nodes)), []).append(lun)
    query = "INSERT OR REPLACE INTO present SELECT lun.value, node.value, ? FROM json_each(?) node, json_each(?) lun"
    db.executemany(query, ((facts, nodes, as_json(luns)) for (facts, nodes), luns in alike.items()))


def _points(seen: Iterable[Seen]) -> dict[tuple[str, str], list[Point]]:
    """Return the facts by LUN and node."""
    points: dict[tuple[str, str], list[Point]] = {}
    for time, lun, node, facts in seen:
        points.setdefault((lun, node), []).append((time, facts))
    return points


def _of_whole(
    ids: Ids, now: int, seen: Iterable[Seen], known: dict[int, dict[int, bytes]]
) -> Iterator[tuple[tuple[str, str], list[Point]]]:
    """Yield the facts of one moment that differ from the `known` ones. Those that are not `seen` are gone."""
    texts = Texts(ids.db)
    texts.update((number, name) for name, number in ids.items())
    left = {texts[node]: {texts[lun]: facts for lun, facts in luns.items()} for node, luns in known.items()}
    for time, lun, node, facts in seen:
        if node not in left or left[node].pop(lun, None) != facts:
            yield (lun, node), [(time, facts)]
    gone: list[Point] = [(now, None)]
    yield from (((lun, node), gone) for node, luns in left.items() for lun in luns)


def _present(db: Connection, names: Sequence[int] | None) -> dict[int, dict[int, bytes]]:
    """Return the facts by node and LUN: all, or those whose LUN and node are among `names`."""
    every = (
        "SELECT facts, nodes, group_concat(lun) FROM (SELECT lun, facts, group_concat(node) AS nodes FROM present"
        " GROUP BY lun, facts) GROUP BY facts, nodes"
    )
    # the plus keeps SQLite from trying each pair of names
    some = every.replace("FROM present", "FROM present WHERE lun IN named AND +node IN named")
    named = "WITH named AS (SELECT value FROM json_each(?)) "
    found: dict[int, dict[int, bytes]] = {}
    for facts, nodes, luns in db.execute(every) if names is None else db.execute(named + some, (as_json(names),)):
        by_lun = dict.fromkeys(map(int, luns.split(",")), facts)
        for node in nodes.split(","):
            found.setdefault(int(node), {}).update(by_lun)
    return found


def set_present(db: Connection, lun: int, nodes: Sequence[int], facts: bytes) -> None:
    """Set the last known facts of a LUN on several nodes."""
    query = "INSERT OR REPLACE INTO present SELECT ?, value, ? FROM json_each(?)"
    db.execute(query, (lun, facts, as_json(nodes)))
