"""The path devices and maps of a host: what its kernel and its multipathd record about them.

`kernel` and `daemon` change them. A lab holds half a million paths, so they are small.
"""

from __future__ import annotations

from msgspec import Struct

from pathfleet.lab.fabric.fabric import LiveLun, Nexus

_LETTERS = 26
#: The kernel's SCSI disk majors (linux/major.h), with 16 disks each. Extended minors of the same majors follow.
_SD_MAJORS = (8, *range(65, 72), *range(128, 136))
_NVME_MAJOR = 259  # blkext
#: The checker states of a path that can carry I/O.
_USABLE = frozenset(("ready", "ghost"))


class Path(Struct, eq=False):
    """A block device. `number` counts the devices of its kind.

    `active` is the kernel's state of the path in its map; `check`, `pri` and `marginal` are multipathd's. `offline` is
    the state in sysfs. `pinned`: a command failed the path, so the checker skips it until it is reinstated.
    """

    nexus: Nexus
    lun: LiveLun
    number: int
    name: str = ""
    size: int = 0
    offline: bool = False
    pinned: bool = False
    marginal: bool = False
    active: bool = True
    check: str = "undef"
    pri: int = -1

    def __post_init__(self) -> None:
        """Set what follows from the LUN."""
        is_nvme = self.nexus.transport == "nvme-tcp"
        self.name = f"nvme{self.nexus.instance}n{self.lun.lun.number + 1}" if is_nvme else sd_name(self.number)
        self.size = self.lun.size

    @property
    def dev_t(self) -> str:
        """`MAJOR:MINOR`."""
        return f"{_NVME_MAJOR}:{self.number}" if self.nexus.transport == "nvme-tcp" else sd_dev_t(self.number)

    @property
    def hctl(self) -> str:
        """The address `H:C:T:L`, which multipathd prints for NVMe as well."""
        nexus, number = self.nexus, self.lun.lun.number
        if nexus.transport == "nvme-tcp":
            return f"{nexus.instance}:{nexus.target_id + 1}:{number + 1}:{number + 1}"
        return f"{nexus.instance}:0:{nexus.target_id}:{number}"

    @property
    def usable(self) -> bool:
        """Whether multipathd counts the path as usable."""
        return self.check in _USABLE


class Map(Struct, eq=False):
    """A multipath map. `groups` and `current` are the kernel's table; the fields from `watched` on are multipathd's.

    `watched`: multipathd manages the map. `retry_until`: I/O is queued until then (simulated seconds). `rendered`: its
    part of `show maps json`, None if that is out of date.
    """

    wwid: str
    name: str
    minor: int
    open: bool
    groups: list[list[Path]] = []
    current: int = 0
    size: int = 0
    suspended: bool = False
    queue: bool = False
    watched: bool = True
    retry_since: float | None = None
    retry_until: float | None = None
    queue_disabled: bool = False
    exhausted: bool = False
    loads: int = 0
    path_faults: int = 0
    switches: int = 0
    q_timeouts: int = 0
    queue_seconds: float = 0.0
    rendered: bytes | None = None

    def forget(self) -> None:
        """Reset the fields that a new multipathd process does not have."""
        self.watched = True
        self.retry_since = self.retry_until = self.rendered = None
        self.queue_disabled = self.exhausted = False
        self.loads = self.path_faults = self.switches = self.q_timeouts = 0
        self.queue_seconds = 0.0

    @property
    def paths(self) -> list[Path]:
        """The paths of all groups."""
        return [path for group in self.groups for path in group]

    @property
    def lun(self) -> LiveLun | None:
        """The LUN, None if the map has no path."""
        return self.groups[0][0].lun if self.groups else None

    @property
    def usable(self) -> int:
        """The number of usable paths."""
        return sum(path.check in _USABLE for group in self.groups for path in group)

    def changed(self) -> None:
        """Discard the rendered text."""
        self.rendered = None


def letters(number: int) -> str:
    """Return the suffix of the `number`th name in a series: `a`, …, `z`, `aa`, …."""
    found = ""
    while number >= 0:
        found = chr(ord("a") + number % _LETTERS) + found
        number = number // _LETTERS - 1
    return found


def sd_name(number: int) -> str:
    """Return the name of the `number`th SCSI disk (the kernel's sd.c)."""
    return f"sd{letters(number)}"


def sd_dev_t(number: int) -> str:
    """Return the device number of the `number`th SCSI disk: 16 minors each, 256 disks, then extended minors."""
    return f"{_SD_MAJORS[(number & 0xF0) >> 4]}:{((number & 0xF) << 4) | (number & 0xFFF00)}"


def group_priority(group: list[Path]) -> int:
    """Return the mean priority of a group's usable paths, 0 if there are none (libmultipath, switchgroup.c)."""
    usable = [path.pri for path in group if path.check in _USABLE]
    return sum(usable) // len(usable) if usable else 0
