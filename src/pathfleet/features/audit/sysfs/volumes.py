"""What uses the disks of a host, from `lsblk`, `mount`, `findmnt` and `pvs` in a support report."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import Final

from msgspec import Struct

from pathfleet.core.facts.node_facts import Lvm, LvmDevice
from pathfleet.core.maps.maps import Map
from pathfleet.features.audit.bundle.model import BySubject, Capture, Output, Volume, paths
from pathfleet.features.audit.sysfs.listings import by_path
from pathfleet.features.audit.sysfs.tree import Tree
from pathfleet.system.storage.stack import Mounts

#: Stands for the WWID of a LUN that a report shows only by its number and its disks.
UNNAMED: Final = re.compile(r"[0-9]+ \(sd[a-z, ]+\)")
_LINE_LIMIT: Final = 4096
#: A disk or one of its partitions.
SCSI_DISK: Final = re.compile(r"(sd[a-z]+)[0-9]*")
_ROW: Final = re.compile(r"(?P<tree>\W*)(?P<name>\w\S*) (?:.*? )??(?P<number>[0-9]+:[0-9]+)(?P<rest> .*|$)")
#: Older releases of lsblk cut a WWN of 32 digits to the 16 that the LUNs of an array share.
_WWN: Final = re.compile(r"\b0x(6[0-9a-f]{31}|[235][0-9a-f]{15})\b")
_BY_ID: Final = re.compile(r" scsi-(3[0-9a-f]{16}|3[0-9a-f]{32}) -> \.\./\.\./(sd[a-z]+)$")
_BY_NUMBER: Final = re.compile(r"-lun-([0-9]+) -> \.\./\.\./(sd[a-z]+)$")
_MOUNT: Final = re.compile(r"/dev/(?P<device>\S+) on (?P<place>/.*) type \S+ .*")
_FOUND_MOUNT: Final = re.compile(r"[^/]*(?P<place>/.*?) /dev/(?P<device>[^\s\[]+)(?:\[.*\])? .*")
_ROOT_MOUNT: Final = re.compile(r"\S+ on / type |/ ")
_DM_TYPES: Final = frozenset(("lvm", "mpath", "crypt", "dm"))
_PV: Final = re.compile(r"/dev/(\S+) (?:(\S+) )??(?:(lvm[12]) )?([adu-][x-][m-])(?: .*)?")
_PV_UUID: Final = re.compile(r"\b\w{6}(?:-\w{4}){5}-\w{6}\b")
_DUPLICATE: Final = re.compile(r"Not using device /dev/(\S+) for PV (\S+?)\.?$")


class _Row(Struct):
    """A device in the output of lsblk, with the devices below it. `words` are its other columns."""

    name: str
    words: list[str]
    parents: list[_Row] = []
    number: str = ""

    @property
    def mount_points(self) -> list[str]:
        return [word for word in self.words if word.startswith("/") and not word.startswith("/dev/")]


def lines_of(outputs: BySubject, subject: str) -> Iterator[str]:
    """Yield the lines about a subject, with single spaces."""
    return (" ".join(line[:_LINE_LIMIT].split()) for output in outputs.get(subject, ()) for _, line in output.lines())


def columns_of(line: str) -> dict[str, str]:
    """Return the values in a line of `lsblk --pairs`."""
    return dict(re.findall(r'\b([A-Z]+)="([^"]*)"', line))


def directory_of(disk: re.Match[str]) -> str:
    """Return the place in sysfs for a match of SCSI_DISK."""
    return f"block/{disk[1]}" + (f"/{disk[0]}" if disk[0] != disk[1] else "")


def add_disks(outputs: BySubject, capture: Capture, tree: Tree) -> Mounts:
    """Add the disks that are no paths of maps to a tree, with WWID and holders. Return the mount points by device."""
    mapped = capture.path_devices
    map_names = {map_.name for map_ in capture.maps}
    mounts = defaultdict[str, list[str]](list)
    for row in _lsblk_rows(outputs):
        if SCSI_DISK.fullmatch(row.name):
            mounts[row.name] += row.mount_points
            if row.name.isalpha() and (wwn := _WWN.search(" ".join(row.words))):
                tree.wwids[row.name] = f"3{wwn[1]}"
        elif row.name not in map_names and "mpath" not in row.words:
            _add_holder(row, mapped, tree)
    for device, place in _mounted(outputs):
        if device.startswith("sd"):
            mounts[device].append(place)
    _add_wwids(outputs, capture, tree)
    volumes = [device.device for device in (lvm(outputs) or Lvm()).devices]
    for name in filter(None, map(SCSI_DISK.fullmatch, (*mounts, *tree.wwids, *volumes))):
        tree.add(directory_of(name))
    return {f"/dev/{device}": [*dict.fromkeys(places)] for device, places in mounts.items() if places}


def _add_holder(row: _Row, mapped: set[str], tree: Tree) -> None:
    """Add a device as the holder of the disks below it, except the paths of maps."""
    for parent in row.parents:
        disk = SCSI_DISK.fullmatch(parent.name)
        if disk and disk[1] not in mapped and "mpath_member" not in parent.words:
            is_volume = "lvm" in row.words or "LVM2_member" in parent.words
            tree.add(f"block/{disk[1]}/holders/dm-{row.name}")
            tree.write(f"block/dm-{row.name}/dm", name=row.name, uuid="LVM-" if is_volume else "")


def _add_wwids(outputs: BySubject, capture: Capture, tree: Tree) -> None:
    """Add the WWIDs of disks from the links of udev and from the maps."""
    links = [*lines_of(outputs, "links")]
    tree.wwids |= {link[2]: link[1] for link in map(_BY_ID.search, links) if link}
    _join_paths({link[2]: link[1] for link in map(_BY_NUMBER.search, links) if link}, outputs, capture, tree)
    for map_ in capture.maps:  # a report can have another kind of id than multipathd uses
        tree.wwids |= {path.dev: map_.uuid for path in paths(map_) if SCSI_DISK.fullmatch(path.dev)}


def add_stacks(outputs: BySubject, capture: Capture, tree: Tree) -> Mounts:
    """Add the maps to a tree, and the devices on them and on namespaces. Return the mount points of all devices."""
    devices = {lun.name: lun.sysfs for lun in capture.maps} | {lun.sysfs: lun.sysfs for lun in capture.namespaces}
    wwids = {lun.name: lun.uuid for lun in capture.maps}
    mounts = defaultdict[str | None, list[str]](list)
    numbered = dict(re.findall(r" (\S+) -> \.\./(dm-[0-9]+)$", "\n".join(lines_of(outputs, "links")), re.MULTILINE))
    for name, wwid in wwids.items():
        tree.write(f"block/{devices[name]}/dm", name=name, uuid=f"mpath-{wwid}")
    for row in _lsblk_rows(outputs):
        for parent in row.parents:
            if parent.name not in devices or row.name in wwids:
                continue
            if row.name.startswith(f"{devices[parent.name]}p"):  # a partition of a namespace
                devices[row.name] = f"{devices[parent.name]}/{row.name}"
                tree.add(f"block/{devices[row.name]}")
                continue
            dm = devices[row.name] = numbered.get(row.name, f"dm-{row.name}")
            part = re.fullmatch(r"(?:-part|p)?([0-9]+)", row.name.removeprefix(parent.name))
            uuid = f"part{part[1]}-mpath-{wwids[parent.name]}" if part and parent.name in wwids else ""
            tree.add(f"block/{devices[parent.name]}/holders/{dm}")
            tree.add(f"block/{dm}/slaves/{devices[parent.name].rpartition('/')[2]}")
            tree.write(f"block/{dm}/dm", name=row.name, uuid=uuid)
        directory = "/dev" if re.fullmatch(r"sd[a-z]+[0-9]*|nvme\w+", row.name) else "/dev/mapper"
        mounts[f"{directory}/{row.name}"] += row.mount_points
    for device, place in _mounted(outputs):
        mounts[f"/dev/{device}"].append(place)
    return mounts


def listed_volumes(outputs: BySubject, luns: Sequence[Map]) -> tuple[Volume, ...]:
    """Return the devices that the tree of lsblk places, and the LUNs themselves if the mounts are known."""
    rows = [row for row in _lsblk_rows(outputs) if row.number]
    if not rows and "mounted" not in outputs:
        return ()
    below = _luns_below(rows, luns)
    devices = _kernel_names(rows, below)
    if "mounted" in outputs:
        devices |= {_listed_name(lun): lun.sysfs for lun in luns if lun.sysfs}
    places = _mount_points(outputs, rows)
    # the mounts can have a device under a name that nothing explains
    has_all = any(map(_ROOT_MOUNT.match, lines_of(outputs, "mounted"))) and not any("/" in name for name in places)
    has_column = any("MOUNTPOINT" in line and "=" not in line for line in lines_of(outputs, "lsblk"))
    with_column = {row.name for row in rows} if has_column else set()
    volumes = []
    for name, device in devices.items():
        without_mount = "" if has_all or name in with_column else None
        place = places.get(name) or places.get(device) or without_mount
        volumes.append(Volume(device, tuple(sorted(below[name])), place))
    return tuple(volumes)


def _kernel_names(rows: Sequence[_Row], below: Mapping[str, set[str]]) -> dict[str, str]:
    """Return the kernel's names, which a log uses, for the volumes of known origin. They are by the name in lsblk."""
    dm_majors = {row.number.partition(":")[0] for row in rows if _DM_TYPES.intersection(row.words)}
    devices = {}
    for row in rows:
        major, _, minor = row.number.partition(":")
        if major in dm_majors and row.name in below:
            devices[row.name] = f"dm-{minor}"
        elif row.name.startswith(("nvme", "md")) and below.get(row.name):
            devices[row.name] = row.name
    return devices


