"""A simulated host's connections, told as `system.fabric.connections` reads them from a real sysfs."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from ipaddress import ip_address

from pathfleet.core.fabric.observation import Session, Unmapped, distinct
from pathfleet.core.facts.failover import Links
from pathfleet.core.maps.ports import Port
from pathfleet.core.report.fabric import DOWN, UP, Initiator, Pair, PhysicalPort, Target
from pathfleet.lab.fabric import identity
from pathfleet.lab.fabric.fabric import Access, Fabric, Nexus, interface_name
from pathfleet.lab.host.devices import Path
from pathfleet.lab.host.kernel import Kernel
from pathfleet.system.fabric.ports import host_of


class LabConnections:
    """The connections of one host."""

    def __init__(self, kernel: Kernel) -> None:
        self._kernel = kernel
        self._made_of: object = None
        self._sessions: tuple[Session, ...] = ()

    def read(self) -> tuple[Session, ...]:
        """Return the connections that the kernel lists now, in the order of their ports."""
        listed = self._kernel.listed()
        made_of = listed, frozenset(self._kernel.fabric.broken), [nexus.is_up for nexus in listed]
        if made_of != self._made_of:
            self._sessions = distinct(session for nexus, session in self.listed() if nexus.transport != "sas")
            self._made_of = made_of
        return self._sessions

    def listed(self) -> Iterator[tuple[Nexus, Session]]:
        """Yield the connections with their ends in the lab: not those of a remote port that the kernel gave up."""
        listed = self._kernel.listed()
        return zip(listed, sessions(self._kernel.fabric, listed), strict=True)

    def forget(self) -> None:
        """Do nothing: no reading is out of date."""

    def port_group(self, device: str) -> int | None:
        """Return the target port group of a path device."""
        path = self._kernel.paths.get(device)
        return group_of(path.nexus) if path else None

    def current(self, port: Initiator) -> Initiator:
        """Return a port that has no session."""
        fabric = self._kernel.fabric
        for nexus in fabric.nexuses[self._kernel.host]:
            if nexus.transport != "sas" and initiator_name(nexus) == port.name:
                return initiator_of(fabric, nexus)
        return Initiator(port.name, port.transport)

    def iscsid_seconds(self) -> float | None:
        """Return the time since the last restart of iscsid."""
        started = self._kernel.iscsid_started
        return None if started is None else self._kernel.clock.now - started

    def reconnect_seconds(self, connection: Pair) -> int:  # noqa: ARG002
        """Return 0, because a connection of the lab returns with its repair."""
        return 0

    def attachment(self, device: str) -> tuple[str | None, bool | None] | None:
        """Return a device's adapter and whether its cable ends at the array, None if there is no such device."""
        path = self._kernel.paths.get(device)
        return None if path is None else (adapter_of(path.nexus), path.nexus.transport == "sas" or None)

    def access_state(self, device: str) -> str | None:
        """Return the ALUA state of a device whose connection works."""
        path, fabric = self._kernel.paths.get(device), self._kernel.fabric
        if path is None or path.offline or not fabric.reachable(path.nexus):
            return None
        return access_state(fabric, path)

    def unmapped(self, mapped: frozenset[str], before: Iterable[Unmapped] = ()) -> tuple[Unmapped, ...]:  # noqa: ARG002
        """Return the mounted disks."""
        return tuple(
            Unmapped(path.name, port_of(path), path.lun.wwid, (place,))
            for path, place in [*self._kernel.mounts.items()]
            if path.name not in mapped
        )


def sessions(fabric: Fabric, nexuses: Iterable[Nexus]) -> Iterator[Session]:
    """Yield these connections as their host sees them."""
    for nexus in nexuses:
        domain = fabric.domains.get(nexus.target.switch) if nexus.transport == "fc" else None
        target = Target(target_name(nexus), None if nexus.transport == "sas" else nexus.node, None, domain)
        yield Session(initiator_of(fabric, nexus), target, UP if nexus.is_up else DOWN)


