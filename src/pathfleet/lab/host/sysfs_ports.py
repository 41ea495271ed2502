"""What sysfs has of a simulated host's ports and sessions.

Names and values follow Linux 6.1: scsi_transport_{fc,sas,iscsi}.c, lpfc, iscsi_tcp.c, be2iscsi, iscsi_iser.c, and
net/core. A file that the kernel answers with an error is empty here. Each TCP connection is bound to its interface.
"""

from __future__ import annotations

from pathfleet.core.fabric.observation import Session
from pathfleet.core.report.fabric import UP, Initiator, PhysicalPort, Target
from pathfleet.core.traffic.link_errors import OF_INITIATOR
from pathfleet.lab.fabric.fabric import Nexus, interface_name
from pathfleet.lab.fabric.identity import iqn
from pathfleet.lab.host.connections import adapter_of, in_full
from pathfleet.lab.host.kernel import Kernel
from pathfleet.lab.host.startup import iface_of, portal_of

#: A tree by path: the content of a file, the target of a link, or None for a directory.
Entries = dict[str, bytes | str | None]

#: The number of the remote port of a switch's name server, which no target has.
_NAME_SERVER = 9999
#: multipathd writes this for `dev_loss_tmo infinity`.
_NO_LIMIT = 2**32 - 1
_GIVEN_UP = {"port_state": "Not Present", "roles": "unknown", "port_id": "0x" + "f" * 8, "node_name": "0x" + "f" * 16}
_FC_CARD = {"proc_name": "lpfc", "modelname": "LPe35002-M2", "fwrev": "14.2.673.40, sli-4:6:d"}
_SAS_CARD = {"proc_name": "mpt3sas", "board_name": "SAS9300-8e", "version_fw": "16.00.12.00"}
_PORT_TYPES = {
    True: "Point-To-Point (direct nport connection)",
    False: "NPort (fabric via point-to-point)",
    None: "Unknown",
}


def write_port(tree: Entries, nexus: Nexus, port: Initiator, speed_mbit: int) -> None:
    """Write an initiator port, which exists without any session."""
    host = f"host{nexus.instance}"
    if nexus.transport == "fc":
        _class(
            tree,
            f"{_host(nexus)}/fc_host/{host}",
            port_name=port.name,
            port_id=_port_id(port) if port.link == UP else "0x000000",
            port_type=_PORT_TYPES[port.direct],
            port_state="Online" if port.link == UP else "Linkdown",
            fabric_name=port.fabric or "0x0",
            speed=f"{speed_mbit // 1000} Gbit" if port.link == UP else "unknown",
        )
        write_texts(tree, f"{_host(nexus)}/fc_host/{host}/statistics", **dict.fromkeys(OF_INITIATOR, "0x0"))
        write_texts(tree, f"class/scsi_host/{host}", **_FC_CARD)
        if port.fabric:
            name = f"rport-{nexus.instance}:0-{_NAME_SERVER}"
            told = {"port_name": f"0x21fc{port.fabric[6:]}", "node_name": port.fabric, "port_id": "0xfffffc"}
            remote = f"{_host(nexus)}/{name}/fc_remote_ports/{name}"
            _class(tree, remote, **told, roles="Directory Server", port_state="Online", scsi_target_id="-1")
    elif nexus.transport == "sas":
        phy = f"phy-{nexus.instance}:0"
        _class(tree, f"{_host(nexus)}/{phy}/sas_phy/{phy}", sas_address=port.name, negotiated_linkrate="Unknown")
        write_texts(tree, f"class/scsi_host/{host}", **_SAS_CARD)
    elif nexus.initiator.iscsi == "offload":
        state = "LINK UP" if port.link == UP else "LINK DOWN"
        _class(tree, f"{_host(nexus)}/iscsi_host/{host}", hwaddress=port.name, port_state=state)
    else:
        _write_interfaces(tree, nexus, port, speed_mbit)


def _write_interfaces(tree: Entries, nexus: Nexus, port: Initiator, speed_mbit: int) -> None:
    upper = f"devices/virtual/net/{interface_name(nexus, nexus.initiator.name)}"
    if nexus.initiator.nics:
        _class(tree, upper, carrier=str(int(port.link == UP)))
    for each in port.physical or ():
        if f"class/net/{each.name}" not in tree:
            _class(tree, f"{_function(nexus)}/net/{each.name}", carrier=str(int(each.link == UP)))
            tree[f"{_function(nexus)}/net/{each.name}/device"] = "../.."
            _write_nic(tree, nexus, each, speed_mbit)
        if nexus.initiator.nics:
            tree[f"{upper}/lower_{each.name}"] = f"../../{tree[f'class/net/{each.name}']!s}"
            nic = str(tree[f"class/net/{each.name}"]).removeprefix("../../")
            tree[f"{nic}/upper_{upper.rpartition('/')[2]}"] = f"../../../../../{upper}"


def _write_nic(tree: Entries, nexus: Nexus, nic: PhysicalPort, speed_mbit: int) -> None:
    """Write the speed, counters, firmware and model of a NIC."""
    function = _function(nexus)
    write_texts(tree, f"{function}/net/{nic.name}", speed=str(speed_mbit) if nic.link == UP else "-1")
    write_texts(tree, f"{function}/net/{nic.name}/statistics", rx_errors="0", rx_crc_errors="0", tx_errors="0")
    write_texts(tree, f"{function}/infiniband/mlx5_{nexus.function}", fw_ver="16.35.3006")
    record = f"../run/udev/data/+pci:{function.rpartition('/')[2]}"
    tree[record] = b"E:ID_MODEL_FROM_DATABASE=MT27800 Family [ConnectX-5]\n"


