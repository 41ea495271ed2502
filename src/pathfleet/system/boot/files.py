"""The files that decide about the next boot, from a live host, the lab or a capture, and their reader for a live host.

The files of iSCSI and NVMe hold secrets. Only `boot_facts.py` may look into the texts, and it keeps named keys.
"""

from __future__ import annotations

import os
import re
from collections import Counter
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Final

from msgspec import Struct

from pathfleet.core.facts.boot import units
from pathfleet.core.facts.boot.facts import ENTRIES, FSTAB, RECORDS, UNITS
from pathfleet.core.facts.boot.outlook import ISCSID_CONF
from pathfleet.system.boot import libvirt
from pathfleet.system.storage.remote_files import RemoteFiles

DATABASES: Final = ("/etc/iscsi/nodes", "/var/lib/iscsi/nodes")
DISCOVERY, CONFIG = "/etc/nvme/discovery.conf", "/etc/nvme/config.json"
#: The files of nvme-cli 3, which are not understood.
FABRICS: Final = "/etc/nvme/nvme-fabrics.conf"
#: Kernel command lines: the present one, and where the next one comes from.
COMMAND_LINES: Final = ("/proc/cmdline", "/etc/default/grub", "/etc/kernel/cmdline")
#: Debian's initramfs logs in if this exists.
EARLY_ISCSI: Final = "/etc/iscsi/iscsi.initramfs"
INITIATOR: Final = "/etc/iscsi/initiatorname.iscsi"
CRYPTTAB: Final = "/etc/crypttab"
#: Where admins put their own logins and activations, besides units. A directory stands for the files in it.
SCRIPTS: Final = (
    *("/etc/rc.local", "/etc/rc.d/rc.local", "/etc/init.d/boot.local", "/etc/crontab", "/etc/cron.d"),
    *("/var/spool/cron/crontabs/root", "/var/spool/cron/root", "/etc/network/interfaces", "/etc/network/interfaces.d"),
    "/etc/default/open-iscsi",
)
#: libvirt's pools that start at boot.
POOLS: Final = "/etc/libvirt/storage/autostart"
_LOCAL_UNITS: Final = "/etc/systemd/system"
_UNIT_DIRECTORIES: Final = (_LOCAL_UNITS, "/usr/lib/systemd/system", "/lib/systemd/system")
#: The targets that a normal boot does not reach. `features/audit/script.sh` has them too.
_OFF_BOOT: Final = (
    *("rescue.", "emergency.", "initrd", "system-update", "shutdown.", "final.", "reboot.", "halt.", "poweroff."),
    *("kexec.", "sleep.", "suspend", "hibernate.", "hybrid-sleep."),
)
_TAGS: Final = {"UUID": "by-uuid", "LABEL": "by-label", "PARTUUID": "by-partuuid", "PARTLABEL": "by-partlabel"}
_FILE_LIMIT: Final = 1024 * 1024
#: For each part, so that too many records leave the others readable.
_FILES_LIMIT: Final = 20_000
_STARTS: Final = re.compile(r"^\s*(?:Wants|Requires|BindsTo)\s*=(.*)", re.MULTILINE)
_RUNS: Final = re.compile(r"^\s*ExecStart\w*\s*=[-+@!:\s]*(?:\S*/(?:ba)?sh\s+)?(/\S+)", re.MULTILINE)


class BootFiles(Struct, frozen=True):
    """`texts` by absolute path. A file that they lack is absent, unless its part is `unread` or the source `lacks` it.

    Parts are those of `core.facts.boot.facts`. `unread` has their reasons. `units` has the word of
    `systemctl is-enabled` by the full name of each installed unit. `links`: the device, such as `dm-3`, behind the
    paths that fstab names. `guest_disks`: those that libvirt has defined, None if its guests cannot be listed.
    """

    texts: Mapping[str, str] = {}
    units: Mapping[str, str] = {}
    links: Mapping[str, str] = {}
    unread: Mapping[str, str] = {}
    lacks: tuple[str, ...] = ()
    guest_disks: tuple[libvirt.Source, ...] | None = ()

    def __repr__(self) -> str:
        return f"BootFiles({len(self.texts)} files)"


def device_path(source: str) -> str:
    """Return the path that the first field of fstab stands for."""
    tag, _, value = source.partition("=")
    return f"/dev/disk/{_TAGS[tag]}/" + value.strip('"') if tag in _TAGS else source


def read(root: Path) -> BootFiles | None:
    """Return the files of the host whose file system is at `root`, None if it has no systemd. Runs no program."""
    if not (root / _LOCAL_UNITS[1:]).is_dir():
        return None
    host = _Host(root)
    for database in DATABASES:
        host.add(database, RECORDS, depth=3)
    for name in (DISCOVERY, CONFIG, FABRICS, f"{FABRICS}.d"):
        host.add(name, ENTRIES)
    host.add(FSTAB, FSTAB)
    for name in (*COMMAND_LINES, EARLY_ISCSI, INITIATOR, ISCSID_CONF, CRYPTTAB, *SCRIPTS, POOLS):
        host.add(name)
    states, links = host.units(), {}
    for line in host.texts.get(FSTAB, "").split("\n"):
        if (path := device_path("".join(line.split()[:1]))).startswith("/dev/") and (link := host.link(path)):
            links[path] = link.rpartition("/")[2]
    return BootFiles(host.texts, states, links, host.unread, guest_disks=libvirt.sources(root, host.text, states))


