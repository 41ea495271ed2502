"""Identifiers of a SAN's components, derived from their names so that they are the same on every machine."""

from __future__ import annotations

import hashlib

from pathfleet.core.text import quantities
from pathfleet.errors import BadValue, SettingsError


def _digits(name: str, count: int) -> str:
    return hashlib.sha256(name.encode()).hexdigest()[:count]


def lun_wwid(name: str, transport: str) -> str:
    """Return a LUN's WWID as udev prints it: NAA 6 for SCSI, `uuid.…` for NVMe."""
    digits = _digits(f"lun/{name}", 32)
    if transport.startswith("nvme"):
        return "uuid." + "-".join((digits[:8], digits[8:12], digits[12:16], digits[16:20], digits[20:]))
    return f"36{digits[:31]}"


def wwpn(name: str) -> str:
    """Return the WWPN of a Fibre Channel port."""
    return f"0x21{_digits(f'wwpn/{name}', 14)}"


def wwnn(name: str) -> str:
    """Return the WWNN of a Fibre Channel node."""
    return f"0x20{_digits(f'wwnn/{name}', 14)}"


def sas_address(name: str) -> str:
    """Return the address of a SAS port."""
    return f"0x5{_digits(f'sas/{name}', 15)}"


def mac(name: str) -> str:
    """Return the hardware address of an Ethernet port."""
    return bytes.fromhex(f"02{_digits(f'mac/{name}', 10)}").hex(":")


def iqn(name: str) -> str:
    """Return the name of an iSCSI node."""
    return f"iqn.2026-01.org.example:{name}"


def nqn(name: str) -> str:
    """Return the name of an NVMe subsystem."""
    return f"nqn.2026-01.org.example:{name}"


def ip(fabric: int, number: int, *, ipv6: bool = False) -> str:
    """Return the address of the `number`th port in a fabric. Each fabric has its own network."""
    if ipv6:
        return f"fd00:{100 + fabric}::{number + 1:x}"
    return f"10.{100 + fabric}.{number // 250}.{number % 250 + 1}"


def size_bytes(text: str) -> int:
    """Return a size like `100G` in bytes; 1K is 1024. Raises SettingsError."""
    try:
        size = quantities.size(text)
    except BadValue as error:
        raise SettingsError(f"size = {text!r}: write a number and K, M, G, T or P, for example 100G") from error
    if size % 512:
        raise SettingsError(f"size = {text!r}: write a multiple of 512 bytes")
    return size
