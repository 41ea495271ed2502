"""The plan of retiring a LUN: the nodes that it leaves, the steps, and what speaks against it. Changes nothing."""

from __future__ import annotations

import time
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from shlex import quote

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.cluster.client.node_tasks import InUse, Nodes, Silent, Step, Stopped, by_node, names, sentences
from pathfleet.cluster.config import config_files
from pathfleet.cluster.config.plan import Plan
from pathfleet.cluster.config.record import removed_objects
from pathfleet.cluster.storage import guard, lun_names, unfinished_work
from pathfleet.cluster.storage.bad_time import cautions
from pathfleet.cluster.storage.outlook import Foresee, make_outlook, storages_on
from pathfleet.cluster.storage.stranding import combined
from pathfleet.cluster.store import locks
from pathfleet.cluster.view import forgotten, live
from pathfleet.core.config.configuration import set_wwid
from pathfleet.core.storage.storagecfg import Unfit
from pathfleet.core.storage.tasks import REJECTS, MapUse
from pathfleet.core.storage.unfinished_work import Work
from pathfleet.core.text import typed_names
from pathfleet.core.text.plan import ChangePlan
from pathfleet.core.text.words import count
from pathfleet.core.use.contents import objects_on
from pathfleet.core.use.guests.usage import Target, Usage
from pathfleet.errors import PathfleetError, Refused, StoreError
from pathfleet.store import Store


class Scope(Struct, frozen=True):
    """The nodes of a retirement. The LUN leaves those in `where`, and those in `without` are left out.

    `keeping`: the other nodes that have or need it. `on_demand`: the nodes to which a plug-in may attach it again.
    `leaves_entry`: the allowlist does not change.
    """

    where: tuple[str, ...]
    without: tuple[str, ...] = ()
    keeping: tuple[str, ...] = ()
    on_demand: frozenset[str] = frozenset()
    leaves_entry: bool = False

    def includes(self, nodes: Collection[str] | None) -> bool:
        """Return whether the LUN leaves any of these nodes. None stands for all."""
        return not self.keeping or nodes is None or any(node in nodes for node in self.where)

    def target(self, wwid: str) -> Target:
        """Return the question for the guard. Unless a node keeps the LUN, the users on all nodes lose it."""
        return Target((wwid,), self.where if self.keeping else None)


async def find_scope(store: Store, wwid: str, *, without: Collection[str] = (), only: Collection[str] = ()) -> Scope:
    """Return the nodes of a retirement: `only` these, or else all. Raises Unfit, StoreError."""
    everyone = await names(store, without)
    view = await live.look(store)
    examined = view.view.examined(time.time())
    on_demand = frozenset(node for node in everyone if examined.is_on_demand(node, wwid))
    if examined.notes.on_demand and wwid not in examined.expectations:
        # without a map, the array of the LUN is unknown, and may be one that attaches LUNs on demand
        on_demand |= {node for node, column in view.columns.items() if wwid not in column.maps}
    members = (await store.members()).nodes
    if not only:
        left_out = tuple(typed_names.in_order({typed_names.node(name, members) for name in without}))
        return Scope(tuple(everyone), without=left_out, on_demand=on_demand)
    chosen = {typed_names.node(name, everyone) for name in only}
    if strangers := sorted(chosen.difference(everyone)):
        raise Unfit({"nodes": f"node {strangers[0]!r} does not exist or is left out; nodes: {', '.join(everyone)}"})
    keeping = await _keeping_nodes(store, view, wwid, members, chosen)
    return Scope(
        where=tuple(typed_names.in_order(chosen)),
        keeping=tuple(typed_names.in_order(keeping)),
        on_demand=on_demand,
        leaves_entry=chosen <= on_demand,  # the next attachment needs a map
    )


async def _keeping_nodes(
    store: Store, view: live.Live, wwid: str, members: Collection[str], leaving: set[str]
) -> set[str]:
    """Return the nodes that keep a LUN: the others in its entry of the allowlist, or else all that may have it."""
    may_have_it = set()
    for node in {*members} - leaving:
        column = view.columns.get(node)
        if column is None or column.doubt or wwid in column.maps or wwid in column.had:
            may_have_it.add(node)
    for node, last in (await forgotten.kept_users(store)).items():
        if node not in members and any(wwid in user.luns for user in last.users):
            may_have_it.add(node)
    entry = view.files.configuration.wwids.get(wwid, {})
    in_entry = {*entry["nodes"].split(",")} if "nodes" in entry else set()
    return (in_entry - leaving) or may_have_it


