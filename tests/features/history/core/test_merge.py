"""How the history of a peer fills the time from 1,000 to 2,000, which this node has missed."""

from msgspec.structs import replace

from pathfleet.features.history.core.changes import Copy
from pathfleet.features.history.core.merge import (
    Gap,
    covered_by,
    merged_episodes,
    seen_episodes,
    shared_failure,
    window_for,
    with_harm_of,
    witnessed,
)
from tests.agent.outages import episode
from tests.core.tables import table

OFF, WITHOUT_STORE, NEW = (Gap(1000, 2000, kind) for kind in ("not-recorded", "without-store", "before-first-entry"))
WINDOW = (950, 2050)


def peer(*episodes, watched=((0, 3000),)):
    return Copy(3000, [], episodes=[*episodes], watched=[*watched])


def store(start, end):
    return episode("store", "", start, end, harm="unknown")


def fault(start, end, name="switch:A/1", **options):
    return episode(name, "", start, end, **options)


def times(episodes):
    return sorted((one.start, one.end) for one in episodes)


@table(
    ("gap", "copy", "covered"),
    {
        "the peer saw all": (OFF, peer(), [(0, 3000)]),
        "it was off too": (OFF, peer(watched=[(0, 1000), (2000, 3000)]), []),
        "it was off for a part": (OFF, peer(watched=[(0, 1200), (1500, 3000)]), [(0, 1200), (1500, 3000)]),
        "its failed store is better than nothing": (OFF, peer(store(1200, 1500)), [(0, 3000)]),
        "but not than this node's own record": (OFF, peer(store(900, 1500)), [(1000, 3000)]),
        "both were without the store": (WITHOUT_STORE, peer(store(1200, 1500)), []),
        "only this node was": (WITHOUT_STORE, peer(), [(0, 3000)]),
        "a new node joins": (NEW, peer(watched=[(1500, 3000)]), [(1500, 3000)]),
        "a new cluster starts": (NEW, peer(watched=[(1990, 3000)]), []),
    },
)
def test_only_time_that_the_peer_saw_is_copied(gap, copy, covered):
    assert covered_by(copy, gap) == covered


@table(
    ("gap", "failures", "start"),
    {
        "the last one in the gap": (WITHOUT_STORE, [(900, 1100), (1500, None)], 1500),
        "before and after it": (WITHOUT_STORE, [(900, 1000), (2000, 2100)], None),
        "this node was off": (OFF, [(1200, 1500)], None),
    },
)
def test_a_failure_of_the_store_is_shared_if_both_had_it_at_once(gap, failures, start):
    shared = shared_failure(peer(fault(1600, 1700), *(store(*span) for span in failures)), gap)
    assert (shared and shared.start) == start


def test_without_the_store_a_peer_is_trusted_only_about_itself():
    own_port = fault(1, 2, "host-port:pve1/a")
    own_io = replace(fault(1, 2, "io-failed:cluster", nodes=["pve1"]), over=2)
    others = fault(1, 2), fault(1, 2, "host-port:pve10/a"), replace(own_io, nodes=frozenset({"pve2"}))
    assert witnessed(peer(own_port, own_io, *others), "pve1").episodes == [own_port, own_io]


def test_the_harm_that_a_peer_saw_counts_only_within_the_own_episode():
    joined = with_harm_of(store(1000, 2000), fault(900, 2500, harm="no-path"))
    lost = joined.hits["no-path"]
    assert (joined.id, joined.start, joined.end, lost.start, lost.end) == ("store", 1000, 2000, 1000, 2000)


def test_a_window_includes_the_gap_and_has_its_edges_away_from_changes():
    changes = [940, 968, 2005, 2030, 2058]
    start, end = window_for(OFF, (0, 3000), changes, written_until=3000)

    assert 940 <= start < 970
    assert 2005 <= end <= 2060
    assert min(abs(edge - time) for edge in (start, end) for time in changes) == 14


@table(
    ("changes", "written_until", "is_ready"),
    {
        "the gap has just ended": ([], 2005, False),
        "a quiet moment has followed": ([], 2015, True),
        "changes go on": (range(2000, 2030, 3), 2030, False),
        "for more than a minute": (range(2000, 2100, 3), 2100, True),
    },
)
def test_a_copy_waits_up_to_a_minute_for_a_quiet_moment(changes, written_until, is_ready):
    assert bool(window_for(OFF, (0, 3000), changes, written_until)) == is_ready


@table(
    ("span", "covered", "seen"),
    {
        "before the window": ((100, 900), (0, 3000), []),
        "after it": ((2100, None), (0, 3000), []),
        "into it": ((100, 1200), (0, 3000), [(100, 1200)]),
        "the peer stopped meanwhile": ((1100, 2500), (0, 1500), [(1100, 1500)]),
        "the peer started meanwhile": ((100, 1800), (1500, 3000), [(1500, 1800)]),
    },
)
def test_an_episode_of_the_peer_loses_the_times_that_the_peer_did_not_see(span, covered, seen):
    assert times(seen_episodes(peer(fault(*span)), covered, WINDOW)) == seen


@table(
    ("own", "of_peer", "merged"),
    {
        "only the peer saw it": ([], [(1200, 1500)], [(1200, 1500)]),
        "this node saw an earlier one": ([(100, 200)], [(1200, 1500)], [(100, 200), (1200, 1500)]),
        "it ended in the gap": ([(100, 2000)], [(102, 1500)], [(102, 1500)]),
        "it began in the gap": ([(2000, None)], [(1200, None)], [(1200, None)]),
        "this node saw its start and its end": ([(100, 2500)], [(900, None)], [(100, 2500)]),
        "it paused in the gap": ([(100, None)], [(100, 1200), (1800, None)], [(100, 1200), (1800, None)]),
        "only this node could end it later": ([], [(1200, None)], [(1200, 2050)]),
    },
)
def test_both_records_of_a_fault_become_one(own, of_peer, merged):
    own, of_peer = ([fault(*span) for span in spans] for spans in (own, of_peer))
    assert times(merged_episodes(own, of_peer, WINDOW, resumed=2000)) == merged


@table(
    ("own_end", "merged"),
    {
        "this node found it gone": (2003, [(100, 1200)]),
        "it was back by then": (2500, [(100, 1200), (2000, 2500)]),
    },
)
def test_a_peer_that_fills_only_the_first_part_of_a_gap_ends_a_fault(own_end, merged):
    assert times(merged_episodes([fault(100, own_end)], [fault(100, 1200)], (950, 1500), resumed=2000)) == merged
