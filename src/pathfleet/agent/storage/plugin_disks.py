"""Learn which LUNs of this node are disks in the storages of plug-ins, and keep that over restarts."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Collection, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.cluster.platform.platform import Platform
from pathfleet.cluster.view.live import Live, NoView
from pathfleet.core.matrix.column import Column
from pathfleet.core.matrix.leaving import plugin_luns
from pathfleet.core.report.node_reading import NodeReading
from pathfleet.core.report.plugin_disks import PluginDisk
from pathfleet.core.report.users import GUEST, RESUMED, Users
from pathfleet.core.storage.storagecfg import Storage
from pathfleet.core.use.ended import unusable_luns
from pathfleet.errors import StoreError
from pathfleet.system.maps.sysfs import Sysfs
from pathfleet.system.process.state_file import KeptFile

#: How long the LUN of a deleted volume has to leave all nodes.
_DELETED_SECONDS: Final = 600
_SECTOR_BYTES: Final = 512


class _Content(Struct, frozen=True):
    """The file. Only `disks` are published.

    `copies`: the records of other nodes for the LUNs of this one, because a volume can be deleted while it is off.
    `failed`: the LUNs that failed while they were in use, and have not worked since.
    `used`: those in use now. They count as failed after a reboot, because a power cut can also stop the array.
    """

    disks: tuple[PluginDisk, ...] = ()
    version: int = 1
    copies: tuple[PluginDisk, ...] = ()
    failed: frozenset[str] = frozenset()
    used: frozenset[str] = frozenset()


def _works_since(wwid: str, lost_at: int, column: Column) -> bool:
    """Return whether a LUN has worked on a node since another lost it.

    After a power cut, the last report of a node can still count as current, so it must be newer. But a node on which
    a guest has booted with the LUN answers for it: if that node has crashed too, it keeps the outage itself.
    """
    if column.doubt or wwid not in column.maps or not column.maps[wwid].paths_active:
        return False
    if (column.spoke_at or 0) > lost_at:
        return True
    users = column.published.users or Users()
    return any(user.kind == GUEST and wwid in user.luns and user.instance != RESUMED for user in users.users)


class PluginDisks:
    """The records of one node. It reads configurations only after its guests changed, or while they lack a disk."""

    def __init__(
        self, node: str, platform: Platform, live: Live, sysfs: Sysfs, directory: Path, *, is_new_boot: bool
    ) -> None:
        self._node = node
        self._platform = platform
        self._live = live
        self._sysfs = sysfs
        self._file = KeptFile(directory, "plugin-disks", _Content(), if_damaged="leave")
        content = self._file.content
        self._own, self._copies, self._used = content.disks, content.copies, content.used
        self._failed = content.failed | content.used if is_new_boot else content.failed
        #: The running guests and the storages of the last reading, and the revision of the configurations.
        self._learned_from: object = None
        self._revision: str | None = None
        self._is_complete = True

    def known(self) -> dict[str, PluginDisk]:
        """Return by WWID the records of this node and of the others."""
        return plugin_luns(self._columns(), (*self._own, *self._copies))

    def has_failed(self, wwid: str, lost_at: int) -> bool:
        """Return whether a LUN failed under its guest on this node, even before a reboot, and works on no other."""
        if wwid not in self._failed:
            return False
        others = (column for column in self._columns() if column.node != self._node)
        return not any(_works_since(wwid, lost_at, column) for column in others)

    def _columns(self) -> Collection[Column]:
        try:
            return self._live.view.matrix.columns.values()
        except NoView:
            return ()

    def added_to(self, users: Users) -> Users:
        """Return a reading of the users with the records of this node."""
        return replace(users, plugin_disks=self._own)

    async def learn_from(self, users: Users, snapshot: NodeReading) -> Users:
        """Update the records from a reading of the users, and return it with them."""
        if self._platform.has_guests and users.by_open_devices and not snapshot.failing:
            with suppress(StoreError):  # the next reading tries again
                await self._follow(users, snapshot)
        self._own = tuple(disk for disk in self._own if disk.volumes or time.time() - disk.time < _DELETED_SECONDS)
        if self._platform.has_guests and not snapshot.failing:
            self._note_failures(users, snapshot)
            self._copy_records(snapshot)
        await self._keep()
        return self.added_to(users)

    def _note_failures(self, users: Users, snapshot: NodeReading) -> None:
        self._used = users.used_luns.intersection(disk.wwid for disk in self._own)
        deleted = {disk.wwid for disk in self._own if not disk.volumes}
        self._failed = ((self._failed | self._used) & unusable_luns(snapshot)) - deleted

    def _copy_records(self, snapshot: NodeReading) -> None:
        if columns := self._columns():
            copies = {disk.wwid: disk for disk in self._copies if disk.wwid in snapshot.luns.gone}
            published = plugin_luns(columns)
            copies |= {wwid: published[wwid] for wwid in published.keys() & snapshot.devices.keys()}
            self._copies = tuple(copies[wwid] for wwid in sorted(copies.keys() - {disk.wwid for disk in self._own}))

    async def _follow(self, users: Users, snapshot: NodeReading) -> None:
        storages = self._live.files.storages.storages if self._live.ready else await self._platform.storages()
        if not (self._own or any(storage.is_plugin for storage in storages.values())):
            return
        inputs = {user for user in users.users if user.kind == GUEST}, storages
        has_changed = inputs != self._learned_from
        if self._is_complete and not has_changed:
            return
        revision = await self._platform.guests_revision()
        if has_changed or revision is None or revision != self._revision:
            await self._learn(users, snapshot, storages)
            self._learned_from, self._revision = inputs, revision

    async def _learn(self, users: Users, snapshot: NodeReading, storages: Mapping[str, Storage]) -> None:
        from pathfleet.core.view.luns.plugin_disks import DiskClues, learn  # noqa: PLC0415 - only plug-ins need it

        if guests := await self._platform.guests():
            names = {verdict.map.uuid: verdict.map.name for verdict in snapshot.verdicts}
            sizes = await asyncio.to_thread(self._size_bytes, snapshot.devices)
            learned = learn(
                DiskClues(users, guests, storages, names, sizes), self._own, self.known(), int(time.time())
            )
            self._own, self._is_complete = learned.disks, learned.is_complete

    def _size_bytes(self, devices: Mapping[str, str]) -> dict[str, int]:
        sectors = {wwid: self._sysfs.text(f"block/{device}/size") or "" for wwid, device in devices.items()}
        return {wwid: int(text) * _SECTOR_BYTES for wwid, text in sectors.items() if text.isdecimal()}

    async def _keep(self) -> None:
        await self._file.keep(_Content(self._own, copies=self._copies, failed=self._failed, used=self._used))
