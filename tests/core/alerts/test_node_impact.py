"""The alerts that a node sends about itself, and how they relate to those of the cluster."""

import pytest

from pathfleet.core.alerts import node_handover, node_impact
from pathfleet.core.alerts.deadline import waiting_outages
from pathfleet.core.alerts.decision import follow
from pathfleet.core.alerts.from_problems import of_problems
from pathfleet.core.alerts.impact import Impact
from pathfleet.core.alerts.outbox import is_waiting
from pathfleet.core.alerts.record import Alert, Item, Message, Record, RouteState
from pathfleet.core.alerts.routes import Route
from pathfleet.core.alerts.situation import Now
from pathfleet.core.doctor.mutes import FOREVER, Affected, Mute
from pathfleet.core.view.view import View
from tests.cluster.alert_node import ERP, NOW, SPARE, WEB, values
from tests.core.alerts.made_up import made_up, replace
from tests.core.tables import table

#: Marks have six characters.
VM1, VM2 = "vm-one", "vm-two"
OWN = made_up("own-paths:a", "luns-failed", "error", "a has no path", "I/O fails.", "", nodes=("a",), luns=("x",))
ARRAY = replace(OWN, id="array:1", kind="array", title="Array 1 is down", cause="array:1", down="Array 1")
ITEM = Item("of-cluster", ARRAY.id, "array", "error", ARRAY.title, ("a", "b"), ("x",), ARRAY.id)
ALERT = Alert(ARRAY.title, "array", "error", NOW, ("b",), "<cluster>", ("mail", "hook"), items=(ITEM,))
BEGIN = Message("<cluster>", "begin", "error", NOW, ARRAY.title, "", ("hook",), alerts=(ITEM,))
OWN_ITEM = Item("of-node", OWN.id, OWN.kind, "error", OWN.title, ("a",), ("x",))
OWN_ALERT = Alert(OWN.title, OWN.kind, "error", NOW, ("a",), "<own>", ("pager",), absent_since=NOW, items=(OWN_ITEM,))


def hitting(*users, overdue=()):
    return Impact(frozenset(), frozenset(users), frozenset(overdue))


def about(**changes):
    return replace(ALERT, items=(replace(ITEM, **changes),))


@pytest.mark.parametrize(
    ("problem", "name"),
    [
        pytest.param(OWN, "own-paths:b", id="a LUN without a path"),
        pytest.param(ARRAY, "own-paths:b", id="the cause of an outage"),
        pytest.param(replace(OWN, kind="last-report-failed"), "own-paths:b", id="no path in the last report"),
        pytest.param(replace(OWN, kind="io-failed"), "own-io:b", id="failed I/O"),
        pytest.param(replace(ARRAY, severity="warning"), None, id="a warning"),
        pytest.param(replace(OWN, kind="duplicate-wwid"), None, id="another error"),
    ],
)
def test_a_node_reports_only_lost_luns_and_failed_io_itself(problem, name):
    assert node_impact.own_id(problem, "b") == name


@pytest.mark.parametrize(
    ("name", "impact", "seconds"),
    [
        pytest.param("array:1", hitting(VM1), 0, id="users without a path"),
        pytest.param("array:1", hitting(), 30, id="no users"),
        pytest.param("array:1", None, 30, id="no outage"),
        pytest.param("stalled:array:1", hitting(VM1), 30, id="a stall can be a failover"),
    ],
)
def test_users_without_a_path_do_not_wait(name, impact, seconds):
    assert node_impact.waiting_seconds(replace(ARRAY, id=name, impact=impact, delay=30)) == seconds


def joined(**state):
    """Return the one alert of node a, and the conditions behind it."""
    view = View("a")
    view.online = {"a": True}
    view.take({"a": values(NOW, **state)})
    view.update(NOW)
    problems, examined = view.problems(NOW), view.examined(NOW)
    parts = of_problems(problems, examined)
    return node_impact.joined(parts, "a", examined), parts


@pytest.mark.parametrize(
    ("lost", "title"),
    [
        pytest.param([SPARE], f"a has no path to LUN {SPARE}", id="no guest"),
        pytest.param([ERP, SPARE], "a has no path to 2 LUNs: VM 100 (erp)", id="one guest"),
    ],
)
def test_lost_luns_are_one_alert_that_names_the_harm_and_no_cause(lost, title):
    alert, _ = joined(lost=lost)
    assert (alert.id, alert.kind, alert.cause, alert.delay) == ("own-paths:a", "luns-failed", None, 0)
    assert (alert.title, alert.effect, alert.luns) == (title, f"{title}.", tuple(lost))


