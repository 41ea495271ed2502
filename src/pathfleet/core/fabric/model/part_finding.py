"""Find the parts that each connection runs through."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.fabric.model.arrays import with_several_controllers
from pathfleet.core.fabric.model.graph import controller_id, union
from pathfleet.core.fabric.model.parts import DIRECT, Connection, ConnectionSet, OfNode, Part, carriers, is_bond
from pathfleet.core.report.fabric import DOWN, Detour, Initiator, PhysicalPort, Target, portal_of


class _PartKey(Struct, frozen=True, gc=False):
    """A part without its connections. `owner`: the node, fabric or array that it belongs to."""

    kind: str
    name: str
    owner: str | None = None

    @property
    def id(self) -> str:
        """The id of the part."""
        if self.owner is None:
            return f"{self.kind}:{self.name}"
        return f"{self.kind}:{self.owner}/{self.name}"


class _Route(Struct, frozen=True):
    """A connection with its fabric and array. `controller` is None if it is unknown, or the array has only one."""

    node: str
    initiator: Initiator
    target: Target
    fabric: str
    array: str
    controller: int | None


def parts_of(
    connections: Iterable[Connection],
    initiators: Mapping[OfNode, Initiator],
    targets: Mapping[str, Target],
    fabrics: Mapping[str, str],
    arrays: Mapping[str, str],
    *,
    multi_controller: Iterable[str] = (),
) -> dict[str, Part]:
    """Return all parts by id. `fabrics` and `arrays` have the fabric and the array of each port.

    Controllers are parts only in arrays that show several, or did so before and are therefore in `multi_controller`.
    """
    with_controllers = with_several_controllers(targets, arrays).union(multi_controller)
    usage = _Usage(_listed_hardware(initiators))
    for number, connection in enumerate(connections):
        initiator = initiators[connection.node, connection.initiator]
        target = targets[connection.target]
        array = arrays[target.name]
        controller = target.group if array in with_controllers else None
        usage.add(number, _Route(connection.node, initiator, target, fabrics[target.name], array, controller))
    parts = usage.parts(_dependent_interfaces(initiators, fabrics))
    return {part.id: part for part in sorted(parts, key=lambda part: part.id)}


class _Usage:
    """Which connections use each part, or may use it. `listed_hardware`: the adapters and interfaces that count."""

    def __init__(self, listed_hardware: set[_PartKey]) -> None:
        self._listed_hardware = listed_hardware
        self._through = defaultdict[_PartKey, ConnectionSet](int, dict.fromkeys(listed_hardware, 0))
        self._as_first_hop = defaultdict[_PartKey, ConnectionSet](int)
        #: By array, the connections whose controller is unknown.
        self._at_any_controller = defaultdict[str | None, ConnectionSet](int)
        #: By fabric, the connections that are not known to stay within one switch.
        self._at_any_switch = defaultdict[str | None, ConnectionSet](int)

    def add(self, number: int, route: _Route) -> None:
        """Record which parts the connection with this number uses, and which it may use."""
        connection = 1 << number
        self._add_known_parts(connection, route)
        if route.controller is None:
            self._at_any_controller[route.array] |= connection
        host_switch = route.initiator.switch
        if host_switch is None or host_switch != route.target.switch:  # it can cross any switch of the fabric
            self._at_any_switch[route.fabric] |= connection

    def _add_known_parts(self, connection: ConnectionSet, route: _Route) -> None:
        """Record a connection at each part on its route.

        A first hop is a part whose failure can take the link of the initiator port, such as its adapter or its switch.
        """
        port = route.initiator
        hardware = self._listed_hardware.intersection(_needed_hardware(route.node, port))
        for key in (*_first_hops(route.node, port, route.fabric), *hardware):
            self._through[key] |= connection
            self._as_first_hop[key] |= connection
        detour_hardware = self._listed_hardware.intersection(_detour_hardware(route))
        for key in (*detour_hardware, *_further_switches(route), *_parts_at_array(route)):
            self._through[key] |= connection

    def parts(self, interfaces: Mapping[_PartKey, set[OfNode]]) -> Iterator[Part]:
        """Yield the recorded parts. `interfaces`: those that lose their link without each part."""
        by_address = self._connections_by_address()
        for key, through in self._through.items():
            yield Part(
                id=key.id,
                kind=key.kind,
                name=key.name,
                of=key.owner,
                through=through,
                first=self._as_first_hop.get(key, 0),
                maybe=self._possible_connections(key, by_address) & ~through,
                interfaces=frozenset(interfaces.get(key, ())),
            )

    def _connections_by_address(self) -> Mapping[str, ConnectionSet]:
        """Return the connections to each IP address or WWN of an array."""
        by_address = defaultdict[str, ConnectionSet](int)
        for key, through in self._through.items():
            if key.kind == "array-port":
                by_address[_address(key.name)] |= through
        return by_address

    def _possible_connections(self, key: _PartKey, by_address: Mapping[str, ConnectionSet]) -> ConnectionSet:
        """Return the connections that may use a part without their nodes seeing it."""
        if key.kind == "array-port":  # iSCSI and NVMe/TCP at one address can share a cable
            return by_address[_address(key.name)]
        if key.kind == "controller":
            return self._at_any_controller[key.owner]
        if key.kind in ("switch", "switch-link"):
            return self._at_any_switch[key.owner]
        return 0


def _address(target: str) -> str:
    """Return the name of a target port without its IQN and its TCP port."""
    return re.sub(r":[0-9]+\Z", "", portal_of(target))


def _first_hops(node: str, port: Initiator, fabric: str) -> Iterator[_PartKey]:
    """Yield the parts whose failure can take the link of an initiator port, except adapters and interfaces."""
    yield _PartKey("host-port", port.name, node)
    if port.parent:
        yield _PartKey("host-port", port.parent, node)
    yield _PartKey("node", node)
    yield _PartKey("fabric", fabric)
    if port.switch is not None and fabric != DIRECT:
        yield _PartKey("switch", str(port.switch), fabric)


def _further_switches(route: _Route) -> Iterator[_PartKey]:
    """Yield the switch of the target port, and the link to it if the initiator port is on another switch."""
    host_switch = route.initiator.switch
    array_switch = route.target.switch
    if array_switch is None or route.fabric == DIRECT:
        return
    yield _PartKey("switch", str(array_switch), route.fabric)
    if host_switch is not None and host_switch != array_switch:
        lower, higher = sorted((host_switch, array_switch))
        yield _PartKey("switch-link", f"{lower}-{higher}", route.fabric)


def _parts_at_array(route: _Route) -> Iterator[_PartKey]:
    """Yield the connection itself, the access of its node to the array, and the hardware of the array."""
    yield _PartKey("connection", f"{route.initiator.name}>{route.target.name}", route.node)
    yield _PartKey("access", route.array, route.node)
    yield _PartKey("array-port", route.target.name)
    yield _PartKey("array", route.array)
    if route.controller is not None:
        yield _PartKey("controller", str(route.controller), route.array)


def _needed_hardware(node: str, port: Initiator | Detour) -> Iterator[_PartKey]:
    """Yield the interfaces and the adapter on which a port depends now.

    A bond with several working interfaces depends on none of them. If all are down, each has a share in the failure.
    """
    interfaces = carriers(port)
    for interface in interfaces:
        if len(interfaces) == 1 or interface.link == DOWN:
            yield _PartKey("interface", interface.name, node)
    adapter = _only_adapter(port)
    if adapter:
        yield _PartKey("adapter", adapter, node)


def _only_adapter(port: Initiator | Detour) -> str | None:
    """Return the adapter that carries all traffic of a port now, None if it is unknown or there are several.

    An interface that names no adapter has that of its port. A detour, which is a route through other interfaces, has
    no adapter of its own.
    """
    port_adapter = port.adapter if isinstance(port, Initiator) else None
    if not port.physical:
        return port_adapter
    adapters = {interface.adapter or port_adapter for interface in carriers(port)}
    return adapters.pop() if len(adapters) == 1 else None


def _detour_hardware(route: _Route) -> Iterator[_PartKey]:
    """Yield the hardware that a connection needs because its packets leave through another interface."""
    for detour in route.initiator.detours or ():
        if portal_of(route.target.name) in detour.portals:
            yield from _needed_hardware(route.node, detour)


def _interface_hardware(node: str, interface: PhysicalPort) -> Iterator[_PartKey]:
    """Yield a network interface and its adapter."""
    yield _PartKey("interface", interface.name, node)
    if interface.adapter:
        yield _PartKey("adapter", interface.adapter, node)


def _port_hardware(node: str, port: Initiator) -> Iterator[_PartKey]:
    """Yield all adapters and interfaces of a port, with link or without."""
    if port.adapter:
        yield _PartKey("adapter", port.adapter, node)
    for interface in port.physical or ():
        yield from _interface_hardware(node, interface)


def _listed_hardware(initiators: Mapping[OfNode, Initiator]) -> set[_PartKey]:
    """Return the adapters and interfaces that are parts: those of a bond, of a detour, or of several ports.

    Any other one fails exactly like its only port, which stands for it.
    """
    seen: set[_PartKey] = set()
    listed: set[_PartKey] = set()
    for (node, _), port in initiators.items():
        hardware = set(_port_hardware(node, port))
        if is_bond(port):
            listed |= hardware
        else:
            listed |= hardware & seen  # an earlier port has it too
        seen |= hardware
        for detour in port.detours or ():
            listed.update(_needed_hardware(node, detour))
    return listed


def _dependent_interfaces(
    initiators: Mapping[OfNode, Initiator], fabrics: Mapping[str, str]
) -> Mapping[_PartKey, set[OfNode]]:
    """Return for each part the network interfaces that lose their link without it.

    An interface needs its own hardware, and the first hops of its port, such as the switch. For an interface on a
    detour, through which only some packets of the port leave, only the hardware is known.
    """
    dependents = defaultdict[_PartKey, set[OfNode]](set)
    for (node, name), port in initiators.items():
        for interface in port.physical or ():
            first_hops = _first_hops(node, port, fabrics[f"{node}/{name}"])
            for key in (*first_hops, *_interface_hardware(node, interface)):
                dependents[key].add((node, interface.name))
        for detour in port.detours or ():
            for interface in detour.physical:
                for key in _interface_hardware(node, interface):
                    dependents[key].add((node, interface.name))
    return dependents


def with_joined_controllers(
    parts: Mapping[str, Part], same_hardware: Iterable[Iterable[str]], aliases: Mapping[str, str]
) -> dict[str, Part]:
    """Return the parts, where controllers that an admin declared the same hardware have each other's connections."""
    joined = dict(parts)
    for stored_ids in same_hardware:
        present_ids = [controller_id(stored_id, aliases) for stored_id in stored_ids]
        controllers = [joined[part_id] for part_id in present_ids if part_id in joined]
        through = union(controller.through for controller in controllers)
        possibly_through = union(controller.maybe for controller in controllers) & ~through
        for controller in controllers:
            joined[controller.id] = replace(controller, through=through, maybe=possibly_through)
    return joined
