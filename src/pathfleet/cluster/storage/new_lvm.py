"""Create an lvm storage on a LUN."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from contextlib import suppress
from functools import partial
from shlex import quote
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.cluster.change.consent import Consent
from pathfleet.cluster.client.node_tasks import InUse, Nodes, Stopped, ask, if_supported
from pathfleet.cluster.config import config_files, namespaces
from pathfleet.cluster.config.node_lists import resolved
from pathfleet.cluster.platform.platform import platform_of
from pathfleet.cluster.storage import guard, lun_names, storages, unfinished_work
from pathfleet.cluster.storage.unfinished_work import tracked
from pathfleet.cluster.store import locks
from pathfleet.cluster.view import live
from pathfleet.core.config import properties
from pathfleet.core.storage import storagecfg, tasks
from pathfleet.core.storage.storagecfg import Storage, Unfit
from pathfleet.core.storage.tasks import MadeGroup
from pathfleet.core.storage.unfinished_work import Work
from pathfleet.core.storage.volumes import Group
from pathfleet.core.text import typed_names
from pathfleet.core.text.plan import ChangePlan
from pathfleet.core.text.quantities import size_text
from pathfleet.core.use.guests.usage import Target
from pathfleet.errors import NotFound, PathfleetError, Refused
from pathfleet.store import Store

_BASE_STORAGE: Final = "luns"


class NewLvm(Struct, frozen=True):
    """A new lvm storage on a LUN. `node` creates its group. `base` is `LUN` or `STORAGE:LUN`.

    `adds_base`: a cluster without a multipath storage gets one first.
    """

    name: str
    base: str
    vgname: str
    node: str
    nodes: str | None = None
    content: str = "images,rootdir"
    saferemove: bool = False
    adds_base: bool = False

    def properties(self, *, on_proxmox: bool) -> dict[str, str]:
        """Return its properties in storage.cfg."""
        values = {"vgname": self.vgname, "content": self.content, "shared": "1"}
        if not on_proxmox:
            values["base"] = self.base
        if self.nodes is not None:
            values["nodes"] = self.nodes
        if self.saferemove:
            values["saferemove"] = "1"
        return values


async def add_lvm(
    store: Store,
    nodes: Nodes,
    new: NewLvm,
    consent: Consent,
    *,
    digest: str | None = None,
    without: Collection[str] = (),
) -> MadeGroup | None:
    """Create the volume group of an lvm storage on its base, or adopt an existing one, then add the storage.

    Checks all nodes except those `without`. Returns None in a dry run. Raises Refused, Unreachable, Conflict,
    StoreError or the executor's error before any change, and Stopped if the group exists but the storage could not be
    added.
    """
    node_warnings: list[str] = []
    members = (await resolved(store, {"nodes": new.nodes or ""}, node_warnings.append))["nodes"]
    new = replace(new, base=await _full_base(store, new), nodes=members or new.nodes)
    if done := await _existing_storage(store, nodes, new, digest):  # the command is repeated
        consent.allows(ChangePlan(no_change=f"storage {new.name} exists with these properties"))
        if consent.dry_run:
            return None
        return await _finish_earlier_run(store, nodes, new, *done, without=without)
    wwid = await _check_addition(store, new, digest)
    title = await lun_names.title(store, wwid)  # under the lock, reading the reports takes too long
    plan_it = partial(_plan, store, nodes, new, wwid, title=title, without=without)
    plan = await plan_it()
    await if_supported(nodes, new.node, tasks.CheckNewGroup(wwid, new.vgname))
    current = await storages.read(store)
    if lacks_base := _with_base(store, new, current.text) != current.text:
        plan = replace(plan, changes=(f"add the multipath storage {_BASE_STORAGE}", *plan.changes))
    if not consent.allows(replace(plan, warnings=(*node_warnings, *plan.warnings))):
        return None
    consent.check(await plan_it())  # a node that began to hang would outlast the lock
    if lacks_base:
        await storages.write(store, nodes, partial(_with_base, store, new))
    view = await live.look(store)
    async with tracked(store, _work(new)), locks.of_lun(store, wwid) as held, locks.of_group(store, new.vgname):
        await _check_addition(store, new, digest)  # another change may have come before the lock
        plan = await plan_it(view=view)
        consent.check(plan)
        held.begin()  # raises if the task could outlast the lock
        made = await nodes.do(new.node, tasks.CreateGroup(wwid, new.vgname))
        try:
            await storages.write(store, nodes, _addition(store, new), digest=digest)
        except PathfleetError as error:
            raise Stopped(
                f"created group {new.vgname} on LUN {wwid}, but cannot add storage {new.name}: {error}. Fix the"
                " cause and run the same command again, without an old digest; it uses the existing group"
            ) from error
    unseen = await _announce(store, nodes, new, wwid, without)
    return replace(made, warnings=(*plan.objections, *plan.warnings, *unseen))


async def _plan(
    store: Store,
    nodes: Nodes,
    new: NewLvm,
    wwid: str,
    *,
    title: str,
    without: Collection[str],
    view: live.Live | None = None,
) -> ChangePlan:
    """Return the plan to create or adopt the group and add the storage.

    Raises InUse for any user of the LUN, because the blank disk of a guest looks like an unused LUN.
    """
    (usage,) = await guard.who_may_use(store, nodes, [Target((wwid,), keeping=new.vgname)], without=without, view=view)
    plan = guard.plan_for(usage, f"LUN {wwid}", advice="Stop that first, or choose another LUN")
    if usage.offering:
        raise InUse(f"nothing was changed: {guard.offered(usage)}, or else choose another LUN")
    use = usage.uses.get(new.node, tasks.MapUse(None))
    lun = f"LUN {title}" + (f" of {size_text(use.size)}" if use.size else "")
    if new.vgname in use.groups:
        step = f"use the existing group {new.vgname} on {lun}"
    else:
        step = f"create group {new.vgname} on {lun}"
    return replace(
        plan,
        changes=(f"{new.node}: {step}", f"add storage {new.name}"),
        warnings=(*plan.warnings, *_warnings_about_missing_maps(new, wwid, usage.uses)),
        question=f"Add storage {new.name}?",
        identity=(wwid,),
    )


async def _existing_storage(store: Store, nodes: Nodes, new: NewLvm, digest: str | None) -> tuple[str, Group] | None:
    """Return the WWID and the group if the storage exists with these properties and on this LUN, else None."""
    current = await storages.unchanged(store, digest)
    if not current.has("lvm", new.name, new.properties(on_proxmox=platform_of(store).owns_storages)):
        return None
    wwid = storagecfg.lun_below(current.storages.storages, new.base) or new.base
    with suppress(NotFound):
        group = await nodes.do(new.node, tasks.GroupStatus(new.vgname))
        if any(disk.wwid == wwid for disk in group.disks):
            return wwid, group
    return None


async def _finish_earlier_run(
    store: Store, nodes: Nodes, new: NewLvm, wwid: str, group: Group, *, without: Collection[str]
) -> MadeGroup:
    """Take the last steps of a run that was killed after it added the storage."""
    unseen: tuple[str, ...] = ()
    if any(_work(new).includes(run.work) for run in await unfinished_work.runs(store)):
        unseen = await _announce(store, nodes, new, wwid, without)
        await unfinished_work.close(store, _work(new))
    return MadeGroup(group, adopted=True, warnings=unseen)


async def _announce(store: Store, nodes: Nodes, new: NewLvm, wwid: str, without: Collection[str]) -> tuple[str, ...]:
    """Let LVM on the other nodes find the group. Return a warning for each one that failed."""
    members = (await store.members()).nodes
    left_out = {new.node, *(typed_names.node(name, members) for name in without)}
    _, errors = await ask(nodes, typed_names.in_order(members.keys() - left_out), tasks.NoticeGroup(wwid))
    return tuple(
        f"node {node} may not see group {new.vgname} yet: {errors[node]}; run `pvscan --cache` there"
        " while no I/O is queued or stalled"
        for node in typed_names.in_order(errors)
    )


def _with_base(store: Store, new: NewLvm, text: str) -> str:
    """Return the text of storage.cfg with the multipath storage that `adds_base` asks for."""
    kinds = {known.kind for known in storagecfg.parse(text).storages.values()}
    if not new.adds_base or "multipath" in kinds or platform_of(store).owns_storages:
        return text
    return storagecfg.add(text, "multipath", _BASE_STORAGE, {"content": "none"})


async def _storages_with_base(store: Store, new: NewLvm) -> Mapping[str, Storage]:
    """Return the storages by id, including the multipath storage that `adds_base` will add."""
    return storagecfg.parse(_with_base(store, new, (await storages.read(store)).text)).storages


def _addition(store: Store, new: NewLvm) -> Callable[[str], str]:
    """Return the edit that adds the new storage to the text of storage.cfg."""
    values = new.properties(on_proxmox=platform_of(store).owns_storages)
    return partial(storagecfg.add, kind="lvm", name=new.name, properties=values)


def _warnings_about_missing_maps(new: NewLvm, wwid: str, uses: Mapping[str, tasks.MapUse]) -> list[str]:
    """Return a warning for each node of a new storage that has no map of its LUN."""
    storage_nodes = new.nodes.split(",") if new.nodes else uses
    return [
        f"node {node} has no map of LUN {wwid}, so the storage does not work there; check that the array maps the"
        " LUN to it and run `pathfleet storage rescan`, or leave the node out of the added storage with"
        f" `pathfleet storage set {quote(new.name)} nodes=NAMES`"
        for node in typed_names.in_order(uses)
        if node in storage_nodes and not uses[node].device
    ]


def _work(new: NewLvm) -> Work:
    """Return the entry of unfinished work, with all that the command to continue it needs."""
    options = {"NODES": new.nodes or "", "CONTENT": new.content, "SAFEREMOVE": "1" if new.saferemove else ""}
    return Work("add", {"ID": new.name, "BASE": new.base, "GROUP": new.vgname, **options})


async def _full_base(store: Store, new: NewLvm) -> str:
    """Return the base that the admin typed as `STORAGE:WWID`, or on Proxmox VE as `WWID`. Raises Unfit."""
    known = await _storages_with_base(store, new)
    storage_name, colon, lun = new.base.partition(":")
    if colon and storage_name in known:
        return f"{storage_name}:{await lun_names.wwid_of(store, lun)}"
    wwid = await lun_names.wwid_of(store, new.base)
    if platform_of(store).owns_storages or storagecfg.volume(wwid):
        return wwid
    # a bare LUN belongs to the multipath storage of the node, if that has exactly one
    enabled = [storage for storage in known.values() if storage.kind == "multipath" and not storage.disabled]
    bases = [f"{storage.id}:{wwid}" for storage in enabled if not storage.nodes or new.node in storage.nodes]
    if not bases:
        why = f"node {new.node} has no multipath storage; add one with `pathfleet storage add multipath luns`"
        raise Unfit({"base": why})
    if len(bases) > 1:
        raise Unfit({"base": f"name the storage of the LUN: {' or '.join(bases)}"})
    return bases[0]


async def _check_addition(store: Store, new: NewLvm, digest: str | None) -> str:
    """Check that the storage can be added, and return the WWID of its base."""
    current = await storages.unchanged(store, digest)
    # try the edit, which raises if storage.cfg would become invalid
    storages.edited(store, current, lambda text: _addition(store, new)(_with_base(store, new, text)))
    known = await _storages_with_base(store, new)
    base_storage = new.base.partition(":")[0]
    if platform_of(store).owns_storages and base_storage not in known:
        wwid = properties.check_wwid(new.base)
    else:
        wwid = storagecfg.base_of(known, new.base)
        storages.refuse_elsewhere(new.name, known[base_storage].nodes, new.node)
    storages.refuse_elsewhere(new.name, frozenset(new.nodes.split(",")) if new.nodes else None, new.node)
    is_native = await namespaces.is_native(store, wwid)
    if not is_native and wwid not in (await config_files.read(store)).configuration.wwids:
        hint = await lun_names.hint(store, wwid)
        raise Refused(
            f"LUN {wwid} is not on the allowlist{hint}; if that is its WWID, add it with `pathfleet storage add lun"
            f" {quote(wwid)}`"
        )
    return wwid
