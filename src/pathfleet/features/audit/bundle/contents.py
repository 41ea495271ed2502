"""What lies on the LUNs of a capture, read as an agent does."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from msgspec.structs import replace

from pathfleet.core.maps.maps import Map
from pathfleet.features.audit.bundle.model import BySubject, Capture
from pathfleet.features.audit.bundle.users import luns_by_layer, open_counts
from pathfleet.features.audit.maps.subsystems import with_disks
from pathfleet.features.audit.sysfs import volumes
from pathfleet.features.audit.sysfs.tree import Tree
from pathfleet.system.maps.sysfs import Sysfs
from pathfleet.system.storage.stack import READ_ONLY, MountEntry, Mounts
from pathfleet.system.use.contents import Placed, is_local_map, read_objects

_MOUNT: Final = re.compile(r"(?P<source>/dev/\S+) on (?P<place>/.*) type (?P<type>\S+) \((?P<mode>r[ow])\b.*")
_FINDMNT: Final = re.compile(r"[^/]*(?P<place>/.*?) (?P<source>/dev/[^\s\[]+)\S* (?P<type>\S+) (?P<mode>r[ow])\b.*")


def with_contents(capture: Capture, sysfs: Sysfs, mounts: Mounts, printed: str) -> Capture:
    """Return the capture of a host with its objects. `printed` is the output of the script's function `openers`."""
    read_only = set(mounts.get(READ_ONLY, ()))
    entries = []
    for device, places in mounts.items():
        number, source = ("", device) if (device or "").startswith("/") else (device, "")
        entries += [MountEntry(number or "", place, source or "", place in read_only) for place in places]
    devices = list(_devices(capture.luns, sysfs, open_counts(printed)))
    return replace(capture, contents=tuple(read_objects(sysfs, devices, entries, printed)))


def with_listed_contents(capture: Capture, outputs: BySubject) -> Capture:
    """Return the capture of a report or paste with the objects that `lsblk`, `mount` and `findmnt` show."""
    named = with_disks(capture)
    tree = Tree()
    volumes.add_stacks(outputs, named, tree)
    entries = []
    for line in volumes.lines_of(outputs, "mounted"):
        if mount := _MOUNT.fullmatch(line) or _FINDMNT.fullmatch(line):
            is_read_only = mount["mode"] == "ro"
            entries.append(MountEntry("", mount["place"], mount["source"], is_read_only, file_system=mount["type"]))
    return replace(capture, contents=tuple(read_objects(tree, list(_devices(named.luns, tree, {})), entries, "")))


def _is_local(lun: Map, sysfs: Sysfs) -> bool:
    paths = [path.dev for group in lun.path_groups for path in group.paths]
    return is_local_map(sysfs, paths, (lun.vendor, lun.product))


def _devices(luns: Sequence[Map], sysfs: Sysfs, counts: Mapping[str, int]) -> Iterator[Placed]:
    whole = {lun.sysfs for lun in luns}
    shared = [lun for lun in luns if not _is_local(lun, sysfs)]
    for layer, wwids in luns_by_layer(shared, sysfs).items():
        is_open = counts[layer.name] > 0 if layer.name in counts else None
        number = sysfs.text(f"{layer.directory}/dev") or ""
        yield Placed(layer, number, tuple(sorted(wwids)), layer.name in whole, is_open)
