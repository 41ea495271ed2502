"""An alert that a wider one includes keeps its row, its key and its end."""

from random import Random

import pytest

from pathfleet.core.alerts import record, rows
from pathfleet.core.alerts.impact import Impact
from pathfleet.core.alerts.overview import overview
from pathfleet.core.alerts.routes import Route
from pathfleet.core.report.examination import mark
from tests.core.alerts.made_up import made_up, replace
from tests.core.alerts.story import ROUTES, Story

WITH_PAGER = {"pager": Route("x://y", only_errors=True), **ROUTES}


def warning(name, nodes="a"):
    return made_up(name, name.partition(":")[0], "warning", name, "", "", nodes=(*nodes,), luns=("1",), cause=name)


def outage(name, users=("vm",), nodes="a"):
    marks = frozenset(map(mark, users))
    impact = Impact(
        frozenset(map(mark, nodes)), marks, marks, lost=dict.fromkeys(nodes, frozenset(warning(name).luns))
    )
    return replace(warning(name, nodes), severity="error", impact=impact)


PORT, SWITCH = warning("host-port:a/1"), warning("switch:A/1", "ab")
LOST_PORT, LOST_SWITCH = outage(PORT.id), outage(SWITCH.id, ["vm", "db"], "ab")
HIDES = {PORT.id: SWITCH.id}.get


def hidden(narrower=PORT, wider=SWITCH, routes=WITH_PAGER):
    """Return a story in which a port was announced long ago, and then the switch that hides it."""
    story = Story(routes)
    story.at(0, narrower)
    story.at(600, wider, superseded_by=HIDES)
    return story


def for_a_minute(story, *conditions, **more):
    return story.at(1, *conditions, **more) + story.at(60, *conditions, **more)


def told(story, route, after=2):
    """Return the later messages to a route, each as its event and alerts."""
    messages = (message for message in story.messages[after:] if route in message.to)
    return [(message.event, *(f"{item.severity} {item.id}" for item in message.alerts)) for message in messages]


def open_keys(messages):
    last = {item.key: message.event for message in messages for item in message.alerts}
    return {key for key, event in last.items() if event != "end"}


def test_a_hidden_row_keeps_its_start_and_routes():
    story = hidden(wider=LOST_SWITCH)
    port = story.record.alerts[PORT.id]
    assert (port.part_of, port.since, port.to) == (SWITCH.id, story.time - 600, ("mail",))
    assert [len(row.items) for row in story.record.alerts.values()] == [1, 1]


def test_a_hidden_row_is_neither_listed_nor_reminded_of():
    story = hidden(routes={"mail": Route("x://y", remind_hours=1)})
    assert story.at(3600, SWITCH, superseded_by=HIDES) == [f"Still open: {SWITCH.id}"]
    assert [alert.id for alert in overview([SWITCH], story.record, {}).alerts] == [SWITCH.id]
    assert [*rows.visible(story.record.alerts, (SWITCH,))] == [SWITCH.id]
    assert len(rows.visible(story.record.alerts, (SWITCH, PORT))) == 2


@pytest.mark.parametrize(
    ("before", "back", "is_news"),
    [
        pytest.param(PORT, PORT, False, id="the same warning"),
        pytest.param(LOST_PORT, LOST_PORT, False, id="the same outage"),
        pytest.param(PORT, LOST_PORT, True, id="it is worse"),
        pytest.param(LOST_PORT, outage(PORT.id, ["vm", "web"]), True, id="it has further users"),
    ],
)
def test_a_hidden_problem_that_shows_again_is_news_only_if_it_is_worse(before, back, is_news):
    wider = LOST_SWITCH if before.impact else SWITCH
    story = hidden(before, wider)
    assert bool(for_a_minute(story, wider, back)) == is_news


def test_a_row_that_ends_with_the_wider_one_only_adds_its_key():
    story = hidden()
    assert for_a_minute(story) == [f"Resolved: {SWITCH.id}"]
    assert (open_keys(story.messages), story.record.alerts) == (set(), {})


def test_a_row_that_outlasts_the_wider_one_is_sent_again_once():
    story = hidden()
    assert for_a_minute(story, PORT) == [f"Resolved: {SWITCH.id}", PORT.id]
    assert story.at(600, PORT) == []
    assert story.messages[-1].key == story.messages[0].key


def test_a_muted_row_outlasts_the_wider_one_silently_and_keeps_its_start():
    story = hidden()
    assert for_a_minute(story, replace(PORT, muted=True)) == [f"Resolved: {SWITCH.id}"]
    assert story.at(600, replace(PORT, muted=True)) == []
    assert for_a_minute(story) == [f"Resolved: {PORT.id}"]
    assert "after 21 min" in story.messages[-1].text


def test_an_end_before_that_of_the_wider_row_needs_a_full_minute_of_evidence():
    story = hidden()
    story.at(1, SWITCH)
    assert story.at(60, SWITCH, unknown=frozenset("a")) == []
    assert [story.at(1, SWITCH), story.at(59, SWITCH), story.at(1, SWITCH)] == [[], [], [f"Resolved: {PORT.id}"]]


def test_a_row_follows_its_successor_to_another_wider_row():
    story, fabric = hidden(), warning("fabric:A", "abc")
    story.at(5, fabric, superseded_by=lambda _: fabric.id)
    assert {name: row.part_of for name, row in story.record.alerts.items()} == {
        fabric.id: None,
        SWITCH.id: fabric.id,
        PORT.id: fabric.id,
    }
    assert for_a_minute(story) == [f"Resolved: {fabric.id}"]
    assert open_keys(story.messages) == set()