def watched(root: Path) -> Iterator[str]:
    """Yield the files and directories that change with the boot facts, and that every user can see."""
    names = ("/boot", DISCOVERY, CONFIG, FSTAB, INITIATOR, ISCSID_CONF, CRYPTTAB, *COMMAND_LINES[1:], _LOCAL_UNITS)
    targets = ("sysinit", "basic", "sockets", "remote-fs", "multi-user", "default")
    for name in (*names, *(f"{_LOCAL_UNITS}/{each}.target.wants" for each in targets)):
        yield f"{str(root).rstrip('/')}{name}"


class _Host:
    """One reading of a host's files."""

    def __init__(self, root: Path) -> None:
        self._root = str(root).rstrip("/")
        self._remote = RemoteFiles(root)
        self._counts = Counter[str | None]()
        self.texts: dict[str, str] = {}
        self.unread: dict[str, str] = {}

    def add(self, path: str, part: str | None = None, depth: int = 1) -> None:
        """Read a file, or the files of a directory. If that fails, its part is unread."""
        try:
            if part is None and self._remote.has(path):  # a script; the parts are the system's own files
                return
            if not Path(self._root + path).is_dir():
                text = self.text(path)
                self._counts[part] += 1
                if self._counts[part] <= _FILES_LIMIT:
                    self.texts[path.encode(errors="replace").decode()] = text
                elif part:
                    self.unread.setdefault(part, f"there are more than {_FILES_LIMIT:,} files, which is the limit")
            elif depth:
                for name in sorted(os.listdir(self._root + path)):  # noqa: PTH208 - thousands of records
                    self.add(f"{path}/{name}", part, depth - 1)
        except (FileNotFoundError, NotADirectoryError):
            pass
        except OSError as error:
            if part:
                self.unread.setdefault(part, f"cannot read {path.encode(errors='replace').decode()}: {error.strerror}")

    def text(self, path: str) -> str:
        """Return the text of a file. Raises OSError, also if it is too large."""
        with open(os.open(self._root + path, os.O_RDONLY | os.O_NONBLOCK), "rb") as file:  # noqa: PTH123 - a FIFO
            content = file.read(_FILE_LIMIT + 1) or b""
        if len(content) > _FILE_LIMIT:
            raise OSError(0, f"larger than {_FILE_LIMIT >> 20} MiB, which is the limit")
        return content.decode(errors="replace")

    def link(self, path: str) -> str | None:
        """Return the text of a link."""
        try:
            return os.readlink(self._root + path)  # noqa: PTH115 - it may lead out of the root
        except (OSError, ValueError):
            return None

    def _names(self, path: str) -> list[str]:
        try:
            return os.listdir(self._root + path)  # noqa: PTH208 - as above
        except (FileNotFoundError, NotADirectoryError):
            return []
        except OSError as error:
            self.unread.setdefault(UNITS, f"cannot read {path}: {error.strerror}")
            return []

    def _installed(self) -> tuple[dict[str, str], set[str]]:
        """Return the file of each unit, and the units that a link enables."""
        files: dict[str, str] = {}
        wanted: set[str] = set()
        for directory in reversed(_UNIT_DIRECTORIES):
            for name in self._names(directory):
                if name.endswith((".wants", ".requires")) and not name.startswith(_OFF_BOOT):
                    wanted.update(self._names(f"{directory}/{name}"))
                elif name.endswith((".service", ".socket", ".target")):
                    files[name] = f"{directory}/{name}"
        return files, wanted

    def units(self) -> dict[str, str]:
        """Return the state of each unit from its links, and read the admin's own units with their scripts."""
        files, wanted = self._installed()
        states = {name: "enabled" if name in wanted else "disabled" for name in files}
        for name, path in files.items():
            if (name in wanted or name in units.JUDGED) and self._is_mask(path):
                states[name] = "masked"
            elif name in wanted and path.startswith(_LOCAL_UNITS) and name not in units.JUDGED:
                self.add(path, depth=0)
                for script in _RUNS.findall(self.texts.get(path, "")):
                    self._add_script(script)
        states |= dict.fromkeys(self._started_by_others(files, states), "static")
        # nvme-cli 2.3 has its conditions the wrong way round, and does not run if both files exist
        has_both = CONFIG in self.texts and DISCOVERY in self.texts and states.get(units.AUTOCONNECT) == "enabled"
        if has_both and f"|!{CONFIG}" in self._or_empty(files[units.AUTOCONNECT]):
            states[units.AUTOCONNECT] = "conditional"
        return {} if UNITS in self.unread else states

    def _started_by_others(self, files: Mapping[str, str], states: Mapping[str, str]) -> set[str]:
        """Return the judged units that are disabled, but that another enabled unit starts."""
        disabled = {name for name in units.JUDGED if states.get(name) == "disabled"}
        if not disabled:
            return disabled
        others = (path for name, path in files.items() if states[name] == "enabled" and name not in units.JUDGED)
        return disabled.intersection(name for path in others for name in self._started(path))

    def _is_mask(self, path: str) -> bool:
        """systemd takes an empty file like a link to /dev/null."""
        if link := self.link(path):
            return link == os.devnull
        try:
            return path.startswith(_LOCAL_UNITS) and not Path(self._root + path).stat().st_size
        except OSError:
            return False

    def _add_script(self, path: str) -> None:
        if (text := self._or_empty(path)) and "\0" not in text:
            self.texts[path] = text

    def _started(self, path: str) -> list[str]:
        return " ".join(_STARTS.findall(self._or_empty(path))).split()

    def _or_empty(self, path: str) -> str:
        try:
            return "" if self._remote.has(path) else self.text(path)
        except (OSError, ValueError):
            return ""
