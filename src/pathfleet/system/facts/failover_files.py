"""The input about faults that wait for a failover, and its reader for a live host. Needs no privilege."""

from __future__ import annotations

import os
import re
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from fnmatch import fnmatchcase
from pathlib import Path
from typing import Final

from msgspec import Struct

from pathfleet.core.facts.failover import ARP_SETTINGS
from pathfleet.system.process import addresses
from pathfleet.system.process.addresses import Interface

_SBD_FILES: Final = ("etc/sysconfig/sbd", "etc/default/sbd")
#: Patterns below the root. The audit's script names the same files, and prints only the keys that count.
FILES: Final = (
    *("proc/sys/kernel/osrelease", "run/sbd.pid", "run/network/ifstate", *_SBD_FILES),
    *("etc/sanlock/sanlock.conf", "etc/vdsm/vdsm.conf", "etc/vdsm/vdsm.conf.d/*.conf"),
    *("etc/systemd/system/networking.service.d/*.conf", "etc/network/interfaces", "etc/network/interfaces.d/*"),
)
#: Those of each interface below /proc/sys/net/ipv4/conf.
SYSCTLS: Final = (*ARP_SETTINGS, "arp_filter")
#: The text of a file that exists and cannot be read.
UNREADABLE: Final = "?"
_FILE_LIMIT: Final = 256 * 1024


class FailoverFiles(Struct, frozen=True):
    """`interfaces` by IP address, and `texts` by absolute path. They can hold secrets, so only named keys are used."""

    interfaces: Mapping[str, Interface] = {}
    texts: Mapping[str, str] = {}

    def __repr__(self) -> str:
        return f"FailoverFiles({len(self.texts)} files)"


def read(root: Path, interfaces: Mapping[str, Interface] | None = None) -> FailoverFiles:
    """Return the input of the host whose file system is at `root`. Asks the kernel for `interfaces` unless given."""
    interfaces = _own_interfaces(root) if interfaces is None else interfaces
    names = {"all", *(each.name for each in interfaces.values())}
    paths = [root / f"proc/sys/net/ipv4/conf/{name}/{sysctl}" for name in names for sysctl in SYSCTLS]
    paths += [path for pattern in FILES for path in _matching(root, pattern)]
    return FailoverFiles(interfaces, _texts(root, paths))


def values_in(texts: Mapping[str, str], files: str, key: str) -> Iterator[str]:
    """Yield the values of a key in the files that match a pattern, in the order in which they are read."""
    for path in sorted(path for path in texts if fnmatchcase(path, files)):
        for line in re.finditer(rf"(?m)^[ \t]*{key}(?:[ \t]*=|[ \t])(.*)$", texts[path]):
            yield line[1].partition(" #")[0].strip().strip("\"'")


def sbd_devices(texts: Mapping[str, str]) -> list[str]:
    """Return the paths of the disks in the configuration of SBD."""
    setting = ["", *values_in(texts, "/etc/*/sbd", "SBD_DEVICE")][-1]
    return [name.strip() for name in setting.split(";") if name.strip()]


def used_by_sbd(root: Path) -> list[str]:
    """Return the paths of the disks of SBD, if it runs."""
    if not os.access(root / "run/sbd.pid", os.F_OK):
        return []
    return sbd_devices(_texts(root, (root / name for name in _SBD_FILES)))


def _texts(root: Path, paths: Iterable[Path]) -> dict[str, str]:
    texts = {}
    for path in paths:
        with suppress(OSError):
            if path.is_file():
                name = f"/{path.relative_to(root)}"
                texts[name] = UNREADABLE
                with path.open("rb") as file:
                    texts[name] = file.read(_FILE_LIMIT).decode(errors="replace")
    return texts


def _own_interfaces(root: Path) -> dict[str, Interface]:
    with suppress(OSError):
        if (root / "sys/class/net").samefile("/sys/class/net"):
            return addresses.interfaces()
    return {}


def _matching(root: Path, pattern: str) -> list[Path]:
    try:
        return [*root.glob(pattern)]
    except OSError:
        return []
