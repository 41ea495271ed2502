"""Alerts whose evidence can disappear while the harm goes on."""

import pytest

from tests.core.alerts.made_up import made_up
from tests.core.alerts.story import Story


@pytest.mark.parametrize(
    ("kind", "doubt"),
    [("moved-while-open", "writes still go to the old place"), ("stale-device", "it may still be stale")],
)
def test_the_end_claims_no_repair(kind, doubt):
    story = Story()
    condition = made_up(f"node/a/{kind}", kind, "error", "the problem", "", "", nodes=("a", "b"), delay=45)
    story.at(0, condition)
    story.at(50, condition)
    story.at(300)
    story.at(61)
    assert story.messages[-1].title == "Closed: the problem"
    assert doubt in story.messages[-1].text
