"""Find the possible users of a LUN, a volume or the name of a map, for every change that destroys or hides one.

A change calls `who_may_use`, and then `plan_for`, which alone decides what a user or a doubt means for it.
"""

from __future__ import annotations

import time
from collections.abc import Collection, Iterable, Iterator, Mapping
from functools import cached_property
from shlex import quote
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.cluster.client.node_tasks import REPAIR_NODE, InUse, Nodes, ask, by_node, names, silence, users_by_node
from pathfleet.cluster.platform import guest_changes
from pathfleet.cluster.platform.platform import platform_of
from pathfleet.cluster.view import forgotten, live
from pathfleet.core.fabric.model.graph import members
from pathfleet.core.matrix.column import reported_luns
from pathfleet.core.report.users import GROUP, User
from pathfleet.core.storage import storagecfg
from pathfleet.core.storage.lun_file import Learned
from pathfleet.core.storage.lun_sources import shared_directory
from pathfleet.core.storage.storagecfg import Storage
from pathfleet.core.storage.tasks import Holder, Holders, MapUse, Openers
from pathfleet.core.storage.volumes import DOOMED, owner_in
from pathfleet.core.text import typed_names
from pathfleet.core.text.plan import ChangePlan
from pathfleet.core.text.words import first_few, listed
from pathfleet.core.use.guests import last_known
from pathfleet.core.use.guests.configs import Guests
from pathfleet.core.use.guests.last_known import LastKnown
from pathfleet.core.use.guests.references import (
    ADDRESS,
    DEVICE,
    NAME,
    Mark,
    Reference,
    Reported,
    by_map_name,
    references,
    serving_images,
    unplaced,
)
from pathfleet.core.use.guests.usage import LastSeen, Target, Usage
from pathfleet.core.use.reports import current_users
from pathfleet.core.use.states import Need, UseEvidence, use_of
from pathfleet.core.use.texts import needed
from pathfleet.core.wire.losses import REMEDY
from pathfleet.errors import CannotTell, Malformed, PathfleetError, Unreachable
from pathfleet.store import Store

_NAMED: Final = 5
#: The needs that make the next boot or the next start of a guest fail, each with its remedy.
_LASTING_NEEDS: Final = {"fstab": "remove that line first", "stopped-guest": "remove the disk from the guest first"}


async def who_may_use(
    store: Store,
    nodes: Nodes,
    targets: Iterable[Target],
    *,
    without: Collection[str] = (),
    view: live.Live | None = None,
) -> list[Usage]:
    """Return the possible users of each target. Nodes `without` are not queried, but their last reports count.

    Under a lock, pass a `view` from just before it, because reading all reports can outlast the lock.
    Raises Unfit for an invalid `without`, StoreError.
    """
    everyone = await names(store, without)
    absent = typed_names.in_order({*(await store.members()).nodes} - {*everyone}) if without else []
    unreachable: dict[str, PathfleetError] = {}
    found = []
    for target in targets:
        where = [node for node in everyone if target.includes(node)]
        silent = {node: unreachable[node] for node in where if node in unreachable}
        replies = []
        for wwid in target.luns:
            uses, errors = await ask(nodes, (node for node in where if node not in silent), Holders(wwid))
            replies.append(uses)
            silent |= errors
            # a node whose multipathd or LVM fails still knows what has the LUN open
            sick = (node for node, error in errors.items() if not isinstance(error, Unreachable))
            replies.append((await ask(nodes, sick, Openers(wwid)))[0])
        unreachable |= {node: error for node, error in silent.items() if isinstance(error, Unreachable)}
        left_out = tuple(filter(target.includes, absent))
        found.append(
            Usage(target, replies[0] if replies else {}, silent, _holders(target, replies), left_out=left_out)
        )
    records = await _records(store, view)  # after the replies, which can take a minute
    return [records.complete(usage) for usage in found]


def _holders(target: Target, replies: Iterable[Mapping[str, MapUse]]) -> dict[str, tuple[Holder, ...]]:
    found: dict[str, tuple[Holder, ...]] = {}
    for node, use in (reply for of_lun in replies for reply in of_lun.items()):
        for holder in use.users:
            if target.volume is None or (holder.kind, holder.name) == ("volume", target.volume):
                found[node] = *found.get(node, ()), holder
    return found


async def _records(store: Store, view: live.Live | None = None) -> _Records:
    view, configured = view or await live.look(store), await platform_of(store).guests()
    storages = view.files.storages.storages
    lost = [name for name in (storagecfg.FILE, last_known.FILE) if name in view.damaged]
    unread = tuple(f"{name} in the cluster store is lost or damaged; {REMEDY}" for name in lost)
    try:  # after the view, because `store forget` writes the file before it removes the values
        return _Records(view, storages, configured, await forgotten.kept_users(store), unread)
    except Malformed as error:
        return _Records(view, storages, configured, {}, (str(error),))


