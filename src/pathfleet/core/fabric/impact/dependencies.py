"""Which connections depend on a part, including those of other IP addresses on its cables."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from functools import cached_property
from typing import Final

from msgspec import Struct

from pathfleet.core.fabric.model.graph import Graph, Part, members, set_of, union
from pathfleet.core.fabric.model.parts import DIRECT_CABLES, ConnectionSet, OfNode, carriers
from pathfleet.core.report.fabric import Detour, Initiator, portal_of

#: The kinds of parts that can be a single point of failure, from the narrowest to the widest.
_NARROWEST_FIRST: Final = ("host-port", "interface", "array-port", "adapter", "controller", "switch", "fabric")


class _Route(Struct, frozen=True):
    """IP `connections` that work while one of these `interfaces` does. A bond has several."""

    interfaces: frozenset[OfNode]
    connections: ConnectionSet


class Dependencies:
    """The dependence of connections on parts, whatever the state of their paths."""

    def __init__(self, graph: Graph) -> None:
        self._graph = graph
        self._routes = [*_direct_routes(graph), *_detour_routes(graph)]

    def needing(self, parts: Sequence[Part]) -> ConnectionSet:
        """Return the connections that fail without these parts. One over a bond fails if all its members go."""
        through = union(part.through for part in parts)
        unplugged = _interfaces_of(parts)
        if not unplugged:
            return through
        on_same_cables = union(route.connections for route in self._routes if route.interfaces <= unplugged)
        return through | on_same_cables

    def last_bond_members(self, removed_parts: Sequence[Part]) -> dict[str, ConnectionSet]:
        """Return the connections of bonds that keep one interface without these parts, by the id of that interface."""
        unplugged = _interfaces_of(removed_parts)
        connections = defaultdict[str, ConnectionSet](int)
        for route in self._routes:
            remaining = route.interfaces - unplugged
            if len(route.interfaces) > 1 and len(remaining) == 1:
                [(node, interface)] = remaining
                connections[f"interface:{node}/{interface}"] |= route.connections
        return connections

    def single_point(self, paths: ConnectionSet) -> str:
        """Return the id of the narrowest part that all these paths run through, or "" if they share none."""
        first_path = next(members(paths))  # a part that all paths share is also on this one
        for part in self._parts_by_connection.get(first_path, ()):
            bypassing = paths & ~part.through
            if not bypassing:
                return part.id
        return ""

    @cached_property
    def _parts_by_connection(self) -> Mapping[int, list[Part]]:
        """The possible single points of failure by the number of a connection, the narrowest first."""
        parts = self._graph.parts.values()
        candidates = [part for part in parts if part.kind in _NARROWEST_FIRST and part.id != DIRECT_CABLES]
        by_connection = defaultdict[int, list[Part]](list)
        for part in sorted(candidates, key=lambda part: _NARROWEST_FIRST.index(part.kind)):
            for number in members(part.through):
                by_connection[number].append(part)
        return by_connection


def _interfaces_of(parts: Sequence[Part]) -> set[OfNode]:
    """Return the network interfaces that lose their link without these parts."""
    return {interface for part in parts for interface in part.interfaces}


def _direct_routes(graph: Graph) -> Iterator[_Route]:
    """Yield a route for each IP address whose interfaces are known."""
    for (node, name), port in graph.initiators.items():
        if port.physical:
            yield _route(node, port, graph.parts[f"host-port:{node}/{name}"].through)


def _detour_routes(graph: Graph) -> Iterator[_Route]:
    """Yield a route for each detour whose physical interfaces are known.

    In a detour, the kernel sends to some portals through another interface than the one with the source address.
    """
    for (node, name), port in graph.initiators.items():
        for detour in port.detours or ():
            if detour.physical:
                host_port = graph.parts[f"host-port:{node}/{name}"]
                yield _route(node, detour, _connections_to(detour.portals, host_port, graph))


def _connections_to(portals: Sequence[str], host_port: Part, graph: Graph) -> ConnectionSet:
    """Return the connections from an initiator port to these portals."""
    numbers = members(host_port.through)
    return set_of(number for number in numbers if portal_of(graph.connections[number].target) in portals)


def _route(node: str, port: Initiator | Detour, connections: ConnectionSet) -> _Route:
    """Return the route of connections over the interfaces that carry a port now."""
    interfaces = frozenset((node, interface.name) for interface in carriers(port))
    return _Route(interfaces, connections)
