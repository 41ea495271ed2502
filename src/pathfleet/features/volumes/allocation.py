"""Allocate and resize volumes. Changes of a volume group run under its locks, see `cluster.store.locks`."""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import AsyncExitStack
from functools import partial

from msgspec import Struct

from pathfleet.cluster.change.consent import Consent
from pathfleet.cluster.client.node_tasks import Stopped, Tell, ask, by_node, names, refuse_silent
from pathfleet.cluster.config.record import noted
from pathfleet.cluster.platform import guest_changes
from pathfleet.cluster.storage import storages, unfinished_work
from pathfleet.cluster.store import locks
from pathfleet.core.storage import tasks, volumes
from pathfleet.core.storage.storagecfg import Storage, Unfit
from pathfleet.core.storage.unfinished_work import Work
from pathfleet.core.storage.volumes import DOOMED, Group, LogicalVolume
from pathfleet.core.text import typed_names
from pathfleet.core.text.plan import ChangePlan
from pathfleet.core.text.quantities import lacks_unit, size_text
from pathfleet.errors import Busy, NotFound, PathfleetError, Refused
from pathfleet.features.volumes import zeroing
from pathfleet.features.volumes.listing import Volumes, all_luns, no_volume
from pathfleet.features.volumes.zeroing import TEMPORARY, Leftover


class Wanted(Struct, frozen=True):
    """A new volume: its size as typed, such as `32G`, and its name or its guest."""

    size: str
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
        if self.name.startswith(DOOMED) or volumes.is_temporary(self.name):
            raise Unfit({"name": f"{self.name}: such names are reserved for volumes that are being overwritten"})
        if volumes.format_of(self.name) != "raw":
            raise Unfit({"name": f"{self.name} names a qcow2 image, but the volume would be raw; use `pvesm alloc`"})
        return self.name, tags


class _Allocation(Struct, frozen=True):
    """The plan for a new `volume`."""

    plan: ChangePlan
    volume: LogicalVolume
    leftovers: tuple[Leftover, ...] = ()


class _Growth(Struct, frozen=True):
    """The plan to give a `volume` `added` bytes. It is `active` on some nodes, and its group is on these `luns`."""

    plan: ChangePlan
    volume: LogicalVolume
    added: int = 0
    luns: tuple[str, ...] = ()
    active: tuple[str, ...] = ()
    leftovers: tuple[Leftover, ...] = ()


async def allocate(here: Volumes, storage: str, wanted: Wanted, consent: Consent, tell: Tell) -> LogicalVolume:
    """Create an inactive volume, and return it. A dry run returns the volume that it would create."""
    place = await storages.on_node(here.store, storage, here.node)
    group = storages.group_of(place)
    planned = await _plan_allocation(here, place, wanted)
    if not consent.allows(planned.plan):
        if not consent.dry_run:
            await unfinished_work.close(here.store, _allocating(place, planned.volume.name, wanted))
        return planned.volume
    await zeroing.remove(here, group, planned.leftovers)
    async with AsyncExitStack() as record:
        async with locks.of_group(here.store, group) as held:
            planned = await _plan_allocation(here, place, wanted)
            volume = planned.volume
            if planned.plan.no_change:
                return volume
            consent.check(planned.plan)
            summary = f"allocated volume {place.id}:{volume.name} of {size_text(volume.size)}"
            if not zeroing.is_zeroed(place):
                await record.enter_async_context(noted(here.store, summary))
                held.begin()
                return await here.do(tasks.CreateVolume(group, volume.name, volume.size, volume.tags))
            temporary = zeroing.temporary_name(here.node)
            work = _allocating(place, volume.name, wanted, temporary)
            await record.enter_async_context(noted(here.store, summary, work=work))
            held.begin()
            await here.do(tasks.CreateTemporary(group, temporary, volume.size, volume.tags))
        with zeroing.continuable(work):
            await zeroing.zero(here, partial(tasks.ZeroTemporary, group, temporary), tell)
            async with locks.of_group(here.store, group):
                volume = await here.do(tasks.RenameTemporary(group, temporary, volume.name))
    return volume


