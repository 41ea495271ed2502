"""What `maintenance start` says before the work."""

import pytest
from msgspec.structs import replace

from pathfleet.core.fabric.answers import window_list
from pathfleet.core.fabric.model.building import build
from tests.core.fabric.reports import node, nvme
from tests.core.fabric.work import NAMES, bonded, host, n1, progress, silent, started
from tests.core.tables import table

NVME = node("n1", nvme())


@table(
    ("report", "part", "fields", "warning"),
    {
        "healthy": (n1(), "node:n1", {}, None),
        "a path is down": (n1("duuu"), "node:n1", {}, "missing already: n1 lacks the path"),
        "a link is down": (bonded("down"), "interface:n1/eth0", {}, "missing already: n1 reports no link"),
        "a map is missing": (n1(), "node:n1", {"maps": {}}, "missing already: n1 has fewer paths"),
        "the node is off already": (silent(n1()), "node:n1", {}, None),
        "another node is off": (silent(n1()), "fabric:A", {}, "missing already: n1 does not report"),
        "an old agent": (n1(), "node:n1", {"boot": None}, "reports no boot id"),
        "NVMe gives up": (NVME, "fabric:A", {"ctrl_loss_tmo": 599}, "after a downtime of 599 s"),
        "NVMe beside iSCSI": (node("n1", nvme("iscsi")), "fabric:A", {"ctrl_loss_tmo": 599}, "downtime of 599 s"),
        "NVMe waits long enough": (NVME, "fabric:A", {"ctrl_loss_tmo": 600}, None),
        "NVMe waits forever": (NVME, "fabric:A", {}, None),
        "a boot connects again": (NVME, "node:n1", {"ctrl_loss_tmo": 1}, None),
        "Fibre Channel": (n1(), "fabric:A", {"ctrl_loss_tmo": 1}, None),
    },
)
def test_start_warns_of_what_will_keep_the_window_open(report, part, fields, warning):
    graph = build([report])
    state = progress(started([report], part), [report], hosts=[host(**fields)])
    warnings = window_list._warnings_before_start(state, [graph.parts[part]], graph, {"n1": host(**fields)})
    assert [warning in text for text in warnings] == ([True] if warning else [])


@pytest.mark.parametrize(
    ("part", "ports"),
    [
        ("fabric:A", ["left (fabric A, a)", "array-a1", "array-a2"]),
        ("host-port:n1/a", ["left (fabric A, a)"]),
        ("controller:array/1", ["array-a1", "array-b1"]),
    ],
)
def test_start_lists_the_ports_that_lose_all_connections(part, ports):
    graph = build([n1()])
    texts = window_list._covered_ports([graph.parts[part]], graph, replace(NAMES, own={"host-port:n1/a": "left"}))
    for port, text in zip(ports, texts, strict=True):
        assert port in text
