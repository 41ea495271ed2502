"""When a maintenance window has had its outage, and which paths keep it open."""

import pytest
from msgspec.structs import replace

from pathfleet.core.fabric.maintenance import records
from pathfleet.core.fabric.maintenance.maintenance import Maintenance
from pathfleet.core.fabric.maintenance.records import with_paths
from pathfleet.core.fabric.maintenance.stopwatch import Stopwatch
from pathfleet.core.fabric.model.building import build
from pathfleet.core.fabric.model.naming import Names
from pathfleet.core.fabric.windows import Window
from tests.core.fabric.reports import NOW, fc, node
from tests.core.fabric.work import (
    n1,
    n2,
    outage,
    progress,
    started,
)

WINDOW = Window(1, ("fabric:A",), "fabric A", NOW, NOW + 600, "firmware")


def planned(report, now=NOW, unknown=()):
    """Return the state of a window for fabric A that started while all four paths worked."""
    before = build([node("n1", fc())])
    window = with_paths(WINDOW, before, [before.parts["fabric:A"]])
    return Maintenance([window], build([report]), now).planned(Names({}.get, {}), ["n1"], unknown)


@pytest.mark.parametrize(
    ("down", "paths_back", "was_down", "is_explained"),
    [
        pytest.param((), 2, False, False, id="before the work"),
        pytest.param((0,), 1, False, True, id="half of the fabric"),
        pytest.param((0, 1), 0, True, True, id="the whole fabric"),
        pytest.param((2, 3), 2, False, False, id="the other fabric"),
        pytest.param((0, 1, 2), 0, True, False, id="more than planned"),
    ],
)
def test_a_window_covers_only_the_paths_of_its_parts(down, paths_back, was_down, is_explained):
    state = planned(node("n1", fc(), down=down))
    [window] = state.windows
    assert (window.paths, window.paths_back, window.was_down) == (2, paths_back, was_down)
    assert bool(state.cells) == is_explained


def test_a_path_that_the_node_no_longer_lists_is_still_expected():
    [window] = planned(node("n1", fc()[1:])).windows
    assert window.summary == "1 of 2 paths work, incomplete on n1"
    assert [missing.target for missing in window.missing] == ["array-a1"]


def test_no_path_of_a_silent_node_is_back():
    [window] = planned(node("n1", fc()), unknown=["n1"]).windows
    assert window.progress == "0 of 2 paths work, incomplete on n1; n1 does not report all its paths"


@pytest.mark.parametrize(("seconds", "state"), [(599, "active"), (600, "overdue"), (-8 * 86400, "overdue")])
def test_unfinished_work_is_overdue_outside_the_time_of_its_window(seconds, state):
    assert planned(node("n1", fc(), down=(0, 1)), NOW + seconds).windows[0].state == state


def test_a_jump_of_the_clock_does_not_shorten_the_wait_for_steady_paths():
    stopwatch = Stopwatch()
    assert stopwatch.quiet(WINDOW, None, frozenset(), NOW, ticks=0) == -1
    assert stopwatch.quiet(WINDOW, NOW, frozenset([NOW]), NOW + 3600, ticks=5) == 5
    assert stopwatch.quiet(WINDOW, NOW, frozenset([NOW]), NOW + 7200, ticks=8) == 8


@pytest.mark.parametrize(
    ("seconds", "down", "state"), [(600, (), "active"), (600, (0,), "overdue"), (-8 * 86400, (), "overdue")]
)
def test_finished_work_is_overdue_only_with_a_wrong_clock(seconds, down, state):
    window = started([n1()], "fabric:A", down=("fabric:A",))
    assert progress(window, [n1(down=down)], seconds=seconds).state == state


@pytest.mark.parametrize(("seconds", "holds"), [(-1, False), (0, True), (599, True), (600, False)])
def test_windows_are_judged_again_at_their_expiry_or_if_the_clock_goes_back(seconds, holds):
    assert Maintenance([WINDOW], build([]), NOW).holds_at(NOW + seconds) == holds
    assert Maintenance([], build([]), NOW).holds_at(NOW + seconds)


def test_each_window_has_its_own_returns():
    both = [started([n1()], "fabric:A"), started([n1()], "fabric:B", id=2)]
    maintenance = Maintenance(both, build([n1(outages=(outage((0,), 10, 20), outage((2,), 30)))]), NOW)
    assert (maintenance.returns(1), maintenance.returns(2)) == ({NOW + 20}, set())


def test_a_loss_between_two_readings_restarts_the_wait():
    stopwatch = Stopwatch()
    assert stopwatch.quiet(WINDOW, NOW, frozenset([NOW]), NOW + 20, ticks=0) == 20
    assert stopwatch.quiet(WINDOW, NOW + 23, frozenset([NOW, NOW + 23]), NOW + 25, ticks=5) == 2


def test_a_part_that_is_gone_keeps_its_stored_name():
    assert progress(started([n1()], "node:n1"), [n1()]).subject == "n1"
    assert progress(started([n1()], "node:n1"), [n2()]).no_outage == "the part has not been down yet"


@pytest.mark.parametrize(
    ("down", "was_down", "never_down"), [(None, False, ()), ((), False, ("fabric:A",)), (("fabric:A",), True, ())]
)
def test_an_ended_window_shows_whether_its_outage_was_seen(down, was_down, never_down):
    entry = records.entry(records.closed(replace(WINDOW, down=down), NOW, "root"))
    assert (entry.state, entry.was_down, entry.never_down) == ("ended", was_down, never_down)
    assert entry.no_outage == "fabric A was never seen down"


def test_a_loss_of_the_last_paths_for_less_than_a_second_is_an_outage():
    report = n1(outages=(outage((0, 1), 10, 60), outage((2, 3), 30, 30)))
    (lost,) = progress(started([n1()], "fabric:A"), [report]).outages
    assert (lost.kind, lost.start, lost.end) == ("no-path", NOW + 30, NOW + 30)
