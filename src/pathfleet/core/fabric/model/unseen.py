"""Connections that may share a cable, because their node does not show which ones they use.

Such a port has an *unseen cable*. Its *candidates* are the network interfaces that it may use.
`Initiator.among` lists them, and is empty if the port may use any interface.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Sequence
from typing import NamedTuple

from pathfleet.core.fabric.model.graph import Graph, Part, union
from pathfleet.core.fabric.model.parts import ConnectionSet, carriers
from pathfleet.core.report.fabric import Detour, Initiator, PhysicalPort


class _IpPort(NamedTuple):
    initiator: Initiator
    part: Part

    @property
    def candidates(self) -> Sequence[PhysicalPort]:
        """The interfaces that the port may use without its node showing it, if they are known."""
        return self.initiator.among or ()

    @property
    def may_use_any_interface(self) -> bool:
        """Whether its node shows neither which interface the port uses, nor any candidates."""
        return self.initiator.among == ()


class UnseenCables:
    """All IP ports of the nodes on which some port does not show its interface."""

    def __init__(self, graph: Graph) -> None:
        nodes = {node for (node, _), port in graph.initiators.items() if _has_unseen_cable(port)}
        self._ports: dict[str, list[_IpPort]] = defaultdict(list)
        if not nodes:
            return
        for (node, name), port in graph.initiators.items():
            is_ip = bool(port.physical) or _has_unseen_cable(port)
            if node in nodes and is_ip:
                self._ports[node].append(_IpPort(port, graph.parts[f"host-port:{node}/{name}"]))

    def beside(self, parts: Sequence[Part]) -> ConnectionSet:
        """Return the connections that may lose their cable with these parts."""
        return union(self._at_risk(node, parts) for node in self._ports)

    def may_share(self, paths: ConnectionSet) -> bool:
        """Return whether these paths of a node may all use one cable."""
        for node, ports in self._ports.items():
            for _, part in ports:
                if not part.through & paths:
                    continue
                on_its_cable = part.through | self._at_risk(node, [part])
                on_other_cables = paths & ~on_its_cable
                if not on_other_cables:
                    return True
        return False

    def _at_risk(self, node: str, parts: Sequence[Part]) -> ConnectionSet:
        """Return the connections of one node that may lose their cable with these parts.

        For example, the parts unplug a port that uses either eth0 or eth1. That puts the other ports on both at risk.
        """
        ports = self._ports[node]
        possibly_down: set[str] = set()
        for unplugged_port in _unplugged_without_known_interface(ports, parts):
            if unplugged_port.may_use_any_interface:  # so any other port may share its cable
                return union(port.part.through for port in ports)
            possibly_down |= _names(unplugged_port.candidates)
        certainly_down = self._lost_interfaces(node, parts)
        if not certainly_down and not possibly_down:
            return 0
        return union(port.part.through for port in ports if _may_lose_cable(port, certainly_down, possibly_down))

    def _lost_interfaces(self, node: str, parts: Sequence[Part]) -> set[str]:
        """Return the interfaces of a node that certainly lose their link with these parts."""
        lost: set[str] = set()
        for part in parts:
            lost.update(name for owner, name in part.interfaces if owner == node)
        # `Part.interfaces` does not list the candidates, which also go down with their adapter
        adapters = {part.name for part in parts if part.kind == "adapter" and part.of == node}
        for port in self._ports[node]:
            lost.update(interface.name for interface in port.candidates if interface.adapter in adapters)
        return lost


def _has_unseen_cable(port: Initiator) -> bool:
    """Return whether a port may use an interface that its node does not show."""
    return port.among is not None


def _unplugged_without_known_interface(ports: Iterable[_IpPort], parts: Sequence[Part]) -> list[_IpPort]:
    """Return the ports whose first hop is one of these parts, and whose network interface is unknown."""
    unplugged_connections = union(part.first for part in parts)
    return [port for port in ports if port.part.through & unplugged_connections and not port.initiator.physical]


def _may_lose_cable(port: _IpPort, certainly_down: set[str], possibly_down: set[str]) -> bool:
    """Return whether a port might lose its cable when the interfaces with these names go down.

    Only an uncertain loss counts. For example, the port uses either eth0 or eth1, and eth0 is certainly down.
    Or it is known to use eth0, and eth0 is possibly down.
    """
    interfaces_at_risk = certainly_down | possibly_down
    if port.may_use_any_interface or _names(port.candidates) & interfaces_at_risk:
        return True
    # packets to some portals can leave through other interfaces than the port's own
    routes: list[Initiator | Detour] = [port.initiator, *(port.initiator.detours or ())]
    for route in routes:
        used_interfaces = _names(carriers(route))
        are_all_at_risk = used_interfaces <= interfaces_at_risk  # a bond survives with one safe interface
        if are_all_at_risk and used_interfaces & possibly_down:
            return True
    return False


def _names(interfaces: Iterable[PhysicalPort]) -> set[str]:
    """Return the names of network interfaces."""
    return {interface.name for interface in interfaces}
