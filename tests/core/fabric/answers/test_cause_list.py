"""When a cause began, and whether its end is a repair."""

import pytest
from msgspec.structs import replace

from pathfleet.core.fabric.causes.successor import CLOSED, GIVEN_UP
from pathfleet.core.fabric.state import following
from pathfleet.core.fabric.state.inputs import SanInputs
from pathfleet.core.report.detail import MapDetail
from pathfleet.core.report.fabric import Impaired, Outage
from tests.core.fabric.reports import NOW, fc
from tests.core.fabric.small_cluster import INFO, PORT_A, PORT_B, by_name, column, followed, unplugged

SLOW = column(reported={"impaired": (Impaired(0, NOW, 10), Impaired(1, NOW, 10))})
WITHOUT_A = {"luns": {"lun": "uu"}, "pairs": fc()[2:]}


@pytest.mark.parametrize(
    ("before", "after", "ending"),
    [
        pytest.param(unplugged(), [column()], None, id="a port is repaired"),
        pytest.param(unplugged(), [unplugged(online=False)], CLOSED, id="its node falls silent"),
        pytest.param(unplugged(), [column(**WITHOUT_A)], GIVEN_UP, id="the port is removed"),
        pytest.param(unplugged(), [column(fabric=None)], CLOSED, id="its node reports no ports"),
        pytest.param(column(online=False), [column()], None, id="a node is back"),
        pytest.param(column(online=False), [column(online=None)], CLOSED, id="a node is hidden by the store"),
        pytest.param(column(online=False), [], GIVEN_UP, id="a node is removed"),
        pytest.param(SLOW, [column()], CLOSED, id="a slow port is idle"),
        pytest.param(SLOW, [column(reported={"even": (0, 1)})], None, id="a slow port is fast again"),
    ],
)
def test_only_a_proven_repair_counts(before, after, ending):
    fabric = followed(before, column("n2"))
    (cause,) = fabric.causes(NOW).causes
    fabric.follow(by_name(*after, column("n2")), NOW + 1)
    assert fabric.unresolved(cause.id) == ending
    assert fabric.unresolved("store") is None


@pytest.mark.parametrize(
    ("is_first", "since"),
    [
        (False, NOW + 1),
        (True, None),
    ],
)
def test_a_cause_has_a_start_only_if_that_was_seen(is_first, since):
    fabric = followed(column(), column("n2"))
    fabric.follow(by_name(unplugged(), column("n2")), NOW + 1, SanInputs(is_first=is_first))
    assert [cause.since for cause in fabric.causes(NOW + 1).causes] == [since]
    assert followed(unplugged()).causes(NOW).causes[0].since is None


@pytest.mark.parametrize(
    ("was_online", "since"),
    [
        (False, NOW + 1),
        (True, NOW + 3),
    ],
)
def test_a_failure_of_the_store_neither_starts_nor_ends_a_silence(was_online, since):
    fabric = followed(column())
    for second, online in enumerate([was_online, None, False], 1):
        fabric.follow(by_name(column(online=online)), NOW + second, SanInputs(is_store_lost=online is None))
    assert [cause.since for cause in fabric.causes(NOW + 3).causes] == [since]


def test_a_cause_settles_with_time_unless_reports_are_waiting():
    fabric = followed(column(), column("n2"))
    fabric.follow(by_name(unplugged(), column("n2")), NOW + 1)
    assert (fabric.appeared(PORT_A), fabric.appeared(PORT_B)) == (NOW + 1, None)
    assert fabric.causes(NOW + 600).causes[0].settled
    fabric.pin(NOW + 1)
    assert not fabric.causes(NOW + 600).causes[0].settled


@pytest.mark.parametrize(
    ("labels", "name"),
    [
        pytest.param({}, "mpatha", id="its alias"),
        pytest.param({"lun": "data"}, "data", id="its label"),
        pytest.param({"lun": "lun"}, None, id="labeled by its WWID"),
    ],
)
def test_texts_prefer_the_label_of_a_lun(labels, name):
    names = followed(column(), column("n2", details={"lun": MapDetail(name="mpatha")}), labels=labels).names
    assert names.name_of("lun") == name
    assert [names.has_map("n1", "lun"), names.has_map("n1", "x"), names.has_map("n9", "lun")] == [True, False, False]


def test_each_array_is_named_as_soon_as_a_node_reports_its_model():
    options = {
        "luns": {"gone": "--------", "lun1": "uuuu----", "lun2": "uu------", "other": "----uuuu"},
        "pairs": fc() + fc(array="second"),
    }
    fabric = followed(column(**options))
    fabric.follow(by_name(column(**options, info=replace(INFO, arrays={"lun1": "BIG", "other": "SMALL"}))), NOW)
    assert [fabric.array_name(wwid) for wwid in ("lun1", "other", "gone")] == ["BIG", "SMALL", None]


@pytest.mark.parametrize(
    ("flapping_nodes", "clock_offset", "is_outdated"),
    [
        pytest.param(("n1", "n2"), 60, True, id="two causes and a new offset"),
        pytest.param(("n1",), 60, False, id="one cause"),
        pytest.param(("n1", "n2"), 0, False, id="the same clocks"),
    ],
)
def test_flapping_parts_are_compared_again_when_a_clock_turns_out_to_differ(flapping_nodes, clock_offset, is_outdated):
    outages = tuple(Outage((0, 1), NOW - ago, NOW - ago + 5, unlinked=True) for ago in (900, 600, 300))
    flapping = [column(name, reported={"outages": outages}) for name in flapping_nodes]
    san = followed(*flapping, column("n3"), column("n4"), column("n5")).san_state
    columns = san.nodes.columns | by_name(column("n3", reported={"time": NOW + clock_offset}))
    assert following.is_outdated(following.with_columns(san, columns, NOW, SanInputs())) == is_outdated
