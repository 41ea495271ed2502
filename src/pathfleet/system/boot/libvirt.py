"""Read the disks of the guests that libvirt has defined. Needs root, and touches neither libvirtd nor a LUN.

The definitions can hold passwords, so only the names of guests and the paths of their disks leave this module.
"""

from __future__ import annotations

import os
import re
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from functools import cache
from pathlib import Path
from typing import TYPE_CHECKING, Final

from msgspec import Struct

from pathfleet.core.facts.boot.facts import AUTOSTARTED, NOT_STARTED, RESUMED
from pathfleet.core.report import users
from pathfleet.system.maps.sysfs import cleaned
from pathfleet.system.storage.remote_files import RemoteFiles

if TYPE_CHECKING:
    from xml.etree.ElementTree import Element

_CONFIGURATION: Final = "/etc/libvirt"
_GUESTS, _POOLS = f"{_CONFIGURATION}/qemu", f"{_CONFIGURATION}/storage"
_AUTOSTART: Final = f"{_GUESTS}/autostart"
#: libvirt creates it once in each boot, right before it starts guests (`virDriverShouldAutostart`).
_HAS_BEGUN: Final = "/run/libvirt/qemu/autostarted"
#: The script libvirt-guests has the default of ON_BOOT, which differs by distribution. Its settings follow.
_RESUME_FILES: Final = (
    *("/usr/libexec/libvirt-guests.sh", "/usr/lib/libvirt/libvirt-guests.sh", "/usr/lib64/libvirt/libvirt-guests.sh"),
    *("/etc/sysconfig/libvirt-guests", "/etc/default/libvirt-guests"),
)
_ON_BOOT: Final = re.compile(r"""^[ \t]*ON_BOOT=["']?(\w*)""", re.MULTILINE)
_AUTO_SHUTDOWN: Final = re.compile(r"""^[ \t]*auto_shutdown_(\w+)[ \t]*=[ \t]*["']?(\w+)""", re.MULTILINE)
#: QEMU reaches the volumes of these pools without a device of the host.
_NETWORK_POOLS: Final = ("rbd", "gluster", "iscsi-direct")
_NAME_LIMIT: Final = 100


class Source(Struct, frozen=True):
    """A disk of a guest, with the `path` in its definition. `target` is where that leads, None if it is missing."""

    guest: str
    path: str
    target: str | None = None
    start: str = NOT_STARTED
    is_optional: bool = False

    @property
    def is_unread(self) -> bool:
        """Whether it stands for all disks of a definition that cannot be read."""
        return self.path.startswith(f"{_GUESTS}/") and self.path.endswith(".xml")


def sources(root: Path, text: Callable[[str], str], units: Mapping[str, str]) -> tuple[Source, ...] | None:
    """Return the disks of all guests, None if the guests cannot be listed. `text` reads a file, or raises OSError."""
    if not _is_installed(root):
        return ()
    host = _Host(root, text)
    try:
        names, autostarted = host.definitions(_GUESTS), host.definitions(_AUTOSTART)
    except OSError:
        return None
    has_begun = host.target(_HAS_BEGUN) is not None
    resumes_by_script = units.get("libvirt-guests.service") == "enabled" and host.on_boot() == "start"
    resumes = has_begun and (resumes_by_script or host.daemon_resumes())
    found: list[Source] = []
    for name in names:
        start = AUTOSTARTED if has_begun and name in autostarted else RESUMED if resumes else NOT_STARTED
        found += host.disks(name, start)
    return tuple(found)


def watched(root: Path) -> list[str]:
    """Return the paths that change with `sources`. libvirt replaces a definition, which changes its directory."""
    if not _is_installed(root):
        return []
    remote = RemoteFiles(root)
    paths = (path for path in (_GUESTS, _AUTOSTART, _POOLS, _HAS_BEGUN) if not remote.has(path))
    return [str(root / path[1:]) for path in paths]


