"""Shell commands that cable a topology in one guest, for each transport.

A port of the array is a veth pair. One of the host is a pair of emulated cards, so that it has an adapter and a link.
The end `sw-PORT` belongs to the switch.
"""

from collections.abc import Iterator

from pathfleet.lab.fabric import identity
from pathfleet.lab.fabric.fabric import Fabric, Nexus
from pathfleet.lab.fabric.topology import Initiator, Lun, Target, Topology
from tests.vm.installation import GUEST_HOME
from tests.vm.san.arrays import LIO, Lio, Nvmet, write
from tests.vm.san.sans import described


class Transport:
    """The SAN of one host and one array. The host reaches each port of the array through one of its own."""

    server: Lio | Nvmet
    #: How soon iSCSI and NVMe notice a silent portal. With less, a busy guest loses healthy connections.
    keep_alive_seconds = 5

    def __init__(self, topology: Topology) -> None:
        self.topology = topology
        (self.host,), (self.array,) = topology.hosts, topology.arrays
        self.nexuses = Fabric(topology).nexuses[self.host.name]
        self.ports = (*self.array.ports(), *self.host.ports)

    def cards(self) -> Iterator[str]:
        """Yield the emulator's options for the host's ports."""
        for hub, port in enumerate(self.host.ports):
            for end in (port.name, f"sw-{port.name}"):
                yield from ("-netdev", f"hubport,id=to-{end},hubid={hub}")
                yield from ("-device", f"virtio-net-pci,id={end},netdev=to-{end},mac={identity.mac(end)},romfile=")

    def cable(self) -> Iterator[str]:
        """Make the switches and the ports."""
        raise NotImplementedError

    def start(self) -> Iterator[str]:
        """Open the ports, once the array has its LUNs."""
        raise NotImplementedError

    def link(self, port: Initiator | Target, *, is_up: bool) -> str:
        return f"ip link set sw-{port.name} {'up' if is_up else 'down'}"

    def traffic(self, nexus: Nexus, *, is_unzoned: bool, drops: bool) -> str:
        """Block or allow the traffic between two ports. Both keep their link."""
        route = f"ip -n {nexus.target.name} route"
        if is_unzoned or drops:
            return f"{route} replace blackhole {nexus.initiator.address}"
        return f"{route} flush type blackhole"

    def session(self, nexus: Nexus, *, is_open: bool) -> str:
        """Open or close a session, unless it is so already."""
        raise NotImplementedError

    def reconnect(self, nexus: Nexus) -> str:
        """Bring back a connection if the kernel has given it up."""
        return self.session(nexus, is_open=True)

    def remote(self, nexus: Nexus) -> str:
        """Return a shell word for the directory of a remote port, a session or an NVMe controller."""
        raise NotImplementedError

    def device(self, nexus: Nexus, lun: Lun) -> str:
        """Return a shell word for the directory of a path's SCSI device."""
        return f"{self.remote(nexus)}/target*/*:{lun.number}"

    def scan(self, nexus: Nexus, lun: Lun) -> str:
        return f"echo - - {lun.number} | tee {self.remote(nexus)}/../scsi_host/host*/scan"

    def _at(self, port: Target) -> str:
        """Return the prefix that runs a command in the network of an array's port."""
        return f"nsenter --net=/run/netns/{port.name}"

    def _pair(self, port: Initiator | Target) -> Iterator[str]:
        if port in self.host.ports:
            for end in (port.name, f"sw-{port.name}"):
                yield f"card={_with(identity.mac(end), '/sys/class/net/*/address')}"
                yield f"ip link set ${{card##*/}} name {end}"
        else:  # udev would replace a random address some time later
            yield f"ip link add {port.name} address {identity.mac(port.name)} type veth peer sw-{port.name}"

    def _networks(self) -> Iterator[str]:
        """Make a bridge for each switch, and a network namespace for each port of the array."""
        yield write("/proc/sys/net/ipv4", tcp_syn_retries=1, tcp_syn_linear_timeouts=0)  # a connect fails after 3 s
        for switch in self.topology.switches:
            yield f"ip link add {switch.name} up arp off type bridge"  # else it would answer for the host
        for port in self.ports:
            name, ip = port.name, "ip"
            yield from self._pair(port)
            yield f"ip link set sw-{name} up master {port.switch}"
            if port not in self.host.ports:
                yield f"ip netns add {name}; ip link set {name} netns {name}"
                ip = f"ip -n {name}"
            yield f"{ip} address add {_ip(port)}/16 dev {name}; {ip} link set {name} up"


def _ip(port: Initiator | Target) -> str:
    return port.address.partition(":")[0]


def _with(text: str, files: str) -> str:
    """Return a shell word for the directory of the file that has this word."""
    return f'$(found=$(grep -lswF {text} {files}); echo "${{found%/*}}")'


def _colons(port: Initiator | Target) -> str:
    return bytes.fromhex(port.address[2:]).hex(":")