def _listed_name(lun: Map) -> str:
    return lun.sysfs if lun.sysfs.startswith("nvme") else lun.name


def _luns_below(rows: Sequence[_Row], luns: Sequence[Map]) -> dict[str, set[str]]:
    """Return the WWIDs by name. A local device has none, and one of unknown origin is left out."""
    listed = {_listed_name(lun): {lun.uuid} for lun in luns}
    listed |= {path.dev: {lun.uuid} for lun in luns for path in paths(lun)}
    # the row of a whole subsystem has the namespace number 0
    subsystems = {lun.sysfs.removesuffix("n0"): {lun.uuid} for lun in luns if lun.sysfs.endswith("n0")}
    below = dict(listed)
    for row in rows:
        if row.name in listed or "mpath" in row.words:
            continue
        if "disk" in row.words or "loop" in row.words:
            below[row.name] = subsystems.get(row.name.rpartition("n")[0], set())
        for parent in row.parents:
            if parent.name in below:
                below[row.name] = below.get(row.name, set()) | below[parent.name]
    return below


def _mount_points(outputs: BySubject, rows: Sequence[_Row]) -> dict[str, str]:
    """Return the first mount point of each device, by the name that lsblk gives it."""
    places = dict[str, str]()
    for device, place in _mounted(outputs):
        places.setdefault(device.removeprefix("mapper/"), place)
    for row in rows:
        for place in row.mount_points:
            places.setdefault(row.name, place)
    return places


