"""Find the possible users of a LUN, a volume or the name of a map, for every change that destroys or hides one.

A change calls `who_may_use`, and then `plan_for`, which alone decides what a user or a doubt means for it.
"""

from __future__ import annotations

import time
from collections.abc import Collection, Iterable, Iterator, Mapping
from functools import cached_property
from itertools import chain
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
    usages = []
    for target in targets:
        usage = await _query_nodes(nodes, target, [*filter(target.includes, everyone)], unreachable)
        unreachable |= {node: error for node, error in usage.silent.items() if isinstance(error, Unreachable)}
        usages.append(replace(usage, left_out=tuple(filter(target.includes, absent))))
    records = await _read_records(store, view)  # after the replies, which can take a minute
    return [records.complete(usage) for usage in usages]


async def _query_nodes(
    nodes: Nodes, target: Target, where: list[str], unreachable: Mapping[str, PathfleetError]
) -> Usage:
    """Return the replies of the nodes `where` about a target. Those that were `unreachable` are not tried again."""
    silent = {node: unreachable[node] for node in where if node in unreachable}
    replies: list[Mapping[str, MapUse]] = []
    for wwid in target.luns:
        uses, errors = await ask(nodes, (node for node in where if node not in silent), Holders(wwid))
        silent |= errors
        # a node whose multipathd or LVM fails can still report what has the LUN open
        failing = (node for node, error in errors.items() if not isinstance(error, Unreachable))
        openers, _ = await ask(nodes, failing, Openers(wwid))
        replies += uses, openers
    about_first_lun = replies[0] if replies else {}
    return Usage(target, uses=about_first_lun, silent=silent, holders=_holders(target, replies))


def _holders(target: Target, replies: Iterable[Mapping[str, MapUse]]) -> dict[str, tuple[Holder, ...]]:
    """Return by node what holds the target's LUNs. For a volume, only that volume counts: it is active there."""
    holders: dict[str, tuple[Holder, ...]] = {}
    for uses in replies:
        for node, use in uses.items():
            for holder in use.users:
                if target.volume is None or (holder.kind, holder.name) == ("volume", target.volume):
                    holders[node] = *holders.get(node, ()), holder
    return holders


async def _read_records(store: Store, view: live.Live | None) -> _Records:
    """Return the store's data about users. A damaged file becomes a doubt, because it may name a user."""
    view = view or await live.look(store)
    guests = await platform_of(store).guests()
    storages = view.files.storages.storages
    damaged = [name for name in (storagecfg.FILE, last_known.FILE) if name in view.damaged]
    unread = tuple(f"{name} in the cluster store is lost or damaged; {REMEDY}" for name in damaged)
    try:  # after the view, because `store forget` writes the file before it removes the values
        return _Records(view, storages, guests, await forgotten.kept_users(store), unread)
    except Malformed as error:
        return _Records(view, storages, guests, {}, (str(error),))


