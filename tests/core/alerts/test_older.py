"""Messages come from values, and what older releases stored means the same."""

import pytest
from msgspec.structs import replace

from pathfleet.core._alerts.conditions import Condition
from pathfleet.core._alerts.decision import OVER_SECONDS
from pathfleet.core._alerts.overview import Overview
from pathfleet.core._alerts.record import Item, Message, Record
from pathfleet.core._alerts.routes import Route
from pathfleet.core._alerts.text.length import Outline
from pathfleet.core._alerts.until_0_6 import mixed
from pathfleet.core._alerts.until_0_6.former import Former
from pathfleet.core._config import configuration
from pathfleet.core._doctor.findings import Examined
from pathfleet.core._doctor.mutes import Mute
from pathfleet.core._doctor.rules import BY_CODE
from pathfleet.core._fabric.san import Fabric
from pathfleet.core.alerts import older  # only its released name has the functions that moved
from tests.core.alerts.story import PORT, ROUTES, SWITCH, Story

ERROR = replace(PORT, severity="error", delay=0, cause=PORT.id, down="", lost="", action="check it")


@pytest.mark.parametrize("title", ["x is down", "x is slow"])
def test_words_in_a_name_decide_nothing(title):
    story = Story()
    assert story.at(0, replace(ERROR, title=title, effect="VM no path waits.")) == [title]
    story.at(1)
    assert story.at(OVER_SECONDS, is_unmeasured=lambda _: True) == [f"Resolved: {title}"]
    assert story.messages[-1].text.startswith("This is over")


def test_the_values_that_an_older_release_drops_are_derived_again():
    story = Story()
    story.at(0, ERROR, replace(SWITCH, delay=0, down=""), cluster="c")
    story.at(1)
    story.at(OVER_SECONDS, cluster="c")
    assert len(story.messages) == 2
    for message in story.messages:
        rewritten = replace(message, topic="", is_resolved=False, outline=None)
        assert older.with_topic(rewritten) == replace(message, outline=None)
        assert older.outline(message.text) == (message.outline.summary, ())
    assert older.places(rewritten) == message.outline.places


def test_the_paragraphs_of_a_page_of_an_older_release_are_found_by_their_titles():
    items = tuple(Item(name, name, "host-port", "error", f"{name} is down") for name in "ab")
    text = "error: no path\n\nDetails:\n\ny5c  a is down.\nCheck it.\n\nm6p  b is down.\nCheck it.\n"
    assert older.places(Message("id", "begin", "error", 1, "title", text, (), alerts=items)) == {"a": 2, "b": 3}


def test_an_error_that_eased_while_it_was_muted_ends_on_a_pager():
    story, warning = (
        Story({**ROUTES, "pager": Route("json://p", only_errors=True)}),
        replace(ERROR, severity="warning"),
    )
    story.at(0, ERROR)
    story.at(1, replace(warning, muted=True))
    story.at(600, warning)
    story.at(660, warning)
    assert [(message.event, message.to) for message in story.messages[1:]] == [
        ("end", ("pager",)),
        ("begin", ("mail",)),
    ]


def test_lost_controllers_of_all_transports_are_one_alert_and_one_acceptance_of_0_4():
    code = "nvme-controller-gone"
    on_fc = Condition(f"{code}:cluster-fc", code, "warning", "", "", "", nodes=("a", "b"))
    found = on_fc, replace(on_fc, id=f"{code}:c", nodes=("c",))
    (one,) = mixed.agreed(found, [Former((0, 4), found, Examined(0), Fabric())], (0, 4), Record()).conditions
    assert (one.id, one.nodes) == (f"{code}:cluster", ("a", "b", "c"))
    assert Mute(code, 9, "", "cluster", accepted="warning").is_about("cluster-fc")


def test_a_mute_of_0_3_for_queueing_in_the_cluster_covers_the_luns():
    mute = Mute("queues-for-ever", 9, "", "cluster")
    queue = configuration.parse("wwid: 36001405aaaaaaaaaaaaaaaaaaaaaaaaa\n\tno-path-retry queue\n")
    (match,) = BY_CODE[mute.code].matches(Examined(0, configuration=queue, mutes=(mute,)))
    assert (match.kind, match.mute) == ("lun", mute)


@pytest.mark.parametrize(
    ("title", "claims"),
    [("Port 1 is down", ("Port 1", False)), ("Port 1 is slow", ("", True)), ("Failed", ("", False))],
)
def test_the_title_of_an_older_alert_tells_what_is_down_or_slow(title, claims):
    told = older.with_claims(replace(PORT, title=title))
    assert (told.down, told.is_slow) == claims


@pytest.mark.parametrize(
    ("other", "harm"),
    [
        pytest.param({}, "2 LUNs have no path. ", id="from its effect"),
        pytest.param({"lost": "LUN w has no path"}, "LUN w has no path. ", id="from its value"),
        pytest.param({"effect": "I/O stands still."}, "", id="paths are left"),
        pytest.param({"severity": "warning"}, "", id="a warning"),
        pytest.param({"cause": None}, "", id="no cause"),
    ],
)
def test_the_subject_for_an_older_program_begins_with_the_luns_that_a_cause_cuts_off(other, harm):
    outage = replace(ERROR, effect="2 LUNs have no path: I/O fails.", lost=None)
    assert older.subjects([replace(outage, **other)]) == {ERROR.id: harm + ERROR.title}


@pytest.mark.parametrize(
    ("text", "outline", "places"),
    [
        pytest.param("harm\n\ny5c  Down.\nmore\n\nDown.", None, {"key": 1}, id="the first with its title"),
        pytest.param("This message is late. It was about: Down.\n\nDown.", None, {"key": 1}, id="not a late notice"),
        pytest.param("Down.", Outline(), {}, id="an outline counts more"),
    ],
)
def test_the_paragraph_of_an_incident_is_found_in_an_older_message(text, outline, places):
    items = (Item("key", "p", "port", "error", "Down"),)
    assert older.places(Message("1", "begin", "error", 0, "", text, (), alerts=items, outline=outline)) == places


@pytest.mark.parametrize(
    ("trouble", "unread", "is_unread"),
    [
        pytest.param("cannot read the routes: denied", None, True, id="an older agent cannot read them"),
        pytest.param("no quorum", None, False, id="an older agent has other trouble"),
        pytest.param(None, None, False, id="an older agent has no trouble"),
        pytest.param("no quorum", True, True, id="the agent says it"),
    ],
)
def test_unknown_routes_are_recognized_in_the_reply_of_any_release(trouble, unread, is_unread):
    assert older.is_unread(Overview((), (), trouble, unread=unread)) is is_unread
