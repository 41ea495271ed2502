"""Which part of the configuration came through no plan."""

import pytest
from msgspec.structs import replace

from pathfleet.core.config import record
from pathfleet.core.config.record import Change, Files, Record
from pathfleet.core.config.rollout import unplanned
from pathfleet.core.wire.losses import Age


def files(luns):
    """Return a configuration with a LUN for each letter. A capital one has a property."""
    sections = (f"wwid: 3600{lun.lower()}\n" + "\tno-path-retry 5\n" * lun.isupper() for lun in luns)
    return Files("\n".join(sections).encode())


def history(steps, *, start=100):
    """Return the record and the last files after steps such as `ab !a`. A command makes those without `!`."""
    changes, now = Record(), Files()
    for time, step in enumerate(steps.split(), start):
        after = files(step.lstrip("!"))
        if step.startswith("!"):
            changes = record.settled(changes, after, time)
        else:
            changes = record.added(changes, Change(0, time, "", "", "root"), now, after)
        now = after
    return changes, now


@pytest.mark.parametrize(
    ("seen", "missed", "planned", "edits"),
    [
        pytest.param("abc", "ab", "ab", (), id="a removal by a command"),
        pytest.param("abc", "!ab", "abc", (2,), id="a cut"),
        pytest.param("ab abc", "!ab", "abc", (3,), id="a cut that leaves an earlier configuration"),
        pytest.param("ab !abc", "!ab", "abc", (3,), id="a cut of an edit that the node has applied"),
        pytest.param("abc", "!ab abd", "abcd", (2,), id="a command after a cut does not accept it"),
        pytest.param("abc", "!ab abc", "abc", (), id="a revert"),
        pytest.param("abc", "!ab !a ab", "abc", (2,), id="a revert of the second cut"),
        pytest.param("abc", "!ab abc a", "a", (), id="the node was off during a cut, its revert and a removal"),
        pytest.param("abc", "ab !abd", "ab", (3,), id="the node was off during a removal and an edit"),
        pytest.param("abc", "! a", "a", (), id="a restore after a loss"),
        pytest.param("aBc", "!a ab", "abc", (2,), id="adding one LUN of a cut again does not accept the rest"),
        pytest.param("abc", "!a aBc", "aBc", (), id="a restore after a cut"),
    ],
)
def test_a_node_follows_only_the_commands_that_it_has_missed(seen, missed, planned, edits):
    followed = unplanned.following(*history(seen))
    since = unplanned.since(followed, *history(f"{seen} {missed}"))
    luns = record.summary(files(planned), since.planned)
    assert (luns, since.edits, since.is_outdated) == ("edited multipath.cfg", edits, False)


def test_an_old_store_plans_nothing():
    followed = unplanned.following(*history("a ab abc"))
    assert unplanned.since(followed, *history("a ab")) == unplanned.Unplanned(files("abc"), is_outdated=True)


def test_a_node_that_joins_another_cluster_takes_its_last_plan():
    followed = unplanned.following(*history("a ab abc abcd"))
    assert unplanned.since(followed, *history("e !ef efd", start=50)) == unplanned.Unplanned(files("efd"))


def test_a_change_counts_as_soon_as_its_files_are_written():
    changes, before = history("abc")
    begun = record.begun(changes, Change(0, 200, "", "", "root", summary="removed"), before, files("ab"))
    assert unplanned.since(unplanned.following(begun, before), begun, files("ab")).planned == files("ab")


@pytest.mark.parametrize("is_finished", [True, False])
def test_a_command_counts_although_its_files_are_too_large_for_the_record(is_finished):
    changes, before = history("abc")
    followed = unplanned.following(changes, before)
    changes = record.begun(changes, Change(0, 200, "", "", "root", summary="removed"), before, files("ab"))
    if is_finished:
        changes = record.settled(changes, files("ab"), 200)
    assert unplanned.since(followed, replace(changes, versions={}), files("ab")) == unplanned.Unplanned(files("ab"))


@pytest.mark.parametrize(
    ("age", "is_before"),
    [
        pytest.param(Age(90, 4, 10), True, id="a snapshot"),
        pytest.param(Age(100, 4, 10), True, id="a snapshot of the same second"),
        pytest.param(Age(90, 4, 0), True, id="a snapshot without its first entry"),
        pytest.param(Age(100, 5, 10), False, id="the same"),
        pytest.param(Age(90, 6, 10), False, id="the clock has stepped back"),
        pytest.param(Age(110, 3, 10), False, id="a damaged record goes on"),
        pytest.param(Age(90, 4, 20), False, id="another cluster"),
        pytest.param(Age(), False, id="no record"),
    ],
)
def test_only_an_earlier_state_of_the_same_record_is_older(age, is_before):
    assert age.is_before(Age(100, 5, 10)) is is_before
