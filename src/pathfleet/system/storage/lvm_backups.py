"""Read the LUNs of volume groups from LVM's backups of their metadata. This needs root, but opens no disk."""

from __future__ import annotations

import re
from collections import Counter
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from typing import Final

from pathfleet.core.facts.node_facts import GroupBackup

#: The physical volumes come first, and need about 300 bytes each.
_HEAD_BYTES: Final = 1 << 18
_TIME: Final = re.compile(r"^creation_time = ([0-9]{1,10})\b", re.MULTILINE)
_UUID: Final = re.compile(r'^\t{3}id = "([^"\n]+)"', re.MULTILINE)


def group_backups(root: Path, physical_volumes: Mapping[str, str]) -> dict[str, GroupBackup]:
    """Return by name the groups whose physical volumes are all among these, which are UUIDs by WWID."""
    copies = Counter(physical_volumes.values())  # a snapshot on the array has the UUID of its origin
    wwid_of = {uuid: wwid for wwid, uuid in physical_volumes.items() if uuid and copies[uuid] == 1}
    if not wwid_of:
        return {}
    backups = {}
    with suppress(OSError):
        for path in (root / "etc/lvm/backup").iterdir():
            if backup := _backup(_head(path), wwid_of):
                backups[path.name] = backup
    return backups


def _head(path: Path) -> str:
    with suppress(OSError):
        if path.name.isascii() and path.is_file():
            with path.open("rb") as file:
                return file.read(_HEAD_BYTES).decode(errors="replace")
    return ""


def _backup(text: str, wwid_of: Mapping[str, str]) -> GroupBackup | None:
    header, _, rest = text.partition("\n\tphysical_volumes {")
    section, end, _ = rest.partition("\n\t}")
    time, uuids = _TIME.search(header), _UUID.findall(section)
    if not (time and end and uuids) or any(uuid not in wwid_of for uuid in uuids):
        return None
    return GroupBackup(int(time[1]), tuple(sorted(wwid_of[uuid] for uuid in uuids)))
