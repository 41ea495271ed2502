"""Find the disks that each process has open. Needs root, and opens only files in /proc.

It reads no command line, because that waits for the memory of a process, which can wait for a failed disk.
"""

from __future__ import annotations

import os
import re
import time
from collections import defaultdict
from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.storage.tasks import OpenDevices, OpenDisk, Opener
from pathfleet.system.maps.sysfs import Sysfs
from pathfleet.system.storage.stack import mount_entries
from pathfleet.system.use.descriptors import GONE, open_disk, targets
from pathfleet.system.use.guests import QEMU_NAMES, age_seconds, is_firmware, is_trusted, scope_of, start_ticks

#: Programs that only examine disks, and the services that start such programs. They hang in a map that queues.
_PROBES: Final = re.compile(
    rb"(\(udev-worker\)|(systemd-)?udevd|udevadm|scsi_id|blkid|lsblk|blockdev|k?partx|partprobe|multipathd?|dmsetup"
    rb"|dmeventd|lvm[a-z]*|(pv|vg|lv)(s|scan|display|change|ck|create|remove|extend|reduce|resize|rename|convert|move"
    rb"|cfg[a-z]+|import[a-z]*|export|merge|split|mknodes)|zpool|[sc]?[fg]disk|parted|wipefs|sg_(inq|vpd|turs|readcap)"
    rb"|pvestatd|smartd|smartctl|udisksd|grub-probe|pathfleet)\n"
)
_PROBING_SERVICES: Final = re.compile(
    r":/system\.slice/(systemd-udevd|multipathd|pvestatd|lvm[^/\n]*|pathfleet-(agent|executor))\.service"
)
_NO_DISKS: Final = (
    *("/dev/null", "/dev/pts/", "/dev/kvm", "/dev/net/", "/dev/vhost-", "/dev/shm/", "/dev/urandom"),  # noqa: S108
    *("/proc/", "/sys/", "/memfd:", "/var/log/"),
)
_PATH_DEVICES: Final = ("/dev/sd", "/dev/sg")
#: A younger process does not count as a program. Nor does one that closes its disk within a moment.
YOUNG_SECONDS: Final = 10.0
_MOMENT_SECONDS: Final = 0.5
#: A process is read in full once in this time, even without a sign of change.
_REREAD_SECONDS: Final = 1800
#: With this many descriptors, as in a file server, only its known disks are watched in between.
_MANY: Final = 10_000


class _Process(Struct):
    """One reading of a process. It holds while `sign` and the targets of the `watched` descriptors stay the same."""

    opener: Opener
    sign: object
    watched: dict[str, str]
    #: Those of them that are disks. The others are compared only in every second scan.
    of_disks: dict[str, str]
    #: The cgroup of the guest that it belongs to.
    scope: str | None = None
    is_guest: bool = False


