"""Refuse or announce a change of what a guest of Proxmox VE refers to, whether it runs or not."""

from __future__ import annotations

import re
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from shlex import quote
from typing import Final

from pathfleet.cluster import live
from pathfleet.cluster.nodes import InUse, Step
from pathfleet.core.fabric.graph import members
from pathfleet.core.fabric.naming import listed
from pathfleet.core.guests import configs
from pathfleet.core.guests.configs import Guests
from pathfleet.core.guests.references import (
    ADDRESS,
    DEVICE,
    NAME,
    VOLUME,
    Mark,
    Reference,
    Reported,
    by_map_name,
    references,
    serving_images,
    stranded,
)
from pathfleet.core.matrix.column import reported_luns
from pathfleet.core.report.users import GROUP
from pathfleet.core.storage.storagecfg import Storage
from pathfleet.core.storage.tasks import MapUse
from pathfleet.errors import CannotTell
from pathfleet.store import Store
from pathfleet.store.guest_files import GuestStore

_NAMED: Final = 5
_RESIZE: Final = {"VM": "qm disk resize", "CT": "pct resize"}
#: The disks that these commands grow.
_RESIZABLE: Final = re.compile(r"(?:ide|sata|scsi|virtio|mp)[0-9]+|rootfs")
_UNITS: Final = ((40, "T"), (30, "G"), (20, "M"), (0, ""))


async def read(store: Store) -> Guests:
    """Return the guests as they are now. Other stores than Proxmox VE's have none. Raises StoreError."""
    return configs.parse(await store.guest_files()) if isinstance(store, GuestStore) else Guests()


def of_volume(guests: Guests, storages: Mapping[str, Storage], volume: str) -> list[Reference]:
    """Return the guests that refer to the logical volume `GROUP/NAME`."""
    return references(guests, storages, lambda _: [(VOLUME, volume)])


async def resizing(store: Store, storages: Mapping[str, Storage], volume: str, size: int) -> tuple[str, ...]:
    """Return the warnings against growing the logical volume `GROUP/NAME` to `size` bytes. Raises StoreError."""
    guests = await read(store)
    wanted = next(f"{size >> bits}{unit}" for bits, unit in _UNITS if not size % (1 << bits))
    warnings = [
        f"this is {disk.place} of {guest.title}, which would not get the new space, not even from Proxmox VE"
        f" afterward. Instead, run `{_RESIZE[guest.kind]} {guest.number} {disk.place} {wanted}` on {guest.node}"
        for each in of_volume(guests, storages, volume)
        for guest in [each.guest]
        for disk in each.disks
        if _RESIZABLE.fullmatch(disk.place) and not disk.source.startswith("/")
    ]
    if not warnings:
        warnings = [
            f"this volume belongs to {each}; Proxmox VE would not know its new size, and it cannot shrink again"
            for each in of_volume(guests, storages, volume)
            if not all(disk.place.startswith("unused") for disk in each.disks)
        ]
    if guests.unread and not warnings:
        return (f"cannot check whether this is the disk of a guest: {_unread(guests)}",)
    return tuple(warnings)


async def stranding(store: Store, before: Storage, after: Storage | None) -> list[Step]:
    """Return the guests that lose disks if a storage changes like this, or is removed. Raises StoreError."""
    guests = await read(store)
    steps = []
    for each in stranded(guests, before, after):
        outcome = " and can no longer start or migrate" * any(disk.is_needed for disk in each.disks)
        steps.append(Step(each.guest.node, f"{each.guest.title} loses access to {each.places}{outcome}"))
    if guests.unread:
        steps.append(Step(None, f"cannot check whether more guests have a disk in {before.id}: {_unread(guests)}"))
    return steps


async def of_map_names(store: Store) -> Callable[[str, str], tuple[str, ...]]:
    """Return a function of a node and the name of a map, for the guests that need this name. Raises StoreError."""
    guests = await read(store)
    named = by_map_name(guests)

    def users(node: str, name: str) -> tuple[str, ...]:
        found = [f"{each.guest.title} needs the old name for {each.places}" for each in named.get((node, name), ())]
        unread = {path: why for path, why in guests.unread.items() if f"{path}/".startswith(f"nodes/{node}/")}
        unread |= {path: why for path, why in guests.unread.items() if path == "nodes"}
        return (*found, f"unknown: {_unread(Guests(unread=unread))}") if unread else tuple(found)

    return users


async def without_maps(store: Store, going: Mapping[str, Mapping[str, str]]) -> tuple[str, ...]:
    """Return warnings about the guests on maps that go. `going`: their names by node and WWID. Raises StoreError."""
    if not any(going.values()):
        return ()
    guests = await read(store)
    wanted = {node: {(NAME, name) for name in (*maps, *maps.values())} for node, maps in going.items()}
    found = [
        f"{each} refers to a LUN that loses its map" for each in references(guests, {}, lambda at: wanted.get(at, ()))
    ]
    if guests.unread:
        found.append(f"cannot check whether more guests refer to a LUN that loses its map: {_unread(guests)}")
    return tuple(found)


