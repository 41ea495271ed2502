"""Which ports share a fabric or an array, and which names these keep."""

import pytest
from msgspec.structs import replace

from pathfleet.core.fabric.model.arrays import lasting_names
from pathfleet.core.fabric.model.building import build
from pathfleet.core.fabric.model.grouping import match_stored_names, updated_table
from pathfleet.core.report.fabric import BareDisk, Initiator, Target
from pathfleet.core.report.notes import Notes
from tests.core.fabric.reports import fc, iscsi, node

PORT = Initiator("p", "fc")
FABRICS = {
    "by the names of ports": ({}, {}, ["A", "B"]),
    "the lowest domain first": ({"switch": 2}, {"switch": 1}, ["B", "A"]),
    "an unknown domain last": ({}, {"switch": 9}, ["B", "A"]),
    "one name": ({"fabric": "f"}, {"fabric": "f"}, ["A", "A"]),
    "one physical port": ({"parent": "p"}, {"parent": "p"}, ["A", "A"]),
    "a direct cable": ({"fabric": "f", "direct": True}, {"fabric": "f"}, ["direct", "A"]),
}


@pytest.mark.parametrize(("first", "second", "letters"), FABRICS.values(), ids=FABRICS)
def test_the_letters_of_two_ports(first, second, letters):
    pairs = [(Initiator("a", "fc", **first), Target("t1")), (Initiator("b", "fc", **second), Target("t2"))]
    fabric_of = build([node("n1", pairs)]).fabric_of
    assert [fabric_of["n1/a"], fabric_of["n1/b"]] == letters


def test_a_fabric_keeps_its_letter_when_the_ports_of_the_array_are_swapped():
    stored = build([node("n1", fc())]).notes
    initiators, targets = zip(*fc(), strict=True)
    swapped = list(zip(initiators, reversed(targets), strict=True))
    assert build([node("n1", swapped)], stored).fabric_of["n1/a"] == "A"


@pytest.mark.parametrize(
    ("luns", "bare", "array"),
    [
        pytest.param({"lun": "u"}, (), "t1", id="the same LUN"),
        pytest.param({"other": "u"}, (), "t2", id="another LUN"),
        pytest.param({"lun": "-"}, (), "t2", id="no path"),
        pytest.param({}, (BareDisk("sda", 0, "lun"),), "t1", id="the same LUN without a map"),
    ],
)
def test_ports_at_which_two_nodes_see_one_lun_share_an_array(luns, bare, array):
    graph = build([node("n1", [(PORT, Target("t1"))]), node("n2", [(PORT, Target("t2"))], luns, bare=bare)])
    assert graph.array_of["t2"] == array


ARRAYS = {
    "a new port": ({"p": "x", "q": "x"}, {"p": "old"}, {"p": "old", "q": "old"}),
    "another array has the name now": ({"p": "x", "q": "y"}, {"p": "y"}, {"p": "x", "q": "y"}),
    "two arrays seem one": ({"p": "x", "q": "x"}, {"p": "x", "q": "y"}, {"p": "x", "q": "y"}),
    "an absent array": ({"p": "x"}, {"q": "y"}, {"p": "x", "q": "y"}),
}


@pytest.mark.parametrize(("detected", "stored", "expected"), ARRAYS.values(), ids=ARRAYS)
def test_the_stored_array_of_each_port(detected, stored, expected):
    assert lasting_names(detected, stored).table == expected


def test_the_majority_of_ports_decides_on_a_name():
    assert match_stored_names({"a": {"p"}, "b": {"q", "r"}}, dict.fromkeys("pqr", "old")) == {"b": "old"}
    assert match_stored_names({"a": {"p", "q", "r"}}, {"p": "x", "q": "y", "r": "y"}) == {"a": "y"}


@pytest.mark.parametrize(("absent_ports", "entries"), [(1023, 1024), (1024, 1)])
def test_absent_ports_are_forgotten_only_if_the_table_is_full(absent_ports, entries):
    stored = {str(port): "A" for port in range(absent_ports)}
    assert len(updated_table(stored, {"new": "B"})) == entries


@pytest.mark.parametrize(("stored", "name"), [({}, "a@ip"), ({"ip": "z@ip"}, "z@ip"), ({"ip": "z@other"}, "a@ip")])
def test_a_portal_has_its_stored_name_or_else_the_lowest(stored, name):
    graph = build([node("n1", [(PORT, Target("b@ip")), (PORT, Target("a@ip"))])], Notes(ports=stored))
    assert ([*graph.targets], graph.notes.ports) == ([name], {"ip": name})


def test_a_reporting_node_outweighs_an_offline_one():
    first, second = node("n1", [(PORT, Target("t", "x", 1))]), node("n2", [(PORT, Target("t", None, 2))])
    graph = build([replace(first, current=False), second], previous=build([first, second]))
    assert graph.targets["t"] == Target("t", "x", 2)


def test_only_known_arrays_with_several_controllers_are_remembered():
    graph = build([node("n1", fc(groups=(1,))), node("n2", iscsi(), {})], Notes(multi_controller=("forgotten",)))
    assert graph.notes.multi_controller == ("iqn.x",)


def test_a_physical_port_has_link_if_one_of_its_virtual_ports_has():
    pairs = [(Initiator(f"virtual-{link}", "fc", link, parent="p"), Target("t")) for link in ("down", "up")]
    assert build([node("n1", pairs)]).initiators["n1", "p"].link == "up"
