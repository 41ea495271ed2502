"""File access with the permissions of the user who owns the store's directory, for processes of root.

That user can replace any name in the directory at any time, for example by a link. A check by root would therefore be
out of date when root opens the file. With the user's permissions, a link leads only where that user has access.
"""

from __future__ import annotations

import os
import stat
from pathlib import Path
from typing import Final, NamedTuple

_STICKY: Final = stat.S_ISVTX


class Owner(NamedTuple):
    """The user and group of a directory."""

    user: int
    group: int


def owner_of_path(file: Path) -> Owner:
    """Return the owner of the first directory on a path that does not belong to root, or root.

    Raises PermissionError for a directory of root in which other users can replace files.
    """
    for directory in reversed(file.parents):
        try:
            found = directory.lstat()
        except FileNotFoundError:
            break
        if found.st_uid != 0:
            return Owner(found.st_uid, found.st_gid)
        if stat.S_ISLNK(found.st_mode):  # a link of root is safe to follow
            target = Path(os.path.normpath(directory.parent / directory.readlink()))
            return owner_of_path(target / file.relative_to(directory))
        shared = found.st_mode & stat.S_IWOTH or (found.st_mode & stat.S_IWGRP and found.st_gid != 0)
        if shared and not found.st_mode & _STICKY:
            raise PermissionError(f"{directory} belongs to root, but other users can write it")
    return Owner(0, 0)


def adopt(owner: Owner) -> None:
    """Restrict this thread's file access to the permissions of a user. Raises PermissionError.

    Linux has these permissions per thread; without user id 0, root's file capabilities are inactive (credentials(7)).
    """
    import ctypes  # noqa: PLC0415 - only root needs it

    libc = ctypes.CDLL(None)
    for change, wanted in ((libc.setfsgid, owner.group), (libc.setfsuid, owner.user)):
        change.restype = ctypes.c_uint
        change(wanted)
        if change(-1) != wanted:  # these calls return the previous value instead of an error
            raise PermissionError(f"cannot use the permissions of user {owner.user}: no CAP_SETUID or CAP_SETGID")
