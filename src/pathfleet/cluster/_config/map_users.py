"""Name the possible users of the maps that a change of the configuration renames or hides."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from itertools import accumulate
from typing import Final, TypeVar, cast

from pathfleet.cluster._client.node_tasks import Nodes
from pathfleet.cluster._storage import guard
from pathfleet.core._config.map_names import Kept
from pathfleet.core._config.renames import Rename
from pathfleet.core._config.rollout.map_changes import some
from pathfleet.core._guests.usage import Target, Usage
from pathfleet.core._storage.tasks import LunTask, Task
from pathfleet.core._text import typed_names
from pathfleet.errors import CannotTell
from pathfleet.store import Store

_R = TypeVar("_R")

#: Each query runs LVM on a node, so only reports and the configurations of guests count for further LUNs.
_QUERIED_LUNS: Final = 16
#: The users of further maps stay unknown. A LUN counts once for each node.
_CHECKED_MAPS: Final = 2000
_TOO_MANY: Final = "the change affects too many maps"


async def of_renamed(store: Store, nodes: Nodes, renamed: Mapping[str, Collection[Kept]]) -> tuple[Rename, ...]:
    """Return the renames of some maps by node, with the users of each map. Raises StoreError."""
    maps = {node: {kept.wwid: kept.name for kept in of_node} for node, of_node in renamed.items()}
    found = await _usages(store, nodes, maps, by_name=True)
    return tuple(
        Rename(node, kept.wwid, kept.name, kept.wanted, tuple(_on_node(found[kept.wwid, kept.name], node)))
        for node, of_node in renamed.items()
        for kept in of_node
    )


def _on_node(usage: Usage, node: str) -> Iterator[str]:
    yield from map(str, usage.holders.get(node, ()))
    yield from (str(seen) for seen in usage.last_seen if seen.node == node and seen.named)
    for reference in usage.configured:
        if reference.guest.node == node:
            yield f"{reference.guest.title} needs the old name for {reference.places}"
    if node in usage.silent:
        yield f"unknown: {usage.silent[node]}"
    yield from (f"unknown: {why}" for why in usage.unread)


async def of_hidden(store: Store, nodes: Nodes, hidden: Mapping[str, Mapping[str, str]]) -> tuple[str, ...]:
    """Return warnings about the users of maps, whose names `hidden` has by node and WWID. Raises StoreError."""
    warnings = []
    doubts: dict[str, set[str]] = {}
    for (_, name), usage in (await _usages(store, nodes, hidden, by_name=False)).items():
        if usage.users:
            warnings.append(f"map {name} is in use: {'; '.join(usage.users)}")
        if usage.doubts:
            doubts.setdefault(usage.doubts[0], set()).add(name)
    warnings += [
        f"{some(typed_names.in_order(names))} may have unknown guests or mounts: {why}"
        for why, names in doubts.items()
    ]
    return tuple(warnings)


async def _usages(
    store: Store, nodes: Nodes, maps: Mapping[str, Mapping[str, str]], *, by_name: bool
) -> dict[tuple[str, str], Usage]:
    """Return the users of maps by WWID and name. `by_name`: only guests that refer to the name count."""
    on: dict[tuple[str, str], list[str]] = {}
    for node, names in maps.items():
        for map_ in names.items():
            on.setdefault(map_, []).append(node)
    if not on:
        return {}
    targets = [Target((wwid,), tuple(where), name if by_name else None) for (wwid, name), where in on.items()]
    count = sum(total <= _CHECKED_MAPS for total in accumulate(map(len, on.values())))
    limited = _Limited(nodes, [*dict.fromkeys(wwid for wwid, _ in on)][:_QUERIED_LUNS])
    found = await guard.who_may_use(store, cast("Nodes", limited), targets[:count])
    found += [Usage(target, unread=(_TOO_MANY,)) for target in targets[count:]]
    return dict(zip(on, found, strict=True))


class _Limited:
    """Executors that are queried only about some LUNs."""

    def __init__(self, nodes: Nodes, wwids: Sequence[str]) -> None:
        self._nodes = nodes
        self._wwids = wwids

    async def do(self, node: str, task: Task[_R]) -> _R:
        """Run a task on a node. Raises CannotTell for another LUN."""
        if isinstance(task, LunTask) and task.wwid not in self._wwids:
            raise CannotTell(_TOO_MANY)
        return await self._nodes.do(node, task)
