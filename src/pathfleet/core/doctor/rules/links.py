"""Rules that compare how the nodes reach an array: the speed of their ports, and their routes."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from statistics import median_high
from typing import Final, NamedTuple

from pathfleet.core.doctor.findings import ITEMS, Examined, Match, listed, on_node, rule
from pathfleet.core.fabric.model.grouping import DisjointSets
from pathfleet.core.facts.failover import Links
from pathfleet.core.report.fabric import Initiator, portal_of
from pathfleet.core.text.typed_names import in_order

#: Neighboring generations of hardware, such as 10 and 25 Gb/s, differ by less.
_SLOWER_TIMES: Final = 4


class _Port(NamedTuple):
    """A NIC or an HBA port that carries storage traffic."""

    node: str
    name: str
    speed_mbit: int


@rule(
    "link-slow",
    "warning",
    "A port has at most a quarter of the speed that is usual among the ports that reach its array. I/O over its "
    "paths is slow under load.",
    "On NODE, check the cable, the SFP and the speed setting of the port and of its switch port. A damaged cable can "
    "make a link negotiate a lower speed.",
    title="A storage port of {nodes} is slower than its peers",
    action="check the cable and the speed setting",
    groups=(ITEMS,),
    is_advice=True,
)
def link_slow(examined: Examined) -> Iterator[Match]:
    speeds = {mbit for result in examined.results.values() for mbit in result.links.speeds_mbit.values()}
    if not speeds or min(speeds) * _SLOWER_TIMES > max(speeds):
        return
    evidence = defaultdict[str, dict[str, str]](dict)
    for ports in _ports_by_array(examined):
        usual_mbit = median_high(port.speed_mbit for port in ports)
        for port in ports:
            if port.speed_mbit * _SLOWER_TIMES <= usual_mbit:
                comparison = f"{_speed(port.speed_mbit)} where its peers have {_speed(usual_mbit)}"
                evidence[port.node][port.name] = f"{port.name} runs at {comparison}"
    for node in in_order(evidence):
        yield on_node(node, listed(sorted(evidence[node].values())))


def _ports_by_array(examined: Examined) -> list[set[_Port]]:
    """Return the ports of all nodes that reach each array. Targets with one name or one address are one array."""
    arrays = DisjointSets()
    ports_by_portal = defaultdict[str, set[_Port]](set)
    for node, result in examined.results.items():
        report = examined.columns[node].published.fabric if node in examined.columns else None
        if report is None:
            continue
        for initiator_place, target_place, _ in report.nexuses:
            target = report.targets[target_place]
            portal = portal_of(target.name)
            arrays.join([portal, target.node or portal])
            ports_by_portal[portal].update(_ports(node, report.initiators[initiator_place], result.links))
    ports_by_array = defaultdict[str, set[_Port]](set)
    for portal, ports in ports_by_portal.items():
        ports_by_array[arrays.root(portal)] |= ports
    return [ports for ports in ports_by_array.values() if ports]


def _ports(node: str, initiator: Initiator, links: Links) -> Iterator[_Port]:
    """Yield the HBA port, or the NICs below an address, if their speed is known."""
    if speed_mbit := links.speeds_mbit.get(initiator.name):
        yield _Port(node, initiator.host or initiator.name, speed_mbit)
    for nic in initiator.physical or ():
        if speed_mbit := links.speeds_mbit.get(nic.name):
            yield _Port(node, nic.name, speed_mbit)


def _speed(mbit: int) -> str:
    return f"{mbit} Mb/s" if mbit < 1000 else f"{mbit / 1000:g} Gb/s"


@rule(
    "portal-routed",
    "warning",
    "The node reaches a portal through a gateway, while other nodes reach it directly. These paths are often slow, "
    "and fail with the gateway or the management network.",
    "Compare `ip address` on NODE with the other nodes, and give its storage interface an address in the network of "
    "the portal. A connection keeps its former address until its next login.",
    title="Storage traffic of {nodes} passes through a gateway, unlike that of its peers",
    action="check the address of its storage interface",
    groups=(ITEMS,),
    is_advice=True,
    needs=("cluster",),
)
def portal_routed(examined: Examined) -> Iterator[Match]:
    links_by_node = {node: result.links for node, result in examined.results.items()}
    if not any(links.routed for links in links_by_node.values()):
        return
    peers_by_portal = defaultdict[str, list[str]](list)
    for node in in_order(links_by_node):
        for portal in links_by_node[node].direct:
            peers_by_portal[portal].append(node)
    for node in in_order(links_by_node):
        own = links_by_node[node]
        evidence = []
        for portal, interface in sorted(own.routed.items()):
            # in a cluster at two sites, each site has the portals of the other one behind a gateway
            peers = [
                peer for peer in peers_by_portal[portal] if links_by_node[peer].routed.keys().isdisjoint(own.direct)
            ]
            if peers:
                evidence.append(f"{portal} is behind a gateway at {interface} and direct for {peers[0]}")
        if evidence:
            yield on_node(node, listed(evidence))
