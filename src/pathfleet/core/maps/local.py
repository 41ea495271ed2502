"""Tell local and virtual disks from the LUNs of a SAN."""

from __future__ import annotations

import re
from typing import Final

FABRICS: Final = ("fc", "iscsi", "srp", "nvme-tcp", "nvme-rdma", "nvme-fc")
_BUSES: Final = ("ata", "usb", "virtio", "nvme-pcie")
#: Vendor and product of the disks that hypervisors, RAID controllers and the kernel make up.
_MODELS: Final = re.compile(
    r"(ATA|QEMU|VBOX) |VMware,? (VMware )?Virtual|Msft Virtual Disk|Google PersistentDisk|Linux scsi_debug"
    r"|DELL PERC|HPE? LOGICAL VOLUME|IBM ServeRAID|Lenovo RAID|(LSI|AVAGO|BROADCOM) (MR|MegaRAID)"
)


def is_local(transport: str | None, vendor: str | None, product: str | None) -> bool:
    """Return whether a disk is known to be built into its host, or to be virtual."""
    return transport in _BUSES or (transport not in FABRICS and bool(_MODELS.match(f"{vendor} {product}")))
