"""When the report of a node counts, and why a node is silent."""

import pytest
from msgspec.structs import replace

from pathfleet.core.fabric.model.naming import UNPLACED
from pathfleet.core.fabric.state.nodes import Nodes
from pathfleet.core.facts.boot.left_out import NotLoggedIn
from pathfleet.core.matrix.column import WrongClock
from pathfleet.core.report.examination import EMPTY, REJECTING, Examination
from pathfleet.core.report.fabric import UNNAMED
from pathfleet.core.report.users import Users
from tests.core.fabric.reports import NOW
from tests.core.fabric.small_cluster import HAD_LUN, INFO, by_name, column, running

NO_DAEMON = replace(INFO, multipathd="not-running")
TORN = {"of": "other LUNs"}


def after(*moments):
    nodes = Nodes()
    for moment in moments:
        nodes = nodes.updated(by_name(moment), NOW)
    return nodes


@pytest.mark.parametrize(
    ("moment", "is_current", "is_known"),
    [
        pytest.param(column(), True, True, id="healthy"),
        pytest.param(column(online=False), False, False, id="offline"),
        pytest.param(column(online=None), False, False, id="no quorum"),
        pytest.param(replace(column(), has_stopped=True), False, False, id="agent stopped"),
        pytest.param(column(info=NO_DAEMON), True, False, id="multipathd stopped"),
        pytest.param(column(reported=TORN), True, False, id="half written"),
    ],
)
def test_a_node_is_known_only_with_current_connections_and_maps(moment, is_current, is_known):
    nodes = after(moment)
    assert (nodes.reported_connections["n1"].current, "n1" not in nodes.unknown) == (is_current, is_known)


@pytest.mark.parametrize(
    ("moment", "lacks"),
    [
        pytest.param(column(), None, id="complete"),
        pytest.param(column(luns={"lun": "----"}), None, id="a map without paths"),
        pytest.param(
            column(luns={"a": "uuuu", "lun": "----"}, report=column(luns={"a": "uuuu", "lun": "uuuu"}).report),
            UNNAMED,
            id="working paths without ports",
        ),
        pytest.param(column(luns={}, report=HAD_LUN), UNPLACED, id="connections without LUNs"),
        pytest.param(column(reported=TORN), UNPLACED, id="half written"),
    ],
)
def test_maps_that_the_connections_do_not_cover_are_noticed(moment, lacks):
    assert after(moment).reported_connections["n1"].lacks == lacks


def test_a_new_time_changes_only_the_clock_offset():
    before = after(column())
    ahead = before.updated(by_name(column(reported={"time": NOW + 20})), NOW)
    assert ahead.reported_connections["n1"] is before.reported_connections["n1"]
    assert (before.clock_offsets, ahead.clock_offsets) == ({}, {"n1": 20})
    assert before.updated(by_name(column()), NOW + 20).clock_offsets == {}
    assert after(column(), column(fabric=None), column()).clock_offsets == {}


def test_the_findings_of_a_node_reach_the_model():
    logins = NotLoggedIn((), ())
    examination = Examination(1, traits={REJECTING: "r", EMPTY: "e"}, not_logged_in=logins, ctrl_loss_tmo=60)
    nodes = after(column(examination=examination))
    reported = nodes.reported_connections["n1"]
    assert (reported.left_out, reported.rejecting, reported.empty) == (logins, "r", "e")
    assert (nodes.hosts["n1"].ctrl_loss_tmo, nodes.hosts["n1"].start) == (60, INFO.start)


@pytest.mark.parametrize(
    ("moment", "users"),
    [
        pytest.param(column(users=running("VM 1")), running("VM 1"), id="a guest"),
        pytest.param(column(), Users(), id="never any"),
        pytest.param(column(info=NO_DAEMON), None, id="multipathd stopped"),
        pytest.param(replace(column(), proxmox_reports=True), None, id="only Proxmox VE reports"),
        pytest.param(column(info=None), None, id="no agent"),
        pytest.param(column(trouble="damaged"), None, id="damaged report"),
    ],
)
def test_unknown_users_are_not_taken_for_none(moment, users):
    assert after(moment).hosts["n1"].users == users


def test_the_guests_of_an_offline_node_are_only_last_reported():
    nodes = after(column(online=False, users=running("VM 1")))
    assert (nodes.current_users(), nodes.last_reported_users()) == ({}, {"n1": running("VM 1")})


@pytest.mark.parametrize(
    ("moment", "cause_ids"),
    [
        pytest.param(column(), [], id="healthy"),
        pytest.param(column(online=False, info=NO_DAEMON), ["report:n1"], id="offline"),
        pytest.param(column(luns={}, online=False), [], id="offline without LUNs"),
        pytest.param(column(luns={}, online=False, had=HAD_LUN), ["report:n1"], id="offline with a lost LUN"),
        pytest.param(column(info=NO_DAEMON), ["daemon:n1"], id="multipathd stopped"),
        pytest.param(column(online=None), ["store"], id="no quorum"),
        pytest.param(replace(column(), clock=WrongClock("n1", True)), ["report:n1"], id="its clock is wrong"),
        pytest.param(replace(column(), clock=WrongClock("n2", True)), [], id="another clock is wrong"),
        pytest.param(
            replace(column(), clock=WrongClock("n2", True), doubt="old", doubt_kind="misjudged"), [], id="misjudged"
        ),
    ],
)
def test_each_silence_has_one_cause(moment, cause_ids):
    troubles = list(after(moment).troubles(is_store_lost=True))
    assert [trouble.id for trouble in troubles] == cause_ids
    assert all(trouble.reason for trouble in troubles if trouble.id != "store")
