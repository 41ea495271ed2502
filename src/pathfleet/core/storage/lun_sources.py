"""What storage.cfg tells about the place of a storage."""

from __future__ import annotations

from pathfleet.core.report.users import GROUP, MOUNT, POOL
from pathfleet.core.storage.storagecfg import Storage


def shared_group(storage: Storage) -> str | None:
    """Return the volume group of a shared storage. Some plug-ins use `vgname` for a group on the array instead."""
    return storage.vgname if storage.shared and "lvm" in storage.kind else None


def shared_directory(storage: Storage) -> str | None:
    """Return the mount point of a shared directory storage if it names one, else its path."""
    return _directory(storage) if storage.shared and storage.kind == "dir" else None


def _directory(storage: Storage) -> str | None:
    paths = (storage.properties.get(key, "") for key in ("is_mountpoint", "path"))
    return next(("/" + path.strip("/") for path in paths if path.startswith("/")), None)


def mount_points(directory: str) -> list[str]:
    """Return a directory and its parents except `/`, the nearest first."""
    names = directory.rstrip("/").split("/")
    return ["/".join(names[:depth]) for depth in range(len(names), 1, -1)]


def own_users(storage: Storage) -> list[tuple[str, str]]:
    """Return kind and name of the users that can stand for a storage in the report of a node, the best first."""
    if storage.vgname and "lvm" in storage.kind:
        return [(GROUP, storage.vgname)]
    if storage.kind == "zfspool":
        return [(POOL, storage.properties.get("pool", "").partition("/")[0])]
    if storage.kind not in ("dir", "btrfs"):
        return []
    places = mount_points(_directory(storage) or "")
    needs_own_mount = storage.properties.get("is_mountpoint", "no").lower() not in ("0", "no", "off", "false")
    # a shared directory can be a network mount below a node's own file system
    return [(MOUNT, place) for place in (places[:1] if storage.shared or needs_own_mount else places)]
