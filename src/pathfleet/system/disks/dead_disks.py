"""The NVMe disks that the kernel removed below a volume or a mount. Needs no privilege.

Such a disk never works again, and keeps its name while it is open. A namespace that returns gets another one.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Collection
from typing import Final

from pathfleet.core.facts.node_facts import Disk, Holder
from pathfleet.system.maps.sysfs import Sysfs
from pathfleet.system.storage.stack import Mounts

_DISK: Final = re.compile(r"(nvme[0-9]+n[0-9]+)(?:p[0-9]+)?")


def dead_disks(sysfs: Sysfs, block: Collection[str], mounts: Mounts) -> tuple[Disk, ...]:
    """Return them with their volumes, mounts and mounted partitions. `block` has the names of all block devices."""

    def dead(device: str) -> str | None:
        found = _DISK.fullmatch(device)
        return found[1] if found and block and found[1] not in block else None

    places, holders = defaultdict[str, list[str]](list), defaultdict[str, list[Holder]](list)
    parts = defaultdict[str, set[str]](set)
    for source, of in mounts.items():
        if name := dead(part := (source or "").removeprefix("/dev/")):
            places[name] += of
            parts[name] |= {part} - {name}
    for device in sorted(each for each in block if each.startswith("dm-")):
        for name in {*filter(None, map(dead, sysfs.map_slaves(device) or ()))}:
            if not (uuid := sysfs.map_uuid(device) or "").startswith("mpath-"):  # multipathd replaces its paths
                holders[name].append(Holder(device, sysfs.text(f"block/{device}/dm/name"), uuid or None))
    return tuple(
        Disk(name, partitions=tuple(sorted(parts[name])), holders=tuple(holders[name]), mounts=tuple(places[name]))
        for name in sorted({*places, *holders})
    )
