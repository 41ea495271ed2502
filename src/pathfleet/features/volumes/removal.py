"""Free a volume that nothing uses or names."""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import AsyncExitStack

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.cluster.change.consent import Consent
from pathfleet.cluster.client.node_tasks import InUse, Step, Tell, ask
from pathfleet.cluster.config.record import noted
from pathfleet.cluster.platform.platform import platform_of
from pathfleet.cluster.storage import guard, storages, unfinished_work
from pathfleet.cluster.storage.stranding import combined
from pathfleet.cluster.store import locks
from pathfleet.cluster.view import live
from pathfleet.core.storage import tasks, volumes
from pathfleet.core.storage.storagecfg import Storage
from pathfleet.core.storage.tasks import References
from pathfleet.core.storage.unfinished_work import Work
from pathfleet.core.storage.volumes import DOOMED, Group, LogicalVolume
from pathfleet.core.text.plan import ChangePlan
from pathfleet.core.text.quantities import size_text
from pathfleet.core.text.words import listed
from pathfleet.core.use import libvirt
from pathfleet.core.use.contents import nodes_by_volume, users_in
from pathfleet.core.use.guests.usage import Target
from pathfleet.errors import Conflict, Malformed
from pathfleet.features.volumes import zeroing
from pathfleet.features.volumes.listing import Volumes, all_luns, no_volume


class _Removal(Struct, frozen=True):
    """The plan to free a `volume`, which is None if it is gone."""

    plan: ChangePlan
    volume: LogicalVolume | None = None


async def free(
    here: Volumes, volid: str, consent: Consent, tell: Tell, *, without: tuple[str, ...] = ()
) -> list[Step]:
    """Free a volume. With `saferemove`, rename it to `del-NAME` and overwrite it first.

    `tell` gets each step when it is done. Returns the warnings and these steps, or in a dry run the planned ones.
    """
    place, name = await here.found(volid)
    group = storages.group_of(place)
    rate = _rate(here, place)
    work = _freeing(place, name)
    plan = (await _plan(here, place, name, without, await live.look(here.store))).plan
    if not consent.allows(plan):
        if not consent.dry_run:
            await unfinished_work.close(here.store, work)
        return [*(Step(here.node, change) for change in plan.changes), *_warnings(plan)]
    steps = _warnings(plan)

    def done(step: Step) -> None:
        steps.append(step)
        tell(step)

    view = await live.look(here.store)  # reading all reports can outlast the lock
    async with AsyncExitStack() as record:
        async with locks.of_group(here.store, group) as held:
            await _refuse_changed(here, place)
            removal = await _plan(here, place, name, without, view)
            if removal.volume is None:
                consent.allows(removal.plan)
                return steps
            consent.check(removal.plan)
            name = removal.volume.name
            unasked = f" without checking {', '.join(without)}" if without else ""
            summary = f"freed volume {place.id}:{name} of {size_text(removal.volume.size)}{unasked}"
            await record.enter_async_context(noted(here.store, summary))
            held.begin()
            if not _overwrites(place):
                await here.do(tasks.RemoveVolume(group, name))
                done(Step(here.node, f"freed volume {name}"))
                return steps
            await record.enter_async_context(unfinished_work.tracked(here.store, work))
            doomed = DOOMED + name.removeprefix(DOOMED)
            if doomed != name:
                await here.do(tasks.RenameVolume(group, name, doomed))
                done(Step(here.node, f"renamed volume {name} to {doomed} while it is overwritten"))
        with zeroing.continuable(work):
            await zeroing.zero(here, lambda offset: tasks.ZeroVolume(group, doomed, offset, rate), done)
            async with locks.of_group(here.store, group):
                await here.do(tasks.RemoveVolume(group, doomed))
    done(Step(here.node, f"overwrote and freed volume {name}"))
    return steps


async def _refuse_changed(here: Volumes, planned: Storage) -> None:
    """Raise Conflict if the storage no longer frees volumes in the planned group, or in the planned way."""
    place = await storages.on_node(here.store, planned.id, here.node)
    if place.vgname != planned.vgname or _overwrites(place) != _overwrites(planned):
        raise Conflict(f"storage {place.id} has changed meanwhile, nothing was freed; run the same command again")


def _freeing(place: Storage, name: str) -> Work:
    return Work("free", {"STORAGE": place.id, "NAME": name.removeprefix(DOOMED)})


