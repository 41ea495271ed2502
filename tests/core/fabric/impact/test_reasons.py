"""The answer of `impact` beside faults, maintenance and unknown storage, and the words for it."""

import pytest
from msgspec.structs import replace

from pathfleet.core.fabric.causes.causes import Cause
from pathfleet.core.fabric.impact.answer import Loss
from pathfleet.core.fabric.impact.impact import impact, with_users
from pathfleet.core.fabric.model.building import build
from pathfleet.core.report.cause_users import AffectedUser, Blocked
from pathfleet.core.report.examination import mark
from pathfleet.core.report.fabric import BareDisk, Detour, Impaired, Omission, PhysicalPort
from pathfleet.core.report.users import GUEST, Users
from tests.core.fabric.reports import NOW, asked, fc, iscsi, node
from tests.core.fabric.work import VM, bonded, in_maintenance, n1, n2
from tests.core.tables import table

A, B = (0, 1), (2, 3)
ETH0, ETH1 = (PhysicalPort("eth0", "up"),), (PhysicalPort("eth1", "up"),)
FIRST_ADDRESS = "host-port:n1/10.1.0.9"
TWO_ARRAYS = node("n1", fc() + fc(array="second"), {"lun": "uuuu----", "other": "----uuuu"})
ONE_SCSI_HOST = [(replace(port, host=f"host-{port.name}"), target) for port, target in fc()]


def at_port(name):
    return f"{mark('lun')}=array-{name}"


def second_address(**fields):
    """Return n1 with its first iSCSI network on eth0, and these fields for the second."""
    first, (port, target) = iscsi(physical=(ETH0, ETH1))
    return node("n1", [first, (replace(port, **fields), target)])


@table(
    ("report", "part", "answer", "reason"),
    {
        "the spare has size 0": (
            replace(n1("uuu-"), empty=at_port("b1")),
            "fabric:A",
            "no",
            "last path, because others have size 0",
        ),
        "its own path has size 0": (
            replace(n1("uu--"), empty=at_port("a1")),
            "fabric:A",
            "no",
            "lose their last path",
        ),
        "the only path needs a rescan": (
            replace(n1("u---"), empty=at_port("a1")),
            "fabric:A",
            "no",
            "no path already",
        ),
        "the spare rejects requests": (
            replace(n1("uus-"), rejecting=at_port("b1")),
            "fabric:A",
            "no",
            "reject large requests",
        ),
        "the spare hangs": (n1(silent=B), "fabric:A", "no", "wait for such paths"),
        "the spare will wait for its sibling": (
            node("n1", ONE_SCSI_HOST, silent=(2,)),
            "fabric:A",
            "no",
            "wait for such paths",
        ),
        "the hanging sibling goes": (
            node("n1", ONE_SCSI_HOST, {"lun": "--uu"}, silent=(2,)),
            "array-port:array-b1",
            "without-spare",
            "single point of failure",
        ),
        "the spare is slow": (
            n1(impaired=(Impaired(2, NOW, 9), Impaired(3, NOW, 9)), even=A),
            "fabric:A",
            "no",
            "lossy or flapping",
        ),
        "marginal with or without it": (n1("ddmm"), "fabric:A", "without-spare", "single point of failure"),
        "standby with or without it": (n1("ddss", down=A), "fabric:A", "without-spare", "nothing more is lost"),
        "a failed port": (n1(down=(0,)), "array-port:array-a1", "yes", "nothing more is lost"),
        "a failed path": (n1("duuu"), "array-port:array-a1", "yes", "no LUN loses a path"),
        "half of it is down": (n1(down=(0,)), "fabric:A", "without-spare", "single point of failure"),
        "everything is down": (n1(down=A + B), "fabric:A", "no", "have no other"),
        "the LUN waits for another part": (n1("dddd", down=B), "fabric:A", "without-spare", "none already"),
        "a node without paths": (n1(down=A + B), "node:n1", "yes", "works; first move or stop what uses LUNs there"),
        "separate cables": (second_address(), FIRST_ADDRESS, "without-spare", "single point of failure"),
        "VLANs on one cable": (second_address(physical=ETH0), FIRST_ADDRESS, "no", "last path"),
        "a route over its cable": (
            second_address(detours=(Detour("eth0", ("10.2.0.1:3260",), ETH0),)),
            FIRST_ADDRESS,
            "no",
            "last path",
        ),
        "such a route to another portal": (
            second_address(detours=(Detour("eth0", ("10.9.0.1:3260",), ETH0),)),
            FIRST_ADDRESS,
            "without-spare",
            "single point of failure",
        ),
        "a truncated report": (n1(cut=1), "fabric:A", "cannot-tell", "depend on it is known"),
    },
)
def test_the_gravest_reason_is_given(report, part, answer, reason):
    result = asked([report], part)
    assert result.answer == answer
    assert result.reason.endswith(reason)


@table(
    ("report", "part", "doubt"),
    {
        "an unknown controller": (
            node("n1", fc(groups=(1, 2, None)), {"lun": "u-u---"}),
            "controller:array/1",
            "the controller of the remaining",
        ),
        "only an unknown controller": (
            node("n1", fc(groups=(1, 2, None)), {"lun": "--u---"}),
            "controller:array/1",
            "the controller of the remaining",
        ),
        "a disk at an unknown controller": (
            node("n1", fc(groups=(1, 2, None)), bare=(BareDisk("sda", 1), BareDisk("sdb", 2, users=("/srv",)))),
            "controller:array/1",
            "has no map",
        ),
        "a hidden cable": (second_address(physical=None, among=()), FIRST_ADDRESS, "Open vSwitch"),
        "namespaces behind it": (n1(omitted=(Omission("namespaces", 1, A),)), "fabric:A", "may depend on it"),
        "namespaces elsewhere": (n1(omitted=(Omission("namespaces", 1, B),)), "fabric:A", None),
        "a port of the same node": (n1(cut=1), "host-port:n1/a", "may depend on it"),
        "a port of another node": (n1(cut=1), "host-port:n2/b", None),
        "the node itself goes": (n1(cut=1, bare=(BareDisk("sda", 0),)), "node:n1", None),
    },
)
def test_storage_that_may_need_the_part_leaves_a_doubt(report, part, doubt):
    result = asked([report, node("n2", fc()[2:], {})], part)
    assert [doubt in entry.reason for entry in result.doubts] == ([True] if doubt else [])
    assert (result.answer == "cannot-tell") == bool(doubt)


