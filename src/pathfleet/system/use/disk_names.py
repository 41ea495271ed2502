"""Translate an open disk to the names that devices on LUNs have. Needs no privilege."""

from __future__ import annotations

import re
from collections.abc import Mapping
from typing import Final

from pathfleet.core.storage.tasks import OpenDisk
from pathfleet.system.maps.sysfs import Sysfs

_LINK: Final = re.compile(r"^S:(.+)", re.MULTILINE)


class DiskNames:
    """The names of disks. udev's records are in `run` beside `sysfs`."""

    def __init__(self, sysfs: Sysfs) -> None:
        self._sysfs = sysfs
        self._udev = Sysfs(sysfs.root.parent / "run/udev/data")
        self._luns: Mapping[str, str] = {}
        #: The LUN of each disk that a namespace had. One that returns gets a new disk, but its users keep the old one.
        self._namespace_of: dict[str, str] = {}

    def follow(self, luns: Mapping[str, str]) -> None:
        """Take the current device of each LUN by WWID."""
        self._luns = luns
        self._namespace_of |= {disk: wwid for wwid, disk in luns.items() if disk.startswith("nvme")}

    def is_traceable(self, disk: OpenDisk) -> bool:
        """Return False for a namespace that was removed before the agent started."""
        if not disk.path.startswith("/dev/nvme"):
            return True
        name = disk.path.removeprefix("/dev/").partition("p")[0]
        return name in self._namespace_of or (self._sysfs.root / "block" / name).exists()

    def of(self, disk: OpenDisk) -> list[str]:
        """Return the numbers or paths by which the LUNs of an open disk are found."""
        if not disk.path.startswith("/dev/"):
            return [disk.number or disk.path]
        existing = disk.number and self._sysfs.device_numbered(disk.number)
        name = existing or disk.path.removeprefix("/dev/")
        names = [disk.number or disk.path]
        if name.startswith("sg"):
            name = "".join(self._sysfs.names(f"class/scsi_generic/{name}/device/block") or ())
        if name.startswith("sd"):  # one path of a map
            names += [f"/dev/{holder}" for holder in self._sysfs.names(f"block/{name}/holders") or ()]
        elif name.startswith("ng"):
            names.append(f"/dev/nvme{name.removeprefix('ng')}")
        elif name.startswith("nvme") and not existing:
            wwid = self._namespace_of.get(name.partition("p")[0], "")
            names.append(f"/dev/{self._luns.get(wwid) or name}")
        elif name.startswith("loop"):
            names.append(self._sysfs.text(f"block/{name}/loop/backing_file") or "")
        elif name.startswith("zd"):
            names += self.links(self._sysfs.text(f"class/block/{name}/dev") or "")
        return names

    def links(self, number: str) -> list[str]:
        """Return udev's links to a device. The agent has a /dev of its own, so it cannot follow them."""
        record = (self._udev.content(f"b{number}") or b"").decode(errors="replace")
        return [f"/dev/{link}" for link in _LINK.findall(record)]
