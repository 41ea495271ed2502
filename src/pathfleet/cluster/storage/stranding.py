"""The guests and volumes that lose their storage if it changes or is removed."""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial
from typing import TYPE_CHECKING

from msgspec.structs import replace

from pathfleet.cluster.client.node_tasks import REPAIR_NODE, Nodes, asked
from pathfleet.cluster.platform.platform import platform_of
from pathfleet.core.storage import tasks
from pathfleet.core.storage.holders import direct_users, is_machine
from pathfleet.core.storage.storagecfg import Storage
from pathfleet.core.text import typed_names
from pathfleet.core.text.plan import ChangePlan
from pathfleet.core.text.words import listed
from pathfleet.core.use.guests.configs import Guests
from pathfleet.core.use.guests.references import stranded
from pathfleet.core.use.reports import has_shut_down
from pathfleet.errors import NotFound, Unreachable
from pathfleet.store import Store

if TYPE_CHECKING:
    from pathfleet.core.matrix.column import Column


async def harm_of(store: Store, nodes: Nodes, before: Storage, after: Storage | None) -> ChangePlan:
    """Return the `dangers`, `unchecked`, `warnings` and `affected` of a change. None removes the storage.

    Raises StoreError.
    """
    if after and (after.nodes, after.disabled, after.content) == (before.nodes, before.disabled, before.content):
        return ChangePlan()
    guests = await platform_of(store).guests()
    of_guests = _harm_to_guests(guests or Guests(), before, after)
    of_volumes = await _harm_to_volumes(store, nodes, before, after, knows_guests=guests is not None)
    return combined(of_guests, of_volumes)


def combined(plan: ChangePlan, harm: ChangePlan) -> ChangePlan:
    """Return a plan with further harm."""
    return replace(
        plan,
        affected=tuple(dict.fromkeys(plan.affected + harm.affected)),
        warnings=plan.warnings + harm.warnings,
        dangers=plan.dangers + harm.dangers,
        unchecked=plan.unchecked + harm.unchecked,
    )


def _harm_to_guests(guests: Guests, before: Storage, after: Storage | None) -> ChangePlan:
    affected, warnings, dangers, unchecked = [], [], [], []
    for reference in stranded(guests, before, after):
        guest = f"{reference.guest.title} on {reference.guest.node}"
        affected.append(guest)
        loss = f"{guest} loses access to {reference.places}"
        if any(disk.is_needed for disk in reference.disks):
            dangers.append(f"{loss} and can no longer start or migrate; move the guest or its disks first")
        else:
            warnings.append(loss)
    if unread := listed(f"/etc/pve/{path} {why}" for path, why in guests.unread.items()):
        unchecked.append(f"cannot check whether more guests have a disk in {before.id}: {unread}; correct that first")
    return ChangePlan(
        affected=tuple(affected), warnings=tuple(warnings), dangers=tuple(dangers), unchecked=tuple(unchecked)
    )


async def _harm_to_volumes(
    store: Store, nodes: Nodes, before: Storage, after: Storage | None, *, knows_guests: bool
) -> ChangePlan:
    """Query the nodes that lose a storage. With `knows_guests`, a node without a reply can hide no guest."""
    if before.kind != "multipath" and (before.kind != "lvm" or before.vgname is None):
        return ChangePlan()
    members = (await store.members()).nodes
    # a volume can stay active on a node that an earlier change has excluded
    losing = [node for node in members if after is None or (before.serves(node) and not after.serves(node))]
    online = [node for node in losing if members[node].online is not False]
    answers, errors = await asked(online, partial(_active_volumes, nodes, before))
    affected, warnings, dangers, unchecked = [], [], [], []
    for node in typed_names.in_order(answers):
        active = answers[node]
        affected += [f"{before.id}:{name} on {node}" for name in active]
        if not active:
            continue
        names = listed(active, 10)
        fact = f"node {node}: {names} {'is' if len(active) == 1 else 'are'} active, and would lose storage {before.id}"
        if after is None or any(active.values()):
            dangers.append(f"{fact}; move or stop its guests and mounts, and deactivate each volume first")
        else:
            warnings.append(fact)
    silent = [node for node in losing if node not in answers and before.serves(node)]
    silent = [node for node in silent if not isinstance(errors.get(node), NotFound)]  # it lacks the group
    columns: Mapping[str, Column] = {}
    if silent:
        from pathfleet.cluster.view import live  # noqa: PLC0415 - not needed while all nodes respond

        columns = (await live.look(store)).columns
    for node in typed_names.in_order(silent):
        error = errors.get(node) or Unreachable("the node is offline")
        doubt = f"cannot check which volumes of {before.id} are active on {node}: {error}"
        if knows_guests or has_shut_down(columns.get(node)):
            warnings.append(doubt)
        else:
            unchecked.append(f"{doubt}; {REPAIR_NODE}" if isinstance(error, Unreachable) else doubt)
    return ChangePlan(
        affected=tuple(affected), warnings=tuple(warnings), dangers=tuple(dangers), unchecked=tuple(unchecked)
    )


async def _active_volumes(nodes: Nodes, storage: Storage, node: str) -> dict[str, bool]:
    """Return by name whether each active volume of a node may be open. A whole LUN counts only if a guest has it."""
    if storage.kind == "lvm" and storage.vgname:
        volumes = (await nodes.do(node, tasks.Volumes(storage.vgname))).volumes
        return {volume.name: volume.open is not False for volume in volumes if volume.active}
    users_by_lun = (await nodes.do(node, tasks.AllOpeners())).users
    return {wwid: True for wwid, users in users_by_lun.items() if any(map(is_machine, direct_users(users)))}
