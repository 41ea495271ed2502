"""How releases of multipath-tools differ in their replies and in what they do."""

from __future__ import annotations

import re
from collections.abc import Mapping

from pathfleet.lab.fabric.topology import Version

#: The dates in the banners of real daemons, and the release date of 0.14.3.
_BANNER_DATES: Mapping[Version, str] = {
    "0.8.5": "11/09, 2020",
    "0.9.4": "12/19, 2022",
    "0.11.1": "01/24, 2025",
    "0.14.3": "02/09, 2026",
}


class Dialect:
    """One release as Debian ships it."""

    def __init__(self, version: Version) -> None:
        self.version = version
        self.banner = f"multipath-tools v{version} ({_BANNER_DATES[version]})\n"
        self.has_lun_hex = self.knows("0.8.9")
        self.names_manual_failback = self.knows("0.9.9")
        self.shows_pending_reconfigure = self.knows("0.10.0")
        #: It still lists an open map that the configuration no longer allows, without its paths.
        self.lists_unmanaged_maps = self.knows("0.9.4")
        #: It reloads a map whose path groups are out of order, instead of switching to the best one.
        self.sorts_groups = self.knows("0.9.6")
        #: `polling_interval 0` divides by zero, and a value that is not a number keeps the checker spinning.
        self.fails_on_polling_interval = self.knows("0.10.0")
        #: It also shows a disk as `offline` whose connection is lost.
        self.shows_lost_as_offline = self.knows("0.11.0")
        #: Without root, even an unknown command must start with `show` or `list`, as upstream and on RHEL.
        self.denies_before_parsing = not self.knows("0.8.8")
        #: Of two bindings of a LUN, the lower name counts instead of the first line.
        self.sorts_bindings = self.knows("0.9.7")
        self._fail = b"fail\n" if self.knows("0.9.8") else b""

    def knows(self, since: str) -> bool:
        """Whether this release is `since` or newer."""
        return numbers(self.version) >= numbers(since)

    def unknown_command(self, line: str) -> bytes:
        """Return the reply to an unknown command: the help text. Debian 11's fix of CVE-2022-41974 lost the reason."""
        reason = f"{line}: not found\n" if self.knows("0.8.8") else ""
        return self._fail + f"{reason}{self.banner}CLI commands reference:\n".encode(errors="replace")

    def failure(self, reason: str) -> bytes:
        """Return the reply to a command that failed; older releases omit the reason."""
        return self._fail + reason.encode() if self._fail else b"fail\n"

    def denied(self) -> bytes:
        """Return the reply to a change that a user other than root requests."""
        return self._fail + b"permission deny: need to be root" + (b"\n" if self.knows("0.8.8") else b"")

    def timed_out(self) -> bytes:
        """Return the reply when the maps were locked for too long."""
        return self._fail + b"timeout\n"


def numbers(version: str) -> list[int]:
    """Return the numbers that a version starts with, for comparisons. A peer can report any text."""
    found = re.match(r"[0-9]{1,9}(\.[0-9]{1,9})*", version)
    return [int(part) for part in found[0].split(".")] if found else []