def _allocating(place: Storage, name: str, wanted: Wanted, temporary: str = "") -> Work:
    size = str(volumes.size_in(wanted.size))
    return Work("allocate", {"STORAGE": place.id, "NAME": name, "SIZE": size, TEMPORARY: temporary})


async def _plan_allocation(here: Volumes, place: Storage, wanted: Wanted) -> _Allocation:
    size = volumes.size_in(wanted.size)
    group = await here.do(tasks.GroupStatus(storages.group_of(place)))
    size = group.rounded(size)
    listed = await here.listed(group.name)
    temporaries = await zeroing.temporaries(here.store, listed)
    name, tags = wanted.named([*listed, *(work.names.get("NAME", "") for work in temporaries.running)])
    volumes.check_names(group.name, name)
    volid = f"{place.id}:{name}"
    if existing := listed.get(name):
        if existing.size != size:
            raise Busy(f"volume {volid} exists with {size_text(existing.size)}; choose another name, or resize it")
        return _Allocation(ChangePlan(no_change=f"volume {volid} exists with {size_text(size)}"), existing)
    temporaries.refuse_running(_allocating(place, name, wanted))
    _refuse_full(group, size, temporaries.leftovers)
    is_in_bytes = lacks_unit(wanted.size)
    plan = ChangePlan(
        changes=(
            *map(str, temporaries.leftovers),
            f"create volume {volid} of {size_text(size)}, {_content(place)}",
        ),
        warnings=(_unit_hint(wanted.size),) if is_in_bytes else (),
        question=f"Create a volume of only {size_text(size)}?" if is_in_bytes else None,
    )
    volume = LogicalVolume(name, size, False, False, volumes.volume_path(group.name, name), tags, "plain")
    return _Allocation(plan, volume, temporaries.leftovers)


async def resize(
    here: Volumes, volid: str, size: str, consent: Consent, tell: Tell, *, without: tuple[str, ...] = ()
) -> LogicalVolume:
    """Grow a volume to a size such as `64G` on all nodes, and return it. A dry run returns it as it is."""
    place, name = await here.found(volid)
    group = storages.group_of(place)
    planned = await _plan_growth(here, place, name, size, without)
    if not consent.allows(planned.plan):
        return planned.volume
    await zeroing.remove(here, group, planned.leftovers)
    async with AsyncExitStack() as record:
        async with locks.of_group(here.store, group) as held:
            planned = await _plan_growth(here, place, name, size, without)
            consent.check(planned.plan)
            total = planned.volume.size + planned.added
            # a node where it is active rejects the growth if its map is too small
            is_elsewhere = planned.active and here.node not in planned.active
            there = Volumes(here.store, here.nodes, planned.active[0]) if is_elsewhere else here
            temporary = zeroing.temporary_name(there.node)
            work = _resizing(place, name, total, temporary)
            summary = f"resized volume {place.id}:{name} to {size_text(total)}"
            await record.enter_async_context(noted(here.store, summary, work=work))
            held.begin()
            if not planned.added:
                await _refresh(here, group, name, planned.active)
                return planned.volume
            if not zeroing.is_zeroed(place):
                grown = await there.do(tasks.ResizeVolume(group, name, total))
                await _refresh(here, group, name, (node for node in planned.active if node != there.node))
                return grown
            await there.do(tasks.CreateTemporary(group, temporary, planned.added, extends=name))
        with zeroing.continuable(work):
            await zeroing.zero(there, partial(tasks.ZeroTemporary, group, temporary), tell)
            async with locks.of_group(here.store, group):
                grown = await there.do(tasks.AppendTemporary(group, temporary, name, total))
                # its guest may have moved meanwhile
                active, errors = await _active_on(here, f"{group}/{name}", planned.luns, without)
                await _refresh(here, group, name, (node for node in active if node != there.node))
            if errors:
                raise Stopped(f"the volume has grown, but some nodes may still have its old size: {by_node(errors)}")
    return grown