class FibreChannel(Transport):
    """Software FCoE. The WWPN of a port is 20:00 and its MAC address."""

    def __init__(self, topology: Topology) -> None:
        super().__init__(topology)
        groups = {each.target.name: f"{LIO}/fc/{_colons(each.target)}/tpgt_1" for each in self.nexuses}
        self.server = Lio(self.array, groups, {each.target.name: _colons(each.initiator) for each in self.nexuses})

    def cable(self) -> Iterator[str]:
        yield "modprobe -a fcoe tcm_fc target_core_file scsi_dh_alua sd_mod"
        switches, plugged = {each.name: each for each in self.topology.switches}, []
        for number, port in enumerate(self.ports, 1):
            name, switch = port.name, switches[port.switch]
            yield from self._pair(port)
            yield f"ip link set {name} address {_colons(port)[6:]} mtu 2500 up"
            yield f"ip link set sw-{name} mtu 2500 promisc on up"
            fabric = identity.wwnn(f"{self.topology.name}/fabric/{switch.fabric}")[2:]
            role = "host" if port in self.host.ports else "target"
            plugged.append(f"sw-{name},{role},{fabric},{switch.domain:02x}{number:02x}00")
        start = f"systemd-run -q -u fc-switch --nice=-10 --working-directory={GUEST_HOME}"
        yield f"{start} python3 -m guest.fc_switch {' '.join(plugged)}"

    def start(self) -> Iterator[str]:
        yield "until test -e /run/fc-switch; do sleep 0.2; done"
        for port in self.ports:
            yield f"echo {port.name} > /sys/bus/fcoe/ctlr_create; cd /sys/class/net/{port.name}/ctlr_*"
            yield write(".", mode="Fabric", enabled=1)

    def traffic(self, nexus: Nexus, *, is_unzoned: bool, drops: bool) -> str:
        return f"ip link set sw-{nexus.target.name} alias '{'unzoned' * is_unzoned} {'drop' * drops}'"

    def session(self, nexus: Nexus, *, is_open: bool) -> str:
        assert is_open, f"{nexus.name}: Fibre Channel has no command to log out"
        return ":"

    def reconnect(self, nexus: Nexus) -> str:
        """After a login without an answer, libfc tries a port again only if it leaves the fabric and returns."""
        down, up = (self.link(nexus.target, is_up=each) for each in (False, True))
        return f"grep -q Online {self.remote(nexus)}/fc_remote_ports/*/port_state || {{ {down}; sleep 2; {up}; }}"

    def remote(self, nexus: Nexus) -> str:
        return _with(nexus.target.address, "/sys/class/fc_remote_ports/*/port_name") + "/device"


class Iscsi(Transport):
    interface = "default"

    def __init__(self, topology: Topology) -> None:
        super().__init__(topology)
        numbered = enumerate(self.array.ports(), 1)
        self.groups = {port.name: f"{LIO}/iscsi/{self.array.node}/tpgt_{number}" for number, port in numbered}
        self.server = Lio(self.array, self.groups, dict.fromkeys(self.groups, identity.iqn(self.host.name)))

    def cable(self) -> Iterator[str]:
        yield "modprobe -a iscsi_target_mod target_core_file scsi_dh_alua sd_mod"
        yield f"echo InitiatorName={identity.iqn(self.host.name)} > /etc/iscsi/initiatorname.iscsi"
        yield "systemctl unmask open-iscsi; systemctl restart iscsid"
        yield from self._networks()

    def start(self) -> Iterator[str]:
        waits = (f"node.conn[0].timeo.noop_out_{each} = {self.keep_alive_seconds}" for each in ("interval", "timeout"))
        settings = "\n".join((*waits, "node.conn[0].timeo.login_timeout = 5", "node.startup = automatic"))
        yield f"echo '{settings}' >> /etc/iscsi/iscsid.conf"
        for port in self.array.ports():
            yield self._portal(port)
            yield write(self.groups[port.name], **{"attrib/authentication": 0}, enable=1)
            yield f"{self._record(port)} -o new"

    def _portal(self, port: Target) -> str:
        return f"{self._at(port)} mkdir {self.groups[port.name]}/np/{port.address}"

    def _record(self, port: Target) -> str:
        tag = self.groups[port.name].rpartition("_")[2]
        return f"iscsiadm -m node -T {self.array.node} -p {port.address},{tag} -I {self.interface}"

    def session(self, nexus: Nexus, *, is_open: bool) -> str:
        test, action = ("-n", "--login") if is_open else ("-z", "--logout")
        return f'test {test} "{self._connection(nexus)}" || {self._record(nexus.target)} {action}'

    def _connection(self, nexus: Nexus) -> str:
        return _with(_ip(nexus.target), "/sys/class/iscsi_connection/*/persistent_address")

    def remote(self, nexus: Nexus) -> str:
        return f"{self._connection(nexus)}/device/.."