class _Records(Struct, frozen=True, dict=True):
    """The store's data about users. `guests` has their configurations, and is None outside Proxmox VE."""

    view: live.Live
    storages: Mapping[str, Storage]
    guests: Guests | None
    of_forgotten_nodes: Mapping[str, LastKnown]
    unread: tuple[str, ...] = ()

    def complete(self, usage: Usage) -> Usage:
        """Add to the replies of the nodes the users that only the store shows: in last reports and configurations."""
        usage = replace(usage, lost=dict(self._users_of_lost_namespace(usage)), unread=self.unread)
        usage = self._with_last_seen(usage)
        # a node that announced its shutdown counts as off only until it is overdue; it may then run without its agent
        away = {node for node, column in self.view.columns.items() if column.is_away}
        shut_down = tuple(node for node in usage.left_out if node in away)
        usage = replace(usage, needs=dict(self._needs(usage.target)), shut_down=shut_down)
        if self.guests:
            usage = self._with_configured(usage, self.guests)
        return _without_users_of_kept_group(self._with_last_storages(usage))

    def _with_last_storages(self, usage: Usage) -> Usage:
        """Add the storages that were last seen on the LUN, and their guests that were not found yet.

        This protects their disks while no node can read the LUN. It applies only to a change of a whole LUN.
        """
        target = usage.target
        if target.volume or target.map_name:
            return usage
        storages = self._last_storages(usage)
        if not storages:
            return usage
        # the names by which the configuration of a guest can refer to these storages
        marks = Reported((), self.storages, storages).marks("", target.luns)
        known = {reference.guest.number for reference in usage.configured}
        guests = references(self.guests or Guests(), self.storages, lambda _: marks)
        further = (ref for ref in guests if target.includes(ref.guest.node) and ref.guest.number not in known)
        return replace(usage, last_storages=tuple(storages), last_configured=tuple(further))

    def _last_storages(self, usage: Usage) -> Learned:
        """Return the storages that the store last saw on the LUN."""
        can_lvm_read_lun = any(use.usable for use in usage.uses.values())
        storages = {}
        for name, entry in self.view.files.storage_luns.items():
            if name not in self.storages or usage.target.luns[0] not in entry.luns:
                continue
            if entry.source == usage.target.keeping:
                continue  # the change keeps this volume group
            if can_lvm_read_lun and not shared_directory(self.storages[name]):
                continue  # the replies of the nodes have the current group
            storages[name] = entry
        return storages

    def _needs(self, target: Target) -> Iterator[tuple[str, tuple[Need, ...]]]:
        """Yield by node what needs the LUN without having it open, such as a line in fstab or a stopped guest."""
        if target.volume or target.map_name:
            return
        evidence = UseEvidence(self.view.columns)  # without the notes: an array on demand can have static LUNs too
        for node in typed_names.in_order(filter(target.includes, self.view.columns)):
            use = use_of(target.luns[0], node, evidence)
            if needs := tuple(need for need in use.needs if _is_hidden_need(need, target)):
                yield node, needs

    def _users_of_lost_namespace(self, usage: Usage) -> Iterator[tuple[str, tuple[User, ...]]]:
        """Yield by node the users of a namespace that is gone. Without a device, only the agent can name them."""
        without_device = (self.view.columns.get(node) for node, use in usage.uses.items() if not use.device)
        had_namespace = (column for column in without_device if column and usage.target.luns[0] in column.nvme.had)
        for node, report in current_users(had_namespace).items():
            if users := tuple(user for user in report.users if self._may_use(user, usage.target)):
                yield node, users

    def _may_use(self, user: User, target: Target) -> bool:
        """Return whether a user in a report may use the target.

        Reports name no volumes, so for a volume the guest ID in its name decides.
        """
        is_on_lun = not user.luns.isdisjoint(target.luns)
        if target.volume is None:
            return is_on_lun
        # a volume that is being freed has the prefix DOOMED
        owner = owner_in(target.volume.partition("/")[2].removeprefix(DOOMED))
        if last_known.number_of(user) == str(owner):  # it may have got the disk after the report
            return True
        return is_on_lun and last_known.may_have_volume(user, owner, has_configurations=self.guests is not None)

    def _with_last_seen(self, usage: Usage) -> Usage:
        """Add the users in the last reports of the nodes without a reply: silent, left-out and forgotten ones.

        `last_seen` gets those that may use the target. `nearby` gets those that only share its LUN, such as the guest
        of another volume, which cause only a warning.
        """
        target = usage.target
        columns = self.view.columns
        replied = usage.uses.keys() - usage.silent.keys()
        unheard = typed_names.in_order(filter(target.includes, {*columns, *self.of_forgotten_nodes} - replied))
        reports = {node: last_known.of_node(columns.get(node), self.of_forgotten_nodes.get(node)) for node in unheard}
        if not reports:
            return usage
        others = (column for node, column in columns.items() if node not in reports)
        last_seen = []
        nearby = []
        for node, last in last_known.remaining(reports, others, self.guests).items():
            # a report has a volume group even if its volumes are idle
            users = tuple(user for user in last.users if user.kind != GROUP and self._may_use(user, target))
            if users:
                last_seen.append(self._seen_on(node, users, last.time))
                continue
            on_luns = tuple(user for user in last.users if not user.luns.isdisjoint(target.luns))
            # no guest or mount explains the active volumes of these groups, so a program may have them open
            suspect_groups = last_known.unexplained_groups(reports[node], self.guests)
            if any(user in suspect_groups for user in on_luns):
                last_seen.append(self._seen_on(node, on_luns, last.time))
            elif on_luns:
                nearby.append(self._seen_on(node, on_luns, last.time))
        return replace(usage, last_seen=tuple(last_seen), nearby=tuple(nearby))

    def _seen_on(self, node: str, users: tuple[User, ...], reported_at: int | None) -> LastSeen:
        """Return users in the last report of a node, with the age of that report."""
        age_seconds = None if reported_at is None else max(0, int(time.time()) - reported_at)
        is_forgotten = node not in self.view.columns or node in self.view.view.forgotten
        return LastSeen(node, users, age_seconds, is_forgotten)

    def _with_configured(self, usage: Usage, all_guests: Guests) -> Usage:
        """Add the guests whose configuration refers to the target, and the configurations that cannot be read."""
        target = usage.target
        unread = (
            f"/etc/pve/{path} {why}"
            for path, why in all_guests.unread.items()
            if "/" not in path or target.includes(path.split("/")[1])  # a file of the cluster, or nodes/NODE/…
        )
        usage = replace(usage, unread=(*usage.unread, *unread))
        guests = Guests(tuple(guest for guest in all_guests.guests if target.includes(guest.node)))
        if target.volume:
            return replace(usage, configured=tuple(guest_changes.of_volume(guests, self.storages, target.volume)))
        if target.map_name:
            by_node = (on_node for (_, name), on_node in by_map_name(guests).items() if name == target.map_name)
            return replace(usage, configured=tuple(chain.from_iterable(by_node)))
        wwid = target.luns[0]
        array_targets = _array_targets(self.view, wwid)
        luns = chain.from_iterable(reported_luns(self.view.columns.values()))
        # the storages through which Proxmox VE reports the LUN
        providers = (name for lun in luns if lun.wwid == wwid for name in lun.storages)
        return replace(
            usage,
            configured=tuple(self._guests_on_lun(usage, guests, array_targets)),
            unplaced=tuple(unplaced(guests, self.storages, usage.uses, self._reported.plugin_volumes)),
            offering=tuple(serving_images(self.storages, array_targets, providers)),
        )

    @cached_property
    def _reported(self) -> Reported:
        return Reported(self.view.columns.values(), self.storages)

    def _guests_on_lun(self, usage: Usage, guests: Guests, array_targets: set[str]) -> list[Reference]:
        """Return the guests with a disk on the LUN. A mark is one way in which a configuration can refer to it."""
        wwid = usage.target.luns[0]
        alias = self.view.files.configuration.aliases.get(wwid)
        map_names = wwid, alias, *(column.name_of(wwid) for column in self.view.columns.values())
        on_all_nodes = {(NAME, name) for name in map_names if name}
        on_all_nodes |= {mark for use in usage.uses.values() for mark in _address_marks(use, array_targets)}
        marks: dict[str, set[Mark]] = {}
        for node in {guest.node for guest in guests.guests}:
            marks[node] = {*on_all_nodes, *_local_marks(node, usage.uses), *self._reported.marks(node, [wwid])}
            marks[node] -= {(GROUP, usage.target.keeping)}
        return references(guests, self.storages, marks.__getitem__)


