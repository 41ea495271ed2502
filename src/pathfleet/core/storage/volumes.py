"""Volume groups, logical volumes and physical volumes: their names and paths, and LVM's JSON reports (lvmreport(7)).

Volume ids follow Proxmox VE: `STORAGE:WWID` in a multipath storage, `STORAGE:NAME` in an lvm storage.
"""

from __future__ import annotations

import hashlib
import re
from collections.abc import Iterable
from shlex import quote
from typing import Annotated, Final, Literal

import msgspec
from msgspec import Meta, Struct

from pathfleet.core.maps.dmstatus import mangled, wwid_of
from pathfleet.core.maps.nvme import is_namespace
from pathfleet.core.text import quantities
from pathfleet.errors import BadValue, CannotTell, Refused

#: udev's link to a map by WWID, the same on every node (10-dm.rules, 13-dm-disk.rules).
BY_ID: Final = "/dev/disk/by-id/dm-uuid-mpath-"
#: The same for an NVMe namespace (60-persistent-storage.rules).
NVME_BY_ID: Final = "/dev/disk/by-id/nvme-"

# `(?!\n)`: a plain `$` also matches before a final line end
_WWID: Final = r"^[!#-.0-~]{1,127}$(?!\n)"
_GROUP: Final = r"^(?!-)(?!\.{1,2}$)[A-Za-z0-9+_.-]{1,100}$(?!\n)"
_VOLUME: Final = (
    r"^(?!-)(?!\.{1,2}$)(?!snapshot|pvmove)"
    r"(?!.*_(?:cdata|cmeta|corig|cvol|iorig|mimage|mlog|pmspare|rimage|rmeta|tdata|tmeta|vdata|vorigin|wcorig))"
    r"[A-Za-z0-9+_.-]{1,100}$(?!\n)"
)
_TAG: Final = r"^[A-Za-z0-9_+.][A-Za-z0-9_+.-]{0,99}$(?!\n)"

_LVM_NAME: Final = "up to 100 letters, digits and + _ . - without a leading -"
_AS_WWID: Final = {"allowed": "a WWID of up to 127 characters without spaces, slashes and quotes"}
_AS_VOLUME: Final = {"allowed": f"{_LVM_NAME}, and no name that LVM reserves, such as snapshot or pvmove"}
_AS_SIZE: Final = {"allowed": "a size such as 512M, 32G or 1.5TiB"}

Wwid = Annotated[str, Meta(pattern=_WWID, description="A LUN's WWID.", extra=_AS_WWID)]
#: lvm(8), VALID NAMES. `check_names` checks the length of both names together.
GroupName = Annotated[
    str, Meta(pattern=_GROUP, description="A valid LVM volume group name.", extra={"allowed": _LVM_NAME})
]
VolumeName = Annotated[str, Meta(pattern=_VOLUME, description="A valid LVM logical volume name.", extra=_AS_VOLUME)]
#: Prefix of a volume that is being overwritten before it is freed. Proxmox VE uses the same prefix.
DOOMED: Final = "del-"
DoomedName = Annotated[str, Meta(pattern=_VOLUME.replace("^", "^(?=del-)", 1))]
#: The name of a temporary volume that is being zeroed: a checksum of its node, and a random number.
_TEMPORARY: Final = r"^zeroing-[0-9a-f]{6}-[0-9a-f]{8}$(?!\n)"
TemporaryName = Annotated[str, Meta(pattern=_TEMPORARY)]
Tag = Annotated[str, Meta(pattern=_TAG)]
Size = Annotated[int, Meta(ge=512, le=1 << 60, multiple_of=512, description="Bytes, a multiple of 512.")]
SizeText = Annotated[
    str, Meta(pattern=quantities.SIZE_PATTERN, description="Bytes, or a size such as 32G or 1.5TiB.", extra=_AS_SIZE)
]

_DM_NAME_LIMIT: Final = 127
#: The default of `saferemove_throughput`.
_PROXMOX_RATE: Final = 10 * 1024 * 1024
_OWNER: Final = re.compile(r"vm-([1-9][0-9]{2,8})-\S+")
#: Proxmox VE takes the format from the name. Each snapshot is a volume that holds a part of the image's data.
_QCOW2: Final = re.compile(r"(?:snap_)?vm-[0-9]+-\S+\.qcow2")
#: By the first letter of `lv_attr` in lvs(8). Mirrors, RAID and cached volumes behave like plain ones.
_KINDS: Final = {
    **dict.fromkeys("-mMrRC", "plain"), **dict.fromkeys("oO", "snapshot-origin"), **dict.fromkeys("sS", "snapshot"),
    "t": "thin-pool", "V": "thin",
}  # fmt: skip


class Disk(Struct, frozen=True, rename="kebab"):
    """A physical volume. `wwid` is None outside a map. LVM uses `size` bytes of the `device_size` bytes."""

    path: str
    wwid: str | None
    group: str | None
    size: int
    device_size: int
    missing: bool = False


