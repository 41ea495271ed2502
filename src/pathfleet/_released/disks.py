"""The reader of one disk."""

from __future__ import annotations

from pathfleet.core._facts.node_facts import Disk
from pathfleet.system._facts.examine_disks import DiskReader
from pathfleet.system._maps.sysfs import Sysfs
from pathfleet.system._storage.stack import Mounts


def read_disk(sysfs: Sysfs, name: str, mounts: Mounts) -> Disk:
    """Return a disk with what uses it or its partitions."""
    return DiskReader(sysfs, mounts).disk(name)