class Scanner:
    """Scans again and again. Use it from one thread at a time.

    Reading all descriptors of all guests would cost as much as the rest of an idle agent. But a process that opens a
    disk either has more descriptors afterward, or has closed another one.
    """

    def __init__(self, proc: Path) -> None:
        self._proc = proc
        self._files = Sysfs(proc)
        self._scans = 0
        self._known: dict[str, _Process] = {}
        #: The disks in each mountinfo of a container.
        self._mounted: dict[str, tuple[bytes, frozenset[OpenDisk]]] = {}

    def scan(self) -> OpenDevices:
        """Return all guests, and the other processes that have a disk open."""
        self._scans += 1
        pids = [*filter(str.isdecimal, self._files.names("") or ())]
        before, self._known = self._known, {}
        is_complete = self._update(pids, before)
        if new := [pid for pid, process in self._known.items() if _has_new_disk(process, before.get(pid))]:
            time.sleep(_MOMENT_SECONDS)
            is_complete &= self._update(new, {pid: self._known.pop(pid) for pid in new})
        self._mounted = {pid: mounted for pid, mounted in self._mounted.items() if pid in self._known}
        return OpenDevices(tuple(self._openers()), is_complete=is_complete and bool(pids))

    def _update(self, pids: list[str], before: Mapping[str, _Process]) -> bool:
        """Read the processes that have changed. Return whether all could be read."""
        is_complete = True
        now, proc = int(time.monotonic()), str(self._proc)
        own = self._proc / "self/fd"
        size_is_count = own.exists() and own.stat().st_size > 0  # since Linux 6.2
        for pid in pids:
            directory = f"{proc}/{pid}"
            try:
                status = os.lstat(f"{directory}/fd")
                count = status.st_size if size_is_count else len(os.listdir(f"{directory}/fd"))  # noqa: PTH208 - faster
                # The id spreads the full readings. The inode is no sign, because it changes when caches shrink.
                period = (now + int(pid) * 97) // _REREAD_SECONDS
                sign = min(count, _MANY), period
                known = before.get(pid)
                self._known[pid] = known if known and self._holds(known, sign, directory) else self._read(pid, period)
            except GONE:
                continue
            except OSError:
                if Path(directory).exists():  # the kernel also denies the links of a process that has just ended
                    is_complete = False
        return is_complete

    def _holds(self, known: _Process, sign: object, directory: str) -> bool:
        if known.sign != sign or known.opener.is_young:
            return False
        watched = known.of_disks if self._scans % 2 else known.watched
        return not watched or targets(directory, watched) == watched

    def _read(self, pid: str, period: int) -> _Process:
        directory = f"{self._proc}/{pid}"
        descriptors = targets(directory)
        sign = min(len(descriptors), _MANY), period  # the kernel's count already includes an open() that still waits
        name = self._files.content(f"{pid}/comm") or b""
        cgroup = (self._files.content(f"{pid}/cgroup") or b"").decode(errors="replace")
        scope = scope_of(cgroup)
        is_guest = name.startswith((*QEMU_NAMES, b"lxc-start")) and is_trusted(Path(directory))
        # in a container, the path of a file is not that of the host
        is_of_vm = not scope.startswith("lxc") if scope else is_guest
        has_images = is_of_vm and name.startswith((*QEMU_NAMES, b"qemu-storage", b"swtpm"))
        is_probe = not is_guest and bool(_PROBES.fullmatch(name) or _PROBING_SERVICES.search(cgroup))
        disks = _open_disks(directory, descriptors, has_images=has_images, is_probe=is_probe)
        closing: tuple[str, ...]
        if is_probe or len(descriptors) >= _MANY:
            closing = ()
        elif is_guest:
            # QEMU keeps its other descriptors, but the client of a console or monitor can leave while a disk comes
            closing = ("socket:",)
        else:
            closing = ("socket:", "pipe:", "/")
        watched = {key: target for key, target in descriptors.items() if key in disks or target.startswith(closing)}
        ticks = start_ticks(self._files, pid) if disks else ""
        is_young = ticks.isdecimal() and age_seconds(int(ticks)) < YOUNG_SECONDS
        title = name.removesuffix(b"\n").decode(errors="replace")
        opener = Opener(pid, title, frozenset(disks.values()), ticks, is_probe=is_probe, is_young=is_young)
        return _Process(opener, sign, watched, {key: descriptors[key] for key in disks}, scope, is_guest)

    def _openers(self) -> Iterator[Opener]:
        """Yield each guest with the disks of the other processes in its cgroup, and then the remaining processes."""
        by_scope = defaultdict[str | None, list[Opener]](list)
        for process in self._known.values():
            if process.opener.disks and not process.is_guest:
                by_scope[process.scope].append(process.opener)
        for process in self._known.values():
            guest = self._container(process) if process.is_guest and process.opener.name == "lxc-start" else process
            if guest and guest.is_guest:
                helpers = by_scope.pop(guest.scope, ()) if guest.scope else ()
                further = [helper.disks for helper in helpers]
                yield replace(guest.opener, disks=guest.opener.disks.union(*further)) if further else guest.opener
        for openers in by_scope.values():
            yield from openers

    def _container(self, monitor: _Process) -> _Process | None:
        """Return `lxc-start` with the mounts and the cgroup of its container, None if /proc lists no children."""
        pid = monitor.opener.pid
        children = self._files.content(f"{pid}/task/{pid}/children")
        if children is None:
            return None
        for child in children.decode().split():
            init = self._known.get(child)
            if init is None or init.scope is None:  # a hook
                continue
            try:
                mountinfo = (self._proc / child / "mountinfo").read_bytes()
            except OSError:
                continue
            if child not in self._mounted or self._mounted[child][0] != mountinfo:
                self._mounted[child] = mountinfo, _mounted_disks(mountinfo)
            return replace(monitor, opener=replace(monitor.opener, disks=self._mounted[child][1]), scope=init.scope)
        return monitor


def _open_disks(
    process: str, descriptors: Mapping[str, str], *, has_images: bool, is_probe: bool
) -> dict[str, OpenDisk]:
    """Return the disks that a process has open, by descriptor. Only with `has_images` can a file be one."""
    disks = {}
    for descriptor, target in descriptors.items():
        if target[0] != "/" or target.startswith(_NO_DISKS) or target.endswith((".pid", ".log", ".lock")):
            continue
        if is_probe and target.startswith(_PATH_DEVICES):  # multipathd has thousands
            continue
        may_be_disk = target.startswith("/dev/") or (has_images and not is_firmware(target))
        if may_be_disk and (disk := open_disk(process, descriptor, target)):
            disks[descriptor] = disk
    return disks


def _has_new_disk(process: _Process, before: _Process | None) -> bool:
    """Return whether a program has opened a disk since the last scan."""
    opener = process.opener
    if not opener.disks or process.is_guest or opener.is_probe or opener.is_young:
        return False
    return before is None or not opener.disks <= before.opener.disks


def _mounted_disks(mountinfo: bytes) -> frozenset[OpenDisk]:
    """Return the devices and ZFS datasets of mounts. A container can choose the source of others, such as tmpfs."""
    disks = set()
    for line in mountinfo.decode(errors="replace").split("\n"):
        kind = line.partition(" - ")[2].partition(" ")[0]
        for mount in mount_entries([line]):
            if not mount.number.startswith("0:"):
                disks.add(OpenDisk(mount.source, mount.number, only_reads=mount.is_read_only))
            elif kind in ("btrfs", "zfs"):
                path = f"/dev/zvol/{mount.source}" if kind == "zfs" else mount.source
                disks.add(OpenDisk(path, only_reads=mount.is_read_only))
    return frozenset(disks)
