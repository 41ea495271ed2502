"""The history of every release opens whole, and nodes with 0.8 exchange pages with this one."""

import asyncio
import json
import sqlite3
from contextlib import closing

import msgspec
import pytest

from pathfleet.cluster.view.live import Live
from pathfleet.features.history import migration as history
from pathfleet.features.history.agent import continuation, faults, gaps, intervals, tables
from pathfleet.features.history.agent.recorder import Recorder
from pathfleet.features.history.core.availability import Selection
from pathfleet.features.history.core.changes import Copy, Query, entries_of
from pathfleet.features.history.core.faults import Wanted
from tests.agent.gaps import NOW, START, assert_complete, failures_of, write
from tests.agent.outages import empty, record
from tests.fakes import Memory, MemoryStore
from tests.upgrade import released
from tests.upgrade.previous import VERSION
from tests.upgrade.records import RELEASES, unpacked

#: The releases whose history has version 1.
CONVERTED = [release for release in RELEASES if (0, 2) <= tuple(map(int, release.name.split("."))) <= (0, 7)]
ARCHIVES = [archive for release in CONVERTED for archive in sorted(release.glob("*.tar.xz"))]
NEW_FIELDS = "intervals", "skipped", "slow-times", "elsewhere"


def old(module):
    """Return a module of 0.7, the last release that wrote version 1. Its folders begin with an underscore."""
    return released.module_at("f6310d57", module.replace(".", "._", 1))


def current(module):
    """Return a module of this source by its name in the releases, which have the history in each layer."""
    layer, _, name = module.split(".")
    return released.old(None, f"features.history.{layer}.{name}")


def previous(module):
    return released.old(VERSION, module)


@pytest.fixture(params=ARCHIVES, ids=lambda archive: f"{archive.parent.name}-{archive.name}")
def directory(request, tmp_path):
    return unpacked(request.param, tmp_path) / "pve1"


@pytest.fixture
def db(directory):
    with closing(sqlite3.connect(directory / "history.db")) as connection:
        yield connection


def plain(value):
    """Return a value as JSON has it, without the fields that 0.7 lacks."""

    def without_new(fields):
        return {key: of for key, of in fields.items() if key not in NEW_FIELDS}

    return json.loads(msgspec.json.encode(value), object_hook=without_new)


def sent(page, kind):
    return msgspec.json.decode(msgspec.json.encode(page), type=kind)


def answers(db, module=current):
    """Return the entries, and the outages with each filter, as this release or another one reads them."""
    now, wanted = continuation.end(db), module("core.history.faults").Wanted
    entries, _ = module("agent.history.tables").find(db, module("core.history.changes").Query(0, each=True), now)
    filters = [{}, {"named": 100}, {"node": "pve1"}, {"guest": "101"}]
    filters += [{"lun": wwid} for wwid in sorted({wwid for entry in entries for wwid in entry.luns})]
    filters += [{"any_of": (name,)} for name in tables.known_names(db)]
    find = module("agent.history.faults").find
    return plain([entries, *(find(db, wanted(0, now, **chosen), is_recording=False) for chosen in filters)])


def answers_of_0_7(db):
    """Return them with the only change since: these clusters have no notification target, and that reason is first."""
    entries, *ranges = answers(db, old)
    for outage in (outage for found in ranges for outage in found["outages"]):
        outage["problem-ids"] = []  # a later field
        if outage["no-alert-reason"] == "acknowledged":
            outage["no-alert-reason"] = "no-route"
    return [entries, *ranges]


def test_a_file_gives_the_answers_that_0_7_gives(db):
    before = answers_of_0_7(db)
    history.migrate(db)
    assert answers(db) == before
    assert any(outage["kind"] == "cause" for outage in before[1]["outages"])


def test_a_file_gets_the_current_tables_and_a_second_migration_changes_nothing(db):
    def names(file):
        return set(file.execute("SELECT name FROM sqlite_master"))

    history.migrate(db)
    once = list(db.iterdump())
    history.migrate(db)
    assert list(db.iterdump()) == once
    assert db.execute("PRAGMA user_version").fetchone() == (tables.VERSION,)
    with empty() as new:
        assert names(db) == names(new)


def test_the_entries_of_causes_are_those_that_their_episodes_make(db):
    history.migrate(db)
    derived = [entry for episode in faults.reaching(db, 0) for entry in entries_of(episode)]
    stored = [entry for entry in tables.entries_between(db, 0, continuation.end(db)).values() if entry.change.cause]
    assert sorted(map(repr, derived)) == sorted(map(repr, stored))


