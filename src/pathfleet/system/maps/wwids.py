"""Add and remove LUNs in multipath's list, /etc/multipath/wwids, but only remove entries that pathfleet added.

A record of the own entries is written before the entries themselves. After a crash between the two, the record names
an entry that is not in the file, and the next change drops it from the record.
"""

from __future__ import annotations

import contextlib
import fcntl
import os
import time
from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager
from pathlib import Path
from threading import RLock

import msgspec
from msgspec import Struct
from msgspec.structs import replace

from pathfleet.atomic_files import Directory, Disk, DiskTrouble, content_of, read_json, told
from pathfleet.core.config.wwids import LINE
from pathfleet.core.config.wwids import entries as entries  # noqa: PLC0414 - a public name of this module
from pathfleet.system.maps.dropins import ROOT, STATE

FILE = "wwids"
_RECORD = "owned-wwids.json"
_LEAVING = "leaving-maps.json"
#: The header that multipath writes into a new file (multipath-tools, WWIDS_FILE_HEADER).
HEADER = b"""\
# Multipath wwids, Version : 1.0
# NOTE: This file is automatically maintained by multipath and multipathd.
# You should not need to edit this file in normal circumstances.
#
# Valid WWIDs:
"""
_LOCK_SECONDS = 10.0
_LOCK_PAUSE_SECONDS = 0.05
#: A program that waited for the lock of the replaced file writes into it within this time.
_LATE_SECONDS = 0.1
#: multipath's lock does not hold between the threads of one process.
_EDITING = RLock()


class Record(Struct, frozen=True, rename="kebab"):
    """The entries that pathfleet added, whether it `created` the file, and the size of a file without a line end."""

    owned: frozenset[str] = frozenset()
    created: bool = False
    unended_at: int | None = None


class Wwids:
    """The file below `root` (/etc/multipath), with its record below `state`. All methods raise DiskTrouble."""

    def __init__(
        self, root: Path = ROOT, state: Path = STATE, *, disk: Disk | None = None, late_seconds: float = _LATE_SECONDS
    ) -> None:
        self._root = root
        self._state = state / "apply"
        self._disk = disk or Disk()
        self._late_seconds = late_seconds

    def listed(self) -> frozenset[str]:
        """Return all WWIDs in the file."""
        if not os.path.lexists(self._root):
            return frozenset()
        with Directory(self._root, self._disk) as root:
            return entries(root.read(FILE) or b"")

    def owned(self) -> frozenset[str]:
        """Return the WWIDs in the file that pathfleet added."""
        return self._record().owned & self.listed()

    def allow(self, wanted: Collection[str]) -> bool:
        """Check whether the file has all `wanted` entries, and no other one that pathfleet added."""
        listed = self.listed()
        return listed.issuperset(wanted) and (self._record().owned & listed).issubset(wanted)

    def sync(self, wanted: Collection[str]) -> frozenset[str]:
        """Add the missing `wanted` entries, remove all other own ones, and return the own entries.

        `Files.begin` must have created the state directory.
        """
        if not self.allow(wanted):
            with Directory(self._root, self._disk) as root:
                self._create(root)
                self._edit(root, lambda content: self._synced(content, frozenset(wanted)))
        self._write_record(replace(self._record(), owned=self.owned()))
        return self.owned()

    def remove(self, wwid: str) -> None:
        """Remove an entry that pathfleet did not add. `sync` removes the others."""
        if wwid in self.listed() - self._record().owned:
            with Directory(self._root, self._disk) as root:
                self._edit(root, lambda content: without(content, [wwid]))

    def forget(self) -> None:
        """Remove all own entries and the record. Remove the file if pathfleet created it and it has no entries."""
        if not os.path.lexists(self._state):
            return
        if self._record().owned:
            self.sync(())
        record = self._record()
        with Directory(self._state, self._disk, private=True) as state:
            if record.created:
                with Directory(self._root, self._disk) as root:
                    if root.read(FILE) in (b"", HEADER):
                        root.remove(FILE)
            state.remove(_RECORD)

    def disown(self) -> None:
        """Remove the record, so that all entries stay."""
        if os.path.lexists(self._state):
            with Directory(self._state, self._disk, private=True) as state:
                for name in (_RECORD, _LEAVING):
                    state.remove(name)

    def leaving(self) -> frozenset[str]:
        """Return the LUNs that left the file while their maps still wait for removal."""
        remedy = "delete it, then remove the maps of LUNs that left the allowlist with `multipathd del map NAME`"
        return read_json(self._state, _LEAVING, frozenset[str], self._disk, remedy=remedy) or frozenset()

    def leave(self, wwids: Collection[str]) -> None:
        """Save the LUNs whose maps still wait for removal, to continue after a restart."""
        if not os.path.lexists(self._state):
            return
        with Directory(self._state, self._disk, private=True) as state:
            content = msgspec.json.encode(sorted(wwids)) if wwids else None
            if content == state.read(_LEAVING):
                return
            if content is None:
                state.remove(_LEAVING)
            else:
                state.replace(_LEAVING, content, mode=0o600)
        if content is None:
            with contextlib.suppress(OSError):  # it has other files while a configuration is applied
                self._disk.rmdir(self._state)

    def _synced(self, content: bytes, wanted: frozenset[str]) -> bytes:
        """Return the file's new content, after saving the record for it."""
        record, listed = self._record(), entries(content)
        absent = sorted(wanted - listed)
        owned = record.owned & listed
        unended = len(content) if absent and _lacks_line_feed(content) else record.unended_at
        self._write_record(Record(owned | set(absent), record.created, unended))
        text = without(added(content or (HEADER if record.created else b""), absent), owned - wanted)
        # restore the original file without the line end that `added` inserted
        return text[:-1] if unended is not None and len(text) == unended + 1 and not owned & wanted else text

    def _create(self, root: Directory) -> None:
        """Create an empty file if there is none, because multipath's lock needs one."""
        if root.read(FILE) is not None:
            return
        self._write_record(replace(self._record(), created=True))
        with told(self._root / FILE, "made"), contextlib.suppress(FileExistsError):
            os.close(self._disk.create(root.descriptor, FILE, 0o600))
            self._disk.sync(root.descriptor)

    def _edit(self, root: Directory, change: Callable[[bytes], bytes]) -> None:
        """Replace the file under multipath's lock, and keep entries that others add meanwhile."""
        with _EDITING, told(self._root / FILE, "changed"), _locked(root) as file:
            content = content_of(file)
            fresh = change(content)
            if fresh != content:
                root.replace(FILE, fresh, like=os.fstat(file))
            fcntl.lockf(file, fcntl.LOCK_UN)
            if fresh == content:
                return
            time.sleep(self._late_seconds)
            late = entries(content_of(file)) - entries(content)
        if late:
            self._edit(root, lambda content: added(content, sorted(late - entries(content))))

    def _record(self) -> Record:
        remedy = f"delete it, then remove the WWIDs that pathfleet added from {self._root / FILE}"
        return read_json(self._state, _RECORD, Record, self._disk, remedy=remedy) or Record()

    def _write_record(self, record: Record) -> None:
        if record == self._record():
            return
        with Directory(self._state, self._disk, private=True) as state:
            state.replace(_RECORD, msgspec.json.format(msgspec.json.encode(record, order="sorted")), mode=0o600)


