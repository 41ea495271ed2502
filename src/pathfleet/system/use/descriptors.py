"""Read the file descriptors of a process without a request to any disk or file server. Only root sees all.

The kernel answers readlink and lstat in /proc/PID/fd from memory (fs/proc/fd.c). A plain stat asks the file system.
"""

from __future__ import annotations

import ctypes
import errno
import os
import stat
import struct
from collections.abc import Iterable
from pathlib import Path
from typing import Final

from pathfleet.core.storage.tasks import OpenDisk

#: The errors for a process that has ended, or a descriptor that was closed.
GONE: Final = (FileNotFoundError, ProcessLookupError)
_REMOVED: Final = " (deleted)"
#: From statx(2). The layout picks `stx_mode`, `stx_rdev_major` and `stx_rdev_minor`.
_AT_FDCWD, _AT_STATX_DONT_SYNC, _STATX_TYPE = -100, 0x4000, 1
_STATX: Final = struct.Struct("=28xH98xII120x")
_libc: Final = ctypes.CDLL(None, use_errno=True)


def targets(process: str | Path, descriptors: Iterable[str] | None = None) -> dict[str, str]:
    """Return the targets of these descriptors, or of all, without the closed ones. Raises OSError."""
    directory = os.open(f"{process}/fd", os.O_RDONLY | os.O_DIRECTORY)
    found = {}
    try:
        for descriptor in os.listdir(directory) if descriptors is None else descriptors:  # noqa: PTH208 - no path
            try:
                found[descriptor] = os.readlink(descriptor, dir_fd=directory)
            except PermissionError:
                raise
            except OSError:  # it was closed, or its path is too long
                continue
    finally:
        os.close(directory)
    return found


def open_disk(process: str, descriptor: str, target: str) -> OpenDisk | None:
    """Return the device or file of a descriptor, None if it gives no access or only has the name of a device."""
    link = f"{process}/fd/{descriptor}"
    try:
        access = os.lstat(link).st_mode
    except GONE:
        return None
    if not access & (stat.S_IRUSR | stat.S_IWUSR):  # any user can open any device with O_PATH
        return None
    number = None
    if target.startswith("/dev/") and (node := _cached_node(link)):
        mode, major, minor = node
        if stat.S_ISBLK(mode):
            number = f"{major}:{minor}"
        elif not (stat.S_ISCHR(mode) and _is_generic_node(target, os.makedev(major, minor))):
            return None
    path = os.fsencode(target.removesuffix(_REMOVED)).decode(errors="replace")
    return OpenDisk(path, number, only_reads=not access & stat.S_IWUSR)


def _is_generic_node(target: str, number: int) -> bool:
    """Return whether a character device passes commands to a SCSI disk or a namespace."""
    if not target.startswith(("/dev/sg", "/dev/ng")):
        return False
    try:
        return os.lstat(target).st_rdev == number
    except OSError:
        return target.endswith(_REMOVED)


def _cached_node(link: str) -> tuple[int, ...] | None:
    """Return the mode and the device numbers behind a link. A user can mount FUSE at a /dev of their own."""
    result = ctypes.create_string_buffer(_STATX.size)
    if _libc.statx(_AT_FDCWD, os.fsencode(link), _AT_STATX_DONT_SYNC, _STATX_TYPE, result):
        # FUSE denies root, and mode 0 is no device. A descriptor that has just been closed counts by its path.
        return None if ctypes.get_errno() == errno.ENOENT else (0, 0, 0)
    return _STATX.unpack(result.raw)
