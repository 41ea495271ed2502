"""A node record without a session pages only if it lacks for LUNs, and no other problem is about its portal."""

from msgspec.structs import replace

from pathfleet.core.doctor.findings import Match
from pathfleet.core.doctor.rules import logins
from pathfleet.core.fabric.maintenance.window_status import Planned
from pathfleet.core.fabric.model.graph import Weakness
from pathfleet.core.facts.boot.facts import Session
from pathfleet.core.facts.boot.left_out import Lacking, NotLoggedIn
from pathfleet.core.facts.logins import Pathless
from pathfleet.core.report.examination import UNSCANNED, Examination, LocalMatch, marks
from tests.core.doctor.logged import audit, log, message, with_agents
from tests.core.doctor.published import cause
from tests.core.fabric.reports import fc, iscsi
from tests.core.fabric.small_cluster import column
from tests.core.tables import table

#: The node has a session to the first of these two portals.
FIRST = Session("iscsi", "iqn.x", "10.1.0.1", "3260", "default")
SECOND = replace(FIRST, address="10.2.0.1")
LACKING = Pathless(lacking=(SECOND,))
LEFT_OUT_AT_BOOT = NotLoggedIn((Lacking(marks(["lun"]), ((SECOND.portal, 0),)),), ())
FEWER_THAN_PEERS = Weakness("n1", frozenset(["lun"]), paths=1, best=2)
IN_MAINTENANCE = Planned(nodes=frozenset(["n1"]))


def node(pathless=LACKING, *events, name="n1", letters="u", sessions=None, not_logged_in=None, traits=None, **more):
    """Return a node with one connection for each of these letters."""
    if sessions:
        more["reported"] = {"nexuses": tuple((place, place, state) for place, state in enumerate(sessions))}
    examination = Examination(1, pathless=pathless, not_logged_in=not_logged_in, traits=traits or {})
    luns = {"lun": letters} if letters else {}
    options = {"examination": examination, "log": log(*events)} | more
    if not letters:
        options["fabric"] = None
    return column(name, luns, pairs=iscsi()[: len(letters)], **options)


def failed_login(kind, record=SECOND, **more):
    return message(kind, target=f"{record.target}@{record.portal}", **more)


def outcomes(examined, rule=logins.login_without_session):
    return ["advice" if match.is_advice or rule.is_advice else "alert" for match in rule.matches(examined)]


@table(
    ("examined", "expected"),
    {
        "a portal lacks its session": (with_agents(node()), ["alert"]),
        "the node has logged in since": (with_agents(node(letters="uu")), []),
        "the session was lost, which has a cause": (with_agents(node(letters="ug", sessions=("up", "gone"))), []),
        "so was one without paths": (with_agents(node(letters="u-", sessions=("up", "gone"))), []),
        "its paths are returning": (with_agents(node(letters="ur", sessions=("up", "down"))), []),
        "the boot left it out, which has a cause": (with_agents(node(not_logged_in=LEFT_OUT_AT_BOOT)), []),
        "the loss of another portal hides nothing": (with_agents(node(letters="g", sessions=("gone",))), ["alert"]),
        "it was decommissioned": (with_agents(node(reported={"decommissioned": (SECOND.portal,)})), ["advice"]),
        "another portal was": (with_agents(node(reported={"decommissioned": (FIRST.portal,)})), ["alert"]),
        "the comparison of nodes warns": (with_agents(node(), weaknesses=(FEWER_THAN_PEERS,)), ["advice"]),
        "that is only advice": (
            with_agents(node(), weaknesses=(replace(FEWER_THAN_PEERS, is_usual=True),)),
            ["alert"],
        ),
        "it warns about another node": (
            with_agents(node(), weaknesses=(replace(FEWER_THAN_PEERS, node="n2"),)),
            ["alert"],
        ),
        "it may be unused": (with_agents(node(Pathless(stale=(SECOND,)))), ["advice"]),
        "it may be unused, in maintenance": (with_agents(node(Pathless(stale=(SECOND,))), planned=IN_MAINTENANCE), []),
        "a new node has no session at all": (
            with_agents(node(Pathless(stale=(FIRST,), unopened=(FIRST,)), letters="")),
            ["advice"],
        ),
        "the node has left iSCSI behind": (with_agents(node(Pathless(unopened=(SECOND,)))), []),
        "an audit without a reason": (audit(node()), ["advice"]),
        "an audit shows a refusal": (audit(node(LACKING, failed_login("chap-rejected"))), ["alert"]),
        "an audit shows no answer": (audit(node(LACKING, failed_login("portal-unreachable"))), ["advice"]),
    },
)
def test_whether_a_missing_login_is_a_problem(examined, expected):
    assert outcomes(examined) == expected