def test_the_alert_has_the_guests_of_all_lost_luns():
    alert, parts = joined(lost=[ERP, WEB, SPARE])
    assert "VM 100 (erp)" in alert.guests
    assert "VM 101 (web)" in alert.guests
    erp, web = (part.impact for part in parts if part.impact)
    assert alert.impact.places == erp.places | web.places
    assert alert.impact.overdue == alert.impact.users == erp.users | web.users


def test_failed_io_keeps_its_explanation_and_names_the_guest_in_the_title():
    alert, (part,) = joined(failures=1)
    assert (alert.id, alert.kind, alert.effect, alert.check) == ("own-io:a", "io-failed", part.effect, part.check)
    assert alert.title == f"{part.title}: VM 100 (erp)"


@pytest.mark.parametrize(
    ("alert", "counts"),
    [
        pytest.param(ALERT, True, id="an open error"),
        pytest.param(replace(ALERT, message=None), False, id="not announced"),
        pytest.param(replace(ALERT, severity="warning"), False, id="a warning"),
        pytest.param(replace(ALERT, absent_since=NOW), False, id="about to end"),
        pytest.param(about(nodes=("b",)), False, id="about another node"),
        pytest.param(about(nodes=()), True, id="no room for its nodes"),
        pytest.param(about(kind="io-failed"), False, id="about failed I/O"),
        pytest.param(about(luns=tuple(map(str, range(49)))), False, id="about other LUNs"),
        pytest.param(about(luns=tuple(map(str, range(50)))), True, id="no room for all its LUNs"),
    ],
)
def test_which_alert_of_the_cluster_announces_a_lost_lun(alert, counts):
    assert node_handover.announcements(Record({ARRAY.id: alert}), OWN) == [alert] * counts


@pytest.mark.parametrize(
    ("announced", "counts"),
    [
        pytest.param([{"impact": VM1 + VM2}], True, id="both in one alert"),
        pytest.param([{"impact": VM1}, {"impact": VM2}], True, id="one in each alert"),
        pytest.param([{"impact": VM1, "marks": (VM1, VM2)}], False, id="one is missing"),
        pytest.param([{"marks": (VM1, VM2)}], True, id="both by an older release"),
        pytest.param([{"marks": (VM1,)}], False, id="one by an older release"),
    ],
)
def test_the_cluster_must_have_announced_every_user(announced, counts):
    alerts = {f"array:{number}": replace(ALERT, **fields) for number, fields in enumerate(announced)}
    own = replace(OWN, impact=hitting(VM1, VM2), marks=(VM1, VM2))
    assert node_handover.announcements(Record(alerts), own) == [*alerts.values()] * counts


@pytest.mark.parametrize(
    ("alert", "waiting", "informed"),
    [
        pytest.param(ALERT, (), {"mail", "hook"}, id="delivered"),
        pytest.param(ALERT, (BEGIN,), {"mail"}, id="one route waits"),
        pytest.param(ALERT, (replace(BEGIN, event="reminder"),), {"mail", "hook"}, id="only a reminder waits"),
        pytest.param(ALERT, (replace(BEGIN, alerts=()),), {"mail", "hook"}, id="another message waits"),
    ],
)
def test_which_routes_have_the_announcement(alert, waiting, informed):
    assert node_handover.informed_routes(Record({ARRAY.id: alert}, waiting), OWN) == informed


def test_only_a_route_that_refused_its_last_message_fails():
    shared = Record(routes={"mail": RouteState(accepted=NOW), "hook": RouteState(failing=NOW)})
    assert node_handover.failing_routes(shared) == {"hook"}


def mute(code="part-down", accepted="error", node="a", lun="x", paths=0):
    affected = Affected(frozenset({node}), frozenset({lun}), paths)
    return Mute(code, FOREVER, "planned", ARRAY.id, (affected,), accepted=accepted)


