"""The running guests of Proxmox VE and libvirt, from their command lines. Needs no privilege."""

from __future__ import annotations

import os
import re
import time
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import pairwise
from pathlib import Path
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.report import users
from pathfleet.core.report.examination import mark
from pathfleet.system.maps.sysfs import Sysfs, cleaned

#: How `/proc/PID/comm` of QEMU begins. With libvirt's `set_process_name`, it is `qemu:NAME`.
QEMU_NAMES: Final = (b"kvm\n", b"qemu-kvm", b"qemu-system", b"qemu:")
_PROGRAMS: Final = (*QEMU_NAMES, b"lxc-start")
#: The user ids of the system. People could pass any process off as a guest, also with their subordinate ids.
#: systemd gives the ids from 60001 to 60577 to people.
_SYSTEM: Final = (range(1000), range(60578, 65534))
#: Only root fills these cgroups of libvirt, with and without systemd, and of Proxmox VE. Not so those of services,
#: such as cron, which start programs of people.
_OF_ROOT: Final = re.compile(
    r"^[0-9]+:[^:\n]*:/(machine\.slice/([^/\n]+\.slice/)*machine-qemu[^/\n]*\.scope"
    r"|machine/([^/\n]+\.partition/)*[^/\n]+\.libvirt-qemu|qemu\.slice/[0-9]+\.scope)(/|$)",
    re.MULTILINE,
)
#: The cgroup of a container of Proxmox VE, or of plain LXC.
_OF_CONTAINER: Final = re.compile(r"^[0-9]+:[^:\n]*:/(lxc/[^/\n]+|lxc\.payload\.[^/\n]+)", re.MULTILINE)
#: QEMU doubles a comma within a value.
_VALUE: Final = r"(?:[^,]|,,)+"
_FILE: Final = re.compile(rf'"filename": ?"(/[^"]+)"|(?:\A|[,.])file(?:name)?=(/{_VALUE})')
_READ_ONLY: Final = re.compile(r'"read-only": ?true|(?:\A|,)(?:read-?only(?:=on|=y|=true|,|$)|media=cdrom)')
_WRITABLE: Final = re.compile(r'"read-only": ?false')
_NODE_NAME: Final = re.compile(r'"node-name": ?"([^"]+)"')
_NODE_BELOW: Final = re.compile(r'"file": ?"([^"]+)"')
_HOSTNAME: Final = re.compile(r"^lxc\.uts\.name = ([A-Za-z0-9._-]{1,63})", re.MULTILINE)
_SCOPE: Final = re.compile(r"^0::/(.*?/machine-qemu[^/\n]*\.scope)", re.MULTILINE)
#: With these options, QEMU takes over the memory of an earlier process.
_RESUMING: Final = frozenset(("-incoming", "-loadstate", "-loadvm"))
#: Each node has its own firmware, and a migration copies the variables of UEFI and the state of a TPM.
_FIRMWARE_DIRECTORIES: Final = ("/usr/share/", "/var/lib/libvirt/qemu/nvram/", "/var/lib/libvirt/swtpm/")
#: proc(5): `starttime` is field 22 of `stat`, and field 3 follows the name of the program.
_START_FIELD: Final = 22 - 3


class Guest(Struct, frozen=True):
    """A guest with its `number` in Proxmox VE, and the devices and files that it started with."""

    title: str
    number: str | None
    disks: frozenset[str] = frozenset()
    #: As in `users.User`.
    instance: str = ""
    #: The disks of its command line, by whether it may write them.
    read_only: frozenset[str] = frozenset()
    writable: frozenset[str] = frozenset()


def guests(proc: Path, known: Mapping[str, Guest], skipped: set[str] | None = None) -> Iterator[tuple[str, Guest]]:
    """Yield the guests with their process ids. The `known` ones are not read again.

    Processes that look like guests, but that anyone could have started, are added to `skipped`.
    """
    files = Sysfs(proc)
    for pid in filter(str.isdecimal, files.names("") or ()):
        if pid in known:
            yield pid, known[pid]
        # only these, because a command line cannot be read while its process waits for a page from a failed disk
        elif (files.content(f"{pid}/comm") or b"").startswith(_PROGRAMS):
            with suppress(OSError):
                if is_trusted(proc / pid):
                    arguments = (proc / pid / "cmdline").read_text("utf-8", "replace").split("\0")
                    for guest in _guest(arguments, proc.parent):
                        yield pid, replace(guest, instance=_instance(files, pid, arguments))
                elif skipped is not None:
                    skipped.add(pid)


