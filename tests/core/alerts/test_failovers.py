"""A shared part that is back before its alert gets a notice an hour later, at most one a day."""

import pytest

from pathfleet.core.alerts.routes import Route
from tests.core.alerts.made_up import replace
from tests.core.alerts.story import PORT, ROUTES, SWITCH, Story

HOUR, DAY = 3600, 86_400
NOTICE = "Notice: 1 short failover outside of maintenance"
PAGER = {"pager": Route("x://y", only_errors=True)}


def fail_briefly(story, part=SWITCH, **more):
    story.at(0, part)
    story.at(10, part)
    story.at(20, **more)


@pytest.mark.parametrize(
    ("part", "superseded_by", "is_noticed"),
    [
        pytest.param(SWITCH, None, True, id="a switch"),
        pytest.param(PORT, None, False, id="a port of one node"),
        pytest.param(replace(SWITCH, id=f"slow:{SWITCH.id}"), None, False, id="a switch that was only slow"),
        pytest.param(replace(SWITCH, delay=0), None, False, id="a switch that had an alert"),
        pytest.param(SWITCH, "fabric:A", False, id="a switch whose whole fabric then fails"),
    ],
)
def test_only_a_shared_part_that_is_back_without_an_alert_gets_a_notice(part, superseded_by, is_noticed):
    story = Story()
    fail_briefly(story, part, superseded_by=lambda _: superseded_by)
    assert [title for title in story.at(HOUR) if title.startswith("Notice")] == [NOTICE] * is_noticed


@pytest.mark.parametrize(
    ("seconds", "titles"),
    [
        pytest.param(HOUR - 1, [], id="just under an hour"),
        pytest.param(HOUR, [NOTICE], id="an hour"),
        pytest.param(-DAY, [NOTICE], id="the clock was set back"),
    ],
)
def test_the_notice_waits_an_hour_for_further_failovers(seconds, titles):
    story = Story()
    fail_briefly(story)
    assert story.at(seconds) == titles


def test_the_next_notice_comes_a_day_after_the_last():
    story = Story()
    fail_briefly(story)
    story.at(HOUR)
    fail_briefly(story)
    assert [story.at(DAY - 31), story.at(1), story.at(DAY)] == [[], [NOTICE], []]


def test_the_notice_names_each_part_with_its_duration():
    story = Story()
    fail_briefly(story)
    fail_briefly(story, replace(SWITCH, id="switch:B/2", title="Switch 2 serves no LUN", down=""))
    story.at(HOUR)
    (notice,) = story.messages
    assert "  Switch 1, for 30 s\n" in notice.text
    assert "  Switch 2 serves no LUN, for 30 s\n" in notice.text


def test_a_part_that_comes_and_goes_gets_its_alert_instead():
    story = Story()
    fail_briefly(story)
    assert story.at(HOUR, replace(SWITCH, id=f"unsteady:{SWITCH.id}", title="It flaps", delay=0)) == ["It flaps"]


@pytest.mark.parametrize(
    ("routes", "receivers"),
    [pytest.param(PAGER | ROUTES, [("mail",)], id="beside mail"), pytest.param(PAGER, [], id="alone")],
)
def test_a_route_for_errors_gets_no_notice(routes, receivers):
    story = Story(routes)
    fail_briefly(story)
    story.at(HOUR)
    assert [message.to for message in story.messages] == receivers