def _resizing(place: Storage, name: str, size: int, temporary: str = "") -> Work:
    return Work("resize", {"VOLUME": f"{place.id}:{name}", "SIZE": str(size), TEMPORARY: temporary})


async def _plan_growth(here: Volumes, place: Storage, name: str, size: str, without: tuple[str, ...]) -> _Growth:
    total = volumes.size_in(size)
    listed = await here.listed(storages.group_of(place))
    group = await here.do(tasks.GroupStatus(storages.group_of(place)))
    total = group.rounded(total)
    volume = listed.get(name)
    if volume is None:
        raise NotFound(no_volume(group.name, name, listed))
    volumes.refuse_unhandled(volume)
    volumes.refuse_overwritten(place.id, name)
    volid = f"{place.id}:{name}"
    added = total - volume.size
    if added < 0:
        advice = _unit_hint(size) if lacks_unit(size) else "volumes only grow"
        raise Refused(f"cannot shrink volume {name} from {size_text(volume.size)} to {size_text(total)}; {advice}")
    work = _resizing(place, name, total)
    if not added and not any(work.includes(run.work) for run in await unfinished_work.runs(here.store)):
        return _Growth(ChangePlan(no_change=f"volume {volid} has {size_text(total)}"), volume)
    temporaries = await zeroing.temporaries(here.store, listed)
    temporaries.refuse_running(work)
    luns = all_luns(group, here.node)
    _refuse_full(group, added, temporaries.leftovers)
    active, errors = await _active_on(here, f"{group.name}/{name}", luns, without)
    refuse_silent("whether the volume is active", errors)

    changes = [*map(str, temporaries.leftovers)]
    objections: tuple[str, ...] = ()
    if added:
        changes.append(f"grow volume {volid} to {size_text(total)} with {size_text(added)}, {_content(place)}")
        known = (await storages.read(here.store)).storages.storages
        objections = await guest_changes.resizing(here.store, known, f"{group.name}/{name}", total)
    if active or not added:
        changes.append(f"load the new size where the volume is active: {', '.join(active) or 'on no node'}")
    left_out = (
        f"node {node} may still run guests; they get the new size only when it activates the volume again"
        for node in without
    )
    plan = ChangePlan(
        changes=tuple(changes),
        warnings=(*objections, *left_out),
        question="Resize only the volume anyway?" if objections else None,
        identity=(volume.uuid,),
    )
    return _Growth(plan, volume, added, tuple(luns), tuple(active), temporaries.leftovers)


async def _active_on(
    here: Volumes, volume: str, luns: Iterable[str], without: tuple[str, ...]
) -> tuple[list[str], dict[str, PathfleetError]]:
    """Return the nodes on which `GROUP/NAME` is active, and the errors of those that gave no reply.

    Checks the kernel instead of LVM, which ignores a LUN without usable paths. Checks every node, because a guest
    may still run on one that is no longer in the storage's `nodes`.
    """
    where = await names(here.store, without)
    active = set()
    silent: dict[str, PathfleetError] = {}
    for wwid in luns:
        uses, errors = await ask(here.nodes, (node for node in where if node not in silent), tasks.Holders(wwid))
        silent |= errors
        for node, use in uses.items():
            if any((holder.kind, holder.name) == ("volume", volume) for holder in use.holders):
                active.add(node)
    return typed_names.in_order(active), silent


async def _refresh(here: Volumes, group: str, name: str, nodes: Iterable[str]) -> None:
    for node in nodes:
        await here.nodes.do(node, tasks.RefreshVolume(group, name))


def _refuse_full(group: Group, needed: int, leftovers: Iterable[Leftover]) -> None:
    free = group.free + sum(leftover.size for leftover in leftovers)
    if needed > free:
        raise Refused(
            f"group {group.name} has insufficient free space: {size_text(free)}, and {size_text(needed)} are needed;"
            " free a volume, or grow the LUN"
        )


def _content(place: Storage) -> str:
    if zeroing.is_zeroed(place):
        return "filled with zeros"
    return "which keeps what earlier volumes left there"


def _unit_hint(size: str) -> str:
    return f"a size without a unit is in bytes; for GiB, write {size.strip()}G"