class _Records(Struct, frozen=True, dict=True):
    """The store's data about users. `configured` is None outside Proxmox VE. `kept`: the users of forgotten nodes."""

    view: live.Live
    storages: Mapping[str, Storage]
    configured: Guests | None
    kept: Mapping[str, LastKnown]
    unread: tuple[str, ...] = ()

    def complete(self, usage: Usage) -> Usage:
        """Return the replies of the nodes with the users that only the store has."""
        usage = self._with_last_seen(replace(usage, lost=dict(self._lost(usage)), unread=self.unread))
        usage = replace(usage, needs=dict(self._needs(usage.target)))
        # an overdue node may have booted without its agent
        away = {node for node, column in self.view.columns.items() if column.is_away}
        usage = replace(usage, shut_down=tuple(node for node in usage.left_out if node in away))
        if self.configured:
            usage = self._with_configured(usage, self.configured)
        usage = self._with_last_storages(usage)
        target, uses = usage.target, usage.uses.values()
        if not any(target.keeping in use.groups for use in uses):
            return usage
        # the group is on the LUN, so the users of the LUN are those of its volumes
        has_volumes = any(holder.kind == "group" for use in uses for holder in use.holders)
        usage = replace(usage, offering=(), unplaced=(), needs={})
        return replace(usage, holders={}, lost={}, last_seen=(), nearby=()) if has_volumes else usage

    def _with_last_storages(self, usage: Usage) -> Usage:
        """Add the shared storages that were last seen on a whole LUN, and their guests."""
        target = usage.target
        if target.volume or target.map_name or not (learned := self._learned(usage)):
            return usage
        wanted = Reported((), self.storages, learned).marks("", target.luns)
        named = {reference.guest.number for reference in usage.configured}
        found = references(self.configured or Guests(), self.storages, lambda _: wanted)
        further = (each for each in found if target.includes(each.guest.node) and each.guest.number not in named)
        return replace(usage, last_storages=tuple(learned), last_configured=tuple(further))

    def _learned(self, usage: Usage) -> Learned:
        """Return the storages that were learned on a LUN. While LVM can read it, only the replies tell its group."""
        is_readable = any(use.usable for use in usage.uses.values())
        return {
            name: entry
            for name, entry in self.view.files.storage_luns.items()
            if name in self.storages and usage.target.luns[0] in entry.luns and entry.source != usage.target.keeping
            if not is_readable or shared_directory(self.storages[name])
        }

    def _needs(self, target: Target) -> Iterator[tuple[str, tuple[Need, ...]]]:
        """Yield by node the needs of a whole LUN that no reply and no file of the cluster shows."""
        if target.volume or target.map_name:
            return
        evidence = UseEvidence(self.view.columns)  # without the notes: an array on demand can have static LUNs too
        for node in typed_names.in_order(filter(target.includes, self.view.columns)):
            use = use_of(target.luns[0], node, evidence)
            if needs := tuple(need for need in use.needs if _is_hidden_need(need, target)):
                yield node, needs

    def _lost(self, usage: Usage) -> Iterator[tuple[str, tuple[User, ...]]]:
        """Yield the users of a namespace that is gone from a node. Only its agent has them."""
        mapless = (self.view.columns.get(node) for node, use in usage.uses.items() if not use.device)
        lost = (column for column in mapless if column and usage.target.luns[0] in column.nvme.had)
        for node, told in current_users(lost).items():
            if users := tuple(user for user in told.users if self._may_use(user, usage.target)):
                yield node, users

    def _may_use(self, user: User, target: Target) -> bool:
        is_on_lun = not user.luns.isdisjoint(target.luns)
        if target.volume is None:
            return is_on_lun
        owner = owner_in(target.volume.partition("/")[2].removeprefix(DOOMED))
        if last_known.number_of(user) == str(owner):  # it may have got the disk after the report
            return True
        return is_on_lun and last_known.may_have_volume(user, owner, has_configurations=self.configured is not None)

    def _with_last_seen(self, usage: Usage) -> Usage:
        target, columns = usage.target, self.view.columns
        unheard = filter(target.includes, {*columns, *self.kept} - (usage.uses.keys() - usage.silent.keys()))
        known = {
            node: last_known.of_node(columns.get(node), self.kept.get(node)) for node in typed_names.in_order(unheard)
        }
        if not known:
            return usage
        others = (column for node, column in columns.items() if node not in known)
        last_seen, nearby = list[LastSeen](), list[LastSeen]()
        for node, last in last_known.remaining(known, others, self.configured).items():
            age = None if last.time is None else max(0, int(time.time()) - last.time)
            is_forgotten = node not in columns or node in self.view.view.forgotten
            # a report has a volume group even if its volumes are idle
            if users := tuple(user for user in last.users if user.kind != GROUP and self._may_use(user, target)):
                last_seen.append(LastSeen(node, users, age, is_forgotten))
            elif users := tuple(user for user in last.users if not user.luns.isdisjoint(target.luns)):
                is_unexplained = not last_known.unexplained_groups(known[node], self.configured).isdisjoint(users)
                (last_seen if is_unexplained else nearby).append(LastSeen(node, users, age, is_forgotten))
        return replace(usage, last_seen=tuple(last_seen), nearby=tuple(nearby))

    def _with_configured(self, usage: Usage, everyone: Guests) -> Usage:
        target = usage.target
        unread = (
            f"/etc/pve/{path} {why}"
            for path, why in everyone.unread.items()
            if "/" not in path or target.includes(path.split("/")[1])
        )
        usage = replace(usage, unread=(*usage.unread, *unread))
        here = Guests(tuple(guest for guest in everyone.guests if target.includes(guest.node)))
        if target.volume:
            return replace(usage, configured=tuple(guest_changes.of_volume(here, self.storages, target.volume)))
        if target.map_name:
            named = (found for (_, name), found in by_map_name(here).items() if name == target.map_name)
            return replace(usage, configured=tuple(reference for found in named for reference in found))
        wwid, reports = target.luns[0], reported_luns(self.view.columns.values())
        targets = _targets(self.view, wwid)
        providers = (name for luns in reports for lun in luns if lun.wwid == wwid for name in lun.storages)
        return replace(
            usage,
            configured=tuple(self._on_lun(usage, here, targets)),
            unplaced=tuple(unplaced(here, self.storages, usage.uses, self._reported.plugin_volumes)),
            offering=tuple(serving_images(self.storages, targets, providers)),
        )

    @cached_property
    def _reported(self) -> Reported:
        return Reported(self.view.columns.values(), self.storages)

    def _on_lun(self, usage: Usage, here: Guests, targets: set[str]) -> list[Reference]:
        wwid, uses = usage.target.luns[0], usage.uses
        alias = self.view.files.configuration.aliases.get(wwid)
        called = wwid, alias, *(column.name_of(wwid) for column in self.view.columns.values())
        shared = {(NAME, name) for name in called if name}
        shared |= {mark for use in uses.values() for mark in _addresses(use, targets)}
        groups = {(GROUP, group) for use in uses.values() for group in use.groups}
        wanted: dict[str, set[Mark]] = {}
        for node in {guest.node for guest in here.guests}:
            use = uses.get(node, MapUse(None))
            # a node with the map knows its groups; another one may have a local group of the same name
            own = {(GROUP, group) for group in use.groups} if use.usable else groups
            devices = _devices(use) if node in uses else (link for other in uses.values() for link in _links(other))
            wanted[node] = {*shared, *own, *devices, *self._reported.marks(node, [wwid])} - {
                (GROUP, usage.target.keeping)
            }
        return references(here, self.storages, wanted.__getitem__)


