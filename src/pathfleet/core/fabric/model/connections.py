"""Read the connections and the initiator ports of nodes from their reports."""

from __future__ import annotations

from collections.abc import Container, Iterable, Iterator, Mapping

from msgspec.structs import replace

from pathfleet.core.fabric.model.graph import ReportedSan
from pathfleet.core.fabric.model.parts import Connection, OfNode
from pathfleet.core.report.fabric import UP, Initiator, portal_of


def node_connections(reported: ReportedSan, target_names: Mapping[str, str]) -> Iterator[Connection]:
    """Yield the connections of a node. `target_names`: by address, the name that a target port has for all nodes."""
    report = reported.report
    for initiator, target, session in report.nexuses:
        port = report.initiators[initiator]
        portal = portal_of(report.targets[target].name)
        yield Connection(reported.node, port.name, target_names[portal], session, port.link)


def connected_initiators(
    reported_connections: Iterable[ReportedSan], in_fabrics: Container[str]
) -> dict[OfNode, Initiator]:
    """Return the initiator ports that are in a fabric. `in_fabrics` names these as `NODE/PORT`."""
    initiators = {}
    for reported in reported_connections:
        for port in reported.report.initiators:
            if f"{reported.node}/{port.name}" in in_fabrics:
                initiators[reported.node, port.name] = port
    return initiators


def with_parents(initiators: Mapping[OfNode, Initiator]) -> dict[OfNode, Initiator]:
    """Return the ports, and a stand-in for each physical port that is known only as the parent of virtual ones.

    The stand-in is a copy of one of these virtual ports (NPIV). It has link if any of them has.
    """
    virtual_ports = [key for key, port in initiators.items() if port.parent]
    linked_first = sorted(virtual_ports, key=lambda key: initiators[key].link != UP)
    ports = dict(initiators)
    for node, name in linked_first:
        virtual = initiators[node, name]
        physical = replace(virtual, name=virtual.parent, host=None, parent=None)
        ports.setdefault((node, physical.name), physical)  # a reported port wins, then a virtual one with link
    return ports
