"""The formats that came with 0.8 open whole."""

import json
import sqlite3
import zlib
from contextlib import closing

import msgspec
import pytest

from pathfleet.agent.fabric import storage_ports
from pathfleet.agent.use import last_users
from pathfleet.cluster.store import copies
from pathfleet.cluster.store.store_files import FORMS
from pathfleet.core.alerts.record import Alert
from pathfleet.core.doctor import actions
from pathfleet.core.fabric.windows import Window
from pathfleet.core.facts.node_facts import MapFacts
from pathfleet.core.report import lun_contents
from pathfleet.core.report import slow_times as slow_value
from pathfleet.core.report.fabric import FabricReport, PhysicalPort
from pathfleet.core.traffic import siblings
from pathfleet.core.wire import losses, removals
from pathfleet.features.audit.bundle.model import Capture
from pathfleet.features.history import migration
from pathfleet.features.history.agent import day_tables, faults, slow_times, tables
from pathfleet.features.history.core import packing
from pathfleet.store import open_store
from pathfleet.system.process.state_file import StateFile
from tests.upgrade.records import RELEASES, assert_whole, read, unpacked

RECORDED = [release for release in RELEASES if tuple(map(int, release.name.split("."))) >= (0, 8)]


@pytest.fixture
def records(tmp_path_factory):
    """The data of each such release."""
    assert RECORDED
    return [unpacked(release / "troubles.tar.xz", tmp_path_factory.mktemp("data")) for release in RECORDED]


def unzipped(content):
    return json.loads(zlib.decompress(content))


def test_files_of_the_node_stay(records):
    for data in records:
        for name, kind, field in (
            ("store-copies.json", copies._Kept, "files"),
            ("last-users.json", last_users._Content, "last-guests"),
        ):
            stored = read(data / "pve1" / name)
            assert stored["version"]
            assert stored[field]
            assert_whole(StateFile(data / "pve1", name, kind).read(), stored)


async def test_files_and_values_of_the_store_stay(records):
    for data in records:
        async with open_store(f"sqlite://{data}/store/cluster.db", node="pve1") as store:
            for name in (actions.FILE, removals.FILE, losses.FILE):
                content = (await store.read(name)).content
                assert json.loads(content)["version"]
                assert_whole(FORMS[name].read(content), json.loads(content))
            values = await store.values("pve1")
        assert lun_contents.decode(values[lun_contents.KEY]).objects
        assert_whole(slow_value.decode(values[slow_value.KEY]), json.loads(values[slow_value.KEY]))


def test_the_tables_of_the_history_stay(records):
    for data in records:
        with closing(sqlite3.connect(data / "pve1/history.db")) as db:
            slow = db.execute("SELECT content FROM slow_time").fetchall()
            days = db.execute("SELECT scope, day, content FROM day_1").fetchall()
            reaches = db.execute("SELECT content FROM reach").fetchall()
            shares = db.execute("SELECT times FROM share WHERE times IS NOT NULL").fetchall()
            assert all((slow, days, reaches, shares))
            migration.migrate(db)
            assert len(slow_times.find(db, 0, 2**40, lambda _: True).times) == len(slow)
            for (content,) in slow:
                assert_whole(msgspec.convert(unzipped(content), slow_times.SlowTime), unzipped(content))
            for scope, day, content in days:
                assert_whole(day_tables.row(db, scope, day), unzipped(content))
            for (content,) in reaches:
                assert_whole(packing.decode_reach(content), unzipped(content))
            for (times,) in shares:
                assert_whole(packing.decode_times(times).share, json.loads(times)["share"])
            names = faults.known_names(db)
            assert all((names.arrays, names.labels.luns, names.labels.parts, tables.changes_since(db)))


@pytest.mark.parametrize(
    ("kind", "stored"),
    [
        pytest.param(
            Alert,
            {
                "title": "a",
                "kind": "cause",
                "severity": "error",
                "since": 1,
                "is_mistimed": True,
                "other_lun": "b",
                "is_inherited": True,
                "interruption": {
                    "start": 1,
                    "nodes": ["pve1"],
                    "awaits_queue": True,
                    "other_luns": ["b"],
                    "is_intermittent": True,
                    "is_start_unseen": True,
                    "is_end_unseen": True,
                },
            },
            id="an alert",
        ),
        pytest.param(
            Window,
            {
                "id": 1,
                "parts": ["fabric:A"],
                "subject": "a",
                "start": 1,
                "until": 2,
                "reason": "a",
                "outages": [
                    {"kind": "no-path", "nodes": ["pve1"], "luns": ["a"], "start": 1, "end": 2, "also-down": ["b"]}
                ],
                "cleared": 3,
            },
            id="an outage in a window",
        ),
        pytest.param(
            FabricReport, {"time": 1, "will_queue": "1", "will_expire": "2", "will_fail": "4"}, id="queueing"
        ),
        pytest.param(storage_ports._Content, {"retired": [["0x50", "0x51"]]}, id="a retired array"),
        pytest.param(PhysicalPort, {"name": "eno1", "lost": True}, id="a member of a bond"),
        pytest.param(MapFacts, {"wwid": "a", "name": "a", "lacks-retries": True}, id="a map without retries"),
        pytest.param(siblings.Record, {"paused_after": 30.0}, id="a slow port without I/O"),
        pytest.param(
            Capture,
            {
                "node": "pve1",
                "kind": "node",
                "contents": [{"kind": "zfs-pool", "name": "a", "luns": ["a"], "uuid": "1"}],
            },
            id="the contents in a capture",
        ),
    ],
)
def test_fields_that_the_recorded_san_lacks_stay(kind, stored):
    assert_whole(msgspec.convert(stored, kind), stored)
