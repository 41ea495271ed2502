"""The use of LUN `w` on node n1 means the same to alerts, `impact`, guards and the page of the LUN."""

import pytest
from msgspec.structs import replace

from pathfleet.core.matrix.expectation import Expected
from pathfleet.core.report import users
from pathfleet.core.report.cause_users import Blocked
from pathfleet.core.report.notes import CLUSTER, Notes
from pathfleet.core.report.users import GUEST, HIDEPID
from pathfleet.core.use import reports, texts
from pathfleet.core.use.states import use_of
from tests.core.matrix.reports import MAP, agent, host, pve
from tests.core.use.sites import BARE, FIO, LOST, PEER, SRV, STOPPED, VG, VM, W, having, node, site

DEAD = replace(MAP, maps={"w": replace(MAP.maps["w"], state="failed", paths_active=0)})
#: The evidence, the state, the kind of need, and whether the LUN is protected from the hint to retire it.
CASES = {
    "guest": (site(node(VM, VG)), "in-use", None, True),
    "program": (site(node(FIO)), "in-use", None, True),
    "mount without the executor": (site(node(users=having(SRV, by_open_devices=False))), "in-use", None, True),
    "guest without multipathd": (site(node(VM, info=agent("not-responding"))), "in-use", None, True),
    "single path": (site(node(fabric=BARE)), "in-use", None, False),
    "ended user": (site(node(users=having(ended=(FIO,)))), "needed", "ended-user", False),
    "storage": (site(expected=Expected(None, ("prod",))), "needed", "storage", True),
    "setting": (site(expected=Expected(named=frozenset(["n1"]))), "needed", "setting", False),
    "fstab": (site(node(fstab={"/srv": "w"}, **LOST)), "needed", "fstab", False),
    "stopped guest": (site(stopped=STOPPED), "needed", "stopped-guest", True),
    "standby": (site(node(), PEER), "needed", "standby", False),
    "lost standby": (site(node(**LOST), PEER), "needed", "standby", False),
    "standby of ended user": (
        site(node(), node(name="n2", users=having(ended=(FIO,)))),
        "needed",
        "standby",
        False,
    ),
    "standby of a dead node": (site(node(), node(VM, name="n2", online=False)), "needed", "standby", False),
    "nothing": (site(), "unused", None, False),
    "dead before multipathd": (site(node(report=None, had=DEAD, info=agent("not-running"))), "unused", None, False),
    "leftover volume": (site(node(VG)), "unused", None, True),
    "leftover volume elsewhere": (site(node(), node(VG, name="n2")), "unused", None, False),
    "guest on another LUN": (site(node(replace(VM, luns=frozenset("x")))), "unused", None, False),
    "storage of other nodes": (site(expected=Expected(frozenset(["n2"]), ("prod",))), "unused", None, False),
    "never had it": (site(node(report=None), PEER), "unused", None, False),
    "on demand": (site(node(), PEER, notes=Notes(on_demand=(CLUSTER,))), "unused", None, False),
    "fstab has another LUN": (site(node(fstab={"/srv": "x"}, **LOST)), "unused", None, False),
    "fstab lacks another device": (site(node(fstab={"/srv": ""})), "unused", None, False),
    "fstab may lack this device": (site(node(fstab={"/srv": ""}, **LOST)), "unknown", None, False),
    "without multipathd": (site(node(info=agent("not-running"), **LOST)), "unknown", None, False),
    "not examined": (site(node(examination=None)), "unknown", None, False),
    "no executor": (site(node(users=having(VG, by_open_devices=False))), "unknown", None, True),
    "hidepid": (site(node(users=having(unseen=HIDEPID))), "unknown", None, False),
    "too many users": (site(node(users=having(cut=1))), "unknown", None, False),
    "no users reported": (site(node(users=None)), "unknown", None, False),
    "offline": (site(node(VM, online=False)), "unknown", None, True),
    "no report": (site(PEER), "unknown", None, False),
    "silent peer": (site(node(), node(name="n2", online=False)), "unknown", None, False),
    "unreadable guests": (site(stopped=Blocked(doubts=("A file cannot be read.",))), "unknown", None, False),
    "without the store": (site(is_partial=True), "unknown", None, False),
}


@pytest.mark.parametrize(("evidence", "state", "need", "is_protected"), CASES.values(), ids=CASES)
def test_the_use_of_a_lun(evidence, state, need, is_protected):
    use = use_of("w", "n1", evidence)

    assert (use.state, use.is_protected) == (state, is_protected)
    assert [each.kind for each in use.needs] == [need] * bool(need)
    for text in (texts.idle_sentence([("n1", W)], evidence, str), texts.reason(use) or ""):
        assert ("not in use" in text) == (state in ("needed", "unused"))
        assert ("needed" in text) == (state == "needed")


@pytest.mark.parametrize(
    ("column", "is_current", "is_complete", "kinds"),
    [
        pytest.param(node(VM), True, True, [GUEST], id="reports"),
        pytest.param(node(users=having(VM, cut=1)), True, False, [GUEST, "unnamed"], id="cannot list all"),
        pytest.param(
            node(users=None, values={users.KEY: users.encode([VM], 5)}), True, False, [GUEST, "unnamed"], id="restart"
        ),
        pytest.param(node(VM, info=agent("not-responding")), True, False, [GUEST, "unnamed"], id="multipathd hangs"),
        pytest.param(node(VM, online=False), False, True, [GUEST], id="offline"),
        pytest.param(node(VM, info=agent(age=60, stopped=True)), False, True, [GUEST], id="stopped"),
        pytest.param(host(None, had=MAP, proxmox=pve()), False, False, ["unnamed"], id="no agent"),
    ],
)
def test_which_reports_count(column, is_current, is_complete, kinds):
    assert (reports.is_current(column), reports.is_complete(column)) == (is_current, is_complete)
    assert [user.kind for user in reports.last_reported(column).users] == kinds


@pytest.mark.parametrize(
    ("report", "affected"),
    [
        pytest.param(having(VG), (), id="leftover"),
        pytest.param(having(VM, replace(VG, luns=frozenset("wx"))), (VM, VG), id="leftover on one of its LUNs"),
        pytest.param(having(VG, by_open_devices=False), (VG,), id="a program may have it open"),
        pytest.param(having(VG, unseen=HIDEPID), (VG,), id="a guest may have it open"),
    ],
)
def test_a_leftover_volume_is_no_impact_but_guards_see_it(report, affected):
    assert reports.active_users([node(users=report)])["n1"].users == affected
    assert reports.current_users([node(users=report)])["n1"] == report
