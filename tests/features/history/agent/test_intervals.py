"""The intervals of each guest and LUN, and the availability that follows from them."""

import msgspec
import pytest
from msgspec.structs import replace

from pathfleet.features.history.agent import continuation, faults, gaps, intervals, tables
from pathfleet.features.history.core.availability import Selection
from pathfleet.features.history.core.changes import Copy, Query
from pathfleet.features.history.core.document import Change
from pathfleet.features.history.core.episodes import STORE, Episode
from pathfleet.features.history.core.faults import Wanted, seconds_by_guest, seconds_by_node
from pathfleet.features.history.core.hits import Hit
from tests.agent.gaps import NOW, START, write
from tests.agent.outages import DAY, empty, record

#: The node and the LUNs of each guest.
GUESTS = {"web": ("a", "x"), "erp": ("a", "xy"), "mail": ("b", "x")}


@pytest.fixture
def db():
    with empty() as opened:
        faults.add(opened, (), [(0, 1000)])
        yield opened


def moment(name, time, kind="no-path", *, nodes="a", luns="xy", guests=GUESTS, is_planned=False):
    """Return a problem as one look finds it."""
    lost = frozenset(luns)
    users = {(guest, node): lost & set(own) for guest, (node, own) in guests.items() if node in nodes}
    users = {guest: own for guest, own in users.items() if own}
    hit = Hit.of(time, None, dict.fromkeys(nodes, lost), users, is_planned=is_planned)
    return Episode(name, False, name, "error", name, time, nodes=hit.nodes, hits={kind: hit})


def follow(db, *moments, end):
    """Record a problem as the agent does, which writes all that it has after each look."""
    current = None
    for seen in moments:
        current = current.continued(seen) if current else seen
        faults.add(db, [current], ())
    faults.add(db, [current.ended(end)], ())


def figures(db, field="without_io_seconds", of="guests", since=0, until=1000, **filters):
    found = intervals.availability(db, Selection(since, until, **filters))
    return {uptime.name: getattr(uptime, field) for uptime in getattr(found, of)}


def test_each_guest_has_only_its_own_times_within_one_fault(db):
    pause = moment("f", 140, "last")
    follow(db, moment("f", 100), pause, moment("f", 300, nodes="b"), moment("f", 360, luns="y"), end=365)
    assert figures(db) == {"web": 40, "erp": 45, "mail": 60}
    assert figures(db, of="luns") == {"x": 100, "y": 105}
    assert figures(db, "last_path_seconds") == {"web": 160, "erp": 160, "mail": 0}
    assert figures(db, since=120, until=310) == {"web": 20, "erp": 20, "mail": 10}
    (outage,) = faults.find(db, Wanted(0, 1000), is_recording=True).outages
    assert seconds_by_guest(outage.harm[:1], 1000) == figures(db)
    assert seconds_by_node(outage.harm[:1], 1000) == {"a": 45, "b": 60}
    (narrow,) = faults.find(db, Wanted(0, 1000, guest="mail"), is_recording=True).outages
    assert [(harm.start, harm.end) for harm in narrow.harm] == [(300, 360)]


def test_overlapping_faults_count_once_and_filters_take_their_own(db):
    follow(db, moment("f", 100, luns="x"), end=200)
    follow(db, moment("g", 150, "stalled", luns="y"), end=300)
    assert figures(db) == {"erp": 200, "web": 100}
    assert figures(db, luns=frozenset("y")) == {"erp": 150}
    assert figures(db, nodes=frozenset("b")) == {}


def test_time_is_planned_unless_another_fault_has_it_too(db):
    follow(db, moment("f", 100, is_planned=True), moment("f", 200), end=250)
    follow(db, moment("g", 180, luns="y"), end=190)
    follow(db, moment("io", 120, "io-failed"), end=130)
    assert figures(db, "planned_seconds") == {"web": 100, "erp": 90}


def test_failed_io_counts_once_for_each_separate_time(db):
    for name, start, end in (("f", 100, 130), ("g", 120, 140), ("h", 500, 500)):
        follow(db, moment(name, start, "io-failed", luns="y"), end=end)
    assert (figures(db, "failed_io_count"), figures(db)) == ({"erp": 2}, {"erp": 41})


def test_unknown_and_unrecorded_time_is_neither_available_nor_an_outage(db):
    follow(db, moment("report:a", 100, "unknown"), end=200)
    follow(db, moment(STORE, 300, "unknown", nodes="ab"), end=500)
    follow(db, moment("own-paths:a", 400, luns="y"), end=450)
    db.execute("INSERT INTO copied_1 VALUES (290, 350)")
    found = intervals.availability(db, Selection(0, 1200))
    assert (found.unrecorded, found.recorded_seconds) == (((350, 500), (1000, 1200)), 850)
    shares = [(guest.name, guest.unknown_seconds, guest.available_seconds, guest.available) for guest in found.guests]
    assert shares == [("erp", 100, 750, 750 / 800), ("web", 100, 750, 1)]


