"""The parts of the SAN in the API and in the table."""

import pytest
from msgspec.structs import replace

from pathfleet.core.fabric.answers import components
from pathfleet.core.fabric.causes.causes import Cause
from pathfleet.core.fabric.model.building import build
from pathfleet.core.fabric.model.naming import Names
from pathfleet.core.report.notes import Notes
from tests.core.fabric.reports import fc, node
from tests.core.fabric.small_cluster import PORT_A, PORT_B

NAMES = Names({}.get, {"array": "BIG"}, {"controller:array/1": "left"})


def rows(graph, causes=()):
    return {row[1]: row[2:] for row in components.listing(graph, causes, NAMES)}


def test_a_part_has_the_state_of_its_reported_connections():
    table = rows(build([node("n1", fc(), down=(0, 1)), replace(node("n2", fc()), current=False)]))
    assert [table[part][0] for part in ("fabric:A", "fabric:B", "node:n1", "node:n2")] == [
        "down",
        "up",
        "partly",
        "unknown",
    ]


@pytest.mark.parametrize(
    ("kind", "states", "shown"),
    [
        pytest.param("host-port", ["unsteady"], "unsteady", id="flapping"),
        pytest.param("host-port", ["unsteady", "down"], "down", id="flapping and down"),
        pytest.param("host-port", ["down", "unsteady"], "down", id="down and flapping"),
        pytest.param("lun", ["down"], "up", id="only a LUN fails"),
    ],
)
def test_a_blamed_part_has_the_state_of_its_worst_cause(kind, states, shown):
    graph = build([node("n1", fc())])
    causes = [
        Cause("lun:x", "lun", "down", 1),
        *(Cause(PORT_A, kind, state, 1, graph.parts[PORT_A]) for state in states),
    ]
    assert rows(graph, causes)[PORT_A][0] == shown


def test_a_missing_login_is_not_held_against_hardware():
    reported = node("n1", fc(groups=(1,)), {"lun": "gu"})
    graph = build([replace(reported, report=replace(reported.report, nexuses=((0, 0, "gone"), (1, 1, "up"))))])
    table = rows(replace(graph, luns=(replace(graph.luns[0], untried=1),)))
    assert (table["array:array"][0], table["node:n1"][0]) == ("up", "partly")


@pytest.mark.parametrize(
    ("part", "row"),
    [
        ("fabric:A", ("up", "A", "wwn-a")),
        ("array:array", ("up", "A,B", "BIG")),
        ("controller:array/1", ("up", "A,B", "left; ports: array-a1 and array-b1")),
        ("controller:array/2", ("up", "A,B", "ports: array-a2 and array-b2")),
        (PORT_B, ("up,maintenance", "B", "-")),
        ("connection:n1/a>array-a1", None),
    ],
)
def test_a_row_helps_to_recognize_the_part(part, row):
    graph = build([node("n1", fc())])
    assert rows(replace(graph, held=((1, graph.parts[PORT_B]),))).get(part) == row


def test_the_document_links_the_parts():
    pairs = [(replace(port, adapter="41"), target) for port, target in fc(groups=(1, 2, 3))]
    stored = Notes(joined={"old": "array"}, controllers=(("controller:array/1", "controller:array/2"),))
    document = components.fabric(build([node("n1", pairs, {"x": "uuuuuu", "y": "duuuuu"})], stored), (), NAMES, ())
    port = document.host_ports[0]
    assert (port.node, port.adapter, port.switch) == ("n1", "adapter:n1/41", "switch:A/1")
    assert [controller.joined for controller in document.controllers] == [
        ("controller:array/2",),
        ("controller:array/1",),
        (),
    ]
    assert document.arrays[0].joined == ("array:old",)
    assert (document.connections[0].luns, document.connections[0].luns_usable) == (2, 1)


def test_networks_and_direct_cables_have_no_switch():
    assert (components.switch_id("A", None), components.switch_id("direct", 1)) == (None, None)


def test_an_old_address_of_a_fabric_counts_only_without_a_current_one():
    old = replace(
        node("n2", [(replace(port, fabric=f"old-{port.name}"), target) for port, target in fc()]), current=False
    )
    assert rows(build([node("n1", fc()), old]))["fabric:A"][2] == "wwn-a"
    assert rows(build([old]))["fabric:A"][2] == "old-a"
