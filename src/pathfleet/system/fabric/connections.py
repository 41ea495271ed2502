"""The connections of this node to its arrays, as sysfs lists them: Fibre Channel, iSCSI, and NVMe over fabrics.

Links and sessions are read each time. What changes only with them (addresses, fabrics, adapters) is kept until one of
them changes, or for a minute. Remote ports that the kernel gave up are left out.
"""

from __future__ import annotations

import re
import time
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.fabric.observation import Session, Unmapped, distinct
from pathfleet.core.maps.nvme import CONTROLLER_STATES, LIVE
from pathfleet.core.report.fabric import DOWN, PORT_FAULTS, TARGETS, UNTOLD, UP, Initiator, Pair, Target, portal_of
from pathfleet.system.disks.unmapped import UnmappedDisks
from pathfleet.system.fabric.cables import Cables, Flow, are_down
from pathfleet.system.fabric.iscsid import Iscsid
from pathfleet.system.fabric.ports import nvme_fields, pci_function, port_group
from pathfleet.system.maps.sysfs import Sysfs, cleaned
from pathfleet.system.process import addresses
from pathfleet.system.process.addresses import Interface

_KEEP_SECONDS: Final = 60.0
#: A new NVMe controller is `connecting` while it creates its queues, just as one that has failed.
_FIRST_CONNECT_SECONDS: Final = 5.0
#: scsi_transport_fc.c. A link without a login is `Bypassed` in lpfc, and `Offline` in libfc. Other drivers use
#: `Offline` for a disabled port, so nothing follows from it.
FC_LINK: Final = {"Online": UP, "Marginal": UP, "Bypassed": UP, "Linkdown": DOWN}
_FC_SESSION: Final = {"Online": UP, "Marginal": UP, "Blocked": DOWN, "Offline": DOWN, "Linkdown": DOWN}
#: By the first word of `port_type`, which is `Unknown` without link.
_FC_DIRECT: Final = {"Point-To-Point": True, "LPort": True, "NPort": False, "NLPort": False, "NPIV": False}
_OFFLOAD_LINK: Final = {"LINK UP": UP, "LINK DOWN": DOWN}
_DISCOVERY: Final = "nqn.2014-08.org.nvmexpress.discovery"
#: Classes of sysfs, and the attribute with the state of each member.
_STATES: Final = {"fc_host": "port_state", "fc_remote_ports": "port_state", "iscsi_session": "state", "nvme": "state"}

#: The TCP connections by their local address. RDMA uses the device that has the address, whatever the routes are.
_Flows = dict[str, set[Flow]]


class _RemotePort(Struct, frozen=True):
    """A Fibre Channel target port as the port `hostN` sees it."""

    host: str
    target: Target
    state: str
    offers_nvme: bool


