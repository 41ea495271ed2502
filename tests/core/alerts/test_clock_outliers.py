"""Which nodes leave the alerts to others because of their clocks."""

import pytest
from msgspec.structs import replace

from pathfleet.core.alerts.senders import is_outlier
from pathfleet.core.matrix.column import Column, Published
from pathfleet.core.report.fabric import FabricReport

NOW = 100_000


@pytest.mark.parametrize(
    ("clocks", "dead", "outliers"),
    [
        ({"a": 0, "b": 45, "c": -45}, "", ""),
        ({"a": 300, "b": 0, "c": 0}, "", "a"),
        ({"a": 3600, "b": 300, "c": 0, "d": 0}, "", "ab"),
        ({"a": 0, "b": 300}, "", "b"),
        ({"a": 0, "b": 0, "c": 300}, "ab", ""),
    ],
)
@pytest.mark.parametrize("lag", [0, 200])
def test_the_largest_group_of_running_agents_goes_on(clocks, dead, outliers, lag):
    times = {node: NOW + ahead - lag - 600 * (node in dead) for node, ahead in clocks.items()}
    columns = [Column(node, True, Published(fabric=FabricReport(time))) for node, time in times.items()]
    for own in clocks.keys() - set(dead):
        offsets = {node: ahead - clocks[own] - lag for node, ahead in clocks.items()}
        assert is_outlier(own, columns, offsets, NOW + clocks[own]) == (own in outliers)


def peer(name, ahead, age=0):
    return Column(name, True, Published(fabric=FabricReport(NOW + ahead - age)))


@pytest.mark.parametrize(
    ("offsets", "steps_back"),
    [
        pytest.param({}, False, id="no clock is known"),
        pytest.param({"a": 120}, False, id="two minutes"),
        pytest.param({"a": 121}, True, id="a second more"),
        pytest.param({"a": 900, "b": 120}, False, id="two minutes from another node, which makes a majority"),
        pytest.param({"a": 900, "b": 121}, True, id="a second more, which makes a tie"),
    ],
)
def test_a_clock_may_be_two_minutes_from_the_others(offsets, steps_back):
    peers = [peer(name, ahead) for name, ahead in offsets.items()]
    assert is_outlier("own", peers, offsets, NOW) == steps_back


@pytest.mark.parametrize(
    ("first", "steps_back"),
    [
        pytest.param(peer("a", 300, age=180), True, id="its report is three minutes old"),
        pytest.param(peer("a", 300, age=181), False, id="its report is stale"),
        pytest.param(Column("a", True), False, id="it has no report"),
        pytest.param(replace(peer("a", 300), online=False), False, id="it is offline"),
        pytest.param(replace(peer("a", 300), has_stopped=True), False, id="its agent has stopped"),
    ],
)
def test_alerts_are_left_only_to_a_node_whose_agent_runs(first, steps_back):
    assert is_outlier("own", [first], {"a": 300}, NOW) == steps_back
