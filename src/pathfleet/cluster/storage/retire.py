"""Retire a LUN: flush its maps, delete its paths, and remove it from the allowlist.

Only multipathd removes maps, and only closed ones, in which no I/O can be queued. Each step can run again, so an
interrupted run continues when it is repeated. Proxmox VE 9.3 would create the map again within 10 s, so there its
entry changes first.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from itertools import chain
from shlex import quote
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.cluster.change.consent import Consent
from pathfleet.cluster.client.node_tasks import Nodes, Step, Tell, ask, asked, stop
from pathfleet.cluster.config import config_files
from pathfleet.cluster.config.record import note_removed, noted, recorded
from pathfleet.cluster.platform import proxmox
from pathfleet.cluster.storage.outlook import Foresee
from pathfleet.cluster.storage.retire_plan import (
    Scope,
    entry_change,
    find_scope,
    interrupted,
    plan_retirement,
    remarks_before_unmapping,
)
from pathfleet.cluster.view import live
from pathfleet.core.maps.nvme import is_namespace
from pathfleet.core.matrix.column import reported_luns
from pathfleet.core.storage import tasks
from pathfleet.core.storage.proxmox_tasks import ChangeProxmox, Unlist
from pathfleet.core.storage.tasks import MapUse, Paths
from pathfleet.core.storage.unfinished_work import Work
from pathfleet.core.text import typed_names
from pathfleet.core.use.guests.usage import Usage
from pathfleet.store import Store

_AGAIN: Final = "run `pathfleet storage retire {} --node {}`"


class Retired(Struct, frozen=True, rename="kebab"):
    """A retired LUN with its deleted paths by node. `remarks`: remaining steps, besides unmapping it on the array.

    `served`: the nodes that had a usable path, to which the array still maps the LUN. `keeping`: other nodes that
    have or need it. `unchecked`: the nodes that were left out or forgotten, and may still use it.
    """

    wwid: str
    nodes: tuple[str, ...]
    paths: Mapping[str, tuple[str, ...]]
    remarks: tuple[str, ...] = ()
    served: tuple[str, ...] = ()
    keeping: tuple[str, ...] = ()
    unchecked: tuple[str, ...] = ()


async def retire(
    store: Store,
    nodes: Nodes,
    wwid: str,
    consent: Consent,
    tell: Tell,
    *,
    without: Collection[str] = (),
    only: Collection[str] = (),
    foresee: Foresee = lambda _: None,
) -> Retired | None:
    """Retire a LUN on every node except those `without`, or `only` on some. Return None if nothing was changed.

    Raises InUse, Refused or Unfit before any change, Stopped with the node that failed, StoreError.
    """
    scope = await find_scope(store, wwid, without=without, only=only)
    try:
        _, plan = await plan_retirement(store, nodes, wwid, scope, force=consent.force, foresee=foresee)
    except typed_names.UnknownLun:
        if consent.dry_run:
            raise  # the next request changes the nodes
        if not await _accept_loss(nodes, wwid, scope):
            raise
        await note_removed(store, wwid)  # the WWID is no typo, so the next plan accepts it
        _, plan = await plan_retirement(store, nodes, wwid, scope, force=consent.force, foresee=foresee)
    if not consent.allows(plan):
        return None
    # a person can take long to answer, so plan again
    scope = await find_scope(store, wwid, without=without, only=only)
    usage, plan = await plan_retirement(store, nodes, wwid, scope, force=consent.force)
    if plan.no_change:  # another admin has retired it
        consent.allows(plan)
        return None
    consent.check(plan)
    alias = (await config_files.read(store)).configuration.aliases.get(wwid)
    what = f"retired LUN {alias} ({wwid})" if alias else f"retired LUN {wwid}"
    if only:
        what += f" on {', '.join(scope.where)}"
    served = _served_nodes(usage.uses, await interrupted(store, wwid))
    work = Work("retire", {"WWID": wwid, "ONLY": ",".join(scope.where) if only else "", "SERVED": ",".join(served)})
    await note_removed(store, wwid)
    async with noted(store, what, rejections=(), work=work):
        retired = await _remove(store, nodes, usage, tell, scope)
    return replace(retired, served=served)


async def _accept_loss(nodes: Nodes, wwid: str, scope: Scope) -> bool:
    """Make the nodes stop expecting a LUN that no report has, and return whether any of them expected it.

    If one did, the WWID is no typo: the LUN has existed, and was removed by hand. An agent confirms that only once.
    """
    answers, _ = await asked(scope.where, lambda node: nodes.accept(node, wwid))
    return any(answers.values())


def _served_nodes(uses: Mapping[str, MapUse], earlier_runs: Iterable[Work]) -> tuple[str, ...]:
    """Return the nodes to which the array still maps a LUN, so that the admin learns where to unmap it."""
    served_earlier = {node for work in earlier_runs for node in work.names.get("SERVED", "").split(",")}

    def is_served(node: str, use: MapUse) -> bool:
        if use.usable:
            return True
        if not use.paths:  # an earlier run may have deleted the disks
            return node in served_earlier
        return not use.device and len(use.paths) > len(use.stale)  # no map, but a disk that the array does not deny

    return tuple(node for node, use in uses.items() if is_served(node, use))


async def _remove(store: Store, nodes: Nodes, usage: Usage, tell: Tell, scope: Scope) -> Retired:
    """Take all steps of a retirement that is allowed. Raises Stopped with the node that failed."""
    wwid = usage.target.luns[0]
    where = [*usage.uses]
    proxmox_configures = await proxmox.configures(store)
    for node, use in usage.uses.items():
        tell(Step(node, "does not use the LUN" if use.device else "has no map of the LUN"))
    view = await live.look(store)  # while the reports still have the LUN
    if proxmox_configures and not scope.leaves_entry:  # early, or Proxmox VE would create the maps again
        await _change_proxmox_entry(store, nodes, wwid, scope, tell)
    flushed = await _flush_maps(nodes, wwid, [node for node, use in usage.uses.items() if use.device], tell)
    retired = await _delete_paths(nodes, wwid, where, flushed, tell)
    # Late, because each node then reconfigures, and multipathd would create new maps of remaining paths.
    if not scope.leaves_entry:
        if not proxmox_configures:
            await _change_allowlist(store, wwid, scope, tell)
        elif not scope.keeping:
            await _remove_from_node_lists(nodes, wwid, where, tell)
    was_expected, remarks = await _expect_no_more(nodes, wwid, where, tell)
    remarks += (f"node {node}: when it is back, {_AGAIN.format(quote(wwid), quote(node))}" for node in scope.without)
    if not _was_native_namespace(view, retired, was_expected=was_expected):  # that one gets no map anyway
        # a LUN on demand needs a map when a plug-in attaches it again
        for_good = [node for node in where if node not in scope.on_demand]
        remarks += _remarks_on_managed_storages(view, wwid) or await _keep_retired(store, nodes, wwid, for_good, tell)
    unchecked = {*scope.without, *(seen.node for seen in usage.last_seen)}
    return replace(
        retired,
        remarks=(*retired.remarks, *remarks, *remarks_before_unmapping(usage)),
        keeping=scope.keeping,
        unchecked=tuple(typed_names.in_order(unchecked)),
    )


def _was_native_namespace(view: live.Live, retired: Retired, *, was_expected: bool) -> bool:
    """Return whether the LUN was an NVMe namespace without a map, which therefore needs no blacklist entry."""
    columns = view.columns.values()
    if any(retired.wwid in column.nvme.had for column in columns):
        return True
    if retired.paths or any(retired.wwid in column.maps or retired.wwid in column.had for column in columns):
        return False
    # the agents have forgotten the LUN and only confirm that they had it, so its WWID must decide
    return is_namespace(retired.wwid) and was_expected


def _remarks_on_managed_storages(view: live.Live, wwid: str) -> list[str]:
    """Return a remark for each storage of Proxmox VE that maps all LUNs of its target, including this one."""
    luns = chain.from_iterable(reported_luns(view.columns.values()))
    storages = {name for lun in luns if lun.wwid == wwid for name in lun.storages}
    return [
        f"storage {name} has `managed-multipath`, so Proxmox VE maps the LUN again until you unmap it on the array"
        for name in sorted(storages)
    ]


async def _flush_maps(nodes: Nodes, wwid: str, where: list[str], tell: Tell) -> dict[str, Paths]:
    """Flush the map on each node, and return the paths that it had. Raises Stopped."""
    answers, errors = await ask(nodes, where, tasks.Flush(wwid))
    for node in answers:
        tell(Step(node, "flushed the map"))
    if errors:
        raise stop("flushing the map", errors, tell)
    return answers


async def _delete_paths(
    nodes: Nodes, wwid: str, where: list[str], flushed: Mapping[str, Paths], tell: Tell
) -> Retired:
    """Delete the disks of a LUN on each node, including the paths of the `flushed` map. Raises Stopped."""
    no_paths = Paths(())
    answers, errors = await asked(
        where, lambda node: nodes.do(node, tasks.DeletePaths(wwid, flushed.get(node, no_paths).paths))
    )
    deleted = {node: tuple(path.device for path in gone.paths) for node, gone in answers.items() if gone.paths}
    for node, devices in deleted.items():
        tell(Step(node, f"deleted paths {' '.join(devices)}"))
    if errors:
        raise stop("deleting the paths", errors, tell)
    remarks = tuple(f"node {node}: {remark}" for node, gone in answers.items() for remark in gone.remarks)
    return Retired(wwid, tuple(where), deleted, remarks)


async def _change_proxmox_entry(store: Store, nodes: Nodes, wwid: str, scope: Scope, tell: Tell) -> None:
    """Change the entry of Proxmox VE, and wait until the nodes that lose it have applied that, which renames maps."""
    current = await config_files.read(store)
    if wwid not in current.configuration.wwids:
        return
    change = ChangeProxmox("wwid", "delete", wwid, digest=current.digest)
    if scope.keeping:
        change = replace(change, action="set", values={"nodes": ",".join(scope.keeping)})
    async with recorded(store, current.files, (await entry_change(store, wwid, scope)).after.files):
        await nodes.do(await proxmox.able_node(store), change)
    tell(Step(None, f"{_new_nodes_text(scope)} in Proxmox VE" if scope.keeping else "removed the entry of Proxmox VE"))
    _, errors = await ask(nodes, scope.where, Unlist(wwid))
    if errors:
        raise stop("waiting for Proxmox VE", errors, tell)


def _new_nodes_text(scope: Scope) -> str:
    return f"set the nodes of the LUN to {','.join(scope.keeping)}"


async def _remove_from_node_lists(nodes: Nodes, wwid: str, where: list[str], tell: Tell) -> None:
    """Remove a LUN from the allowlist of each node. With Proxmox VE, each has its own. Raises Stopped."""
    answers, errors = await ask(nodes, where, Unlist(wwid, forget=True))
    for node in answers:
        tell(Step(node, "no longer has the LUN on its allowlist"))
    if errors:
        raise stop("removing the LUN from the allowlist", errors, tell)


async def _change_allowlist(store: Store, wwid: str, scope: Scope, tell: Tell) -> None:
    """Remove a LUN from the cluster's allowlist, or limit its entry to the nodes that keep it."""
    if wwid not in (await config_files.read(store)).configuration.wwids:
        tell(Step(None, "the LUN is not on the allowlist"))
        return
    await config_files.write(store, await entry_change(store, wwid, scope))
    done = _new_nodes_text(scope) if scope.keeping else "removed the LUN from the allowlist"
    tell(Step(None, f"{done}; each node applies that automatically"))