def initiator_of(fabric: Fabric, nexus: Nexus) -> Initiator:
    """Return the initiator port of a connection as its host sees it."""
    port, name, adapter = nexus.initiator, initiator_name(nexus), adapter_of(nexus)
    link, host = UP if fabric.has_link(nexus) else DOWN, f"host{nexus.instance}"
    if nexus.transport == "sas":
        return Initiator(name, "sas", adapter=adapter, direct=True)
    if nexus.transport == "fc":
        if link == DOWN or port.to:  # without link, a port knows nothing of the other end
            return Initiator(name, "fc", link, adapter=adapter, direct=link == UP or None, host=host)
        wwn = identity.wwnn(f"{fabric.topology.name}/fabric/{fabric.topology.fabric_of()[port.switch]}")
        return Initiator(name, "fc", link, wwn, fabric.domains[port.switch], adapter, direct=False, host=host)
    if port.iscsi == "offload":
        return Initiator(name, "iscsi", link, adapter=adapter, host=host)
    physical = tuple(
        PhysicalPort(interface_name(nexus, nic), UP if fabric.has_link(nexus, nic) else DOWN, adapter)
        for nic in sorted(port.nics or (port.name,))
    )
    network = port.switch or port.to if port.iscsi == "tcp" else None
    return Initiator(name, nexus.transport, link, network, adapter=adapter, physical=physical)


def links_of(kernel: Kernel) -> Links:
    """Return the speeds and the routes of a host's working connections."""
    fabric = kernel.fabric
    speeds_mbit: dict[str, int] = {}
    direct = set[str]()
    routed: dict[str, str] = {}
    for nexus in kernel.listed():
        if not nexus.is_up:
            continue
        port = initiator_of(fabric, nexus)
        if nexus.transport == "fc":
            speeds_mbit[port.name] = fabric.speed_mbit(nexus)
        for nic in port.physical or ():
            speeds_mbit[nic.name] = fabric.speed_mbit(nexus)
        portal = host_of(nexus.target.address)
        if portal and nexus.initiator.name in fabric.routed:
            routed[portal] = interface_name(nexus, nexus.initiator.name)
        elif portal:
            direct.add(portal)
    return Links(speeds_mbit, tuple(sorted(direct)), routed)


def initiator_name(nexus: Nexus) -> str:
    """Return the name that sysfs has for the initiator port."""
    port = nexus.initiator
    if port.transport != "iscsi":
        return port.address
    if port.iscsi == "tcp":
        return in_full(port.address)
    return identity.mac(port.name) if port.iscsi == "offload" else interface_name(nexus, port.name)


def in_full(address: str) -> str:
    """Return an IP address as iSCSI prints it: IPv6 with all zeros (libiscsi.c)."""
    try:
        return ip_address(address).exploded if ":" in address else address
    except ValueError:
        return address


def target_name(nexus: Nexus) -> str:
    """Return the name that sysfs has for the target port."""
    return f"{nexus.node}@{nexus.target.address}" if nexus.transport == "iscsi" else nexus.target.address


def pair_of(nexus: Nexus) -> Pair:
    """Return the name of a connection's initiator port, and that of its target port without an IQN."""
    return initiator_name(nexus), nexus.target.address


def port_of(path: Path) -> Port:
    """Return the ports of a path device."""
    nexus = path.nexus
    hctl = None if nexus.transport == "nvme-tcp" else path.hctl
    return Port(nexus.transport, initiator_name(nexus), target_name(nexus), hctl)


def access_state(fabric: Fabric, path: Path) -> str | None:
    """Return a device's `access_state` (scsi_sysfs.c), None without ALUA."""
    if not path.nexus.array.alua or path.nexus.transport == "nvme-tcp":
        return None
    state = fabric.access(path.nexus, path.lun)
    return f"active/{state}" if state in (Access.OPTIMIZED, Access.NON_OPTIMIZED) else state.value


def adapter_of(nexus: Nexus) -> str:
    """Return the PCI slot of the initiator port."""
    return f"0000:{0x3B + nexus.card:02x}:00"


def group_of(nexus: Nexus) -> int | None:
    """Return the target port group that an array with ALUA gives a port: one for each controller."""
    names = [controller.name for controller in nexus.array.controllers]
    return names.index(nexus.controller) + 1 if nexus.array.alua else None
