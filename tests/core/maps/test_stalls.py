from __future__ import annotations

import pytest

from pathfleet.core.maps.maps import Map, Path, PathGroup
from pathfleet.core.maps.stalls import Stalls


def reading(kernel="active", checker="ready", *, state="active"):
    return [Map(uuid="w", dm_st=state, path_groups=(PathGroup(paths=(Path("sda", kernel, "running", checker),)),))]


@pytest.fixture
def stalls():
    found = Stalls()
    found.brief(reading(), 0)
    return found


@pytest.mark.parametrize(
    ("maps", "stalled"),
    [
        pytest.param(reading(), set(), id="ready"),
        pytest.param(reading(checker="i/o pending"), set(), id="check is pending"),
        pytest.param(reading(state="suspend"), {"w"}, id="suspended"),
        pytest.param(reading(checker="ghost"), {"w"}, id="standby"),
        pytest.param(reading(checker="faulty"), {"w"}, id="check failed"),
        pytest.param(reading(kernel="failed"), {"w"}, id="failed in the kernel"),
    ],
)
def test_a_map_stalls_if_no_path_serves_it(stalls, maps, stalled):
    assert stalls.brief(maps, 100) == stalled


def test_a_stall_in_the_first_reading_is_not_brief():
    assert not Stalls().brief(reading(state="suspend"), 0)


def test_a_stall_becomes_a_problem_once_after_30_seconds_without_a_new_reading(stalls):
    stalls.brief(reading(state="suspend"), 100)
    assert [now for now in (129, 130, 131) if stalls.expire(now)] == [130]


def test_a_stall_that_ended_does_not_shorten_the_next_one(stalls):
    states = {100: "suspend", 110: "active", 120: "suspend", 149: "suspend", 150: "suspend"}
    assert [now for now, state in states.items() if stalls.brief(reading(state=state), now)] == [100, 120, 149]
