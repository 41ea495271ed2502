"""The outages of nodes, and the time in which they missed none."""

from math import inf

from msgspec.structs import replace

from pathfleet.core.fabric.model.building import build
from pathfleet.core.fabric.model.graph import members
from pathfleet.core.report.fabric import Outage
from tests.core.fabric.reports import NOW, fc, node


def test_outages_come_in_order_and_a_lost_link_covers_the_whole_port():
    ended, ongoing = Outage((0,), 20, 30), Outage((0,), 10, unlinked=True)
    graph = build([node("n1", fc(), outages=(ended,)), node("n2", fc(), outages=(ongoing,))])
    outages = [(outage.end, [*members(outage.over)], [*members(outage.unlinked)]) for outage in graph.outages]
    assert outages == [(inf, [4], [4, 5]), (30, [0], [])]


def test_an_offline_node_has_watched_until_its_last_report():
    nodes = node("online", fc()), replace(node("offline", fc()), current=False), node("old", fc(), watched=None)
    assert build(nodes).watched == {"online": (0, inf), "offline": (0, NOW)}
