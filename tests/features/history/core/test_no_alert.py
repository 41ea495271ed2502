"""Why a problem had no alert."""

import pytest

from pathfleet.core.alerts.routes import Route
from pathfleet.features.history.core.no_alert import Alerting, routing_of


@pytest.mark.parametrize(
    ("routing", "reason"),
    [("nothing", "no-route"), ("errors", "only-errors"), ("all", "acknowledged"), (None, "acknowledged")],
)
def test_an_acknowledgment_does_not_hide_that_no_target_takes_the_alert(routing, reason):
    assert Alerting(120, routing, muted_since=105, is_acknowledged=True).obstacle("warning", 100) == reason


MAIL, PAGER = {"mail": Route("mailto:root")}, {"pager": Route("json://pager", only_errors=True)}


@pytest.mark.parametrize(
    ("routes", "routing"), [(None, None), ({}, "nothing"), (PAGER, "errors"), (PAGER | MAIL, "all")]
)
def test_the_widest_route_counts_and_unknown_routes_give_no_reason(routes, routing):
    assert routing_of(routes) == routing
