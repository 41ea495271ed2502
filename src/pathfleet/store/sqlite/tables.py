"""The tables of the SQLite store, and the statements that read and change them.

Removed rows stay with the value NULL, so that `changed` can report them. Times are seconds since boot, stored with the
boot's id: changes of the wall clock have no effect, and times of an earlier boot are over.
"""

from __future__ import annotations

import functools
import os
import secrets
import time
from pathlib import Path
from sqlite3 import Connection
from typing import Final

from pathfleet.errors import Busy
from pathfleet.store.common.contract import Change, File, Member, Members, conflict, not_a_member, still_online
from pathfleet.store.common.processes import is_abandoned

VERSION: Final = 1
SCHEMA: Final = (
    "CREATE TABLE revision (latest INTEGER NOT NULL) STRICT",
    "INSERT INTO revision VALUES (0)",
    """CREATE TABLE node_value (
        node TEXT NOT NULL, key TEXT NOT NULL, revision INTEGER NOT NULL, value BLOB, PRIMARY KEY (node, key)
    ) STRICT""",
    "CREATE TABLE file (name TEXT PRIMARY KEY, token TEXT NOT NULL, revision INTEGER NOT NULL, content BLOB) STRICT",
    "CREATE TABLE member (node TEXT PRIMARY KEY, revision INTEGER NOT NULL, boot TEXT, seen REAL) STRICT",
    """CREATE TABLE lock (
        name TEXT PRIMARY KEY, token TEXT NOT NULL, node TEXT NOT NULL, pid INTEGER NOT NULL,
        boot TEXT NOT NULL, until REAL NOT NULL
    ) STRICT""",
)

#: A row of `lock` with this name marks the time after an outage, until every node could report again. Its token is the
#: time of the last report before the outage. No real lock can have this name.
_SILENCE: Final = "(silence)"


def latest(connection: Connection) -> int:
    found: int = connection.execute("SELECT latest FROM revision").fetchone()[0]
    return found


def changed(connection: Connection, since: int) -> Change:
    nodes = "SELECT node FROM node_value WHERE revision > ?1 UNION SELECT node FROM member WHERE revision > ?1"
    files = "SELECT name FROM file WHERE revision > ?1"
    return Change(
        nodes=frozenset(node for (node,) in connection.execute(nodes, (since,))),
        files=frozenset(name for (name,) in connection.execute(files, (since,))),
    )


def alive(connection: Connection, node: str, online_seconds: float) -> None:
    last = connection.execute("SELECT max(seen) FROM member WHERE boot = ?", (_boot(),)).fetchone()[0]
    if last is not None and _now() - last > online_seconds:
        silence = (_SILENCE, str(last), node, os.getpid(), _boot(), _now() + online_seconds)
        connection.execute("INSERT OR REPLACE INTO lock VALUES (?, ?, ?, ?, ?, ?)", silence)
    seen = "UPDATE member SET boot = ?, seen = ? WHERE node = ?"
    if not connection.execute(seen, (_boot(), _now(), node)).rowcount:
        connection.execute("INSERT INTO member VALUES (?, ?, ?, ?)", (node, _next(connection), _boot(), _now()))


def put(connection: Connection, node: str, key: str, value: bytes) -> None:
    revision = _next(connection)
    connection.execute("INSERT OR REPLACE INTO node_value VALUES (?, ?, ?, ?)", (node, key, revision, value))
    connection.execute("INSERT OR IGNORE INTO member VALUES (?, ?, NULL, NULL)", (node, revision))


def clear(connection: Connection, node: str, key: str) -> None:
    where = "node = ? AND key = ? AND value IS NOT NULL"
    if connection.execute(f"SELECT 1 FROM node_value WHERE {where}", (node, key)).fetchone():  # noqa: S608
        connection.execute(
            f"UPDATE node_value SET value = NULL, revision = ? WHERE {where}",  # noqa: S608 - a constant
            (_next(connection), node, key),
        )


