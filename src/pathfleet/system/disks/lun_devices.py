"""Read and change a LUN's devices in the kernel: find its map, its paths and their users, rescan and delete paths.

All calls are synchronous and belong in threads. Those that ask, rescan or delete a disk wait for the array, so run
them through system.waiting. Only multipathd removes maps, because it knows whether that is safe.
"""

from __future__ import annotations

import contextlib
import errno
import os
import re
from collections.abc import Callable, Iterable
from functools import cache
from pathlib import Path
from typing import Final, TypeVar

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.maps.dmstatus import unmangled
from pathfleet.core.maps.nvme import Namespace, is_namespace
from pathfleet.core.report.users import POOL
from pathfleet.core.storage import identity, volumes
from pathfleet.core.storage.tasks import Holder, PathSeen
from pathfleet.errors import Busy, CannotTell
from pathfleet.system.disks import scsi
from pathfleet.system.fabric.nvme import Namespaces
from pathfleet.system.facts.path_agreement import rejects_requests
from pathfleet.system.maps.sysfs import MapDevice, Sysfs
from pathfleet.system.storage.stack import Layer, Stacks, by_device, host_mounts, unescaped
from pathfleet.system.storage.zfs import Pools
from pathfleet.system.use.descriptors import targets

_T = TypeVar("_T")
#: By the kernel's name of a device, the kind and the name of each swap area and process that has it open.
_Openers = dict[str | None, list[tuple[str, str]]]

_HCTL: Final = re.compile(r"[0-9]+:[0-9]+:[0-9]+:[0-9]+")
#: The transports whose adapters find new LUNs by a scan.
_SCANNED: Final = ("fc", "iscsi", "sas")
#: Errors from opening a disk that does not respond or disappears. The kernel checks for an exclusive holder first.
_SILENT: Final = (errno.ENXIO, errno.ENODEV, errno.EIO, errno.ENOMEDIUM)


class FoundMap(Struct, frozen=True):
    """A map or a namespace in the kernel: `dm-N` or `nvmeXnY`, its name, its size in bytes, its path devices."""

    device: str
    name: str
    size: int | None
    paths: tuple[PathSeen, ...]
    native: bool = False