def added(content: bytes, wwids: Collection[str]) -> bytes:
    """Return the content with entries appended where multipathd finds them."""
    if wwids and _lacks_line_feed(content):
        content += b"\n"
    return content + b"".join(b"/%s/\n" % wwid.encode(errors="surrogateescape") for wwid in wwids)


def _lacks_line_feed(content: bytes) -> bool:
    """Check whether an appended entry would continue the last line, or be skipped because of an empty one."""
    return not any(found.start() == len(content) for found in LINE.finditer(content + b"/x/"))


def without(content: bytes, wwids: Collection[str]) -> bytes:
    """Return the content without some entries. All other bytes stay."""
    gone = {wwid.encode(errors="surrogateescape") for wwid in wwids}
    return LINE.sub(lambda found: b"" if found[1] in gone else found[0], content)


@contextmanager
def _locked(root: Directory) -> Iterator[int]:
    """Hold the lock that multipath-tools use, fcntl(2) on the whole file, and yield the open file.

    The kernel drops the lock when this process closes any descriptor of the file, so nothing else may open it.
    """
    end = time.monotonic() + _LOCK_SECONDS
    while True:
        file = root.open(FILE, os.O_RDWR)
        try:
            if _lock(file) and _is(root, file):
                yield file
                return
        finally:
            os.close(file)
        if time.monotonic() > end:
            raise DiskTrouble(
                f"another program has locked {root.path / FILE} for more than {_LOCK_SECONDS:g} s;"
                " find it with `lslocks`, then try again"
            )
        time.sleep(_LOCK_PAUSE_SECONDS)


def _lock(file: int) -> bool:
    try:
        fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
    except (BlockingIOError, PermissionError):  # fcntl(2) allows either error
        return False
    return True


def _is(root: Directory, file: int) -> bool:
    """Check whether an open file still has its name."""
    now, opened = os.stat(FILE, dir_fd=root.descriptor, follow_symlinks=False), os.fstat(file)
    return (now.st_dev, now.st_ino) == (opened.st_dev, opened.st_ino)
