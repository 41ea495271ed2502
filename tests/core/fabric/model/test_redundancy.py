"""A node is weak where its peers reach the same LUN with more redundancy."""

import pytest
from msgspec.structs import replace

from pathfleet.core.fabric.model.building import build
from pathfleet.core.fabric.model.naming import Names
from pathfleet.core.report.fabric import Initiator, PhysicalPort, Target
from tests.core.fabric.reports import fc, iscsi, node, weaknesses


@pytest.mark.parametrize(
    ("pattern", "peer", "expected"),
    [
        ("ddgu", "uuuu", []),
        ("uu--", "uu--", []),
        ("uu--", "u-u-", []),
        ("uuu-", "uuuu", [(3, 4, None)]),
        ("uu--", "uuuu", [(2, 4, "n1 a (fabric A)")]),
        ("u-u-", "u--u", [(2, 2, "controller 1 of array array")]),
    ],
)
def test_fewer_paths_or_an_avoidable_single_part_are_weak(pattern, peer, expected):
    graph = build([node("n1", fc(), {"lun": pattern}), node("n2", fc(), {"lun": peer})])
    assert [(weak.paths, weak.best, weak.part) for weak in weaknesses(graph, Names({}.get, {}))] == expected


def test_luns_whose_paths_differ_in_state_are_each_listed_once():
    graph = build([node("n1", fc(), {"k": "uu--", "l": "ud--"}), node("n2", fc(), {"k": "uuuu", "l": "uuuu"})])
    assert [weak.luns for weak in weaknesses(graph, Names({}.get, {}))] == [{"k"}, {"l"}]


def weaknesses_of(*nodes):
    return weaknesses(build(nodes), Names({}.get, {}))


@pytest.mark.parametrize(("weak_nodes", "is_usual"), [(1, False), (2, True)], ids=["half", "most"])
def test_fewer_paths_are_usual_if_most_nodes_have_no_more(weak_nodes, is_usual):
    nodes = [node(f"n{n}", fc(), {"lun": "uu--"}) for n in range(weak_nodes)]
    weak = weaknesses_of(*nodes, node("best", fc()))[0]
    assert (weak.is_usual, weak.own_part) == (is_usual, "a (fabric A)")


@pytest.mark.parametrize(
    ("own", "peer", "missing"),
    [
        pytest.param("uuu-", "uuuu", ["from b to target port array-b2"], id="one zone"),
        pytest.param(
            "--uu", "uuuu", ["from a to target port array-a1", "from a to target port array-a2"], id="a port"
        ),
        pytest.param("u---", "-uuu", [], id="the peer has other target ports"),
    ],
)
def test_the_missing_pairs_of_ports_are_those_of_a_peer_that_has_all_others_too(own, peer, missing):
    (weak,) = weaknesses_of(node("n1", fc(), {"lun": own}), node("n2", fc(), {"lun": peer}))
    assert [route.removesuffix(" of array array") for route in weak.missing] == missing


def ethernet(name, first, second):
    return node(name, iscsi(physical=(first, second)))


E0, E1, E1_DOWN = PhysicalPort("e0", "up"), PhysicalPort("e1", "up"), PhysicalPort("e1", "down")
SOUND, TWO_CABLES = node("n2", fc()), ethernet("n2", (E0,), (E1,))
DIRECT = [(Initiator(f"p{n}", "fc", direct=True), Target(f"t{n}", "array", n % 2 + 1)) for n in range(4)]
ONE_ADAPTER = [(replace(port, adapter="hba"), target) for port, target in fc()]
PEERS = {
    "an offline peer": (node("n1", fc()[:2]), replace(SOUND, current=False), ["n1 a (fabric A)"]),
    "a truncated report": (node("n1", fc()[:2], cut=1), SOUND, []),
    "no path at all": (node("n1", fc(), {"lun": "----"}), SOUND, []),
    "another LUN": (node("n1", fc(), {"other": "u---"}), SOUND, []),
    "direct cables share nothing": (node("n1", DIRECT), SOUND, []),
    "one adapter": (node("n1", ONE_ADAPTER), SOUND, ["adapter hba in n1"]),
    "both use one port": (node("n1", ONE_ADAPTER, {"lun": "uu--"}), node("n2", fc()[:2]), []),
    "VLANs on one cable": (ethernet("n1", (E0,), (E0,)), TWO_CABLES, ["n1 e0"]),
    "a bond with a failed link": (ethernet("n1", (E0, E1_DOWN), (E0, E1_DOWN)), TWO_CABLES, []),
}


@pytest.mark.parametrize(("reported", "peer", "parts"), PEERS.values(), ids=PEERS)
def test_the_single_point_of_failure_that_a_peer_avoids(reported, peer, parts):
    assert [weak.part for weak in weaknesses_of(reported, peer)] == parts