@pytest.mark.parametrize(
    ("changes", "mutes", "is_silenced"),
    [
        pytest.param({}, [], False, id="no mute"),
        pytest.param({"muted": True}, [], True, id="muted itself"),
        pytest.param({}, [mute()], True, id="accepted under the cause that the cluster saw"),
        pytest.param({}, [mute(accepted="warning")], False, id="accepted as a warning"),
        pytest.param({}, [mute(code="part-slow")], False, id="accepted as slow"),
        pytest.param({}, [mute(node="b")], False, id="accepted on another node"),
        pytest.param({}, [mute(paths=1)], False, id="accepted while it had a path"),
        pytest.param({"luns": ("x", "y")}, [mute()], False, id="a further LUN"),
        pytest.param({"luns": ("x", "y")}, [mute(), mute(lun="y")], True, id="each LUN accepted"),
        pytest.param({"luns": ()}, [mute()], False, id="unknown LUNs"),
        pytest.param({"kind": "io-failed"}, [mute()], False, id="failed I/O"),
    ],
)
def test_a_node_is_silent_only_about_an_outage_that_an_admin_has_accepted(changes, mutes, is_silenced):
    assert node_impact.is_silenced(replace(OWN, **changes), "a", mutes) is is_silenced


def test_the_cluster_gets_the_alerts_and_messages_of_a_node_once():
    message = replace(BEGIN, id="<own>")
    own = Record({OWN.id: OWN_ALERT}, (message,))
    after = node_handover.handed_over(Record({ARRAY.id: ALERT}, (BEGIN,)), own)
    assert after == Record({ARRAY.id: ALERT, OWN.id: OWN_ALERT}, (BEGIN, message))
    assert node_handover.handed_over(after, own) == after


CONTINUED, KEPT_OPEN, ENDING = {ARRAY.id: None}, {OWN.id: None}, {OWN.id: NOW}


@pytest.mark.parametrize(
    ("changes", "over"),
    [
        pytest.param({}, CONTINUED, id="a settled cause"),
        pytest.param({"luns": ()}, CONTINUED, id="a cause with unknown LUNs"),
        pytest.param({"settled": False, "impact": hitting(VM1, overdue=[VM1])}, CONTINUED, id="an overdue outage"),
        pytest.param({"settled": False, "impact": hitting(VM1)}, KEPT_OPEN, id="a new outage"),
        pytest.param({"settled": False}, KEPT_OPEN, id="an unsettled cause"),
        pytest.param({"luns": ("y",)}, ENDING, id="another LUN"),
        pytest.param({"nodes": ("b",)}, ENDING, id="another node"),
        pytest.param({"kind": "io-failed"}, ENDING, id="failed I/O"),
    ],
)
def test_which_problem_of_the_cluster_continues_the_alert_of_a_node(changes, over):
    after = node_handover.adopted(Record({"array:2": ALERT, OWN.id: OWN_ALERT}), [replace(ARRAY, **changes)])
    assert {name: alert.absent_since for name, alert in after.alerts.items()} == {"array:2": None, **over}


def test_an_alert_without_room_for_its_luns_is_continued():
    own = replace(OWN_ALERT, items=(replace(OWN_ITEM, luns=()),))
    assert [*node_handover.adopted(Record({OWN.id: own}), [ARRAY]).alerts] == [ARRAY.id]


@pytest.mark.parametrize("known", [{}, {ARRAY.id: replace(ALERT, message=None)}], ids=["new", "waiting"])
def test_an_unannounced_problem_takes_over_the_message_and_incident_of_the_node(known):
    (alert,) = node_handover.adopted(Record({**known, OWN.id: OWN_ALERT}), [ARRAY]).alerts.values()
    assert (alert.title, alert.message, alert.to) == ("Array 1 is down", "<own>", ("pager",))
    assert [(item.key, item.id) for item in alert.items] == [("of-node", "array:1")]


@pytest.mark.parametrize(("before", "after"), [(VM1, VM1 + VM2), ("", "")], ids=["known users", "unknown users"])
def test_an_announced_problem_also_gets_the_incident_and_routes_of_the_node(before, after):
    shared = Record({ARRAY.id: replace(ALERT, impact=before), OWN.id: replace(OWN_ALERT, impact=VM2)})
    alert, own = node_handover.adopted(shared, [ARRAY]).alerts.values()
    assert (alert.message, alert.items, alert.impact) == ("<cluster>", (ITEM,), after)
    assert (own.part_of, own.items) == (ARRAY.id, (OWN_ITEM,))
    assert (alert.nodes, alert.to) == (("a", "b"), ("hook", "mail", "pager"))


