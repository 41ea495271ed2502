"""Data that a release has stored opens whole."""

import json
import sqlite3
from contextlib import closing

import pytest

from pathfleet.agent.maps.baseline import Baseline
from pathfleet.agent.maps.known_maps import KnownMaps
from pathfleet.cli.config.apply import follower_of
from pathfleet.cluster.view import live
from pathfleet.core.alerts import record, routes
from pathfleet.core.config.rollout import applied, stages
from pathfleet.core.doctor.problems.outputs import OUTDATED
from pathfleet.core.fabric.observation import Memory
from pathfleet.core.report import fabric, node
from pathfleet.features.history import migration
from pathfleet.features.history.agent import faults
from pathfleet.features.history.agent import tables as history_tables
from pathfleet.features.history.core.changes import Query
from pathfleet.features.history.core.faults import Wanted
from pathfleet.settings import load
from pathfleet.store import open_store
from pathfleet.store.sqlite.database import SQLiteFile
from pathfleet.system.maps.dropins import Files
from pathfleet.system.maps.wwids import Wwids
from pathfleet.system.process.state_file import StateFile
from tests.upgrade import session
from tests.upgrade.records import RELEASES, WITH_INTERFACE, assert_whole, read, unpacked

#: Release 0.1 has no history, and remembers no maps or connections.
after_the_first = pytest.mark.parametrize(
    "data", [each for each in RELEASES if each.name != "0.1"], indirect=True, ids=lambda release: release.name
)


@pytest.fixture(params=RELEASES, ids=lambda release: release.name)
def data(request, tmp_path):
    return unpacked(request.param / "data.tar.xz", tmp_path)


def test_commands_print_what_the_release_printed(data):
    shown = json.loads((data / "shown.json").read_text().replace("two-luns-one-wwid", "duplicate-wwid"))
    assert_whole(session.printed(data), shown["printed"])


def test_the_store_can_be_changed_and_restored(data):
    before = session.printed(data)
    if not (data / "backup.json").exists():
        assert session.command("store backup {demo}/backup.json", data).code == 0
    for line in (
        "config set no-path-retry=9 --yes",
        "token remove ci --yes",
        "store restore {demo}/backup.json --yes",
    ):
        assert session.command(line, data).code == 0
    del before["config history >"]
    before["token list >"] = [token for token in before["token list >"] if token["name"] != "ci"]  # it stays removed
    assert_whole(session.printed(data), before)


async def test_reports_give_the_same_matrix(data):
    shown = read(data / "shown.json")
    async with open_store(f"sqlite://{data}/store/cluster.db", node="pve1") as store:
        async with open_store(f"sqlite://{data}/store/cluster.db", node="pve2") as other:
            await other.alive()
        await store.alive()
        seen = await live.look(store, wall_clock=lambda: shown["time"])
    for cell in (cell for lun in shown["status"]["luns"] for cell in lun["nodes"].values()):
        del cell["age"], cell["reason"]
    assert_whole(seen.document().luns, shown["status"]["luns"])


@pytest.mark.parametrize(
    ("data", "is_too_old"),
    [pytest.param(release, release not in WITH_INTERFACE, id=release.name) for release in RELEASES],
    indirect=["data"],
)
async def test_a_member_that_is_too_old_has_one_message_and_no_alert(data, is_too_old):
    now = read(data / "shown.json")["time"]
    async with open_store(f"sqlite://{data}/store/cluster.db", node="pve1") as store:
        await store.alive()
        status = (await live.look(store, wall_clock=lambda: now)).document()
    too_old = [(problem.nodes, problem.is_monitored) for problem in status.problems if problem.code == OUTDATED]
    assert too_old.count((("pve1",), False)) == is_too_old
    assert not [gap for gap in status.unexamined if is_too_old and "pve1" in gap.nodes]


def test_other_values_and_files_of_the_store_are_decoded_whole(data):
    decoders = {each.KEY: each.decode for each in (node, applied, fabric)}
    decoders |= {each.FILE: each.decode for each in (stages, record)}
    decoders[routes.FILE] = lambda content: {"routes": routes.decode(content)}
    with closing(sqlite3.connect(data / "store/cluster.db")) as db:
        rows = db.execute("SELECT key, value FROM node_value UNION SELECT name, content FROM file").fetchall()
    assert {node.KEY, applied.KEY, stages.FILE} <= dict(rows).keys()
    for name, content in rows:
        if name in decoders:
            stored = json.loads(content)
            stored.pop("api-token-hash", None)  # the one secret that 0.1 sent to all nodes is not accepted
            assert_whole(decoders[name](content), stored)


def test_the_executor_adopts_its_records_from_any_state_directory(data):
    journal, owned = (read(data / "pve1/apply" / name) for name in ("journal.json", "owned-wwids.json"))
    settings, etc = load(data / "pve1.toml"), data / "etc/pve1/multipath"
    follower_of(settings, etc)
    assert_whole(Files(etc, settings.root_directory).journal(), journal)
    assert_whole(Wwids(etc, settings.root_directory).owned(), owned["owned"])
    assert not (data / "pve1/apply").exists()


def test_expected_paths_stay(data):
    assert Baseline(data / "pve1").read() == dict.fromkeys(session.LUNS.values(), 4)


@after_the_first
def test_known_maps_and_connections_stay(data):
    assert_whole(KnownMaps(data / "pve1").all(), read(data / "pve1/maps.json")["maps"])
    assert_whole(StateFile(data / "pve1", "connections.json", Memory).read(), read(data / "pve1/connections.json"))


@after_the_first
def test_the_history_stays(data):
    shown, tables = read(data / "shown.json"), history_tables
    file = SQLiteFile(
        data / "pve1/history.db", tables.SCHEMA, version=tables.VERSION, read_only=False, patience_seconds=5
    )
    with closing(file):
        file.write(migration.migrate)
        entries, _ = file.read(lambda db: tables.find(db, Query(0), shown["time"]))
        past = file.read(lambda db: faults.find(db, Wanted(0, shown["time"]), is_recording=False))
        has_harm = bool(file.read(faults.watched))  # from 0.5 on
    assert {(outage.id, outage.harm is not None) for outage in past.outages} == {
        (entry.cause, has_harm) for entry in entries if entry.cause
    }
    # changes of the configuration come from the store
    assert_whole(entries, [each for each in shown["history"]["entries"] if not each["text"].startswith("changed by")])
