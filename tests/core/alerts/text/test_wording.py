"""What the messages about alerts say."""

from functools import partial

import pytest

from pathfleet.core.alerts.conditions import harm_of
from pathfleet.core.alerts.record import Alert, Failover, Item
from pathfleet.core.alerts.situation import Now
from pathfleet.core.alerts.text import wording
from pathfleet.core.doctor.problems.outputs import Harm, ProblemImpact
from pathfleet.core.matrix.causes import Cells
from pathfleet.core.report.users import GUEST, User
from tests.core.alerts.harmed import alerts, cause, cluster, node
from tests.core.alerts.made_up import made_up, replace

TO = ("mail",)
PORT = made_up("p", "host-port", "error", "Port 1 is down", "VM 1 has no path.", "Check it.", evidence="No path.")
NEW = Alert(PORT.title, PORT.kind, "error", 60, ("a",), down="Port 1")
OVER = replace(NEW, message="<1>", absent_since=90)
EASED = replace(NEW, message="<1>", milder_since=90)
NOW = Now(200, (PORT,), {})
SINCE = "Since 1970-01-01 00:01:00 UTC."
DETAILS = f"Port 1 is down.\nVM 1 has no path.\n\nDetails:\n\n{SINCE}\nCheck it.\n"
END = "1970-01-01 00:01:30 UTC"


def beginning(*conditions, included=(), **known):
    return wording.beginning({told.id: NEW for told in conditions}, TO, Now(200, conditions, {}, **known), included)


def harm(_):
    return [Harm("error", "a has no path: VM 1")]


def test_a_message_has_the_harm_the_first_step_the_details_and_the_link():
    port = replace(PORT, short_id="y5c", action="check the cable", guests="Guests: VM 1.", note="ticket 7")
    message = beginning(port, harm=harm, cluster="prod", page="https://ui.example.com")
    assert (message.title, message.outline.summary) == ("[prod] error: Port 1 is down", 1)
    assert message.text.split("\n\n") == [
        "a has no path: VM 1.\nProblem: Port 1 is down (y5c).\nFirst step: check the cable.",
        "Details:",
        f"y5c  {SINCE}\nNo path.\nGuests: VM 1.\nCheck it.\nNote: ticket 7",
        "https://ui.example.com\n",
    ]


def test_without_harm_the_effect_names_the_users():
    message = beginning(PORT)
    assert (message.title, message.text) == (PORT.title, DETAILS)


@pytest.mark.parametrize(("guest", "is_listed"), [("VM 1", False), ("VM", False), ("VM 10", True), ("V", True)])
def test_the_details_list_the_guests_unless_the_summary_names_them(guest, is_listed):
    text = beginning(replace(PORT, guests="All guests.", guest_names=(guest,)), harm=harm).text
    assert ("All guests." in text) == is_listed


def test_the_fault_that_took_the_last_path_leads_and_shared_advice_stands_once():
    switch = replace(PORT, id="s", title="Switch 1 is down", remedy="Start it. Check it.", is_background=True)
    message = beginning(switch, PORT, harm=harm)
    assert (message.title, [item.id for item in message.alerts]) == (PORT.title, ["p", "s"])
    assert (message.text.count("Check it."), message.text.count("Start it.")) == (1, 1)


def test_the_link_leads_to_the_incident():
    text = beginning(replace(PORT, id="lun:a/b&c"), history_page="https://ui/#/history").text
    assert text.endswith("\nhttps://ui/#/history?id=lun%3Aa%2Fb%26c&at=60\n")


def test_a_cause_that_has_not_settled_is_called_uncertain():
    assert "The cause is not certain yet" in beginning(replace(PORT, is_provisional=True)).text


def test_a_wider_failure_names_the_alerts_that_it_replaces():
    text = beginning(PORT, included=[replace(NEW, title="LUN w has failed")]).text
    assert text == f"{DETAILS}\nThis includes what was reported before:\nLUN w has failed\n"


def test_the_warning_after_an_error_says_so_in_its_subject():
    assert wording.beginning({"p": EASED}, TO, NOW).title == "Downgraded to warning: Port 1 is down"


@pytest.mark.parametrize(
    ("count", "more", "last_line", "own_subjects"),
    [
        (1, "", "Check it.", 0),
        (2, ", and 1 more", SINCE, 2),
        (20, ", and 19 more", SINCE, 20),
        (21, ", and 20 more", "And 1 more.", 20),
    ],
    ids=["one", "two", "twenty", "more than twenty"],
)
def test_a_message_describes_twenty_alerts_and_counts_the_others(count, more, last_line, own_subjects):
    message = beginning(*(replace(PORT, id=str(number)) for number in range(count)))
    assert (message.title, message.text.splitlines()[-1]) == (PORT.title + more, last_line)
    assert (len(message.alerts), len(message.outline.subjects)) == (count, own_subjects)


def lines_about_outages(count, **known):
    """Return the message about nodes that have each lost the LUN of their guest, by a cause of their own."""
    parts = []
    for number in range(count):
        name = f"node{number:02}"
        cells = (Cells("no-path", (name,), ("w",)),)
        parts.append(node(User(GUEST, f"VM {number}", frozenset(["w"])), name=name, w=0))
        parts.append(cause("no-path", id=name, nodes=(name,), cells=cells))
    examined = cluster(*parts)
    real_harm = partial(harm_of, examined=examined)
    return beginning(*alerts(examined).values(), harm=real_harm, **known).text.splitlines()


def test_the_harm_includes_the_alerts_that_are_not_described():
    assert lines_about_outages(25)[0] == "25 nodes have no path to LUN w: 25 VMs."


