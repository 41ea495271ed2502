"""A gap is filled from a peer, whatever began or ended at its edges."""

import asyncio

import pytest

from pathfleet.features.history.agent import continuation, faults, gaps, tables
from pathfleet.features.history.agent.peers import GapFiller
from pathfleet.features.history.core.changes import entries_of
from pathfleet.features.history.core.faults import Wanted
from tests.agent.gaps import NOW, START, assert_complete, failures_of, write
from tests.agent.outages import DAY, empty
from tests.truth import timelapse


def filled(own, *peers, clock_offset=0):
    """Return the outages of a node after it has asked its peers."""

    async def find():
        return gaps.find(own)

    async def fill(gap, copy, _peer):
        return gaps.fill(own, gap, copy, NOW)

    def source(peer):
        return lambda after: asyncio.sleep(1, continuation.page(peer, after, NOW + clock_offset))

    async def run():
        filler = GapFiller(find, fill, lambda: NOW)
        filler.wake()
        with pytest.raises(TimeoutError):
            await asyncio.wait_for(filler.run(lambda: {str(id(peer)): source(peer) for peer in peers}), 300)

    timelapse.run(run())
    derived = [entry for episode in faults.reaching(own, 0) for entry in entries_of(episode)]
    assert [entry for entry in tables.entries_between(own, 0, NOW).values() if entry.change.cause] == derived
    return faults.find(own, Wanted(START, NOW), is_recording=True)


@pytest.mark.parametrize("seed", range(12))
def test_peers_with_gaps_of_their_own_complete_a_history(seed):
    failures = failures_of(seed)
    with empty() as own, empty() as second, empty() as third:
        write(own, failures, down=(3000, 5000))
        write(second, failures, down=(4000, 6000), late=2)
        write(third, failures, down=(2000, 3500), late=-2)
        assert_complete(filled(own, second, third), failures)


@pytest.mark.parametrize("seed", range(4))
def test_a_new_file_gets_the_earlier_history_page_by_page(monkeypatch, seed):
    monkeypatch.setattr(continuation, "_NAMES", 400)
    failures = failures_of(seed)
    with empty() as own, empty() as peer:
        write(own, failures, first=NOW - 500)
        write(peer, failures)
        assert_complete(filled(own, peer), failures)


def test_a_new_file_gets_the_episodes_whose_entries_have_expired(monkeypatch):
    monkeypatch.setattr(continuation, "_EPISODES", 6)
    failures = failures_of(1)
    with empty() as own, empty() as peer:
        write(own, failures, first=NOW - 500)
        write(peer, failures)
        faults.trim(peer, 200 * DAY, size_limit=tables.SIZE_LIMIT)
        assert_complete(filled(own, peer), failures)


@pytest.mark.parametrize(("down", "clock_offset", "left"), [((4000, 6000), 0, (4000, 5000)), (None, 90, (3000, 5000))])
def test_a_gap_stays_if_the_peer_was_down_too_or_has_another_time(down, clock_offset, left):
    with empty() as own, empty() as peer:
        write(own, [], down=(3000, 5000))
        write(peer, [], down=down)
        assert filled(own, peer, clock_offset=clock_offset).gaps == (left,)
