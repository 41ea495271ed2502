"""The tables of who had which harm when, which only `faults.exchange` writes, and the availability of a range."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from itertools import chain, groupby
from operator import itemgetter
from sqlite3 import Connection

import msgspec
from msgspec.structs import astuple

from pathfleet.features.history.core import availability as figures
from pathfleet.features.history.core.availability import KINDS, Intervals, Recorded, Selection
from pathfleet.features.history.core.document import Availability
from pathfleet.features.history.core.episodes import Episode
from pathfleet.features.history.core.hits import Share
from pathfleet.features.history.core.packing import DAMAGE, ONLY_LUNS, Row, decode_reach, decode_times

#: The id and the start of an episode.
Key = tuple[str, int]


def put(db: Connection, key: Key, end: int, rows: Sequence[Row]) -> None:
    """Add the rows of an episode."""
    db.executemany("INSERT OR REPLACE INTO reach VALUES (?, ?)", {row.number: row.reach for row in rows}.items())
    values = ((*key, place, end, row.kind, row.number, row.times) for place, row in enumerate(rows))
    db.executemany("INSERT INTO share VALUES (?, ?, ?, ?, ?, ?, ?)", values)


def remove(db: Connection, keys: Iterable[Key]) -> None:
    """Remove the rows of episodes, and the reaches that no other has."""
    numbers = set[tuple[int]]()
    for key in keys:
        numbers.update(db.execute("SELECT reach FROM share WHERE id = ? AND start = ?", key))
        db.execute("DELETE FROM share WHERE id = ? AND start = ?", key)
    query = "DELETE FROM reach WHERE number = ? AND NOT EXISTS (SELECT 1 FROM share WHERE share.reach = number)"
    db.executemany(query, numbers)


def rows_of(db: Connection, key: Key) -> list[Row]:
    """Return the rows of an episode."""
    query = (
        "SELECT kind, reach, CAST(coalesce(content, '') AS BLOB), CAST(times AS BLOB)"
        " FROM share LEFT JOIN reach ON number = share.reach WHERE id = ? AND start = ? ORDER BY place"
    )
    return [Row(*row) for row in db.execute(query, key)]


def availability(
    db: Connection, selection: Selection, written_until: int | None = None, held: Iterable[Episode] = ()
) -> Availability:
    """Return the figures of a range. The file has all up to `written_until`, and the `held` episodes have the rest."""
    watched = db.execute("SELECT start, end FROM watched_1").fetchall()
    if written_until:
        watched += db.execute("SELECT time, ? FROM alive WHERE time < ?", (selection.until,) * 2).fetchall()
    copied = db.execute("SELECT start, end FROM copied_1").fetchall()
    query = "SELECT start, end FROM episode_1 WHERE id = 'node-not-reporting:' || ?"
    unreported = {node: db.execute(query, (node,)).fetchall() for node in selection.running}
    record = chain(_record(db, selection), figures.record_of(held, selection.until))
    return figures.availability(selection, record, watched, copied, unreported, written_until=written_until)


def luns_of(db: Connection, causes: Sequence[str], since: int, until: int) -> set[str]:
    """Return the LUNs that some causes had in a range."""
    query = (
        "SELECT CAST(content AS BLOB) FROM reach WHERE number IN (SELECT reach FROM share"
        " WHERE id IN (SELECT value FROM json_each(?)) AND kind = ? AND end >= ? AND start <= ?)"
    )
    luns = set[str]()
    for (content,) in db.execute(query, (msgspec.json.encode(causes).decode(), ONLY_LUNS, since, until)):
        with suppress(*DAMAGE):
            luns.update(decode_reach(content).luns)
    return luns


def _record(db: Connection, selection: Selection) -> Iterator[Recorded]:
    """Yield each reach of a range with its intervals. Of a damaged one, only the times of its episodes are known."""
    query = (
        "SELECT reach, id, kind, CAST(times AS BLOB), start, end FROM share WHERE times IS NOT NULL"
        " AND end >= ? AND start <= ? AND kind IN (SELECT value FROM json_each(?)) ORDER BY +reach"
    )
    found = db.execute(query, (selection.since, selection.until, msgspec.json.encode(KINDS).decode())).fetchall()
    for number, group in groupby(found, itemgetter(0)):
        own = [*group]
        (content,) = db.execute("SELECT CAST(max(content) AS BLOB) FROM reach WHERE number = ?", (number,)).fetchone()
        try:
            reach = decode_reach(content or b"")
            intervals = [Intervals(cause, kind, *astuple(decode_times(times))) for _, cause, kind, times, _, _ in own]
        except DAMAGE:
            yield None, [Intervals(cause, kind, Share(((start, end),))) for _, cause, kind, _, start, end in own]
        else:
            yield reach, intervals
