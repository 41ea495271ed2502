"""Whether paths that a LUN has gained replace those that fail afterward."""

import pytest

from pathfleet.core.fabric.replaced import Removals, Stages, lacks_only_unusable
from pathfleet.core.report.fabric import Target
from tests.core.tables import table

#: Each controller is a target port group. A port's name has its fabric, its controller, and maybe a number.
TARGETS = {
    f"{fabric}{controller}{number}": Target(f"{fabric}{controller}{number}", group=controller)
    for fabric in "ab"
    for controller in range(4)
    for number in ("", ".2")
}


def connections(ports):
    return frozenset((f"hba-{port[0]}", port) for port in ports.split())


@pytest.mark.parametrize(
    ("first", "added", "failed", "is_replaced"),
    [
        pytest.param("a0 b0 a1 b1", "a2 b2 a3 b3", "a0 b0 a1 b1", True, id="a move to other controllers"),
        pytest.param("a0 b0 a1 b1", "a0.2", "a0", True, id="a move to another port"),
        pytest.param("a0 b1", "a2 b2 a3 b3", "a0 b1", True, id="a move to more paths"),
        pytest.param("a0 b0 a1", "b1", "a0", False, id="the fourth path came late"),
        pytest.param("a0", "b0 a1 b1", "a0", False, id="the first path came early"),
        pytest.param("a0 b0", "a1 b1", "a0 b0", False, id="a second controller"),
        pytest.param("a0 a1", "b0 b1", "a0 a1", False, id="a second fabric"),
    ],
)
def test_only_a_move_replaces_paths(first, added, failed, is_replaced):
    before, after = connections(first), connections(f"{first} {added}")
    stages = Stages()
    stages.follow({"lun": before}, {"lun": after}, now=1000)
    letters = {pair: "f" if pair in connections(failed) else "u" for pair in after}
    assert list(stages.replaced({"lun": letters}, TARGETS)) == (["lun"] if is_replaced else [])


OLD, NEW = ("hba-a", "a0"), ("hba-a", "a2")


@table(
    ("readings", "by_host", "is_removed"),
    {
        "the admin deletes a working disk": (["up u", "up g", "up g"], False, True),
        "the admin unmaps the LUN, and deletes the disk": (["up u", "up d", "up g"], False, True),
        "the admin logs out": (["up u", "gone g"], True, True),
        "the failed disk is still there": (["up u", "up d"], False, False),
        "the kernel removes it after a failure": (["up u", "down d", "gone g"], False, False),
        "its connection returns without it": (["up u", "gone g", "up g"], False, False),
        "it was gone when the agent started": (["up g"], False, False),
        "the admin logs in again, and it stays away": (["up u", "gone g", "up g"], True, False),
    },
)
def test_old_paths_that_just_vanish_are_not_removed_on_purpose(readings, by_host, is_removed):
    removals = Removals()
    for state, letter in map(str.split, readings):
        letters = {OLD: letter, NEW: "u"}
        removals.follow({"lun": letters}, {OLD: state, NEW: "up"}, [OLD] if by_host else [])
    assert removals.cover("lun", letters) == is_removed


@table(
    ("letters", "paths", "baseline", "is_explained"),
    {
        "two connections took their paths": ("uugg", 2, 4, True),
        "each had two sessions": ("uugg", 4, 8, True),
        "a working connection has lost a session too": ("uugg", 3, 8, False),
        "no path is missing": ("uudd", 4, 4, False),
        "all connections work": ("uu", 2, 4, False),
    },
)
def test_unusable_connections_explain_only_their_own_share_of_the_paths(letters, paths, baseline, is_explained):
    by_connection = {("hba", str(place)): letter for place, letter in enumerate(letters)}
    assert lacks_only_unusable(by_connection, paths, baseline=baseline) == is_explained


@pytest.mark.parametrize(("seconds", "luns"), [(119, set()), (120, {"lun"})])
def test_paths_that_appear_one_after_the_other_begin_no_move(seconds, luns):
    first, stages = {"lun": connections("a0")}, Stages()
    stages.follow({}, first, now=1000)
    stages.follow(first, {"lun": connections("a0 b0")}, now=1000 + seconds)
    assert stages.luns == luns
