"""Allocate, resize, free, activate and list the volumes of a storage.

Changes of a volume group run under its locks, see `cluster._store.locks`.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterable
from contextlib import AsyncExitStack
from shlex import quote
from typing import Literal

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.cluster._client.node_tasks import InUse, Nodes, Step, Stopped, Tell, ask, names, refuse_silent
from pathfleet.cluster._config import config_files, namespaces
from pathfleet.cluster._config.record import noted
from pathfleet.cluster._platform import guest_changes
from pathfleet.cluster._platform.platform import platform_of
from pathfleet.cluster._storage import guard, silent_nodes
from pathfleet.cluster._storage import storages as storage
from pathfleet.cluster._storage.unfinished_work import tracked
from pathfleet.cluster._store import locks
from pathfleet.cluster._view import live
from pathfleet.core._guests.usage import Target
from pathfleet.core._maps.listing import MapRow
from pathfleet.core._storage import tasks, volumes
from pathfleet.core._storage.storagecfg import Storage, Unfit
from pathfleet.core._storage.tasks import Zeroed
from pathfleet.core._storage.unfinished_work import Work
from pathfleet.core._storage.volumes import DOOMED, Group, LogicalVolume
from pathfleet.core._text import typed_names
from pathfleet.core._text.quantities import size_text
from pathfleet.errors import NotFound, PathfleetError, Refused
from pathfleet.store import Store

_MIB = 1024 * 1024

#: Returns the maps of this node. Raises PathfleetError.
Maps = Callable[[], Awaitable[list[MapRow]]]


class Wanted(Struct, frozen=True):
    """A new volume: its size in bytes, and its name or its guest."""

    size: int
    name: str | None = None
    vmid: int | None = None

    def named(self, taken: Iterable[str]) -> tuple[str, tuple[str, ...]]:
        """Return its name and tags. Raises Unfit for a name that does not match the guest."""
        # with `tagged_only`, Proxmox VE lists no volume without the tag
        guest = self.vmid or volumes.owner_in(self.name or "")
        tags = () if guest is None else (f"pve-vm-{guest}",)
        if self.name is None:
            if self.vmid is None:
                raise Unfit({"name": "give a name or the ID of a guest"})
            return volumes.free_name(self.vmid, frozenset(taken)), tags
        if self.vmid is not None and volumes.owner_in(self.name) != self.vmid:
            raise Unfit({"name": f"the name for guest {self.vmid} must start with vm-{self.vmid}-, not {self.name}"})
        if self.name.startswith(DOOMED):
            raise Unfit(
                {"name": f"{self.name}: the prefix {DOOMED} is reserved for volumes that are being overwritten"}
            )
        if volumes.format_of(self.name) != "raw":
            raise Unfit({"name": f"{self.name} names a qcow2 image, but the volume would be raw; use `pvesm alloc`"})
        return self.name, tags


class Volume(Struct, frozen=True, rename="kebab"):
    """A volume on a node: a map, or a logical volume. `size` in bytes, null if unknown.

    A map has its `health` and the `storages` on it. A logical volume is `active` on the node or not, and may have the
    guest `vmid` in its name. Only a raw one of the `kind` plain can be resized and freed.
    """

    volid: str
    name: str
    size: int | None
    path: str
    format: Literal["raw", "qcow2"] = "raw"
    content: Literal["images"] = "images"
    health: str | None = None
    storages: list[str] = []
    active: bool | None = None
    vmid: int | None = None
    kind: str | None = None


class StorageStatus(Struct, frozen=True):
    """A storage on a node, sizes in bytes. A multipath storage has no free space, because nothing is allocated in it.

    `total` and `used` are null if unknown. `reason` explains why the storage is not `active`.
    """

    type: str
    content: str
    enabled: bool
    active: bool
    shared: bool
    total: int | None
    used: int | None
    avail: int | None
    reason: str | None = None


def logical(storage_name: str, each: LogicalVolume) -> Volume:
    """Return a logical volume as a volume of its storage."""
    return Volume(
        f"{storage_name}:{each.name}", each.name, each.size, each.path, volumes.format_of(each.name),
        active=each.active, vmid=volumes.owner_in(each.name), kind=each.kind,
    )  # fmt: skip


class Volumes:
    """The volumes of storages, seen and changed from node `here`.

    All methods raise NotFound, BadRequest, Refused, StoreError, and the executor's PathfleetError.
    """

    def __init__(self, store: Store, nodes: Nodes, here: str) -> None:
        self._store = store
        self._nodes = nodes
        self._here = here

    async def content(self, place: Storage, maps: Maps) -> list[Volume]:
        """Return the volumes of a storage on this node, without the snapshots of qcow2 images."""
        if place.kind != "multipath":
            listed = await self._listed(storage.group_of(place))
            snapshots = {each for name in listed for each in volumes.snapshots_of(name, listed)}
            return [logical(place.id, each) for name, each in listed.items() if name not in snapshots]
        consumers = await config_files.consumers(self._store)
        return [
            Volume(
                f"{place.id}:{row.wwid}", row.alias or row.wwid, row.size,
                volumes.map_path(row.wwid, native=row.nvme is not None),
                health=row.health, storages=consumers.get(row.wwid, []),
            )
            for row in await maps()
            if row.wwid
        ]  # fmt: skip

    async def status(self, place: Storage, maps: Maps) -> StorageStatus:
        """Return the size and the state of a storage on this node. An error becomes its `reason`."""
        kinds = ",".join(sorted(place.content)) or "none"
        try:
            if place.kind == "lvm":
                group = await self._nodes.do(self._here, tasks.GroupStatus(storage.group_of(place)))
                used, lack = group.size - group.free, "disks of the group are missing" if group.partial else None
                return StorageStatus(place.kind, kinds, True, not lack, True, group.size, used, group.free, lack)
            sizes = [row.size for row in await maps()]
        except PathfleetError as error:
            return StorageStatus(place.kind, kinds, True, False, True, None, None, None, str(error))
        known = [size for size in sizes if size is not None]
        total = sum(known) if len(known) == len(sizes) else None
        return StorageStatus(place.kind, kinds, True, True, True, total, total, 0)

    async def allocate(self, name: str, wanted: Wanted) -> LogicalVolume:
        """Create an empty, inactive volume."""
        place = await storage.on_node(self._store, name, self._here)
        group = storage.group_of(place)
        async with locks.of_group(self._store, group) as held:
            chosen, tags = wanted.named(await self._listed(group))
            volumes.check_names(group, chosen)
            async with noted(self._store, f"allocated volume {name}:{chosen} of {size_text(wanted.size)}"):
                held.begin()
                return await self._nodes.do(self._here, tasks.CreateVolume(group, chosen, wanted.size, tags))

    async def resizing(self, volid: str, size: int) -> tuple[LogicalVolume, tuple[str, ...]]:
        """Return a volume and the warnings against `resize`, and change nothing."""
        place, name = await self._found(volid)
        group, known = storage.group_of(place), (await storage.read(self._store)).storages.storages
        volume = await self._changeable(group, name)
        return volume, await guest_changes.resizing(
            self._store, known, f"{group}/{name}", size
        ) if size > volume.size else ()

    async def resize(self, volid: str, size: int, *, without: tuple[str, ...] = ()) -> LogicalVolume:
        """Grow a volume on a node where it is active, and refresh it on the others."""
        place, name = await self._found(volid)
        group = storage.group_of(place)
        async with locks.of_group(self._store, group) as held:
            await self._changeable(group, name)
            active = await self._active_on(group, name, await self._luns(group), without)
            there = self._here if self._here in active or not active else active[0]
            work = Work("resize", {"VOLUME": volid, "SIZE": str(size)})
            async with noted(self._store, f"resized volume {volid} to {size_text(size)}", work=work):
                held.begin()
                grown = await self._nodes.do(there, tasks.ResizeVolume(group, name, size))
                for node in active:
                    if node != there:
                        await self._nodes.do(node, tasks.RefreshVolume(group, name))
            return grown

    async def freeing(self, volid: str, *, without: tuple[str, ...] = (), force: bool = False) -> list[Step]:
        """Return the effect of `free` after the same checks, and change nothing."""
        place, name = await self._found(volid)
        self._rate(place)
        volume, warnings = await self._unused(place, name, without, force=force)
        verb = "overwrite and free" if place.properties.get("saferemove") == "1" else "free"
        whose = f", a disk of guest {guest}" if (guest := volumes.owner_in(name)) else ""
        what = f"{verb} volume {volid} of {size_text(volume.size)}{whose}; its data is lost"
        return [Step(self._here, what), *warnings]

    async def _unused(
        self, place: Storage, name: str, without: tuple[str, ...], *, force: bool, view: live.Live | None = None
    ) -> tuple[LogicalVolume, list[Step]]:
        """Return a volume that can be freed, and the warnings about nodes that were not checked."""
        group = storage.group_of(place)
        volume = await self._changeable(group, name)
        status = await self._nodes.do(self._here, tasks.GroupStatus(group))
        target = Target(tuple(disk.wwid for disk in status.disks if disk.wwid), volume=f"{group}/{name}")
        (usage,) = await guard.who_may_use(self._store, self._nodes, [target], without=without, view=view)
        what = f"volume {place.id}:{name}"
        if volume.open and not usage.configured:
            raise InUse(f"{what} is in use on node {self._here}, nothing was changed; stop that first")
        # LVM deactivates a closed volume on the node that removes it
        elsewhere = {node: held for node, held in usage.holders.items() if node != self._here}
        guard.refuse_users(replace(usage, holders=elsewhere), what, force=force)
        guard.refuse_unread(usage, what)
        _all_luns(status, self._here)
        refuse_silent("whether the volume is active", usage.silent)
        warnings = *silent_nodes.unchecked(without, what="volume"), *usage.warnings
        return volume, [Step(None, f"warning: {each}") for each in warnings]

    async def free(self, volid: str, tell: Tell, *, without: tuple[str, ...] = (), force: bool = False) -> None:
        """Free an inactive volume. With `saferemove`, rename it to `del-NAME` and overwrite it first.

        To continue after an interruption, free `del-NAME`. `force`: even with users that only a report shows.
        """
        place, name = await self._found(volid)
        group = storage.group_of(place)
        rate = self._rate(place)
        await self._unused(place, name, without, force=force)  # a node that hangs would outlast the lock
        view = await live.look(self._store)
        async with AsyncExitStack() as record:
            async with locks.of_group(self._store, group) as held:
                volume, warnings = await self._unused(place, name, without, force=force, view=view)
                for warning in warnings:
                    tell(warning)
                unasked = f" without checking {', '.join(without)}" if without else ""
                await record.enter_async_context(
                    noted(self._store, f"freed volume {volid} of {size_text(volume.size)}{unasked}")
                )
                held.begin()
                if place.properties.get("saferemove") != "1":
                    await self._nodes.do(self._here, tasks.RemoveVolume(group, name))
                    tell(Step(self._here, f"freed volume {name}"))
                    return
                work = Work("free", {"STORAGE": place.id, "NAME": name.removeprefix(DOOMED)})
                await record.enter_async_context(tracked(self._store, work))
                doomed = name if name.startswith(DOOMED) else f"{DOOMED}{name}"
                if doomed != name:
                    await self._nodes.do(self._here, tasks.RenameVolume(group, name, doomed))
                    tell(Step(self._here, f"renamed volume {name} to {doomed} while it is overwritten"))
            try:
                await self._overwrite(group, doomed, rate, tell)
                async with locks.of_group(self._store, group):
                    await self._nodes.do(self._here, tasks.RemoveVolume(group, doomed))
            except PathfleetError as error:
                rest = f"{place.id}:{doomed}"
                raise Stopped(f"{error}; continue with `pathfleet storage free {quote(rest)}`") from error
        tell(Step(self._here, f"overwrote and freed volume {name}"))

    def _rate(self, place: Storage) -> int | None:
        if place.properties.get("saferemove") != "1":
            return None
        return volumes.wiping_rate(
            place.properties.get("saferemove_throughput"), on_proxmox=platform_of(self._store).owns_storages
        )

    async def _overwrite(self, group: str, name: str, rate: int | None, tell: Tell) -> None:
        reached = Zeroed(0, 1)
        while reached.done < reached.total:
            before = reached
            reached = await self._nodes.do(self._here, tasks.ZeroVolume(group, name, before.done, rate))
            if reached.done <= before.done:
                raise Refused(f"overwriting volume {name} stopped at {before.done} bytes")
            tell(Step(self._here, f"overwrote {reached.done // _MIB} of {reached.total // _MIB} MiB"))

    async def activate(self, volid: str) -> str:
        """Wait for the LUN of a volume, activate the volume on this node, and return its path.

        Raises Refused for a volume that is being freed.
        """
        place, name = await self._found(volid)
        if place.kind == "multipath":
            await self._nodes.do(self._here, tasks.ActivateMap(name))
            return volumes.map_path(name, native=await namespaces.is_native(self._store, name))
        if name.startswith(DOOMED):
            raise Refused(
                f"volume {volid} is being overwritten; finish that with `pathfleet storage free {quote(volid)}`"
            )
        group = storage.group_of(place)
        known = (await storage.read(self._store)).storages.storages
        for wwid in await storage.luns_below(self._nodes, known, place, self._here):
            await self._nodes.do(self._here, tasks.ActivateMap(wwid))
        # locked, because another node that frees the volume checks first where it is active
        async with locks.of_group(self._store, group):
            for snapshot in await self._snapshots(group, name):
                await self._nodes.do(self._here, tasks.Activate(group, snapshot))
            return (await self._nodes.do(self._here, tasks.Activate(group, name))).path

    async def deactivate(self, volid: str) -> None:
        """Deactivate a volume on this node. The map of a LUN stays. Raises Busy if the volume is in use."""
        place, name = await self._found(volid)
        if place.kind != "multipath":
            group = storage.group_of(place)
            for each in (name, *await self._snapshots(group, name)):
                await self._nodes.do(self._here, tasks.Deactivate(group, each))
            return
        use = await self._nodes.do(self._here, tasks.Holders(name))
        if use.users:
            raise InUse(
                f"LUN {name} is in use on node {self._here} by {', '.join(map(str, use.users))}; stop that first"
            )

    async def _listed(self, group: str) -> dict[str, LogicalVolume]:
        return {each.name: each for each in (await self._nodes.do(self._here, tasks.Volumes(group))).volumes}

    async def _snapshots(self, group: str, name: str) -> list[str]:
        return volumes.snapshots_of(name, await self._listed(group)) if volumes.format_of(name) == "qcow2" else []

    async def _changeable(self, group: str, name: str) -> LogicalVolume:
        """Return a volume that pathfleet can resize and free. Raises NotFound, Refused."""
        listed = await self._listed(group)
        if name not in listed:
            raise NotFound(f"group {group} has no volume {name[:100]!r}{typed_names.hint(name, listed)}")
        volumes.refuse_unhandled(listed[name])
        return listed[name]

    async def _found(self, volid: str) -> tuple[Storage, str]:
        known = (await storage.read(self._store)).storages.storages
        place, name = storage.split(known, await storage.volume_named(self._store, volid))
        return await storage.on_node(self._store, place.id, self._here), name

    async def _luns(self, group: str) -> list[str]:
        return _all_luns(await self._nodes.do(self._here, tasks.GroupStatus(group)), self._here)

    async def _active_on(self, group: str, name: str, luns: list[str], without: tuple[str, ...]) -> list[str]:
        """Return the nodes on which a volume is active. Raises Unreachable.

        Checks the kernel instead of LVM, which ignores a LUN without usable paths. Checks every node, because a guest
        may still run on one that is no longer in the storage's `nodes`.
        """
        where = await names(self._store, without)
        active: set[str] = set()
        for wwid in luns:
            answers, errors = await ask(self._nodes, where, tasks.Holders(wwid))
            refuse_silent("whether the volume is active", errors)
            for node, use in answers.items():
                if any((holder.kind, holder.name) == ("volume", f"{group}/{name}") for holder in use.holders):
                    active.add(node)
        return typed_names.in_order(active)


def _all_luns(group: Group, node: str) -> list[str]:
    """Return the LUNs of a group. Raises Refused if any is unknown, because a volume may be on that one only."""
    luns = [disk.wwid for disk in group.disks if disk.wwid is not None and not disk.missing]
    if group.partial or not luns or len(luns) < len(group.disks):
        raise Refused(
            f"cannot check where the volume is active, nothing was changed: node {node} lacks the map of some disks of"
            f" group {group.name}; restore them (see `pathfleet maps`)"
        )
    return luns
