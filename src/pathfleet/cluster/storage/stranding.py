"""The guests and volumes that lose their storage if it changes or is removed."""

from __future__ import annotations

from collections.abc import Mapping
from functools import partial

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
from pathfleet.errors import NotFound, PathfleetError, Unreachable
from pathfleet.store import Store


async def find_harm(store: Store, nodes: Nodes, before: Storage, after: Storage | None) -> ChangePlan:
    """Return the `dangers`, `unchecked`, `warnings` and `affected` of a change of a storage. Raises StoreError.

    `after` is None if the change removes the storage.
    """
    if after and (after.nodes, after.disabled, after.content) == (before.nodes, before.disabled, before.content):
        return ChangePlan()  # only these properties can take a storage from its users
    guests = await platform_of(store).guests()
    of_guests = _harm_to_guests(guests or Guests(), before, after)
    of_volumes = await _harm_to_volumes(store, nodes, before, after, knows_guests=guests is not None)
    return combined(of_guests, of_volumes)


def combined(plan: ChangePlan, harm: ChangePlan) -> ChangePlan:
    """Return a plan with the `dangers`, `unchecked`, `warnings` and `affected` of `harm` added."""
    return replace(
        plan,
        affected=tuple(dict.fromkeys(plan.affected + harm.affected)),
        warnings=plan.warnings + harm.warnings,
        dangers=plan.dangers + harm.dangers,
        unchecked=plan.unchecked + harm.unchecked,
    )


def _harm_to_guests(guests: Guests, before: Storage, after: Storage | None) -> ChangePlan:
    """Return the guests that lose a disk. That is a danger only if the guest needs the disk to start."""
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
    """Return the harm to the volumes that are active on the nodes which lose a storage. Queries these nodes.

    `knows_guests`: the cluster has the configurations of all guests, so a node without a reply is only a warning.
    """
    is_lvm_with_group = before.kind == "lvm" and before.vgname is not None
    if not is_lvm_with_group and before.kind != "multipath":
        return ChangePlan()  # executors cannot list the volumes of other kinds
    members = (await store.members()).nodes
    losing = [*members]  # in a removal, because a volume can stay active on a node that an earlier change excluded
    if after is not None:
        losing = [node for node in members if before.serves(node) and not after.serves(node)]
    online = [node for node in losing if members[node].online is not False]
    active, errors = await asked(online, partial(_active_volumes, nodes, before))
    silent = {}  # the nodes that have the storage, and whose volumes stay unknown
    for node in typed_names.in_order(filter(before.serves, losing)):
        if node not in active and not isinstance(errors.get(node), NotFound):  # NotFound: it lacks the group
            silent[node] = errors.get(node) or Unreachable("the node is offline")
    harm = _harm_to_active_volumes(before, active, is_removal=after is None)
    if not silent:
        return harm
    return combined(harm, await _doubts_about_silent_nodes(store, before, silent, knows_guests=knows_guests))


def _harm_to_active_volumes(
    storage: Storage, active: Mapping[str, Mapping[str, bool]], *, is_removal: bool
) -> ChangePlan:
    """Return a danger for each node with an open volume, or with any in a removal. Closed ones get a warning."""
    affected, warnings, dangers = [], [], []
    for node in typed_names.in_order(active):
        may_be_open = active[node]
        if not may_be_open:
            continue
        affected += [f"{storage.id}:{volume} on {node}" for volume in may_be_open]
        verb = "is" if len(may_be_open) == 1 else "are"
        fact = f"node {node}: {listed(may_be_open, 10)} {verb} active, and would lose storage {storage.id}"
        if is_removal or any(may_be_open.values()):
            dangers.append(f"{fact}; move or stop its guests and mounts, and deactivate each volume first")
        else:
            warnings.append(fact)
    return ChangePlan(affected=tuple(affected), warnings=tuple(warnings), dangers=tuple(dangers))


async def _doubts_about_silent_nodes(
    store: Store, storage: Storage, silent: Mapping[str, PathfleetError], *, knows_guests: bool
) -> ChangePlan:
    """Return an unfinished check for each node that may run an unknown guest, and a warning for the others."""
    from pathfleet.cluster.view import live  # noqa: PLC0415 - not needed while all nodes respond

    columns = (await live.look(store)).columns
    warnings, unchecked = [], []
    for node, error in silent.items():
        doubt = f"cannot check which volumes of {storage.id} are active on {node}: {error}"
        if knows_guests or has_shut_down(columns.get(node)):
            warnings.append(doubt)
        else:
            unchecked.append(f"{doubt}; {REPAIR_NODE}" if isinstance(error, Unreachable) else doubt)
    return ChangePlan(warnings=tuple(warnings), unchecked=tuple(unchecked))


async def _active_volumes(nodes: Nodes, storage: Storage, node: str) -> dict[str, bool]:
    """Return by name whether each active volume of a node may be open. A whole LUN counts only if a guest has it."""
    if storage.kind == "lvm" and storage.vgname:
        volumes = (await nodes.do(node, tasks.Volumes(storage.vgname))).volumes
        return {volume.name: volume.open is not False for volume in volumes if volume.active}
    users_by_lun = (await nodes.do(node, tasks.AllOpeners())).users
    return {wwid: True for wwid, users in users_by_lun.items() if any(map(is_machine, direct_users(users)))}