def _is_hidden_need(need: Need, target: Target) -> bool:
    if need.kind == "standby":  # a user on a node of the target is a refusal
        return not target.includes(need.name)
    return need.kind in ("fstab", "stopped-guest", "ended-user", "former-user")


def _targets(view: live.Live, wwid: str) -> set[str]:
    """Return the IQNs and NQNs behind the paths of a LUN, as nodes reported them last."""
    graph = view.fabric.graph(view.notes)
    paths = (each for group in (*graph.luns, *graph.last_luns) if wwid in group.luns for each in members(group.paths))
    return {name for each in paths if (name := graph.targets[graph.connections[each].target].node)}


def _addresses(use: MapUse, targets: set[str]) -> Iterator[Mark]:
    numbers = {path.hctl.rpartition(":")[2] for path in use.paths if path.hctl}
    return ((ADDRESS, f"{target}/{number}") for target in targets for number in numbers)


def _devices(use: MapUse) -> Iterator[Mark]:
    yield from ((DEVICE, f"/dev/{name}") for name in (use.device, *(path.device for path in use.paths)) if name)
    yield from _links(use)


def _links(use: MapUse) -> Iterator[Mark]:
    return ((DEVICE, link) for link in use.links)


def plan_for(usage: Usage, what: str, *, advice: str = "Stop that first") -> ChangePlan:
    """Return the `dangers`, `unchecked`, `warnings` and `affected` of a change that destroys `what`, such as "LUN 36".

    The caller adds its `changes` and `question` with `replace`. The nodes that `who_may_use` left out are covered.
    No consent overrides the errors: InUse for a holder or the configuration of a guest, Silent for a node that was
    queried and gave no reply, CannotTell for an unreadable file. `advice` tells how to end the holders.
    """
    _refuse_users(usage, what, advice)
    dangers = tuple(_dangers(usage, what))
    known = "".join(f". Also, {danger}" for danger in dangers)  # a doubt must not hide a known user
    if usage.silent:
        raise silence(f"whether {what} is in use", usage.silent, known)
    if usage.unread:
        raise CannotTell(
            f"cannot check whether a guest refers to {what}, nothing was changed: {listed(usage.unread)}; correct"
            f" that, then run the same again{known}",
            passing=False,
        )
    return ChangePlan(
        affected=tuple(dict.fromkeys(_affected(usage))),
        dangers=dangers,
        unchecked=tuple(_unchecked(usage, what)),
        warnings=tuple(_warnings(usage)),
    )


