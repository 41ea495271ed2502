"""Retire a LUN: check that it is unused, flush its maps, delete its paths, and remove it from the allowlist.

Only multipathd removes maps, and only those with a usable path, because queued I/O would be lost otherwise. Each step
can run again, so an interrupted run continues when it is repeated. Proxmox VE 9.3 would create the map again within
10 s, so there its entry goes first.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping
from shlex import quote
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.cluster import config, guests, live, locks, luns, proxmox
from pathfleet.cluster.config_record import noted, recorded
from pathfleet.cluster.nodes import InUse, Nodes, Step, Tell, ask, asked, names, stop, users_by_node
from pathfleet.core.config.configuration import remove_wwid
from pathfleet.core.matrix.column import reported_luns
from pathfleet.core.storage import tasks
from pathfleet.core.storage.proxmox_tasks import ChangeProxmox, Unlist
from pathfleet.core.storage.tasks import MapUse, Paths
from pathfleet.errors import NotFound, Refused
from pathfleet.store import Store

_ACCEPT: Final = "run `pathfleet baseline accept {}`"


class Retired(Struct, frozen=True, rename="kebab"):
    """A retired LUN with its deleted paths by node. `remarks`: remaining steps, besides unmapping it on the array."""

    wwid: str
    nodes: tuple[str, ...]
    paths: Mapping[str, tuple[str, ...]]
    remarks: tuple[str, ...] = ()


async def retire(
    store: Store, nodes: Nodes, wwid: str, tell: Tell, *, without: Collection[str] = (), force: bool = False
) -> Retired:
    """Retire a LUN on every node except those `without`. `force`: even with a volume group that no guest needs.

    Raises InUse, Refused or Unfit before any change, Stopped with the node that failed, NotFound, StoreError.
    """
    where = await names(store, without)
    await refuse_storages(store, wwid)
    uses, errors = await ask(nodes, where, tasks.Holders(wwid))
    if errors:
        raise stop("checking whether the LUN is in use", errors, tell)
    await refuse(store, wwid, uses, force=force)
    alias = (await config.read(store)).configuration.aliases.get(wwid)
    async with noted(store, f"retired LUN {f'{alias} ({wwid})' if alias else wwid}", rejections=(NotFound,)):
        return await _remove(store, nodes, wwid, uses, tell, without=without)


async def _remove(
    store: Store, nodes: Nodes, wwid: str, uses: Mapping[str, MapUse], tell: Tell, *, without: Collection[str]
) -> Retired:
    where, by_proxmox = [*uses], (await config.read(store)).by_proxmox
    for node, use in uses.items():
        tell(Step(node, "does not use the LUN" if use.device else "has no map of the LUN"))
    was_allowed = by_proxmox and await _unlist(store, nodes, wwid, where, tell)
    paths = await _flush(nodes, wwid, [node for node, use in uses.items() if use.device], tell)
    retired = await _delete(nodes, wwid, where, paths, tell)
    # Last, because each node then reconfigures, and multipathd would create new maps of remaining paths.
    if by_proxmox:
        await _forget(nodes, wwid, where, tell)
    else:
        was_allowed = await _disallow(store, wwid, tell)
    view = await live.look(store)
    returning = _managed(view, wwid)
    if view.fabric.planned.windows or any(use.device and (use.usable or 0) < len(use.paths) for use in uses.values()):
        returning.append("a path that returns before you unmap the LUN can bring its map back; then retire it again")
    was_expected, remarks = await _expect_no_more(nodes, wwid, where, tell)
    remarks += [f"node {node}: {_ACCEPT.format(quote(wwid))} there when it is back" for node in without]
    if not (paths or was_allowed or retired.paths or was_expected):
        hint = await luns.hint(store, wwid)
        raise NotFound(f"nothing to retire: LUN {wwid} is not on the allowlist, and no node has it or misses it{hint}")
    return replace(retired, remarks=(*retired.remarks, *remarks, *returning))


async def refuse_storages(store: Store, wwid: str) -> None:
    """Raise InUse if the LUN is the base of a storage."""
    if storages := (await config.consumers(store)).get(wwid):
        raise InUse(
            f"LUN {wwid} is the base of storage {', '.join(storages)}; free its volumes, remove its group with"
            f" `vgremove`, then run `pathfleet storage remove {quote(storages[0])}`"
        )


def _managed(view: live.Live, wwid: str) -> list[str]:
    """Return a remark for each storage of Proxmox VE that maps all LUNs of its target."""
    columns = view.columns.values()
    found = {name for each in reported_luns(columns) for lun in each if lun.wwid == wwid for name in lun.storages}
    return [
        f"storage {name} has `managed-multipath`, so Proxmox VE maps the LUN again until you unmap it on the array"
        for name in sorted(found)
    ]


async def storages_on(store: Store, uses: Mapping[str, MapUse]) -> tuple[str, ...]:
    """Return the storages whose volume group is on a LUN, whatever their base is. Raises StoreError."""
    groups = sorted({group for use in uses.values() for group in use.groups})
    return tuple([name for group in groups for name in await locks.storages_of(store, group)])


async def refuse(store: Store, wwid: str, uses: Mapping[str, MapUse], *, force: bool) -> None:
    """Raise what `guests.refuse_lun` and `refuse_used` raise, and Refused if the LUN's entry cannot be removed."""
    current = await config.read(store)
    if current.by_proxmox and wwid in current.configuration.wwids:
        await config.plan_removal(store, wwid, force=True)
    await guests.refuse_lun(store, wwid, uses, force=force)
    refuse_used(wwid, uses, await storages_on(store, uses), force=force)


