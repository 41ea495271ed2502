"""Find the LUNs that are open without a known user, as by DRBD or a mount in another namespace."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Final

from pathfleet.core.report.users import PROGRAM, User
from pathfleet.core.storage.tasks import OpenDevices
from pathfleet.system.maps.sysfs import Sysfs

#: The name of the program that stands for such users.
UNIDENTIFIED: Final = "(unidentified)"
_LASTING_SECONDS: Final = 10.0


class Unidentified:
    """Follows the open counts of devices.

    A probe that hangs while it closes a queueing map has no descriptor. So a LUN must stay open while it has a path.
    """

    def __init__(self, sysfs: Sysfs) -> None:
        self._sysfs = sysfs
        #: The devices on LUNs that have no user but a volume group, with those LUNs.
        self.idle: Mapping[str, set[str]] = {}
        self._open_since: dict[str, float] = {}
        self._lasting: set[str] = set()
        #: The other LUNs that are open since the first look.
        self._undecided: set[str] = set()
        self._has_looked = False

    @property
    def wants_counts(self) -> bool:
        """Whether a scan must have the open counts of device-mapper."""
        return any(name.startswith("dm-") for name in self.idle)

    def is_unsure(self, scan: OpenDevices) -> bool:
        """Return whether a LUN without a user may be open all the same."""
        return self._lacks_counts(scan) or bool(self._undecided)

    def users(self, scan: OpenDevices, unusable: Collection[str], now: float) -> tuple[User, ...]:
        """Add a scan, and return one user for all LUNs that stay open."""
        if not scan.is_complete:
            return ()
        if not self._lacks_counts(scan):
            self._see(self._open_luns(scan) if self.idle else set(), unusable, now)
        return (User(PROGRAM, UNIDENTIFIED, frozenset(self._lasting)),) if self._lasting else ()

    def _lacks_counts(self, scan: OpenDevices) -> bool:
        return scan.counts is None and self.wants_counts

    def _open_luns(self, scan: OpenDevices) -> set[str]:
        probed = {disk.path for opener in scan.openers if opener.is_probe for disk in opener.disks}
        mounted = {*(self._sysfs.names("fs/ext4") or ()), *(self._sysfs.names("fs/xfs") or ())}
        counts, opened = scan.counts or {}, set[str]()
        for name, luns in self.idle.items():
            if name in mounted or not name.startswith(("dm-", "nvme")):
                opened |= luns
            elif name in counts and counts[name] > len(self._sysfs.names(f"block/{name}/holders") or ()):
                opened |= luns & self._lasting if f"/dev/{name}" in probed else luns
        return opened

    def _see(self, opened: set[str], unusable: Collection[str], now: float) -> None:
        self._open_since = {wwid: self._open_since.get(wwid, now) for wwid in opened.difference(unusable)}
        self._lasting &= opened
        self._lasting |= {wwid for wwid, since in self._open_since.items() if now - since >= _LASTING_SECONDS}
        self._undecided = (self._undecided & opened if self._has_looked else opened) - self._lasting
        self._has_looked = True