class Lun:
    """The LUNs in this node's kernel. `sysfs`, `proc` and `dev` are the mount points."""

    def __init__(self, sysfs: Path = Path("/sys"), proc: Path = Path("/proc"), dev: Path = Path("/dev")) -> None:
        self._sysfs = Sysfs(sysfs)
        self._block = sysfs / "block"
        #: Includes partitions.
        self._all = sysfs / "class/block"
        self._scsi_hosts = sysfs / "class/scsi_host"
        self._controllers = sysfs / "class/nvme"
        self._proc = proc
        self._dev = dev
        self._nodes = dev.resolve()

    @property
    def sysfs(self) -> Sysfs:
        """The sysfs that shows these LUNs."""
        return self._sysfs

    def find(self, wwid: str) -> FoundMap | None:
        """Return a LUN's map or namespace, or None if the kernel has none. Raises CannotTell."""
        found = self.mapped().get(wwid)
        if found is None:
            return self._namespace(wwid)
        paths = tuple(map(self.path, found.slaves or ()))
        return FoundMap(found.dm, found.name or wwid, self._sysfs.size_bytes(found.dm), paths)

    def _namespace(self, wwid: str) -> FoundMap | None:
        found = self.namespaces().get(wwid) if is_namespace(wwid) else None
        if found is None:
            return None
        paths = tuple(self.path(path.dev) for path in found.paths)
        return FoundMap(found.sysfs, wwid, self._sysfs.size_bytes(found.sysfs), paths, native=True)

    def namespaces(self) -> dict[str, Namespace]:
        """Return by WWID the NVMe namespaces with a disk whose paths the kernel handles. Raises CannotTell."""
        reading = Namespaces(self._sysfs).read()
        if reading.error:
            raise CannotTell(reading.error)
        return {each.uuid: each for each in reading.namespaces if each.uuid and each.sysfs}

    def controllers(self) -> dict[str, str]:
        """Return the NVMe controllers of fabrics with their transport."""
        return {each.name: f"nvme-{each.association.transport}" for each in Namespaces(self._sysfs).read().controllers}

    def mapped(self) -> dict[str, MapDevice]:
        """Return the maps in the kernel by WWID. Raises CannotTell."""
        maps = self._sysfs.multipath_maps()
        if maps is None:
            raise CannotTell(f"cannot read {self._block}")
        return maps

    def node(self, device: str) -> Path:
        """Return the device node of `dm-N`, or an absolute path unchanged."""
        return self._dev / device

    def number(self, device: str) -> tuple[str, str]:
        """Return the major and minor number of a device. Raises CannotTell."""
        major, colon, minor = (self._text(device, "dev") or "").partition(":")
        if not (colon and major.isdigit() and minor.isdigit()):
            raise CannotTell(f"cannot read the device number of {device} from {self._all / device / 'dev'}")
        return major, minor

    def link(self, wwid: str, device: str) -> bool:
        """Check whether udev's link to the LUN's map leads to this device."""
        link = self._dev / volumes.map_path(wwid, native=device.startswith("nvme")).removeprefix("/dev/")
        return link.resolve().name == device

    def links(self, devices: Iterable[str]) -> tuple[str, ...]:
        """Return udev's names in /dev/disk for these devices and their partitions."""
        stacks = Stacks(self._sysfs, {})
        parts = [part for device in devices for part in stacks.parts(device)]
        names = {part.name for part in parts}
        for part in parts:
            names.update(
                layer.name for layer in stacks.above(part) if layer.is_partition or _kind(layer) == "partition"
            )
        found = []
        for link in self._dev.glob("disk/by-*/*"):
            with contextlib.suppress(OSError):  # udev has just removed it
                if link.readlink().name in names:
                    found.append(f"/dev/{link.relative_to(self._dev)}")
        return tuple(sorted(each for each in found if each.isprintable()))

    def writes_zeros(self, path: Path) -> bool:
        """Return whether the array behind a device writes zeros without a transfer."""
        return (self._text(path.resolve().name, "queue/write_zeroes_max_bytes") or "0") != "0"

    def path(self, name: str) -> PathSeen:
        """Return the current state of a path device."""
        with contextlib.suppress(OSError):
            target = (self._all / name / "device").resolve().name
            return PathSeen(name, target if _HCTL.fullmatch(target) else None, self._sysfs.size_bytes(name))
        return PathSeen(name, None, None)

    def model(self, name: str) -> str | None:
        """Return the vendor and the product of a disk, None if they are unknown."""
        words = (self._sysfs.text(f"block/{name}/device/{file}") for file in ("vendor", "model"))
        return " ".join(filter(None, words)) or None

    def paths_of(self, wwid: str) -> tuple[PathSeen, ...]:
        """Return the disks of a LUN, with or without a map. Raises CannotTell."""
        return tuple(map(self.path, self.disks().get(wwid, ())))

    def disks(self) -> dict[str, tuple[str, ...]]:
        """Return the disks of all LUNs by WWID, with or without a map. Raises CannotTell."""
        wwids = self._sysfs.luns()
        if wwids is None:
            raise CannotTell(f"cannot read {self._block}")
        return wwids

    def is_stale(self, path: PathSeen) -> bool:
        """Return whether the target of a disk denies its LUN. This sends only INQUIRY, so a guest may use the disk."""
        return path.hctl is not None and bool(self._ask(path.device, scsi.is_denied))

    def is_served(self, name: str) -> bool | None:
        """Return True if a path of a map is ready, False if its target denies the LUN, and None otherwise."""
        return self._ask(name, scsi.is_served)

    def completes_io(self, name: str) -> bool:
        """Return whether I/O on a path of a map ends now. One that takes no SCSI commands counts as ready."""
        is_ready = self._ask(name, scsi.completes_io) if self._is_scsi(name) else (self._all / name).exists()
        return bool(is_ready) and not rejects_requests(self._sysfs, name)

    def rejecting(self, paths: Iterable[str]) -> tuple[str, ...]:
        """Return the paths of a map that are ready, but have size 0 or a lower limit for requests."""
        ready = (path for path in paths if not self._is_scsi(path) or self._ask(path, scsi.completes_io))
        return tuple(path for path in ready if rejects_requests(self._sysfs, path))

    def leads_to(self, name: str, wwid: str) -> str | None:
        """Return the WWID that a path of this LUN gives now, None without an answer."""
        page = self._ask(name, lambda node: scsi.identification(str(node))) or b""
        return identity.answer(wwid, page, self._sysfs.content(f"block/{name}/device/vpd_pg83") or b"")

    def was_identified(self, name: str, wwid: str) -> bool:
        """Return whether a path gave a WWID of this type when the kernel scanned it. Some devices never do."""
        page = self._sysfs.content(f"block/{name}/device/vpd_pg83") or b""
        return self._is_scsi(name) and identity.answer(wwid, page, page) is not None

    def _is_scsi(self, name: str) -> bool:
        return name.startswith("sd") and self._text(name, "removable") == "0"

    def _ask(self, name: str, command: Callable[[Path], _T]) -> _T | None:
        with contextlib.suppress(OSError):
            if self._text(name, "device/state") == "running":  # the kernel holds or rejects commands to all others
                return command(self._dev / name)
        return None

    def partitions(self, device: str) -> tuple[str, ...]:
        """Return the devices `dm-N` that kpartx made of the partitions of a map."""
        stacks = Stacks(self._sysfs, {})
        above = (layer for part in stacks.parts(device) for layer in stacks.above(part, 1))
        return tuple(layer.name for layer in above if _kind(layer) == "partition")

    def adapters(self) -> dict[str, str]:
        """Return the SCSI hosts that connect LUNs, such as `host3`, with their transport."""
        found = {kind: self._sysfs.names(f"class/{kind}_host") or () for kind in _SCANNED}
        return {name: kind for kind, names in found.items() for name in names}

    def scan(self, adapter: str) -> None:
        """Look for new LUNs on all targets of a SCSI host, or on an NVMe controller. Raises CannotTell."""
        if adapter.startswith("nvme"):
            self._put(self._controllers / adapter / "rescan_controller", b"1", f"scan {adapter}")
            return
        self._put(self._scsi_hosts / adapter / "scan", b"- - -", f"scan {adapter}")

    def users(self, device: str) -> tuple[Holder, ...]:
        """Return the users of a device and the devices on top of it: kernel holders, mounts, swap, processes."""
        return self.users_by_device([device])[device]

    def users_by_device(self, devices: Iterable[str]) -> dict[str, tuple[Holder, ...]]:
        """Return the `users` of each device, from one reading of the mounts and the processes."""
        stacks = self._stacks()
        openers = self._openers()
        return {device: self._users_in(device, stacks, openers) for device in devices}

    def _users_in(self, device: str, stacks: Stacks, openers: _Openers) -> tuple[Holder, ...]:
        above: dict[str, str] = {}
        found: dict[Holder, None] = {}
        for part in stacks.parts(device):
            for layer in (part, *stacks.above(part)):
                title = above[layer.name] = layer.name if layer is part else _title(layer)
                if layer is not part and not layer.is_partition:
                    found[Holder(_kind(layer), title, part.name)] = None
                found |= dict.fromkeys(Holder("mount", place, title) for place in stacks.mounts(layer))
        if stacks.unreadable:
            raise CannotTell(f"cannot read {self._sysfs.root / stacks.unreadable[0]}")
        # guests and backup tools can use a disk as /dev/sgN
        generic = dict.fromkeys(self._names(device, "device/scsi_generic"), device)
        if device.startswith("nvme"):
            generic[device.replace("nvme", "ng")] = device
        for name, title in (above | generic).items():
            found |= dict.fromkeys(Holder(kind, opener, title) for kind, opener in openers.get(name, ()))
        return tuple(found)

    def _stacks(self) -> Stacks:
        mounts = host_mounts(self._proc)
        if mounts is None:
            raise CannotTell(f"cannot read {self._proc / 'self/mountinfo'}")
        # only root can follow udev's links
        named = (
            replace(each, source=f"/dev/{name}") if (name := self._named(each.source)) else each for each in mounts
        )
        return Stacks(self._sysfs, by_device(named), self._sysfs.names("block") or ())

    def rescan(self, name: str) -> None:
        """Reread the size of a path device from the array. Raises CannotTell."""
        # if the array refuses, the kernel sets the size to 0 (sd.c, read_capacity_error), and the path is useless
        if self._is_scsi(name) and not self._ask(name, scsi.tells_size):
            raise CannotTell(f"path {name} does not tell its size, so it was not rescanned; see `pathfleet maps`")
        attribute = "device/rescan_controller" if name.startswith("nvme") else "device/rescan"
        self._write(name, attribute, "rescan")

    def delete(self, path: PathSeen, wwid: str, *, seen: bool = False) -> str | None:
        """Delete a path device. Return the reason if it stays. Raises Busy if it is in use.

        A name such as sdb may belong to another LUN by now, so the device is checked first. `seen`: it was a path of
        the LUN's map, which counts only if sysfs has no WWID for it.
        """
        if not (self._all / path.device).exists():
            return f"{path.device} did not exist"
        if path.device.startswith("nvme"):
            return f"{path.device} is an NVMe namespace; it disappears when you unmap it on the array"
        hctl = self.path(path.device).hctl
        current = self._sysfs.wwid(path.device)
        if current not in (wwid, None) or hctl != path.hctl or hctl is None:
            return f"{path.device} is another device now ({current or hctl}), so it was not deleted"
        if current is None and not seen:
            return (
                f"{path.device} has no readable WWID and was not a path of a map flushed here, so it was not deleted;"
                f" if it is a path of the LUN: `echo 1 > /sys/block/{path.device}/device/delete`"
            )
        if users := self.holding(path.device):
            raise Busy(f"path {path.device} is in use by {'; '.join(map(str, users))}; stop that first")
        self._refuse_held(path.device)
        self._write(path.device, "device/delete", "delete")
        return None

    def holding(self, *devices: str) -> tuple[Holder, ...]:
        """Return the users of path devices without a map, or of their partitions. Raises CannotTell."""
        for device in devices:
            if self._sysfs.names(f"block/{device}") is None:
                raise CannotTell(f"cannot read {self._block / device}")
        return without_map(user for users in self.users_by_device(devices).values() for user in users)

    def namespace_users(self, device: str) -> tuple[Holder, ...]:
        """Return the users of a namespace, also those that sysfs and /proc do not list. Raises CannotTell."""
        return self.holding(device) or self.kernel_users(device)

    def kernel_users(self, device: str) -> tuple[Holder, ...]:
        """Return the user in the kernel that holds a device exclusively. Raises CannotTell."""
        try:
            self._refuse_held(device)
        except Busy:
            return (self.pool_on(device) or Holder("opened", "by the kernel, for example by ZFS or Btrfs", device),)
        return ()

    def pool_on(self, device: str) -> Holder | None:
        """Return the imported ZFS pool whose label a device has. A clone has it too, so this proves no use."""
        pools = Pools(self._sysfs)
        for part in Stacks(self._sysfs, {}).parts(device):
            if name := pools.of_label(part):
                return Holder(POOL, name, device)
        return None

    def _refuse_held(self, device: str) -> None:
        """Raise Busy for holders that sysfs and /proc do not list, such as ZFS, Btrfs and LIO."""
        try:
            # holders in the kernel open the device exclusively, so O_EXCL fails: open(2), blkdev_get_by_path
            os.close(os.open(self._dev / device, os.O_RDONLY | os.O_EXCL | os.O_NONBLOCK | os.O_CLOEXEC))
        except OSError as error:
            if error.errno == errno.EBUSY:
                raise Busy(
                    f"path {device} is in use by the kernel, for example by ZFS, Btrfs or an iSCSI target; stop that"
                    " first"
                ) from error
            if error.errno not in _SILENT:
                raise CannotTell(
                    f"cannot check whether {device} is in use: {self._dev / device}: {error.strerror}"
                ) from error

    def _openers(self) -> _Openers:
        openers: _Openers = {}
        for line in filter(str.strip, self._lines("swaps")):
            source = line.split()[0]
            openers.setdefault(self._named(unescaped(source)), []).append(("swap", source))
        named = cache(self._named)  # most processes have /dev/null open
        for process in self._proc.glob("[0-9]*"):
            with contextlib.suppress(OSError):
                names = {named(target) for target in targets(process).values()} - {None}
                comm = (process / "comm").read_text(errors="replace").strip()[:32] if names else ""
                for name in names:
                    openers.setdefault(name, []).append(("process", f"{comm} ({process.name})"))
        return openers

    def _named(self, source: str) -> str | None:
        """Return the kernel name of a device node, or None for any other path, such as a file in /dev/shm."""
        if not source.startswith("/dev/"):
            return None
        with contextlib.suppress(OSError, RuntimeError):
            node = (self._dev / source.removeprefix("/dev/")).resolve()
            return node.name if node.parent == self._nodes else None
        return None

    def _lines(self, name: str) -> list[str]:
        try:
            return (self._proc / name).read_text("utf-8", errors="replace").splitlines()
        except OSError as error:
            raise _unreadable(self._proc / name, error) from error

    def _text(self, device: str, attribute: str) -> str | None:
        return self._sysfs.text(f"class/block/{device}/{attribute}")

    def _names(self, device: str, attribute: str) -> list[str]:
        try:
            return sorted(entry.name for entry in (self._all / device / attribute).iterdir())
        except FileNotFoundError:
            return []
        except OSError as error:
            raise _unreadable(self._all / device / attribute, error) from error

    def _write(self, name: str, attribute: str, action: str) -> None:
        self._put(self._all / name / attribute, b"1", f"{action} path {name}")

    def _put(self, attribute: Path, text: bytes, action: str) -> None:
        try:
            file = os.open(attribute, os.O_WRONLY | os.O_CLOEXEC)
            try:
                os.write(file, text)
            finally:
                os.close(file)
        except OSError as error:
            raise CannotTell(f"cannot {action}: {error.strerror}; check the paths with `pathfleet maps`") from error


def without_map(holders: Iterable[Holder]) -> tuple[Holder, ...]:
    """Return the users of a disk without a map. Partitions made by kpartx count, because no flush removes them."""
    return tuple(replace(holder, kind="device") if holder.kind == "partition" else holder for holder in holders)


def _unreadable(file: Path, error: OSError) -> CannotTell:
    return CannotTell(f"cannot read {file}: {error.strerror}")


def _kind(layer: Layer) -> str:
    uuid = layer.uuid or ""
    return "volume" if uuid.startswith("LVM-") else "partition" if re.match(r"part\d+-", uuid) else "device"


def _title(layer: Layer) -> str:
    if layer.mapped is None:
        return layer.name
    return volumes.volume_of_dm(unmangled(layer.mapped)) if _kind(layer) == "volume" else unmangled(layer.mapped)