def _unread(guests: Guests) -> str:
    return listed(f"/etc/pve/{path} {why}" for path, why in guests.unread.items())


async def refuse_volume(store: Store, storages: Mapping[str, Storage], volume: str, volid: str) -> None:
    """Raise InUse if a guest refers to the logical volume `GROUP/NAME`, CannotTell if one may. Raises StoreError."""
    guests = await read(store)
    _refuse(f"volume {volid}", of_volume(guests, storages, volume), guests)


async def refuse_lun(
    store: Store,
    wwid: str,
    uses: Mapping[str, MapUse],
    *,
    keeping: str | None = None,
    force: bool | None = None,
    only: Collection[str] = (),
) -> None:
    """Raise InUse if a guest refers to a LUN or a storage offers it to guests, CannotTell if a guest may.

    The volumes of the group `keeping` do not count. `force`: an offer does not either; None if there is no such
    option. `only`: the guests of other nodes do not count. Raises StoreError.
    """
    if not isinstance(store, GuestStore):
        return
    guests, view = await read(store), await live.look(store)
    storages, targets = view.files.storages.storages, _targets(view, wwid)
    alias = view.files.configuration.aliases.get(wwid)
    names = {(NAME, name) for name in (wwid, alias, *(each.name_of(wwid) for each in view.columns.values())) if name}
    shared = names | {each for use in uses.values() for each in _addresses(use, targets)}
    groups = {(GROUP, group) for use in uses.values() for group in use.groups}
    told = Reported(view.columns.values(), storages)
    wanted: dict[str, set[Mark]] = {}
    for node in {guest.node for guest in guests.guests}:
        use = uses.get(node, MapUse(None))
        # a node with the map knows its groups; another one may have a local group of the same name
        own = {(GROUP, group) for group in use.groups} if use.usable else groups
        devices = _devices(use) if node in uses else (each for other in uses.values() for each in _links(other))
        wanted[node] = {*shared, *own, *devices, *told.marks(node, [wwid])} - {(GROUP, keeping)}
    found = references(guests, storages, lambda node: wanted[node] if not only or node in only else ())
    _refuse(f"LUN {wwid}", found, guests)
    reported = (lun for luns in reported_luns(view.columns.values()) for lun in luns if lun.wwid == wwid)
    offering = serving_images(storages, targets, (name for lun in reported for name in lun.storages))
    if offering and not force and not any(keeping in use.groups for use in uses.values()):
        other = "choose another LUN" if force is None else "use --force, because no guest has this LUN now"
        raise InUse(
            f"storage {listed(offering)} offers LUN {wwid} to guests as a disk, nothing was changed; if no guest has a"
            f" disk in that storage, run `pvesm set {quote(offering[0])} --content none`, or else {other}"
        )


def _targets(view: live.Live, wwid: str) -> set[str]:
    """Return the IQNs and NQNs behind the paths of a LUN, as nodes reported them last."""
    graph = view.fabric.graph(view.notes)
    paths = (each for group in (*graph.luns, *graph.last_luns) if wwid in group.luns for each in members(group.paths))
    return {name for each in paths if (name := graph.targets[graph.connections[each].target].node)}


def _addresses(use: MapUse, targets: set[str]) -> Iterator[Mark]:
    numbers = {path.hctl.rpartition(":")[2] for path in use.paths if path.hctl}
    return ((ADDRESS, f"{target}/{number}") for target in targets for number in numbers)


def _devices(use: MapUse) -> Iterator[Mark]:
    yield from ((DEVICE, f"/dev/{name}") for name in (use.device, *(path.device for path in use.paths)) if name)
    yield from _links(use)


def _links(use: MapUse) -> Iterator[Mark]:
    return ((DEVICE, link) for link in use.links)


def _refuse(what: str, found: Sequence[Reference], guests: Guests) -> None:
    if found:
        more = f" and {len(found) - _NAMED} more" if found[_NAMED:] else ""
        raise InUse(
            f"{what} belongs to {'; '.join(map(str, found[:_NAMED]))}{more}, nothing was changed; {_way_out(found[0])}"
        )
    if guests.unread:
        files = _unread(guests)
        raise CannotTell(
            f"cannot check whether a guest refers to {what}, nothing was changed: {files}; correct that, then run the"
            " same again",
            passing=False,
        )


def _way_out(found: Reference) -> str:
    guest = found.guest
    return (
        f"move or remove the disk in Proxmox VE first, also from snapshots and unused disks (see `{guest.program}"
        f" config {guest.number}` on {guest.node})"
    )
