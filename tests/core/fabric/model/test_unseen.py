"""Which ports may go down together, if their node does not show all cables."""

import pytest

from pathfleet.core.fabric.model.building import build
from pathfleet.core.fabric.model.graph import members
from pathfleet.core.fabric.model.unseen import UnseenCables
from pathfleet.core.report.fabric import Detour, Initiator, PhysicalPort, Target
from tests.core.fabric.reports import node

E0, E1, E2 = (PhysicalPort(f"e{number}", "up", f"card{number}") for number in range(3))
FIBRE = {}


def on(*interfaces, **fields):
    return {"physical": interfaces, **fields}


def one_of(*interfaces):
    return {"among": interfaces}


ANY = one_of()


def san(*ports):
    """Return two nodes that each have these ports, named a, b and c."""
    pairs = [
        (Initiator(name, "iscsi", **port), Target(f"to-{name}")) for name, port in zip("abc", ports, strict=False)
    ]
    return build([node("n1", pairs), node("n2", pairs)])


def at_risk(graph, part):
    connections = [graph.connections[number] for number in members(UnseenCables(graph).beside([graph.parts[part]]))]
    assert all(connection.node == "n1" for connection in connections)
    return "".join(connection.initiator for connection in connections)


WITHOUT_B = {
    "all cables are seen": ((on(E0), on(E0)), ""),
    "b can use any cable": ((on(E0), ANY, FIBRE), "ab"),
    "a can use any cable": ((ANY, on(E0), on(E1)), "a"),
    "b is no IP port": ((ANY, FIBRE), ""),
    "a may use the cable of b": ((one_of(E0, E1), on(E0), one_of(E1, E2)), "a"),
    "b may use the cable of a": ((on(E0), one_of(E0, E1), on(E2)), "ab"),
    "a candidate in common": ((one_of(E0, E1), one_of(E1, E2)), "ab"),
    "only one bond has a safe cable": ((on(E0, E2), one_of(E0, E1), on(E0, E1)), "bc"),
    "a detour over a candidate": ((on(E2, detours=(Detour("e0", ("to-a",), (E0,)),)), one_of(E0, E1)), "ab"),
    "b loses only its seen cable": ((on(E1), on(E0, among=(E1,))), ""),
}


@pytest.mark.parametrize(("ports", "expected"), WITHOUT_B.values(), ids=WITHOUT_B)
def test_ports_in_doubt_when_one_is_unplugged(ports, expected):
    assert at_risk(san(*ports), "host-port:n1/b") == expected


def test_an_adapter_takes_the_candidates_on_it():
    graph = san(on(E0, E1), one_of(PhysicalPort("e3", "up", "card0")), one_of(E2))
    assert at_risk(graph, "adapter:n1/card0") == "b"


def test_an_array_port_unplugs_no_cable_of_a_node():
    assert at_risk(san(ANY, ANY), "array-port:to-a") == ""


@pytest.mark.parametrize(
    ("ports", "may_share"),
    [
        pytest.param((on(E2), on(E0), ANY), True, id="one can use any cable"),
        pytest.param((on(E2), on(E0), on(E1, among=(E0,))), True, id="one may leave through the other"),
        pytest.param((on(E2), on(E0), one_of(E1, E2)), False, id="other candidates"),
        pytest.param((ANY, on(E0), on(E1)), False, id="only an unused port is unseen"),
    ],
)
def test_the_paths_through_b_and_c_may_use_one_cable(ports, may_share):
    assert UnseenCables(san(*ports)).may_share(0b110) == may_share
