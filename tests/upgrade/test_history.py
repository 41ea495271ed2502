"""Holders of release 0.4 and of this one copy each other's history, and 0.4 opens this release's file."""

import os
import subprocess
import sys

import msgspec

from pathfleet.agent.history import continuation, faults, gaps
from pathfleet.core.history.changes import Copy
from pathfleet.core.history.faults import Wanted
from tests.agent.gaps import assert_complete, failures_of, write
from tests.agent.outages import DAY, empty, night, opened
from tests.upgrade import previous, released

NOW = 200 * DAY
_COPY_AND_RETURN = """
import sys, msgspec
from pathlib import Path
from pathfleet.agent import history_copy, history_tables as tables
from pathfleet.core.history import Copy, Query
from pathfleet.store.sqlite_file import SQLiteFile
assert "episodes" not in Copy.__struct_fields__
options = {"version": tables.VERSION, "read_only": False, "patience_seconds": 5}
own, newer = (SQLiteFile(Path(sys.argv[1], name), tables.SCHEMA, **options) for name in ("old.db", "history.db"))
own.write(lambda db: history_copy.append(db, msgspec.json.decode(sys.stdin.read(), type=Copy)))
assert len({file.read(lambda db: tables.find(db, Query(0), 0)) for file in (own, newer)}) == 1
sys.stdout.buffer.write(msgspec.json.encode(own.read(lambda db: history_copy.page(db, 0, None))))
"""


def test_causes_pass_through_an_older_holder_and_their_harm_is_then_not_recorded(tmp_path):
    def find(db):
        return faults.find(db, Wanted(0, NOW), is_recording=True)

    with opened(tmp_path) as file:
        file.write(lambda db: night(db, NOW - DAY // 3, NOW))
        before, sent = file.read(find), msgspec.json.encode(file.read(lambda db: continuation.page(db, 0, NOW)))
    paths = os.pathsep.join((str(previous.source("b36002b4")), *sys.path))
    command = sys.executable, "-c", _COPY_AND_RETURN, tmp_path
    returned = subprocess.check_output(command, input=sent, env=os.environ | {"PYTHONPATH": paths})
    with opened(tmp_path / "other") as file:
        file.write(lambda db: continuation.append(db, msgspec.json.decode(returned, type=Copy)))
        after = file.read(find)
    causes = [(outage.id, outage.start, outage.end, None) for outage in before.outages if outage.kind == "cause"]
    assert [(outage.id, outage.start, outage.end, outage.harm) for outage in after.outages] == causes
    assert (len(after.gaps), after.only_causes[-1][1]) == (2, NOW)


def test_release_0_5_reads_the_file_of_this_one_and_its_page_fills_a_gap():
    failures = failures_of(0)
    with empty() as own, empty() as peer:
        write(own, failures, down=(3000, 5000))
        write(peer, failures)
        now = continuation.end(peer)
        sent = msgspec.json.encode(released.old("0.5", "agent.history_copy").page(peer, 2800, now))
        assert gaps.fill(own, gaps.find(own)[0], msgspec.json.decode(sent, type=Copy), now)
        assert_complete(faults.find(own, Wanted(1000, now), is_recording=True), failures)