@table(
    ("report", "held", "part", "answer", "blames_window"),
    {
        "the spare": (n1(), "fabric:B", "fabric:A", "no", True),
        "an unused part": (n1("uu--"), "fabric:B", "fabric:A", "no", False),
        "only the window harms the LUN": (n1("--uu"), "fabric:B", "fabric:A", "yes", False),
        "the other half of a bond": (bonded(), "interface:n1/eth1", "interface:n1/eth0", "no", True),
    },
)
def test_parts_in_maintenance_are_no_spare(report, held, part, answer, blames_window):
    graph = in_maintenance([report], held)
    result = impact(graph, [graph.parts[part]])
    assert (result.answer, "in maintenance" in result.reason) == (answer, blames_window)


@table(
    ("held", "unknown", "answer", "doubts"),
    {
        "silent": ((), ("n2",), "cannot-tell", 0),
        "silent in maintenance": (("node:n2",), ("n2",), "without-spare", 0),
        "running in maintenance": (("node:n2",), (), "cannot-tell", 1),
    },
)
def test_only_a_silent_node_in_maintenance_is_excused_for_unknown_luns(held, unknown, answer, doubts):
    graph = in_maintenance([n1(), n2(cut=1)], *held)
    result = impact(graph, [graph.parts["fabric:A"]], unknown=unknown)
    assert (result.answer, len(result.doubts)) == (answer, doubts)


def test_a_weakened_bond_is_no_single_point_beside_another_cable():
    report = node(
        "n1",
        iscsi(physical=(ETH0 + ETH1, (PhysicalPort("eth2", "up"),))),
        {"a": "-u", "b": "uu", "c": "u-", "d": "d-"},
    )
    assert asked([report], "interface:n1/eth0").single == (Loss(("n1",), ("c",), ("interface:n1/eth1",)),)


@table(
    ("pattern", "failed", "fields", "helps"),
    {
        "the spare": ("uudd", "fabric:B", {}, True),
        "the part itself": ("dduu", "fabric:A", {}, False),
        "the part itself, without any path": ("dddd", "fabric:A", {}, True),
        "a part that the LUN does not use": ("uu--", "fabric:B", {}, False),
        "this LUN": ("uudd", "fabric:B", {"kind": "path", "luns": ("lun",)}, True),
        "another LUN": ("uudd", "fabric:B", {"kind": "path", "luns": ("other",)}, False),
        "marginal paths": ("uumm", "fabric:B", {"state": "unsteady"}, True),
        "paths that are sound here": ("uuuu", "fabric:B", {"state": "unsteady"}, False),
        "hanging paths": ("uuuu", "fabric:B", {"id": "stalled:fabric:B"}, True),
    },
)
def test_repair_first_what_gives_paths_back(pattern, failed, fields, helps):
    graph = build([n1(pattern)])
    cause = replace(Cause(failed, "fabric", "down", graph.parts[failed].through), **fields)
    assert bool(impact(graph, [graph.parts["fabric:A"]], [cause]).repair_first) == helps


@pytest.mark.parametrize(
    ("pattern", "pauses", "pause"),
    [
        ("uuuu", (5, 7, 9, None), 7),
        ("uduu", (5, 7, 9, 9), 5),
        ("uuuu", (5, None, 9, 9), None),
        ("uudd", (5, 5, 5, 5), None),
    ],
)
def test_io_pauses_for_the_slowest_path_that_goes(pattern, pauses, pause):
    assert asked([n1(pattern, pauses=pauses)], "fabric:A").pause == pause


@table(
    ("report", "part", "limits"),
    {
        "a fabric with switches": (TWO_ARRAYS, "fabric:A", []),
        "a controller": (n1(), "controller:array/1", []),
        "no ALUA": (node("n1", fc(groups=(None, None))), "array-port:array-a1", ["The array does not tell"]),
        "an IP network": (node("n1", iscsi()), "fabric:A", ["Hosts cannot see Ethernet"]),
        "VLANs": (second_address(physical=ETH0), FIRST_ADDRESS, ["All addresses and VLANs"]),
        "an old agent": (n1(watched=None), "fabric:A", ["The release of pathfleet on n1"]),
        "an old agent that goes": (n1(watched=None), "node:n1", []),
    },
)
def test_the_answer_says_what_hosts_cannot_see(report, part, limits):
    for text, start in zip(asked([report], part).limits, limits, strict=True):
        assert text.startswith(start)


@pytest.mark.parametrize(
    ("pattern", "effect", "stopped"), [("uudd", "no-path", 1), ("uuss", "standby", 0), ("uuuu", "no-spare", 0)]
)
def test_guests_share_the_fate_of_their_luns(pattern, effect, stopped):
    def blocked(places):
        return Blocked(tuple(AffectedUser(name, GUEST, "VM 200", "no-path") for name, _luns in places))

    result = with_users(asked([n1(pattern)], "fabric:A"), {"n1": Users(users=(VM,))}, blocked)
    assert ([user.effect for user in result.users], len(result.stopped)) == ([effect], stopped)
