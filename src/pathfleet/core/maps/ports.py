"""The initiator port and the target port of a path. `system.maps.sysfs` reads them."""

from __future__ import annotations

from typing import Literal

from msgspec import Struct

#: The transports that nodes publish (docs/development/wire.md).
Transport = Literal[
    "iscsi",
    "fc",
    "sas",
    "srp",
    "ata",
    "usb",
    "virtio",
    "nvme-tcp",
    "nvme-rdma",
    "nvme-fc",
    "nvme-pcie",
    "nvme-loop",
    "loop",
]


class Port(Struct, frozen=True, gc=False):
    """The ports of one path, None if unknown.

    The form depends on the transport: a WWPN (`0x…`) for Fibre Channel, the local address and `IQN@ADDRESS:PORT` for
    iSCSI, a SAS address, a GID for SRP, `ADDRESS:PORT` for NVMe over IP. `hctl` is the SCSI address `H:C:T:L`.
    """

    transport: Transport | None = None
    initiator: str | None = None
    target: str | None = None
    hctl: str | None = None