def members(connection: Connection, online_seconds: float) -> Members:
    """Return all members.

    If no node reported lately, the file may have been locked or missing. Then it is unknown which nodes are offline.
    """
    rows = connection.execute("SELECT node, boot, seen FROM member ORDER BY node").fetchall()
    boot, now = _boot(), _now()
    seen = {node: at for node, seen_boot, at in rows if seen_boot == boot}
    last = max(seen.values(), default=now)
    if now - last <= online_seconds:
        query = "SELECT token FROM lock WHERE name = ? AND boot = ? AND until > ?"
        silence = connection.execute(query, (_SILENCE, boot, now)).fetchone()
        last = float(silence[0]) if silence else now

    def member(node: str) -> Member:
        if node not in seen:
            return Member(online=False)
        is_offline = last - seen[node] > online_seconds  # other nodes reported after it stopped
        return Member(abs(now - seen[node]) <= online_seconds or (False if is_offline else None))

    return Members({node: member(node) for node, _, _ in rows})


def forget(connection: Connection, node: str, online_seconds: float) -> None:
    member = members(connection, online_seconds).nodes.get(node)
    if member is None:
        raise not_a_member(node)
    if member.online is None:
        raise Busy(
            f"cannot determine whether node {node!r} is online, because no node reported lately; start pathfleet-agent"
            " on a remaining node and try again after 30 s"
        )
    if member.online:
        raise still_online(node)
    connection.execute("UPDATE node_value SET value = NULL, revision = ? WHERE node = ?", (_next(connection), node))
    connection.execute("DELETE FROM member WHERE node = ?", (node,))


def read(connection: Connection, name: str) -> File | None:
    query = "SELECT content, token FROM file WHERE name = ? AND content IS NOT NULL"
    row = connection.execute(query, (name,)).fetchone()
    return None if row is None else File(*row)


def file_names(connection: Connection) -> list[str]:
    return [name for (name,) in connection.execute("SELECT name FROM file WHERE content IS NOT NULL")]


def swap(connection: Connection, name: str, content: bytes | None, revision: str | None) -> str | None:
    file = read(connection, name)
    if revision != (file.revision if file else None):
        raise conflict(name, exists=file is not None, revision=revision)
    if file is None and content is None:
        return None
    # Random, because a counter would repeat after a backup is restored, and an old client could then overwrite.
    token = secrets.token_hex(8)
    connection.execute("INSERT OR REPLACE INTO file VALUES (?, ?, ?, ?)", (name, token, _next(connection), content))
    return None if content is None else token


def acquire(connection: Connection, name: str, token: str, node: str, lease_seconds: float) -> str | None:
    """Take a lock and return None, or return a description of its holder. A token ends with `@` and its scope."""
    row = connection.execute("SELECT node, pid, boot, until, token FROM lock WHERE name = ?", (name,)).fetchone()
    now = _now()
    if row is not None:
        holder, pid, boot, until, theirs = row
        if boot == _boot() and now < until and not is_abandoned(name, pid, theirs.partition("@")[2]):
            return f"node {holder!r} (process {pid}, expires in {until - now:.0f} s)"
    connection.execute(
        "INSERT OR REPLACE INTO lock VALUES (?, ?, ?, ?, ?, ?)",
        (name, token, node, os.getpid(), _boot(), now + lease_seconds),
    )
    return None


def release(connection: Connection, name: str, token: str) -> None:
    connection.execute("DELETE FROM lock WHERE name = ? AND token = ?", (name, token))


def _next(connection: Connection) -> int:
    connection.execute("UPDATE revision SET latest = latest + 1")
    return latest(connection)


def _now() -> float:
    """Return the seconds since boot, including suspend."""
    return time.clock_gettime(time.CLOCK_BOOTTIME)


@functools.cache
def _boot() -> str:
    return Path("/proc/sys/kernel/random/boot_id").read_text(encoding="ascii").strip()
