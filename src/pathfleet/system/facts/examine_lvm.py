"""Read LVM's view of the node under its own lvm.conf: devices, groups, and filters, for the doctor.

Needs root, and opens every map. `--readonly` alone would still take the locks of lvmlockd in the whole cluster.
"""

from __future__ import annotations

import asyncio
import os
import re
import shutil
from collections import Counter
from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Final

from pathfleet.core.facts.boot.facts import GROUP_OFF, SKIPPED, UNCLEAR, VOLUME_LISTS, VOLUME_OFF
from pathfleet.core.facts.node_facts import GroupBackup, Lvm, LvmDevice, LvmGroup, NodeFacts
from pathfleet.core.storage import volumes
from pathfleet.errors import CannotTell
from pathfleet.system.maps import udev
from pathfleet.system.maps.sysfs import Sysfs
from pathfleet.system.process.program import Ended, Runner
from pathfleet.system.storage.lvm import SEARCH_PATH, run_tool

_DEADLINE_SECONDS = 12.0
#: LVM would wait for a device of device-mapper that is suspended, and write its hints without their lock.
_CONFIG = 'devices { ignore_suspended_devices=1 hints="none" }'
_REPORT = ("--readonly", "--nolocking", "--config", _CONFIG, "--binary", "--reportformat", "json")
#: Without any lvm.conf, LVM prints nothing unless `log/verbose` is set.
_SETTINGS = ("lvmconfig", "--type", "full", "--config", "log/verbose=0")
_HOST_TAGS = ("tags", "--config", "log/verbose=0")
_SETTING = re.compile(
    r"^\s*(multipath_component_detection|global_filter|filter|use_devicesfile|devicesfile|event_activation"
    rf"|{'|'.join(VOLUME_LISTS)})=(.*)$",
    re.MULTILINE,
)
_PATTERN = re.compile(r'"((?:[^"\\]|\\.)*)"')
_UNKNOWN_FIELD = "Unrecognised field"
#: The physical volumes come first, and need about 300 bytes each.
_HEAD_BYTES: Final = 1 << 18
_TIME: Final = re.compile(r"^creation_time = ([0-9]{1,10})\b", re.MULTILINE)
_UUID: Final = re.compile(r'^\t{3}id = "([^"\n]+)"', re.MULTILINE)


def installed(lvm: Path | None = None) -> str | None:
    """Return the program `lvm` if it is given, or else that of the node, None if it has none."""
    return str(lvm) if lvm else shutil.which("lvm", path=SEARCH_PATH)


def physical_volumes(facts: NodeFacts, sysfs: Sysfs) -> dict[str, str]:
    """Return by WWID the UUID of the physical volume on each LUN, without opening a device.

    The records of udev lack a volume that another node has created since, so an active logical volume
    and LVM's view count too. These give no UUID, so that one is only there if udev can tell when it goes.
    """
    scanned = {device.device: device.pv for device in facts.lvm.devices} if facts.lvm else {}
    uuids: dict[str, str] = {}
    for name, wwid in _lun_devices(facts).items():
        record = udev.record(sysfs, f"block/{name}")
        uuid = record.get("ID_FS_TYPE") == "LVM2_member" and record.get("ID_FS_UUID_ENC", record.get("ID_FS_UUID"))
        if not wwid:
            continue
        if uuid:
            uuids[wwid] = uuid
        elif scanned.get(name) or _has_active_volume(sysfs, name):
            uuids.setdefault(wwid, "")
    return uuids


def _lun_devices(facts: NodeFacts) -> dict[str, str | None]:
    """Return the WWID of each map, each namespace, and each disk of a LUN that has several but no map."""
    bare = [disk for disk in facts.disks or () if not disk.map]
    how_often = Counter(disk.wwid for disk in bare)
    namespaces = {wwid for subsystem in facts.subsystems for wwid in subsystem.namespaces}
    luns = {disk.device: disk.wwid for disk in bare if how_often[disk.wwid] > 1 or disk.wwid in namespaces}
    return luns | {map_.device: map_.wwid for map_ in facts.maps or () if map_.device}


def _has_active_volume(sysfs: Sysfs, device: str) -> bool:
    holders = sysfs.names(f"block/{device}/holders") or ()
    return any((sysfs.map_uuid(holder) or "").startswith("LVM-") for holder in holders)


async def view(
    run: Runner, lvm: Path | None = None, *, etc: Path = Path("/etc/lvm"), needed: Collection[str] = ()
) -> tuple[Lvm | None, str | None]:
    """Return the view of the node's LVM (or of the program `lvm`), or the reason why it is unknown.

    Returns neither if LVM is not installed. The view has the obstacles of the `needed` volumes.
    """
    if (program := installed(lvm)) is None:
        return None, None
    if os.geteuid() != 0 and lvm is None:
        return None, "reading LVM requires root, or a running pathfleet-executor on that node"
    try:  # one at a time, since each takes several MiB
        devices, rows = await _devices(run, program), await _volumes(run, program)
        settings = await _ask(run, program, *_SETTINGS)
        host_tags = (await _ask(run, program, *_HOST_TAGS)).out.split() if needed else []
    except CannotTell as error:
        return None, str(error)
    found = dict(_SETTING.findall(settings.out))
    detection = found.get("multipath_component_detection")
    filters = [pattern for name in ("global_filter", "filter") for pattern in _PATTERN.findall(found.get(name, ""))]
    # LVM uses the file only if it exists (lvmdevices(8))
    file = etc / "devices" / found.get("devicesfile", "").strip('"')
    has_file = found.get("use_devicesfile") == "1" and await asyncio.to_thread(os.path.isfile, file)
    of_all = _by_volume(rows, found, host_tags)
    obstacles = {name: own for name, own in of_all.items() if name in needed}
    detects = None if detection is None else detection == "1"
    return Lvm(devices, _groups(rows, of_all), detects, tuple(filters), has_file, obstacles), None


