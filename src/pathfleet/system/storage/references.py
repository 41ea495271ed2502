"""Find the guests of libvirt and the lines of fstab that name a logical volume. Needs root, and reads no LUN."""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path

from pathfleet.core.facts.boot.facts import FSTAB
from pathfleet.core.storage import volumes
from pathfleet.core.storage.tasks import References
from pathfleet.system.boot import files
from pathfleet.system.storage.stack import unescaped


def references_to(root: Path, group: str, name: str) -> References:
    """Return what names a volume on the host below `root`. Names such as `UUID=` count only while it is active."""
    found = files.read(root)
    if found is None:
        return References()
    paths = {*volumes.paths_of(group, name)}
    with suppress(OSError):
        paths.add("/dev/" + (root / "dev" / group / name).readlink().name)

    guests = set()
    unread = [FSTAB] if FSTAB in found.unread else []
    if found.guest_disks is None:
        unread.append("the guests of libvirt")
    for disk in found.guest_disks or ():
        if disk.path in paths or disk.target in paths:
            guests.add(disk.guest)
        elif disk.is_unread:
            unread.append(disk.path)

    mounts = []
    for line in found.texts.get(FSTAB, "").split("\n"):
        fields = line.split()
        if len(fields) < 2:
            continue
        path = files.device_path(fields[0])
        if path in paths or f"/dev/{found.links.get(path)}" in paths:
            mounts.append(unescaped(fields[1]))
    return References(tuple(sorted(guests)), tuple(mounts), tuple(unread))
