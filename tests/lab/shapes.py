"""SANs of the shapes that real sites have."""

from pathfleet.lab.fabric import san_file
from pathfleet.lab.fabric.fabric import interface_name
from pathfleet.lab.fabric.topology import Topology
from pathfleet.lab.host.kernel import Kernel
from pathfleet.system.process.addresses import Interface

TWO = '{ name = "a", fabric = "a" }, { name = "b", fabric = "b" }'
ISCSI = ', transport = "iscsi"'


def text(array: str = "", host: str = "", *, lun: str = "", switches: str = TWO, top: str = "", luns: int = 2) -> str:
    """Return a file with the hosts n1 and n2, and the array `box`."""
    return f"""
name = "site"
{top}
switches = [{switches}]
arrays = [{{ name = "box"{array} }}]
hosts = [{{ name = "n", count = 2{host} }}]
luns = [{{ name = "lun", count = {luns}, size = "1G"{lun} }}]
"""


SHAPES = {
    "fc": text(),
    "iscsi": text(ISCSI),
    "direct-fc": text(", direct = true", switches=""),
    "sas": text(', transport = "sas"', ", ports-per-adapter = 2", switches=""),
    "target-per-lun": text(f"{ISCSI}, target-per-lun = true"),
    "redirect": text(f"{ISCSI}, redirect = true"),
    "sessions": text(f"{ISCSI}, sessions = 2"),
    "offload": text(ISCSI, ', iscsi = "offload"'),
    "iser": text(ISCSI, ', iscsi = "iser"'),
    "ipv6": text(f"{ISCSI}, redirect = true", top="ipv6 = true"),
    "vlan": text(ISCSI, ', network = "vlan"'),
    "bond": text(ISCSI, ', network = "bond"'),
    "cards": text(host=", ports = 4, ports-per-adapter = 2"),
    "core-edge": text(
        switches='{ name = "e1", fabric = "a", uplink = "a" }, { name = "e2", fabric = "a", uplink = "a" }, ' + TWO
    ),
    "equal-domains": text(switches=TWO.replace(" }", ", domain = 1 }")),
    "no-luns": text(lun=', hosts = ["n1"]'),
    "standby": text(", standby = true"),
    "mounted": text(lun=' }, { name = "raw", size = "1G", mount = "/mnt"'),
}


def shape(name: str) -> Topology:
    return san_file.load(SHAPES[name])


def interfaces(kernel: Kernel) -> dict[str, Interface]:
    """Return what netlink tells of a host's addresses."""
    return {
        port.address: Interface(interface_name(nexus, port.name), port.switch or port.to or "")
        for nexus in kernel.fabric.nexuses[kernel.host]
        for port in [nexus.initiator]
    }


NATIVE = text(', transport = "nvme-tcp", native = true, controllers = 1')