def _without_users_of_kept_group(usage: Usage) -> Usage:
    """Drop the users that lose nothing, because the LUN already has the volume group that the change keeps."""
    uses = usage.uses.values()
    if not any(usage.target.keeping in use.groups for use in uses):
        return usage
    usage = replace(usage, offering=(), unplaced=(), needs={})
    if any(holder.kind == "group" for use in uses for holder in use.holders):
        # the group has volumes, so the users of the LUN are those of its volumes
        return replace(usage, holders={}, lost={}, last_seen=(), nearby=())
    return usage


def _is_hidden_need(need: Need, target: Target) -> bool:
    """Return whether the plan must name a need of the LUN, because no other check of the change covers it.

    The change itself checks the storages and settings of the LUN.
    """
    if need.kind == "standby":  # the LUN is in use on the node `need.name`
        return not target.includes(need.name)  # on a node of the target, that use refuses the change anyway
    return need.kind in ("fstab", "stopped-guest", "ended-user", "former-user")


def _array_targets(view: live.Live, wwid: str) -> set[str]:
    """Return the IQNs and NQNs behind the paths of a LUN, by which a guest's configuration can address it."""
    graph = view.fabric.graph(view.notes)
    groups = (group for group in (*graph.luns, *graph.last_luns) if wwid in group.luns)
    connections = (graph.connections[index] for group in groups for index in members(group.paths))
    return {name for connection in connections if (name := graph.targets[connection.target].node)}


