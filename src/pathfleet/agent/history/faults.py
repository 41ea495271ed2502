"""The episodes of problems in the history, and the outages that they make together with its causes.

Releases before 0.5 ignore these tables, so the file keeps its version. The tables have their own in their names.
"""

from __future__ import annotations

import zlib
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Sequence
from functools import reduce
from itertools import islice
from sqlite3 import Connection
from typing import Final, NamedTuple

import msgspec
from msgspec.structs import replace

from pathfleet.agent.history import tables
from pathfleet.core.history.changes import Entry
from pathfleet.core.history.episodes import Episode, Span
from pathfleet.core.history.faults import (
    Narrowing,
    Outage,
    Outages,
    Wanted,
    as_of_now,
    of_cause,
    of_episode,
    uncovered,
)
from pathfleet.core.history.folding import whole_causes

_SCHEMA: Final = (
    # `brief` is the episode as an outage, so that a list need not read each LUN and guest
    (
        "CREATE TABLE IF NOT EXISTS episode_1"
        " (id TEXT, start INTEGER, end INTEGER, is_cause INTEGER, brief BLOB, whole BLOB, UNIQUE (id, start))"
    ),
    "CREATE INDEX IF NOT EXISTS episode_1_end ON episode_1 (end, start, id, is_cause)",
    # the times in which episodes were recorded
    "CREATE TABLE IF NOT EXISTS watched_1 (start INTEGER PRIMARY KEY, end INTEGER)",
)
#: The end of an episode that lasts.
_OPEN: Final = 1 << 62
#: A shorter time without episodes is a change of the holder.
_HANDOVER_SECONDS: Final = 60
_UNDECODABLE: Final = (msgspec.DecodeError, UnicodeDecodeError)


def add(db: Connection, episodes: Iterable[Episode], watched: Iterable[Span]) -> None:
    """Add episodes in the order of time. Each continues the open one of its problem."""
    for statement in _SCHEMA:
        db.execute(statement)
    for episode in episodes:
        old = _earlier(db, episode)
        new = reduce(Episode.with_failure if episode.over else Episode.continued, (*old.values(), episode))
        if [new] == [*old.values()]:
            continue
        db.executemany("DELETE FROM episode_1 WHERE rowid = ?", zip(old))
        if not new.is_passing:
            insert(db, [_with_free_start(db, new) if new.over else new])
    for start, end in watched:  # `trim` can have moved the start
        if not db.execute(
            "UPDATE watched_1 SET end = max(end, ?) WHERE end >= ? AND start <= ?", (end, start, end)
        ).rowcount:
            db.execute("INSERT OR REPLACE INTO watched_1 VALUES (?, ?)", (start, end))


def _with_free_start(db: Connection, failure: Episode) -> Episode:
    """Return failed I/O with an earlier start if another failure has the same, because id and start are the key."""
    while db.execute("SELECT 1 FROM episode_1 WHERE id = ? AND start = ?", (failure.id, failure.start)).fetchone():
        failure = replace(failure, start=failure.start - 1)
    return failure


def add_watched(db: Connection, span: Span) -> None:
    """Add an earlier time in which episodes were recorded, and join those that touch it."""
    touching = db.execute("SELECT start, end FROM watched_1 WHERE end >= ? AND start <= ?", span).fetchall()
    db.execute("DELETE FROM watched_1 WHERE end >= ? AND start <= ?", span)
    starts, ends = zip(span, *touching, strict=True)
    db.execute("INSERT OR REPLACE INTO watched_1 VALUES (?, ?)", (min(starts), max(ends)))


def insert(db: Connection, episodes: Iterable[Episode]) -> None:
    """Write episodes as they are. Each replaces one with its id and its start."""
    for episode in episodes:
        contents = msgspec.json.encode(of_episode(episode)), zlib.compress(msgspec.json.encode(episode), 1)
        values = episode.id, episode.start, episode.end or _OPEN, episode.is_cause, *contents
        db.execute("INSERT OR REPLACE INTO episode_1 VALUES (?, ?, ?, ?, ?, ?)", values)


def take_out(db: Connection, problem: str, start: int, end: int) -> list[Episode]:
    """Remove and return the episodes of a problem that reach into a range."""
    query = "SELECT rowid FROM episode_1 WHERE id = ? AND end >= ? AND start <= ? ORDER BY start"
    return _take_rows(db, [number for (number,) in db.execute(query, (problem, start, end))])


def _take_rows(db: Connection, numbers: Sequence[int]) -> list[Episode]:
    episodes = [_whole(db, number) for number in numbers]
    db.executemany("DELETE FROM episode_1 WHERE rowid = ?", zip(numbers))
    return episodes


def past_spans(db: Connection, problem: str) -> list[Span]:
    """Return the times of those episodes of a problem that are over."""
    query = "SELECT start, end FROM episode_1 WHERE id = ? AND end < ?"
    return db.execute(query, (problem, _OPEN)).fetchall() if _has_tables(db) else []


