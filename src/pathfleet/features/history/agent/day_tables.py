"""The rows of days in the history. Their number limits them, and not their age, so a wrong clock removes none."""

from __future__ import annotations

import zlib
from contextlib import suppress
from sqlite3 import Connection
from typing import Final

import msgspec

from pathfleet.features.history.core.days.rows import KEPT_DAYS, DayIndex, DayRow, Scope

#: A node offers its share for five weeks. The further rows leave room for days that a wrong clock has made.
_ROWS: Final = {"own": 35, "cluster": KEPT_DAYS + 35}

_decoder = msgspec.json.Decoder(DayRow)


def put(db: Connection, scope: Scope, day: int, row: DayRow) -> None:
    """Replace the row of a day, and remove the oldest one if there are too many."""
    values = scope, day, row.rank(), zlib.compress(msgspec.json.encode(row), 1)
    db.execute("INSERT OR REPLACE INTO day_1 VALUES (?, ?, ?, ?)", values)
    arrays = ((wwid, lun.array) for wwid, lun in (row.sizes or {}).items() if lun.array)
    db.executemany("INSERT OR REPLACE INTO lun_array VALUES (?, ?)", arrays)
    oldest = "SELECT rowid FROM day_1 WHERE scope = ? ORDER BY day DESC LIMIT -1 OFFSET ?"
    db.execute(f"DELETE FROM day_1 WHERE rowid IN ({oldest})", (scope, _ROWS[scope]))  # noqa: S608 - a constant


def rows(db: Connection, scope: Scope, days: range) -> dict[int, DayRow]:
    """Return the rows of these days. A damaged one is missing."""
    query = "SELECT day, CAST(content AS BLOB) FROM day_1 WHERE scope = ? AND day >= ? AND day < ?"
    by_day = {}
    for day, content in db.execute(query, (scope, days.start, days.stop)):
        with suppress(zlib.error, msgspec.DecodeError):
            by_day[day] = _decoder.decode(zlib.decompress(content))
    return by_day


def row(db: Connection, scope: Scope, day: int) -> DayRow:
    """Return the row of a day, or an empty one."""
    return rows(db, scope, range(day, day + 1)).get(day, DayRow())


def index(db: Connection, today: int) -> DayIndex:
    """Return the days that are over."""
    query = "SELECT day, rank FROM day_1 WHERE scope = ? AND day < ?"
    own = frozenset(day for day, _ in db.execute(query, ("own", today)))
    return DayIndex(today, own, dict(db.execute(query, ("cluster", today))))
