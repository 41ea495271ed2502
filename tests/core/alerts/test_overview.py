"""What `alerts list` and `alerts routes` show."""

import pytest

from pathfleet.core.alerts.document import AlertEntry, RouteEntry
from pathfleet.core.alerts.overview import entries, overview, without_problem
from pathfleet.core.alerts.record import Alert, Message, Record, RouteState
from pathfleet.core.alerts.routes import Route
from pathfleet.core.doctor.problems.outputs import Concerned, Problem
from tests.core.alerts.made_up import replace
from tests.core.alerts.story import PORT, SWITCH

WAITING = Alert("LUN w has failed", "luns-failed", "error", 10, ("a",))
REPORTED = replace(WAITING, message="<1>", to=("mail",))
PAGE = Message("<1>", "begin", "error", 10, "", "", ("mail",))


@pytest.mark.parametrize(
    ("alert", "muted", "shown"),
    [
        pytest.param(None, False, ("waiting", 5, ()), id="just found"),
        pytest.param(WAITING, False, ("waiting", 10, ()), id="within its delay"),
        pytest.param(REPORTED, False, ("reported", 10, ("mail",)), id="sent"),
        pytest.param(REPORTED, True, ("muted", 10, ("mail",)), id="muted after it was sent"),
    ],
)
def test_a_problem_shows_whether_and_to_whom_it_was_reported(alert, muted, shown):
    record = Record({PORT.id: alert} if alert else {})
    (entry,) = overview([replace(PORT, since=5, muted=muted)], record, {}).alerts
    assert (entry.state, entry.since, entry.to) == shown


@pytest.mark.parametrize(
    ("alert", "url", "rest", "delivery"),
    [
        pytest.param(WAITING, "mailto://ops", {}, None, id="not due"),
        pytest.param(REPORTED, "mailto://ops", {}, "sent", id="accepted"),
        pytest.param(REPORTED, "proxmox:", {}, "handed-over", id="taken by Proxmox VE"),
        pytest.param(replace(REPORTED, to=("gone",)), "mailto://ops", {}, "no-target", id="its target was removed"),
        pytest.param(REPORTED, "mailto://ops", {"messages": (PAGE,)}, "unconfirmed", id="its message waits"),
        pytest.param(REPORTED, "mailto://ops", {"messages": (replace(PAGE, id="<2>"),)}, "sent", id="another waits"),
        pytest.param(REPORTED, "proxmox:", {"routes": {"mail": RouteState(lost=1)}}, "unconfirmed", id="one was lost"),
    ],
)
def test_an_alert_counts_as_sent_only_if_its_routes_accepted_it(alert, url, rest, delivery):
    (entry,) = overview([PORT], Record({PORT.id: alert}, **rest), {"mail": Route(url)}).alerts
    assert entry.delivery == delivery


def test_a_problem_that_is_gone_is_listed_only_if_it_was_reported():
    shown = overview((), Record({"short": WAITING, "long": REPORTED}), {}).alerts
    assert shown == (AlertEntry("long", "ending", "error", REPORTED.title, since=10, nodes=("a",), to=("mail",)),)


def test_errors_are_listed_first():
    shown = overview([PORT, replace(SWITCH, severity="error")], Record(), {}).alerts
    assert [entry.id for entry in shown] == [SWITCH.id, PORT.id]


def test_other_trouble_does_not_make_the_routes_unknown():
    shown = overview((), Record(), {}, "no quorum")
    assert (shown.trouble, shown.unread) == ("no quorum", False)


def test_each_route_has_its_own_results():
    message = Message("<1>", "begin", "error", 10, "", "", ("pager",))
    record = Record(messages=(message,), routes={"pager": RouteState(accepted=5, failing=10, error="no", lost=2)})
    routes = {"pager": Route("x://secret", only_errors=True), "mail": Route("mailto:root", remind_hours=24)}
    assert entries(record, routes) == (
        RouteEntry("mail", "mailto:root", only_errors=False, remind_hours=24),
        RouteEntry("pager", "x://…", only_errors=True, accepted=5, failing=10, error="no", waiting=1, lost=2),
    )


def problem(code, severity="error", node="a", wwid="w"):
    cells = (Concerned((node,), (wwid,), ""),)
    finding = code, severity, "lun", wwid, (node,), "", "", ""
    return Problem(*finding, id=code, title="Broken", detail="", plugin="CRITICAL", cells=cells, short_id="y5c")


PART = "a part of the problem y5c (Broken); use that id"
ENDS = "which ends by itself in about a minute"
STAYS = "which stays until the nodes confirm the end"
REPAIR = f"{STAYS}; first repair y5c of `pathfleet status`"


@pytest.mark.parametrize(
    ("subject", "alert", "other", "answer"),
    [
        pytest.param("w", REPORTED, problem("luns-failed"), PART, id="one LUN of a problem"),
        pytest.param("cluster", REPORTED, problem("luns-failed"), PART, id="all LUNs of a problem"),
        pytest.param("w", WAITING, problem("part-down"), ENDS, id="never sent"),
        pytest.param("w", replace(REPORTED, absent_since=20), problem("part-down"), ENDS, id="over"),
        pytest.param("w", REPORTED, problem("part-down"), REPAIR, id="another problem on its node"),
        pytest.param("w", REPORTED, problem("luns-failed", wwid="x"), REPAIR, id="another LUN on its node"),
        pytest.param("w", REPORTED, problem("part-down", node="b"), STAYS, id="a problem elsewhere"),
        pytest.param("w", REPORTED, problem("part-down", "info"), STAYS, id="a harmless problem on its node"),
        pytest.param(
            "w",
            REPORTED,
            replace(problem("report-stale"), silent=True),
            "may still exist, but Broken; first repair y5c",
            id="its node is silent",
        ),
    ],
)
def test_the_id_of_an_alert_without_a_problem_is_explained(subject, alert, other, answer):
    name = f"luns-failed:{subject}"
    assert without_problem(name, Record({name: alert}), [other]).endswith(answer)


def test_an_unknown_id_has_no_explanation():
    assert without_problem("luns-failed:x", Record({"luns-failed:w": REPORTED}), []) is None
