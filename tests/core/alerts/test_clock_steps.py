"""No step of the clock loses a message, sends one early, or falsifies a duration."""

import pytest

from pathfleet.core.alerts import outbox
from tests.core.alerts.made_up import replace
from tests.core.alerts.story import SWITCH, Story

HOUR, YEAR = 3600, 365 * 86_400
ERROR = replace(SWITCH, severity="error", delay=0)
#: An agent that starts after the step has not seen it.
seen_or_not = pytest.mark.parametrize("is_seen", [True, False])


def events(story):
    return [message.event for message in story.messages]


@seen_or_not
@pytest.mark.parametrize("step", [-400, -HOUR])
def test_an_alert_ends_after_a_step_back_so_that_the_next_failure_is_sent(step, is_seen):
    story = Story()
    story.at(0, ERROR)
    story.at(70)
    story.at(step, has_clock_stepped=is_seen)
    story.at(60)
    story.at(240, ERROR)
    assert events(story) == ["begin", "end", "begin"]


@pytest.mark.parametrize(("step", "is_seen"), [(-HOUR, False), (-HOUR, True), (-100, True), (HOUR, True)])
def test_a_waiting_warning_gets_its_delay_once_more(step, is_seen):
    story = Story()
    switch = replace(SWITCH, since=story.time)
    story.at(0, switch)
    assert not story.at(step, switch, has_clock_stepped=is_seen)
    assert not story.at(50, switch, has_clock_stepped=is_seen)
    assert not story.at(69, switch)
    assert story.at(1, switch)


@pytest.mark.parametrize(("step", "is_seen"), [(-HOUR, False), (-30, True), (HOUR, True)])
def test_an_end_has_no_duration_that_spans_a_step(step, is_seen):
    story = Story()
    story.at(0, ERROR)
    story.at(60 + step, ERROR, has_clock_stepped=is_seen)
    story.at(30)
    story.at(60)
    story.at(10, ERROR)
    story.at(90)
    story.at(60)
    assert [", after " in message.text for message in story.messages if message.event == "end"] == [False, True]


def test_clocks_that_differ_a_little_do_not_correct_each_other():
    story = Story()
    story.at(0, ERROR)
    written = story.record
    story.at(-45, ERROR)
    assert story.record == written


@pytest.mark.parametrize("step", [-1200, YEAR])
def test_a_refused_page_is_tried_again_at_once_and_is_not_given_up(step):
    story = Story()
    story.at(0, ERROR)
    story.record = outbox.refused(story.record, "mail", "503", story.time)
    story.at(step, ERROR, has_clock_stepped=True)
    assert outbox.due(story.record, story.time)
    assert outbox.refused(story.record, "mail", "503", story.time).messages
