"""Put the ZFS pools of a report into a tree, in the form in which `system.storage.zfs` finds them on a host."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from typing import Final

from pathfleet.features.audit.bundle.model import BySubject, Capture, Output
from pathfleet.features.audit.maps.repeated_listings import Listed
from pathfleet.features.audit.sysfs.tree import Tree
from pathfleet.features.audit.sysfs.volumes import SCSI_DISK, columns_of, directory_of, lines_of
from pathfleet.system.storage.zfs import POOLS

_VDEV: Final = re.compile(r"(?:\S*/)?([^\s/]+) (?:ONLINE|DEGRADED) [0-9]")
_BY_WWID: Final = re.compile(r"(?:scsi-3|wwn-0x)([0-9a-f]+)(?:-part[0-9]+)?")
#: Groups of devices, and devices that are no SCSI paths.
_OTHER: Final = re.compile(r"(?:mirror|d?raid|spare|replacing|ata-|nvme|dm-|x?vd|mpath).*")


def add_pools(outputs: BySubject, capture: Capture, tree: Tree) -> bool:
    """Add the imported pools and their labels. Return whether the source shows all of them."""
    if "zpool" in outputs:
        return _add_status(outputs, capture, tree)
    # sos has the status only of pools with errors
    for line in lines_of(outputs, "guids"):
        if found := re.match(r"([^/]+) guid ([0-9]+) ", line):
            tree.write(f"{POOLS}/{found[1]}", guid=found[2])
    if not tree.names(POOLS):  # both reports run `zpool` wherever it is installed
        has_label = any("zfs_member" in output.text for output in outputs.get("lsblk", ()))
        return capture.kind in ("sos", "pvereport") and not has_label
    stats = {fields[2]: fields[3] for line in lines_of(outputs, "diskstats") if (fields := line.split(" ", 3))[3:]}
    mapped = {map_.uuid for map_ in capture.maps}
    for row in map(columns_of, lines_of(outputs, "lsblk")):
        if (disk := SCSI_DISK.fullmatch(row.get("NAME", ""))) and "LABEL" in row and tree.wwid(disk[1]) not in mapped:
            _add_device(tree, disk, row, stats.get(disk[0], ""))
    return True


def _add_status(outputs: BySubject, capture: Capture, tree: Tree) -> bool:
    """Add the pools in `zpool status`. Return whether it is complete, and each of its devices is recognized."""
    find_device = _device_finder(outputs, capture, tree)
    mapped = capture.path_devices
    map_names = tuple(map_.name for map_ in capture.maps)
    pool = ""
    has_end = has_unknown_device = False
    for line in lines_of(outputs, "zpool"):
        if line.startswith("pool: "):
            pool = line.removeprefix("pool: ")
            has_end = False
        elif line.startswith(("errors: ", "no pools available")):
            has_end = True
        elif (vdev := _VDEV.match(line)) and (name := vdev[1]) != pool:
            device = find_device(name)
            disk = SCSI_DISK.fullmatch(device or name)
            is_recognized = disk or device or _OTHER.fullmatch(name) or name.startswith(map_names)
            if not (pool and is_recognized):
                has_unknown_device = True
            elif disk and disk[1] not in mapped:  # ZFS and a map exclude each other
                tree.write(f"{POOLS}/{pool}", state="")
                _add_device(tree, disk, {"FSTYPE": "zfs_member", "LABEL": pool}, "0 0 0 0 1 0 1")
    return has_end and not has_unknown_device and not any(map(_names_pool, outputs["zpool"]))


def _names_pool(output: Output) -> bool:
    """Return whether the command has the name of a pool, so that it leaves out the others."""
    return isinstance(output, Listed) and not re.search(r" (?:status|-\w+)$", output.command)


def _device_finder(outputs: BySubject, capture: Capture, tree: Tree) -> Callable[[str], str | None]:
    """Return a function that gives the kernel's name for a link of udev, or for a name that has a WWID."""
    rows = (line.split(" ") for line in lines_of(outputs, "links"))
    links = {row[-3].rpartition("/")[2]: row[-1].rpartition("/")[2] for row in rows if row[2:] and row[-2] == "->"}
    disks = {wwid[1:]: disk for disk, wwid in sorted(tree.wwids.items(), reverse=True)}
    disks |= {map_.uuid[1:]: map_.sysfs for map_ in capture.maps}

    def find(name: str) -> str | None:
        by_wwid = _BY_WWID.fullmatch(name)
        return links.get(name) or (disks.get(by_wwid[1]) if by_wwid else None)

    return find


def _add_device(tree: Tree, disk: re.Match[str], row: Mapping[str, str], stat: str) -> None:
    """Add a disk or partition with these columns of lsblk. Its name stands for its number."""
    tree.write(directory_of(disk), dev=disk[0], stat=stat)
    columns = {"TYPE": "FSTYPE", "LABEL_ENC": "LABEL", "UUID_ENC": "UUID"}
    record = "".join(f"E:ID_FS_{key}={row.get(column, '')}\n" for key, column in columns.items())
    tree.add(f"../run/udev/data/b{disk[0]}", record.encode())
