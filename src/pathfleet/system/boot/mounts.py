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

    def _lun_of_disk(self, name: str) -> str | None:
        """Return the LUN of a single path, or of a partition of it."""
        return self._disks.get(re.sub(r"(?<=[a-z])[0-9]+$", "", name.removeprefix("/dev/")))

    def defined_disk(self, source: Source, places: Collection[str]) -> DefinedDisk:
        """Return a disk of a guest with its LUNs. `places` are all present mount points."""
        target = PurePosixPath(source.target or "")
        if target.is_relative_to("/dev"):
            layer, disk = self._named.get(str(target)), self._lun_of_disk(str(target))
        else:
            place = next((place for place in map(str, (target, *target.parents)) if place in places), "")
            layer, disk = self._mounted.get(place), None
        luns = tuple(sorted(self._luns[layer] if layer else [disk] if disk else []))
        is_missing = source.target is None
        return DefinedDisk(source.guest, mark(source.path), luns, source.start, is_missing, source.is_optional)

    def mounts(self, files: BootFiles, unread: dict[str, str], places: Collection[str]) -> Iterator[Mount]:
        """Yield the mounts of fstab on these LUNs. Adds to `unread` if a line is not understood.

        `places` are all present mount points.
        """
        crypttab, below_root = _crypttab(files), {*self._needed(self._mounted.get("/"))}
        # dracut runs `lvchange -K -ay` for these volumes, and `vgchange -ay` for these groups (lvm_scan.sh)
        early = {"", *re.findall(r"\brd\.lvm\.(?:lv|vg)=(\S+)", files.texts.get(COMMAND_LINES[0], ""))}
        for number, line in enumerate(files.texts.get(FSTAB, "").split("\n"), 1):
            fields = [unescaped(each) for each in line.split()]
            if not fields or fields[0].startswith("#"):
                continue
            if not fields[1:]:
                unread.setdefault(FSTAB, f"line {number} is not understood")
                continue
            source, place, kind, listed = (*fields, "", "")[:4]
            options, place, path = listed.split(","), place.rstrip("/"), device_path(source)
            is_automount = not {"x-systemd.automount", "comment=systemd.automount"}.isdisjoint(options)
            # the initramfs mounts the root, which is the empty place, and /usr
            is_early = place in ("", "/usr") or "x-initrd.mount" in options
            is_manual = _is_last(options, "noauto", "auto") and not is_automount
            if is_early or is_manual or not (path.startswith("/dev/") and place.startswith("/")):
                continue
            name = files.links.get(path) or _as_mapped(path)
            layer = self._mounted.get(place) or self._named.get(name) or self._named.get(path)
            disk = self._lun_of_disk(name)
            netdev = "_netdev" in options or kind in _CLUSTERED
            optional = is_automount or _is_last(options, "nofail", "fail")
            if luns := self._luns[layer] if layer else [disk] if disk else []:
                needed = {*self._needed(layer)} - below_root
                volumes = {_volume(part) for part in needed if part.mapped not in crypttab} - early
                yield Mount(
                    place[:_NAME_LIMIT],
                    source[:_NAME_LIMIT],
                    tuple(sorted(luns)),
                    _stable(layer, luns[0]) if layer else "",
                    netdev=netdev,
                    optional=optional,
                    mounted=place in self._mounted,
                    needs_map=path.startswith(_MAPPED) and bool(layer and _OF_MAP.fullmatch(layer.uuid or "")),
                    volumes=tuple(sorted(volumes)),
                    by_dracut=bool(volumes) and all(volume.partition("/")[0] in early for volume in volumes),
                    unlocking=tuple(sorted({_unlocking(part, path, crypttab) for part in needed} - {""})),
                    has_units=any(option.startswith(_UNIT_OPTIONS) for option in options),
                )
            elif not (path in files.links or place in places):
                wwid = next((wwid for wwid in self._unmapped if wwid in path and path.startswith(_MAPPED)), "")
                self.deviceless.append(place[:_NAME_LIMIT])
                self.dispensable += [place[:_NAME_LIMIT]] if optional else []
                self.absent += [] if netdev or optional else [number]
                self.awaited += [(number, wwid)] if wwid or (netdev and not optional) else []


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
    if not (is_manual or "_netdev" in options):
        return "" if _is_last(options, "nofail", "fail") else LOCAL
    # only this name of the device starts its unit
    return "" if source == f"/dev/mapper/{layer.mapped}" else BY_HAND if is_manual else REMOTE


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
    part = re.search(r"[0-9]+$", layer.name) if layer.is_partition else None
    kind = "nvme" if layer.name.startswith("nvme") else "scsi" if layer.name.startswith("sd") else ""
    return kind and f"{_BY_ID}{kind}-{wwid}" + (f"-part{part[0]}" if part else "")