def _mounted(outputs: BySubject) -> Iterator[tuple[str, str]]:
    """Yield each device below /dev with its mount point, from `mount` or `findmnt`."""
    for line in lines_of(outputs, "mounted"):
        if mount := _MOUNT.fullmatch(line) or _FOUND_MOUNT.fullmatch(line):
            yield mount["device"], mount["place"]


def _lsblk_rows(outputs: BySubject) -> Iterator[_Row]:
    return (row for output in outputs.get("lsblk", ()) for row in _rows(output))


def _rows(output: Output) -> Iterator[_Row]:
    """Yield the rows of a tree, of one with `--merge`, or of `--pairs`."""
    above, merging = list[tuple[int, _Row]](), list[_Row]()
    for line in (each[:_LINE_LIMIT].expandtabs() for each in output.text.split("\n")):
        if pairs := columns_of(line):
            words = [pairs.get(key, "") for key in ("TYPE", "FSTYPE", "MOUNTPOINT", "WWN")]
            yield _Row(pairs.get("NAME", ""), words, [_Row(pairs.get("PKNAME", ""), [])])
        elif found := _ROW.match(line):
            depth, row = found.end("tree"), _Row(found["name"], found["rest"].split(), number=found["number"])
            above = [each for each in above if each[0] < depth]
            if re.search("[>▶]", found["tree"]):
                merging.append(row)
            elif merging and re.match(r" {0,2}[`└]", found["tree"]):
                row.parents, merging, above = merging, [], []
            row.parents = row.parents or [parent for _, parent in above[-1:]]
            above.append((depth, row))
            yield row


def _join_paths(numbers: Mapping[str, str], outputs: BySubject, capture: Capture, tree: Tree) -> None:
    """Give one WWID to the disks that have one LUN number at one array. `numbers` is by disk."""
    ports = (pair for output in outputs.get("links", ()) for pair in by_path(output, tree))
    targets = {disk: (port.target or "").partition("@")[0] for disk, port in ports}
    arrays = _arrays(targets, capture.maps)
    mapped = capture.path_devices
    disks_by_lun = defaultdict[tuple[str, str], list[str]](list)
    for disk, target in targets.items():
        if disk in numbers and disk not in mapped:
            disks_by_lun[arrays[target], numbers[disk]].append(disk)
    for (_, number), disks in disks_by_lun.items():
        wwids = {tree.wwids[disk] for disk in disks if disk in tree.wwids}
        if len(disks) > 1 and len(wwids) < 2:
            wwid = wwids.pop() if wwids else f"{number} ({', '.join(sorted(disks)[:8])})"
            tree.wwids |= dict.fromkeys(disks, wwid)


def _arrays(targets: Mapping[str, str], maps: Sequence[Map]) -> dict[str, str]:
    """Return for each target the one that stands for its array. `targets` is by disk."""
    arrays = {target: target for target in targets.values()}
    for map_ in maps:  # ports that serve one LUN belong to one array
        ends = [arrays[targets[path.dev]] for path in paths(map_) if path.dev in targets]
        if len(set(ends)) > 1:
            arrays = {target: ends[0] if array in ends else array for target, array in arrays.items()}
    return arrays


def lvm(outputs: BySubject) -> Lvm | None:
    """Return the devices in the output of `pvs`, None without one that can be read."""
    lines, devices = [*lines_of(outputs, "pvs")], dict[str, LvmDevice]()
    for line in lines:
        if found := _PV.fullmatch(line):
            name, uuid = found[1].rpartition("/")[2], _PV_UUID.search(line)
            group = None if found[2] in ("lvm1", "lvm2") else found[2]
            pv = (uuid[0] if uuid else name) if found[2] or found[3] else None
            devices[name] = LvmDevice(name, pv, group, found[4].startswith("d"))
        elif found := _DUPLICATE.search(line):
            name = found[1].rpartition("/")[2]
            devices[name] = LvmDevice(name, found[2], duplicate=True)
    return Lvm(tuple(devices.values())) if devices else None
