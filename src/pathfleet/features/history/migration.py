"""The history of earlier releases: their file, and the pages that a node with 0.8 sends.

Version 1 of the file, which 0.2 to 0.7 write, has a cause twice. Its entries have its times, and `present` has it
while it lasts. From 0.5 on, it also has an episode without `states` for each time that `status` showed it. Up to 0.4,
a change has neither `tag` nor `missed`. An episode has its lists in its own row, and its hits have no `shares`.
"""

from __future__ import annotations

import re
import zlib
from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterable, Sequence
from functools import reduce
from sqlite3 import Connection
from typing import Final

import msgspec
from msgspec.structs import replace

from pathfleet.core.fabric.model.ids import CauseId
from pathfleet.features.history.core import packing
from pathfleet.features.history.core.changes import CLOCK, CopiedEntry, Copy
from pathfleet.features.history.core.document import Change
from pathfleet.features.history.core.episodes import PLANNED, STORE, CauseState, Episode
from pathfleet.features.history.core.faults import of_episode

_VERSION: Final = 2
#: Version 1 lacks these tables, or made them at their first use.
_TABLES: Final = (
    (
        "CREATE TABLE IF NOT EXISTS episode_1"
        " (id TEXT, start INTEGER, end INTEGER, is_cause INTEGER, brief BLOB, whole BLOB, UNIQUE (id, start))"
    ),
    "CREATE INDEX IF NOT EXISTS episode_1_end ON episode_1 (end, start, id, is_cause)",
    "CREATE TABLE IF NOT EXISTS reach (number INTEGER PRIMARY KEY, content BLOB)",
    (
        "CREATE TABLE IF NOT EXISTS share (id TEXT, start INTEGER, place INTEGER, end INTEGER, kind TEXT,"
        " reach INTEGER, times BLOB, PRIMARY KEY (id, start, place)) WITHOUT ROWID"
    ),
    "CREATE INDEX IF NOT EXISTS share_reach ON share (reach)",
    "CREATE TABLE IF NOT EXISTS expired (time INTEGER NOT NULL)",
    (
        "CREATE TABLE IF NOT EXISTS slow_time (node TEXT, subject TEXT, start INTEGER, end INTEGER, is_open INTEGER,"
        " content BLOB, UNIQUE (node, subject, start))"
    ),
    "CREATE INDEX IF NOT EXISTS slow_time_end ON slow_time (end, start, subject)",
    "CREATE TABLE IF NOT EXISTS measured (node TEXT, start INTEGER, end INTEGER, PRIMARY KEY (node, start))",
    "CREATE TABLE IF NOT EXISTS watched_1 (start INTEGER PRIMARY KEY, end INTEGER)",
    "CREATE TABLE IF NOT EXISTS copied_1 (start INTEGER, end INTEGER)",
    "CREATE TABLE IF NOT EXISTS day_1 (scope TEXT, day INTEGER, rank INTEGER, content BLOB, UNIQUE (scope, day))",
    "CREATE TABLE IF NOT EXISTS lun_array (wwid TEXT PRIMARY KEY, array TEXT) WITHOUT ROWID",
    "CREATE TABLE IF NOT EXISTS label (kind TEXT, id TEXT, text TEXT, PRIMARY KEY (kind, id)) WITHOUT ROWID",
)
#: The end of an episode that lasts.
_OPEN: Final = 1 << 62
#: The bits of an entry's id after its time.
_NUMBERS: Final = 16
_UNITS: Final = {"s": 1, "min": 60, "h": 3600, "d": 86400}
#: The node of a cause in `present`.
_NO_NODE: Final = [""]


def is_due(db: Connection) -> bool:
    """Return whether a file has an earlier format."""
    return bool(db.execute("PRAGMA user_version").fetchone()[0] < _VERSION)


def migrate(db: Connection) -> None:
    """Bring a file to version 2. The entries of causes stay as they are."""
    if not is_due(db):
        return
    for statement in _TABLES:
        db.execute(statement)
    untagged = db.execute("SELECT id, change FROM entry WHERE json_extract(change, '$.tag') IS NULL").fetchall()
    for number, text in untagged:
        change = msgspec.json.encode(_tagged(msgspec.json.decode(text, type=Change)))
        db.execute("UPDATE entry SET change = ? WHERE id = ?", (change.decode(), number))
    for (problem,) in db.execute("SELECT DISTINCT id FROM episode_1 WHERE NOT is_cause").fetchall():
        for episode in _episodes(db, problem, is_cause=False):
            _put(db, episode)
    _join_causes(db)
    db.execute("DELETE FROM present WHERE node = 0")
    db.execute(f"PRAGMA user_version = {_VERSION}")


def current_page(page: Copy) -> Copy:
    """Return a page of another node's history without the open causes that 0.8 repeats in `present`."""
    if not page.present:
        return page
    return replace(page, present=[facts for facts in page.present if facts.nodes != _NO_NODE])


def _tagged(change: Change) -> Change:
    """Return a change of 0.4 or older with the fields that follow from its text."""
    if change.kind == "lun" and re.search("(^|; )(now|no longer) ", change.text):
        return replace(change, tag="flags")
    if change.kind == "cause" and change.text.startswith("Maintenance: "):
        return replace(change, tag=PLANNED)
    if change.kind == "node" and change.text in ("", "multipathd"):
        return replace(change, tag="presence")
    return _with_length(change)


