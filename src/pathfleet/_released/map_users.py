"""The look-ups of the users of maps, for programs written against release 0.4."""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Mapping
from typing import Final

from msgspec.structs import replace

from pathfleet.cluster import guests
from pathfleet.cluster.nodes import Nodes
from pathfleet.core.config.names import Kept
from pathfleet.core.config.renames import Rename
from pathfleet.core.storage import tasks
from pathfleet.errors import PathfleetError
from pathfleet.store import Store

#: With more renames, the users of the maps are not looked up.
_USED_BY: Final = 32


async def with_users(nodes: Nodes, renamed: Mapping[str, Collection[Kept]]) -> tuple[Rename, ...]:
    """Return the renames of some maps by node, with the users of each map."""
    new = tuple(Rename(node, each.wwid, each.name, each.wanted) for node, maps in renamed.items() for each in maps)
    if len(new) > _USED_BY:
        return tuple(replace(each, used_by=(f"unknown: more than {_USED_BY} renames",)) for each in new)
    return tuple(await asyncio.gather(*(_with_users(nodes, each) for each in new)))


async def with_guests(store: Store, found: Collection[Rename]) -> tuple[Rename, ...]:
    """Return the renames with the guests that need the old names, running or not. Raises StoreError."""
    if not found:
        return ()
    needing = await guests.of_map_names(store)
    return tuple(replace(each, used_by=(*each.used_by, *needing(each.node, each.before))) for each in found)


async def _with_users(nodes: Nodes, rename: Rename) -> Rename:
    try:
        use = await nodes.do(rename.node, tasks.Holders(rename.wwid))
    except PathfleetError as error:
        return replace(rename, used_by=(f"unknown: {error}",))
    return replace(rename, used_by=tuple(map(str, use.users)))