@table(
    ("items", "names"),
    {
        "it has only that incident": ((OWN_ITEM,), [ARRAY.id]),
        "it has that and another": ((ITEM, OWN_ITEM), [ARRAY.id]),
        "it has only another": ((ITEM,), [ARRAY.id, OWN.id]),
    },
)
def test_the_alert_of_a_node_stays_only_for_an_incident_that_the_problem_lacks(items, names):
    shared = Record({ARRAY.id: replace(ALERT, items=items), OWN.id: OWN_ALERT})
    assert [*node_handover.adopted(shared, [ARRAY]).alerts] == names


FAILED = replace(OWN, id="io-failed:cluster", kind="io-failed", marks=("old",), impact=hitting(VM1, VM2))


def followed(record, condition, time):
    now = Now(time, (condition,), {"pager": Route("json://x")})
    known = node_handover.adopted(replace(record, messages=()), now.conditions)
    return follow(known, now)


@pytest.mark.parametrize("users", [[VM1], [VM1, VM2]], ids=["the same guest", "a further guest"])
@pytest.mark.parametrize("serial", ["new", "newer"])
@pytest.mark.parametrize(
    ("earlier", "is_report_late"),
    [
        ({"muted": NOW - 500, "silenced": NOW - 500}, False),
        ({"muted": NOW - 500, "silenced": NOW - 500}, True),
        ({"severity": "warning"}, False),
        ({"milder_since": NOW - 500}, False),
        ({"absent_since": NOW - 500}, False),
        ({"impact": VM1}, False),
    ],
)
def test_an_earlier_alert_pages_again_only_for_further_guests(earlier, is_report_late, serial, users):
    alert = replace(followed(Record(), FAILED, NOW - 1000).alerts[FAILED.id], **earlier)
    own = followed(Record(), replace(FAILED, id="own-io:a", marks=("new",), impact=hitting(VM1)), NOW)
    shared = node_handover.handed_over(Record({FAILED.id: alert}), own)
    if is_report_late:
        shared = followed(shared, replace(FAILED, muted=True), NOW + 30)
    after = followed(shared, replace(FAILED, marks=(serial,), impact=hitting(*users, overdue=users)), NOW + 60)
    assert [message.event for message in after.messages] == ["begin"] * (VM2 in users)
    assert [name for name, alert in after.alerts.items() if not alert.part_of] == [FAILED.id]


@table(
    ("alerts", "is_known"),
    {
        "no alert": ({}, False),
        "only another alert has its guests": ({ARRAY.id: replace(ALERT, impact=VM1 + VM2)}, False),
        "it lacks a guest": ({OWN.id: replace(OWN_ALERT, impact=VM1)}, False),
        "it has all guests, and looks over": ({OWN.id: replace(OWN_ALERT, impact=VM1 + VM2)}, True),
    },
)
def test_the_cluster_has_taken_over_an_alert_only_with_all_its_guests(alerts, is_known):
    assert node_handover.is_in_cluster_record(Record(alerts), replace(OWN, impact=hitting(VM1, VM2))) == is_known


@table(
    ("event", "item", "is_outage"),
    {
        "a cause takes all paths": ("begin", ITEM, True),
        "a LUN has no path": ("begin", OWN_ITEM, True),
        "failed I/O": ("begin", replace(OWN_ITEM, kind="io-failed"), True),
        "no path in the last report": ("begin", replace(OWN_ITEM, kind="last-report-failed"), True),
        "a cause leaves paths": ("begin", replace(ITEM, severity="warning"), False),
        "another error": ("begin", replace(OWN_ITEM, kind="duplicate-wwid"), False),
        "a reminder": ("reminder", ITEM, False),
        "an end": ("end", ITEM, False),
    },
)
def test_only_the_page_of_an_outage_counts_as_a_waiting_outage(event, item, is_outage):
    message = replace(BEGIN, event=event, alerts=(replace(ITEM, severity="warning"), item))
    assert waiting_outages(Record(messages=(message,))) == ([message] if is_outage else [])


@pytest.mark.parametrize(
    ("route", "message", "waits"),
    [("hook", "<cluster>", True), ("mail", "<cluster>", False), ("hook", "<own>", False)],
)
def test_a_message_waits_only_for_the_routes_that_have_not_accepted_it(route, message, waits):
    assert is_waiting(Record(messages=(BEGIN,)), route, message) == waits