class Group(Struct, frozen=True, rename="kebab"):
    """A volume group, sizes in bytes. `partial`: some of its disks are missing."""

    name: str
    uuid: str
    size: int
    free: int
    extent: int
    volumes: int
    partial: bool
    disks: tuple[Disk, ...] = ()

    def rounded(self, size: int) -> int:
        """Return the size that LVM gives a volume of at least `size` bytes."""
        return -(-size // self.extent) * self.extent


class LogicalVolume(Struct, frozen=True, rename="kebab"):
    """A logical volume as one node sees it. `open` and `kind` are None if unknown.

    `kind` is plain, thin-pool, thin, snapshot, snapshot-origin or other.
    """

    name: str
    size: int
    active: bool
    open: bool | None
    path: str
    tags: tuple[str, ...] = ()
    kind: str | None = None
    uuid: str = ""


def map_path(wwid: str, *, native: bool = False) -> str:
    """Return the path of a LUN's map, or if `native` of the namespace whose paths the kernel handles itself."""
    return NVME_BY_ID + wwid if native else BY_ID + mangled(wwid)


def wwid_in(path: str) -> str | None:
    """Return the WWID in the path of a map or a namespace, or None for any other path."""
    if is_namespace(wwid := path.removeprefix(NVME_BY_ID)):
        return wwid
    return wwid_of(path.removeprefix(BY_ID)) if path.startswith(BY_ID) else None


def volume_path(vgname: str, name: str) -> str:
    """Return the path of an active logical volume."""
    return f"/dev/{vgname}/{name}"


def paths_of(vgname: str, name: str) -> tuple[str, ...]:
    """Return the paths of a logical volume that follow from its name."""
    mapped = "-".join(part.replace("-", "--") for part in (vgname, name))
    return volume_path(vgname, name), f"/dev/mapper/{mapped}", f"/dev/disk/by-id/dm-name-{mapped}"


def uuid_path(group: Group, volume: LogicalVolume) -> str:
    """Return the path of a logical volume that udev makes from the UUIDs."""
    return "/dev/disk/by-id/dm-uuid-LVM-" + (group.uuid + volume.uuid).replace("-", "")


def temporary_prefix(node: str) -> str:
    """Return how the names of the temporary volumes of a node start."""
    return f"zeroing-{hashlib.sha256(node.encode(errors='replace')).hexdigest()[:6]}-"


def is_temporary(name: str) -> bool:
    """Return whether a volume only holds space while that is zeroed."""
    return re.search(_TEMPORARY, name) is not None


def check_names(vgname: str, name: str | None = None) -> None:
    """Check the names of a group and of a volume in it. Raises BadValue for names that LVM rejects."""
    for what, value, form in (("vgname", vgname, _GROUP), ("volume", name, _VOLUME)):
        if value is not None and not re.search(form, value):
            raise BadValue(what, value, "a valid LVM name (lvm(8)): 1 to 100 of A-Z a-z 0-9 + _ . -")
    # device-mapper joins the two names with a `-` and doubles each `-` in them
    if name is not None and len((vgname + name).replace("-", "--")) + 1 > _DM_NAME_LIMIT:
        raise BadValue("volume", name, f"a name that fits into {_DM_NAME_LIMIT} characters with its group's name")


def owner_in(name: str) -> int | None:
    """Return the guest ID in a volume name such as `vm-100-disk-0`, or None."""
    found = _OWNER.fullmatch(name)
    return int(found[1]) if found else None


def free_name(vmid: int, taken: frozenset[str]) -> str:
    """Return the first name `vm-ID-disk-N` whose number no image, snapshot or template of the guest has."""
    used = {int(found[1]) for name in taken if (found := re.search(rf"(?:vm|base)-{vmid}-disk-([0-9]+)", name))}
    return f"vm-{vmid}-disk-{min({*range(len(used) + 1)} - used)}"


def format_of(name: str) -> Literal["raw", "qcow2"]:
    """Return the format of a volume. One that is being freed is no image anymore."""
    return "qcow2" if _QCOW2.fullmatch(name) else "raw"


def snapshots_of(name: str, names: Iterable[str]) -> list[str]:
    """Return the volumes that hold the snapshots of a qcow2 image."""
    if format_of(name) == "raw":
        return []
    start = f"snap_{name.removesuffix('.qcow2')}_"
    return [each for each in names if each.startswith(start) and each.endswith(".qcow2")]


def refuse_unhandled(volume: LogicalVolume) -> None:
    """Raise Refused unless the volume is raw and stands alone, so that resizing or freeing it affects no other."""
    if volume.kind not in (None, "plain"):
        why = f"is not a plain volume ({volume.kind}), nothing was changed; use the tool that created it"
    elif format_of(volume.name) == "raw":
        return
    elif volume.name.startswith("snap_"):
        why = "holds data of a snapshot chain, nothing was changed; use `qm delsnapshot` of Proxmox VE"
    else:
        why = "is a qcow2 image, nothing was changed; use `qm disk resize` or `pvesm free` of Proxmox VE"
    raise Refused(f"volume {volume.name} {why}")


def refuse_overwritten(storage: str, name: str) -> None:
    """Raise Refused for a volume that must get no user, because zeros are written to it."""
    volid = f"{storage}:{name}"
    if name.startswith(DOOMED):
        raise Refused(f"volume {volid} is being overwritten; finish that with `pathfleet storage free {quote(volid)}`")
    if is_temporary(name):
        raise Refused(f"volume {volid} is being overwritten; it only holds the space of a new or growing volume")


def size_in(text: str) -> int:
    """Return the bytes of a size such as `32G`, rounded up to whole MiB. Raises BadValue."""
    return -(-quantities.size(text) // 1048576) * 1048576


def wiping_rate(throughput: str | None, *, on_proxmox: bool) -> int | None:
    """Return the bytes per second that `saferemove_throughput` allows, None without a limit. Raises BadValue.

    The value is that of `cstream -t`: `k`, `m` and `g` are powers of 1024, their capitals powers of 1000.
    """
    if throughput in (None, "0"):
        return _PROXMOX_RATE if on_proxmox else None
    found = re.fullmatch(r"[-+]?([0-9]{1,18}(?:\.[0-9]+)?)([kmgKMG]?)", throughput or "")
    if found is None:
        raise BadValue("saferemove_throughput", throughput or "", "bytes per second in storage.cfg, such as -10485760")
    unit = (1024 if found[2].islower() else 1000) ** ("kmg".find(found[2].lower()) + 1) if found[2] else 1
    return min(int(float(found[1]) * unit), 1 << 60) or None


def volume_of_dm(name: str) -> str:
    """Return GROUP/NAME for the device-mapper name of a logical volume, in which each `-` is doubled."""
    group, dash, volume = re.sub(r"(?<!-)((?:--)*)-(?!-)", r"\1/", name, count=1).partition("/")
    return f"{group}{dash}{volume}".replace("--", "-")


class _Report(Struct):
    report: tuple[dict[str, tuple[dict[str, str], ...]], ...]


_reports = msgspec.json.Decoder(_Report)

#: The fields that `disks`, `groups` and `volumes` read.
DISK_FIELDS: Final = "pv_name,vg_name,pv_size,dev_size,pv_missing"
GROUP_FIELDS: Final = "vg_name,vg_uuid,vg_size,vg_free,vg_extent_size,lv_count,vg_partial"
VOLUME_FIELDS: Final = "lv_name,lv_size,lv_active,lv_device_open,lv_path,lv_tags,lv_attr,lv_uuid"


def rows(text: str, kind: str, fields: str) -> tuple[dict[str, str], ...]:
    """Return the rows of a kind (`pv`, `vg`, `lv`) in an LVM report. Raises CannotTell if `fields` are missing."""
    try:
        parts = _reports.decode(text.encode()).report
    except (msgspec.DecodeError, UnicodeEncodeError, RecursionError) as error:
        raise CannotTell(f"LVM returned an invalid JSON report: {error}", passing=False) from error
    found = tuple(row for part in parts for row in part.get(kind, ()))
    needed = {*fields.split(",")}
    if any(missing := needed.difference(row) for row in found):
        raise CannotTell(f"LVM's report lacks {', '.join(sorted(missing))}", passing=False)
    return found


def disks(text: str) -> tuple[Disk, ...]:
    """Return the disks in a report of `pvs`. Raises CannotTell."""
    return tuple(
        Disk(
            row["pv_name"], wwid_in(row["pv_name"]), row["vg_name"] or None, _bytes(row, "pv_size"),
            _bytes(row, "dev_size"), row["pv_missing"] != "",
        )
        for row in rows(text, "pv", DISK_FIELDS)
    )  # fmt: skip


def groups(text: str) -> tuple[Group, ...]:
    """Return the groups in a report of `vgs`, without their disks. Raises CannotTell."""
    return tuple(
        Group(
            row["vg_name"], row["vg_uuid"], _bytes(row, "vg_size"), _bytes(row, "vg_free"),
            _bytes(row, "vg_extent_size"), count_in(row), row["vg_partial"] != "",
        )
        for row in rows(text, "vg", GROUP_FIELDS)
    )  # fmt: skip


def volumes(text: str) -> tuple[LogicalVolume, ...]:
    """Return the volumes in a report of `lvs`, sorted by name. Raises CannotTell."""
    found = [
        LogicalVolume(
            row["lv_name"], _bytes(row, "lv_size"), row["lv_active"] == "active",
            None if row["lv_device_open"] == "unknown" else row["lv_device_open"] == "open",
            row["lv_path"], tuple(filter(None, row["lv_tags"].split(","))), _KINDS.get(row["lv_attr"][:1], "other"),
            row["lv_uuid"],
        )
        for row in rows(text, "lv", VOLUME_FIELDS)
    ]  # fmt: skip
    return tuple(sorted(found, key=lambda volume: volume.name))


def count_in(row: dict[str, str]) -> int:
    """Return the number of volumes of the group in a row. Raises CannotTell."""
    return _bytes(row, "lv_count")


def _bytes(row: dict[str, str], field: str) -> int:
    digits = row[field].strip()
    if not digits.isascii() or not digits.isdigit() or len(digits) > 20:
        raise CannotTell(f"LVM reports {digits[:40]!r} as {field}, expected a number", passing=False)
    return int(digits)
