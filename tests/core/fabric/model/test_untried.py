"""Which sessions and paths count as left out by the boot, and which keep their cause in the SAN."""

import pytest

from pathfleet.core.fabric.causes.titles import title as title_of
from pathfleet.core.fabric.model import building, graph, untried
from pathfleet.core.fabric.model.naming import Names
from pathfleet.core.facts.boot import left_out
from pathfleet.core.facts.boot.facts import BootFacts, Luns, Session
from pathfleet.core.facts.boot.left_out import Had, Lacking, NotLoggedIn
from pathfleet.core.facts.boot.outlook import Fate, Fault
from pathfleet.core.report.examination import marks
from pathfleet.core.report.fabric import FabricReport, Initiator, Target
from tests.core.fabric.reports import causes, fc, node

A, B = (Session("iscsi", "iqn.erp", address, "3260") for address in ("10.0.0.1", "10.0.1.1"))
MANUAL = Fate(False, (Fault("manual", session=A),))
BEFORE = left_out.rebooted([Had(A, ("erp",)), Had(B, ("erp",))])
WITH_B = BootFacts((B,), (Luns((0,), ("erp",)),))


def left(boot=WITH_B, fates=(MANUAL,), paths=2):
    sessions = BEFORE
    for fate in fates:
        sessions = left_out.followed(sessions, boot, {"erp": paths}, lambda _, fate=fate: fate)
    return [each.session for each in sessions if each.faults]


def test_a_session_is_left_out_only_if_the_boot_is_known_not_to_try_it():
    assert left() == left(fates=(Fate(None), MANUAL)) == left(fates=(MANUAL, Fate(True))) == [A]
    assert left(fates=(Fate(None),)) == left(fates=(Fate(True), MANUAL)) == []


def test_a_session_without_its_lun_is_not_left_out():
    assert left(BootFacts(WITH_B.sessions, WITH_B.luns, unused=(A,))) == []


def test_a_session_is_forgotten_once_its_loss_is_accepted():
    assert left_out.followed(BEFORE, WITH_B, {"erp": 1}, lambda _: MANUAL) == (Had(B, ("erp",)),)


def titles(patterns, sessions, *, states=("up", "up"), link="up", portals=(A.portal, B.portal)):
    """Return the titles of a node with the LUNs erp and log, whose targets share two portals."""
    initiators = tuple(
        Initiator(f"10.0.{n}.9", "iscsi", each, f"10.0.{n}.0/24") for n, each in enumerate((link, "up"))
    )
    targets = tuple(Target(f"iqn.log@{portal}", "iqn.log") for portal in dict.fromkeys(portals))
    nexuses = tuple((place, place % len(targets), state) for place, state in enumerate(states))
    report = FabricReport(0, initiators, targets, nexuses, profiles=patterns, luns=((0, 1), (1, 1)), watched=0)
    had = [Had(each, ("erp",), awaited=True, faults=MANUAL.faults) for each in sessions]
    told = left_out.not_logged_in(had, lambda _: MANUAL, marks)
    san = building.build([graph.ReportedSan("n1", report, ("erp", "log"), left_out=told)])
    return [title_of(each, san, Names(lambda _: None, {})) for each in causes(san)]


@pytest.mark.parametrize(("pattern", "sessions"), [("gu", [A]), ("gg", [A, B])])
def test_a_target_that_shares_its_portals_is_not_blamed_on_the_array(pattern, sessions):
    assert titles((pattern, "uu"), sessions) == ["n1 has not logged in for LUN erp since its restart"]


def test_another_lun_that_is_gone_keeps_its_cause():
    assert titles(("gu", "gg"), [A])[0] == "LUN log is not presented to any node"


def test_a_port_without_link_comes_first():
    assert titles(("gu", "gu"), [A], states=("gone", "up"), link="down") == ["n1 10.0.0.9 (fabric A): link is down"]


def test_one_session_does_not_explain_two_paths_at_its_portal():
    found = titles(("gg", "uu"), [A], portals=(A.portal, A.portal))
    assert found == ["LUN erp is not presented to any node"]


SESSIONS = {
    "its own portal only": ("gguu", [("array-a1", 0)], [0]),
    "two portals": ("gruu", [("array-a1", 0), ("array-a2", 0)], [0, 1]),
    "a failed path was tried": ("duuu", [("array-a1", 0)], []),
    "a second session brings no path": ("guuu", [("array-a1", 1)], []),
    "a redirected session": ("-guu", [("array-a1", 0)], [1]),
    "more paths than redirected sessions": ("gguu", [("name", 0)], []),
}


@pytest.mark.parametrize(("pattern", "sessions", "paths"), SESSIONS.values(), ids=SESSIONS)
def test_the_paths_that_missing_logins_explain(pattern, sessions, paths):
    logins = NotLoggedIn((Lacking(marks(["lun"]), tuple(sessions)),), ())
    by_lun = untried.untried_paths(node("n1", fc(), {"lun": pattern}).report, ["lun"], logins)
    assert [*graph.members(by_lun.get("lun", 0))] == paths


DISABLED, WITHOUT_COMMAND = Fault("disabled", "iscsid.service"), Fault("nompath", "grub")


@pytest.mark.parametrize(
    ("faults", "clause"),
    [
        ([DISABLED, DISABLED], "run `systemctl enable iscsid.service`"),
        ([DISABLED, WITHOUT_COMMAND], "run `systemctl enable iscsid.service`, and change the other settings"),
        ([WITHOUT_COMMAND], "change that setting"),
    ],
)
def test_a_remedy_has_each_command_once(faults, clause):
    assert untried.changes(faults) == clause


@pytest.mark.parametrize(
    ("fields", "phrases"),
    [
        pytest.param({"iscsi": True}, ["systemctl", "iscsiadm"], id="iSCSI"),
        pytest.param({"nvme": True, "more": 3}, ["systemctl", "nvme connect-all", "other settings"], id="NVMe"),
        pytest.param({"iscsi": True, "changed": True}, ["iscsiadm"], id="repaired already"),
    ],
)
def test_a_remedy_has_only_the_steps_that_are_due(fields, phrases):
    remedy = untried.remedy("n1", NotLoggedIn((), (DISABLED,), **fields))
    assert [
        step for step in ("systemctl", "iscsiadm", "nvme connect-all", "other settings") if step in remedy
    ] == phrases


def test_two_reasons_are_named_and_the_others_counted():
    faults = [Fault("disabled", unit) for unit in "abc"]
    assert untried.reasons(faults[:2]) == "a is disabled; b is disabled"
    assert untried.reasons(faults, more=2) == "a is disabled; b is disabled; and 3 more"


def test_each_lun_needs_its_own_entry_in_the_wwids_file():
    assert untried.with_luns([DISABLED, Fault("wwids")], ["a", "b"]) == [
        DISABLED,
        Fault("wwids", "a"),
        Fault("wwids", "b"),
    ]
