"""Ask the executor for the open devices, and name them as the stacks on LUNs do. Needs no privilege."""

from __future__ import annotations

import logging
import re
from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from typing import Final

from msgspec.structs import replace

from pathfleet.core.report.examination import mark
from pathfleet.core.report.users import PROGRAM, User
from pathfleet.core.storage.tasks import FindOpenDevices, OpenDevices, OpenDisk, Opener
from pathfleet.errors import Malformed, PathfleetError, Refused
from pathfleet.system.maps.sysfs import Sysfs
from pathfleet.system.use.guests import Guest

log = logging.getLogger(__name__)

#: Runs the task in the executor, and blocks. Raises PathfleetError.
Ask = Callable[[FindOpenDevices], OpenDevices]

_MOST_PROGRAMS: Final = 32
#: An answer outlasts a restart of the executor.
_FRESH_SECONDS: Final = 75.0
#: The pause after the executor has rejected the task, which it logs each time.
_REJECTED_SECONDS: Final = 3600.0
#: A failure that took this long is followed by a pause, so that it does not delay each reading.
_SLOW_SECONDS, _SLOW_PAUSE_SECONDS = 2.0, 25.0
#: The files in configfs that name the devices which this node exports.
_EXPORTS: Final = {"LIO": "target/core/*/*/udev_path", "nvmet": "nvmet/subsystems/*/namespaces/*/device_path"}
_LINK: Final = re.compile(r"^S:(.+)", re.MULTILINE)


class Scans:
    """The answers of the executor."""

    def __init__(self, ask: Ask | None, clock: Callable[[], float]) -> None:
        self._ask = ask
        self._clock = clock
        self._last = OpenDevices()
        self._expires_at = self._paused_until = 0.0
        self._was_rejected = False

    def current(self, *, with_counts: bool) -> OpenDevices:
        """Return a new scan, or else a recent one, or else an empty one."""
        began = self._clock()
        if self._ask and began >= self._paused_until:
            found = OpenDevices()
            try:
                found = self._ask(FindOpenDevices(with_counts))
                self._was_rejected = False
            except (Refused, Malformed):
                # the first time, an upgrade may be about to restart the executor
                self._paused_until = began + (_REJECTED_SECONDS if self._was_rejected else _FRESH_SECONDS)
                self._was_rejected = True
            except PathfleetError as error:
                log.debug("open-devices-unknown error=%s", error)
            if found.is_complete or found.openers:
                self._last, self._expires_at = found, began + _FRESH_SECONDS
            elif self._clock() - began > _SLOW_SECONDS:
                self._paused_until = began + _SLOW_PAUSE_SECONDS
        if began >= self._expires_at and self._last != OpenDevices():
            log.warning("open-devices-unknown next=guests-are-inferred")
            self._last = OpenDevices()
        return self._last


class Latecomers:
    """The programs that open a LUN during its outage. They are tools that search all disks, and hang in this one."""

    def __init__(self) -> None:
        #: By unusable LUN, the programs that had any disk open at the first reading of its outage.
        self._present: dict[str, set[str]] = {}

    def left_out(self, users: tuple[User, ...], scan: OpenDevices, unusable: Collection[str]) -> tuple[User, ...]:
        """Add a reading, and return its users without them."""
        self._present = {wwid: names for wwid, names in self._present.items() if wwid in unusable}
        if unusable and scan.is_complete:
            names = {*map(_title, scan.openers), *(user.name for user in users)}
            self._present = dict.fromkeys(unusable, names) | self._present
        narrowed = (self._narrowed(user) if user.kind == PROGRAM else user for user in users)
        return tuple(user for user in narrowed if user.luns)

    def _narrowed(self, program: User) -> User:
        late = {wwid for wwid, names in self._present.items() if program.name not in names}
        return replace(program, luns=program.luns - late)


def _title(opener: Opener) -> str:
    """Return a plain and steady name. A process chooses its own, and those of Oracle have their id in it."""
    steady = re.sub(r"[_-]([0-9]+).*", lambda end: "" if end[1] == opener.pid else end[0], opener.name)
    return re.sub(r"[^A-Za-z0-9._+-]|^-", "_", steady) or "_"


def with_open_disks(guest: Guest, disks: Iterable[OpenDisk], name: Callable[[OpenDisk], Iterable[str]]) -> Guest:
    """Return a guest with exactly these disks. Without its number, no volume counts by its name."""
    named = [(disk, path) for disk in disks for path in name(disk)]
    paths = frozenset(path for _, path in named)
    writable = frozenset(path for disk, path in named if not disk.only_reads)
    return replace(guest, number=None, disks=paths, read_only=paths - writable, writable=writable)