async def plan_retirement(
    store: Store, nodes: Nodes, wwid: str, scope: Scope, *, force: bool, foresee: Foresee | None = None
) -> tuple[Usage, ChangePlan]:
    """Return the possible users of a LUN, and the plan. `force` only decides what the outlook counts as an obstacle.

    Raises InUse, Refused or CannotTell for what no consent overrides, Stopped for a silent node, UnknownLun and
    StoreError.
    """
    usage = await _find_users(store, nodes, wwid, scope)
    plan, errors = await _check_users(store, usage, scope)
    current = await config_files.read(store)
    has_entry = wwid in current.configuration.wwids
    steps = [*_steps(scope, usage.uses, proxmox_configures=current.proxmox_configures, has_entry=has_entry)]
    bad_time = await cautions(store)  # of all LUNs, because each node reconfigures
    plan = replace(
        plan,
        changes=sentences(steps),
        dangers=(*plan.dangers, *filter(None, [await _danger_to_data(store, usage, scope)])),
        warnings=(*bad_time.warnings, *plan.warnings, *remarks_before_unmapping(usage)),
        reasons=bad_time.reasons,
        question=f"Remove LUN {await lun_names.title(store, wwid)} from {_nodes_text(scope)}?",
        identity=(wwid,),
    )
    # nothing is left of the LUN: it was retired before, or its WWID is misspelled
    if not (errors or plan.dangers or await _has_trace(store, usage)):
        plan = await _plan_for_absent_lun(store, wwid)
        steps = []
    refusals = [error for error in errors if not isinstance(error, Silent)]
    if foresee:
        outlook = await make_outlook(store, usage, steps, plan, refusals, force=force)
        foresee(replace(outlook, place=await _place_on_array(store, wwid)))
    if refusals:
        raise refusals[0]
    if errors:  # a node is silent
        raise Stopped(str(errors[0]))
    return usage, plan


async def _check_users(store: Store, usage: Usage, scope: Scope) -> tuple[ChangePlan, list[PathfleetError]]:
    """Return the harm to the users of a LUN, and the errors that no consent overrides. The outlook needs both."""
    wwid = usage.target.luns[0]
    harm = ChangePlan()
    errors: list[PathfleetError] = []
    if refusal := await _refusal_of_base(store, wwid, scope):
        errors.append(refusal)
    try:
        await _refuse_state(store, usage, scope)
        harm = guard.plan_for(usage, f"LUN {wwid}", advice=await _advice(store, usage))
        harm = combined(harm, await _reported_use(store, usage))
    except StoreError:
        raise
    except PathfleetError as error:
        errors.append(error)
    return harm, errors


async def _plan_for_absent_lun(store: Store, wwid: str) -> ChangePlan:
    """Return that nothing is left to do for a LUN that was retired before. Raises UnknownLun for any other."""
    absent = f"LUN {wwid} is not on the allowlist, and no node has it or misses it"
    removed = await removed_objects(store)
    # any other text may be meant for a LUN in use, which a script would then unmap
    if typed_names.lun(wwid, ((known, None) for known in removed)) not in removed:
        hint = await lun_names.hint(store, wwid)
        raise typed_names.UnknownLun(f"nothing was retired: {absent}{hint}; check the WWID before you unmap a LUN")
    return ChangePlan(no_change=absent)


async def interrupted(store: Store, wwid: str) -> list[Work]:
    """Return the retirements of a LUN that are not finished. Raises StoreError."""
    works = [run.work for run in await unfinished_work.runs(store)]
    return [work for work in works if work.kind == "retire" and work.names.get("WWID") == wwid]


async def _find_users(store: Store, nodes: Nodes, wwid: str, scope: Scope) -> Usage:
    """Return the possible users of a LUN, with the replies of the nodes that it leaves."""
    (usage,) = await guard.who_may_use(store, nodes, [scope.target(wwid)], without=scope.without)
    uses = {node: use for node, use in usage.uses.items() if node in scope.where}
    silent = {node: error for node, error in usage.silent.items() if node in scope.where}
    return replace(usage, uses=uses, silent=silent)


async def _has_trace(store: Store, usage: Usage) -> bool:
    """Return whether anything is left of a LUN. A misspelled WWID must not be blacklisted."""
    wwid = usage.target.luns[0]
    if any(use.device or use.paths for use in usage.uses.values()):
        return True
    return wwid in dict(await lun_names.known_names(store)) or bool(await interrupted(store, wwid))


async def _refusal_of_base(store: Store, wwid: str, scope: Scope) -> InUse | None:
    """Return the refusal if a storage on the leaving nodes names the LUN as its base, else None."""
    storages = await _storages_in_scope(store, (await config_files.consumers(store)).get(wwid, ()), scope)
    if not storages:
        return None
    if scope.keeping:
        return InUse(f"nothing was changed: {_needed_by_storage_text(wwid, storages, scope)}")
    return InUse(
        f"LUN {wwid} is the base of storage {', '.join(storages)}; free its volumes and remove its group with"
        f" `vgremove` if the LUN still exists, then run `pathfleet storage remove {quote(storages[0])}`"
    )


