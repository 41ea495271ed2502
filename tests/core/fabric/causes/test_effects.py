"""What a failed part leaves to LUNs."""

import pytest
from msgspec.structs import replace

from pathfleet.core.fabric.model.building import build
from pathfleet.core.report.fabric import BareDisk, Omission, Outage
from tests.core.fabric.failures import NAMES, PORT, san, shown, with_ports
from tests.core.fabric.reports import NOW, fc, node, told
from tests.core.tables import table


@pytest.mark.parametrize(
    ("down", "severity", "effect"),
    [
        ((0,), "warning", "1 LUN on n1 runs on fewer paths."),
        ((0, 1), "warning", "1 LUN on n1 runs on half its paths."),
        ((0, 1, 2), "warning", "1 LUN on n1 runs on its last path."),
        ((0, 1, 2, 3), "error", "LUN lun on n1 has no path: I/O fails or is queued."),
    ],
)
def test_the_effect_names_what_is_left_of_four_paths(down, severity, effect):
    causes = told([node("n1", fc(), down=down)]).values()
    assert {(cause.severity, cause.effect) for cause in causes} == {(severity, effect)}


def test_a_path_that_passes_its_check_does_not_count_without_its_connection():
    (cause,) = told([node("n1", fc(), {"db": "uuuu"}, down=(0, 1))]).values()
    assert cause.effect == "1 LUN on n1 runs on half its paths."


def test_nodes_with_the_same_luns_share_their_cells():
    luns_by_node = {"n1": ("db", "web"), "n2": ("mail",), "n3": ("web", "db")}
    nodes = [node(name, fc(), dict.fromkeys(luns, "duuu"), down=(0,)) for name, luns in luns_by_node.items()]
    (cause,) = told(nodes).values()
    assert cause.luns == ("db", "mail", "web")
    assert [(cells.nodes, cells.luns) for cells in cause.cells] == [
        (("n1", "n3"), ("db", "web")),
        (("n2",), ("mail",)),
    ]


MOUNTED = (BareDisk("sda", 0, users=("/mnt",)),)
UNUSED = "No LUN is known to use it."
NAMESPACES = "On n1, NVMe namespaces whose paths are not reported may depend on it."


def without_luns(**fields):
    """Return a graph in which port a is down, and no LUN has a path over it."""
    return build([node("n1", fc("down"), {"db": "--uu"}, down=(0, 1), **fields)])


@table(
    "graph, severity, effect",
    {
        "standby": (san("xsxs"), "warning", "1 LUN on n1 has only standby paths: the array must fail over."),
        "one of two paths": (san("xu--"), "warning", "1 LUN on n1 runs on half its paths."),
        "not all are halved": (san("XXuu/-xuu"), "warning", "2 LUNs on n1 run on fewer paths."),
        "last beside half": (
            san("XXuu/xxu-"),
            "warning",
            "1 LUN on n1 runs on its last path. 1 LUN on n1 runs on half its paths.",
        ),
        "a stall spares LUNs elsewhere": (san("uuuu/--uu", stalled=(0,)), "error", "I/O to 1 LUN on n1 is stalled."),
        "a hang takes the whole adapter port": (
            san("uduu", silent=(0,), pairs=with_ports(host="host1")),
            "warning",
            "1 LUN on n1 runs on half its paths.",
        ),
        "scattered paths and connections": (
            san("xuuu/xuuu", "xuuu", "xuuu", "uduu"),
            "warning",
            "2 LUNs on 4 nodes run on fewer paths.",
        ),
        "unused": (without_luns(), "info", UNUSED),
        "mounted disk": (without_luns(bare=MOUNTED), "error", "Without a map, /mnt on n1 uses only sda: I/O fails."),
        "disk without known users": (
            without_luns(bare=(BareDisk("sda", 0),)),
            "warning",
            "Without a map, a program on n1 may use only sda: I/O fails.",
        ),
        "disk elsewhere": (without_luns(bare=(BareDisk("sda", 2),)), "info", UNUSED),
        "disk at a flapping port": (
            san(
                "--uu",
                bare=MOUNTED,
                outages=tuple(Outage((0, 1), NOW - ago, NOW - ago + 5) for ago in (300, 200, 100)),
            ),
            "warning",
            "Without a map, /mnt on n1 uses only sda: I/O fails each time.",
        ),
        "namespaces cut off": (without_luns(omitted=(Omission("namespaces", 1, (0,)),)), "error", NAMESPACES),
        "namespaces with a spare": (without_luns(omitted=(Omission("namespaces", 1, (0, 2)),)), "warning", NAMESPACES),
        "namespaces anywhere": (without_luns(omitted=(Omission("namespaces", 1),)), "warning", NAMESPACES),
        "namespaces elsewhere": (without_luns(omitted=(Omission("namespaces", 1, (2,)),)), "info", UNUSED),
        "unreadable disks": (
            without_luns(omitted=(Omission("unreadable", 1, (0,)),)),
            "warning",
            "On n1, disks without a map whose guests and mounts cannot be read may depend on it.",
        ),
        "LUN without a map": (
            build([node("n1", fc("down"), {"db": "----"})]),
            "warning",
            "On n1, LUNs whose paths are not reported now may depend on it.",
        ),
        "LUN without a map beside a known one": (san("XXuu/----"), "warning", "1 LUN on n1 runs on half its paths."),
    },
)
def test_what_depends_on_a_part_decides_the_severity(graph, severity, effect):
    (cause,) = shown(graph)
    assert (cause.severity, cause.effect) == (severity, effect)
    assert ("n1" in cause.nodes) is (severity != "info")


@table(
    "patterns, lost",
    {
        "unmapped over its other connections": (("XXdd",), ""),
        "in standby over its other connections": (("XXbb",), "LUN db on n1 has no path"),
        "unmapped only on another node": (("XX--", "dddd"), "LUN db on n1 has no path"),
    },
)
def test_whether_a_port_is_why_a_lun_has_no_path(patterns, lost):
    (port,) = (cause for cause in shown(san(*patterns)) if cause.id == PORT)
    assert port.lost == lost


@table("wwid, ending", {"SCSI": ("db", " and no map."), "NVMe": ("eui.1", ": I/O fails or is queued.")})
def test_only_a_namespace_has_io_without_a_map(wwid, ending):
    (cause,) = shown(build([node("n1", fc(), {wwid: "gggg"})]), replace(NAMES, has_map=lambda *_: False))
    assert cause.effect == f"LUN {wwid} on n1 has no path{ending}"


def test_each_of_two_stalls_has_only_its_own_luns():
    assert sorted(cause.luns for cause in shown(san("uu--/--uu", stalled=(0, 3)))) == [("db",), ("web",)]