def programs(openers: Iterable[Opener], name: Callable[[OpenDisk], Iterable[str]]) -> Iterator[Guest]:
    """Yield the disks of all processes of each name, in the form of a guest."""
    by_name = defaultdict[str, list[Opener]](list)
    for opener in openers:
        by_name[_title(opener)].append(opener)
    for title, (first, *others) in by_name.items():
        instance = "" if others else mark(f"{first.pid} {first.started}")
        disks = first.disks.union(*(other.disks for other in others))
        yield with_open_disks(Guest(title, None, instance=instance), disks, name)


def kernel_programs(sysfs: Sysfs) -> Iterator[Guest]:
    """Yield swap and the kernel's storage targets. They have no descriptors, and a namespace has no open count."""
    swaps = (Sysfs(sysfs.root.parent).content("proc/swaps") or b"").decode(errors="replace")
    yield Guest("swap", None, frozenset(re.findall(r"^/dev/[^\s\\]+", swaps, re.MULTILINE)))
    for title, pattern in _EXPORTS.items():
        if sysfs.names(f"kernel/config/{pattern.partition('/')[0]}"):
            files = (sysfs.root / "kernel/config").glob(pattern)
            paths = (sysfs.text(str(file.relative_to(sysfs.root))) for file in files)
            yield Guest(title, None, frozenset(filter(None, paths)))


def with_few_programs(users: tuple[User, ...]) -> tuple[User, ...]:
    """Return the users with one program in the place of those that are too many."""
    surplus = sorted((user for user in users if user.kind == PROGRAM), key=lambda user: user.name)[_MOST_PROGRAMS:]
    if not surplus:
        return users
    left_out = set(surplus)
    others = User(PROGRAM, "(others)", frozenset(wwid for user in surplus for wwid in user.luns))
    return (*(user for user in users if user not in left_out), others)


class DiskNames:
    """Translates an open disk to the names that devices on LUNs have. udev's records are in `run` beside `sysfs`."""

    def __init__(self, sysfs: Sysfs) -> None:
        self._sysfs = sysfs
        self._udev = Sysfs(sysfs.root.parent / "run/udev/data")
        self._luns: Mapping[str, str] = {}
        #: The LUN of each disk that a namespace had. One that returns gets a new disk, but its users keep the old one.
        self._namespace_of: dict[str, str] = {}

    def follow(self, luns: Mapping[str, str]) -> None:
        """Take the current device of each LUN by WWID."""
        self._luns = luns
        self._namespace_of |= {disk: wwid for wwid, disk in luns.items() if disk.startswith("nvme")}

    def is_traceable(self, disk: OpenDisk) -> bool:
        """Return False for a namespace that was removed before the agent started."""
        if not disk.path.startswith("/dev/nvme"):
            return True
        name = disk.path.removeprefix("/dev/").partition("p")[0]
        return name in self._namespace_of or (self._sysfs.root / "block" / name).exists()

    def is_dead(self, disk: OpenDisk) -> bool:
        """Return whether an open disk is a namespace that the kernel has removed, or a volume on one.

        No other disk gets its number while it is open. libvirt gives QEMU a /dev of its own, in which the node stays.
        """
        if disk.number is None:
            return False
        name = self._sysfs.device_numbered(disk.number)
        if name is None:
            return disk.path.startswith("/dev/nvme")
        if not self._namespace_of or (self._sysfs.map_uuid(name) or "").startswith("mpath-"):
            return False  # multipathd replaces the paths of a map
        namespaces = (slave for slave in self._sysfs.map_slaves(name) or () if slave.startswith("nvme"))
        return any(not (self._sysfs.root / "block" / slave.partition("p")[0]).exists() for slave in namespaces)

    def of(self, disk: OpenDisk) -> list[str]:
        """Return the numbers or paths by which the LUNs of an open disk are found."""
        if not disk.path.startswith("/dev/"):
            return [disk.number or disk.path]
        existing = disk.number and self._sysfs.device_numbered(disk.number)
        name = existing or disk.path.removeprefix("/dev/")
        names = [disk.number or disk.path]
        if name.startswith("sg"):
            name = "".join(self._sysfs.names(f"class/scsi_generic/{name}/device/block") or ())
        if name.startswith("sd"):  # one path of a map
            names += [f"/dev/{holder}" for holder in self._sysfs.names(f"block/{name}/holders") or ()]
        elif name.startswith("ng"):
            names.append(f"/dev/nvme{name.removeprefix('ng')}")
        elif name.startswith("nvme") and not existing:
            wwid = self._namespace_of.get(name.partition("p")[0], "")
            names.append(f"/dev/{self._luns.get(wwid) or name}")
        elif name.startswith("loop"):
            names.append(self._sysfs.text(f"block/{name}/loop/backing_file") or "")
        elif name.startswith("zd"):
            names += self.links(self._sysfs.text(f"class/block/{name}/dev") or "")
        return names

    def links(self, number: str) -> list[str]:
        """Return udev's links to a device. The agent has a /dev of its own, so it cannot follow them."""
        record = (self._udev.content(f"b{number}") or b"").decode(errors="replace")
        return [f"/dev/{link}" for link in _LINK.findall(record)]
