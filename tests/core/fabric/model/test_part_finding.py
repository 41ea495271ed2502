"""The parts of small SANs, each with the numbers of its connections."""

import pytest

from pathfleet.core.fabric.model.building import build
from pathfleet.core.fabric.model.graph import members
from pathfleet.core.report.fabric import Detour, Initiator, PhysicalPort, Target
from pathfleet.core.report.notes import NO_NOTES, Notes
from tests.core.fabric.reports import fc, node

E0, E1 = PhysicalPort("e0", "up", "card0"), PhysicalPort("e1", "up", "card1")
E0_DOWN, E1_DOWN = PhysicalPort("e0", "down", "card0"), PhysicalPort("e1", "down", "card1")
DETOUR = {"physical": (E0,), "detours": (Detour("e1", ("t0",), (E1,)),)}


def parts(pairs, *kinds, notes=NO_NOTES):
    return [part for part in build([node("n1", pairs)], notes).parts.values() if part.kind in kinds]


def pairs_of(*ports):
    return [(Initiator(f"p{n}", "iscsi", **port), Target(f"iqn@t{n}")) for n, port in enumerate(ports)]


def certain_and_possible(some_parts):
    return {part.name: ([*members(part.through)], [*members(part.maybe)]) for part in some_parts}


HARDWARE = {
    "a port stands for its own hardware": ([{"physical": (E0,)}, {"adapter": "hba"}], {}),
    "two ports on an adapter": ([{"adapter": "hba"}] * 2, {"hba": [0, 1]}),
    "two VLANs": ([{"physical": (E0,)}] * 2, {"e0": [0, 1], "card0": [0, 1]}),
    "a sound bond": ([{"physical": (E0, E1)}], {"e0": [], "e1": [], "card0": [], "card1": []}),
    "half a bond": ([{"physical": (E0, E1_DOWN)}], {"e0": [0], "e1": [], "card0": [0], "card1": []}),
    "a failed bond": ([{"physical": (E0_DOWN, E1_DOWN)}], {"e0": [0], "e1": [0], "card0": [], "card1": []}),
    "a bond on one adapter": (
        [{"physical": (E0, PhysicalPort("e1")), "adapter": "card0"}],
        {"e0": [], "e1": [], "card0": [0]},
    ),
    "a detour": ([DETOUR], {"e1": [0], "card1": [0]}),
    "a detour to another portal": ([{}, DETOUR], {"e1": [], "card1": []}),
}


@pytest.mark.parametrize(("ports", "expected"), HARDWARE.values(), ids=HARDWARE)
def test_the_connections_that_need_an_adapter_or_interface(ports, expected):
    hardware = parts(pairs_of(*ports), "adapter", "interface")
    assert {part.name: [*members(part.through)] for part in hardware} == expected


def test_the_interface_of_a_detour_does_not_take_the_link_of_the_port():
    port, interface = parts(pairs_of(DETOUR), "host-port", "interface")
    assert (port.first, port.interfaces) == (1, {("n1", "e0")})
    assert (interface.first, interface.interfaces) == (0, {("n1", "e1")})


SWITCHES = {
    "within another switch": (2, 2, {"1": ([0], []), "2": ([1], [])}),
    "between two others": (3, 2, {"1": ([0], [1]), "2": ([1], []), "3": ([1], []), "2-3": ([1], [])}),
    "unknown at the host": (None, 2, {"1": ([0], [1]), "2": ([1], [])}),
    "unknown at the array": (2, None, {"1": ([0], [1]), "2": ([1], [])}),
    "unknown at both": (None, None, {"1": ([0], [1])}),
}


@pytest.mark.parametrize(("at_host", "at_array", "expected"), SWITCHES.values(), ids=SWITCHES)
def test_the_switches_that_a_second_connection_uses_or_may_use(at_host, at_array, expected):
    second = Initiator("p", "fc", fabric="wwn-a", switch=at_host), Target("t", switch=at_array)
    assert certain_and_possible(parts([fc()[0], second], "switch", "switch-link")) == expected


def test_a_direct_cable_has_no_switch():
    assert parts([(Initiator("p", "fc", switch=0, direct=True), Target("t", switch=0))], "switch") == []


SAME_HARDWARE = Notes(controllers=(("controller:array/1", "controller:array/2", "controller:gone/1"),))
CONTROLLERS = {
    "one group can be the whole array": ((1, None), NO_NOTES, {}),
    "the last of several": ((1,), Notes(multi_controller=("array",)), {"1": ([0], [])}),
    "a port without a group": ((1, 2, None), NO_NOTES, {"1": ([0], [2]), "2": ([1], [2])}),
    "joined by an admin": ((1, 2, None), SAME_HARDWARE, {"1": ([0, 1], [2]), "2": ([0, 1], [2])}),
}


@pytest.mark.parametrize(("groups", "notes", "expected"), CONTROLLERS.values(), ids=CONTROLLERS)
def test_the_connections_that_use_a_controller_or_may_use_it(groups, notes, expected):
    in_one_fabric = fc(groups=groups)[: len(groups)]
    assert certain_and_possible(parts(in_one_fabric, "controller", notes=notes)) == expected


def test_only_the_parts_of_one_node_name_it():
    all_parts = build([node("n1", fc())]).parts.values()
    assert {part.kind: part.node for part in all_parts if part.node} == dict.fromkeys(
        ("node", "host-port", "connection", "access"), "n1"
    )