class Connections:
    """Reads the connections again and again. Not for several threads at once."""

    def __init__(
        self,
        sysfs: Sysfs,
        *,
        clock: Callable[[], float] = time.monotonic,
        interfaces: Callable[[], dict[str, Interface]] = addresses.interfaces,
    ) -> None:
        self._sysfs = sysfs
        self._clock = clock
        self._cables = Cables(sysfs, interfaces, self._adapter)
        self._kept: dict[str, str | None] = {}
        self._states: dict[str, dict[str, str]] = {kind: {} for kind in _STATES}
        self._read_again = 0.0
        #: These are no connections: a port can be online while its controller has failed.
        self._nvme_ports: list[_RemotePort] = []
        self._without_nvme: list[_RemotePort] = []
        self._used_for_nvme: set[str | None] = set()
        self._slots: dict[str | None, str] = {}
        self._unmapped = UnmappedDisks(sysfs, clock)
        self._iscsid = Iscsid(sysfs)
        #: The NVMe controller of each connection over IP, at the last reading.
        self._ip_controllers: dict[Pair, str] = {}
        #: When each NVMe controller appeared that has not been live yet. None before the first reading.
        self._new_controllers: dict[str, float] | None = None

    def read(self) -> tuple[Session, ...]:
        """Return the connections of now, in the order of their ports. One is up if any of its sessions is."""
        states = {
            kind: {name: self._sysfs.attribute(kind, name, attribute) or "" for name in self._listed(kind)}
            for kind, attribute in _STATES.items()
        }
        if states != self._states or self._clock() >= self._read_again:
            self.forget()
        self._note_new_controllers(states["nvme"])
        self._states = states
        flows: _Flows = defaultdict(set)
        scsi_ports, self._nvme_ports = self._remote_targets()
        self._without_nvme = self._without_live_controller(scsi_ports)
        sessions = distinct((*self._fc(scsi_ports), *self._iscsi(flows), *self._nvme(flows)))
        ports = {each.initiator for each in sessions if each.initiator.name in flows}
        routed = {port: found for port in ports if (found := self._cables.routed(port, flows[port.name])) is not port}
        if not routed:
            return sessions
        return tuple(replace(each, initiator=routed.get(each.initiator, each.initiator)) for each in sessions)

    def _note_new_controllers(self, states: Mapping[str, str]) -> None:
        if self._new_controllers is None:
            self._new_controllers = {}
            return
        now = self._clock()
        appeared = dict.fromkeys(states.keys() - self._states["nvme"], now) | self._new_controllers
        self._new_controllers = {
            name: since
            for name, since in appeared.items()
            if states.get(name, LIVE) != LIVE and now - since < _FIRST_CONNECT_SECONDS
        }

    def forget(self) -> None:
        """Read everything again the next time: a port may have another address now."""
        self._kept.clear()
        self._cables.forget()
        slots = self._sysfs.names("bus/pci/slots") or ()
        self._slots = {self._sysfs.text(f"bus/pci/slots/{each}/address"): each for each in slots}
        self._sysfs.forget_closed()
        self._read_again = self._clock() + _KEEP_SECONDS

    def recall_nvme(self, targets: Iterable[str]) -> None:
        """Record that the node has had NVMe controllers at these target ports."""
        self._used_for_nvme.update(targets)

    def port_group(self, device: str) -> int | None:
        """Return the target port group over which a path device reaches its LUN."""
        return port_group(self._sysfs.content(f"block/{device}/device/vpd_pg83"))

    def current(self, port: Initiator) -> Initiator:
        """Return what can be read now of a port that has no session."""
        found = self._initiator(port.name, port.transport)
        if found.link is None and port.physical and not found.fabric:  # an interface that is down can lose its address
            physical = self._cables.relinked(port.physical)
            return replace(found, link=DOWN if are_down(physical) else None, physical=physical, among=None)
        if found.link is None and port.transport == "iscsi":  # an offloading card keeps its host
            for host in self._listed("iscsi_host"):
                if port.name in (self._slow("iscsi_host", host, name) for name in ("hwaddress", "ipaddress")):
                    return self._iscsi_port(port.name, host)
        return found

    def link_losses(self, interface: str) -> int | None:
        """Return how often a network interface has lost its link."""
        count = self._sysfs.text(f"class/net/{interface}/carrier_down_count") or ""
        return int(count) if count.isdecimal() else None

    def iscsid_seconds(self) -> float | None:
        """Return how long iscsid has run, None if that is unknown."""
        return self._iscsid.age_seconds()

    def reconnect_seconds(self, connection: Pair) -> int:
        """Return the least time for which a connection is down after a failure. Only NVMe over IP has one."""
        controller = self._ip_controllers.get(connection)
        delay = controller and self._sysfs.attribute("nvme", controller, "reconnect_delay")
        return int(delay) if delay and delay.isdecimal() else 0

    def attachment(self, device: str) -> tuple[str | None, bool | None] | None:
        """Return a device's adapter and whether its cable ends at the array, None if there is no such device."""
        path = self._sysfs.real_path(f"block/{device}")
        if path is None:
            return None
        return _slot(path), "/expander-" not in path if "/end_device-" in path else None

    def access_state(self, device: str) -> str | None:
        """Return the ALUA state that the kernel last read for a device whose connection works."""
        return self.access_states([device]).get(device)

    def access_states(self, devices: Sequence[str]) -> dict[str, str]:
        """Do the same for many devices. Those without a state are left out."""
        running = [device for device, state in self._of_disks(devices, "state").items() if state == "running"]
        return self._of_disks(running, "access_state")

    def _of_disks(self, devices: Sequence[str], name: str) -> dict[str, str]:
        found = self._sysfs.contents("block", [f"{device}/device/{name}" for device in devices]) if devices else []
        return {device: text for device, raw in zip(devices, found, strict=True) if raw and (text := cleaned(raw))}

    def unmapped(self, mapped: frozenset[str], before: Iterable[Unmapped] = ()) -> tuple[Unmapped, ...]:
        """Return the SAN disks in use, other than these path devices. `before`: the last reading."""
        return self._unmapped.read(mapped, before)

    def _remote_targets(self) -> tuple[list[_RemotePort], list[_RemotePort]]:
        """Return the Fibre Channel ports that offer SCSI, and those that give this node only NVMe."""
        scsi, nvme = [], []
        for remote, word in self._states["fc_remote_ports"].items():
            name, state = self._slow("fc_remote_ports", remote, "port_name"), _FC_SESSION.get(word)
            if not (name and state):
                continue
            # a port that returns is online before it has its roles again
            roles = self._sysfs.attribute("fc_remote_ports", remote, "roles") or ""
            if "Target" not in roles:
                continue
            domain = _domain(self._slow("fc_remote_ports", remote, "port_id"))
            target = Target(name, self._slow("fc_remote_ports", remote, "node_name"), switch=domain)
            port = _RemotePort(fc_host_of(remote), target, state, offers_nvme="NVMe Target" in roles)
            if "FCP Target" in roles and not (port.offers_nvme and self._serves_only_nvme(remote, name)):
                scsi.append(port)
            else:
                nvme.append(port)
        return scsi, nvme

    def _serves_only_nvme(self, remote: str, name: str) -> bool:
        """Return whether a port that offers both protocols has no SCSI device, and has or had an NVMe controller."""
        children = self._sysfs.names(f"class/fc_remote_ports/{remote}/device") or ()
        if any(child.startswith("target") for child in children):
            return False
        if name not in self._used_for_nvme:
            for controller in self._io_controllers():
                self._used_for_nvme.add(self._sysfs.nvme_ports(f"class/nvme/{controller}").target)
        return name in self._used_for_nvme

    def _without_live_controller(self, ports: Iterable[_RemotePort]) -> list[_RemotePort]:
        """Return the online ports that offer NVMe, but to which their HBA port has no working controller."""
        offering = [port for port in ports if port.offers_nvme and port.state == UP]
        if not offering:
            return []
        connected = set()
        for controller in self._io_controllers():
            if self._states["nvme"][controller] == LIVE:
                ends = self._sysfs.nvme_ports(f"class/nvme/{controller}")
                connected.add((ends.initiator, ends.target))
        return [
            port
            for port in offering
            if (self._slow("fc_host", port.host, "port_name"), port.target.name) not in connected
        ]

    def _io_controllers(self) -> Iterator[str]:
        for controller in self._states["nvme"]:
            subsystem = self._slow("nvme", controller, "subsysnqn")
            if subsystem != _DISCOVERY and self._slow("nvme", controller, "cntrltype") != "discovery":
                yield controller

    def _fc(self, remote_ports: Iterable[_RemotePort]) -> Iterator[Session]:
        hosts = {host: found for host in self._states["fc_host"] if (found := self._fc_host(host))}
        for remote in remote_ports:
            if host := hosts.get(remote.host):
                target = replace(remote.target, switch=None) if host.direct else remote.target
                yield Session(host, target, remote.state)

    def _nvme_switch(self, near: Initiator, far: str) -> int | None:
        """Return the switch of an NVMe/FC target port, which only its remote port has."""
        for remote in () if near.direct else self._nvme_ports:
            if (remote.host, remote.target.name) == (near.host, far):
                return remote.target.switch
        return None

    def _fc_host(self, host: str) -> Initiator | None:
        name = self._slow("fc_host", host, "port_name")
        if name is None:
            return None
        link, adapter = FC_LINK.get(self._states["fc_host"][host]), self._adapter(f"class/fc_host/{host}")
        # lpfc also calls a port point-to-point while a switch refuses its login
        kind = self._slow("fc_host", host, "port_type") if self._states["fc_host"][host] == "Online" else None
        direct = _FC_DIRECT.get((kind or "").partition(" ")[0])
        virtual = re.search(r"/vport-([0-9]+):", self._link(f"class/fc_host/{host}") or "")
        parent = self._slow("fc_host", f"host{virtual[1]}", "port_name") if virtual else None
        slot = self._slot_name(adapter)
        port = Initiator(name, "fc", link, adapter=adapter, direct=direct, host=host, slot=slot, parent=parent)
        if (word := self._states["fc_host"][host]) in PORT_FAULTS:
            port = replace(port, fault=word)
        if reached := [remote.target.name for remote in self._nvme_ports if (remote.host, remote.state) == (host, UP)]:
            port = replace(port, nvme_targets=tuple(sorted(reached)[:TARGETS]))
        if unconnected := [remote.target.name for remote in self._without_nvme if remote.host == host]:
            port = replace(port, without_nvme=tuple(sorted(unconnected)[:TARGETS]))
        if direct:
            return port
        domain = _domain(self._slow("fc_host", host, "port_id"))
        return replace(port, fabric=self._slow("fc_host", host, "fabric_name"), switch=domain)

    def _iscsi(self, flows: _Flows) -> Iterator[Session]:
        ports: dict[str, Initiator] = {}
        for session, word in self._states["iscsi_session"].items():
            host = re.search(r"/(host[0-9]+)/", self._link(f"class/iscsi_session/{session}") or "")
            near = host and self._keep(f"{session}/near", self._sysfs.iscsi_initiator, host[1], session)
            far = self._keep(f"{session}/far", self._sysfs.iscsi_portal, session)
            if host and near and far:
                port = ports[near] = ports.get(near) or self._iscsi_port(near, host[1])
                # iscsid tells the kernel by which of these it bound the socket, and the address follows from that
                if self._keep(f"{session}/bound", self._binding, host[1]) == "":
                    flows[near].add(Flow(portal_of(far)))
                yield Session(port, Target(far, far.rpartition("@")[0]), UP if word == "LOGGED_IN" else DOWN)

    def _binding(self, host: str) -> str:
        if "ipaddress" not in self._listed(f"iscsi_host/{host}"):  # RDMA or a card, without a socket
            return host
        told = (self._sysfs.attribute("iscsi_host", host, name) for name in ("netdev", "hwaddress"))
        return next((each for each in told if each and each != "default"), "")

    def _iscsi_port(self, name: str, host: str) -> Initiator:
        port = self._initiator(name, "iscsi")
        if port.link is not None:
            return port
        link = _OFFLOAD_LINK.get(self._sysfs.attribute("iscsi_host", host, "port_state") or "")
        card = self._adapter(f"class/iscsi_host/{host}")  # software has a host for each session
        adapter = port.adapter or card
        if card and not port.fabric:  # the card has the address
            port = replace(port, among=None)
        return replace(port, link=link, adapter=adapter, host=card and host, slot=self._slot_name(adapter))

    def _nvme(self, flows: _Flows) -> Iterator[Session]:
        self._ip_controllers = {}
        for controller in self._io_controllers():
            if controller in (self._new_controllers or ()):
                continue
            word, subsystem = self._states["nvme"][controller], self._slow("nvme", controller, "subsysnqn")
            port = self._sysfs.nvme_ports(f"class/nvme/{controller}")
            if port.initiator and port.target and port.transport:
                near = self._initiator(port.initiator, port.transport)
                if port.transport in ("nvme-tcp", "nvme-rdma"):
                    self._ip_controllers[near.name, port.target] = controller
                if port.transport == "nvme-tcp":
                    fields = nvme_fields(self._slow("nvme", controller, "address") or "")
                    flows[near.name].add(Flow(port.target, fields.get("host_iface"), "host_traddr" in fields))
                state = UP if word == LIVE else DOWN if word in CONTROLLER_STATES else UNTOLD
                yield Session(near, Target(port.target, subsystem, switch=self._nvme_switch(near, port.target)), state)

    def _initiator(self, name: str, transport: str) -> Initiator:
        """Return a port by its WWPN, its IP address or its network interface."""
        if transport.endswith("fc"):
            hosts = (host for host in map(self._fc_host, self._states["fc_host"]) if host and host.name == name)
            return replace(next(hosts, Initiator(name, transport)), transport=transport)
        port = self._cables.port(name, transport)
        return replace(port, slot=self._slot_name(port.adapter))

    def _adapter(self, path: str) -> str | None:
        return _slot(self._link(path))

    def _slot_name(self, adapter: str | None) -> str | None:
        # on POWER, the address of a slot can be only domain and bus: address_read_file in drivers/pci/slot.c
        return adapter and (self._slots.get(adapter) or self._slots.get(adapter.rpartition(":")[0]))

    def _link(self, path: str) -> str | None:
        return self._keep(path, self._sysfs.real_path, path)

    def _slow(self, kind: str, name: str, attribute: str) -> str | None:
        return self._keep(f"{kind}/{name}/{attribute}", self._sysfs.attribute, kind, name, attribute)

    def _keep(self, key: str, read: Callable[..., str | None], *arguments: str) -> str | None:
        if self._kept.get(key) is None:
            self._kept[key] = read(*arguments)
        return self._kept[key]

    def _listed(self, kind: str) -> tuple[str, ...]:
        return self._sysfs.names(f"class/{kind}") or ()


def fc_host_of(remote: str) -> str:
    """Return the `hostN` of a remote port, `rport-N:C-I`."""
    return f"host{remote.removeprefix('rport-').partition(':')[0]}"


def _slot(path: str | None) -> str | None:
    """Return the PCI slot in the path of a device."""
    function = pci_function(path)
    return function and function.rpartition(".")[0]


def _domain(port_id: str | None) -> int | None:
    """Return the switch in a Fibre Channel address: its highest byte (FC-FS). Well-known addresses have none."""
    try:
        domain = int(port_id or "", 16) >> 16 & 0xFF
    except ValueError:
        return None
    return domain if 0 < domain < 0xF0 else None
