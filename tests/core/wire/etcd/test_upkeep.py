"""Which member of etcd may pause for its defragmentation."""

import itertools

import pytest
from msgspec.structs import replace

from pathfleet.core.wire.etcd.upkeep import CORRUPT, NOSPACE, Server, can_disarm, needed_mib, to_defragment

QUOTA = 1000


def cluster(states, *alarms, size=900, used=100):
    up = {"size": size, "used": used, "alarms": frozenset(alarms)}
    return [
        Server(str(n), state=state, leads=n == 0, **(up if state == "up" else {})) for n, state in enumerate(states)
    ]


@pytest.mark.parametrize("count", [1, 2, 3, 4, 5])
@pytest.mark.parametrize("alarms", [(), (NOSPACE,), (NOSPACE, CORRUPT)])
def test_a_member_pauses_only_if_the_others_are_known_to_have_a_quorum(count, alarms):
    for states in itertools.product(("up", "down", "cut-off", "connected", "unknown"), repeat=count):
        is_known = not {"connected", "unknown"} & {*states}
        has_spare = is_known and 2 * (states.count("up") - 1) > count
        never_has_one = count < 3 and {*states} == {"up"} and alarms == (NOSPACE,)
        found = to_defragment([*cluster(states, *alarms), Server("9", votes=False, state="up", size=900)], QUOTA)
        assert bool(found) == ((has_spare or never_has_one) and CORRUPT not in alarms), states
        assert not found or (found.votes and found.state == "up")


def test_a_file_that_is_small_or_in_use_stays():
    assert not to_defragment(cluster(["up"] * 3, size=400, used=10), QUOTA)
    assert not to_defragment(cluster(["up"] * 3, used=800), QUOTA)


def test_data_that_fills_the_quota_is_defragmented_once_and_keeps_the_alarm():
    full, done = cluster(["up"] * 3, NOSPACE, size=1000, used=990), []
    while found := to_defragment(full, QUOTA, done):
        done.append(found.ident)
    assert done == ["1", "2", "0"]
    assert not can_disarm(full, QUOTA)
    assert can_disarm([replace(each, size=200) for each in full], QUOTA)


def test_a_member_that_missed_its_turn_does_not_hold_up_the_others():
    full = cluster(["up"] * 3, NOSPACE, size=1000, used=100)
    assert [to_defragment(full, QUOTA, done).ident for done in ([], ["1"], ["1", "2"])] == ["1", "2", "0"]


@pytest.mark.parametrize("late", range(3))
def test_no_member_pauses_while_one_is_far_behind(late):
    servers = [replace(server, revision=9000) for server in cluster(["up"] * 3, NOSPACE)]
    for revision, is_due in ((8990, True), (3000, False)):
        servers[late] = replace(servers[late], revision=revision)
        assert bool(to_defragment(servers, QUOTA)) == is_due


@pytest.mark.parametrize(("size", "free", "needed"), [(2000, 950, 1088), (2000, 1088, 0), (1000, 950, 0)])
def test_a_large_file_needs_room_for_its_data_and_the_log(size, free, needed):
    assert needed_mib(Server("1", size=size << 20, used=900 << 20), 2 << 30, free << 20) == needed
