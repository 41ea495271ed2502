"""While 1,000 alerts are open, further problems share one. 50 more outages have room."""

import pytest

from pathfleet.core.alerts.impact import Impact
from pathfleet.core.alerts.overflow import fitted
from tests.core.alerts.made_up import replace
from tests.core.alerts.story import SWITCH

WARNING = replace(SWITCH, id="warning")
ERROR = replace(SWITCH, id="error", severity="error")
OUTAGE = replace(ERROR, id="outage", impact=Impact(frozenset(["place"])))
WARNINGS, ERRORS = "too-many:switch:warning", "too-many:switch:error"


def open_alerts(count):
    return {f"open:{number}" for number in range(count)}


@pytest.mark.parametrize(
    ("count", "ids"),
    [
        pytest.param(997, {"warning", "error", "outage"}, id="room for all"),
        pytest.param(998, {WARNINGS, "error", "outage"}, id="room for two"),
        pytest.param(999, {WARNINGS, ERRORS, "outage"}, id="room for one"),
        pytest.param(1000, {WARNINGS, ERRORS, "outage"}, id="only the reserve"),
        pytest.param(1049, {WARNINGS, ERRORS, "outage"}, id="the last of the reserve"),
        pytest.param(1050, {WARNINGS, ERRORS}, id="no room"),
    ],
)
def test_outages_get_room_first_and_then_other_errors(count, ids):
    assert {found.id for found in fitted([WARNING, ERROR, OUTAGE], open_alerts(count))} == ids


@pytest.mark.parametrize(
    "condition",
    [
        pytest.param(replace(WARNING, id="open:0"), id="already open"),
        pytest.param(replace(WARNING, settled=False), id="not settled"),
        pytest.param(replace(WARNING, muted=True), id="muted"),
    ],
)
def test_a_problem_that_opens_no_alert_needs_no_room(condition):
    assert fitted([condition], open_alerts(1000)) == (condition,)


@pytest.mark.parametrize(
    ("count", "rest"), [pytest.param(20, [], id="twenty"), pytest.param(23, ["And 3 more."], id="more")]
)
def test_a_shared_alert_lists_twenty_problems(count, rest):
    (shared,) = fitted([replace(WARNING, id=str(number)) for number in range(count)], open_alerts(1000))
    assert shared.effect.splitlines() == ["Switch 1 is down."] * 20 + rest


@pytest.mark.parametrize(
    ("is_overdue", "delay"),
    [pytest.param(False, 60, id="the shortest delay"), pytest.param(True, 0, id="an overdue outage")],
)
def test_a_shared_alert_is_due_with_its_most_urgent_problem(is_overdue, delay):
    errors = [replace(ERROR, delay=60), replace(OUTAGE, since=500, is_overdue=is_overdue)]
    (shared,) = fitted(errors, open_alerts(1050))
    assert (shared.since, shared.delay) == (500, delay)
