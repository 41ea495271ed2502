"""Why a problem had no alert."""

import pytest

from pathfleet.core.history.no_alert import Alerting


@pytest.mark.parametrize(
    ("routing", "reason"),
    [("nothing", "no-route"), ("errors", "only-errors"), ("all", "acknowledged"), (None, "acknowledged")],
)
def test_an_acknowledgment_does_not_hide_that_no_target_takes_the_alert(routing, reason):
    assert Alerting(120, routing, muted_since=105, is_acknowledged=True).obstacle("warning", 100) == reason
