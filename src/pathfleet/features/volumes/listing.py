"""List the volumes of a storage, as one node sees them."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Collection
from dataclasses import dataclass
from typing import Literal, TypeVar

from msgspec import Struct

from pathfleet.cluster.client.node_tasks import Nodes
from pathfleet.cluster.storage import storages as storage
from pathfleet.core.maps.health import Health
from pathfleet.core.maps.listing import MapRow
from pathfleet.core.storage import tasks, volumes
from pathfleet.core.storage.storagecfg import Storage
from pathfleet.core.storage.volumes import Group, LogicalVolume
from pathfleet.core.text import typed_names
from pathfleet.errors import CannotTell, PathfleetError, Refused
from pathfleet.store import Store

R = TypeVar("R")

#: Returns the maps of this node. Raises PathfleetError.
Maps = Callable[[], Awaitable[list[MapRow]]]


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


@dataclass(frozen=True)
class Volumes:
    """The volumes of storages, seen and changed from one `node`.

    Its methods, and the functions that take it, raise NotFound, BadRequest, Refused, StoreError, and the executor's
    PathfleetError.
    """

    store: Store
    nodes: Nodes
    node: str

    async def content(self, place: Storage, maps: Maps) -> list[Volume]:
        """Return the volumes of a storage on this node, without the snapshots of qcow2 images."""
        if place.kind != "multipath":
            listed = await self.listed(storage.group_of(place))
            snapshots = {each for name in listed for each in volumes.snapshots_of(name, listed)}
            return [logical(place.id, each) for name, each in listed.items() if name not in snapshots]
        from pathfleet.cluster.config import config_files  # noqa: PLC0415 - only a multipath storage needs it

        consumers = await config_files.consumers(self.store)
        return [
            Volume(
                f"{place.id}:{row.wwid}", row.alias or row.wwid, row.size,
                volumes.map_path(row.wwid, native=row.nvme is not None),
                health=row.health, storages=consumers.get(row.wwid, []),
            )
            for row in await maps()
            if row.wwid
        ]  # fmt: skip

    async def statuses(self, places: Collection[Storage], maps: Maps) -> dict[str, StorageStatus]:
        """Return by name the size and the state of storages on this node. An error becomes their `reason`."""
        names = tuple(sorted({place.vgname for place in places if place.kind == "lvm" and place.vgname}))
        known = await self._groups(names) if len(names) > 1 else tasks.GroupList()
        return {place.id: await self._status(place, maps, known) for place in places}

    async def _groups(self, names: tuple[str, ...]) -> tasks.GroupList:
        try:
            return await self.nodes.do(self.node, tasks.GroupStatuses(names))
        except PathfleetError as error:
            return tasks.GroupList(errors=dict.fromkeys(names, str(error)))

    async def _status(self, place: Storage, maps: Maps, known: tasks.GroupList) -> StorageStatus:
        kinds = ",".join(sorted(place.content)) or "none"
        try:
            if place.kind == "lvm":
                group = await self._group(storage.group_of(place), known)
                used, lack = group.size - group.free, "disks of the group are missing" if group.partial else None
                return StorageStatus(place.kind, kinds, True, not lack, True, group.size, used, group.free, lack)
            rows = await maps()
        except PathfleetError as error:
            return StorageStatus(place.kind, kinds, True, False, True, None, None, None, str(error))
        sizes = [row.size for row in rows if row.size is not None]
        total = sum(sizes) if len(sizes) == len(rows) else None
        is_cut_off = {row.health for row in rows} == {Health.FAILED}
        lack = "none of its LUNs has a usable path" if is_cut_off else None
        return StorageStatus(place.kind, kinds, True, not lack, True, total, total, 0, lack)

    async def _group(self, name: str, known: tasks.GroupList) -> Group:
        if name in known.errors:
            raise CannotTell(known.errors[name])
        if name in known.groups:
            return known.groups[name]
        return await self.do(tasks.GroupStatus(name))

    async def found(self, volid: str) -> tuple[Storage, str]:
        """Return the storage of a volume id, which must be available on this node, and the name of the volume."""
        known = (await storage.read(self.store)).storages.storages
        place, name = storage.split(known, await volume_named(self.store, volid))
        return await storage.on_node(self.store, place.id, self.node), name

    async def listed(self, group: str) -> dict[str, LogicalVolume]:
        """Return the volumes of a group by name."""
        return {each.name: each for each in (await self.do(tasks.Volumes(group))).volumes}

    async def do(self, task: tasks.Task[R]) -> R:
        """Run a task on this node."""
        return await self.nodes.do(self.node, task)


async def volume_named(store: Store, volid: str) -> str:
    """Return a volume id in which a typed LUN is its WWID. Raises BadRequest, NotFound, StoreError."""
    place, name = storage.split((await storage.read(store)).storages.storages, volid)
    if place.kind != "multipath":
        return volid
    from pathfleet.cluster.storage import lun_names  # noqa: PLC0415 - only the name of a LUN needs the view

    return f"{place.id}:{await lun_names.wwid_of(store, name)}"


def no_volume(group: str, name: str, listed: Collection[str]) -> str:
    """Return the sentence that a group lacks a volume. Raises NotFound if the name is only spelled differently."""
    return f"group {group} has no volume {name[:100]!r}{typed_names.hint_for_gone(name, listed)}"


def all_luns(group: Group, node: str) -> list[str]:
    """Return the LUNs of a group. Raises Refused if any is unknown, because a volume may be on that one only."""
    luns = [disk.wwid for disk in group.disks if disk.wwid is not None and not disk.missing]
    if group.partial or not luns or len(luns) < len(group.disks):
        raise Refused(
            f"cannot check where the volume is active, nothing was changed: node {node} lacks the map of some disks of"
            f" group {group.name}; restore them (see `pathfleet maps`)"
        )
    return luns
