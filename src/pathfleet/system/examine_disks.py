"""Read the disks of LUNs: their identity, and what uses them besides their map.

Synchronous, call it through `to_thread`. Omits devices that disappear meanwhile.
"""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path

from msgspec.structs import replace

from pathfleet.core.facts import Disk, Holder
from pathfleet.errors import CannotTell
from pathfleet.system.sysfs import MapDevice, Sysfs, cleaned

#: SCSI's unit serial number page starts with a header of four bytes (SPC-4, 7.8.15).
_PAGE_HEADER_BYTES = 4
_MOUNTINFO_FIELDS = 5

Mounts = Mapping[str | None, list[str]]


def disks(
    sysfs: Path, maps: Mapping[str, MapDevice], targets: Mapping[str, str]
) -> tuple[tuple[Disk, ...] | None, tuple[str, ...]]:
    """Return each disk that has a WWID or is a path of one of `maps`, and the reasons for missing facts."""
    mounts, trouble = mounts_below(sysfs.parent)
    found = in_sysfs(Sysfs(sysfs), maps, targets, mounts, {})
    if found is None:
        return None, (f"cannot read {sysfs}/block",)
    return found, (trouble,) if trouble else ()


def in_sysfs(
    sysfs: Sysfs,
    maps: Mapping[str, MapDevice],
    targets: Mapping[str, str],
    mounts: Mounts,
    answered: Mapping[str, str],
) -> tuple[Disk, ...] | None:
    """Return each disk that has a WWID or is a path of one of `maps`, None if the disks cannot be listed."""
    luns = sysfs.luns()
    if luns is None:
        return None
    wwids = {device: wwid for wwid, devices in luns.items() for device in devices}
    map_of = {device: wwid for wwid, map_ in maps.items() for device in map_.slaves or ()}
    return tuple(
        replace(
            read_disk(sysfs, name, mounts),
            wwid=wwids.get(name),
            map=map_of.get(name),
            target=targets.get(name),
            answered=answered.get(name),
        )
        for name in sorted({*wwids, *map_of})
    )


def of_luns(sysfs: Path) -> tuple[Disk, ...]:
    """Return all disks that have a WWID. Raises CannotTell."""
    found, trouble = disks(sysfs, {}, {})
    # with unknown mounts, a disk in use would look unused
    if found is None or trouble:
        raise CannotTell(f"cannot read the disks of this node: {'; '.join(trouble)}")
    return found


def read_disk(sysfs: Sysfs, name: str, mounts: Mounts) -> Disk:
    """Return a disk with what uses it or its partitions."""
    directory = f"block/{name}"
    partitions = tuple(entry for entry in sysfs.names(directory) or () if entry.startswith(name))
    places = [directory, *(f"{directory}/{partition}" for partition in partitions)]
    holders = {holder for place in places for holder in sysfs.names(f"{place}/holders") or ()}
    return Disk(
        name,
        size=sysfs.size_bytes(name),
        vendor=sysfs.text(f"{directory}/device/vendor"),
        product=sysfs.text(f"{directory}/device/model"),
        serial=_serial(sysfs, f"{directory}/device"),
        partitions=partitions,
        holders=tuple(
            Holder(holder, sysfs.text(f"block/{holder}/dm/name"), sysfs.text(f"block/{holder}/dm/uuid"))
            for holder in sorted(holders)
        ),
        mounts=tuple(mount for place in places for mount in mounts.get(sysfs.text(f"{place}/dev"), ())),
    )


def _serial(sysfs: Sysfs, device: str) -> str | None:
    page = sysfs.content(f"{device}/vpd_pg80")
    return sysfs.text(f"{device}/serial") if page is None else cleaned(page[_PAGE_HEADER_BYTES:])


def mounts_below(root: Path) -> tuple[Mounts, str | None]:
    """Return mount points by device number (proc_pid_mountinfo(5)), or the reason why they are unknown."""
    # only root can read the view of process 1, which includes mounts hidden from this process
    for name in ("proc/1/mountinfo", "proc/self/mountinfo"):
        try:
            lines = (root / name).read_text("utf-8", errors="replace").splitlines()
        except OSError:
            continue
        found: dict[str | None, list[str]] = {}
        for fields in (line.split(" ", _MOUNTINFO_FIELDS) for line in lines):
            if len(fields) == _MOUNTINFO_FIELDS + 1:
                found.setdefault(fields[2], []).append(fields[4])
        return found, None
    return {}, f"cannot read the mounts in {root / 'proc'}" if (root / "proc").exists() else None