def test_nodes_that_lack_the_same_portal_are_one_problem():
    examined = with_agents(node(), node(name="n2"), node(Pathless(lacking=(replace(SECOND, port="3261"),)), name="n3"))
    assert [match.nodes for match in logins.login_without_session.matches(examined)] == [("n1", "n2"), ("n3",)]


@table(
    ("events", "reasons"),
    {
        "no message": ([], []),
        "a wrong secret": ([failed_login("chap-rejected")], ["chap-rejected"]),
        "it was repaired": ([failed_login("chap-rejected", is_over=True)], []),
        "at another portal": ([failed_login("chap-rejected", FIRST)], []),
        "the last of two faults": (
            [failed_login("chap-rejected", ago=600), failed_login("initiator-rejected")],
            ["initiator-rejected"],
        ),
    },
)
def test_a_missing_login_has_the_reason_of_its_own_portal(events, reasons):
    (match,) = logins.login_without_session.matches(with_agents(node(LACKING, *events)))
    assert [event.kind for event in match.evidence.events] == reasons
    assert "-T iqn.x -p 10.2.0.1:3260" in logins.login_without_session.remedy_of(match)


FEW_PATHS = Match("lun", "lun", "", ("n1", "n2"))
REFUSED = failed_login("chap-rejected")


@table(
    ("n1", "n2", "logs_in", "reasons"),
    {
        "both lack a login": (node(), node(name="n2"), True, 0),
        "one has all its sessions": (node(), node(None, name="n2"), False, 0),
        "both are refused": (node(LACKING, REFUSED), node(LACKING, REFUSED, name="n2"), True, 2),
        "only one is refused": (node(LACKING, REFUSED), node(name="n2"), True, 0),
    },
)
def test_a_login_is_the_first_step_only_if_it_helps_each_node(n1, n2, logs_in, reasons):
    match = logins.if_not_logged_in(with_agents(n1, n2), FEW_PATHS)
    assert ("--login" in logins.login_without_session.remedy_of(match) and match != FEW_PATHS) == logs_in
    assert len(match.evidence.events) == reasons


NO_ISCSID = Examination(1, (LocalMatch("iscsid-not-running", "warning", "node", "n1", ""),))
SECOND_DOWN = {"letters": "ud", "sessions": ("up", "down")}


@table(
    ("n1", "port", "starts_iscsid"),
    {
        "the session waits for iscsid": (node(examination=NO_ISCSID, **SECOND_DOWN), SECOND.portal, True),
        "iscsid runs": (node(**SECOND_DOWN), SECOND.portal, False),
        "the session of this port works": (node(examination=NO_ISCSID, **SECOND_DOWN), FIRST.portal, False),
        "Fibre Channel needs no iscsid": (
            column(pairs=fc()[:1], luns={"lun": "d"}, examination=NO_ISCSID, reported={"nexuses": ((0, 0, "down"),)}),
            "a",
            False,
        ),
    },
)
def test_the_first_step_of_a_failed_port_is_iscsid_if_its_sessions_need_that(n1, port, starts_iscsid):
    down = Match("cause", "array-port:x", "", ("n1",), cause=cause("array-port:x", "lun", ports=(port,)))
    assert (logins.if_without_iscsid(with_agents(n1), down).wording.action == "start iscsid") == starts_iscsid


@table(
    ("session", "state", "codes"),
    {
        "iSCSI": (SECOND, {}, ["session-without-disks"]),
        "NVMe": (replace(SECOND, transport="tcp"), {}, ["nvme-without-namespace"]),
        "its disks were lost": (SECOND, {"letters": "ug"}, []),
        "its node is offline": (SECOND, {"online": False}, []),
    },
)
def test_a_session_without_disks_is_advice_unless_another_problem_explains_it(session, state, codes):
    examined = with_agents(node(Pathless(diskless=(session,)), **state))
    rules = (logins.session_without_disks, logins.nvme_without_namespace)
    assert [rule.code for rule in rules if outcomes(examined, rule)] == codes


UNSCANNED_LUN = node(None, letters="uu", traits={UNSCANNED: marks(["lun"]) + "=host3"})


@table(
    ("examined", "command"),
    {
        "with agents": (with_agents(UNSCANNED_LUN), "`pathfleet storage rescan`"),
        "in an audit": (audit(UNSCANNED_LUN), "`echo '- - -' | tee /sys/class/scsi_host/host3/scan`"),
    },
)
def test_an_unscanned_lun_gets_a_command_that_its_node_has(examined, command):
    (match,) = logins.luns_not_scanned.matches(examined)
    assert command in logins.luns_not_scanned.remedy_of(match)
    assert outcomes(replace(examined, weaknesses=(FEWER_THAN_PEERS,)), logins.luns_not_scanned) == []