@pytest.mark.parametrize(("end", "seconds"), [(None, 125), (1010, 110)])
def test_harm_that_waits_for_a_write_counts_up_to_now_or_its_end(db, end, seconds):
    tables.alive(db, 1000)
    faults.add(db, [moment("f", 900)], ())
    held = [moment("f", 900).ended(end) if end else moment("f", 900), moment("g", 1005, nodes="b")]
    found = intervals.availability(db, Selection(0, 1025), 1005, held)
    without_io = {guest.name: guest.without_io_seconds for guest in found.guests}
    assert (without_io, found.recorded) == ({"erp": seconds, "web": seconds, "mail": 20}, 1)


def test_harm_does_not_go_on_while_nothing_is_recorded_or_the_clock_skips(db):
    faults.add(db, [moment("f", 900)], ())
    faults.close_others(db, {"f"})
    faults.add(db, [moment("f", 2000)], [(2000, 2010)])
    faults.change_open(db, lambda lasting: lasting.with_skipped_time(2010, 5610))
    tables.jump(db, 5610, 3600)
    faults.add(db, (), [(5610, 5611)])
    assert figures(db, until=DAY)["web"] == 111
    assert faults.find(db, Wanted(0, DAY), is_recording=True).outages[0].skipped == 3600


def test_a_harm_without_its_single_times_is_an_upper_bound(db):
    both = moment("f", 100).continued(moment("f", 200, nodes="b")).ended(300)
    faults.add(db, [replace(both, hits={"no-path": replace(both.hits["no-path"], shares=())})], ())
    assert figures(db) == dict.fromkeys(GUESTS, 200)
    assert all(figures(db, "is_upper_bound").values())


def test_a_damaged_list_makes_its_time_unrecorded(db):
    follow(db, moment("f", 100), end=200)
    db.execute("UPDATE reach SET content = 'damaged'")
    assert intervals.availability(db, Selection(0, 1000)).unrecorded == ((100, 200),)
    (damaged,) = faults.reaching(db, 0)
    assert damaged.is_damaged
    with empty() as peer:
        faults.add(peer, [damaged], [(0, 1000)])
        assert intervals.availability(peer, Selection(0, 1000)).unrecorded == ((100, 200),)
        assert faults.reaching(peer, 0) == [damaged]


def test_guests_that_come_and_go_during_a_long_fault_add_only_themselves(db):
    running = [{f"vm{number}": ("a", "x") for number in range(step, step + 200)} for step in range(20)]
    follow(db, *(moment("f", 100 + step, guests=guests) for step, guests in enumerate(running)), end=200)
    (episode,) = faults.reaching(db, 0)
    assert sum(len(reach.guests) for reach, _ in episode.hits["no-path"].parts) == 219
    seconds = figures(db)
    assert (seconds["vm0"], seconds["vm18"], seconds["vm100"], seconds["vm218"]) == (1, 19, 100, 81)


def test_a_flapping_port_has_its_lists_once_and_a_page_has_few_of_its_drops(db, monkeypatch):
    for start in range(100, 900, 40):
        record(db, "port", "", start, start + 20, harm="last")
    assert db.execute("SELECT count(*) FROM reach").fetchone() == (3,)
    monkeypatch.setattr(continuation, "_EPISODES", 4)
    assert len(continuation.page(db, 0, 1000).episodes) == 5
    faults.trim(db, 500 * DAY, size_limit=tables.SIZE_LIMIT)
    assert db.execute("SELECT count(*) FROM reach").fetchone() == (0,)


def test_a_full_file_loses_its_changes_before_any_episode(db):
    for start in range(100, 900, 10):
        record(db, "port", "", start, start + 5, harm="no-path")
    tables.add(tables.Ids(db), 50, Change("gap", "", missed=9), (), (), ("(gap)",))
    before = figures(db)

    def shrink():
        pages, free = (db.execute(f"PRAGMA {name}").fetchone()[0] for name in ("page_count", "freelist_count"))
        faults.trim(db, 1000, size_limit=(pages - free - 1) * 4096)

    shrink()
    assert 0 < len(tables.find(db, Query(0, each=True), 1000)[0]) < 160
    assert (figures(db), len(gaps.find(db))) == (before, 1)
    while figures(db) == before:
        shrink()
    assert tables.find(db, Query(0), 1000) == ((), 1000)
    ((_, forgotten),) = intervals.availability(db, Selection(0, 1000)).unrecorded
    assert forgotten <= faults.reaching(db, 0)[0].start


def test_a_filled_gap_gives_the_figures_of_the_peer():
    looks = {2000: "a", 2500: "b", 3500: "a", 4000: "ab", 4500: "b", 6000: "a"}
    moments = [moment("f", time, nodes=nodes) for time, nodes in looks.items()]
    with empty() as own, empty() as peer:
        follow(peer, *moments, end=7000)
        write(peer, [])
        faults.add(own, [moments[0].continued(moments[1])], [(START, 3000)])
        faults.close_others(own, {"f"})
        follow(own, moment("f", 5000, nodes="b"), moments[-1], end=7000)
        write(own, [], down=(3000, 5000))
        page = msgspec.json.decode(msgspec.json.encode(continuation.page(peer, 2880, NOW)), type=Copy)
        assert gaps.fill(own, gaps.find(own)[0], page, NOW)
        everything = Selection(START, NOW)
        assert intervals.availability(own, everything) == intervals.availability(peer, everything)
        assert figures(own, until=NOW) == {"web": 2500, "erp": 2500, "mail": 3000}
