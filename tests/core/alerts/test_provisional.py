"""Which better cause continues the incident of an outage, and which one is a further failure."""

import pytest

from pathfleet.core.alerts.impact import Impact
from pathfleet.core.alerts.news import explained_by, outdated_errors, unused_key
from pathfleet.core.alerts.record import Alert, Item
from pathfleet.core.alerts.routes import Route
from pathfleet.core.report.examination import mark, marks
from tests.core.alerts.made_up import replace
from tests.core.alerts.story import PORT, ROUTES, SWITCH, Story

SETTLED = Alert("", "switch", "error", 1000, ("a",), "sent", impact=marks(["a", "vm"]))
PROVISIONAL = replace(SETTLED, provisional=1020)


def outage(name, users=("vm",), places=("a",), overdue=(), **more):
    impact = Impact(*(frozenset(map(mark, names)) for names in (places, users, overdue)))
    error = replace(SWITCH, id=name, title=name, cause=name, severity="error", delay=0, nodes=("a",), impact=impact)
    return replace(error, **more)


BETTER = outage("better")
GUESS = outage("first", overdue=["vm"], settled=False)


@pytest.mark.parametrize(
    ("alert", "now", "may_change"),
    [
        pytest.param(SETTLED, 1060, True, id="settled and a minute old"),
        pytest.param(SETTLED, 1061, False, id="settled and older"),
        pytest.param(PROVISIONAL, 1140, True, id="provisional for two minutes"),
        pytest.param(PROVISIONAL, 1141, False, id="provisional for longer"),
        pytest.param(replace(SETTLED, impact=""), 1030, False, id="no outage"),
        pytest.param(replace(SETTLED, severity="warning"), 1030, False, id="a warning"),
        pytest.param(replace(SETTLED, muted=1010), 1030, False, id="muted"),
    ],
)
def test_only_a_recent_outage_can_get_a_better_cause(alert, now, may_change):
    assert ("first" in outdated_errors({"first": alert}, {}, now)) == may_change


def test_a_cause_that_is_still_found_is_not_replaced():
    assert outdated_errors({"first": PROVISIONAL}, {"first": GUESS}, 1030) == {}


@pytest.mark.parametrize(
    ("condition", "alert", "is_covered", "explained"),
    [
        pytest.param(BETTER, SETTLED, True, ["first"], id="the same outage"),
        pytest.param(outage("x", ["vm", "db"]), PROVISIONAL, False, ["first"], id="more than a provisional one"),
        pytest.param(outage("x", ["vm", "db"]), SETTLED, False, [], id="more than a settled one"),
        pytest.param(outage("x", []), PROVISIONAL, True, [], id="only a part of it"),
        pytest.param(outage("x", cause=None), PROVISIONAL, True, [], id="no cause"),
        pytest.param(outage("x", impact=None), PROVISIONAL, False, [], id="no outage"),
    ],
)
def test_a_better_cause_explains_the_whole_outage(condition, alert, is_covered, explained):
    assert explained_by(condition, {"first": alert}, is_covered=is_covered) == explained


@pytest.mark.parametrize(
    ("holder", "is_kept"),
    [
        pytest.param("first", True, id="the same problem has it"),
        pytest.param("better", False, id="a better cause has it"),
    ],
)
def test_a_new_alert_keeps_its_usual_key_unless_another_has_it(holder, is_kept):
    item = Item("12345678", "first", "switch", "error", "")
    assert (unused_key(item, {"better": replace(SETTLED, items=(replace(item, id=holder),))}) == item.key) == is_kept


@pytest.mark.parametrize(
    ("conditions", "titles"),
    [
        pytest.param([PORT, BETTER], ["Update: better"], id="listed after a warning"),
        pytest.param([outage("other", ["db"]), BETTER], ["Update: better", "other"], id="listed after another outage"),
        pytest.param([outage("better", places=["a", "W"])], ["Update: better"], id="with a further LUN"),
        pytest.param([outage("better", places=["a", "W"], overdue=["W"])], ["better"], id="with an overdue LUN"),
        pytest.param([outage("better", ["vm", "db"])], ["better"], id="with a further user"),
        pytest.param(
            [outage("wider", ["vm", "db"]), BETTER],
            ["Update: better", "wider"],
            id="listed after one with a further user",
        ),
        pytest.param([outage("better", settled=False)], [], id="not settled"),
    ],
)
def test_a_better_cause_is_an_update_unless_it_has_further_harm(conditions, titles):
    story = Story()
    story.at(0, GUESS)
    assert story.at(5, *conditions) == titles


@pytest.mark.parametrize(
    ("first", "title"),
    [
        pytest.param(GUESS, "Update: better", id="its cause had not settled"),
        pytest.param(
            outage("first", overdue=["vm"], cause=None), "Update: better", id="it was overdue without a cause"
        ),
        pytest.param(outage("first", overdue=["vm"]), "better", id="it was overdue with a settled cause"),
        pytest.param(outage("first", cause=None), "better", id="it was in time without a cause"),
    ],
)
def test_in_its_second_minute_only_an_undiagnosed_outage_is_updated(first, title):
    story = Story()
    story.at(0, first)
    assert story.at(90, BETTER) == [title]


def test_a_cause_that_has_its_own_incident_takes_no_other_one_over():
    story = Story()
    story.at(0, GUESS, BETTER)
    assert [story.at(5, BETTER), story.at(60, BETTER)] == [[], ["Resolved: first"]]


def test_one_cause_of_two_incidents_closes_both_on_the_pager():
    story = Story({"pager": Route("x://y", only_errors=True), **ROUTES})
    story.at(0, GUESS, outage("second", ["db"]))
    story.at(5, outage("better", ["vm", "db"]))
    story.at(5)
    story.at(60)
    begin, end = ([item.key for item in message.alerts] for message in story.messages if "pager" in message.to)
    assert (len(begin), end) == (2, begin)


def test_the_pager_keeps_an_incident_while_the_second_cause_of_an_unused_lun_lasts():
    story = Story({"pager": Route("x://y", only_errors=True), **ROUTES})
    first, port, path = (outage(name, users=[]) for name in ("first", "port", "path"))
    story.at(0, first)
    story.at(5, port, path)
    story.at(5, path)
    story.at(60, outage("path", users=[], overdue=["a"]))
    paged = (message for message in story.messages if "pager" in message.to)
    last = {item.key: (message.event, item.id) for message in paged for item in message.alerts}
    assert [*last.values()] == [("end", "port"), ("begin", "path")]


def test_an_incident_that_a_better_cause_took_over_ends_although_a_wider_failure_came_between():
    story = Story()
    story.at(0, GUESS)
    story.at(5, BETTER)
    story.at(300, outage("wider", ["vm", "db"]), superseded_by={"better": "wider"}.get)
    story.at(300, BETTER)
    story.at(60, BETTER)

    def open_incidents():
        last = {item.key: (message.event, item.id) for message in story.messages for item in message.alerts}
        return {name for event, name in last.values() if event != "end"}

    assert open_incidents() == {"better"}
    story.at(5)
    story.at(60)
    assert open_incidents() == set()


def test_a_replaced_cause_that_returns_as_the_better_one_leaves_no_incident_open():
    story = Story()
    story.at(0, BETTER)
    story.at(300, outage("wider", ["db"]), superseded_by={"better": "wider"}.get)
    story.at(300, GUESS)
    story.at(5, BETTER)
    story.at(60, BETTER)
    story.at(5)
    story.at(60)

    last = {item.key: message.event for message in story.messages for item in message.alerts}
    assert set(last.values()) == {"end"}
