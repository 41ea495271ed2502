"""The tables of the history: its schema, the entries by time, and the names that they concern.

The entries of causes are derived from their episodes, so only `faults.exchange` writes them.

The thread waits for a busy interpreter after each row and each statement, so many LUNs go into one of these.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from sqlite3 import Connection
from typing import Final, NamedTuple

import msgspec
from msgspec.structs import asdict, replace

from pathfleet.core.text import typed_names
from pathfleet.features.history.core.changes import CLOCK, SIMULATED, CopiedEntry, Query
from pathfleet.features.history.core.days.rows import DAY_SECONDS, KEPT_DAYS
from pathfleet.features.history.core.document import Change, Entry
from pathfleet.features.history.core.words import duration

VERSION: Final = 2
SCHEMA: Final = (
    "CREATE TABLE name (id INTEGER PRIMARY KEY, text TEXT NOT NULL UNIQUE)",
    # an id is the time in seconds with a number in that second; `about` has the ids of nodes, LUNs and other names
    "CREATE TABLE entry (id INTEGER PRIMARY KEY, change TEXT NOT NULL, about TEXT NOT NULL)",
    "CREATE TABLE about (name INTEGER, entry INTEGER, PRIMARY KEY (name, entry)) WITHOUT ROWID",
    # a node has the LUN 0
    "CREATE TABLE present (lun INTEGER, node INTEGER, facts BLOB, PRIMARY KEY (lun, node)) WITHOUT ROWID",
    "CREATE TABLE alive (time INTEGER NOT NULL, stopped INTEGER NOT NULL)",
    # `brief` is the episode as an outage, so that a list need not read each LUN and guest
    (
        "CREATE TABLE episode_1"
        " (id TEXT, start INTEGER, end INTEGER, is_cause INTEGER, brief BLOB, whole BLOB, UNIQUE (id, start))"
    ),
    "CREATE INDEX episode_1_end ON episode_1 (end, start, id, is_cause)",
    # the long lists of episodes, and the times of each. `id`, `start` and `end` are those of the episode
    "CREATE TABLE reach (number INTEGER PRIMARY KEY, content BLOB)",
    (
        "CREATE TABLE share (id TEXT, start INTEGER, place INTEGER, end INTEGER, kind TEXT, reach INTEGER,"
        " times BLOB, PRIMARY KEY (id, start, place)) WITHOUT ROWID"
    ),
    "CREATE INDEX share_reach ON share (reach)",
    # before this time, only the entries of gaps are kept
    "CREATE TABLE expired (time INTEGER NOT NULL)",
    (
        "CREATE TABLE slow_time (node TEXT, subject TEXT, start INTEGER, end INTEGER, is_open INTEGER,"
        " content BLOB, UNIQUE (node, subject, start))"
    ),
    "CREATE INDEX slow_time_end ON slow_time (end, start, subject)",
    # the times in which a node would have found a slow time
    "CREATE TABLE measured (node TEXT, start INTEGER, end INTEGER, PRIMARY KEY (node, start))",
    # the times in which episodes were recorded
    "CREATE TABLE watched_1 (start INTEGER PRIMARY KEY, end INTEGER)",
    # the windows that were copied during a failure of the store, which stays in the history but is no longer a gap
    "CREATE TABLE copied_1 (start INTEGER, end INTEGER)",
    "CREATE TABLE day_1 (scope TEXT, day INTEGER, rank INTEGER, content BLOB, UNIQUE (scope, day))",
    # the array of each LUN that a day has had
    "CREATE TABLE lun_array (wwid TEXT PRIMARY KEY, array TEXT) WITHOUT ROWID",
    "CREATE TABLE label (kind TEXT, id TEXT, text TEXT, PRIMARY KEY (kind, id)) WITHOUT ROWID",
)

#: For how long single changes stay, and for how long episodes and gaps do.
CHANGES_SECONDS: Final = 90 * DAY_SECONDS
KEPT_SECONDS: Final = KEPT_DAYS * DAY_SECONDS
SIZE_LIMIT: Final = 190_000_000  # 200 MB with the log of SQLite

_NUMBERS: Final = 16
_LAST: Final = 1 << 62
_LUNS_SHOWN: Final = 50
_TRIMMED: Final = 20
#: More than one write adds.
_REMOVED: Final = 20_000
#: The name of entries that concern every query.
_GAP: Final = "(gap)"
#: The name of entries from which on the clock may be ahead.
_LEAP: Final = "(leap)"
#: A smaller step of the clock is not recorded.
JUMP_SECONDS: Final = 120
#: A longer gap may be a node that started with a wrong date.
_LONG_GAP_SECONDS: Final = 86400


class Ids(dict[str, int]):
    """The ids of names. A new name gets one."""

    def __init__(self, db: Connection) -> None:
        super().__init__({"": 0})
        self.db = db

    def __missing__(self, name: str) -> int:
        known = self.get_known(name)
        self[name] = known or self.db.execute("INSERT INTO name (text) VALUES (?)", (name,)).lastrowid or 0
        return self[name]

    def load(self, names: Iterable[str]) -> None:
        """Read or make the ids of many names at once."""
        # the JSON of SQLite ends a text at a null character
        if new := [name for name in dict.fromkeys(names) if name not in self and "\0" not in name]:
            self.db.execute("INSERT OR IGNORE INTO name (text) SELECT value FROM json_each(?)", (as_json(new),))
            query = "SELECT json_group_object(text, name.id) FROM json_each(?) CROSS JOIN name ON text = value"
            self.update(
                msgspec.json.decode(self.db.execute(query, (as_json(new),)).fetchone()[0], type=dict[str, int])
            )

    def get_known(self, name: str) -> int | None:
        """Return the id of a name, None for an unknown one."""
        row = self.db.execute("SELECT id FROM name WHERE text = ?", (name,)).fetchone()
        return row[0] if row else None


def as_json(value: object) -> str:
    """Return a value as an argument for `json_each`."""
    return msgspec.json.encode(value).decode()


def begin(db: Connection, now: int) -> None:
    """Record the time since the last `alive` as a gap, and remove names that no entry has."""
    db.execute(
        "DELETE FROM name WHERE NOT EXISTS (SELECT 1 FROM about WHERE name = id)"
        " AND id NOT IN (SELECT lun FROM present UNION SELECT node FROM present)"
    )
    ended = db.execute("SELECT time, stopped FROM alive").fetchone()
    if ended is None:
        return
    seconds = now - ended[0]
    if seconds < -JUMP_SECONDS:
        jump(db, now, seconds)
    marks = (_GAP, _LEAP) if seconds > _LONG_GAP_SECONDS else (_GAP,)
    add(Ids(db), now, not_recorded(seconds, is_exact=ended[1]), (), (), marks)


def not_recorded(seconds: int, *, is_exact: bool) -> Change:
    """Return the change that stands for a gap of this length."""
    length = "an unknown time" if seconds < -JUMP_SECONDS else f"{'' if is_exact else 'up to '}{duration(seconds)}"
    return Change("gap", f"not recorded for {length}", missed=max(seconds, 0))


def undoes_leap(db: Connection, now: int, seconds: int) -> bool:
    """Return whether a jump of the clock to `now` takes back its last jump ahead."""
    leap = _last_leap(db)
    # the entries of causes have been corrected already, together with their episodes
    query = "SELECT id FROM entry WHERE id < ? AND json_extract(change, '$.cause') IS NULL ORDER BY id DESC LIMIT 1"
    (before,) = db.execute(query, (leap,)).fetchone() or (0,)
    return bool(seconds < 0 and leap >> _NUMBERS > now and (leap - before >> _NUMBERS) + seconds > -JUMP_SECONDS)


def jump(db: Connection, now: int, seconds: int) -> None:
    """Record that the clock jumped to `now`. If this undoes a jump ahead, correct the times of the entries since."""
    if undoes_leap(db, now, seconds):
        leap = _last_leap(db)
        ahead = db.execute("SELECT * FROM entry WHERE id >= ? ORDER BY id", (leap,)).fetchall()
        _delete(db, [(number, concerned) for number, _, concerned in ahead])
        for number, text, concerned in ahead:
            change = msgspec.json.decode(text, type=Change)
            if number == leap:  # the time that the clock skipped never passed
                change = replace(change, missed=max((change.missed or 0) + seconds, 0))
            _insert(db, min((number >> _NUMBERS) + seconds, now), change, concerned)
    db.execute("UPDATE expired SET time = min(time, ?)", (now,))
    way, marks = ("ahead", (_GAP, _LEAP)) if seconds > 0 else ("back", (_GAP,))
    text = f"the clock of this node jumped {duration(abs(seconds))} {way}"
    add(Ids(db), now, Change("gap", text, tag=CLOCK, missed=max(seconds, 0)), (), (), marks)
    alive(db, now)


def _last_leap(db: Connection) -> int:
    """Return the id of the last entry from which on the clock may be ahead, or 0."""
    return next((number for number, *_ in _rows(db, (_LEAP,), 0, 1)), 0)


def alive(db: Connection, now: int, *, stopped: bool = False) -> None:
    """Record that the entries are complete until now."""
    db.execute("DELETE FROM alive")
    db.execute("INSERT INTO alive VALUES (?, ?)", (now, stopped))


def add(ids: Ids, time: int, change: Change, *concerned: Iterable[str]) -> None:
    """Add an entry that concerns nodes, LUNs and other names."""
    lists = [[*names] for names in concerned]
    ids.load(name for names in lists for name in names)
    _insert(ids.db, time, change, as_json([[ids[name] for name in names] for names in lists]))


def add_start(ids: Ids, time: int, change: Change) -> None:
    """Add the first entry of a recording, which concerns every query."""
    add(ids, time, change, (), (), (_GAP,))


def _insert(db: Connection, time: int, change: Change, concerned: str) -> None:
    last = db.execute("SELECT max(id) FROM entry WHERE id < ?", (time + 1 << _NUMBERS,)).fetchone()[0]
    number = max(time << _NUMBERS, (last or 0) + 1)
    while db.execute("SELECT 1 FROM entry WHERE id = ?", (number,)).fetchone():
        number += 1
    db.execute("INSERT INTO entry VALUES (?, ?, ?)", (number, msgspec.json.encode(change).decode(), concerned))
    db.execute("INSERT INTO about SELECT value, ? FROM json_each(?)", (number, as_json(_ids_in(concerned))))


def _ids_in(concerned: str) -> set[int]:
    return {name for names in msgspec.json.decode(concerned, type=list[list[int]]) for name in names}


def trim(db: Connection, now: int, *, size_limit: int) -> bool:
    """Remove changes older than 90 days, and the oldest ones while the file is too large. Gaps stay.

    A call removes only a part of many, because a write must not take long. The next calls remove the rest.
    Returns whether a change is left.
    """
    query = "SELECT id, about FROM entry WHERE json_extract(change, '$.kind') != 'gap' ORDER BY id LIMIT ?"
    expired = now - CHANGES_SECONDS if is_age_known(db, now) else 0
    removed = 0
    oldest = db.execute(query, (_TRIMMED,)).fetchall()
    while removed < _REMOVED:
        due = oldest if is_too_large(db, size_limit) else [row for row in oldest if row[0] >> _NUMBERS < expired]
        if not due:
            break
        removed += _delete(db, due)
        oldest = db.execute(query, (_TRIMMED,)).fetchall()
        complete = max(changes_since(db), min(oldest[0][0] >> _NUMBERS if oldest else now, now))
        db.execute("DELETE FROM expired")
        db.execute("INSERT INTO expired VALUES (?)", (complete,))
    return bool(oldest)


def is_age_known(db: Connection, now: int) -> bool:
    """Return whether anything can expire. After the clock leaped ahead, the age of earlier entries is unknown."""
    return _last_leap(db) >> _NUMBERS < now - CHANGES_SECONDS


def changes_since(db: Connection) -> int:
    """Return the time before which changes have been removed, 0 if none have."""
    return int(db.execute("SELECT coalesce(max(time), 0) FROM expired").fetchone()[0])


def trim_gaps(db: Connection, time: int) -> None:
    """Remove the gaps that ended before a time."""
    _delete(db, [(number, concerned) for number, _, concerned in _rows(db, (_GAP,), 0, _LAST, time << _NUMBERS)])


def _delete(db: Connection, entries: Sequence[tuple[int, str]]) -> int:
    """Delete entries. Return the number of names that they concerned."""
    pairs = [(name, number) for number, concerned in entries for name in _ids_in(concerned)]
    db.executemany("DELETE FROM about WHERE name = ? AND entry = ?", pairs)
    db.executemany("DELETE FROM entry WHERE id = ?", ((number,) for number, _ in entries))
    return len(pairs)


def after(db: Connection, time: int) -> Iterable[tuple[int, str, str]]:
    """Return the entries after a time, the oldest first: time, change and the ids of names."""
    query = "SELECT id >> ?, change, about FROM entry WHERE id >= ? ORDER BY id"
    return db.execute(query, (_NUMBERS, time + 1 << _NUMBERS))


def entries_between(db: Connection, first: int, last: int) -> dict[int, CopiedEntry]:
    """Return by id the entries from one second to another, the oldest first."""
    query = "SELECT * FROM entry WHERE id >= ? AND id < ? ORDER BY id"
    return _with_names(db, db.execute(query, (first << _NUMBERS, last + 1 << _NUMBERS)).fetchall())


def gap_entries(db: Connection) -> dict[int, CopiedEntry]:
    """Return by id the entries of all gaps, the oldest first."""
    return _with_names(db, reversed(_rows(db, (_GAP,), 0, _LAST)))


def remove_cause_entry(db: Connection, entry: CopiedEntry) -> None:
    """Delete an entry of a cause, unless it has expired."""
    query = (
        "SELECT id, entry.about FROM about CROSS JOIN entry ON id = entry WHERE name = ? AND entry >= ? AND entry < ?"
        " AND json_extract(change, '$.cause') = ? AND json_extract(change, '$.after') IS ? LIMIT 1"
    )
    cause = entry.change.cause or ""
    second = entry.time << _NUMBERS, entry.time + 1 << _NUMBERS
    if rows := db.execute(query, (Ids(db).get_known(cause), *second, cause, entry.change.after)).fetchall():
        _delete(db, rows)


def _with_names(db: Connection, rows: Iterable[tuple[int, str, str]]) -> dict[int, CopiedEntry]:
    texts, entries = Texts(db), {}
    for number, change, concerned in rows:
        about = [
            [texts[name] if name else "" for name in names]
            for names in msgspec.json.decode(concerned, type=list[list[int]])
        ]
        entries[number] = CopiedEntry(number >> _NUMBERS, msgspec.json.decode(change, type=Change), about)
    return entries


def replace_entries(db: Connection, numbers: Iterable[int], entries: Iterable[CopiedEntry]) -> None:
    """Delete the entries with these ids, and add others."""
    for number in numbers:
        _delete(db, db.execute("SELECT id, about FROM entry WHERE id = ?", (number,)).fetchall())
    ids = Ids(db)
    for entry in entries:
        add(ids, entry.time, entry.change, *entry.about)


def has_entry(db: Connection, names: Sequence[str]) -> bool:
    """Return whether an entry concerns all of at most three names."""
    return bool(_rows(db, names[::-1], 0, 1))


def known_names(db: Connection) -> list[str]:
    """Return all names that a query can ask for."""
    return [text for (text,) in db.execute("SELECT text FROM name WHERE text NOT LIKE '(%)'")]


def is_too_large(db: Connection, size_limit: int) -> bool:
    """Return whether the used part of the file exceeds a limit in bytes."""
    pages, free, size = (
        db.execute(f"PRAGMA {name}").fetchone()[0] for name in ("page_count", "freelist_count", "page_size")
    )
    return bool((pages - free) * size > size_limit)


def find(db: Connection, query: Query, now: int) -> tuple[tuple[Entry, ...], int]:
    """Return the entries of a query, the newest first, and the time from which on they are complete.

    An empty file is complete from `now` on.
    """
    query = replace(query, since=max(query.since, changes_since(db)))
    since = query.since << _NUMBERS
    end = _LAST if query.until is None else min(query.until + 1 << _NUMBERS, _LAST)
    choices = [(each, *query.names) for each in query.any_of] or [query.names]
    rows = [row for names in choices for row in _rows(db, names, since, query.limit, end)]
    if any(choices):
        rows = sorted({*rows, *_rows(db, (_GAP,), since, query.limit, end)}, reverse=True)[: query.limit]
    oldest = rows[-1][0] if len(rows) == query.limit else db.execute("SELECT min(id) FROM entry").fetchone()[0]
    ids, same = Ids(db), dict[object, list[_Row]]()
    asked = {ids.get_known(name) for name in query.names}
    for number, text, concerned in rows:
        nodes, luns, *_ = (_only(asked, names) for names in msgspec.json.decode(concerned, type=list[list[int]]))
        change = msgspec.json.decode(text, type=Change)
        # paths of one failure can be lost in several steps, each with other LUNs
        is_step = change.kind == "lun" and change.before != change.after and change.tag != SIMULATED
        key = (change.before, change.after, tuple(nodes)) if is_step else (replace(change, missed=None), concerned)
        same.setdefault(number if query.each else key, []).append(_Row(number, change, nodes, luns))
    texts = Texts(db)
    return tuple(_entry(texts, alike) for alike in same.values()), max(
        query.since, now if oldest is None else oldest >> _NUMBERS
    )


def extent(db: Connection) -> tuple[int | None, int]:
    """Return the time of the first entry, and the time until which the file is complete."""
    (first,) = db.execute("SELECT min(id) >> ? FROM entry", (_NUMBERS,)).fetchone()
    return first, db.execute("SELECT coalesce(max(time), 0) FROM alive").fetchone()[0]


def gaps(db: Connection, since: int) -> Iterator[tuple[int, int]]:
    """Yield the start and the end of each gap that ended after a time."""
    for number, text, _ in _rows(db, (_GAP,), since << _NUMBERS, _LAST):
        gap, end = msgspec.json.decode(text, type=Change), number >> _NUMBERS
        yield end - (gap.missed or 0), end


def skipped(db: Connection) -> list[tuple[int, int]]:
    """Return the times that the clock has jumped over."""
    leaps = _with_names(db, _rows(db, (_LEAP,), 0, _LAST)).values()
    return [(leap.time - (leap.change.missed or 0), leap.time) for leap in leaps if leap.change.tag == CLOCK]


def causes_about(db: Connection, names: Iterable[str], since: int) -> set[tuple[str, int]]:
    """Return the id and the time of each change of a cause that concerns one of these names."""
    query = (
        "SELECT json_extract(change, '$.cause') AS cause, id >> ? FROM about CROSS JOIN entry ON id = entry"
        " WHERE name = ? AND entry >= ? AND cause IS NOT NULL"
    )
    return {row for name in names for row in db.execute(query, (_NUMBERS, Ids(db).get_known(name), since << _NUMBERS))}


class _Row(NamedTuple):
    number: int
    change: Change
    nodes: list[int]
    luns: list[int]


def _only(asked: set[int | None], names: list[int]) -> list[int]:
    """Return the names that a query asks for, or all if it asks for none of them."""
    return [name for name in names if name in asked] or names


def _rows(
    db: Connection, names: Sequence[str], since: int, limit: int, end: int = _LAST
) -> list[tuple[int, str, str]]:
    """Return the newest entries that concern all of at most three names."""
    if not names:
        query = "SELECT * FROM entry WHERE id >= ? AND id < ? ORDER BY id DESC LIMIT ?"
        return db.execute(query, (since, end, limit)).fetchall()
    numbers = [Ids(db).get_known(name) for name in names]
    if None in numbers:
        return []
    query = (
        "SELECT entry.* FROM about a CROSS JOIN entry ON id = a.entry WHERE a.name = ? AND a.entry >= ?"
        " AND a.entry < ?"
        " AND EXISTS (SELECT 1 FROM about WHERE name = ? AND entry = a.entry)"
        " AND EXISTS (SELECT 1 FROM about WHERE name = ? AND entry = a.entry) ORDER BY a.entry DESC LIMIT ?"
    )
    return db.execute(query, (numbers[0], since, end, numbers[len(numbers) // 2], numbers[-1], limit)).fetchall()


class Texts(dict[int, str]):
    """The names by id. Each is read once."""

    def __init__(self, db: Connection) -> None:
        super().__init__()
        self._db = db

    def __missing__(self, number: int) -> str:
        self[number] = self._db.execute("SELECT text FROM name WHERE id = ?", (number,)).fetchone()[0]
        return self[number]


def _entry(texts: Texts, alike: Sequence[_Row]) -> Entry:
    """Return rows with the same change as one entry. It has the number of times that a LUN changed so."""
    last, luns = alike[0], dict.fromkeys(lun for row in alike for lun in row.luns)
    times = Counter(lun for row in alike for lun in row.luns[:_LUNS_SHOWN])
    details = {row.change.text for row in alike}
    return Entry(
        **asdict(last.change if len(details) == 1 else replace(last.change, text="", tag="")),
        time=last.number >> _NUMBERS,
        first=alike[-1].number >> _NUMBERS,
        times=max(times.values()) if times else len(alike),
        nodes=tuple(typed_names.in_order(texts[name] for name in last.nodes)),
        luns=tuple(texts[name] for name in [*luns][:_LUNS_SHOWN]),
        lun_count=len(luns),
    )