async def _refuse_state(store: Store, usage: Usage, scope: Scope) -> None:
    """Raise Refused, before any map is flushed, if the retirement could not finish or the LUN cannot be checked.

    That is so if the LUN's entry in the allowlist cannot be changed, if it is an NVMe namespace, or if a map is cut
    off from its array: then the LUN may still exist, but cannot be read.
    """
    wwid, uses = usage.target.luns[0], usage.uses
    current = await config_files.read(store)
    # Proxmox VE can reject the change, and the entry must take the `nodes` that keep the LUN
    if wwid in current.configuration.wwids and (current.proxmox_configures or scope.keeping):
        await entry_change(store, wwid, scope)  # only to see whether it raises
    if usage.configured:  # a guest has a disk on the LUN; the guard refuses that, and names the guest
        return
    if any(use.native for use in uses.values()):
        raise Refused(
            f"LUN {wwid} is an NVMe namespace, which a node cannot remove, nothing was changed; stop its guests and "
            "mounts, detach it on the array, then retire it"
        )
    if usage.holders:  # the guard refuses that too, and names what has the LUN open
        return
    if rejecting := [node for node, use in uses.items() if use.is_cut_off and use.rejects]:
        raise Refused(f"LUN {wwid} is unusable on node {', '.join(rejecting)}, nothing was changed; {REJECTS}")
    if cut_off := [node for node, use in uses.items() if use.is_cut_off]:
        disks = {node: " ".join(path.device for path in uses[node].paths) for node in cut_off}
        raise Refused(
            f"LUN {wwid} has no usable path on node {', '.join(cut_off)}, and its array does not respond there,"
            " nothing was changed; restore a path first. If the array is gone for good, log out of it, or run"
            f" `echo 1 > /sys/block/DISK/device/delete` for each disk ({by_node(disks)}), then run the same again"
        )


async def _reported_use(store: Store, usage: Usage) -> ChangePlan:
    """Return a danger for each error, and a warning for each mount, that the last reports still show on the LUN."""
    dangers = []
    warnings = []
    for item in objects_on(usage.target.luns[0], (await live.look(store)).columns):
        if not any(here.node in usage.uses for here in item.nodes):
            continue
        fact = f"the last reports show {item.name} as {item.text}"
        if item.has_problem:
            dangers.append(f"{fact}, which is an error; repair that, and run the same again after 30 s")
        elif item.file_system:  # a report lags, so a refusal would stop each script that unmounts and then retires
            warnings.append(f"{fact}, but nothing has the LUN open now")
    return ChangePlan(dangers=tuple(dangers), warnings=tuple(warnings))


async def _advice(store: Store, usage: Usage) -> str:
    """Return how to end the holders of a LUN."""
    if await _are_volumes_in_storages(store, usage):
        how = "`pathfleet storage deactivate VOLUME`"
    else:
        how = "`lvchange -an GROUP/VOLUME`, while no I/O is queued or stalled"
    advice = f"Stop or unmount what uses it, deactivate its volumes there ({how}), then run the same again"
    if any(use.users and use.device and use.stale for use in usage.uses.values()):
        advice += (
            ". If I/O is queued in the map of a LUN that is gone,"
            f" `multipathd disablequeueing map {quote(usage.target.luns[0])}` "
            "fails it (multipathd 0.9.4 needs the alias, if the map has one)."
            " LVM cannot read such a LUN, so deactivate each volume with `dmsetup remove /dev/GROUP/VOLUME`"
        )
    return advice


async def _are_volumes_in_storages(store: Store, usage: Usage) -> bool:
    """Return whether each active volume on a LUN is in a storage, which `storage deactivate` needs."""
    volumes = (holder.name for holders in usage.holders.values() for holder in holders if holder.kind == "volume")
    groups = {volume.partition("/")[0] for volume in volumes}
    return all([await locks.storages_of(store, group) for group in groups])


