"""Find the lines of fstab that mount something on a LUN at boot, as systemd-fstab-generator reads them.

The disks of libvirt's guests are placed on the same devices.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import cached_property
from pathlib import PurePosixPath
from typing import Final

from msgspec import Struct

from pathfleet.core.facts.boot.facts import BY_HAND, FSTAB, LOCAL, REMOTE, DefinedDisk, Mount
from pathfleet.core.facts.boot.units import REMOTE_CRYPT
from pathfleet.core.report.examination import mark
from pathfleet.core.storage.volumes import volume_of_dm
from pathfleet.system.boot.files import COMMAND_LINES, CRYPTTAB, BootFiles, device_path
from pathfleet.system.boot.libvirt import Source
from pathfleet.system.storage.stack import DEPTH, Layer, Stacks, unescaped

#: Those of systemd's `fstype_is_network` that lie on a block device.
_CLUSTERED: Final = ("gfs", "gfs2", "ocfs2", "lustre")
_OF_MAP: Final = re.compile(r"(part[0-9]+-)?mpath-.*")
_BY_ID: Final = "/dev/disk/by-id/"
_MAPPED: Final = ("/dev/mapper/", f"{_BY_ID}dm-")
_NAME_LIMIT: Final = 256
_UNIT_OPTIONS: Final = tuple(f"x-systemd.{name}=" for name in ("requires", "wants", "required-by", "wanted-by"))


class _Line(Struct, frozen=True):
    """A line of fstab. `path` is the `source` as a path, and the `place` of the root is empty."""

    number: int
    source: str
    path: str
    place: str
    kind: str
    options: list[str]

    @property
    def is_automount(self) -> bool:
        return "x-systemd.automount" in self.options or "comment=systemd.automount" in self.options

    @property
    def is_optional(self) -> bool:
        """Whether the boot goes on without it."""
        return self.is_automount or _is_last(self.options, "nofail", "fail")

    @property
    def needs_network(self) -> bool:
        return "_netdev" in self.options or self.kind in _CLUSTERED

    @property
    def mounts_device_at_boot(self) -> bool:
        """Whether systemd mounts a block device for it during the boot."""
        if self.place in ("", "/usr") or "x-initrd.mount" in self.options:
            return False  # the initramfs mounts these
        if _is_last(self.options, "noauto", "auto") and not self.is_automount:
            return False
        return self.path.startswith("/dev/") and self.place.startswith("/")


def _lines(fstab: str, unread: dict[str, str]) -> Iterator[_Line]:
    """Yield the lines of fstab. Adds to `unread` if one is not understood."""
    for number, line in enumerate(fstab.split("\n"), 1):
        fields = [unescaped(field) for field in line.split()]
        if not fields or fields[0].startswith("#"):
            continue
        if len(fields) == 1:
            unread.setdefault(FSTAB, f"line {number} is not understood")
            continue
        source, place, kind, options = (*fields, "", "")[:4]
        yield _Line(number, source, device_path(source), place.rstrip("/"), kind, options.split(","))


class Stacked:
    """The devices on LUNs. `devices` has the disks of each LUN, and `maps` the device of its map."""

    def __init__(self, stacks: Stacks, devices: Mapping[str, Sequence[str]], maps: Mapping[str, str]) -> None:
        self._stacks = stacks
        self._luns = defaultdict[Layer, list[str]](list)
        #: The devices by their names and paths, and by their mount points.
        self._named: dict[str, Layer] = {}
        self._mounted: dict[str, Layer] = {}
        #: The lines that `mounts` has met whose device the boot needs, and which is not there.
        self.absent: list[int] = []
        self.awaited: list[tuple[int, str]] = []
        self.deviceless: list[str] = []
        self.dispensable: list[str] = []
        self._unmapped = sorted(devices.keys() - maps.keys())
        self._disks = {disk: wwid for wwid, disks in devices.items() for disk in disks}
        for wwid, disks in devices.items():
            parts = [part for name in ([maps[wwid]] if wwid in maps else disks) for part in stacks.parts(name)]
            for layer in {*parts, *(each for part in parts for each in stacks.above(part))}:
                self._luns[layer].append(wwid)
                self._named |= dict.fromkeys((layer.name, *layer.paths, _stable(layer, wwid)), layer)
                self._mounted |= dict.fromkeys(stacks.mounts(layer), layer)

    @property
    def root(self) -> Sequence[str]:
        """The LUNs below the root file system."""
        return self._luns[self._mounted["/"]] if "/" in self._mounted else ()

    @cached_property
    def _below_root(self) -> set[Layer]:
        return {*self._needed(self._mounted.get("/"))}

    @cached_property
    def _lower(self) -> Mapping[Layer, Sequence[Layer]]:
        found = defaultdict[Layer, list[Layer]](list)
        for layer in self._luns:
            for upper in self._stacks.above(layer, 1):
                found[upper].append(layer)
        return found

    def _needed(self, layer: Layer | None, depth: int = DEPTH, group: str = "") -> Iterator[Layer]:
        """Yield a device and those between it and its maps, except the pools and images that come with a volume."""
        if layer and depth and not _OF_MAP.fullmatch(layer.uuid or ""):
            own = _volume(layer).partition("/")[0]
            if not own or own != group:
                yield layer
            for lower in self._lower.get(layer, ()):
                yield from self._needed(lower, depth - 1, own)

    def _luns_below(self, layer: Layer | None, name: str) -> list[str]:
        """Return the LUNs below a device. Without a `layer`, it can be a single path or a partition of one."""
        if layer:
            return self._luns[layer]
        wwid = self._disks.get(re.sub(r"(?<=[a-z])[0-9]+$", "", name.removeprefix("/dev/")))
        return [wwid] if wwid else []

    def defined_disk(self, source: Source, places: Collection[str]) -> DefinedDisk:
        """Return a disk of a guest with its LUNs. `places` are all present mount points."""
        target = PurePosixPath(source.target or "")
        if target.is_relative_to("/dev"):
            luns = self._luns_below(self._named.get(str(target)), str(target))
        else:
            place = next((place for place in map(str, (target, *target.parents)) if place in places), "")
            luns = self._luns[self._mounted[place]] if place in self._mounted else []
        is_missing = source.target is None
        return DefinedDisk(
            source.guest, mark(source.path), tuple(sorted(luns)), source.start, is_missing, source.is_optional
        )

    def mounts(self, files: BootFiles, unread: dict[str, str], places: Collection[str]) -> Iterator[Mount]:
        """Yield the mounts of fstab on these LUNs. Adds to `unread` if a line is not understood.

        `places` are all present mount points.
        """
        crypttab = _crypttab(files)
        # dracut runs `lvchange -K -ay` for these volumes, and `vgchange -ay` for these groups (lvm_scan.sh)
        early = {"", *re.findall(r"\brd\.lvm\.(?:lv|vg)=(\S+)", files.texts.get(COMMAND_LINES[0], ""))}
        for line in _lines(files.texts.get(FSTAB, ""), unread):
            if not line.mounts_device_at_boot:
                continue
            name = files.links.get(line.path) or _as_mapped(line.path)
            layer = self._mounted.get(line.place) or self._named.get(name) or self._named.get(line.path)
            if luns := self._luns_below(layer, name):
                yield self._mount(line, layer, luns, crypttab, early)
            elif line.path not in files.links and line.place not in places:
                self._note_missing_device(line)

    def _mount(
        self, line: _Line, layer: Layer | None, luns: Sequence[str], crypttab: Mapping[str, list[str]], early: set[str]
    ) -> Mount:
        """Return a line on LUNs with the devices that the boot must activate or unlock. dracut activates `early`."""
        needed = {*self._needed(layer)} - self._below_root
        volumes = {_volume(part) for part in needed if part.mapped not in crypttab} - early
        by_dracut = bool(volumes) and all(volume.partition("/")[0] in early for volume in volumes)
        is_on_map = bool(layer and _OF_MAP.fullmatch(layer.uuid or ""))
        unlocking = {_unlocking(part, line.path, crypttab) for part in needed} - {""}
        return Mount(
            line.place[:_NAME_LIMIT],
            line.source[:_NAME_LIMIT],
            tuple(sorted(luns)),
            _stable(layer, luns[0]) if layer else "",
            netdev=line.needs_network,
            optional=line.is_optional,
            mounted=line.place in self._mounted,
            needs_map=is_on_map and line.path.startswith(_MAPPED),
            volumes=tuple(sorted(volumes)),
            by_dracut=by_dracut,
            unlocking=tuple(sorted(unlocking)),
            has_units=any(option.startswith(_UNIT_OPTIONS) for option in line.options),
        )

    def _note_missing_device(self, line: _Line) -> None:
        """Record a line whose device is not there. It may name the map of a LUN that has only disks."""
        self.deviceless.append(line.place[:_NAME_LIMIT])
        if line.is_optional:
            self.dispensable.append(line.place[:_NAME_LIMIT])
        elif not line.needs_network:
            self.absent.append(line.number)
        wwid = next((wwid for wwid in self._unmapped if wwid in line.path and line.path.startswith(_MAPPED)), "")
        if wwid or (line.needs_network and not line.is_optional):
            self.awaited.append((line.number, wwid))


def _volume(layer: Layer) -> str:
    """Return GROUP/NAME, empty for another device. A support report has no UUIDs, so there the name decides."""
    name = volume_of_dm(layer.mapped or "")
    return name if "/" in name and (layer.uuid or "LVM-").startswith("LVM-") else ""


def _crypttab(files: BootFiles) -> dict[str, list[str]]:
    """Return the options of each encrypted device by its name. The first line counts."""
    if files.units and REMOTE_CRYPT not in files.units:  # Debian 13 has it with the generator, in systemd-cryptsetup
        return {}
    lines = (line.split() for line in reversed(files.texts.get(CRYPTTAB, "").split("\n")))
    return {fields[0]: "".join(fields[3:4]).split(",") for fields in lines if fields[1:]}


def _unlocking(layer: Layer, source: str, crypttab: Mapping[str, Sequence[str]]) -> str:
    """Return what a mount of `source` depends on to unlock a device (`create_disk` in cryptsetup-generator.c)."""
    if (options := crypttab.get(layer.mapped or "")) is None:
        return BY_HAND if re.match(r"CRYPT-(?!SUBDEV|INTEGRITY|VERITY)", layer.uuid or "") else ""
    is_manual = _is_last(options, "noauto", "auto")
    if is_manual or "_netdev" in options:
        if source == f"/dev/mapper/{layer.mapped}":
            return ""  # systemd unlocks the device when a mount uses this name
        return BY_HAND if is_manual else REMOTE
    if _is_last(options, "nofail", "fail"):
        return ""
    return LOCAL


def _is_last(options: Sequence[str], word: str, opposite: str) -> bool:
    return [each for each in options if each in (word, opposite)][-1:] == [word]


def _as_mapped(path: str) -> str:
    """Return the name in device-mapper for LVM's /dev/GROUP/VOLUME, and any other path as it is."""
    found = re.fullmatch(r"/dev/(?!mapper/)([^/]+)/([^/]+)", path)
    return "/dev/mapper/" + "-".join(each.replace("-", "--") for each in found.groups()) if found else path


def _stable(layer: Layer, wwid: str) -> str:
    """Return the link of udev that leads to the same device after a boot."""
    if layer.mapped:
        return f"{_BY_ID}dm-uuid-{layer.uuid}" if _OF_MAP.fullmatch(layer.uuid or "") else layer.paths[-1]
    if not layer.name.startswith(("nvme", "sd")):
        return ""
    link = f"{_BY_ID}nvme-{wwid}" if layer.name.startswith("nvme") else f"{_BY_ID}scsi-{wwid}"
    number = re.search(r"[0-9]+$", layer.name) if layer.is_partition else None
    return f"{link}-part{number[0]}" if number else link
