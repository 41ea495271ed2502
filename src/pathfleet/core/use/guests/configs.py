"""Read the disks of guests from `nodes/NODE/qemu-server/ID.conf` and `nodes/NODE/lxc/ID.conf`.

The format is that of `parse_vm_config` in qemu-server 9.2 and `parse_pct_config` in pve-container 6.1. A disk counts
even where these skip it, as in an unknown section. Only names of guests, snapshots and disks are kept, because a
configuration also has passwords and notes.
"""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from typing import Final

from msgspec import Struct

from pathfleet.core.facts.boot.autostart import Autostart, is_autostart_file
from pathfleet.core.report import users
from pathfleet.core.text.typed_names import natural

_FILE: Final = re.compile(r"nodes/([^/]+)/(qemu-server|lxc)/([0-9]+)\.conf")
_SECTION: Final = re.compile(r"\[([^\]]*)\]")
_SETTING: Final = re.compile(r"(lxc\.[a-z0-9_.-]+)\s*[:=]\s*(.*)|([a-z][a-z0-9_-]{0,39}):\s*(.*)")
_DISK: Final = re.compile(r"(?:ide|sata|scsi|virtio|efidisk|tpmstate|unused|mp|dev)[0-9]+|cdrom|vmstate|rootfs")
#: Options for QEMU and LXC that Proxmox VE passes on as they are.
_RAW: Final = ("args", "lxc.mount.entry")
_DEVICE: Final = re.compile(r"(?<![\w/])/dev/[^\s,'\"]+")
_SOURCE: Final = re.compile(r"/.*|[a-z][a-z0-9_.-]*[a-z0-9]:.+|none|cdrom", re.IGNORECASE)
_SOURCE_KEYS: Final = ("file", "volume", "path")
_NAME: Final = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]*")
_SIZE: Final = re.compile(r"(?:^|,)size=([0-9]{1,19})([KMGT]?)(?:,|$)")
_TRUE: Final = ("1", "on", "yes", "true")
_CURRENT: Final = ""
_PENDING: Final = "pending"


class Disk(Struct, frozen=True):
    """A volume id or a path. `place`: where the configuration has it. `is_needed`: the next start opens it.

    `is_attached`: the guest has it open while it runs, whatever changes are pending.
    """

    source: str
    place: str
    is_needed: bool
    is_attached: bool = False
    size_bytes: int | None = None


class Guest(Struct, frozen=True):
    """A guest. `kind` is `VM` or `CT`. A template has no disk that is needed.

    `boot_delay_seconds`: how long a boot of its node waits before it starts the guest, None if it does not start it.
    """

    node: str
    kind: str
    number: str
    name: str | None = None
    disks: tuple[Disk, ...] = ()
    boot_delay_seconds: int | None = None

    @property
    def title(self) -> str:
        """Its name in texts, such as `VM 104 (erp)`."""
        return users.guest(self.kind, self.number, self.name)

    @property
    def program(self) -> str:
        """The command of Proxmox VE for it."""
        return "qm" if self.kind == "VM" else "pct"


class Guests(Struct, frozen=True):
    """All guests. `unread` has the reason for each file or directory that may have further disks."""

    guests: tuple[Guest, ...] = ()
    unread: Mapping[str, str] = {}


def parse(files: Mapping[str, bytes | None]) -> Guests:
    """Return the guests in these files by path. None stands for a file or directory that cannot be read."""
    guests, unread, autostart = [], {}, Autostart(files)
    for path in sorted(files, key=natural):
        if is_autostart_file(path):
            continue
        named, content = _FILE.fullmatch(path), files[path]
        if named is None or content is None:
            unread[path] = "cannot be read"
            continue
        guest, wrong = _guest(named[1], "CT" if named[2] == "lxc" else "VM", named[3], content, autostart)
        guests.append(guest)
        if wrong:
            unread[path] = f"has an invalid line {wrong[0]}"
    return Guests(tuple(guests), unread)


def _guest(node: str, kind: str, number: str, content: bytes, autostart: Autostart) -> tuple[Guest, list[int]]:
    """Return a guest, and the numbers of the lines that may hide a disk."""
    settings, wrong = _settings(content)
    current = {key: value for _, section, key, value in settings if section == _CURRENT}
    pending = {key: value for _, section, key, value in settings if section == _PENDING}
    # a start applies the pending changes first; `!` marks a disk that is also destroyed
    replaced = {*pending, *re.split(r"[\s,;!]+", pending.get("delete", ""))}
    can_start = current.get("template", "0").lower() not in _TRUE
    disks = []
    for line, section, key, value in settings:
        applies = section == _PENDING or (section == _CURRENT and key not in replaced)
        is_needed = can_start and applies and not key.startswith("unused")
        is_attached = key == "fleecing-images" or (section == _CURRENT and not key.startswith(("unused", "vmstate")))
        for source in _sources(section, key, value):
            if not _SOURCE.fullmatch(source):
                wrong.append(line)
            elif source not in ("none", "cdrom"):
                disks.append(Disk(source, _place(section, key), is_needed, is_attached, _size_bytes(value)))
    name = current.get("hostname" if kind == "CT" else "name", "")
    valid_name = name[:63] if _NAME.fullmatch(name) else None
    delay = autostart.delay_seconds(node, kind, number, has_onboot=current.get("onboot", "0").lower() in _TRUE)
    return Guest(node, kind, number, valid_name, tuple(disks), delay), sorted(wrong)


def _settings(content: bytes) -> tuple[list[tuple[int, str, str, str]], list[int]]:
    """Return the line, section, key and value of each setting, and the numbers of the lines that are none."""
    found, wrong, section = [], [], _CURRENT
    for number, raw in enumerate(content.splitlines(), 1):
        line = raw.decode("utf-8-sig", "replace").strip()
        if not line or line.startswith("#"):
            continue
        if header := _SECTION.fullmatch(line):
            section = _PENDING if header[1].lower() in (_PENDING, "pve:pending") else f"[{header[1]}]"
        elif setting := _SETTING.fullmatch(line):
            found.append((number, section, setting[1] or setting[3], setting[2] or setting[4] or ""))
        else:
            wrong.append(number)
    return found, wrong


def _sources(section: str, key: str, value: str) -> Iterator[str]:
    if section.lower() == "[special:cloudinit]":  # a record of the values in the cloud-init image
        return
    if key in _RAW:
        yield from _DEVICE.findall(value)
    elif key == "fleecing-images":
        yield from filter(None, re.split(r"[\s,;]+", value))
    elif _DISK.fullmatch(key):
        parts = [part.strip().partition("=") for part in value.split(",") if part.strip()]
        sources = []
        for name, equals, source in parts:
            if not equals:  # the source needs no key
                sources.append(name)
            elif name in _SOURCE_KEYS:
                sources.append(source)
        yield from sources or [""]


def _size_bytes(value: str) -> int | None:
    found = _SIZE.search(value)
    return int(found[1]) << 10 * ("", "K", "M", "G", "T").index(found[2]) if found else None


def _place(section: str, key: str) -> str:
    name = section.strip("[]")
    if section == _CURRENT or name.lower().startswith("special:"):
        return key
    if section == _PENDING:
        return f"pending {key}"
    return f"{key} of snapshot {name[:40]}" if _NAME.fullmatch(name) else f"{key} of an unknown section"
