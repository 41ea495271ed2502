from __future__ import annotations

import pytest

from pathfleet.core.matrix.clock import wrong_clock
from pathfleet.core.matrix.column import Column, Published, WrongClock
from pathfleet.core.report.node import PublishedNodeInfo, Versions
from pathfleet.core.report.report import Report
from tests.core.matrix.columns import NOW, node

AHEAD, BEHIND = WrongClock("n0", is_ahead=True), WrongClock("n0", is_ahead=False)


def nodes(*ages):
    return [node(f"n{place}", {}, age=age) for place, age in enumerate(ages)]


@pytest.mark.parametrize(
    ("columns", "found"),
    [
        pytest.param(nodes(0, 180, 180), None, id="others are just current"),
        pytest.param(nodes(0, 181, 181), AHEAD, id="others are just stale"),
        pytest.param(nodes(0, -181, -181), BEHIND, id="others are in the future"),
        pytest.param(nodes(180, 600, 600), AHEAD, id="own report is just current"),
        pytest.param(nodes(181, 600, 600), None, id="own report is just stale"),
        pytest.param(nodes(0, 600, 690), AHEAD, id="others just agree"),
        pytest.param(nodes(0, 600, 691), None, id="others just disagree"),
        pytest.param(nodes(0, 0, -600, -600), None, id="half is no majority"),
        pytest.param([*nodes(0, 600), node("off", {}, age=600, online=False)], None, id="offline nodes have no vote"),
        pytest.param([*nodes(0, 600, 600), node("new")], AHEAD, id="nodes without a report have no vote"),
        pytest.param(nodes(0, 600, 600)[1:], None, id="no own report"),
    ],
)
def test_a_clock_is_wrong_only_against_a_majority_that_agrees(columns, found):
    assert wrong_clock("n0", columns, NOW) == found


def test_old_reports_of_nodes_whose_multipathd_hangs_are_no_wrong_clock():
    hanging = Published(Report({}, NOW - 600), info=PublishedNodeInfo("not-responding", 0, Versions(), time=NOW))
    assert wrong_clock("n0", [*nodes(0), Column("n1", True, hanging), Column("n2", True, hanging)], NOW) is None


def test_the_warning_has_the_direction():
    assert "n0 is ahead" in AHEAD.says
    assert "n0 is behind" in BEHIND.says
