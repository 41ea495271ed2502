"""Name the possible users of the maps that a change of the configuration renames, hides or alters."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from itertools import accumulate
from typing import Final, TypeVar, cast

from msgspec import Struct

from pathfleet.cluster.client.node_tasks import REPAIR_NODE, Nodes
from pathfleet.cluster.config.change_plan import Harm
from pathfleet.cluster.storage import guard
from pathfleet.core.config.effects import Effects
from pathfleet.core.config.renames import Rename
from pathfleet.core.config.rollout.applied import Kept
from pathfleet.core.config.rollout.map_changes import some
from pathfleet.core.matrix.column import Column
from pathfleet.core.report.users import GROUP, User
from pathfleet.core.storage.tasks import LunTask, Task
from pathfleet.core.text import typed_names
from pathfleet.core.use import reports
from pathfleet.core.use.guests.last_known import title
from pathfleet.core.use.guests.usage import Target, Usage
from pathfleet.errors import CannotTell
from pathfleet.store import Store

_R = TypeVar("_R")

#: Each query runs LVM on a node, so only reports and the configurations of guests count for further LUNs.
_QUERIED_LUNS: Final = 16
#: The users of further maps stay unknown. A LUN counts once for each node.
_CHECKED_MAPS: Final = 2000
#: A plan names this many guests and mounts.
_AFFECTED: Final = 64
_KEEP_OR_STOP: Final = "keep the map, or end that use first"
_TOO_MANY: Final = "the change affects too many maps"


async def of_renamed(store: Store, nodes: Nodes, renamed: Mapping[str, Collection[Kept]]) -> tuple[Rename, ...]:
    """Return the renames of some maps by node, with the users of each map. Raises StoreError."""
    maps = {node: {kept.wwid: kept.name for kept in of_node} for node, of_node in renamed.items()}
    usages = await _usages(store, nodes, maps, by_name=True)
    renames = []
    for node, of_node in renamed.items():
        for kept in of_node:
            usage = usages[kept.wwid, kept.name]
            # these guests have the old name in their configuration
            guests = tuple(reference.guest.title for reference in usage.configured if reference.guest.node == node)
            renames.append(Rename(node, kept.wwid, kept.name, kept.wanted, tuple(_on_node(usage, node)), guests))
    return tuple(renames)


def _on_node(usage: Usage, node: str) -> Iterator[str]:
    """Yield in words the users of a map on one node, and why there may be unknown ones."""
    yield from map(str, usage.holders.get(node, ()))
    yield from (str(seen) for seen in usage.last_seen if seen.node == node and seen.named)
    for reference in usage.configured:
        if reference.guest.node == node:
            yield f"{reference.guest.title} needs the old name for {reference.places}"
    if node in usage.silent:
        yield f"unknown: {usage.silent[node]}"
    yield from (f"unknown: {why}" for why in usage.unread)


async def harm(
    store: Store,
    nodes: Nodes,
    hidden: Mapping[str, Mapping[str, str]],
    replied: Mapping[str, Effects],
    estimated: Mapping[str, Effects],
    *,
    columns: Mapping[str, Column],
) -> Harm:
    """Return what a change does to the users of maps. Raises StoreError.

    `hidden` has by node and WWID the names of the maps that may lose all paths. `replied` are the effects on the
    nodes that responded, and `estimated` those on the others.
    """
    everywhere = {**replied, **estimated}
    touched = {node: there.steered.union(there.hidden) for node, there in everywhere.items()}
    if not any(touched.values()):
        return Harm()
    reported = {node: _Reported.of(columns.get(node)) for node in touched}
    dangers, unchecked = await _hidden_in_use(store, nodes, hidden, reported)
    for node, there in estimated.items():
        if there.hidden and not reported[node].has_shut_down:
            maps = some(typed_names.in_order(_name(columns.get(node), wwid) for wwid in there.hidden))
            unchecked.append(f"cannot check whether the change hides {maps} on {node} while in use; {REPAIR_NODE}")
    affected = [f"{user} on {node}" for node, wwids in touched.items() for user in reported[node].users_of(wwids)]
    has_unknown_users = any(wwids and not reported[node].is_complete for node, wwids in touched.items())
    # the next user of an idle map also depends on its queueing
    alters_queueing = any(there.alters_queueing for there in everywhere.values())
    disturbs = bool(affected) or has_unknown_users or alters_queueing
    if len(affected) > _AFFECTED:
        affected[_AFFECTED:] = [f"{len(affected) - _AFFECTED} more"]
    return Harm(dangers=tuple(dangers), unchecked=tuple(unchecked), affected=tuple(affected), disturbs=disturbs)


def _name(column: Column | None, wwid: str) -> str:
    return (column and column.name_of(wwid)) or wwid


class _Reported(Struct, frozen=True):
    """The users in the last report of a node. `is_complete`: it has no others now."""

    users: tuple[User, ...] = ()
    is_complete: bool = False
    has_shut_down: bool = False

    @classmethod
    def of(cls, column: Column | None) -> _Reported:
        """Return the users of a node, which has no column if it never reported."""
        if column is None:
            return cls()
        if column.published.info and column.published.info.shut_down:
            return cls(is_complete=True, has_shut_down=True)
        users = tuple(user for user in reports.last_reported(column).active if user.kind != reports.UNNAMED)
        return cls(users, reports.is_current(column) and reports.has_all_openers(column))

    def users_of(self, wwids: Collection[str]) -> list[str]:
        """Return the guests and mounts on some LUNs, or else the volume groups."""
        users = [user for user in self.users if not user.luns.isdisjoint(wwids)]
        guests_and_mounts = [user for user in users if user.kind != GROUP]
        return [title(user) for user in guests_and_mounts or users]


async def _hidden_in_use(
    store: Store, nodes: Nodes, hidden: Mapping[str, Mapping[str, str]], reported: Mapping[str, _Reported]
) -> tuple[list[str], list[str]]:
    """Return the sentences about hidden maps that are in use, and about those that may be."""
    dangers = []
    names_by_doubt: dict[str, set[str]] = {}
    for (wwid, name), usage in (await _usages(store, nodes, hidden, by_name=False)).items():
        users = usage.users
        doubts = usage.doubts
        if _TOO_MANY in (*usage.unread, *map(str, usage.silent.values())):  # not queried, so the reports decide
            where = usage.target.nodes or ()
            if not users:
                users = tuple(f"node {node}: {user}" for node in where for user in reported[node].users_of([wwid]))
            if all(reported[node].is_complete for node in where):
                doubts = ()
        if users:
            dangers.append(f"the change can hide map {name}, which is in use: {'; '.join(users)}; {_KEEP_OR_STOP}")
        elif doubts:
            names_by_doubt.setdefault(doubts[0], set()).add(name)
    unchecked = [
        f"{some(typed_names.in_order(names))} may have unknown guests or mounts: {why}"
        for why, names in names_by_doubt.items()
    ]
    return dangers, unchecked


async def _usages(
    store: Store, nodes: Nodes, maps: Mapping[str, Mapping[str, str]], *, by_name: bool
) -> dict[tuple[str, str], Usage]:
    """Return the users of `maps`, which has the names by node and WWID. The result is by WWID and name.

    With `by_name`, a guest counts only if its configuration has the name of the map, which a rename would break.
    """
    nodes_by_map: dict[tuple[str, str], list[str]] = {}
    for node, names in maps.items():
        for wwid, name in names.items():
            nodes_by_map.setdefault((wwid, name), []).append(node)
    if not nodes_by_map:
        return {}
    targets = [
        Target(luns=(wwid,), nodes=tuple(where), map_name=name if by_name else None)
        for (wwid, name), where in nodes_by_map.items()
    ]
    # two limits bound the work: the guard checks only the first maps, and nodes are queried about even fewer LUNs
    running_totals = accumulate(len(where) for where in nodes_by_map.values())
    checked_count = sum(total <= _CHECKED_MAPS for total in running_totals)
    wwids = list(dict.fromkeys(wwid for wwid, _ in nodes_by_map))
    limited = _Limited(nodes, wwids[:_QUERIED_LUNS])
    usages = await guard.who_may_use(store, cast("Nodes", limited), targets[:checked_count])
    usages += [Usage(target, unread=(_TOO_MANY,)) for target in targets[checked_count:]]
    return dict(zip(nodes_by_map, usages, strict=True))


class _Limited:
    """A stand-in for `Nodes` that rejects queries about other LUNs than `wwids`, so that a large plan stays quick."""

    def __init__(self, nodes: Nodes, wwids: Sequence[str]) -> None:
        self._nodes = nodes
        self._wwids = wwids

    async def do(self, node: str, task: Task[_R]) -> _R:
        """Run a task on a node. Raises CannotTell for another LUN."""
        if isinstance(task, LunTask) and task.wwid not in self._wwids:
            raise CannotTell(_TOO_MANY)
        return await self._nodes.do(node, task)