def correct_times(db: Connection, now: int, correct: Callable[[int], int]) -> None:
    """Correct the times after `now`, which a wrong clock has given."""
    episodes = _take_rows(db, [row.number for row in _rows(db, now + 1)]) if _has_tables(db) else []
    insert(db, [episode.with_corrected_times(correct) for episode in episodes])
    for start, end in watched(db):
        if end > now:
            db.execute("DELETE FROM watched_1 WHERE start = ?", (start,))
            add_watched(db, (correct(start), correct(end)))


def _earlier(db: Connection, episode: Episode) -> dict[int, Episode]:
    """Return by row what an episode continues. For failed I/O, that is all of the same time, reason and array."""
    query = "SELECT rowid FROM episode_1 WHERE id = ? AND end >= ? AND start <= ?"
    times = (episode.start, episode.over) if episode.over else (_OPEN, _OPEN)
    found = {number: _whole(db, number) for (number,) in db.execute(query, (episode.id, *times)).fetchall()}
    same_time = {number: old for number, old in found.items() if (old.over or _OPEN) >= episode.start}
    return {number: old for number, old in same_time.items() if old.is_like(episode)}


def close_others(db: Connection, seen: Collection[str]) -> None:
    """End the open episodes of all problems but these, at the last time that was recorded."""
    if gone := [row for row in _rows(db, _OPEN) if row.id not in seen]:
        last = max((end for _, end in watched(db)), default=0)
        add(db, (replace(_whole(db, row.number).ended(last), is_end_unseen=True) for row in gone), ())


def trim(db: Connection, time: int) -> None:
    """Remove what ended before a time."""
    db.execute("DELETE FROM episode_1 WHERE end < ?", (time,))
    db.execute("DELETE FROM watched_1 WHERE end < ?", (time,))
    db.execute("UPDATE OR REPLACE watched_1 SET start = ? WHERE start < ?", (time, time))


def watched(db: Connection) -> list[Span]:
    """Return the times in which episodes were recorded."""
    return db.execute("SELECT start, end FROM watched_1 ORDER BY start").fetchall() if _has_tables(db) else []


def ending(db: Connection, after: int, until: int = _OPEN) -> list[Episode]:
    """Return the episodes that ended in a range. Without `until`, also those that last."""
    return [_whole(db, row.number) for row in _rows(db, after + 1) if row.end <= until]


class _Row(NamedTuple):
    number: int
    id: str
    start: int
    end: int
    is_cause: int


def _has_tables(db: Connection) -> bool:
    return db.execute("SELECT 1 FROM sqlite_master WHERE name = 'episode_1'").fetchone() is not None


def _rows(db: Connection, since: int) -> list[_Row]:
    query = "SELECT rowid, id, start, end, is_cause FROM episode_1 WHERE end >= ? ORDER BY end"
    return [_Row(*row) for row in db.execute(query, (since,))] if _has_tables(db) else []


def _whole(db: Connection, number: int) -> Episode:
    (packed,) = db.execute("SELECT CAST(whole AS BLOB) FROM episode_1 WHERE rowid = ?", (number,)).fetchone()
    try:
        return msgspec.json.decode(zlib.decompress(packed or b""), type=Episode)
    except (zlib.error, *_UNDECODABLE):
        return _salvaged(db, number)


def _brief(db: Connection, number: int) -> Outage | None:
    """Return the short form of an episode, None if it is damaged."""
    (brief,) = db.execute("SELECT CAST(brief AS BLOB) FROM episode_1 WHERE rowid = ?", (number,)).fetchone()
    try:
        return msgspec.json.decode(brief or b"", type=Outage)
    except _UNDECODABLE:
        return None


def _salvaged(db: Connection, number: int) -> Episode:
    """Return what the other columns have of a damaged episode."""
    row = _Row(
        *db.execute("SELECT rowid, id, start, end, is_cause FROM episode_1 WHERE rowid = ?", (number,)).fetchone()
    )
    end = None if row.end == _OPEN else row.end
    episode = Episode(row.id, bool(row.is_cause), row.id, "warning", row.id, row.start, end, is_damaged=True)
    if (brief := _brief(db, number)) is None:
        return episode
    return replace(
        episode,
        title=brief.title,
        severity=brief.severity or episode.severity,
        alert=brief.alert,
        nodes=frozenset(brief.nodes),
        muted=brief.muted,
        over=brief.end if brief.first_over else None,
        first_over=brief.first_over,
    )


