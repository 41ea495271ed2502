"""Nodes and maintenance windows before and during planned work. A pattern has two paths in fabric A, then two in B."""

from msgspec.structs import replace

from pathfleet.core.fabric.maintenance.maintenance import Maintenance
from pathfleet.core.fabric.maintenance.records import with_paths
from pathfleet.core.fabric.model.building import build
from pathfleet.core.fabric.model.host import Host
from pathfleet.core.fabric.model.naming import Names
from pathfleet.core.fabric.windows import Window
from pathfleet.core.report.boot import Boot
from pathfleet.core.report.fabric import Outage, PhysicalPort
from pathfleet.core.report.notes import NO_NOTES, Notes
from pathfleet.core.report.report import MapReport
from pathfleet.core.report.users import GUEST, User, Users
from tests.core.fabric.reports import NOW, fc, iscsi, node

NAMES = Names({}.get, {})
ON_DEMAND = Notes(on_demand=("cluster",))
VM = User(GUEST, "VM 100", frozenset({"lun"}))


def n1(pattern=None, **fields):
    return node("n1", fc(), {"lun": pattern} if pattern else None, **fields)


def n2(pattern=None, **fields):
    return replace(n1(pattern, **fields), node="n2")


def silent(reported):
    return replace(reported, current=False)


def bonded(first_link="up", **fields):
    """Return n1 with two iSCSI networks on a bond of eth0 and eth1."""
    bond = (PhysicalPort("eth0", first_link), PhysicalPort("eth1", "up"))
    return node("n1", iscsi(physical=(bond, bond)), **fields)


def with_sessions(reported, *states):
    nexuses = tuple((*nexus[:2], state) for nexus, state in zip(reported.report.nexuses, states, strict=True))
    return replace(reported, report=replace(reported.report, nexuses=nexuses))


def new_adapter():
    """Return the pairs of a node whose port in fabric A was replaced."""
    return [(replace(port, name="new"), target) for port, target in fc()[:2]] + fc()[2:]


def outage(places, start, end=None, **fields):
    """Return an outage whose times count from the start of the window."""
    return Outage(places, NOW + start, None if end is None else NOW + end, **fields)


def host(name="n1", **fields):
    maps = {"lun": MapReport("optimal", 4, 4)}
    return replace(Host(name, False, maps, {}, 1, Boot("first", 1), Users(), (), None), **fields)


def in_maintenance(nodes, *part_ids):
    graph = build(nodes)
    return replace(graph, held=tuple((1, graph.parts[part_id]) for part_id in part_ids))


def started(nodes, *part_ids, **fields):
    """Return a window of ten minutes that starts with these reports."""
    graph = build(nodes)
    window = Window(1, part_ids, "the part", NOW, NOW + 600, "firmware")
    hosts = {report.node: host(report.node) for report in nodes}
    return replace(with_paths(window, graph, [graph.parts[part_id] for part_id in part_ids], hosts), **fields)


def progress(window, nodes, *, hosts=(), others=(), notes=NO_NOTES, seconds=300, names=NAMES):
    """Return the state of a window with these reports. Nodes that are not in `hosts` have not rebooted."""
    by_node = {report.node: host(report.node) for report in nodes} | {given.node: given for given in hosts}
    unknown = [report.node for report in nodes if not report.current]
    maintenance = Maintenance([window, *others], build(nodes, notes), NOW + seconds)
    return maintenance.planned(names, by_node, unknown, by_node).windows[0]
