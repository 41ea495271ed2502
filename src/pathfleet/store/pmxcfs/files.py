"""Files and locks below the mount of pmxcfs, with the conventions of Proxmox VE. Blocking, for one thread.

A file changes by `rename` while its lock is held. A lock is a directory, because only `mkdir` is atomic in the whole
cluster (`flock` is not), and it does not record its holder. pmxcfs removes a lock that is unchanged for two minutes,
if a waiting process has set its times to zero.
"""

from __future__ import annotations

import errno
import hashlib
import os
import re
import secrets
import stat
import time
from collections.abc import Collection, Iterator, Mapping
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import Final

from pathfleet.errors import LockBusy, StoreError, StoreUnavailable, ValueTooBig
from pathfleet.store.common.contract import conflict
from pathfleet.store.pmxcfs.libqb import Connection

_TEMPORARY: Final = re.compile(r"\.tmp\.\d+$")
#: After this multiple of the lease, pmxcfs may have given the lock to another process.
_CERTAIN: Final = 1.5
_GET_CONFIG: Final = 6
_READ_SECONDS: Final = 5.0
#: Generated files and links, which are not in the database of pmxcfs.
_ONLY_IN_MOUNT: Final = (".", "local/")

_TROUBLES: Final[Mapping[int, str]] = {
    errno.ENOTCONN: "pmxcfs stopped without unmounting; run `systemctl restart pve-cluster`",
    errno.ENOSPC: "nothing was changed; remove some files (the limit is 128 MiB in total)",
    errno.EROFS: "see `findmnt` and `journalctl -u pve-cluster`",
}