def write_session(tree: Entries, nexus: Nexus, session: Session) -> None:
    """Write a connection that the kernel lists, with or without LUNs."""
    remote = remote_of(nexus)
    above, _, name = remote.rpartition("/")
    is_up = session.state == UP
    if nexus.transport == "fc":
        _class(
            tree,
            f"{remote}/fc_remote_ports/{name}",
            port_name=nexus.target.address,
            node_name=nexus.node,
            roles="FCP Target, FCP Initiator",
            port_id=_port_id(session.target),
            port_state="Online" if is_up else "Blocked",
        )
    elif nexus.transport == "sas":
        _class(tree, f"{remote}/sas_device/{name}", sas_address=nexus.target.address)
        phy = f"phy-{nexus.instance}:0"
        write_texts(tree, f"{_host(nexus)}/{phy}/sas_phy/{phy}", negotiated_linkrate="12.0 Gbit")
        tree[f"{above}/phy-{nexus.instance}:0"] = f"../phy-{nexus.instance}:0"
    elif nexus.transport == "iscsi":
        names = {"targetname": nexus.node, "initiatorname": iqn(nexus.host), "ifacename": iface_of(nexus)}
        _class(tree, f"{remote}/iscsi_session/{name}", **names, state=nexus.session_state)
        _write_addresses(tree, nexus, session)
    else:
        address, port = _split(nexus.target.address)
        told = f"traddr={address},trsvcid={port},host_traddr={nexus.initiator.address}"
        told += f",host_iface={interface_name(nexus, nexus.initiator.name)}"
        state = "live" if is_up else "connecting"
        _class(tree, remote, "nvme", transport="tcp", address=told, subsysnqn=nexus.node, state=state)


def write_remote_ports(tree: Entries, kernel: Kernel) -> None:
    """Write the attributes that a Fibre Channel target port keeps until the next boot, even if it is lost."""
    listed = {*kernel.listed()}
    for nexus in kernel.fabric.nexuses[kernel.host]:
        if nexus.transport == "fc" and nexus in kernel.found:
            remote = remote_of(nexus)
            _class(
                tree,
                f"{remote}/fc_remote_ports/{remote.rpartition('/')[2]}",
                port_name=nexus.target.address,
                scsi_target_id=str(nexus.target_id),
                dev_loss_tmo=str(int(min(kernel.dev_loss_seconds, _NO_LIMIT))),
                fast_io_fail_tmo=str(int(kernel.fast_io_fail_seconds) or "off"),
                **({} if nexus in listed else _GIVEN_UP),
            )


def _write_addresses(tree: Entries, nexus: Nexus, session: Session) -> None:
    """Write both ends of an iSCSI session. Without a socket, only the configured address can be read."""
    is_up, near = session.state == UP, session.initiator.name
    host = f"{_host(nexus)}/iscsi_host/host{nexus.instance}"
    if nexus.initiator.iscsi == "tcp":
        bound = interface_name(nexus, nexus.initiator.name)
        _class(tree, host, ipaddress=near if is_up else "", netdev=bound, hwaddress="(null)")
    elif nexus.initiator.iscsi == "iser":
        _class(tree, host, netdev=near if nexus.initiator.nics else "(null)", hwaddress="(null)")
    address, port = _split(nexus.target.address)
    asked, asked_port = portal_of(nexus)
    connection = f"class/iscsi_connection/connection{nexus.session}:0"
    write_texts(tree, connection, persistent_address=asked, persistent_port=asked_port)
    write_texts(tree, connection, address=in_full(address) if is_up else "", port=port if is_up else "")


def remote_of(nexus: Nexus) -> str:
    """Return the directory of a remote port, end device, session or controller, which holds its disks."""
    host, number = _host(nexus), nexus.instance
    return {
        "fc": f"{host}/rport-{number}:0-{nexus.target_id}",
        "sas": f"{host}/port-{number}:0/end_device-{number}:0",
        "iscsi": f"{host}/session{nexus.session}",
        "nvme-tcp": f"devices/virtual/nvme-fabrics/ctl/nvme{number}",
    }[nexus.transport]


def _host(nexus: Nexus) -> str:
    is_software = nexus.transport == "iscsi" and nexus.initiator.iscsi == "tcp"
    return f"{'devices/platform' if is_software else _function(nexus)}/host{nexus.instance}"


def _function(nexus: Nexus) -> str:
    return f"devices/pci0000:00/{adapter_of(nexus)}.{nexus.function:x}"


def _split(endpoint: str) -> tuple[str, str]:
    address, _, port = endpoint.rpartition(":")
    return address.strip("[]"), port


def _port_id(port: Initiator | Target) -> str:
    """Return a Fibre Channel address: the switch in its highest byte."""
    return f"0x{port.switch or 0:02x}0100"


def _class(tree: Entries, device: str, kind: str = "", /, **attributes: str) -> None:
    """Make a device and its link below `class`."""
    *_, parent, name = device.split("/")
    write_texts(tree, device, **attributes)
    tree[f"class/{kind or parent}/{name}"] = f"../../{device}"


def write_texts(tree: Entries, directory: str, /, **attributes: str) -> None:
    """Write a file for each attribute."""
    for name, text in attributes.items():
        tree[f"{directory}/{name}"] = f"{text}\n".encode()