def test_a_hidden_error_is_downgraded_in_the_messages_of_the_wider_one():
    story = hidden(LOST_PORT, LOST_SWITCH)
    for_a_minute(story, SWITCH, superseded_by=HIDES)
    assert told(story, "pager") == [("end", f"error {SWITCH.id}", f"error {PORT.id}")]
    assert told(story, "mail") == [("begin", f"warning {SWITCH.id}", f"warning {PORT.id}")]
    assert for_a_minute(story) == [f"Resolved: {SWITCH.id}"]
    assert open_keys(story.messages) == set()


def test_a_hidden_error_does_not_end_while_its_luns_have_no_path():
    story = hidden(LOST_PORT, LOST_SWITCH)
    assert for_a_minute(story, LOST_SWITCH) == []


@pytest.mark.parametrize("on_a", [{}, {"a": frozenset(["another LUN"])}], ids=["all its LUNs", "that LUN"])
def test_a_hidden_error_ends_once_the_wider_one_leaves_its_node_a_path(on_a):
    story = hidden(LOST_PORT, LOST_SWITCH)
    on_b = outage(SWITCH.id, ["db"], "b").impact
    for_a_minute(story, replace(LOST_SWITCH, impact=replace(on_b, lost=on_b.lost | on_a)))
    assert told(story, "pager") == [("end", f"error {PORT.id}")]


def test_a_hidden_error_covers_no_further_outage_while_the_wider_one_is_muted():
    story, muted = hidden(LOST_PORT, LOST_SWITCH), replace(LOST_SWITCH, muted=True)
    story.at(5, muted, superseded_by=HIDES)
    assert story.at(5, muted, replace(outage("lun:1"), settled=False), superseded_by=HIDES) == ["lun:1"]


def test_flapping_does_not_end_if_its_part_goes_down_just_before_that():
    flapping = replace(warning(f"unsteady:{PORT.id}"), kind="unsteady")
    story = Story()
    story.at(0, flapping)
    story.at(600)
    story.at(60, LOST_PORT, superseded_by=lambda _: PORT.id)
    assert told(story, "mail", after=1) == [("begin", f"error {PORT.id}")]


def test_the_end_of_a_better_cause_does_not_close_the_outage_that_it_leaves():
    story = Story()
    story.at(0, LOST_PORT)
    story.at(30, outage(SWITCH.id), superseded_by=HIDES)
    story.at(100)
    story.at(60, LOST_PORT)
    assert [message.event for message in story.messages[-2:]] == ["begin", "end"]
    assert open_keys(story.messages) == {story.messages[-2].key}


def test_two_rows_never_hide_each_other():
    story = hidden()
    story.at(5, PORT, superseded_by={SWITCH.id: PORT.id}.get)
    story.at(5, unknown=frozenset("ab"))
    assert [*rows.visible(story.record.alerts, ())] == [PORT.id]


@pytest.mark.parametrize("lag", [0, 30, 59])
def test_the_two_causes_of_an_outage_share_one_end(lag):
    story = Story(WITH_PAGER)
    story.at(0, LOST_PORT, LOST_SWITCH)
    story.at(30, SWITCH)
    story.at(lag)
    story.at(60 - lag)
    story.at(600)
    assert [(message.event, len(message.alerts)) for message in story.messages] == [("begin", 2), ("end", 2)]


def test_a_pager_gets_one_end_although_one_cause_of_the_outage_goes_on():
    story = Story(WITH_PAGER)
    story.at(0, LOST_PORT, LOST_SWITCH)
    for_a_minute(story, SWITCH)
    (end,) = told(story, "pager", after=1)
    assert sorted(end) == ["end", f"error {PORT.id}", f"error {SWITCH.id}"]


def drawn_view(random, causes):
    """Return some of these outages, and the successors of the others."""
    seen = random.sample(causes, random.randint(1, 3))
    successors = {cause.id: random.choice([None, cause.id, random.choice(seen).id]) for cause in causes}
    return seen, successors.get


@pytest.mark.parametrize("seed", range(200))
def test_pages_stop_although_two_senders_with_different_views_take_turns(seed):
    random, story = Random(seed), Story(WITH_PAGER)
    causes = [outage(f"lun:{number}", random.sample(["vm", "db", "web"], random.randint(1, 3))) for number in range(5)]
    views = drawn_view(random, causes), drawn_view(random, causes)

    def take_turns(steps):
        turns = (view for _ in range(steps) for view in views for _ in range(random.randint(1, 2)))
        return [title for seen, successor in turns for title in story.at(5, *seen, superseded_by=successor)]

    take_turns(15)
    assert take_turns(15) == []
    for_a_minute(story)
    assert open_keys(story.messages) == set()


def test_a_thousand_ports_under_one_switch_fit_the_record_and_all_end():
    story, nodes = Story(), [f"a-node-with-a-long-name-{number}" for number in range(999)]
    ports = [replace(PORT, id=f"host-port:{node}/0x21000024ff000001", nodes=(node,)) for node in nodes]
    story.at(0, *ports)
    story.record = replace(story.record, messages=())
    story.at(5, replace(SWITCH, nodes=tuple(nodes)), superseded_by=lambda _: SWITCH.id)
    stored = record.encode(story.record)
    assert len(stored) <= 400 * 1024
    story.record = record.decode(stored)
    assert (len(story.record.messages), sum(bool(row.part_of) for row in story.record.alerts.values())) == (1, 999)
    assert for_a_minute(story) == [f"Resolved: {SWITCH.id}"]
    assert open_keys(story.messages) == set()
