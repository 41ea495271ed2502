"""`impact` and the effects of causes account for everything that depends on a part."""

import pytest

from pathfleet.core.report.fabric import NAMESPACES, UNNAMED, BareDisk, Omission
from tests.core.fabric.reports import NOW, asked, fc, iscsi, node, told

PORTAL_A = "array-port:iqn.x@10.1.0.1:3260"


def test_a_mounted_disk_without_a_map_has_no_other_path():
    bare = (BareDisk("sda", 0, users=("/mnt",)),)
    found = asked([node("n1", iscsi(), bare=bare)], "fabric:A")
    assert (found.answer, found.reason) == ("no", "/mnt on n1 uses only sda")
    assert asked([node("n1", iscsi(), bare=bare)], "fabric:B").answer == "without-spare"
    cause = told([node("n1", iscsi(), bare=bare, down=[0])])[PORTAL_A]
    assert (cause.severity, "/mnt on n1" in cause.effect) == ("error", True)


@pytest.mark.parametrize(
    ("fields", "other"),
    [
        ({"bare": (BareDisk("sda", 0),)}, "without-spare"),
        ({"omitted": (Omission(NAMESPACES, 1, (0,)),)}, "without-spare"),
        ({"omitted": (Omission(UNNAMED, 1),)}, "cannot-tell"),
        ({"omitted": (Omission("of a later release", 1),)}, "cannot-tell"),
        ({"cut": 3}, "cannot-tell"),
    ],
)
def test_what_the_graph_does_not_hold_leaves_open_what_it_could_change(fields, other):
    nodes = [node("n1", fc(), **fields), node("n2", fc())]
    found = asked(nodes, "fabric:A")
    assert (found.answer, found.doubts[0].nodes) == ("cannot-tell", ("n1",))
    others = [asked(nodes, name).answer for name in ("fabric:B", "host-port:n2/a", "array", "n1")]
    assert others == [other, "without-spare", "no", "yes"]


@pytest.mark.parametrize("fields", [{"omitted": (Omission(NAMESPACES, 1, (0, 1)),)}, {"watched": None}])
def test_an_array_with_unread_namespaces_is_not_unused(fields):
    assert asked([node("n1", iscsi("nqn.x"), {}, **fields)], "nqn.x").answer == "cannot-tell"
    for down, severity in (([0], "warning"), ([0, 1], "error")):
        (cause,) = told([node("n1", iscsi("nqn.x"), {}, down=down, **fields)]).values()
        assert (cause.severity, "NVMe namespaces" in cause.effect) == (severity, True)


def test_a_standby_or_marginal_path_is_no_spare():
    passive = [node("n1", fc(), {"lun": "usus"})]
    found = asked(passive, "controller:array/1")
    assert (found.answer, found.lost, found.standby[0].luns) == ("no", (), ("lun",))
    assert {asked(passive, name).answer for name in ("controller:array/2", "fabric:A", "array-a1")} == {
        "without-spare"
    }
    assert asked([node("n1", fc(), {"lun": "mmuu"})], "fabric:B").answer == "no"
    (cause,) = told([node("n1", fc(), {"lun": "dsds"}, down=[0, 2])]).values()
    assert cause.effect == "1 LUN on n1 has only standby paths: the array must fail over."


@pytest.mark.parametrize(("down", "answer"), [([0], "without-spare"), ([0, 1], "no")])
def test_a_dead_part_is_said_to_have_no_working_path(down, answer):
    found = asked([node("n1", iscsi(), down=down)], "fabric:A")
    assert (found.answer, found.already_down, bool(found.pathless)) == (answer, ("fabric:A",), answer == "no")
    assert "none of its paths works" in found.reason


@pytest.mark.parametrize("pattern", ["ss", "sb", "bs", "rs", "ds", "bb"])
def test_the_answer_stays_no_while_io_fails_the_standby_paths_of_a_lun(pattern):
    assert asked([node("n1", iscsi(), {"a": pattern, "b": "uu"})], "fabric:A").answer == "no"


def test_standby_paths_that_io_fails_are_an_effect_of_the_lost_controller():
    (cause,) = told([node("n1", fc(), {"lun": "dbdb"}, down=[0, 2])]).values()
    assert (cause.id, cause.severity, "failover" in cause.remedy) == ("controller:array/1", "error", True)
    assert told([node("n1", fc(), {"lun": "rbrb"})]) == {}


def test_a_lun_in_standby_at_all_controllers_keeps_its_cause_beside_lost_ports():
    one_port = [node("n1", fc(), {"lun": "dbbb"}, down=[0])]
    one_node = [node("n1", fc(), {"lun": "dbdb"}, down=[0, 2]), node("n2", fc(), {"lun": "bbbb"})]
    for nodes in (one_port, one_node):
        assert {"lun", "path"} & {cause.kind for cause in told(nodes).values()}


def test_luns_on_their_last_path_come_first():
    found = told([node("n1", fc("down"), down=[0, 1, 2]), node("n2", fc(), down=[0, 2])])
    assert (
        found["controller:array/1"].effect == "1 LUN on n1 runs on its last path. 1 LUN on n2 runs on half its paths."
    )


def test_a_port_that_takes_the_last_path_is_an_error_with_its_own_time():
    before = [node("n1", iscsi(), {"l0": "dd", "l1": "uu", "l2": "ud"})]
    after = [node("n1", iscsi(), {"l0": "dd", "l1": "du", "l2": "dd"}, down=[0])]
    found = told(before, after, after)
    port = found[PORTAL_A]
    assert (port.severity, port.since) == ("error", NOW - 60)
    assert port.effect == "LUN l2 on n1 has no path: I/O fails or is queued. 1 LUN on n1 runs on half its paths."
    assert (found["lun:l0"].luns, found["lun:l0"].since) == (("l0",), NOW - 120)
    assert told([node("n1", iscsi(), {"l2": "db"}, down=[0])])[PORTAL_A].severity == "error"


def test_an_array_does_not_take_the_time_of_a_lun_nor_the_lun_its_time():
    unmapped, dead = [node("n1", fc(), {"lun": "dddd"})], [node("n1", fc(), down=range(4))]
    assert [each.since for each in told(unmapped, dead).values()] == [NOW]
    assert [each.since for each in told(unmapped, dead, unmapped).values()] == [NOW - 120]


@pytest.mark.parametrize(
    ("pattern", "end"),
    [
        ("ub", "at controller 2 of array iqn.x (ALUA state: standby)"),
        ("ud", "at target port iqn.x@10.2.0.1:3260 of array iqn.x"),
        ("ba", "to any node (ALUA state: standby and unavailable)"),
    ],
)
def test_paths_that_the_array_refuses_name_what_they_share(pattern, end):
    (cause,) = told([node("n1", iscsi(), {"a": pattern, "b": pattern})]).values()
    assert cause.title == f"LUNs a and b are not presented {end}"
    assert ("Map" in cause.remedy) == (pattern == "ud")
    assert ("If none applies, check the LUN mapping" in cause.remedy) == (pattern != "ud")


def test_a_lun_that_fails_everywhere_does_not_turn_a_failed_path_of_another_into_a_port():
    before = [node("n1", iscsi(), {"a": "dd", "b": "ud"})]
    after = [node("n1", iscsi(), {"a": "dd", "b": "dd"}, down=[0])]
    assert {*told(before, before, after)} == {*told(before), "array-port:iqn.x@10.1.0.1:3260"}