async def _danger_to_data(store: Store, usage: Usage, scope: Scope) -> str | None:
    """Return the danger if a storage or a volume group is on the LUN, whose data would be lost. Otherwise None."""
    wwid, uses = usage.target.luns[0], usage.uses
    on_lun = await storages_on(store, uses)
    if not any(use.usable for use in uses.values()):  # LVM cannot read it, but Proxmox VE may have reported its group
        on_lun += tuple((await config_files.users(store)).get(wwid, ()))
    storages = await _storages_in_scope(store, on_lun, scope)
    if storages and scope.keeping:
        return _needed_by_storage_text(wwid, storages, scope)
    if storages:
        return (
            f"LUN {wwid} has the volume group of storage {', '.join(storages)} on it; free its volumes, remove the"
            f" group with `vgremove`, then run `pathfleet storage remove {quote(storages[0])}`"
        )
    groups = [holder.name for use in uses.values() for holder in use.holders if holder.kind == "group"]
    if groups and not scope.keeping:  # otherwise the group stays for the other nodes
        return f"LUN {wwid} has volume group {groups[0]} on it; move its data and remove the group first"
    if storages := await _storages_in_scope(store, usage.last_storages, scope):
        return f"LUN {wwid} was last seen below storage {', '.join(storages)}; remove it from these nodes first"
    return None


async def _storages_in_scope(store: Store, storages: Iterable[str], scope: Scope) -> tuple[str, ...]:
    """Return those storages that any node of the scope has."""
    known = await config_files.storages(store)
    return tuple(name for name in dict.fromkeys(storages) if name not in known or scope.includes(known[name].nodes))


def _needed_by_storage_text(wwid: str, storages: Sequence[str], scope: Scope) -> str:
    """Return that storages need a LUN on the leaving nodes, with the command that limits them to the others."""
    return (
        f"storage {', '.join(storages)} needs LUN {wwid} on {', '.join(scope.where)}; first run"
        f" `pathfleet storage set {quote(storages[0])} nodes={quote(','.join(scope.keeping))}`"
    )


def remarks_before_unmapping(usage: Usage) -> Iterator[str]:
    """Yield what the admin must know before the array unmaps a retired LUN."""
    uses = usage.uses.values()
    # udev keeps LVM only from the disks that multipath claims (69-lvm.rules), and a retired LUN is blacklisted
    for group in sorted({group for use in uses for group in use.autoactivated}):
        yield (
            f"LVM activates volume group {group} on a single path if a rescan or a boot finds the retired LUN, so"
            " unmap it before that; `vgchange --setautoactivation n GROUP` prevents this while the LUN has a map"
            " and no I/O is queued or stalled"
        )
    if any(use.has_lvm_in_partition for use in uses):
        yield (
            "a partition of the LUN is a physical volume of LVM, and may have volumes of a node or a guest;"
            " `pvs` shows its group while the LUN has a map and no I/O is queued or stalled"
        )
    has_map_with_undenied_path = any(use.device and len(use.paths) > len(use.stale) for use in uses)
    if has_map_with_undenied_path and not any(use.usable for use in uses):
        yield "only some paths deny the LUN, and none can read it, so it may still exist and have a volume group"


async def entry_change(store: Store, wwid: str, scope: Scope) -> Plan:
    """Return the change of the LUN's entry: it goes, or names the nodes that keep the LUN."""
    if not scope.keeping:
        return await config_files.plan_removal(store, wwid)
    return await config_files.plan(store, lambda text: set_wwid(text, wwid, {"nodes": ",".join(scope.keeping)}))


def _nodes_text(scope: Scope) -> str:
    return ", ".join(scope.where) if scope.keeping or scope.without else "all nodes"


def _steps(scope: Scope, uses: Mapping[str, MapUse], *, proxmox_configures: bool, has_entry: bool) -> Iterator[Step]:
    """Yield the steps that the plan shows, in the order in which `retire` takes them."""
    if proxmox_configures and has_entry and not (scope.keeping or scope.leaves_entry):
        yield Step(None, "remove the entry of Proxmox VE, and wait until all nodes have applied that")
    for node, use in uses.items():
        if use.device is not None:
            yield Step(node, f"flush map {use.device} with {count(len(use.paths), 'path')}")
    for node in scope.where:
        yield Step(node, "delete the path devices of the LUN")
    if not scope.leaves_entry:
        if scope.keeping:
            yield Step(None, f"if the LUN is on the allowlist, set its nodes to {','.join(scope.keeping)}")
        elif has_entry or proxmox_configures:  # with Proxmox VE, each node has a list of its own
            yield Step(None, "remove the LUN from the allowlist")
    yield Step(None, f"stop expecting the LUN on {_nodes_text(scope)}")
    for node in scope.where:
        if node not in scope.on_demand:
            yield Step(node, "give the LUN no map until it is allowed again")


async def _place_on_array(store: Store, wwid: str) -> str | None:
    """Return where the admin finds a LUN to unmap it, such as "number 3 on array a". None if the array is unknown."""
    view = (await live.look(store)).view
    lun = view.matrix.lun(wwid, 0)
    array = view.fabric.array_name(wwid)
    number = f"number {lun.number} " if lun and lun.number is not None else ""
    return array and f"{number}on array {array}"
