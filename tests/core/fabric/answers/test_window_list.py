"""The list of maintenance windows, and their warnings."""

import pytest
from msgspec.structs import replace

from pathfleet.core.fabric.state.inputs import SanInputs
from pathfleet.core.report.fabric import Impaired
from pathfleet.errors import Malformed
from tests.core.fabric.reports import NOW, fc
from tests.core.fabric.small_cluster import PORT_A, PORT_B, by_name, column, followed, unplugged


def test_open_windows_come_before_the_latest_ended_ones():
    fabric = followed(column(), work_on=[PORT_A] * 3, forgotten={"n9": False})
    first, second, third = fabric.windows
    windows = fabric.under((replace(first, ended=NOW), second, replace(third, ended=NOW)), NOW).all_windows()
    assert [(window.id, window.state) for window in windows] == [(2, "active"), (3, "ended"), (1, "ended")]
    assert "n9 is forgotten" in windows[0].warnings[0]


def test_damaged_windows_are_not_listed_as_none():
    with pytest.raises(Malformed, match="cannot read maintenance"):
        followed(column(), windows_file=b"{").all_windows()


def test_a_window_becomes_unsafe_when_its_spare_fails():
    fabric = followed(column(), column("n2"), work_on=["host-port:n2/a", PORT_B])
    assert not fabric.rechecked.unsafe
    fabric.follow(by_name(unplugged()), NOW + 1)  # the part of the first window is gone
    assert "n1 would lose LUN lun" in dict(fabric.rechecked.unsafe)[2]
    fabric.follow(fabric.columns, NOW + 1, SanInputs(labels={"lun": "data"}))
    assert "n1 would lose LUN data" in dict(fabric.rechecked.unsafe)[2]


def test_a_failure_is_planned_only_until_its_window_is_overdue():
    fabric = followed(column(), column("n2"), work_on=[PORT_A])
    fabric.windows = (replace(fabric.windows[0], until=NOW + 10),)
    for now, window in [(NOW + 1, 1), (NOW + 11, None)]:
        fabric.follow(by_name(unplugged(), column("n2")), now)
        assert [cause.maintenance for cause in fabric.causes(now).causes] == [window]
    assert fabric.quiet_seconds(fabric.planned.windows[0], NOW + 11, ticks=0) == -1


def test_a_path_shows_the_window_that_covers_it():
    paths = followed(column(), column("n2", online=False), work_on=[PORT_A, "node:n2"]).paths("lun")
    assert [path.maintenance for path in paths["n1"]] == [1, 1, None, None]
    assert {(path.maintenance, path.state) for path in paths["n2"]} == {(2, "unknown")}
    assert (paths["n1"][0].switches, paths["n1"][0].controller) == (("switch:A/1",), "controller:array/1")


def test_a_path_shows_the_switches_at_both_ends():
    port, target = fc()[0]
    (path,) = followed(column(luns={"lun": "u"}, pairs=[(port, replace(target, switch=2))])).paths("lun")["n1"]
    assert path.switches == ("switch:A/1", "switch:A/2")


@pytest.mark.parametrize(("slow", "warnings"), [((0, 1), ["paths on n1 are slow or lossy"]), ((2, 3), [])])
def test_a_window_warns_of_its_own_slow_paths(slow, warnings):
    impaired = tuple(Impaired(place, NOW - 600, factor=20) for place in slow)
    (window,) = followed(column(reported={"impaired": impaired}), work_on=[PORT_A]).all_windows()
    assert ([text.partition(",")[0] for text in window.warnings], window.missing) == (warnings, ())
