"""The past of guests and LUNs: in the rings of a node, and merged with those of other nodes."""

import zlib

import pytest

from pathfleet.errors import Malformed
from pathfleet.features.load.core.flows import Flow, Io
from pathfleet.features.load.core.history import NodeLoadHistory, merged
from pathfleet.features.load.core.port_history import SCALES, Scale
from pathfleet.features.load.core.rings import IDLE_POINT, SERIES_LIMIT, LoadRings, Point
from pathfleet.features.load.core.usual import usual_of

NOW = 1_800_000_000
VM = ("guest", "101")


def point(iops, ms):
    io = Io(Flow(round(iops * 20), iops, iops * 4096, iops * ms / 1000))
    return Point(io, io)


@pytest.mark.parametrize("span", SCALES)
@pytest.mark.parametrize(("iops", "ms"), [(2, 30_000), (300, 2), (1_000_000, 0.05)])
def test_a_point_has_the_mean_of_its_samples(span, iops, ms):
    rings = LoadRings()
    for sample in ({VM: point(iops * 2, ms)}, {VM: point(iops, ms * 2)}, {}):
        rings.add(NOW, sample)
    reads = LoadRings(rings.content()).points(VM, span, NOW)[-1].io.read
    assert (reads.iops, reads.bytes, reads.mean_ms) == pytest.approx((iops, iops * 4096, ms * 4 / 3), rel=0.01)


def test_an_idle_time_is_no_gap():
    rings = LoadRings()
    rings.add(NOW - 40, {VM: point(100, 1)})
    rings.add(NOW, {})
    assert rings.points(VM, "hour", NOW)[-2:] == [None, IDLE_POINT]


def test_the_size_is_limited_and_a_series_without_room_is_not_idle():
    rings = LoadRings()
    rings.add(NOW, {("lun", f"{number:x>255}"): point(100, 1) for number in range(SERIES_LIMIT)})
    rings.add(NOW, {VM: point(100, 1)})
    assert 2 * len(zlib.decompress(rings.content().partition(b"\n")[2])) < 5 * 2**20
    assert rings.may_lack(VM, "hour", NOW)
    assert {*rings.points(VM, "hour", NOW)} == {None}
    rings.add(NOW + 3600, {VM: point(100, 1)})
    assert rings.points(VM, "hour", NOW + 3600)[-1].io.read.iops == pytest.approx(100, rel=0.01)


@pytest.mark.parametrize("damage", [lambda content: content[:-5], lambda content: content[1:], lambda _: b""])
def test_a_damaged_file_is_rejected(damage):
    with pytest.raises(Malformed):
        LoadRings(damage(LoadRings().content()))


def test_a_slowdown_of_hours_does_not_become_usual():
    rings = LoadRings()
    for step in SCALES["day"].steps(NOW):
        time = step * SCALES["day"].interval
        rings.add(time, {VM: point(100, 50 if time > NOW - 8 * 3600 else 1)})
    assert usual_of(rings, VM, NOW).read_ms == pytest.approx(1, rel=0.01)


@pytest.mark.parametrize(
    ("good_minutes", "slow_minutes", "usual"),
    [(1, 5, (1, 100)), (2, 45, (1, 100)), (15, 200, (1, 100)), (90, 200, (1, 100)), (90, 300, (7, 2000))],
)
def test_a_slowdown_that_is_longer_than_the_past_becomes_usual_only_after_hours(good_minutes, slow_minutes, usual):
    rings, slow_since = LoadRings(), NOW - slow_minutes * 60
    for time in range(slow_since - good_minutes * 60, NOW, 20):
        rings.add(time, {VM: point(100, 1) if time < slow_since else point(2000, 7)})
    found = usual_of(rings, VM, NOW)
    assert (found.read_ms, found.iops) == pytest.approx(usual, rel=0.02)


def test_office_hours_are_usual_and_the_scans_of_the_night_are_not():
    rings, lun = LoadRings(), ("lun", "36")
    for step in SCALES["day"].steps(NOW):
        time = step * SCALES["day"].interval
        rings.add(time, {lun: point(300, 6) if time > NOW - 9 * 3600 else point(2, 0.4)})
    usual = usual_of(rings, lun, NOW)
    assert (usual.read_ms, usual.iops) == pytest.approx((6, 300), rel=0.01)


def history(of_nodes, silent):
    histories = {node: NodeLoadHistory(0, points, has_series=True) for node, points in of_nodes.items()}
    return merged("guest", histories, silent, present_on={"b"}, start=0, scale=Scale(20, 2))


def test_the_chart_of_a_guest_continues_after_a_migration():
    past = history({"a": (point(100, 1), IDLE_POINT), "b": (IDLE_POINT, point(200, 2))}, {})
    assert [(figures.read_iops, figures.read_ms) for figures in past.series] == [(100, 1), (200, 2)]
    assert past.nodes == ("a", "b")


def test_a_guest_on_a_silent_node_is_not_idle():
    past = history({"a": (point(100, 1), IDLE_POINT)}, {"b": "it does not respond"})
    assert [figures and figures.read_iops for figures in past.series] == [100, None]
