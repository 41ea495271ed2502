"""The steps that a remedy has, and the conditions for each."""

import pytest
from msgspec.structs import replace

from pathfleet.core.fabric.causes.causes import Cause
from pathfleet.core.fabric.causes.remedies import remedy
from pathfleet.core.fabric.model.building import build
from pathfleet.core.fabric.model.naming import Names
from pathfleet.core.maps.nvme import Association
from pathfleet.core.report.fabric import Initiator, Target
from tests.core.fabric.failures import NAMES, san, sessions, shown, with_ports
from tests.core.fabric.reports import fc, iscsi, node
from tests.core.tables import table


@pytest.mark.parametrize(
    ("others", "warns"),
    [
        ([], True),
        ([Cause("unsteady:fabric:B", "fabric", "unsteady", 2)], True),
        ([Cause("fabric:B", "fabric", "down", 2)], False),
        ([Cause("array-port:b1", "array-port", "down", 2)], False),
    ],
)
def test_the_other_fabric_is_left_alone_unless_more_needs_repair(others, warns):
    cause = Cause("fabric:A", "fabric", "down", 1)
    assert remedy(cause, [cause, *others]).endswith("Leave the other fabric alone.") is warns


@pytest.mark.parametrize(
    ("pairs", "kind", "state", "check"),
    [
        (fc(), "connection", "down", "zoning"),
        (iscsi(), "connection", "down", "route and firewall"),
        (fc(), "host-port", "down", "cable"),
        (fc(), "host-port", "isolated", "zoning and login"),
        (iscsi(), "host-port", "isolated", "VLAN"),
        (fc(), "fabric", "isolated", "zone set"),
    ],
)
def test_the_first_check_fits_the_medium_and_the_link(pairs, kind, state, check):
    cause = Cause(f"{kind}:x", kind, state, 1)
    assert check in remedy(cause, [cause], build([node("n1", pairs)]))


@pytest.mark.parametrize(("has_agents", "by_hand"), [(True, False), (False, True)])
def test_a_deleted_lun_is_removed_by_hand_only_without_agents(has_agents, by_hand):
    cause = Cause("lun:db", "lun", "down", 1, luns=("db",))
    steps = remedy(cause, [cause], names=Names({}.get, {}, has_agents=has_agents))
    assert ("`multipath -f MAP`" in steps) is by_hand


def with_size_0(graph, paths):
    return replace(graph, luns=tuple(replace(group, empty=paths & group.paths) for group in graph.luns))


NVME_TCP = san("xu", pairs=iscsi("nqn.x"))
#: By step, a failure whose remedy has it, and then similar ones whose remedies do not.
STEPS = {
    "target port at its other end": (
        san("XXuu", pairs=with_ports(fc("down"), direct=True, fabric=None, switch=None)),
        san("XXuu"),
    ),
    "storage rescan": (san("guuu"), san("duuu"), build([node("n1", fc(), {"eui.1": "guuu"})])),
    "first run `pathfleet storage rescan`": (san("guuu"), san("gggg")),
    "After mapping, run `pathfleet storage rescan`": (san("gggg"), build([node("n1", fc(), {"eui.1": "dddd"})])),
    "have size 0": (
        with_size_0(san("XXuu"), 0b1100),
        with_size_0(san("XX--"), 0b0001),
        with_size_0(san("XX--/xxuu"), 0b0100),
    ),
    "port group is not active for it": (san("auau"), san("dudu"), san("auau/auau")),
    "`pathfleet status n1 --all`": (san("duuu"), san("dudu")),
    "Map it there again on the array, or check its ALUA": (san("dudu"), san("dddd")),
    "Map them to the nodes again on the array, or check their ALUA": (san("dddd/dddd"), san("dddd")),
    "Take no path out": (san("uuuu", stalled=(0,)), san("uuuu", stalled=(0,), silent=(0,))),
    "check the MTU": (san("uu", pairs=iscsi("nqn.x"), stalled=(0,)), san("uuuu", stalled=(0,))),
    "failover of the array can also help": (san("xbxb"), san("xuxu")),
    "It can also be controller 1": (
        san("xuxx", pairs=fc()[:2] + with_ports(fc()[2:], link="down")),
        san("xuuu"),
        san("xu", pairs=fc()[:2]),
    ),
    "given up, so run `nvme connect`": (
        sessions(NVME_TCP, "gone"),
        NVME_TCP,
        sessions(san("xu", pairs=iscsi()), "gone"),
    ),
    "If not, run `nvme connect`": (sessions(san("uxuu", pairs=fc(array="nqn.x")), "gone"), sessions(NVME_TCP, "gone")),
    "HBA port is Error. With lpfc": (san("xxuu", pairs=with_ports(fault="Error")), san("XXuu")),
    "state of the HBA port": (
        san("xxuu", pairs=with_ports(fault="Offline")),
        san("xxuu", pairs=with_ports(fault="`id`")),
    ),
    "The port is host3.": (san("xxuu", pairs=with_ports(host="host3")), san("xxuu")),
    "Its cable leads to": (san("XXuu"), san("xuuu")),
    "Leave the other fabric alone": (san("XXuu", "XXuu"), san("xxuu", "xxuu"), san("XXuu")),
    "Replace the cable": (san("mmuu", "uuuu"), san("mumu", "mumu")),
}