def _instance(proc: Sysfs, pid: str, arguments: Sequence[str]) -> str:
    """Return a mark of one start of a guest, empty if it is unknown."""
    if _RESUMING.intersection(arguments):
        return users.RESUMED
    ticks = start_ticks(proc, pid)
    return ticks and mark(f"{pid} {ticks}")


def start_ticks(proc: Sysfs, pid: str) -> str:
    """Return the clock ticks from the boot to the start of a process, empty if they are unknown."""
    fields = (proc.content(f"{pid}/stat") or b"").rpartition(b")")[2].split()
    if len(fields) <= _START_FIELD:
        return ""
    return fields[_START_FIELD].decode(errors="replace")


def age_seconds(ticks: int) -> float:
    """Return the age of a process from its `start_ticks`."""
    return time.clock_gettime(time.CLOCK_BOOTTIME) - ticks / os.sysconf("SC_CLK_TCK")


def is_trusted(process: Path) -> bool:
    """Return whether the system started a process. Raises OSError if it has ended."""
    owner = process.stat().st_uid
    if owner == os.getuid() or any(owner in each for each in _SYSTEM):
        return True
    return bool(_OF_ROOT.search((process / "cgroup").read_text("utf-8", "replace")))


def scope_of(cgroups: str) -> str | None:
    """Return the cgroup of the guest that a process belongs to, from the text of its file `cgroup`."""
    found = _OF_ROOT.search(cgroups) or _OF_CONTAINER.search(cgroups)
    return found[1] if found else None


def _hostname(root: Path, number: str) -> str | None:
    """Return the name of a container from the file that Proxmox VE writes for LXC, because /etc/pve can hang."""
    with suppress(OSError):
        found = _HOSTNAME.search((root / f"var/lib/lxc/{number}/config").read_text("utf-8", "replace"))
        return found[1] if found and found[1] != f"CT{number}" else None
    return None


def used_devices(process: Path, cgroups: Path) -> list[str]:
    """Return the numbers of the devices on which a guest of libvirt did I/O, which includes hot-plugged ones."""
    with suppress(OSError):
        if scope := _SCOPE.search((process / "cgroup").read_text("utf-8", "replace")):
            # a device without I/O has only its number
            return re.findall(r"([0-9]+:[0-9]+) rbytes=", (cgroups / scope[1] / "io.stat").read_text())
    return []


def _guest(arguments: Sequence[str], root: Path) -> Iterator[Guest]:
    if arguments[0].startswith("[lxc monitor] "):  # as a daemon, it replaces its arguments by its path and name
        arguments = "lxc-start", "-n", arguments[0].rpartition(" ")[2]
    options = dict(pairwise(arguments))
    is_container = arguments[0].endswith("lxc-start")
    number = cleaned(options.get("-n" if is_container else "-id", "").encode())
    named = re.match(rf"(?:guest=)?({_VALUE})", options.get("-name", ""))
    name = cleaned(named[1].replace(",,", ",").encode()) if named else None
    if is_container and number and number.isdecimal():
        name = _hostname(root, number)
    drives = [value for option, value in pairwise(arguments) if option in ("-drive", "-blockdev")]
    disks = _files(drives)
    writable = _files(_writable(drives))
    if number or name:
        title = users.guest("CT" if is_container else "VM", number, name)
        yield Guest(title, number, disks, read_only=disks - writable, writable=writable)


def _files(drives: Sequence[str]) -> frozenset[str]:
    paths = (quoted or plain.replace(",,", ",") for drive in drives for quoted, plain in _FILE.findall(drive))
    return frozenset(path for path in paths if not is_firmware(path))


def is_firmware(path: str) -> bool:
    """Return whether a file of a guest is no disk. With boot from SAN, it would tie the guest to its node's LUN."""
    return path.startswith(_FIRMWARE_DIRECTORIES) or path.endswith(".fd")


def _writable(drives: Sequence[str]) -> list[str]:
    """Return the drives that a guest may write. libvirt can set `read-only` in a second drive on top of the file's."""
    read_only = [drive for drive in drives if _READ_ONLY.search(drive) and not _WRITABLE.search(drive)]
    below = {name for drive in read_only for name in _NODE_BELOW.findall(drive)}
    return [drive for drive in drives if drive not in read_only and below.isdisjoint(_NODE_NAME.findall(drive))]
