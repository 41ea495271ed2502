"""The cables that the IP addresses of this node use: those below their interfaces, and those of their routes."""

from __future__ import annotations

import ipaddress
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.report.fabric import DOWN, INITIATORS, UP, Detour, Initiator, PhysicalPort
from pathfleet.system.fabric.ports import host_of, ip_address
from pathfleet.system.maps.sysfs import Sysfs
from pathfleet.system.process.addresses import Interface

#: The kernel stacks network interfaces no deeper (MAX_NEST_DEV).
_DEPTH: Final = 8
_LOOPBACK: Final = "lo"
#: Open vSwitch links the hardware of all its bridges to this interface, and none to their internal ports.
_DATAPATH: Final = "ovs-system"
_ETHERNET: Final = "1"

_Names = tuple[str, ...]
_Cables = tuple[PhysicalPort, ...]


class Flow(Struct, frozen=True):
    """A TCP connection to a portal. `bound`: its interface. `has_source`: the admin chose its local address."""

    portal: str
    bound: str | None = None
    has_source: bool = False


class Cables:
    """Reads links each time, and keeps the rest until `forget`. `adapter` gives the PCI slot of a path in sysfs."""

    def __init__(
        self, sysfs: Sysfs, interfaces: Callable[[], dict[str, Interface]], adapter: Callable[[str], str | None]
    ) -> None:
        self._sysfs, self._read_interfaces, self._adapter = sysfs, interfaces, adapter
        self._interfaces: dict[str, Interface] = {}
        self._below: dict[str, tuple[_Names, _Names | None]] = {}
        self._exits: dict[tuple[str, Flow], _Names] = {}

    def forget(self) -> None:
        """Read addresses, routes and the stack of interfaces again."""
        self._below.clear()
        self._exits.clear()
        try:
            self._interfaces = self._read_interfaces()
        except OSError:
            self._interfaces = {}

    def port(self, name: str, transport: str) -> Initiator:
        """Return a port by its IP address or its network interface."""
        address = ip_address(name)
        interface = self._interfaces.get(address or "")
        if address and not interface:
            return Initiator(name, transport, among=())
        top = interface.name if interface else name
        physical, among = self._cables(top)
        link = self._carrier(top)
        if are_down(physical or among or ()):  # a bridge keeps its carrier while a guest is attached
            link = DOWN
        elif among is not None and link == UP:  # this carrier tells nothing about a cable
            link = None
        adapters = {each.adapter for each in physical}
        adapter = adapters.pop() if len(adapters) == 1 else None
        network = interface.network if interface else None
        return Initiator(name, transport, link, network, adapter=adapter, physical=physical or None, among=among)

    def routed(self, port: Initiator, flows: set[Flow]) -> Initiator:
        """Return a port with the other interfaces through which its connections leave, or may leave."""
        address = ip_address(port.name) or ""
        own = self._interfaces.get(address)
        if own is None or port.link == DOWN:  # an interface that is down loses its routes
            return port
        sure, possible = self._other_exits(address, own.name, flows)
        if not (sure or possible):
            return port
        if not port.physical:  # such as an address on `lo`, whose routes change with the links
            return replace(port, link=None, among=())
        others = {name: self._cables(name) if name else ((), ()) for name in sorted({*sure, *possible})}
        detours = tuple(
            Detour(name, tuple(sorted(sure[name])), others[name][0])
            for name in sorted(sure)[:INITIATORS]
            if others[name][0] != port.physical
        )
        return replace(port, detours=detours or None, among=_possible_cables(others, possible, port.physical))

    def _other_exits(self, address: str, own: str, flows: set[Flow]) -> tuple[dict[str, set[str]], set[str]]:
        """Return the portals that surely leave through each other interface, and the interfaces that others may take.

        An empty name stands for any interface.
        """
        sure = defaultdict[str, set[str]](set)
        possible = set[str]()
        for flow in flows:
            if (exits := self._exits.get((address, flow))) is None:
                exits = self._exits[address, flow] = self._exits_of(address, own, flow)
            if len(exits) != 1:
                possible.update(exits or ("",))
            elif exits[0] not in (own, _LOOPBACK):
                sure[exits[0]].add(flow.portal)
        return sure, possible

    def relinked(self, physical: tuple[PhysicalPort, ...]) -> tuple[PhysicalPort, ...]:
        """Return interfaces with their present link."""
        return tuple(replace(each, link=self._carrier(each.name)) for each in physical)

    def _exits_of(self, address: str, own: str, flow: Flow) -> _Names:
        """Return the interfaces of which a connection leaves through one, none if it can be any."""
        target = host_of(flow.portal)
        if flow.bound or target is None:
            return (flow.bound or own,)
        if route := self._sysfs.route(target, address):
            return (route.interface,)
        facing = {each.name for each in self._interfaces.values() if _is_in(target, each.network)}
        if target in self._interfaces or not (facing or flow.has_source or own == _LOOPBACK):
            return (own,)  # the kernel takes the local address from the route
        return tuple(sorted({own, *facing})) if facing else ()

    def _cables(self, interface: str) -> tuple[tuple[PhysicalPort, ...], tuple[PhysicalPort, ...] | None]:
        """Return `physical` and `among` of an interface, as in `Initiator`."""
        if interface not in self._below:
            self._below[interface] = self._look_below(interface)
        physical, among = self._below[interface]
        return self._ports(physical), None if among is None else self._ports(among)

    def _look_below(self, interface: str) -> tuple[_Names, _Names | None]:
        physical = self._hardware(interface)
        if physical or interface == _LOOPBACK or self._sysfs.names(f"class/net/{interface}") is None:
            return physical, None
        lowest = [*self._lowest(interface, _DEPTH)]
        if len(lowest) != 1:
            return (), ()
        # each namespace numbers its own interfaces, so the indexes below can match by chance
        if self._sysfs.is_outward_veth(interface):
            return (interface,), None
        index, peer, kind = (self._sysfs.attribute("net", lowest[0], each) for each in ("ifindex", "iflink", "type"))
        if peer != index:
            return ((interface,), None) if lowest == [interface] and self._leaves_node(index, peer) else ((), ())
        switched = self._hardware(_DATAPATH)[:INITIATORS] if kind in (_ETHERNET, None) else ()
        return (switched, None) if len(switched) == 1 else ((), switched)

    def _leaves_node(self, index: str | None, peer: str | None) -> bool:
        """Return whether a veth ends in another network namespace. It is then a cable, like the card of a VM."""
        ends = (
            [self._sysfs.attribute("net", name, each) for each in ("ifindex", "iflink")]
            for name in self._sysfs.names("class/net") or ()
        )
        return peer != "0" and [peer, index] not in ends

    def _hardware(self, interface: str) -> _Names:
        lowest = self._lowest(interface, _DEPTH)
        return tuple(sorted({each for each in lowest if "device" in (self._sysfs.names(f"class/net/{each}") or ())}))

    def _lowest(self, interface: str, depth: int) -> Iterator[str]:
        """Yield the interfaces at the bottom of a VLAN, a bond or a bridge, or the interface itself."""
        entries = self._sysfs.names(f"class/net/{interface}") or ()
        lower = [entry.removeprefix("lower_") for entry in entries if entry.startswith("lower_")]
        if not lower:
            yield interface
        for each in lower if depth else ():
            yield from self._lowest(each, depth - 1)

    def _ports(self, names: _Names) -> tuple[PhysicalPort, ...]:
        return tuple(PhysicalPort(each, self._carrier(each), self._adapter(f"class/net/{each}")) for each in names)

    def _carrier(self, interface: str) -> str | None:
        # `carrier` cannot be read while the interface is turned off
        word = self._sysfs.attribute("net", interface, "carrier") or self._sysfs.attribute(
            "net", interface, "operstate"
        )
        return {"1": UP, "0": DOWN, "down": DOWN}.get(word or "")


def are_down(physical: tuple[PhysicalPort, ...]) -> bool:
    """Return whether there are interfaces, and none has link."""
    return {each.link for each in physical} == {DOWN}


def _is_in(address: str, network: str) -> bool:
    with suppress(ValueError):
        return ipaddress.ip_address(address) in ipaddress.ip_network(network)
    return False


def _possible_cables(
    exits: Mapping[str, tuple[_Cables, _Cables | None]], possible: set[str], own: _Cables
) -> _Cables | None:
    """Return the further cables that traffic through these interfaces may take: empty for any, None for none."""
    further = dict[PhysicalPort, None]()
    for name, (physical, among) in exits.items():
        if physical and name not in possible:
            continue  # its cables are certain
        cables = physical or among
        if not cables:
            return ()
        further |= {cable: None for cable in cables if cable not in own}
    if len(further) > INITIATORS:
        return ()
    return tuple(further) or None