async def _plan(here: Volumes, place: Storage, name: str, without: tuple[str, ...], view: live.Live) -> _Removal:
    group = storages.group_of(place)
    present = await here.listed(group)
    volume = present.get(name)
    if volume is None and _overwrites(place):  # an interrupted run has renamed it
        volume = present.get(DOOMED + name)
    if volume is None:
        return _Removal(ChangePlan(no_change=no_volume(group, name, present)))
    volumes.refuse_unhandled(volume)
    await _refuse_running(here, place, volume.name)
    status = await here.do(tasks.GroupStatus(group))
    target = Target(tuple(disk.wwid for disk in status.disks if disk.wwid), volume=f"{group}/{volume.name}")
    (usage,) = await guard.who_may_use(here.store, here.nodes, [target], without=without, view=view)
    what = f"volume {place.id}:{volume.name}"
    users = listed(users_in(nodes_by_volume(view.columns.values()).get(f"{group}/{volume.name}", ())))
    if volume.open and not usage.configured:
        raise InUse(f"{what} is in use on node {here.node}, nothing was changed; stop {users or 'that'} first")
    # LVM deactivates a closed volume on the node that removes it
    elsewhere = {node: held for node, held in usage.holders.items() if node != here.node}
    advice = f"stop {users}, then deactivate it there" if users else "deactivate it there"
    plan = guard.plan_for(replace(usage, holders=elsewhere), what, advice=advice)
    all_luns(status, here.node)

    plan = combined(plan, await _references_to(here, usage.uses, status, volume, what=what, view=view))
    verb = "overwrite and free" if _overwrites(place) else "free"
    guest = volumes.owner_in(volume.name)
    whose = f", a disk of guest {guest}" if guest else ""
    plan = replace(
        plan,
        changes=(f"{verb} {what} of {size_text(volume.size)}{whose}; its data is lost",),
        question=f"Free {what}?",
        identity=(volume.uuid,),  # another volume can get the same name and size
    )
    return _Removal(plan, volume)


async def _refuse_running(here: Volumes, place: Storage, name: str) -> None:
    """Raise Busy if zeros of another command could still arrive after the space has gone to a new volume."""
    for run in await unfinished_work.running(here.store):
        # on one node, the executor sees the other writer
        frees_elsewhere = run.node != here.node and _freeing(place, name).includes(run.work)
        if frees_elsewhere or run.work.names.get(zeroing.TEMPORARY) == name:
            raise zeroing.busy_with(run.work)


async def _references_to(
    here: Volumes, nodes: Iterable[str], group: Group, volume: LogicalVolume, *, what: str, view: live.Live
) -> ChangePlan:
    """Return the harm to the stopped guests and the lines of fstab that name a volume."""
    references, errors = await ask(here.nodes, nodes, tasks.FindReferences(group.name, volume.name))
    for node, column in view.columns.items():
        paths = [volumes.uuid_path(group, volume)]  # a node cannot resolve it while the volume is inactive
        if node not in references:  # it is left out, or its executor failed
            paths += volumes.paths_of(group.name, volume.name)
        found = references.get(node, References())
        references[node] = replace(found, guests=tuple(sorted({*found.guests, *libvirt.guests_with(paths, column)})))
    affected: list[str] = []
    dangers = []
    unchecked = [
        f"cannot check whether {node} needs {what}: {error}"
        for node, error in errors.items()
        if not isinstance(error, Malformed)
    ]
    for node, found in references.items():
        affected += (f"{user} on {node}" for user in (*found.guests, *found.mounts))
        if found.guests:
            dangers.append(f"on {node}, {what} is a disk of {listed(found.guests)}; detach it in libvirt first")
        if found.mounts:
            dangers.append(f"on {node}, /etc/fstab has {what} for {listed(found.mounts)}; remove it there first")
        if found.unread:
            unchecked.append(
                f"cannot check whether {node} needs {what}: it cannot read {listed(found.unread)}; correct that"
            )
    return ChangePlan(affected=tuple(affected), dangers=tuple(dangers), unchecked=tuple(unchecked))


def _warnings(plan: ChangePlan) -> list[Step]:
    return [Step(None, f"warning: {text}") for text in (*plan.objections, *plan.warnings)]


def _overwrites(place: Storage) -> bool:
    return place.properties.get("saferemove") == "1"


def _rate(here: Volumes, place: Storage) -> int | None:
    if not _overwrites(place):
        return None
    throughput = place.properties.get("saferemove_throughput")
    return volumes.wiping_rate(throughput, on_proxmox=platform_of(here.store).owns_storages)
