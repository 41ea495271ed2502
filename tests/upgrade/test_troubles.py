"""Data that a release has stored about a cluster in trouble opens whole."""

import gzip
import json
import sqlite3
import zlib
from contextlib import closing

import msgspec
import pytest

from pathfleet.agent.fabric import sessions
from pathfleet.agent.io_errors import failed_io
from pathfleet.agent.maps import known_maps, namespaces
from pathfleet.cluster.platform import ha
from pathfleet.cluster.store.store_files import FORMS
from pathfleet.core.doctor.lvm_scan import Scan
from pathfleet.core.fabric.observation import Memory
from pathfleet.core.matrix import published
from pathfleet.core.report import etcd
from pathfleet.features.audit.bundle import bundle
from pathfleet.features.history import migration
from pathfleet.features.history.agent import faults
from pathfleet.features.history.core import packing
from pathfleet.features.history.core.document import Outage
from pathfleet.features.history.core.episodes import Episode
from pathfleet.features.history.core.faults import Wanted
from pathfleet.lab.fabric import san_file
from pathfleet.migrations import reports
from pathfleet.store import open_store
from pathfleet.system.maps.dropins import Files
from pathfleet.system.process.state_file import StateFile
from tests.upgrade import session, troubles
from tests.upgrade.records import RELEASES, assert_whole, decoded_values, read, unpacked

RECORDED = [each for each in RELEASES if each.name not in ("0.1", "0.2", "0.3")]


@pytest.fixture(params=RECORDED, ids=lambda of: of.name)
def data(request, tmp_path):
    return unpacked(request.param / "troubles.tar.xz", tmp_path)


@pytest.fixture(params=[each for each in RECORDED if each.name != "0.4"], ids=lambda of: of.name)
def since_0_5(request, tmp_path):
    return unpacked(request.param / "troubles.tar.xz", tmp_path)


def file_of_store(data, name):
    with closing(sqlite3.connect(data / "store/cluster.db")) as db:
        return db.execute("SELECT content FROM file WHERE name = ?", (name,)).fetchone()[0]


async def test_the_values_of_nodes_mean_what_they_meant(data):
    async with open_store(f"sqlite://{data}/store/cluster.db", node="pve1") as store:
        values = await store.all_values()
    found = {node: published.read(reports.migrated(of)) for node, of in values.items()}
    assert_whole(found, decoded_values(data))
    first = found["pve1"]
    assert all((first.failed_io.users, first.users.users, first.nvme.report.maps, first.nvme.had.maps))
    assert all((first.examination.matches, first.examination.boot.faults))
    assert all((found["pve2"].examination.not_logged_in, found["pve2"].boot.new))
    of_etcd = values["pve1"][etcd.KEY]
    assert_whole(etcd.content(etcd.salvage(of_etcd)), json.loads(of_etcd))


@pytest.mark.parametrize(
    ("name", "field"), [("maintenance.json", "windows"), ("fabric.json", None), ("pathfleet-forgotten.json", None)]
)
def test_files_of_the_store_stay(data, name, field):
    content = file_of_store(data, name)
    stored = json.loads(content)
    assert_whole(FORMS[name].read(content), stored[field] if field else stored)


@pytest.mark.parametrize(
    ("name", "field"),
    [
        ("pathfleet-alerts.json", "messages"),
        ("pathfleet-deliveries.json", "entries"),
        ("pathfleet-last-users.json", "nodes"),
        ("pathfleet-work.json", "runs"),
        ("priv/pathfleet-ha.json", "node"),
    ],
)
def test_later_files_of_the_store_stay(since_0_5, name, field):
    content = file_of_store(since_0_5, name)
    assert json.loads(content)[field]
    assert_whole({**FORMS, ha.HA_FILE: ha._FORM}[name].read(content), json.loads(content))


def test_the_last_scan_of_lvm_stays(since_0_5):
    stored = read(since_0_5 / "pve1/lvm.json")
    assert stored["physical-volumes"]
    assert_whole(StateFile(since_0_5 / "pve1", "lvm.json", Scan).read(), stored)


def test_outages_keep_their_harm(since_0_5):
    def may_be_set(value):
        return isinstance(value, list) and not any(isinstance(item, dict) for item in value)

    def in_order(fields):
        return {key: sorted(of) if may_be_set(of) else of for key, of in fields.items()}

    with closing(sqlite3.connect(since_0_5 / "pve1/history.db")) as db:
        for brief, whole in db.execute("SELECT brief, whole FROM episode_1").fetchall():
            assert_whole(msgspec.json.decode(brief, type=Outage), json.loads(brief))
            episode = msgspec.json.decode(zlib.decompress(whole), type=Episode)
            assert_whole(
                packing.unpacked(*packing.packed(episode)), json.loads(zlib.decompress(whole), object_hook=in_order)
            )
        migration.migrate(db)
        watched = db.execute("SELECT start, end FROM watched_1 ORDER BY start").fetchall()
        assert faults.watched(db) == watched
        past = faults.find(db, Wanted(0, watched[-1][1]), is_recording=False)
    assert any(harm.guests for outage in past.outages for harm in outage.harm or ())


def test_commands_print_what_the_release_printed(data):
    def with_sorted_sets(fields):
        return {key: sorted(value) if key in ("nodes", "luns") else value for key, value in fields.items()}

    for line, printed in read(data / "shown.json")["printed"].items():
        texts = session.command(f"{line} >", data).out, json.dumps(printed)
        assert_whole(*(json.loads(text, object_hook=with_sorted_sets) for text in texts))


@pytest.mark.parametrize(
    ("name", "kind", "field"),
    [
        ("sessions.json", sessions._Content, "sessions"),
        ("failing.json", failed_io._Content, "failures"),
        ("controllers.json", namespaces._Content, "controllers"),
        ("namespaces.json", known_maps._Content, "maps"),
        ("connections.json", Memory, "outages"),
    ],
)
def test_files_of_the_agent_stay(data, name, kind, field):
    stored = read(data / "pve1" / name)
    assert stored[field]
    assert_whole(StateFile(data / "pve1", name, kind).read(), stored)


def test_a_retired_lun_stays_retired(data):
    retired = {lun.wwid for lun in san_file.load(troubles.SAN).luns if lun.name == "old"}
    assert Files(data / "etc/pve1/multipath", data / "pve1").retired() == retired


def test_a_bundle_opens_whole_and_has_its_problems(data):
    with gzip.open(data / "bundle.gz") as stream:
        captures = [*bundle.read(stream.readline(), stream)]
        stream.seek(0)
        assert_whole(captures, [json.loads(line) for line in stream][1:])
    now, before = json.loads(session.command("audit {demo}/bundle.gz >", data).out), read(data / "shown.json")["audit"]
    assert {each["id"] for each in now["problems"]} >= {each["id"] for each in before["problems"]} != set()