def _with_length(change: Change) -> Change:
    """Return a gap of 0.4 or older with the longest time that fits its text, which is rounded down."""
    if change.kind != "gap" or change.missed is not None:
        return change
    length = re.search(r"([0-9]{1,12}) (s|min|h|d)( ahead)?$", change.text)
    if length is None:
        return change
    seconds = (int(length[1]) + 1) * _UNITS[length[2]] - 1
    return replace(change, missed=seconds, tag=CLOCK if length[3] else "")


def _join_causes(db: Connection) -> None:
    """Replace the episodes of each cause in a file."""
    names = {0: "", **dict(db.execute("SELECT id, text FROM name"))}
    lasting = {names[number] for (number,) in db.execute("SELECT lun FROM present WHERE node = 0")}
    entries = defaultdict[str, list[CopiedEntry]](list)
    query = "SELECT * FROM entry WHERE json_extract(change, '$.cause') IS NOT NULL ORDER BY id"
    for number, text, concerned in db.execute(query):
        change = msgspec.json.decode(text, type=Change)
        about = [[names[name] for name in group] for group in msgspec.json.decode(concerned, type=list[list[int]])]
        entries[change.cause or ""].append(CopiedEntry(number >> _NUMBERS, change, about))
    with_episodes = {cause for (cause,) in db.execute("SELECT id FROM episode_1 WHERE is_cause")}
    for cause in sorted({*entries, *with_episodes}):
        shown = _episodes(db, cause, is_cause=True)
        episodes = _joined(cause, entries[cause], shown, is_lasting=cause in lasting)
        db.execute("DELETE FROM episode_1 WHERE id = ? AND is_cause", (cause,))
        for episode in episodes:
            _put(db, episode)


def _put(db: Connection, episode: Episode) -> None:
    key = episode.id, episode.start
    rest, rows = packing.packed(episode)
    values = *key, _end(episode), episode.is_cause, msgspec.json.encode(of_episode(episode)), rest
    db.execute("INSERT OR REPLACE INTO episode_1 VALUES (?, ?, ?, ?, ?, ?)", values)
    db.execute("DELETE FROM share WHERE id = ? AND start = ?", key)
    for place, row in enumerate(rows):
        db.execute("INSERT OR IGNORE INTO reach VALUES (?, ?)", (row.number, row.reach))
        share = *key, place, _end(episode), row.kind, row.number, row.times
        db.execute("INSERT INTO share VALUES (?, ?, ?, ?, ?, ?, ?)", share)


def _episodes(db: Connection, problem: str, *, is_cause: bool) -> list[Episode]:
    """Return the episodes of a problem or a cause in a file. A damaged one loses its impact."""
    episodes = []
    query = (
        "SELECT start, nullif(end, ?), CAST(brief AS BLOB), CAST(whole AS BLOB) FROM episode_1"
        " WHERE id = ? AND is_cause = ? ORDER BY start"
    )
    for start, end, brief, whole in db.execute(query, (_OPEN, problem, is_cause)):
        try:
            episodes.append(msgspec.json.decode(zlib.decompress(whole or b""), type=Episode))
        except packing.DAMAGE:
            episodes.append(packing.salvaged(problem, start, end, brief, is_cause=is_cause))
    return episodes


def _joined(
    cause: str, entries: Sequence[CopiedEntry], shown: Sequence[Episode], *, is_lasting: bool
) -> list[Episode]:
    """Return one episode for each time that a cause lasted, with the impact of the times that it was `shown`.

    Its beginning can have expired. Then its first episode has the only known start.
    """
    causes = _paired(cause, entries, min((episode.start for episode in shown), default=_OPEN))
    if cause == STORE:
        return _store_failures(causes, shown)
    if is_lasting and shown and not entries:
        causes = [Episode.of_cause(cause, shown[0].with_guessed_state().states[0])]
    joined = []
    for whole in causes:
        first = bisect_left(shown, whole.start, key=_end)
        overlapping = filter(whole.overlaps, shown[first : bisect_left(shown, _end(whole), key=_end) + 1])
        joined.append(reduce(Episode.with_impact_of, overlapping, whole))
    return joined


def _end(episode: Episode) -> int:
    return episode.end or _OPEN


def _store_failures(causes: Sequence[Episode], shown: Sequence[Episode]) -> list[Episode]:
    """Return the failures of the store. Their episodes have the true times, and get the states from the entries."""
    failures = [cause for cause in causes if not any(map(cause.overlaps, shown))]
    for episode in shown:
        states = next((cause.states for cause in causes if cause.overlaps(episode)), ())
        failures.append(replace(episode, is_cause=bool(states), states=states))
    return failures


def _paired(cause: str, entries: Iterable[CopiedEntry], first_shown: int) -> list[Episode]:
    """Return a bare episode from each beginning to its end."""
    episodes: list[Episode] = []
    for entry in entries:
        change = entry.change
        if change.before and not episodes:
            episodes.append(Episode.of_cause(cause, _state(entry, min(first_shown, entry.time), change.before)))
        is_open = bool(episodes) and episodes[-1].end is None
        if change.after:
            later = Episode.of_cause(cause, _state(entry, entry.time, change.after))
            episodes.append(episodes.pop().continued(later) if is_open else later)
        elif is_open:
            episodes[-1] = replace(episodes[-1].ended(entry.time), unresolved=change.unresolved)
    return episodes


def _state(entry: CopiedEntry, since: int, word: str) -> CauseState:
    """Return the state of an entry, whose names are its nodes, its LUNs, and its id and subject before its ports."""
    nodes, luns, names = entry.about
    cause = entry.change.cause or ""
    ports = [name for name in names if name not in (cause, CauseId.parse(cause).subject)]
    return CauseState(since, word, entry.change.text, entry.change.tag, tuple(nodes), tuple(luns), tuple(ports))