@pytest.mark.parametrize("step", STEPS)
def test_a_step_is_advised_only_where_it_helps(step):
    helped, *others = (" ".join(cause.remedy for cause in shown(graph)) for graph in STEPS[step])
    assert step in helped
    assert [steps for steps in others if step in steps] == []


@table(
    "pattern",
    {"disk is gone": "guuu", "one path": "duuu", "marginal port": "mmuu", "unmapped at a controller": "dudu"},
)
def test_an_audit_advises_neither_pathfleet_nor_to_remove_a_working_lun(pattern):
    (cause,) = shown(san(pattern), replace(NAMES, has_agents=False))
    assert "pathfleet" not in cause.remedy
    assert "multipath -f" not in cause.remedy


def test_a_deleted_lun_is_flushed_by_the_name_of_its_map():
    (cause,) = shown(san("dddd/uuuu"), replace(NAMES, has_agents=False, map_name=lambda *_: "mpatha"))
    assert "`multipath -f mpatha`" in cause.remedy


def test_a_reachable_nvme_port_gets_only_its_own_connect():
    port = Initiator("0x1", "nvme-fc", "up", "wwn", 1, nvme_targets=("0x2a", "0x2b"))
    pairs = [(port, Target(name, "nqn.x", switch=1)) for name in port.nvme_targets]
    own, other = (Association("fc", "nqn.x", f"nn-0x2:pn-0x002{end}", "", "nn-0x9:pn-0x01") for end in "AB")
    names = replace(NAMES, given_up=lambda _: [own, other, replace(own, nqn="`id`")])
    (cause,) = shown(sessions(san("xu", pairs=pairs), "gone"), names)
    assert cause.title.endswith("is reachable, but has no NVMe connection")
    assert f"so run `{own.command}` on n1 after" in cause.remedy
    assert cause.action == "check NVMe on the array"


@pytest.mark.parametrize(
    ("luns", "is_nvme", "connects"),
    [
        ({"36": "uu", "eui.1": "du"}, True, False),
        ({"36": "uu", "eui.1": "gu"}, True, True),
        ({"36": "uu", "eui.1": "ug"}, False, False),
        ({"36": "du", "eui.1": "-u"}, False, False),
    ],
)
def test_a_failed_nvme_connection_beside_scsi_is_not_blamed_on_the_mapping(luns, is_nvme, connects):
    port = Initiator("0x1", "fc", "up", "wwn", 1, without_nvme=("0x2a",))
    pairs = [(port, Target(name, "0x2", switch=1)) for name in ("0x2a", "0x2b")]
    lost = Association("fc", "nqn.x", "nn-0x2:pn-0x2a", "", "nn-0x9:pn-0x1")
    (cause,) = shown(build([node("n1", pairs, luns)]), replace(NAMES, given_up=lambda _: [lost]))
    assert ("NVMe connections of" in cause.title, cause.action == "check NVMe on the array") == (is_nvme, is_nvme)
    assert (lost.command in cause.remedy) == connects


@table(
    "graph, action",
    {
        "NVMe has given up": (sessions(NVME_TCP, "gone"), "try `nvme connect` first"),
        "NVMe retries": (NVME_TCP, None),
        "no link": (sessions(san("xu", pairs=with_ports(iscsi("nqn.x"), link="down")), "gone"), None),
        "iSCSI is logged out": (sessions(san("xu", pairs=iscsi()), "gone"), "try an iSCSI login first"),
        "iSCSI retries": (san("xu", pairs=iscsi()), None),
    },
)
def test_a_new_attempt_comes_first_if_the_host_makes_none(graph, action):
    first = shown(graph)[0].action
    assert (first if first.startswith("try") else None) == action
