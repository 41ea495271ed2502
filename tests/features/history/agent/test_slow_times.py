"""The slow times in the file: copies add nothing, and what is gone does not count as measured."""

import sqlite3
from contextlib import closing

import pytest

from pathfleet.features.history.agent import slow_times, tables
from pathfleet.features.load.core.document import LoadDiagnosis
from pathfleet.features.load.core.slow_times import SlowRecord, SlowTime
from tests.core.tables import table


@pytest.fixture
def db():
    with closing(sqlite3.connect(":memory:")) as connection:
        for statement in tables.SCHEMA:
            connection.execute(statement)
        yield connection


def slow(start, end, *, is_open=False):
    return SlowTime(start, end, start, LoadDiagnosis("lun", "a", "VM 1"), is_open)


def test_a_seen_end_is_final_in_any_order_of_copies(db):
    for end, is_open in ((200, True), (300, True), (250, False), (400, True)):
        slow_times.add(db, SlowRecord([slow(100, end, is_open=is_open)], {"a": [(end - 100, end)]}))
    assert slow_times.find(db, 0, 1000, bool) == SlowRecord([slow(100, 250)], {"a": [(100, 400)]})


def test_the_oldest_times_make_room_and_are_then_not_measured(db, monkeypatch):
    monkeypatch.setattr(slow_times, "MOST_TIMES", 1)
    slow_times.add(db, SlowRecord([slow(100, 200), slow(500, 600)], {"a": [(0, 900)]}))
    assert slow_times.find(db, 0, 1000, bool) == SlowRecord([slow(500, 600)], {"a": [(201, 900)]})


def test_a_damaged_time_is_not_measured(db):
    slow_times.add(db, SlowRecord([slow(100, 200)], {"a": [(0, 900)]}))
    db.execute("UPDATE slow_time SET content = x'00'")
    assert slow_times.find(db, 0, 1000, bool) == SlowRecord([], {"a": [(201, 900)]}, cut=200)


@table(
    ("most", "ends", "cut"),
    {"all fit": (3, [600, 400, 200], None), "one is too many": (2, [600, 400], 200)},
)
def test_a_response_has_the_newest_times_and_says_where_it_is_cut(db, monkeypatch, most, ends, cut):
    monkeypatch.setattr(slow_times, "_MOST_READ", most)
    slow_times.add(db, SlowRecord([slow(100, 200), slow(300, 400), slow(500, 600)], {"a": [(0, 900)]}))
    found = slow_times.find(db, 0, 1000, bool)
    assert ([time.end for time in found.times], found.measured, found.cut) == (
        ends,
        {"a": [(cut + 1 if cut else 0, 900)]},
        cut,
    )
