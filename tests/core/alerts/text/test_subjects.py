"""The subject of an alert has the worst harm, then its cause."""

import pytest

from pathfleet.core.alerts.text.subjects import subjects
from pathfleet.core.fabric.model.graph import Part
from pathfleet.core.matrix.causes import Cells, Possible
from tests.core.alerts.harmed import VM, alerts, cause, cluster, node
from tests.core.alerts.made_up import replace

PARTS = (
    Part("array-port:1", "array-port", "1", "array", 0b01, 0),
    Part("controller:wide", "controller", "1", "array", 0b11, 0),
    Part("controller:narrow", "controller", "2", "array", 0b01, 0),
    Part("switch:1", "switch", "1", "A", 0b11, 0),
)


def of_cluster(*parts, **changed):
    examined = cluster(*parts)
    found = [replace(condition, **changed) for condition in alerts(examined).values()]
    return subjects(found, examined, {part.id: part for part in PARTS}, {"controller:wide": "top"})


@pytest.mark.parametrize(
    ("parts", "subject"),
    [
        pytest.param([node(VM, w=0), cause("no-path")], "a has no path to LUN w: VM 1. Port 1 is down", id="a guest"),
        pytest.param([node(w=0), cause("no-path")], "a has no path to LUN w. Port 1 is down", id="no guest"),
        pytest.param([node(), cause("fewer-paths", cells=())], "Port 1 is down", id="no harm"),
    ],
)
def test_the_harm_comes_before_the_cause(parts, subject):
    assert of_cluster(*parts) == {"array-port:1": subject}


@pytest.mark.parametrize(
    ("paths", "subject"),
    [(0, "Title: VM 1"), (1, "a runs on its last path to LUN w: VM 1. Title"), (2, "Title: VM 1")],
    ids=["no path", "one path", "two paths"],
)
def test_without_a_cause_only_the_last_path_comes_before_the_title(paths, subject):
    assert [*of_cluster(node(VM, w=paths), title="Title").values()] == [subject]


def test_a_cause_that_has_not_settled_is_a_possible_one():
    (subject,) = of_cluster(node(w=0), cause("no-path"), is_provisional=True).values()
    assert subject == "a has no path to LUN w. Possible cause: Port 1 is down"


def test_the_worst_harm_is_first():
    outage = cause("no-path", id="outage", luns=("x",), cells=(Cells("no-path", ("a",), ("x",)),))
    milder = cause("no-path", id="harmless", cells=()), cause("stalled", id="stall")
    assert [*of_cluster(node(x=0), *milder, outage)] == ["outage", "stall", "harmless"]


@pytest.mark.parametrize(
    ("other", "more", "subject"),
    [
        pytest.param("controller:wide", {}, "Port 1 or controller top is down", id="its other ports are hidden"),
        pytest.param(
            "controller:wide", {"title": "It hangs", "down": ""}, "It hangs (or controller top)", id="a hang"
        ),
        pytest.param("controller:narrow", {}, "Port 1 is down", id="it has no other port"),
        pytest.param("controller:gone", {}, "Port 1 is down", id="the controller is unknown"),
        pytest.param("controller:wide", {"id": "array-port:gone"}, "Port 1 is down", id="the port is unknown"),
        pytest.param("controller:wide", {"kind": "host-port"}, "Port 1 is down", id="a port of a host"),
        pytest.param("switch:1", {}, "Port 1 is down", id="no controller"),
    ],
)
def test_a_target_port_is_named_with_its_controller_if_that_can_be_the_cause(other, more, subject):
    port = cause("fewer-paths", cells=(), also_possible=(Possible(other, other.partition(":")[0], ()),), **more)
    assert [*of_cluster(node(), port).values()] == [subject]