class NvmeTcp(Transport):
    kind = "tcp"

    def __init__(self, topology: Topology) -> None:
        super().__init__(topology)
        self.server = Nvmet(self.array)

    def cable(self) -> Iterator[str]:
        yield f"modprobe -a nvmet-{self.kind} nvme-{self.kind}"
        yield from self._networks()
        yield from self.server.set_up()

    def start(self) -> Iterator[str]:
        for nexus in self.nexuses:
            port = self.server.ports[nexus.target.name]
            yield write(
                port, addr_trtype=self.kind, addr_adrfam="ipv4", addr_traddr=_ip(nexus.target), addr_trsvcid=4420
            )
            yield f"{self._at(nexus.target)} ln -s {self.server.subsystem} {port}/subsystems/"
            yield f"echo '{self._ends(nexus)}' >> /etc/nvme/discovery.conf"

    def _ends(self, nexus: Nexus) -> str:
        return f"-t {self.kind} -a {_ip(nexus.target)} -s 4420"

    def session(self, nexus: Nexus, *, is_open: bool) -> str:
        find = f"controller={self.remote(nexus)}"
        if not is_open:
            return f'{find}; test -z "$controller" || echo 1 > $controller/delete_controller'
        waits = f"-k {self.keep_alive_seconds} -c 5 -l {self.array.ctrl_loss_tmo}"
        return f'{find}; test -n "$controller" || nvme connect {self._ends(nexus)} -n {self.array.node} -Q 16 {waits}'

    def remote(self, nexus: Nexus) -> str:
        return _with(f"traddr={_ip(nexus.target)}", "/sys/class/nvme/*/address")


class NvmeFc(NvmeTcp):
    """The kernel's loopback driver. It has no links: a fault removes the remote port. udev makes the connections."""

    _CONTROL = "/sys/class/fcloop/ctl"

    def cable(self) -> Iterator[str]:
        yield "modprobe nvme-fcloop"
        yield from self.server.set_up()
        yield from (write(self._CONTROL, add_local_port=self._names(port)) for port in self.host.ports)

    def start(self) -> Iterator[str]:
        for nexus in self.nexuses:
            port, name = self.server.ports[nexus.target.name], nexus.target.name
            address = f"nn-{identity.wwnn(name)}:pn-{identity.wwpn(name)}"
            yield write(self._CONTROL, add_target_port=self._names(nexus.target))
            yield write(port, addr_trtype="fc", addr_adrfam="fc", addr_traddr=address)
            yield f"ln -s {self.server.subsystem} {port}/subsystems/; {self._add_remote(nexus.target)}"

    def link(self, port: Initiator | Target, *, is_up: bool) -> str:
        if port in self.host.ports:
            assert is_up, "only a port of the array can fail"
            return ":"
        if is_up:  # the driver has forgotten the target port too
            return f"{write(self._CONTROL, add_target_port=self._names(port))}; {self._add_remote(port)}"
        return write(self._CONTROL, del_remote_port=self._names(port))

    def session(self, nexus: Nexus, *, is_open: bool) -> str:
        assert is_open, f"{nexus.name}: udev would connect it again"
        return ":"

    def remote(self, nexus: Nexus) -> str:
        return _with(identity.wwpn(nexus.target.name), "/sys/class/nvme/*/address")

    def _add_remote(self, port: Target) -> str:
        (own,) = [each.initiator for each in self.nexuses if each.target == port]
        target_and_discovery = "roles=0x60"
        told = f"{self._names(port)},{self._names(own, 'lp')},{target_and_discovery}"
        return write(self._CONTROL, add_remote_port=told)

    def _names(self, port: Initiator | Target, prefix: str = "") -> str:
        return f"{prefix}wwnn={identity.wwnn(port.name)},{prefix}wwpn={identity.wwpn(port.name)}"


class _SoftRoce(Transport):
    """RDMA in software. It knows no network namespaces, so both ends of a connection are one interface."""

    keep_alive_seconds = 20

    def _networks(self) -> Iterator[str]:
        yield "modprobe -a rdma_rxe ib_isert ib_iser"
        for port in self.array.ports():
            name = port.name
            yield from self._pair(port)
            yield f"ip address add {_ip(port)}/32 dev {name}; ip link set {name} up; ip link set sw-{name} up"
            yield f"rdma link add rxe-{name} type rxe netdev {name}"

    def _at(self, _port: Target) -> str:
        return ""

    def link(self, port: Initiator | Target, *, is_up: bool) -> str:
        return f"ip link set {port.name} {'up' if is_up else 'down'}"


class NvmeRdma(_SoftRoce, NvmeTcp):
    kind = "rdma"


class Iser(_SoftRoce, Iscsi):
    interface = "iser"

    def _portal(self, port: Target) -> str:
        few_commands = "echo node.session.cmds_max = 16 >> /etc/iscsi/iscsid.conf"
        return f"{super()._portal(port)}; echo 1 > {self.groups[port.name]}/np/{port.address}/iser; {few_commands}"


#: Each transport with the one that describes it in a topology.
_TRANSPORTS = {
    "fc": (FibreChannel, "fc"),
    "iscsi": (Iscsi, "iscsi"),
    "iser": (Iser, "iscsi"),
    "nvme-tcp": (NvmeTcp, "nvme-tcp"),
    "nvme-fc": (NvmeFc, "nvme-tcp"),
    "nvme-rdma": (NvmeRdma, "nvme-tcp"),
}


def of(name: str) -> Transport:
    """Return the SAN of the tests with this transport."""
    kind, in_topology = _TRANSPORTS[name]
    return kind(described(in_topology))
