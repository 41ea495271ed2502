"""Guests of Proxmox VE on node n1, and storages of each kind. The volume group `san` is on LUN `w`."""

from pathfleet.core.report.plugin_disks import PluginDisk
from pathfleet.core.report.users import GROUP, GUEST, User
from pathfleet.core.storage import storagecfg
from pathfleet.core.use.guests.configs import parse
from tests.core.use.sites import W

STORAGES = storagecfg.parse(
    "lvm: san\n\tvgname san\n\tshared 1\n\n"
    "lvm: cold\n\tvgname cold\n\tshared 1\n\n"
    "lvmthin: local-lvm\n\tvgname pve\n\tthinpool data\n\n"
    "dir: files\n\tpath /srv\n\n"
    "zfspool: zfs\n\tpool tank/vms\n\n"
    "iscsi: luns\n\tportal 10.0.0.1\n\ttarget iqn.x\n\n"
    "purestorage: pure\n\tshared 1\n\n"
    "drbd: linstor\n\tshared 1\n"
).storages
ON_SAN = "scsi0: san:vm-101-disk-0"
ON_PURE = "scsi0: pure:vm-101-disk-0"
ON_MAP = "scsi0: /dev/mapper/w"
PURE_DISK = PluginDisk("w", ("pure:vm-101-disk-0",), 1)
SAN = User(GROUP, "san", W)
WEB = User(GUEST, "VM 101 (web)", W)


def configured(*lines, node="n1", kind="qemu-server", **other_files):
    """Return the guest 101, called `web`, with these lines in its configuration."""
    text = "\n".join(("name: web", "hostname: web", *lines))
    return parse({f"nodes/{node}/{kind}/101.conf": text.encode(), **other_files})
