"""Whether iSCSI sessions lack the daemon that recovers them, on a live or captured host. Needs no privilege.

It looks for the process, because a query would start iscsid through its socket. A failing session does not.
"""

from __future__ import annotations

import os
import re
from typing import Final

from pathfleet.system.maps.sysfs import Sysfs

_PROC: Final = "../proc"
#: The sessions of an initramfs exist before iscsid, which waits for the network.
_BOOT_SECONDS: Final = 180
#: The `creator` of a session that a card's firmware opens and recovers (open-iscsi, `sync_session`).
_BY_FIRMWARE: Final = "-1"
#: The place of `starttime` in /proc/PID/stat, for a program without a blank in its name.
_START_FIELD: Final = 21
_NOT_OF_ROOT: Final = re.compile(rb"^Uid:\s+[1-9]", re.MULTILINE)


class Iscsid:
    """The daemon of a host. It remembers the process, so that asking again costs little."""

    def __init__(self, sysfs: Sysfs) -> None:
        self._sysfs = sysfs
        self._pid = ""

    def is_missing(self) -> bool:
        """Return whether sessions need iscsid, and it is certain that none runs."""
        if not self._is_needed() or not self._sees_all_processes():
            return False
        return not self._is_running() and not self._is_booting()

    def age_seconds(self) -> float | None:
        """Return how long iscsid has run, None if no process is visible."""
        if not self._is_running():
            return None
        fields = (self._sysfs.content(f"{_PROC}/{self._pid}/stat") or b"").split()
        uptime = self._uptime_seconds()
        if uptime is None or len(fields) <= _START_FIELD or not fields[_START_FIELD].isdigit():
            return None
        return uptime - int(fields[_START_FIELD]) / os.sysconf("SC_CLK_TCK")

    def _is_needed(self) -> bool:
        sessions = self._sysfs.names("class/iscsi_session") or ()
        return any(self._sysfs.text(f"class/iscsi_session/{name}/creator") != _BY_FIRMWARE for name in sessions)

    def _sees_all_processes(self) -> bool:
        """A container and the mount option hidepid both hide the kernel's threads."""
        return self._program("2") == "kthreadd"

    def _is_running(self) -> bool:
        if self._pid and self._is_daemon(self._pid):
            return True
        pids = filter(str.isdecimal, self._sysfs.names(_PROC) or ())
        self._pid = next(filter(self._is_daemon, pids), "")
        return bool(self._pid)

    def _is_daemon(self, pid: str) -> bool:
        """Anyone can give a process this name."""
        if self._program(pid) != "iscsid":
            return False
        return not _NOT_OF_ROOT.search(self._sysfs.content(f"{_PROC}/{pid}/status") or b"")

    def _is_booting(self) -> bool:
        uptime = self._uptime_seconds()
        return uptime is not None and uptime < _BOOT_SECONDS

    def _uptime_seconds(self) -> int | None:
        seconds = (self._sysfs.text(f"{_PROC}/uptime") or "").partition(".")[0]
        return int(seconds) if seconds.isdecimal() else None

    def _program(self, pid: str) -> str | None:
        return self._sysfs.text(f"{_PROC}/{pid}/comm")
