"""Read and change the cluster's storages in storage.cfg, and create an lvm storage on a LUN."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping
from shlex import quote

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.cluster._client.node_tasks import Nodes, Step, Stopped, ask, names, refuse_silent
from pathfleet.cluster._config import config_files, namespaces
from pathfleet.cluster._config.record import noted
from pathfleet.cluster._platform import guest_changes, proxmox
from pathfleet.cluster._platform.platform import platform_of
from pathfleet.cluster._storage import guard, lun_list
from pathfleet.cluster._storage.silent_nodes import unchecked
from pathfleet.cluster._storage.unfinished_work import tracked
from pathfleet.cluster._store import locks
from pathfleet.cluster._view import live
from pathfleet.core._config import configuration, properties
from pathfleet.core._config.record import changed_values
from pathfleet.core._guests.usage import Target, Usage
from pathfleet.core._storage import proxmox_tasks, storagecfg, tasks, volumes
from pathfleet.core._storage.storagecfg import Storage, Storages, Unfit
from pathfleet.core._storage.tasks import MadeGroup
from pathfleet.core._storage.unfinished_work import Work
from pathfleet.core._text import typed_names
from pathfleet.core._text.quantities import size_text
from pathfleet.core._text.words import listed
from pathfleet.errors import BadRequest, Conflict, NotFound, PathfleetError, Refused
from pathfleet.store import Store


class Current(Struct, frozen=True):
    """The current content of storage.cfg. A missing file counts as an empty one."""

    content: bytes
    revision: str | None

    @property
    def text(self) -> str:
        """The text for a change, which keeps bytes that are not UTF-8."""
        return self.content.decode(errors="surrogateescape")

    @property
    def storages(self) -> Storages:
        """The storages in the file."""
        return storagecfg.parse(self.content.decode(errors="replace"))

    @property
    def digest(self) -> str:
        """The digest that a change can require."""
        return configuration.digest(self.content)


async def read(store: Store) -> Current:
    """Return the current file. Raises StoreError."""
    file = await store.read(storagecfg.FILE)
    return Current(file.content if file else b"", file.revision if file else None)


async def change(store: Store, nodes: Nodes, edit: Callable[[str], str], *, digest: str | None = None) -> Current:
    """Change the file with a function of its text. Where Proxmox VE 9.3 runs, its own command changes the file.

    Raises Conflict if `digest` is outdated, the errors of `edit`, StoreError.
    """
    if await proxmox.configures(store):
        return await _changed_by_proxmox(store, nodes, edit, digest)
    async with store.lock(storagecfg.FILE):
        before = await _unchanged(store, digest)
        text = _edited(store, before, edit)
        content = text.encode(errors="surrogateescape")
        if content == before.content:
            return before
        async with noted(store, _summary(before, text)):
            return Current(content, await store.swap(storagecfg.FILE, content or None, before.revision))


async def _changed_by_proxmox(store: Store, nodes: Nodes, edit: Callable[[str], str], digest: str | None) -> Current:
    before = await _unchanged(store, digest)
    text = _edited(store, before, edit)
    node = await proxmox.able_node(store)
    if changes := _changes(before, text):
        async with noted(store, _summary(before, text)):
            for each in changes:
                await nodes.do(node, replace(each, digest=before.digest if each.takes_digest else None))
    return await read(store)


def _edited(store: Store, before: Current, edit: Callable[[str], str]) -> str:
    """Return the changed text. Raises BadValue on Proxmox VE for a new value that it rejects."""
    text = edit(before.text)
    if platform_of(store).owns_storages:
        for each in _changes(before, text):
            storagecfg.check_for_proxmox(each.values, each.id)
    return text


def _changes(before: Current, text: str) -> list[proxmox_tasks.ChangeProxmox]:
    old, new = before.storages.storages, storagecfg.parse(text).storages
    return [*proxmox_tasks.changes("storage", _properties(old), _properties(new))]


def _summary(before: Current, text: str) -> str:
    """Return a change for the record. A removed storage has its properties there, so that it can be added again."""
    old, new = _properties(before.storages.storages), _properties(storagecfg.parse(text).storages)
    found = []
    for name, values in (old | new).items():
        if name not in old or name not in new:
            shown = ", ".join(f"{key} {value}" for key, value in values.items())
            found.append(f"{'added' if name in new else 'removed'} storage {name} ({shown})")
        elif old[name] != values:
            found.append(f"storage {name}: {', '.join(changed_values(old[name], values))}")
    return "; ".join(found) or f"edited {storagecfg.FILE}"


def _properties(storages: Mapping[str, Storage]) -> dict[str, dict[str, str]]:
    return {name: {"type": storage.kind, **storage.properties} for name, storage in storages.items()}


async def _unchanged(store: Store, digest: str | None) -> Current:
    """Return the current file. Raises Conflict if it has another digest."""
    current = await read(store)
    if digest is not None and digest != current.digest:
        raise Conflict(
            f"{storagecfg.FILE} has changed since you read it (digest {current.digest}, not {digest}), nothing was"
            " changed; read it again, merge your change, and retry"
        )
    return current


async def add(
    store: Store, nodes: Nodes, kind: str, name: str, properties: Mapping[str, str], *, digest: str | None = None
) -> Current:
    """Add a storage. Raises BadRequest, Conflict, StoreError, and Refused for a multipath storage on Proxmox VE."""
    if platform_of(store).owns_storages and kind == "multipath":
        raise Refused(
            "Proxmox VE does not support multipath storages and would delete this one; use the LUN directly:"
            " `pathfleet storage add lvm ID --base WWID --vgname GROUP`"
        )
    return await change(store, nodes, lambda text: storagecfg.add(text, kind, name, properties), digest=digest)


async def losses(store: Store, name: str, edit: Callable[[str], str], *, digest: str | None = None) -> list[Step]:
    """Return the guests that lose disks by a change of a storage. Raises what the change would."""
    current = await _unchanged(store, digest)
    after = storagecfg.parse(_edited(store, current, edit)).storages.get(name)
    before = storagecfg.found(current.storages.storages, name)
    if after and (after.nodes, after.disabled, after.content) == (before.nodes, before.disabled, before.content):
        return []
    return await guest_changes.stranding(store, before, after)


async def removal(store: Store, nodes: Nodes, name: str, *, digest: str | None = None) -> list[Step]:
    """Return the effects of removing a storage, with its guests and active volumes. Raises what the removal would."""
    current = await _unchanged(store, digest)
    storagecfg.remove(current.text, name)
    storage = current.storages.storages[name]
    what = f"remove storage {name}{' and its permissions' if await proxmox.configures(store) else ''}"
    steps = [Step(None, f"{what}; its data stays, but guests with a disk in it can no longer start or migrate")]
    steps += await guest_changes.stranding(store, storage, None)
    if storage.kind != "lvm":
        return steps
    members = (await store.members()).nodes
    online = [node for node, member in members.items() if member.online]
    answers, errors = await ask(nodes, online, tasks.Volumes(group_of(storage)))
    for node in typed_names.in_order(members):
        if node in answers:
            if active := [each.name for each in answers[node].volumes if each.active]:
                steps.append(Step(node, f"{listed(active, 10)} {'is' if len(active) == 1 else 'are'} active"))
        elif storage.nodes is None or node in storage.nodes:
            steps.append(Step(node, f"active volumes are unknown: {errors.get(node, 'the node is offline')}"))
    return steps


class Plan(Struct, frozen=True):
    """A new lvm storage on a LUN. `node` creates its group. `base` is `LUN` or `STORAGE:LUN`."""

    name: str
    base: str
    vgname: str
    node: str
    nodes: str | None = None
    content: str = "images,rootdir"
    saferemove: bool = False

    def properties(self, *, on_proxmox: bool) -> dict[str, str]:
        """Return its properties in storage.cfg."""
        found = {"vgname": self.vgname, "content": self.content, "shared": "1"}
        more = {
            "base": None if on_proxmox else self.base,
            "nodes": self.nodes,
            "saferemove": "1" if self.saferemove else None,
        }
        return found | {key: value for key, value in more.items() if value is not None}


async def making(
    store: Store,
    nodes: Nodes,
    plan: Plan,
    *,
    digest: str | None = None,
    without: Collection[str] = (),
    force: bool = False,
) -> list[Step]:
    """Return the steps of `make` after its checks for users, and change nothing."""
    wwid = await _fitting(store, replace(plan, base=await _base(store, plan)), digest)
    usage = await _unused(store, nodes, Target((wwid,), keeping=plan.vgname), without, force=force)
    use = usage.uses.get(plan.node, tasks.MapUse(None))
    lun = f"LUN {await lun_list.title(store, wwid)}" + (f" of {size_text(use.size)}" if use.size else "")
    create = f"create group {plan.vgname} on {lun}, if it is blank and has two usable paths"
    warnings = *unchecked(without), *usage.warnings, *_lacking(plan, wwid, usage.uses)
    return [
        Step(plan.node, f"use the existing group {plan.vgname} on {lun}" if plan.vgname in use.groups else create),
        Step(None, f"add storage {plan.name}"),
        *(Step(None, f"warning: {warning}") for warning in warnings),
    ]


async def make(
    store: Store,
    nodes: Nodes,
    plan: Plan,
    *,
    digest: str | None = None,
    without: Collection[str] = (),
    force: bool = False,
) -> MadeGroup:
    """Create the volume group of an lvm storage on its base, or adopt an existing one, then add the storage.

    Checks all nodes except those `without`. Raises Refused, Unreachable, Conflict, StoreError or the executor's error
    before any change, and Stopped if the group exists but the storage could not be added. `force`: even with users
    that only a report shows.
    """
    plan = replace(plan, base=await _base(store, plan))
    wwid = await _fitting(store, plan, digest)
    target = Target((wwid,), keeping=plan.vgname)
    await _unused(store, nodes, target, without, force=force)  # a node that hangs would outlast the lock
    others = [node for node in await names(store, without) if node != plan.node]
    view = await live.look(store)
    async with tracked(store, _work(plan)), locks.of_lun(store, wwid) as held, locks.of_group(store, plan.vgname):
        await _fitting(store, plan, digest)
        usage = await _unused(store, nodes, target, without, force=force, view=view)
        held.begin()
        made = await nodes.do(plan.node, tasks.CreateGroup(wwid, plan.vgname))
        try:
            await add(
                store,
                nodes,
                "lvm",
                plan.name,
                plan.properties(on_proxmox=platform_of(store).owns_storages),
                digest=digest,
            )
        except PathfleetError as error:
            raise Stopped(
                f"created group {plan.vgname} on LUN {wwid}, but cannot add storage {plan.name}: {error}. Fix the"
                " cause and run the same command again, without an old digest; it uses the existing group"
            ) from error
    _, errors = await ask(nodes, others, tasks.NoticeGroup(wwid))
    unseen = (
        f"node {node} may not see group {plan.vgname} yet: {errors[node]}; run `pvscan --cache` there"
        " while no I/O is queued or stalled"
        for node in typed_names.in_order(errors)
    )
    lacking = _lacking(plan, wwid, usage.uses)
    return replace(made, warnings=(*unchecked(without), *usage.warnings, *lacking, *unseen))


def _lacking(plan: Plan, wwid: str, uses: Mapping[str, tasks.MapUse]) -> list[str]:
    """Return a warning for each node of a new storage that has no map of its LUN."""
    offering = plan.nodes.split(",") if plan.nodes else uses
    return [
        f"node {node} has no map of LUN {wwid}, so the storage does not work there; check that the array maps the"
        " LUN to it and run `pathfleet storage rescan`, or leave the node out of the added storage with"
        f" `pathfleet storage set {quote(plan.name)} nodes=NAMES`"
        for node in typed_names.in_order(uses)
        if node in offering and not uses[node].device
    ]


def _work(plan: Plan) -> Work:
    options = {"NODES": plan.nodes or "", "CONTENT": plan.content, "SAFEREMOVE": "1" * plan.saferemove}
    return Work("add", {"ID": plan.name, "BASE": plan.base, "GROUP": plan.vgname, **options})


async def _base(store: Store, plan: Plan) -> str:
    """Return a typed base as `STORAGE:WWID`, or on Proxmox VE as `WWID`."""
    known = (await read(store)).storages.storages
    below, colon, lun = plan.base.partition(":")
    if colon and below in known:
        return f"{below}:{await lun_list.wwid_of(store, lun)}"
    wwid = await lun_list.wwid_of(store, plan.base)
    if platform_of(store).owns_storages or storagecfg.volume(wwid):
        return wwid
    fitting = [
        each.id
        for each in known.values()
        if each.kind == "multipath" and not each.disabled and plan.node in (each.nodes or [plan.node])
    ]
    if not fitting:
        why = f"node {plan.node} has no multipath storage; add one with `pathfleet storage add multipath luns`"
        raise Unfit({"base": why})
    if len(fitting) > 1:
        raise Unfit({"base": f"name the storage of the LUN: {' or '.join(f'{each}:{wwid}' for each in fitting)}"})
    return f"{fitting[0]}:{wwid}"


async def _fitting(store: Store, plan: Plan, digest: str | None) -> str:
    """Check that the storage can be added, and return the WWID of its base."""
    current = await _unchanged(store, digest)
    given = plan.properties(on_proxmox=platform_of(store).owns_storages)
    _edited(store, current, lambda text: storagecfg.add(text, "lvm", plan.name, given))
    known, below = current.storages.storages, plan.base.partition(":")[0]
    if platform_of(store).owns_storages and below not in known:
        wwid = properties.check_wwid(plan.base)
    else:
        wwid = storagecfg.base_of(known, plan.base)
        _refuse_elsewhere(plan.name, known[below].nodes, plan.node)
    _refuse_elsewhere(plan.name, frozenset(plan.nodes.split(",")) if plan.nodes else None, plan.node)
    if await namespaces.is_native(store, wwid):
        await namespaces.refuse_unread(store, wwid)
    elif wwid not in (await config_files.read(store)).configuration.wwids:
        hint = await lun_list.hint(store, wwid)
        raise Refused(
            f"LUN {wwid} is not on the allowlist{hint}; if that is its WWID, add it with `pathfleet storage add lun"
            f" {quote(wwid)}`"
        )
    return wwid


async def _unused(
    store: Store, nodes: Nodes, target: Target, without: Collection[str], *, force: bool, view: live.Live | None = None
) -> Usage:
    """Raise InUse if any node or guest uses the LUN, because the blank disk of a guest looks like an unused one."""
    (usage,) = await guard.who_may_use(store, nodes, [target], without=without, view=view)
    what = f"LUN {target.luns[0]}"
    guard.refuse_users(usage, what, force=force, advice="Stop that first, or choose another LUN")
    guard.refuse_offered(usage, "choose another LUN")
    refuse_silent(f"whether {what} is in use", usage.silent)
    guard.refuse_unread(usage, what)
    return usage


async def on_node(store: Store, name: str, node: str) -> Storage:
    """Return a storage that is available on a node. Raises NotFound, BadRequest, StoreError."""
    storage = storagecfg.found((await read(store)).storages.storages, name)
    if storage.disabled:
        raise BadRequest(
            {"storage": f"{name} is disabled; enable it with `pathfleet storage set {quote(name)} disable=0`"}
        )
    _refuse_elsewhere(name, storage.nodes, node)
    return storage


def _refuse_elsewhere(name: str, nodes: frozenset[str] | None, node: str) -> None:
    if nodes is not None and node not in nodes:
        raise BadRequest(
            {"storage": f"{name} is not available on node {node}, only on {', '.join(typed_names.in_order(nodes))}"}
        )


async def luns_below(nodes: Nodes, storages: Mapping[str, Storage], storage: Storage, node: str) -> tuple[str, ...]:
    """Return the LUNs of an lvm storage: its base, or the disks of its group as LVM on `node` lists them.

    Raises the executor's PathfleetError.
    """
    # only the base in a multipath storage is a WWID; an iscsi storage names its volumes by address
    if base := storagecfg.lun_below(storages, storage.base):
        return (base,)
    group = await nodes.do(node, tasks.GroupStatus(group_of(storage)))
    return tuple(sorted({disk.wwid for disk in group.disks if disk.wwid}))


async def lun_named(store: Store, nodes: Nodes, name: str, node: str) -> str:
    """Return the LUN of the lvm storage `name`, or the LUN with this WWID or name if there is no such storage.

    Raises Refused unless the storage has exactly one LUN, BadRequest if several LUNs have the name, and the executor's
    PathfleetError.
    """
    known = (await read(store)).storages.storages
    if name not in known or known[name].kind != "lvm":
        return await lun_list.wwid_of(store, name)
    below = await luns_below(nodes, known, known[name], node)
    if len(below) != 1:
        raise Refused(f"storage {name} has several LUNs or none ({', '.join(below) or 'none'}); give the WWID instead")
    return below[0]


async def volume_named(store: Store, volid: str) -> str:
    """Return a volume id in which a typed LUN is its WWID. Raises BadRequest, NotFound, StoreError."""
    storage, name = split((await read(store)).storages.storages, volid)
    return f"{storage.id}:{await lun_list.wwid_of(store, name)}" if storage.kind == "multipath" else volid


def path_of(storages: Mapping[str, Storage], volid: str, *, native: bool = False) -> str:
    """Return the path of a volume, which is the same on every node. `native`: a namespace. Raises Unfit, NotFound."""
    storage, name = split(storages, volid)
    if storage.kind == "multipath":
        return volumes.map_path(name, native=native)
    return volumes.volume_path(group_of(storage), name)


def split(storages: Mapping[str, Storage], volid: str) -> tuple[Storage, str]:
    """Return the storage and the volume name in a volume id. Raises Unfit, NotFound."""
    volume = storagecfg.volume(volid)
    if volume is None:
        raise NotFound(f"volume {volid[:100]!r} does not exist; use STORAGE:NAME or STORAGE:WWID")
    storage = storagecfg.found(storages, volume.storage)
    if storage.kind not in storagecfg.KINDS:
        raise Unfit({"storage": f"{storage.id} has type {storage.kind}; pathfleet supports multipath and lvm"})
    return storage, volume.name


def group_of(storage: Storage) -> str:
    """Return the volume group of an lvm storage. Raises Refused for another type."""
    if storage.kind != "lvm" or storage.vgname is None:
        raise Refused(
            f"storage {storage.id} has type {storage.kind}, not lvm, so pathfleet cannot allocate, resize, free or"
            " snapshot volumes in it; create a storage on a LUN with `pathfleet storage add lvm`"
        )
    return storage.vgname