def test_the_time_left_includes_the_alerts_that_are_not_described():
    def queue(conditions):
        has_the_shortest_queue = any(condition.id == "node24" for condition in conditions)
        return ProblemImpact("", (), queued_until=260 if has_the_shortest_queue else 500)

    assert lines_about_outages(25, queue=queue)[1] == "Queued I/O can fail in about 60 s, at 00:04:20 UTC."


def test_each_incident_finds_its_paragraph_although_a_note_has_an_empty_line():
    other = replace(PORT, id="q", short_id="a4s", title="I/O failed", check="Check VM 1.")
    message = beginning(replace(PORT, note="one\n\ntwo"), other, harm=harm)
    starts = [message.text.split("\n\n")[message.outline.places[item.key]] for item in message.alerts]
    assert [start.splitlines()[0] for start in starts] == [SINCE, f"a4s  {SINCE}"]
    assert message.outline.checks == ("Check VM 1.",)


@pytest.mark.parametrize(
    ("write", "topic", "text"),
    [(wording.update, "Update", DETAILS), (wording.reminder, "Still open", f"Port 1 is down.\n{SINCE}\n")],
    ids=["update", "reminder"],
)
def test_an_update_and_a_reminder_open_no_second_incident(write, topic, text):
    message = write({"p": NEW}, TO, replace(NOW, cluster="prod"))
    assert (message.event, message.title, message.text) == ("reminder", f"[prod] error: {topic}: Port 1 is down", text)


@pytest.mark.parametrize(("cluster", "tag"), [("", ""), ("prod", "[prod] ")], ids=["unnamed", "named"])
def test_the_notice_about_short_failovers_has_their_times_and_opens_no_incident(cluster, tag):
    message = wording.summary([Failover("switch:1", "Switch 1", 60, 90)], TO, replace(NOW, cluster=cluster))
    assert message.title == f"{tag}Notice: 1 short failover outside of maintenance"
    assert (message.event, message.severity, message.alerts) == ("end", "info", ())
    assert "  1970-01-01 00:01:00 UTC  Switch 1, for 30 s\n" in message.text


def with_id(alert, name):
    return replace(alert, items=(Item("key", name, alert.kind, "error", alert.title),))


def end(*alerts):
    """Return the end of alerts, after the node `old` was removed and all LUNs were retired."""
    now = Now(200, (), {}, cluster="prod", is_removed=lambda node: node == "old", expected=lambda _: ((0, 0, 0),))
    return wording.end({str(number): alert for number, alert in enumerate(alerts)}, TO, now)


RETIRED = replace(with_id(OVER, "p"), expected=((1, 1, 2),))
REMOVED = replace(OVER, kind="report", nodes=("old",))


@pytest.mark.parametrize(
    ("alert", "start", "words"),
    [
        pytest.param(OVER, "Resolved", f"Port 1 works again.\nResolved at {END}, after 30 s.", id="a part is back"),
        pytest.param(
            replace(OVER, down=""), "Resolved", "This is over: Port 1 is down.\nResolved", id="another repair"
        ),
        pytest.param(replace(OVER, kind="last-report-failed"), "Resolved", "I/O may have failed", id="a node is back"),
        pytest.param(RETIRED, "No longer expected", f"or released.\nClosed at {END}, after 30 s.", id="retired"),
        pytest.param(REMOVED, "No longer expected", "Removed from the cluster: old.\nClosed", id="removed"),
        pytest.param(with_id(OVER, "unsteady:p"), "Not repeated", "it may fail again.\nClosed", id="stable"),
        pytest.param(replace(OVER, kind="io-failed"), "Not repeated", "so the alert is closed", id="failed I/O ends"),
        pytest.param(
            replace(EASED, kind="io-failed"), "Downgraded to warning", "stays a warning", id="failed I/O eases"
        ),
        pytest.param(
            with_id(EASED, "p"), "Downgraded to warning", f"not been an error since {END}.", id="an outage eases"
        ),
        pytest.param(
            with_id(EASED, "stalled:p"), "Downgraded to warning", "The component still fails.", id="a stall eases"
        ),
    ],
)
def test_only_a_repair_is_called_resolved(alert, start, words):
    message = end(alert)
    assert (message.title, message.is_resolved) == (f"[prod] {start}: Port 1 is down", start == "Resolved")
    assert words in message.text


@pytest.mark.parametrize(
    ("alerts", "start"),
    [
        pytest.param((OVER, OVER), "Resolved", id="both repaired"),
        pytest.param((RETIRED, REMOVED), "No longer expected", id="retired and removed"),
        pytest.param((OVER, RETIRED), "Closed", id="repaired and retired"),
    ],
)
def test_the_subject_of_several_ends_is_true_of_all(alerts, start):
    assert end(*alerts).title == f"[prod] {start}: Port 1 is down, and 1 more"


@pytest.mark.parametrize(
    ("news", "is_another_end"),
    [
        pytest.param({"since": 70}, True, id="a further failure"),
        pytest.param({"milder_since": 70}, True, id="no longer an error"),
        pytest.param({"message": "<1>"}, False, id="worse"),
        pytest.param({"muted": 70}, False, id="unmuted"),
        pytest.param({"revised_at": 70}, False, id="further nodes"),
        pytest.param({"marks_sent_at": 70}, False, id="further guests"),
    ],
)
def test_news_gets_its_own_id_so_that_no_mail_client_hides_it(news, is_another_end):
    before, after = {"p": NEW}, {"p": replace(NEW, **news)}
    assert wording.beginning(before, TO, NOW).id != wording.beginning(after, TO, NOW).id
    assert (wording.end(before, TO, NOW).id != wording.end(after, TO, NOW).id) is is_another_end
