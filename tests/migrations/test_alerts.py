"""A record of alerts from any release loses no page and no end, and repeats none."""

import pytest

from pathfleet.cluster.alerts import record_file
from pathfleet.cluster.alerts.node_state import OwnState
from pathfleet.cluster.alerts.store_failure import StoreFailureAlert
from pathfleet.core.alerts import record
from pathfleet.core.alerts.record import Alert, Item, Message, Record, message_id
from pathfleet.core.alerts.routes import Route
from pathfleet.core.alerts.text.length import Outline
from pathfleet.migrations.alerts import migrated
from tests.core.alerts.made_up import made_up, replace
from tests.core.alerts.story import PORT, ROUTES, SWITCH, Story

NOW = Story().time
WITH_PAGER = {**ROUTES, "pager": Route("json://p", only_errors=True)}
ERROR = replace(PORT, severity="error", delay=0, nodes=("a",))
#: As 0.4 has announced `ERROR`.
SENT = Alert(ERROR.title, ERROR.kind, "error", NOW - 600, ("a",), "<id>", ("mail",))


def upgraded(alerts, routes=ROUTES):
    story = Story(routes)
    story.record = migrated(Record(alerts), NOW, pagers=["pager"])
    assert migrated(story.record, NOW, pagers=["pager"]) == story.record
    return story


def for_a_minute(story, *conditions, **more):
    return story.at(1, *conditions, **more) + story.at(60, *conditions, **more)


def test_a_current_record_stays_as_it_is():
    story = Story(WITH_PAGER)
    switch = replace(SWITCH, delay=0, title="x is slow", down="")
    for conditions in ([ERROR], [ERROR, switch], [replace(ERROR, muted=True), switch], [switch], [], []):
        story.at(60, *conditions, cluster="c")
        assert migrated(record.decode(record.encode(story.record)), story.time) == story.record


def test_a_mute_that_0_8_has_noted_twice_ends_once():
    story = upgraded({ERROR.id: replace(SENT, muted=NOW - 5, silenced=NOW - 5)})
    assert story.at(0, ERROR) == [ERROR.title]
    assert migrated(story.record, story.time).alerts[ERROR.id].muted is None


def test_a_stand_in_suppresses_no_page():
    story = upgraded({ERROR.id: replace(SENT, message=message_id("stand-in"), to=())})
    assert story.at(0, ERROR) == [ERROR.title]


@pytest.mark.parametrize("field", ["muted", "silenced"])
def test_an_alert_that_any_release_has_muted_is_sent_again_after_its_mute(field):
    assert upgraded({ERROR.id: replace(SENT, **{field: NOW - 5})}).at(0, ERROR) == [ERROR.title]


@pytest.mark.parametrize(
    ("kind", "field", "ahead", "is_kept"),
    [
        ("io-unclear", "absent_since", 3600, False),
        ("io-unclear", "absent_since", 300, True),
        ("host-port", "absent_since", 3600, True),
        ("host-port", "milder_since", 3600, False),
        ("host-port", "milder_since", 300, True),
    ],
)
def test_a_time_that_held_an_alert_open_beside_0_5_is_cleared(kind, field, ahead, is_kept):
    story = upgraded({"x": replace(SENT, kind=kind, **{field: NOW + ahead})})
    assert getattr(story.record.alerts["x"], field) == (NOW + ahead if is_kept else None)


@pytest.mark.parametrize(
    ("title", "claims"),
    [("Port 1 is down", ("Port 1", False)), ("Port 1 is slow", ("", True)), ("Failed", ("", False))],
)
def test_the_title_tells_what_is_down_or_slow(title, claims):
    alert = upgraded({"x": replace(SENT, title=title)}).record.alerts["x"]
    assert (alert.down, alert.is_slow) == claims


def test_an_open_alert_is_not_sent_again_and_is_resolved_after_its_repair():
    story = upgraded({ERROR.id: SENT})
    assert for_a_minute(story, ERROR) == []
    assert for_a_minute(story) == [f"Resolved: {ERROR.title}"]
    assert story.messages[0].text.startswith("Port 1 on a works again.")


def test_an_alert_whose_problem_has_another_id_now_is_not_resolved():
    story = upgraded({"daemon:a": replace(SENT, title="no multipathd", kind="daemon-not-running")})
    lasting = made_up("luns-without-map:w", "luns-without-map", "error", "no map", "", "", nodes=("a",))
    assert for_a_minute(story, lasting) == ["no map", "Closed: no multipathd"]
    assert "before an upgrade" in story.messages[-1].text


def item(name, key, severity="warning"):
    return Item(key, name, "host-port", severity, name, ("a",), ("1",), name)


def absorbing(*items):
    wider = Item("wider", SWITCH.id, "switch", "error", "switch", ("a", "b"))
    alert = Alert("switch", "switch", "error", 9, ("a", "b"), "<id>", ("pager", "mail"), down="")
    return {SWITCH.id: replace(alert, items=(wider, *items))}


def test_an_absorbed_warning_does_not_get_the_pager_of_the_wider_error():
    rows = upgraded(absorbing(item("one", "1"), item("two", "2", "error"))).record.alerts
    assert {name: row.to for name, row in rows.items() if row.part_of} == {"one": ("mail",), "two": ("pager", "mail")}


def test_an_id_with_two_keys_gets_both_ends_and_not_before_its_repair():
    story = upgraded(absorbing(item(PORT.id, "1"), item(PORT.id, "2")))
    port = replace(PORT, delay=0, nodes=("a",), luns=("1",), cause=PORT.id)
    assert for_a_minute(story, port)[0] == "Resolved: switch"
    for_a_minute(story, port)
    assert [entry.key for message in story.messages if message.event == "end" for entry in message.alerts] == ["wider"]
    for_a_minute(story)
    assert {entry.key for entry in story.messages[-1].alerts} == {"1", "2"}


def test_a_waiting_message_gets_its_topic_again():
    story = Story()
    story.at(0, ERROR, cluster="c")
    for_a_minute(story, cluster="c")
    stored = tuple(replace(message, topic="", is_resolved=False) for message in story.messages)
    assert [*migrated(Record(messages=stored), NOW).messages] == story.messages


@pytest.mark.parametrize(
    ("text", "outline"),
    [
        ("error: no path\n\nDetails:\n\ny5c  Down.\nCheck it.\n\nDown.\n", Outline(1, places={"key": 2})),
        ("This message is late. It was about: Down.\n\nDown.", Outline(places={"key": 1})),
        ("I/O failed at 10:00 UTC on a. Check VM 1.", Outline(checks=("Check VM 1.",))),
    ],
    ids=["details", "a late notice", "failed I/O"],
)
def test_a_waiting_message_gets_the_outline_of_its_text(text, outline):
    message = Message("1", "begin", "error", 0, "", text, (), alerts=(Item("key", "p", "port", "error", "Down"),))
    assert migrated(Record(messages=(message,)), NOW).messages[0].outline == outline


def test_each_reader_migrates_its_record(tmp_path):
    stored = Record({ERROR.id: SENT})
    (tmp_path / "outage.json").write_bytes(record.encode(stored))
    of_cluster = record_file.decode(record.encode(stored))
    of_node = OwnState(record=stored).restarted("boot").record
    of_store_failure = StoreFailureAlert("a", None, None, tmp_path).added_to(Record())
    assert of_cluster.alerts == of_node.alerts == of_store_failure.alerts == migrated(stored, NOW).alerts
