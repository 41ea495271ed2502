"""Read what lies on a block device: its partitions, the devices on top of it, and their mounts.

Synchronous, and needs no privilege. Users that only root can see are in `system.disks.lun_devices`.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Final

from msgspec import Struct

from pathfleet.system.maps.sysfs import Sysfs

DEPTH: Final = 8
_OCTAL: Final = re.compile(r"\\([0-7]{3})")
#: In `Mounts`, this key has the places that are mounted read-only. With its `0:`, no release takes it for a disk.
READ_ONLY: Final = "0:read-only"
#: The major number of file systems without a device number of a disk.
_ANONYMOUS: Final = "0:"
#: The place of the written sectors in `stat` (the kernel's Documentation/block/stat.rst).
_WRITTEN: Final = 6

#: Mount points by device number. Those without the number of a disk are also below their source, such as /dev/sda1.
#: So are those on an NVMe disk, which has no number after the kernel removed it.
Mounts = Mapping[str | None, list[str]]


class MountEntry(Struct, frozen=True):
    """A mount. Btrfs reports a device `number` of its own, so only the `source` identifies its device."""

    number: str
    place: str
    source: str
    is_read_only: bool = False
    #: Whether the file system has stopped, None if mountinfo does not show that.
    is_stopped: bool | None = None
    is_clustered: bool = False
    file_system: str = ""


def mount_entries(lines: Iterable[str]) -> Iterator[MountEntry]:
    """Yield the mounts in the lines of mountinfo, except those of FUSE, whose source any user can choose."""
    # proc(5): field 3 is the device number, the source follows the file system type after ` - `
    for line in lines:
        before, _, after = line.partition(" - ")
        fields, source = before.split(" "), after.split(" ")
        if len(fields) >= 5 and not after.startswith(("fuse ", "fuse.")):
            # after an error only the file system is read-only, and in a sandbox only the mount
            modes = [options.partition(",")[0] for options in (*fields[5:6], *source[2:3])]
            is_stopped = _is_stopped(source[0], modes, source[-1].strip().split(","))
            place, device = unescaped(fields[4]), unescaped("".join(source[1:2]))
            is_clustered = source[0] in ("gfs2", "ocfs2")
            yield MountEntry(fields[2], place, device, modes == ["ro", "ro"], is_stopped, is_clustered, source[0])


def _is_stopped(kind: str, modes: list[str], options: list[str]) -> bool | None:
    if kind in ("btrfs", "ocfs2"):
        return modes == ["rw", "ro"]
    if kind == "ext4" and ("emergency_ro" in options or "shutdown" in options):  # only newer kernels have these
        return True
    return None


def stops_by_place(sysfs: Sysfs, mounts: Sequence[MountEntry]) -> dict[str, bool]:
    """Return by mount point whether a file system has stopped. One that an admin made read-only does not show it."""
    stops = stops_by_number(sysfs, mounts)
    for mount in mounts:
        if mount.is_read_only:
            stops.pop(mount.number, None)
    return {mount.place: stops[mount.number] for mount in mounts if mount.number in stops}


def stops_by_number(sysfs: Sysfs, mounts: Iterable[MountEntry] = ()) -> dict[str, bool]:
    """Return by device number whether a file system has stopped, for those that show it."""
    stops = dict[str, bool]()
    for mount in mounts:
        if mount.is_stopped is not None:  # `mount -o remount,ro` leaves the other mounts of a device writable
            stops[mount.number] = mount.is_stopped and stops.get(mount.number, True)
    for table in sysfs.names("fs/gfs2") or ():
        if number := sysfs.text(f"fs/gfs2/{table}/id"):
            stops[number] = sysfs.text(f"fs/gfs2/{table}/withdraw") == "1"
    return stops


def unescaped(text: str) -> str:
    """Return a path from a file in /proc, which has octal numbers for blanks."""
    return _OCTAL.sub(lambda found: chr(int(found[1], 8)), text)


def mounts_of(process: Path) -> list[MountEntry] | None:
    """Return the mounts that the process with this directory sees, None if they cannot be read."""
    try:
        return [*mount_entries((process / "mountinfo").read_text("utf-8", "replace").split("\n"))]
    except OSError:
        return None


def host_mounts(proc: Path) -> list[MountEntry] | None:
    """Return the mounts of process 1, or else those of this one: a service has mounts of its own."""
    found = mounts_of(proc / "1")
    return mounts_of(proc / "self") if found is None else found


def by_device(entries: Iterable[MountEntry]) -> Mounts:
    """Return the mount points of each device."""
    found: dict[str | None, list[str]] = {}
    for entry in entries:
        found.setdefault(entry.number, []).append(entry.place)
        if entry.is_read_only and entry.source.startswith("/dev/"):
            found.setdefault(READ_ONLY, []).append(entry.place)
        if entry.source.startswith("/dev/" if entry.number.startswith(_ANONYMOUS) else "/dev/nvme"):
            found.setdefault(entry.source, []).append(entry.place)
    return found


def mounts_below(root: Path) -> tuple[Mounts, str | None]:
    """Return the mount points of the host whose /proc is below `root`, or the reason why they are unknown."""
    entries = host_mounts(root / "proc")
    is_unknown = entries is None and (root / "proc").exists()
    return by_device(entries or ()), f"cannot read the mounts in {root / 'proc'}" if is_unknown else None


def btrfs(sysfs: Sysfs) -> dict[str, list[str]]:
    """Return by UUID the paths of all devices of each mounted Btrfs. A mount names only one of them."""
    paths = {}
    for uuid in sysfs.names("fs/btrfs") or ():
        if names := sysfs.names(f"fs/btrfs/{uuid}/devices"):
            paths[uuid] = [path for name in names for path in _paths(name, sysfs.text(f"block/{name}/dm/name"))]
    return paths


def written_sectors(sysfs: Sysfs, directory: str) -> int:
    """Return how many sectors were written to the disk or partition in this directory, 0 if that is unknown."""
    fields = (sysfs.text(f"{directory}/stat") or "").split()
    return int(fields[_WRITTEN]) if len(fields) > _WRITTEN and fields[_WRITTEN].isdecimal() else 0


def _paths(name: str, mapped: str | None) -> tuple[str, ...]:
    return (f"/dev/{name}", f"/dev/mapper/{mapped}") if mapped else (f"/dev/{name}",)


class Layer(Struct, frozen=True, gc=False):
    """A block device with its `directory` in sysfs. `mapped` and `uuid` are its name and UUID in device-mapper."""

    name: str
    directory: str
    mapped: str | None = None
    uuid: str | None = None

    @property
    def is_partition(self) -> bool:
        """Whether the kernel made it from a partition table. Those of kpartx are devices on top."""
        return self.directory.count("/") > 1

    @property
    def paths(self) -> tuple[str, ...]:
        """Its paths below /dev, without the links of udev."""
        return _paths(self.name, self.mapped)


class Stacks:
    """One reading of the stacks in a sysfs. `devices` are those that can be loop devices.

    `unreadable` collects the directories that hide users. A device is unused only while that is empty.
    """

    def __init__(self, sysfs: Sysfs, mounts: Mounts, devices: Iterable[str] = ()) -> None:
        self.unreadable: list[str] = []
        self._sysfs = sysfs
        self._mounts = dict(mounts)
        for uuid, paths in btrfs(sysfs).items():
            places = [place for path in paths for place in mounts.get(path, ())]
            self._mounts |= dict.fromkeys(paths, places or [f"Btrfs {uuid}"])
        # the kernel does not list a loop device as a holder
        self._loops: dict[str | None, list[str]] = {}
        for name in devices:
            if name.startswith("loop"):
                self._loops.setdefault(sysfs.text(f"block/{name}/loop/backing_file"), []).append(name)
        self._layers: dict[str, Layer] = {}

    def parts(self, device: str) -> list[Layer]:
        """Return a device, followed by its partitions."""
        directory = f"block/{device}"
        if device.startswith("dm-"):
            if device not in self._layers:
                name, uuid = (self._sysfs.text(f"{directory}/dm/{each}") for each in ("name", "uuid"))
                self._layers[device] = Layer(device, directory, name, uuid)
            return [self._layers[device]]
        partitions = (name for name in self._sysfs.names(directory) or () if name.startswith(device))
        return [Layer(device, directory), *(Layer(name, f"{directory}/{name}") for name in partitions)]

    def above(self, layer: Layer, depth: int = DEPTH) -> Iterator[Layer]:
        """Yield the devices on top of a device or partition, with their partitions, up to this depth."""
        holders = self._sysfs.names(f"{layer.directory}/holders")
        if holders is None and "holders" in (self._sysfs.names(layer.directory) or ()):
            self.unreadable.append(f"{layer.directory}/holders")
        for name in (*(holders or ()), *(loop for path in layer.paths for loop in self._loops.get(path, ()))):
            for part in self.parts(name):
                yield part
                if depth > 1:
                    yield from self.above(part, depth - 1)

    def number(self, layer: Layer) -> str:
        """Return `MAJOR:MINOR`, empty if it is unknown."""
        return self._sysfs.text(f"{layer.directory}/dev") or ""

    def mounts(self, layer: Layer) -> list[str]:
        """Return the mount points of a device or partition."""
        keys = (self.number(layer), *layer.paths) if self._mounts else ()
        return next(filter(None, map(self._mounts.get, keys)), [])