def find(db: Connection, wanted: Wanted, *, is_recording: bool, held: Iterable[Episode] = ()) -> Outages:
    """Return the outages of a range, and the times of which less is known. `held`: what the file may lack."""
    since, until = wanted.since, wanted.until
    found = [*islice(_outages(db, wanted, held), wanted.limit + 1)]
    cut = max(since, min(found.pop().shown_until or until, until)) if found[wanted.limit :] else None
    covered, (first, last) = watched(db), tables.extent(db)
    first = min([first or until, *(start for start, _ in covered)])
    gaps = [(0, first), *tables.gaps(db, since), *([] if is_recording else [(last, until)])]
    partly = uncovered((*gaps, *covered), since, min(until, last))
    return Outages(
        since,
        until,
        tuple(sorted(found, key=lambda outage: (-outage.start, outage.kind == "cause"))),
        gaps=tuple(uncovered(uncovered(gaps, since, until), since, until)),  # joins those that overlap
        only_causes=tuple(span for span in partly if span[1] - span[0] > _HANDOVER_SECONDS or span == (since, until)),
        cut=cut,
    )


def _outages(db: Connection, wanted: Wanted, held: Iterable[Episode]) -> Iterator[Outage]:
    """Yield the wanted outages: those that the file lacks, then the others from the one that ended last."""
    causes = whole_causes(tables.causes(db, wanted.since))
    first = min([wanted.since, *(cause.time for cause in causes)])
    of_cause_id = defaultdict[str | None, list[_Row]](list)
    candidates: list[tuple[int, int, Entry | None, Sequence[_Row]]] = []
    earliest_end = wanted.earliest_end
    for row in _rows(db, min(first, earliest_end)):
        if row.is_cause:
            of_cause_id[row.id].append(row)
        else:
            candidates.append((row.end, row.start, None, [row]))
    for cause in causes:
        end, own = _OPEN if cause.seconds is None else cause.time + cause.seconds, of_cause_id[cause.cause]
        low, high = (bisect_left(own, time + 1, key=lambda row: row.end) for time in (cause.time, end))
        candidates.append((end, cause.time, cause, [row for row in own[low : high + 1] if row.start < end]))
    # the entry with the beginning of a long cause can have expired
    joined, oldest = {row for *_, rows in candidates for row in rows}, tables.extent(db)[0] or _OPEN
    expired = (row for own in of_cause_id.values() for row in own if row.start < oldest - _HANDOVER_SECONDS)
    candidates += ((row.end, row.start, None, [row]) for row in expired if row not in joined)
    reader = _Reader(db, wanted, first)
    candidates.sort(key=lambda candidate: candidate[:2], reverse=True)
    ends = {entry.cause if entry else rows[0].id: end for end, _, entry, rows in reversed(candidates)}
    yield from filter(None, (reader.held(episode) for episode in held if ends.get(episode.id, 0) < episode.start))
    for end, start, entry, rows in candidates:
        if wanted.during and not any(start <= last and first <= end for first, last in wanted.during):
            continue
        outage = reader.outage(entry, rows) if start <= wanted.until and end >= earliest_end else None
        if outage and (outage.end or _OPEN) >= wanted.since:
            yield outage


class _Reader:
    """Reads as much of an outage as its filters need."""

    def __init__(self, db: Connection, wanted: Wanted, since: int) -> None:
        self._db, self._wanted, self._narrowing = db, wanted, Narrowing(wanted)
        self._of_part = tables.causes_about(db, wanted.any_of, since)
        self._of_lun = tables.causes_about(db, [wanted.lun] if wanted.lun else [], since)
        self._is_narrow = bool(wanted.node or wanted.lun or wanted.guest)

    def held(self, whole: Episode) -> Outage | None:
        wanted, episode = self._wanted, self._narrowing.of(whole)
        found = as_of_now(of_episode(episode, wanted.named), wanted)
        is_in_range = found.start <= wanted.until and (found.end or _OPEN) >= wanted.since
        has_harm = episode.hits or not (wanted.guest or wanted.lun)
        fits = has_harm and wanted.node in (None, *found.nodes) and found.id in (wanted.any_of or [found.id])
        return found if is_in_range and fits else None

    def outage(self, cause: Entry | None, rows: Sequence[_Row]) -> Outage | None:
        wanted, key = self._wanted, (cause.cause, cause.time) if cause else None
        if wanted.any_of and not (key in self._of_part if cause else rows[0].id in wanted.any_of):
            return None
        found, has_lun = None, not wanted.lun or key in self._of_lun
        if len(rows) == 1 and not self._is_narrow and wanted.named == Wanted(0, 0).named:
            found = _brief(self._db, rows[0].number)
        if rows and found is None:
            episode = self._narrowing.of(reduce(Episode.continued, (_whole(self._db, row.number) for row in rows)))
            if wanted.guest and not episode.hits and not episode.is_damaged:
                return None
            found = of_episode(episode, wanted.named)
            may_have_lun = episode.is_damaged and not cause
            has_lun = has_lun or may_have_lun or bool(episode.hits) or wanted.lun in episode.luns
        found = of_cause(cause, found) if cause else found
        return as_of_now(found, wanted) if found and has_lun and wanted.node in (None, *found.nodes) else None