async def test_the_recorder_migrates_a_file_before_it_answers(directory, db):
    causes = {outage["id"] for outage in answers(db, old)[1]["outages"]}
    async with MemoryStore("pve1", Memory()) as store:
        recorder = Recorder(directory, Live(store))
        task = asyncio.create_task(recorder.run())
        await asyncio.sleep(0)
        past = await recorder.outages(Wanted(0, continuation.end(db)))
        task.cancel()
        await asyncio.wait([task])
    assert ({outage.id for outage in past.outages}, past.trouble) == (causes, None)


def copied_by_0_8(db, into):
    page = sent(continuation.page(db, 0, NOW), previous("core.history.changes").Copy)
    previous("agent.history.continuation").append(into, previous("migrations.history").current_page(page))


def page_of_0_8(db, after):
    page = previous("agent.history.continuation").page(db, after, NOW)
    return history.current_page(sent(previous("migrations.history").with_open_causes(page), Copy))


@pytest.mark.parametrize("seed", range(6))
def test_a_gap_is_filled_through_a_node_with_0_8(seed):
    failures = failures_of(seed)
    with empty() as own, empty() as peer, empty() as older:
        write(own, failures, down=(3000, 5000))
        write(peer, failures)
        copied_by_0_8(peer, older)
        assert gaps.fill(own, gaps.find(own)[0], page_of_0_8(older, 2880), NOW)
        assert_complete(faults.find(own, Wanted(START, NOW), is_recording=True), failures)


def test_a_cause_that_lasts_keeps_its_impact_on_its_way_through_a_node_with_0_8():
    with empty() as peer, empty() as older:
        write(peer, [])
        record(peer, "port", "", 2000, None, harm="no-path")
        copied_by_0_8(peer, older)
        page = page_of_0_8(older, 3000)
    (cause,) = page.episodes
    assert (cause.start, cause.end, [*cause.hits], cause.states[0].word) == (2000, None, ["no-path"], "down")
    assert page.present == []


@pytest.mark.parametrize(
    ("kind", "text", "tag", "missed"),
    [
        ("lun", "2 of 4 paths; now suspended", "flags", None),
        ("lun", "2 of 4 paths", "", None),
        ("node", "multipathd", "presence", None),
        ("cause", "Maintenance: Switch 1 is down", "planned", None),
        ("gap", "recording starts", "", None),
        ("gap", "not recorded for up to 5 min", "", 359),
        ("gap", "the clock of this node jumped 2 h ahead", "clock", 10_799),
    ],
)
def test_a_change_of_0_4_gets_the_fields_that_its_text_implies(kind, text, tag, missed):
    with empty() as db:
        change = msgspec.json.encode({"kind": kind, "text": text}).decode()
        db.execute("INSERT INTO entry VALUES (?, ?, '[[],[],[]]')", (START << 16, change))
        history.migrate(db)
        ((entry,), _) = tables.find(db, Query(0), NOW)
    assert (entry.tag, entry.missed) == (tag, missed)


@pytest.mark.parametrize("release", ["0.5", "0.6", "0.7"])
@pytest.mark.parametrize("is_damaged", [False, True])
def test_no_second_without_a_path_in_an_old_file_is_available(release, is_damaged, tmp_path):
    (archive,) = (path for path in ARCHIVES if (path.parent.name, path.name) == (release, "troubles.tar.xz"))
    with closing(sqlite3.connect(unpacked(archive, tmp_path) / "pve1" / "history.db")) as db:
        harms = (harm for outage in answers(db, old)[1]["outages"] for harm in outage["harm"] or ())
        losses = [harm for harm in harms if harm["kind"] == "no-path" and harm["guests"] and harm["end"]]
        if is_damaged:
            db.execute("UPDATE episode_1 SET whole = 'damaged'")
        history.migrate(db)
        assert losses
        for loss in losses:
            found = intervals.availability(db, Selection(loss["start"], loss["end"]))
            available = {guest.name: guest.available_seconds for guest in found.guests}
            assert available.get(loss["guests"][0][0], found.recorded_seconds) == 0


def test_a_damaged_episode_costs_only_its_own_impact(db):
    history_before = answers(db, old)[1]["outages"]
    if db.execute("SELECT 1 FROM sqlite_master WHERE name = 'episode_1'").fetchone():
        db.execute("UPDATE episode_1 SET whole = 'damaged' WHERE is_cause")
    history.migrate(db)
    assert [(outage["id"], outage["start"], outage["end"]) for outage in answers(db)[1]["outages"]] == [
        (outage["id"], outage["start"], outage["end"]) for outage in history_before
    ]
