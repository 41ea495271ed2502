"""Tasks on volume groups and volumes. Each checks the node first and rejects what would lose data."""

from __future__ import annotations

import asyncio
import ctypes
import fcntl
import os
import struct
import time
from collections.abc import Callable
from functools import cache
from typing import Final

from pathfleet.core.storage import tasks, volumes
from pathfleet.core.storage.tasks import MadeGroup, Zeroed
from pathfleet.core.storage.volumes import Group, LogicalVolume
from pathfleet.errors import Busy, Refused
from pathfleet.executor.storage.map_tasks import MapWork, listed
from pathfleet.system.disks.blank import data_on
from pathfleet.system.process import program
from pathfleet.system.process.deadlines import waited
from pathfleet.system.process.program import Runner
from pathfleet.system.storage.lvm import LVM

_ZERO_SECONDS: Final = 10.0
#: Includes the last piece and the flush of the array's cache.
_ZEROED_SECONDS: Final = 40.0
_ZERO_BYTES: Final = 64 * 1024 * 1024
#: The pieces under a limit, as in Proxmox VE, and their alignment.
_PACED_BYTES: Final = 1024 * 1024
_BLOCK: Final = 4096
#: linux/fs.h: _IO(0x12, 127), with a range of two 64-bit numbers.
_BLKZEROOUT: Final = 0x127F
_RANGE: Final = struct.Struct("=QQ")
#: linux/falloc.h: FALLOC_FL_PUNCH_HOLE with FALLOC_FL_KEEP_SIZE.
_PUNCH_HOLE: Final = 0x03


def zero_range(file: int, offset: int, length: int) -> None:
    """Write zeros to a device, which can do that without a transfer. Raises OSError."""
    fcntl.ioctl(file, _BLKZEROOUT, _RANGE.pack(offset, length))


def unmap_range(file: int, offset: int, length: int) -> bool:
    """Let the array make a range read as zeros, for which it may release the space. Return whether it did.

    Unlike a discard, this guarantees zeros or fails (`blkdev_fallocate`). BLKZEROOUT keeps the space allocated.
    """
    return bool(_libc().fallocate64(file, _PUNCH_HOLE, ctypes.c_int64(offset), ctypes.c_int64(length)) == 0)


@cache
def _libc() -> ctypes.CDLL:
    return ctypes.CDLL(None)