def refuse_used(wwid: str, uses: Mapping[str, MapUse], storages: tuple[str, ...], *, force: bool) -> None:
    """Raise InUse if any node uses the LUN, and Refused if any of its maps has no usable path.

    Unless `force`, a volume group with volumes, or one of the `storages`, also counts as use.
    """
    if any(use.native for use in uses.values()):
        raise Refused(
            f"LUN {wwid} is an NVMe namespace, which a node cannot remove, nothing was changed; stop its users, unmap"
            f" it on the array, then {_ACCEPT.format(wwid)} on each node"
        )
    if users := {node: use.users for node, use in uses.items() if use.users}:
        raise InUse(
            f"LUN {wwid} is in use, nothing was changed: {users_by_node(users)}. Stop or unmount what uses it,"
            " deactivate its volumes there (`pathfleet storage deactivate VOLUME`), then run the same again"
        )
    if failed := [node for node, use in uses.items() if use.device and not use.usable]:
        raise Refused(
            f"LUN {wwid} has no usable path on node {', '.join(failed)}, nothing was changed: I/O queued in its map"
            " would be lost; restore a path first. If the array has deleted the LUN, run"
            f" `multipath -f {quote(wwid)}` there, then the same again"
        )
    if force:
        return
    keep = "or use --force to keep its data on the LUN"
    if storages:
        raise InUse(
            f"LUN {wwid} has the volume group of storage {', '.join(storages)} on it, nothing was changed; free its"
            f" volumes, remove the group with `vgremove`, then run `pathfleet storage remove {quote(storages[0])}`,"
            f" {keep}"
        )
    groups = [holder.name for use in uses.values() for holder in use.holders if holder.kind == "group"]
    if groups:
        raise InUse(f"LUN {wwid} has volume group {groups[0]} on it, nothing was changed; remove it first, {keep}")


async def _flush(nodes: Nodes, wwid: str, where: list[str], tell: Tell) -> dict[str, Paths]:
    answers, errors = await ask(nodes, where, tasks.Flush(wwid))
    for node in answers:
        tell(Step(node, "flushed the map"))
    if errors:
        raise stop("flushing the map", errors, tell)
    return answers


async def _delete(nodes: Nodes, wwid: str, where: list[str], flushed: Mapping[str, Paths], tell: Tell) -> Retired:
    none = Paths(())
    answers, errors = await asked(
        where, lambda node: nodes.do(node, tasks.DeletePaths(wwid, flushed.get(node, none).paths))
    )
    deleted = {node: tuple(path.device for path in gone.paths) for node, gone in answers.items() if gone.paths}
    for node, devices in deleted.items():
        tell(Step(node, f"deleted paths {' '.join(devices)}"))
    if errors:
        raise stop("deleting the paths", errors, tell)
    remarks = tuple(f"node {node}: {remark}" for node, gone in answers.items() for remark in gone.remarks)
    return Retired(wwid, tuple(where), deleted, remarks)


async def _unlist(store: Store, nodes: Nodes, wwid: str, where: list[str], tell: Tell) -> bool:
    """Remove the entry of Proxmox VE, and wait until no node has it. Return whether there was one."""
    current = await config.read(store)
    if wwid not in current.configuration.wwids:
        return False
    after = replace(current.files, content=remove_wwid(current.text, wwid).encode(errors="surrogateescape"))
    async with recorded(store, current.files, after):
        await nodes.do(await proxmox.able_node(store), ChangeProxmox("wwid", "delete", wwid, digest=current.digest))
    tell(Step(None, "removed the entry of Proxmox VE"))
    _, errors = await ask(nodes, where, Unlist(wwid))
    if errors:
        raise stop("waiting for Proxmox VE", errors, tell)
    return True


async def _forget(nodes: Nodes, wwid: str, where: list[str], tell: Tell) -> None:
    answers, errors = await ask(nodes, where, Unlist(wwid, forget=True))
    for node in answers:
        tell(Step(node, "removed the LUN from the allowlist"))
    if errors:
        raise stop("removing the LUN from the allowlist", errors, tell)


async def _disallow(store: Store, wwid: str, tell: Tell) -> bool:
    try:
        await config.write(store, await config.plan_removal(store, wwid))
    except NotFound:
        tell(Step(None, "the LUN is not on the allowlist"))
        return False
    tell(Step(None, "removed the LUN from the allowlist; each node applies that automatically"))
    return True


async def _expect_no_more(nodes: Nodes, wwid: str, where: list[str], tell: Tell) -> tuple[bool, list[str]]:
    """End the expectation on all nodes. Return whether one of them expected the LUN, and the remaining steps."""
    answers, errors = await asked(where, lambda node: nodes.accept(node, wwid))
    for node in [node for node, expected in answers.items() if expected]:
        tell(Step(node, "no longer expects the LUN"))
    remarks = [
        f"node {node}: it may still expect the LUN: {error}; {_ACCEPT.format(quote(wwid))} there"
        for node, error in errors.items()
    ]
    return any(answers.values()), remarks
