"""Activate and deactivate a volume on one node. Two nodes that write to the same volume destroy its data.

| another node that                               | the activation                  |
|-------------------------------------------------|---------------------------------|
| has the volume open                             | is a danger                     |
| is online, and gives no reply                   | is unchecked                    |
| is offline                                      | is unchecked, unless `fenced`   |
| is forgotten, and ran the guest of the volume   | is unchecked, unless `fenced`   |
| has shut down, or reports that it lacks the LUN | goes ahead                      |
| is offline, and has neither storage nor LUN     | goes ahead                      |

The store cannot tell a fenced node from one that only lost its agent. The caller of a failover can.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Collection, Mapping
from functools import partial
from typing import TYPE_CHECKING, Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.cluster.change.consent import Consent
from pathfleet.cluster.client.node_tasks import REPAIR_NODE, InUse, asked, named
from pathfleet.cluster.config import namespaces
from pathfleet.cluster.storage import storages
from pathfleet.cluster.store import locks
from pathfleet.core.report.users import GUEST, User, number_of
from pathfleet.core.storage import tasks, volumes
from pathfleet.core.storage.holders import direct_users
from pathfleet.core.storage.storagecfg import Storage
from pathfleet.core.storage.tasks import Holder
from pathfleet.core.text import typed_names
from pathfleet.core.text.plan import ChangePlan
from pathfleet.core.text.words import listed
from pathfleet.core.use import reports
from pathfleet.core.use.guests import last_known
from pathfleet.errors import CannotTell, NotFound, PathfleetError, Unreachable
from pathfleet.features.volumes.listing import Volumes, no_volume
from pathfleet.store import ONLINE_SECONDS
from pathfleet.system.process.deadlines import deadline

if TYPE_CHECKING:
    from pathfleet.core.matrix.column import Column

#: A node that has just failed counts as offline within this time.
_PATIENCE_SECONDS: Final = ONLINE_SECONDS + 5
_AGAIN_SECONDS: Final = 1.0


class _Disk(Struct, frozen=True):
    """What a guest gets: the volume `name` in a `group` on these `luns`, or without a group a whole LUN."""

    volid: str
    storage: Storage
    luns: tuple[str, ...]
    group: str = ""
    name: str = ""


async def activate(here: Volumes, volid: str, consent: Consent, *, shared: bool = False, fenced: bool = False) -> str:
    """Wait for the LUN of a volume, activate the volume on this node, and return its path.

    `shared`: other nodes may have it open, as in a live migration. `fenced`: offline nodes run nothing.
    """
    place, name = await here.found(volid)
    if place.kind == "multipath":
        await here.do(tasks.ActivateMap(name))
        others = ChangePlan() if shared else await _plan_for_others(here, _Disk(volid, place, (name,)), fenced=fenced)
        consent.allows(_unless_objected(others, f"LUN {name} has a map on node {here.node}", volid))
        return volumes.map_path(name, native=await namespaces.is_native(here.store, name))

    volumes.refuse_overwritten(place.id, name)
    group = storages.group_of(place)
    known = (await storages.read(here.store)).storages.storages
    for wwid in await storages.luns_below(here.nodes, known, place, here.node):
        await here.do(tasks.ActivateMap(wwid))
    present = await here.listed(group)
    if name not in present:
        raise NotFound(no_volume(group, name, present))
    chain = (*volumes.snapshots_of(name, present), name)
    plan = ChangePlan()
    if not shared:
        disks = (await here.do(tasks.GroupStatus(group))).disks
        luns = tuple(disk.wwid for disk in disks if disk.wwid)
        plan = await _plan_for_others(here, _Disk(volid, place, luns, group, name), fenced=fenced)
    if all(present[each].active for each in chain):
        plan = _unless_objected(plan, f"volume {volid} is active on node {here.node}", volid)
    else:
        plan = replace(plan, changes=(f"activate volume {volid} on node {here.node}",))
    consent.allows(plan)
    # Even an active volume is loaded again, because it may have grown while this node was left out.
    if not consent.dry_run:
        # locked, because another node that frees the volume checks first where it is active
        async with locks.of_group(here.store, group):
            for each in chain:
                await here.do(tasks.Activate(group, each))
    return present[name].path


def _unless_objected(plan: ChangePlan, state: str, volid: str) -> ChangePlan:
    """Return the plan for a volume that is already usable. A guest starts next, so objections still count."""
    if plan.objections:
        return replace(plan, changes=(f"report volume {volid} as ready",))
    return replace(plan, no_change=state)


async def _plan_for_others(here: Volumes, disk: _Disk, *, fenced: bool) -> ChangePlan:
    """Return the dangers and doubts that the other nodes give."""
    openers, errors, offline = await _query_others(here, disk)
    if fenced:
        offline = []
    affected: list[str] = []
    dangers = []
    for node, users in openers.items():
        if users:
            affected += (f"{user} on {node}" for user in users)
            dangers.append(f"volume {disk.volid} is in use on node {node} by {listed(users)}; stop that first")
    columns: Mapping[str, Column] = {}
    if errors or offline:
        from pathfleet.cluster.view import live  # noqa: PLC0415 - not needed while all nodes respond

        columns = (await live.look(here.store)).columns
    doubt = f"cannot check whether volume {disk.volid} is in use on another node"
    unchecked = []
    for node, error in errors.items():
        if not _lacks_luns(columns.get(node), disk.luns):
            unchecked.append(f"{doubt}: {named(node, error)}; {REPAIR_NODE}")
    may_run = [node for node in offline if _may_run_on(disk, node, columns.get(node))]
    unchecked += (f"{doubt}: node {node} is offline; {REPAIR_NODE}" for node in may_run)
    if not fenced:
        file = await here.store.read(last_known.FILE)
        for node, last in last_known.salvage(file.content if file else None).items():
            guests = [user.name for user in last.users if _is_guest_of(disk, user)]
            if guests and node not in {*openers, *errors, *offline, here.node}:
                unchecked.append(f"{doubt}: {listed(guests)} ran on the forgotten node {node}; {REPAIR_NODE}")
    return ChangePlan(affected=tuple(affected), dangers=tuple(dangers), unchecked=tuple(unchecked))


def _is_guest_of(disk: _Disk, user: User) -> bool:
    """Return whether a disk is known to belong to a guest. A guess would keep other guests from starting."""
    if user.kind != GUEST or user.luns.isdisjoint(disk.luns):
        return False
    return not disk.group or number_of(user) == str(volumes.owner_in(disk.name))


async def _query_others(
    here: Volumes, disk: _Disk
) -> tuple[dict[str, list[str]], dict[str, PathfleetError], list[str]]:
    """Return by node the users of a disk and the errors, and the offline nodes.

    It waits until an unreachable node responds or counts as offline, because a failover can be quicker than the store.
    """
    end = time.monotonic() + _PATIENCE_SECONDS
    openers: dict[str, list[str]] = {}
    errors: dict[str, PathfleetError] = {}
    while True:
        members = (await here.store.members()).nodes
        unheard = typed_names.in_order(members.keys() - openers.keys() - {here.node})
        offline = [node for node in unheard if members[node].online is False]
        errors = {node: error for node, error in errors.items() if node not in offline}
        pending = [node for node in unheard if node not in offline]
        is_settled = all(node in errors and not isinstance(errors[node], Unreachable) for node in pending)
        if is_settled or (errors and time.monotonic() >= end):
            return openers, errors, offline
        if errors:
            await asyncio.sleep(_AGAIN_SECONDS)
        replies, errors = await asked(pending, partial(_openers_on, here, disk))
        openers |= replies


async def _openers_on(here: Volumes, disk: _Disk, node: str) -> list[str]:
    """Return what has a disk open on a node. The kernel comes first, because LVM ignores a LUN without paths."""
    async with deadline(_PATIENCE_SECONDS, Unreachable(f"node {node} did not respond")):
        uses = [await here.nodes.do(node, tasks.Openers(wwid)) for wwid in disk.luns]
        if not disk.group:
            return [_title(user) for user in direct_users(uses[0].users)]
        volume = f"{disk.group}/{disk.name}"
        holders = [holder for use in uses for holder in use.users]
        if not any((holder.kind, holder.name) == ("volume", volume) for holder in holders):
            return []
        if users := {_title(holder) for holder in holders if holder.on == volume}:
            return sorted(users)
        # only the count of opens shows a user in a container, or a device on top
        found = (await Volumes(here.store, here.nodes, node).listed(disk.group)).get(disk.name)
    if found is None or not found.active or found.open is None:
        raise CannotTell("the volume is active there, and LVM cannot tell whether it is open")
    return ["a process or a device on top of it"] if found.open else []


def _title(holder: Holder) -> str:
    return f"{holder.kind} {holder.name}"


def _lacks_luns(column: Column | None, luns: Collection[str]) -> bool:
    if column is None or not reports.is_current(column) or column.broken_daemon:
        return False
    return not _had_any(column, luns)


def _may_run_on(disk: _Disk, node: str, column: Column | None) -> bool:
    """Return whether a guest on an offline node may still use a disk."""
    if reports.has_shut_down(column):
        return False
    has_storage = disk.storage.nodes is None or node in disk.storage.nodes
    return has_storage or column is None or _had_any(column, disk.luns)


def _had_any(column: Column, luns: Collection[str]) -> bool:
    return any(wwid in column.maps or wwid in column.had for wwid in luns)


async def deactivate(here: Volumes, volid: str, consent: Consent) -> None:
    """Deactivate a volume on this node. The map of a LUN stays. Raises Busy if the volume is in use."""
    place, name = await here.found(volid)
    if place.kind == "multipath":
        if users := (await here.do(tasks.Holders(name))).users:
            raise InUse(f"LUN {name} is in use on node {here.node} by {', '.join(map(str, users))}; stop that first")
        consent.allows(ChangePlan(no_change=f"nothing uses LUN {name} on node {here.node}, and its map stays"))
        return
    group = storages.group_of(place)
    present = await here.listed(group)
    if name not in present:
        consent.allows(ChangePlan(no_change=no_volume(group, name, present)))
        return
    if present[name].open:
        raise InUse(f"volume {volid} is in use on node {here.node}, nothing was changed; stop that first")
    active = [each for each in (name, *volumes.snapshots_of(name, present)) if present[each].active]
    plan = ChangePlan(
        changes=tuple(f"deactivate volume {place.id}:{each} on node {here.node}" for each in active),
        no_change=None if active else f"volume {volid} is not active on node {here.node}",
    )
    if consent.allows(plan):
        for each in active:
            await here.do(tasks.Deactivate(group, each))