async def _devices(run: Runner, program: str) -> tuple[LvmDevice, ...]:
    fields = "pv_name,pv_uuid,vg_name,pv_duplicate"
    ended = await _ask(run, program, "pvs", "--all", *_REPORT, "-o", fields)
    rows = (row for row in _rows(ended, "pv", fields) if row["pv_name"].startswith("/dev/"))
    return tuple(
        LvmDevice(
            _kernel_name(row["pv_name"]), row["pv_uuid"] or None, row["vg_name"] or None, row["pv_duplicate"] == "1"
        )
        for row in rows
    )


async def _volumes(run: Runner, program: str) -> tuple[dict[str, str], ...]:
    fields = f"vg_name,vg_tags,vg_lock_type,lv_name,lv_tags,lv_role,origin,{SKIPPED}"
    ended = await _ask(run, program, "vgs", *_REPORT, "-o", f"{fields},{GROUP_OFF},{VOLUME_OFF}")
    if _UNKNOWN_FIELD in ended.complaint:  # before 2.03.12
        ended = await _ask(run, program, "vgs", *_REPORT, "-o", fields)
    return _rows(ended, "vg", "vg_name,lv_name")


def _name(row: Mapping[str, str]) -> str:
    return f"{row['vg_name']}/{row['lv_name']}"


def _activated_with(row: Mapping[str, str]) -> str:
    """Return the volume whose settings count: a thick snapshot comes with its origin."""
    return f"{row['vg_name']}/{row['origin']}" if "thicksnapshot" in row.get("lv_role", "") else _name(row)


def _by_volume(
    rows: Collection[Mapping[str, str]], settings: Mapping[str, str], host_tags: Collection[str]
) -> dict[str, tuple[str, ...]]:
    """Return the obstacles of each volume."""
    found = {_name(row): tuple(_obstacles(row, settings, host_tags)) for row in rows}
    for row in rows:
        if (origin := _activated_with(row)) != _name(row):
            of_origin = found.get(origin, (UNCLEAR,))
            # the remedy of any other obstacle would name the wrong volume
            found[_name(row)] = of_origin if {GROUP_OFF}.issuperset(of_origin) else (UNCLEAR,)
    return found


def _obstacles(row: Mapping[str, str], settings: Mapping[str, str], host_tags: Collection[str]) -> Iterator[str]:
    """Yield why `vgchange -aay` leaves out a volume (`_activate_lvs_in_vg` and `_lv_passes_volumes_filter`)."""
    yield from (flag for flag, off in ((GROUP_OFF, "0"), (VOLUME_OFF, "0"), (SKIPPED, "1")) if row.get(flag) == off)
    tags = {f"@{tag}" for field in ("vg_tags", "lv_tags") for tag in row.get(field, "").split(",") if tag}
    for setting in filter(settings.__contains__, VOLUME_LISTS):
        entries = _PATTERN.findall(settings[setting])
        if {row["vg_name"], _name(row), *tags}.isdisjoint(entries):
            yield UNCLEAR if tags and "@*" in entries else setting  # `@*` stands for the tags of the host
    if host_tags and "volume_list" not in settings and tags.isdisjoint(f"@{tag}" for tag in host_tags):
        yield UNCLEAR  # `_passes_activation_filter`; no remedy names the tags
    # without events, only older releases have units that activate
    if settings.get("event_activation") == "0" or row.get("vg_lock_type", "") not in ("", "none"):
        yield UNCLEAR


def _groups(rows: Iterable[Mapping[str, str]], obstacles: Mapping[str, tuple[str, ...]]) -> tuple[LvmGroup, ...]:
    activated: dict[str, list[str]] = {}
    of_group: dict[str, bool | None] = {}
    for row in rows:
        of_group[row["vg_name"]] = row[GROUP_OFF] != "0" if GROUP_OFF in row else None
        names = activated.setdefault(row["vg_name"], [])
        own = obstacles.get(_activated_with(row), ())
        if row["lv_name"] and {GROUP_OFF, UNCLEAR}.issuperset(own):
            names.append(row["lv_name"])
    return tuple(LvmGroup(name, of_group[name], tuple(names)) for name, names in sorted(activated.items()))


async def _ask(run: Runner, program: str, *arguments: str) -> Ended:
    return await run_tool(run, program, *arguments, seconds=_DEADLINE_SECONDS)


def _rows(ended: Ended, kind: str, fields: str) -> tuple[dict[str, str], ...]:
    # exit code 5 can come with a report that only lacks one device, so the code does not count
    try:
        return volumes.rows(ended.out, kind, fields)
    except CannotTell as error:
        raise CannotTell(f"{error}; exit code {ended.code}: {ended.said}") from error


def _kernel_name(device: str) -> str:
    """Return the kernel's name of a device node, such as `sda` or `dm-3`."""
    return os.path.basename(os.path.realpath(device))  # noqa: PTH119 - a name, not a place


def group_backups(root: Path, physical_volumes: Mapping[str, str]) -> dict[str, GroupBackup]:
    """Return by name the groups whose physical volumes are all among these, which are UUIDs by WWID.

    It reads LVM's backups of their metadata. This needs root, but opens no disk.
    """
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
    if not (time and end and uuids):
        return None
    if any(uuid not in wwid_of for uuid in uuids):
        return None  # the group is not only on LUNs
    return GroupBackup(int(time[1]), tuple(sorted(wwid_of[uuid] for uuid in uuids)))
