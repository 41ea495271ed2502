"""Derive the ports of a path from the names and addresses in sysfs."""

from __future__ import annotations

import ipaddress
import re
from collections.abc import Mapping

from pathfleet.core.maps.ports import Port, Transport

#: Target port group: the designator of type 5 in the device identification page (SPC-4, 7.8.6).
_PORT_GROUP = 5
_PCI = re.compile(r"[0-9a-f]{4,}:[0-9a-f]{2}:[0-9a-f]{2}\.[0-9a-f]")
_WWPN = re.compile(r"pn-(?:0x)?([0-9A-Fa-f]{1,16})\b")
#: The parent directory of a device that identifies its transport, in the order of the search.
_BY_PARENT: tuple[tuple[re.Pattern[str], Transport], ...] = (
    (re.compile(r"tcm_loop.*"), "loop"),
    (re.compile(r"rport-[0-9]+:[0-9]+-[0-9]+"), "fc"),
    (re.compile(r"session[0-9]+"), "iscsi"),
    (re.compile(r"end_device-[0-9]+(:[0-9]+)+"), "sas"),
    (re.compile(r"ata[0-9]+"), "ata"),
    (re.compile(r"usb[0-9]+"), "usb"),
    (re.compile(r"virtio[0-9]+"), "virtio"),
)
_NVME: Mapping[str, Transport] = {
    "tcp": "nvme-tcp",
    "rdma": "nvme-rdma",
    "fc": "nvme-fc",
    "pcie": "nvme-pcie",
    "loop": "nvme-loop",
}
_WITHOUT_INITIATOR: tuple[Transport | None, ...] = (None, "ata", "usb", "virtio", "nvme-pcie", "nvme-loop", "loop")


def by_parent(parents: list[str]) -> tuple[Transport | None, str]:
    """Return the transport of a device, and the parent directory that identifies it."""
    for pattern, transport in _BY_PARENT:
        for part in reversed(parents):
            if pattern.fullmatch(part):
                return transport, part
    return None, ""


def nvme_port(transport_word: str | None, address: str) -> Port:
    """Return the port of an NVMe controller with this transport and address."""
    transport = _NVME.get(transport_word or "")
    if transport is None or transport == "nvme-loop":
        return Port(transport)
    if transport == "nvme-pcie":
        return Port(transport, None, address or None)
    fields = nvme_fields(address)
    initiator, target = fields.get("host_traddr") or fields.get("src_addr"), fields.get("traddr")
    if transport == "nvme-fc":
        return Port(transport, _wwpn(initiator), _wwpn(target))
    return Port(transport, initiator or None, endpoint(target, fields.get("trsvcid")) if target else None)


def nvme_fields(address: str) -> dict[str, str]:
    """Return the fields in the address of an NVMe controller."""
    return dict(field.strip().partition("=")[::2] for field in address.split(","))


def host_of(target: str | None) -> str | None:
    """Return the IP address in the name of a target port."""
    return ip_address((target or "").rpartition("@")[2].rpartition(":")[0].strip("[]"))


def endpoint(address: str, port: str | None) -> str:
    """Return `ADDRESS:PORT`, with brackets around an IPv6 address."""
    host = f"[{address}]" if ":" in address else address
    return f"{host}:{port}" if port else host


def port_group(page: bytes | None) -> int | None:
    """Return the target port group in a device identification page, None if there is none."""
    start = 4
    while page and start + 4 <= len(page):
        kind, length = page[start + 1] & 0x0F, page[start + 3]
        if kind == _PORT_GROUP and length >= 4 and start + 8 <= len(page):
            return int.from_bytes(page[start + 6 : start + 8], "big")
        start += 4 + length
    return None


def ip_address(text: str | None) -> str | None:
    """Return an IP address in its short form, None for other text. iSCSI prints IPv6 with all zeros."""
    try:
        return str(ipaddress.ip_address((text or "").partition("%")[0]))
    except ValueError:
        return None


def pci_function(path: str | None) -> str | None:
    """Return the PCI function in the path of a device: the last one is on the card, the others are bridges."""
    found = _PCI.findall(path or "")
    return found[-1] if found else None


def completed(port: Port, before: Port) -> Port:
    """Return a port with its last known names: the kernel hides the local address while a session is down."""
    initiator, target = port.initiator or before.initiator, port.target or before.target
    return Port(port.transport or before.transport, initiator, target, port.hctl)


def is_complete(port: Port) -> bool:
    """Check whether all names of a port are known."""
    return port.transport in _WITHOUT_INITIATOR or (port.initiator is not None and port.target is not None)


def _wwpn(address: str | None) -> str | None:
    match = _WWPN.search(address or "")
    return hex(int(match[1], 16)) if match else None  # the admin can type it in another form than sysfs has


def mbit_of(speed: str | None) -> int | None:
    """Return the number for a text such as `32 Gbit` or `22.5 Gbit`."""
    gbit = re.fullmatch(r"([0-9]{1,4}(?:\.[0-9])?) Gbit", speed or "")
    return round(float(gbit[1]) * 1000) if gbit else None
