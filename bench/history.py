"""Queries of a history that has reached its size limit, and the cost of writing it."""

from __future__ import annotations

import asyncio
import random
import sqlite3
import time
from collections.abc import Iterator
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory

import msgspec

from bench.row import Row
from bench.unit import in_units
from pathfleet.agent import history_tables as tables
from pathfleet.agent.history import ALIVE_SECONDS, Recorder
from pathfleet.cluster.live import look
from pathfleet.core.history import Change, Query
from pathfleet.store import open_store
from pathfleet.store.sqlite_file import APPLICATION_ID

_NODES = [f"pve{number}" for number in range(16)]
_LUNS = [f"3600a0980{number:024x}" for number in range(1_000)]
_NOW = 1_800_000_000
_LOST = Change("lun", "2 of 4 paths", "optimal", "degraded")
_DAMAGE = b'["degraded",2,4,[]]'
_MS = 1_000
#: The first write is over after this time.
_START_SECONDS = 15
_REST_SECONDS = 10
#: As many as fit into the limit.
_ENTRIES = 685_000


def rows() -> Iterator[Row]:
    with TemporaryDirectory(dir="/var/tmp") as directory:
        db = sqlite3.connect(Path(directory, "history.db"), isolation_level=None)
        count = _fill(db)
        size = Path(directory, "history.db").stat().st_size
        yield Row("size of the file", size / 1e6, unit="MB", at_most=200)
        yield Row("entries", count)
        start = _NOW - tables.KEPT_SECONDS
        queries = {
            "90 days": Query(start),
            "90 days of a LUN": Query(start, (_LUNS[7],)),
            "90 days of a node": Query(start, (_NODES[3],)),
            "90 days of a LUN on a node": Query(start, (_LUNS[7], _NODES[3])),
            "90 days of a node without changes": Query(start, ("pve99",)),
        }
        for what, query in queries.items():
            yield in_units(what, partial(tables.find, db, query, 0), rounds=11, at_most=10)
        seen = [(_NOW, lun, node, _DAMAGE) for node in _NODES for lun in _LUNS]
        began = time.process_time()
        db.execute("BEGIN")
        tables.record(db, _NOW, seen, whole=False)
        db.execute("COMMIT")
        yield Row("write 16,000 changed LUNs on nodes", (time.process_time() - began) * _MS, unit="ms CPU")
        db.close()
        often = asyncio.run(_at_rest(Path(directory)))
        yield Row("while nothing changes, with a write each second", often, unit="% of a core")
        yield Row("the same with the agent's interval", often / ALIVE_SECONDS, unit="% of a core", at_most=0.1)


async def _at_rest(directory: Path) -> float:
    """Return the share of a core that a recorder takes, the only task of this process."""
    async with open_store(f"sqlite://{directory}/cluster.db", node=_NODES[0]) as store:
        await store.alive()
        live = await look(store)
        recorder = Recorder(directory, live, alive_seconds=1)
        recording = asyncio.create_task(recorder.run())
        await asyncio.sleep(_START_SECONDS)
        began, before = time.monotonic(), time.process_time()
        await asyncio.sleep(_REST_SECONDS)
        share = (time.process_time() - before) / (time.monotonic() - began)
        if trouble := (await recorder.find(Query(_NOW))).trouble:
            raise RuntimeError(trouble)
        recording.cancel()
        await asyncio.wait([recording])
    return share * 100


def _fill(db: sqlite3.Connection) -> int:
    """Fill the file with failures of random LUNs on random nodes. Return their number.

    Rows go in in the order of their tables, which takes seconds instead of an hour.
    """
    for statement in (
        f"PRAGMA application_id={APPLICATION_ID}",
        f"PRAGMA user_version={tables.VERSION}",
        *tables.SCHEMA,
    ):
        db.execute(statement)
    tables.record(db, _NOW - tables.KEPT_SECONDS, [(0, "", node, b'[true,"running"]') for node in _NODES], whole=True)
    ids, chance, about = tables.Ids(db), random.Random(1), list[tuple[int, int]]()
    nodes, luns = [ids[name] for name in _NODES], [ids[name] for name in _LUNS]
    text = msgspec.json.encode(_LOST).decode()
    start = _NOW - tables.KEPT_SECONDS + 1
    db.execute("BEGIN")
    for number in range(_ENTRIES):
        entry = start + number * (tables.KEPT_SECONDS - 1) // _ENTRIES << 16 | number % 1_000
        some = [chance.sample(nodes, chance.choice((1, 1, 4))), chance.sample(luns, chance.choice((1, 12)))]
        about += ((name, entry) for names in some for name in names)
        db.execute("INSERT INTO entry VALUES (?, ?, ?)", (entry, text, msgspec.json.encode(some).decode()))
    db.executemany("INSERT INTO about VALUES (?, ?)", sorted(about))
    db.execute("COMMIT")
    return _ENTRIES