class ClusterFiles:
    """The files below `mount`. A holder works for up to `lease_seconds`; the lock lasts twice that time.

    Methods raise StoreError, and PermissionError, which can also mean that the cluster has no quorum.
    """

    def __init__(self, mount: Path, *, lease_seconds: float, service: str | None = None) -> None:
        self._connection = Connection(service) if service else None
        self._mount = mount
        self._lease_seconds = lease_seconds
        self._locks = mount / "priv" / "lock"
        #: The locks that this store holds, with their token and time.
        self._held: dict[Path, tuple[str, float]] = {}

    def close(self) -> None:
        """Close the connection."""
        if self._connection:
            self._connection.close()

    def content(self, name: str) -> bytes:
        """Return a file over the IPC `service`, as Proxmox VE reads it. Raises OSError.

        If a file is open while it is replaced, FUSE first renames it, and for a moment no node has that file.
        """
        if self._connection and not name.startswith(_ONLY_IN_MOUNT):
            with suppress(PermissionError):  # the mount has the last word, and its error has the path
                return self._connection.call(_GET_CONFIG, os.fsencode(name) + b"\0", time.monotonic() + _READ_SECONDS)
        return (self._mount / name).read_bytes()

    def check(self) -> None:
        """Raise StoreUnavailable unless pmxcfs is mounted."""
        try:
            is_mounted = stat.S_ISLNK(_mode(self._mount / "local"))
        except OSError as error:  # pmxcfs crashed and left its mount
            raise _explained(error, self._mount) from error
        if not is_mounted:
            raise StoreUnavailable(f"store pmxcfs: not mounted at {self._mount}; run `systemctl start pve-cluster`")

    def read(self, name: str) -> bytes | None:
        """Return a file's content, or None if it does not exist."""
        with self._explained(name):
            try:
                return self.content(name)
            except FileNotFoundError:
                self.check()
                return None

    def exists(self, name: str) -> bool:
        """Return whether a file exists, which needs no right to read it."""
        with self._explained(name):
            return bool(_mode(self._mount / name))

    def names(self) -> list[str]:
        """Return the files at the top and in `priv/`, which only root can list."""
        with self._explained("*"):
            self.check()
            paths = [*self._mount.iterdir()]
            if self.exists("priv"):
                paths += (self._mount / "priv").iterdir()
            return [str(path.relative_to(self._mount)) for path in paths if stat.S_ISREG(_mode(path))]

    def swap(self, name: str, content: bytes | None, revision: str | None) -> str | None:
        """Write or remove a file that still has `revision`, while its lock is held. Raises Conflict, LockBusy."""
        with self._explained(name), self._locked(name):
            before = self.read(name)
            if revision != digest(before):
                raise conflict(name, exists=before is not None, revision=revision)
            if content is not None:
                self._write(self._mount / name, content)
            elif before is not None:
                (self._mount / name).unlink()
            return digest(content)

    def lock(self, name: str, token: str) -> None:
        """Take a lock for `token`, or ask pmxcfs to remove an unused one and raise LockBusy."""
        with self._explained(name):
            self.check()
            directory = self._lock_directory(name)
            if self._holds(directory):
                raise LockBusy(f"lock {name!r}: held by this process")
            self._locks.mkdir(exist_ok=True)
            now = _now()
            try:
                directory.mkdir()
            except FileExistsError:
                with suppress(OSError):  # pmxcfs returns an error, but notes the request
                    os.utime(directory, (0, 0))
                raise LockBusy(f"lock {name!r}: held by another process or node") from None
            self._held[directory] = token, now

    def unlock(self, name: str, token: str) -> None:
        """Release a lock that `token` still holds."""
        directory = self._lock_directory(name)
        if not self._holds(directory) or self._held[directory][0] != token:
            return
        del self._held[directory]
        with self._explained(name), suppress(FileNotFoundError):
            directory.rmdir()

    def _holds(self, directory: Path) -> bool:
        """Return whether this store holds a lock. Forget one that pmxcfs may have given to another process."""
        if directory in self._held and _now() - self._held[directory][1] >= self._lease_seconds * _CERTAIN:
            del self._held[directory]
        return directory in self._held

    def digests(self, names: Collection[str], prefixes: tuple[str, ...]) -> dict[str, str | None]:
        """Return the digests of the named files and of all with these prefixes; '' for files without permission."""
        with self._explained("*"):
            self.check()
            listed = {path.name for path in self._mount.iterdir()}
            found = {name for name in listed if name.startswith(prefixes)}
            wanted = {name for name in (*names, *found) if not _TEMPORARY.search(name)}
            may_exist = {name for name in wanted if name.partition("/")[0] in listed}
            return dict.fromkeys(wanted) | {name: self._digest(name) for name in may_exist}

    def _digest(self, name: str) -> str | None:
        try:
            return digest(self.content(name))
        except FileNotFoundError:
            return None
        except (PermissionError, IsADirectoryError):
            return ""

    @contextmanager
    def _locked(self, name: str) -> Iterator[None]:
        """Hold the lock of a file, unless this store already holds it."""
        if self._holds(self._lock_directory(name)):
            yield
            return
        token = secrets.token_hex(8)
        self.lock(name, token)
        try:
            yield
        finally:
            with suppress(OSError, StoreError):  # the lock expires anyway, and the file is written
                self.unlock(name, token)

    def _write(self, path: Path, content: bytes) -> None:
        path.parent.mkdir(exist_ok=True)
        temporary = path.with_name(f"{path.name}.tmp.{os.getpid()}")
        temporary.unlink(missing_ok=True)  # left by an earlier process with the same pid
        try:
            with temporary.open("xb") as file:
                file.write(content)
            temporary.replace(path)
        except BaseException:
            with suppress(OSError):
                temporary.unlink()
            raise

    def _lock_directory(self, name: str) -> Path:
        """Return the directory that Proxmox VE uses for the same lock."""
        is_plain = name.startswith(("storage-", "domain-san-"))
        return self._locks / (name if is_plain else f"file-{re.sub('[./]', '_', name)}")

    @contextmanager
    def _explained(self, name: str) -> Iterator[None]:
        """Replace an OSError, except PermissionError, by a StoreError with a remedy."""
        try:
            yield
        except (PermissionError, StoreError):
            raise
        except OSError as error:
            self.check()
            if error.errno == errno.EFBIG:
                raise ValueTooBig(f"store pmxcfs: {name} is too large, nothing was changed") from error
            raise _explained(error, self._mount / name) from error


def _mode(path: Path) -> int:
    """Return the mode of a file, 0 if it is missing. From Python 3.14, `Path.exists` also hides all other errors."""
    try:
        return path.lstat().st_mode
    except (FileNotFoundError, NotADirectoryError):
        return 0


def _explained(error: OSError, path: Path) -> StoreUnavailable:
    """Return the error with a remedy. `path` is for errors that name no file."""
    remedy = _TROUBLES.get(error.errno or 0, "see `journalctl -u pve-cluster`")
    return StoreUnavailable(f"store pmxcfs: {error.filename or path}: {error.strerror}; {remedy}")


def digest(content: bytes | None) -> str | None:
    """Return the digest that Proxmox VE uses for a file's content."""
    return None if content is None else hashlib.sha1(content, usedforsecurity=False).hexdigest()


def _now() -> float:
    """Return the seconds since boot, including suspend, because the lock ages meanwhile."""
    return time.clock_gettime(time.CLOCK_BOOTTIME)