async def _keep_retired(store: Store, nodes: Nodes, wwid: str, where: list[str], tell: Tell) -> list[str]:
    """Blacklist a LUN on some nodes until it is allowed again. Return a remark for each one where it can get a map."""
    forget = wwid not in (await config_files.read(store)).configuration.wwids
    answers, errors = await ask(nodes, where, tasks.KeepRetired(wwid, forget=forget))
    for node in [node for node, answer in answers.items() if not answer.remarks]:
        tell(Step(node, "gives the LUN no map until it is allowed again"))
    remarks = [f"node {node}: {remark}" for node, answer in answers.items() for remark in answer.remarks]
    for node, error in errors.items():
        remarks.append(
            f"node {node}: a rescan or a reboot can bring the map back until you unmap the LUN: {error}; then"
            f" {_AGAIN.format(quote(wwid), quote(node))}"
        )
    return remarks


async def _expect_no_more(nodes: Nodes, wwid: str, where: list[str], tell: Tell) -> tuple[bool, list[str]]:
    """Stop the nodes from reporting the LUN as missing. Return whether one expected it, and remarks on failures."""
    answers, errors = await asked(where, lambda node: nodes.accept(node, wwid))
    for node in [node for node, expected in answers.items() if expected]:
        tell(Step(node, "no longer expects the LUN"))
    remarks = [
        f"node {node}: it may still expect the LUN: {error}; run `pathfleet baseline accept {quote(wwid)}` there"
        for node, error in errors.items()
    ]
    return any(answers.values()), remarks
