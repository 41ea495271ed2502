"""What texts call LUNs and parts."""

import pytest

from pathfleet.core.fabric.answers.lookup import find
from pathfleet.core.fabric.model.building import build
from pathfleet.core.fabric.model.naming import Names, disk_use, part_name, place_of, plugged_into, ports_of
from pathfleet.core.report.cause_users import UsedDisk
from pathfleet.core.report.fabric import Initiator, PhysicalPort, Target
from tests.core.fabric.reports import node

PAIRS = [
    (Initiator("fc", "fc", "up", "wwn", 1, "41:00", host="host3", slot="2"), Target("t1", "x", 1, 2)),
    (Initiator("ip", "iscsi", physical=(PhysicalPort("eth0"),)), Target("t2", "x", 2)),
    (Initiator("sas", "sas", direct=True), Target("t3", "x", 2)),
]
GRAPH = build([node("n1", PAIRS)])
GIVEN = {"fabric:A": "red", "switch:A/1": "edge", "host-port:n1/fc": "left", "array-port:t1": "ct0"}
NAMES = Names({}.get, {"x": "pure"}, GIVEN)


@pytest.mark.parametrize(
    ("part", "name"),
    [
        ("host-port:n1/fc", "n1 left (fabric red)"),
        ("host-port:n1/ip", "n1 eth0 (fabric B)"),
        ("host-port:n1/sas", "n1 sas"),
        ("array-port:t1", "target port ct0 of array pure"),
        ("controller:x/2", "controller 2 of array pure"),
        ("array:x", "array pure"),
        ("access:n1/x", "the access of n1 to array pure"),
        ("switch:A/2", "switch 2 of fabric red"),
        ("switch-link:A/1-2", "the link between switches edge and 2 of fabric red"),
        ("connection:n1/fc>t1", "the connection of n1 from left to ct0"),
        ("fabric:direct", "the direct cables"),
    ],
)
def test_a_part_has_the_names_that_admins_gave(part, name):
    assert part_name(GRAPH.parts[part], GRAPH, NAMES) == name


@pytest.mark.parametrize(
    ("part", "place", "other_end"),
    [
        ("host-port:n1/fc", "host3, slot 2, PCI 41:00", "switch edge of fabric red (wwn)"),
        ("host-port:n1/ip", "eth0", "fabric B"),
        ("host-port:n1/sas", "", ""),
        ("array-port:t1", "", ""),
    ],
)
def test_where_to_find_both_ends_of_the_cable_of_a_host_port(part, place, other_end):
    assert place_of(GRAPH.parts[part], GRAPH) == place
    assert plugged_into(GRAPH.parts[part], GRAPH, NAMES) == other_end


@pytest.mark.parametrize(
    ("part", "ports"),
    [
        ("controller:x/2", ["t2", "t3"]),
        ("switch:A/1", ["n1 left (fc)"]),
        ("switch:A/2", ["ct0 (t1)"]),
        ("array:x", []),
    ],
)
def test_controllers_and_switches_list_their_own_ports(part, ports):
    assert ports_of(GRAPH.parts[part], GRAPH, NAMES) == ports


@pytest.mark.parametrize("address", ["10.0.0.1", "10.0.0.2"])
def test_addresses_on_one_nic_have_different_names_that_find_them(address):
    nic = (PhysicalPort("eth0"),)
    pairs = [(Initiator(f"10.0.0.{last}", "iscsi", physical=nic), Target("t", "x")) for last in (1, 2)]
    graph = build([node("n1", pairs)])
    port = graph.parts[f"host-port:n1/{address}"]
    name = part_name(port, graph, Names({}.get, {}))
    assert name == f"n1 eth0 {address} (fabric A)"
    assert find(graph, name) == [port]


def test_a_fabric_without_a_name_has_its_letter():
    assert NAMES.fabric("B") == "B"


def test_arrays_of_one_model_are_told_apart():
    names = Names({}.get, {"a": "pure", "b": "pure", "c": "me5"}, {"array:b": "cellar"})
    assert [names.array(array) for array in "abcd"] == ["pure (a)", "cellar", "me5", "d"]


@pytest.mark.parametrize("generated", ["array#1", "data~3f"])
def test_chosen_names_of_luns_come_first_and_wwids_last(generated):
    names = Names({"362": generated, "363": "alias"}.get, {}, {"lun:363": "web"})
    assert names.luns(["361", "362", "363"]) == f"web, {generated} and 361"
    assert [names.lun("361"), names.lun("363")] == ["361", "web"]


@pytest.mark.parametrize(
    ("users", "text"),
    [((), "a program on n1 may use"), (("/a",), "/a on n1 uses"), (("/a", "/b"), "/a and /b on n1 use")],
)
def test_the_users_of_a_disk_without_a_map(users, text):
    assert disk_use(UsedDisk("n1", "sda", users)) == f"{text} only sda"