class GroupWork:
    """Runs tasks on groups and volumes. A task that raises PathfleetError lost no data."""

    def __init__(
        self, maps: MapWork, *, run: Runner = program.ended, zero: Callable[[int, int, int], None] = zero_range
    ) -> None:
        self._maps = maps
        self._run = run
        self._zero = zero

    async def create_group(self, wwid: str, vgname: str) -> MadeGroup:
        """Create a group on a map without data, or adopt it if it exists there."""
        lvm = await self._maps.lvm()
        if existing := await self._existing_group(lvm, wwid, vgname):
            return MadeGroup(existing, adopted=True)
        return MadeGroup(await lvm.create_group(vgname, wwid), adopted=False)

    async def check_new_group(self, wwid: str, vgname: str) -> tasks.Done:
        """Raise what `create_group` raises before it writes."""
        lvm = await self._maps.lvm()
        if not await self._existing_group(lvm, wwid, vgname):
            await lvm.refuse_name_in_use(vgname)
        return tasks.Done()

    async def _existing_group(self, lvm: LVM, wwid: str, vgname: str) -> Group | None:
        """Return the group of this name on a map, or None if the map is blank. Raises Refused for any other map."""
        found = await self._maps.found(wwid)
        verdict = await self._maps.verdict(wwid)
        if verdict is None or verdict.active < 2:
            count = verdict.active if verdict else 0
            raise Refused(f"LUN {wwid} has {count} usable paths on this node; a volume group needs at least 2")
        await self._maps.refuse_queueing(wwid)
        await self._maps.refuse_strays(wwid)
        on_it = await lvm.disks(wwid)
        if any(disk.group == vgname for disk in on_it):
            await lvm.volumes(vgname)  # this fails for an exported group
            return await lvm.group(vgname)
        if on_it:
            owner = f"group {on_it[0].group}" if on_it[0].group else "LVM, but no group (`pvremove` frees it)"
            raise Busy(f"LUN {wwid} belongs to {owner}; nothing was changed")
        if users := await self._maps.holders(found.device):
            raise Busy(f"LUN {wwid} is in use by {listed(users)}; nothing was changed")
        if data := await data_on(self._maps.node(found.device), run=self._run):
            raise Busy(
                f"LUN {wwid} has {data}; nothing was changed. Another system may use it, so check its mapping on the"
                " array. A new storage needs an empty LUN"
            )
        return None

    async def notice_group(self, wwid: str) -> tasks.Done:
        """Make the node's own LVM commands see a new group. Without a usable map, LVM looks when that appears."""
        verdict = await self._maps.verdict(wwid)
        if verdict and verdict.active:
            await (await self._maps.lvm()).notice(wwid)
        return tasks.Done()

    async def free_volume(self, lvm: LVM, vgname: str, name: str) -> LogicalVolume:
        """Deactivate a volume on this node, unless it is in use. Its data stays. Raises Busy, NotFound."""
        volume = await lvm.volume(vgname, name)
        if volume.active:
            device = (await asyncio.to_thread(self._maps.node(volume.path).resolve)).name
            users = await self._maps.holders(device) if device.startswith("dm-") else ()
            if users or volume.open:
                raise Busy(f"volume {vgname}/{name} is in use by {listed(users) or 'a process'}; stop that first")
            await lvm.deactivate(vgname, name)
        return volume

    async def create_temporary(self, lvm: LVM, task: tasks.CreateTemporary) -> LogicalVolume:
        """Create a temporary volume. Raises Refused if its extents would not suit the volume that it extends."""
        volumes.check_names(task.vgname, task.name)
        if task.extends and not await lvm.is_linear(task.vgname, task.extends):
            raise Refused(
                f"volume {task.extends} has stripes, mirrors or a cache, so pathfleet cannot zero its added space;"
                " nothing was changed: use the tool that created it"
            )
        return await lvm.create_volume(task.vgname, task.name, task.size, task.tags)

    async def ready_to_zero(self, task: tasks.ZeroVolume | tasks.ZeroTemporary) -> LogicalVolume:
        """Return the volume to overwrite, active and with its current size."""
        lvm = await self._maps.lvm()
        volume = await lvm.volume(task.vgname, task.name)
        if task.offset == 0 and volume.active:  # it may have a user, or an old size
            await self.free_volume(lvm, task.vgname, task.name)
            volume = await lvm.volume(task.vgname, task.name)
        return volume if volume.active else await lvm.activate(task.vgname, task.name)

    async def zero(self, vgname: str, volume: LogicalVolume, offset: int, rate: int | None = None) -> Zeroed:
        """Overwrite the next part of a volume with zeros, from `offset` for some seconds, and return how far it got.

        `rate` limits the bytes per second, unless the array can write zeros without a transfer.
        """
        end = await waited(f"group {vgname}", lambda: self._write_zeros(volume, offset, rate), seconds=_ZEROED_SECONDS)
        return Zeroed(end, volume.size)

    def _write_zeros(self, volume: LogicalVolume, offset: int, rate: int | None) -> int:
        """Write zeros from `offset` until the volume or the time ends, and return the next offset. Raises Refused."""
        path = self._maps.node(volume.path)
        size = volume.size
        first_offset = offset
        began = time.monotonic()
        end = began + _ZERO_SECONDS
        # `saferemove` must overwrite data, which the array could keep after an unmap
        may_unmap = volumes.is_temporary(volume.name)
        # the limit is only for zeros that the node must send
        rate = max(rate, _BLOCK) if rate and not self._maps.writes_zeros(path) else None
        piece = min(_PACED_BYTES, rate // _BLOCK * _BLOCK) if rate else _ZERO_BYTES
        try:
            # O_EXCL fails while the device is mounted or another device is built on it
            file = os.open(path, os.O_WRONLY | os.O_EXCL | os.O_CLOEXEC)
            try:
                while offset < size and time.monotonic() < end:
                    length = min(piece, size - offset)
                    # after one failure, write zeros instead
                    may_unmap = may_unmap and unmap_range(file, offset, length)
                    if not may_unmap:
                        self._zero(file, offset, length)
                    offset += length
                    if rate:
                        time.sleep(max(0, began + (offset - first_offset) / rate - time.monotonic()))
                os.fsync(file)
            finally:
                os.close(file)
        except OSError as error:
            raise Refused(f"cannot overwrite {path} at {offset}: {error.strerror}") from error
        return min(offset, size)
