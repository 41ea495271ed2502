"""The reader of one disk."""

from __future__ import annotations

from pathfleet.core.facts import Disk
from pathfleet.system.examine_disks import DiskReader
from pathfleet.system.stack import Mounts
from pathfleet.system.sysfs import Sysfs


def read_disk(sysfs: Sysfs, name: str, mounts: Mounts) -> Disk:
    """Return a disk with what uses it or its partitions."""
    return DiskReader(sysfs, mounts).disk(name)