def _dangers(usage: Usage, what: str) -> Iterator[str]:
    if lost := {node: ", ".join(map(last_known.title, users)) for node, users in usage.lost.items()}:
        yield (
            f"{what} is gone but still in use: {by_node(lost)}. Map it again on the array, or stop what uses it and"
            " run the same again after 30 s"
        )
    for seen in usage.last_seen:
        if seen.named:
            yield f"{what} may be in use: {seen}" + ("" if seen.node in usage.silent else f"; {REPAIR_NODE}")
    if usage.last_configured:
        yield (
            f"{what} was last seen below storage {listed(usage.last_storages)}, which has disks of"
            f" {first_few(map(str, usage.last_configured), _NAMED, '; ')}; make that storage work again and move the"
            " disks"
        )
    for node, needs in usage.needs.items():
        for kind, remedy in _LASTING_NEEDS.items():
            if lasting := [need for need in needs if need.kind == kind]:
                yield f"on {node}, {what} is {needed(lasting)}; {remedy}"
    if usage.offering:
        yield offered(usage)


def offered(usage: Usage) -> str:
    """Return the danger of a LUN that a storage offers to guests."""
    return (
        f"storage {listed(usage.offering)} offers LUN {usage.target.luns[0]} to guests as a disk; if no guest has a"
        f" disk in that storage, run `pvesm set {quote(usage.offering[0])} --content none`"
    )


def _unchecked(usage: Usage, what: str) -> Iterator[str]:
    with_users = {seen.node for seen in usage.last_seen if seen.named}
    for node in usage.left_out:
        if node not in usage.shut_down and node not in with_users:
            yield f"cannot check whether {what} is in use on {node}, which may still run guests; {REPAIR_NODE}"
    for seen in usage.last_seen:
        if not seen.named and seen.node not in usage.left_out:
            yield f"{what} may be in use: {seen}; {REPAIR_NODE}"
    yield from usage.unplaced_disks


def _warnings(usage: Usage) -> Iterator[str]:
    for node in usage.shut_down:
        yield f"node {node} was not checked, because it has shut down"
    where = "the LUN of the volume" if usage.target.volume else "the LUN"
    for seen in usage.nearby:
        yield (
            f"{seen.report} shows {listed(map(last_known.title, seen.named), _NAMED)} on {where}"
            if seen.named
            else str(seen)
        )
    for node, needs in usage.needs.items():
        if past := [need for need in needs if need.kind not in _LASTING_NEEDS]:
            yield f"on {node}, the LUN is {needed(past)}"


def _affected(usage: Usage) -> Iterator[str]:
    for node, users in usage.lost.items():
        yield from (f"{last_known.title(user)} on {node}" for user in users)
    for seen in usage.last_seen:
        yield from (f"{last_known.title(user)} on {seen.node}" for user in seen.named)
    for reference in usage.last_configured:
        yield f"{reference.guest.title} on {reference.guest.node}"
    for node, needs in usage.needs.items():
        yield from (f"{need.name} on {node}" for need in needs if need.kind in _LASTING_NEEDS)


def _refuse_users(usage: Usage, what: str, advice: str) -> None:
    """Raise InUse for a holder, and for the configuration of a guest."""
    if found := usage.configured:
        guest = found[0].guest
        raise InUse(
            f"{what} belongs to {first_few(map(str, found), _NAMED, '; ')}, nothing was changed; move or remove the"
            f" disk in Proxmox VE first, also from snapshots and unused disks (see `{guest.program} config"
            f" {guest.number}` on {guest.node})"
        )
    if usage.holders and usage.target.volume:
        where = ", ".join(typed_names.in_order(usage.holders))
        raise InUse(f"{what} is active on node {where}, nothing was changed; {advice}")
    if usage.holders:
        raise InUse(f"{what} is in use, nothing was changed: {users_by_node(usage.holders)}. {advice}")
