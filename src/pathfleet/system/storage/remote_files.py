"""Tell which files are on a LUN or on a server, without touching them. Even `stat` can wait there forever."""

from __future__ import annotations

import os
import posixpath
import re
from pathlib import Path
from typing import Final

from pathfleet.system.maps.sysfs import Sysfs
from pathfleet.system.storage.stack import MountEntry, host_mounts

#: In the path of a device in sysfs: iSCSI, Fibre Channel, NVMe with several paths, and the clients of block servers.
_REMOTE: Final = re.compile(r"/(session[0-9]|rport-|nvme-fabrics/|nvme-subsystem/|(rbd|nbd|drbd)[0-9])")
#: The kernel follows no more links in one path.
_MOST_LINKS: Final = 40


class RemoteFiles:
    """The mounts of the host whose file system is at `root`. That of the system itself never counts as remote."""

    def __init__(self, root: Path) -> None:
        self._root = str(root).rstrip("/")
        self._sysfs = Sysfs(root / "sys")
        self._mounts = {mount.place: mount for mount in host_mounts(root / "proc") or ()}

    def has(self, path: str) -> bool:
        """Return whether the way to an absolute path leads through such a mount, also by links."""
        return self.followed(path)[1]

    def followed(self, path: str) -> tuple[str, bool]:
        """Return an absolute path without its links up to the first such mount, and whether there is one."""
        here, ahead, links = "/", path.split("/"), 0
        while ahead and links < _MOST_LINKS:
            step = posixpath.normpath(posixpath.join(here, ahead.pop(0)))
            if step in self._mounts and self._is_remote(self._mounts[step]):
                return posixpath.normpath("/".join((step, *ahead))), True
            try:
                target = os.readlink(self._root + step)  # noqa: PTH115 - it may lead out of the root
            except (OSError, ValueError):
                here = step
            else:
                here, ahead, links = "/" if target.startswith("/") else here, target.split("/") + ahead, links + 1
        return here, False

    def _is_remote(self, mount: MountEntry) -> bool:
        system = self._mounts.get("/", mount)
        if mount.place in ("/", "/usr", "/etc", "/var", "/proc") or mount.source in ("tmpfs", system.source):
            return False
        if not mount.number.startswith("0:"):
            return self._is_on_lun(f"dev/block/{mount.number}")
        # without a device, only a dataset in the system's own ZFS pool is known to be local
        pool = mount.source.partition("/")[0]
        return not pool or pool != system.source.partition("/")[0]

    def _is_on_lun(self, device: str) -> bool:
        place = self._sysfs.real_path(device)
        if place is None or _REMOTE.search(place) or "mpath-" in (self._sysfs.text(f"{device}/dm/uuid") or ""):
            return True
        return any(self._is_on_lun(f"class/block/{name}") for name in self._sysfs.names(f"{device}/slaves") or ())