def _is_installed(root: Path) -> bool:
    try:
        (root / _CONFIGURATION[1:]).readlink()  # unlike `stat`, it does not wait for a server that is mounted there
    except OSError as error:
        return not isinstance(error, FileNotFoundError)
    return True


class _Host:
    """One reading of libvirt's files."""

    def __init__(self, root: Path, text: Callable[[str], str]) -> None:
        self._root = str(root).rstrip("/")
        self._remote = RemoteFiles(root)
        self._text = text
        self._pool = cache(lambda name: self._xml(f"{_POOLS}/{name}.xml"))

    def _local(self, path: str) -> str:
        if self._remote.has(path):
            raise OSError(0, "it is on a LUN or on a server")
        return path

    def definitions(self, directory: str) -> list[str]:
        """Return the names of the guests in a directory. Raises OSError."""
        try:
            names = os.listdir(self._root + self._local(directory))  # noqa: PTH208 - the path is a text
        except FileNotFoundError:
            return []
        return sorted(name.removesuffix(".xml") for name in names if name.endswith(".xml"))

    def on_boot(self) -> str:
        """Return what libvirt-guests does with the guests that ran at the shutdown."""
        values = ["start"]
        for path in _RESUME_FILES:
            with suppress(OSError):
                values += _ON_BOOT.findall(self._text(self._local(path)))
        return values[-1]

    def daemon_resumes(self) -> bool:
        """Return whether libvirt itself stops guests at a shutdown and starts them again, as it can since 11.2.

        It marks them with links in `autostart`, but deletes each one after the attempt, even if that fails.
        """
        try:
            settings = dict(_AUTO_SHUTDOWN.findall(self._text(self._local(f"{_CONFIGURATION}/qemu.conf"))))
        except OSError:
            return False
        stops_guests = any(
            settings.get(action, "none") != "none" for action in ("try_save", "try_shutdown", "poweroff")
        )
        return stops_guests and settings.get("restore") != "0"

    def _xml(self, path: str) -> Element | None:
        from xml.etree import ElementTree as ET  # noqa: PLC0415 - only hosts with libvirt need it

        try:
            text = self._text(self._local(path))
            # libvirt writes no document type, and without one there are no entities to expand
            return None if "<!DOCTYPE" in text or "\0" in text else ET.fromstring(text)  # noqa: S314
        except (OSError, ValueError, ET.ParseError):
            return None

    def disks(self, name: str, start: str) -> Iterator[Source]:
        """Yield the disks of a guest. A definition that cannot be read counts as a missing disk."""
        guest = users.guest("VM", None, cleaned(os.fsencode(name)))[:_NAME_LIMIT]
        domain = self._xml(file := f"{_GUESTS}/{name}.xml")
        if domain is None:
            yield Source(guest, file, start=start)
            return
        for device in (*domain.iterfind("devices/disk"), *domain.iterfind("devices/filesystem")):
            is_removable = device.get("device") in ("cdrom", "floppy")
            for source in device.iter("source"):  # with those of backing images
                if path := self._path(source):
                    is_optional = is_removable or source.get("startupPolicy") == "optional"
                    yield Source(guest, path, self.target(path), start, is_optional)

    def _path(self, source: Element) -> str:
        """Return the path of a source, empty if it needs none. A volume of unknown path has `POOL/VOLUME`."""
        if (name := source.get("pool")) is None:
            path = source.get("dev") or source.get("file") or source.get("dir") or ""
            return path if path.startswith("/") else ""
        pool = self._pool(name)
        if pool is not None and pool.get("type") in _NETWORK_POOLS:
            return ""
        directory = None if pool is None else pool.findtext("target/path")
        return f"{directory or name}/{source.get('volume', '')}"

    def target(self, path: str) -> str | None:
        """Return a path without its links, None if it is missing. A file on a LUN or a server counts as present."""
        if not path.startswith("/"):
            return None
        target, is_remote = self._remote.followed(path)
        if target.startswith("/dev/"):
            with suppress(OSError):
                return "/dev/" + Path(self._root + target).readlink().name
        elif is_remote:
            return target
        return target if os.path.lexists(self._root + target) else None