def _address_marks(use: MapUse, array_targets: set[str]) -> Iterator[Mark]:
    """Return the marks of a disk that is given by its target and LUN number, the last part of `H:C:T:L`."""
    numbers = {path.hctl.rpartition(":")[2] for path in use.paths if path.hctl}
    return ((ADDRESS, f"{target}/{number}") for target in array_targets for number in numbers)


def _local_marks(node: str, uses: Mapping[str, MapUse]) -> Iterator[Mark]:
    """Yield the volume groups and device paths by which a guest on `node` can refer to the LUN.

    `uses` has the replies of all nodes about the LUN.
    """
    own = uses.get(node)
    # A node that can read the LUN reports its groups, and may have a local one with a name that only others report.
    # For any other node, the groups of all nodes count.
    for use in [own] if own and own.usable else uses.values():
        yield from ((GROUP, group) for group in use.groups)
    if own is None:  # unlike sdX and dm-N, the links of udev can be the same on all nodes
        yield from ((DEVICE, link) for use in uses.values() for link in use.links)
        return
    yield from ((DEVICE, f"/dev/{name}") for name in (own.device, *(path.device for path in own.paths)) if name)
    yield from ((DEVICE, link) for link in own.links)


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
    """Yield a sentence for each known user that no node holds open now. Only `force` overrides these."""
    if lost := {node: ", ".join(map(last_known.title, users)) for node, users in usage.lost.items()}:
        yield (
            f"{what} is gone but still in use: {by_node(lost)}. Map it again on the array, or stop what uses it and"
            " run the same again after 30 s"
        )
    for seen in usage.last_seen:
        if seen.named and seen.node in usage.silent:  # the error about that node has the remedy
            yield f"{what} may be in use: {seen}"
        elif seen.named:
            yield f"{what} may be in use: {seen}; {REPAIR_NODE}"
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
    """Yield why the target may have users that have no name. A node with a named one is among the dangers."""
    with_users = {seen.node for seen in usage.last_seen if seen.named}
    for node in usage.left_out:
        if node not in usage.shut_down and node not in with_users:
            yield f"cannot check whether {what} is in use on {node}, which may still run guests; {REPAIR_NODE}"
    for seen in usage.last_seen:
        if not seen.named and seen.node not in usage.left_out:
            yield f"{what} may be in use: {seen}; {REPAIR_NODE}"
    yield from usage.unplaced_disks


def _warnings(usage: Usage) -> Iterator[str]:
    """Yield the facts that need no consent: nodes that are off, other users of the same LUN, and former users."""
    for node in usage.shut_down:
        yield f"node {node} was not checked, because it has shut down"
    where = "the LUN of the volume" if usage.target.volume else "the LUN"
    for seen in usage.nearby:
        if seen.named:
            yield f"{seen.report} shows {listed(map(last_known.title, seen.named), _NAMED)} on {where}"
        else:
            yield str(seen)
    for node, needs in usage.needs.items():
        if past := [need for need in needs if need.kind not in _LASTING_NEEDS]:
            yield f"on {node}, the LUN is {needed(past)}"


def _affected(usage: Usage) -> Iterator[str]:
    """Yield each guest and mount that the dangers name, with its node."""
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
    if usage.configured:
        guest = usage.configured[0].guest
        owners = first_few(map(str, usage.configured), _NAMED, "; ")
        raise InUse(
            f"{what} belongs to {owners}, nothing was changed; move or remove the"
            f" disk in Proxmox VE first, also from snapshots and unused disks (see `{guest.program} config"
            f" {guest.number}` on {guest.node})"
        )
    if usage.holders and usage.target.volume:
        where = ", ".join(typed_names.in_order(usage.holders))
        raise InUse(f"{what} is active on node {where}, nothing was changed; {advice}")
    if usage.holders:
        raise InUse(f"{what} is in use, nothing was changed: {users_by_node(usage.holders)}. {advice}")
