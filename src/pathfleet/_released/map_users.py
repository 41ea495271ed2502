"""The look-ups of the users of maps, for programs written against release 0.4."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Collection, Mapping
from typing import Final

from msgspec.structs import replace

from pathfleet.cluster._client.node_tasks import Nodes
from pathfleet.cluster._platform.guest_changes import _unread, read
from pathfleet.core._config.map_names import Kept
from pathfleet.core._config.renames import Rename
from pathfleet.core._guests.configs import Guests
from pathfleet.core._guests.references import NAME, by_map_name, references
from pathfleet.core._storage import tasks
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
    needing = await of_map_names(store)
    return tuple(replace(each, used_by=(*each.used_by, *needing(each.node, each.before))) for each in found)


async def of_map_names(store: Store) -> Callable[[str, str], tuple[str, ...]]:
    """Return a function of a node and the name of a map, for the guests that need this name. Raises StoreError."""
    guests = await read(store)
    named = by_map_name(guests)

    def users(node: str, name: str) -> tuple[str, ...]:
        found = [f"{each.guest.title} needs the old name for {each.places}" for each in named.get((node, name), ())]
        unread = {path: why for path, why in guests.unread.items() if f"{path}/".startswith(f"nodes/{node}/")}
        unread |= {path: why for path, why in guests.unread.items() if path == "nodes"}
        return (*found, f"unknown: {_unread(Guests(unread=unread))}") if unread else tuple(found)

    return users


async def without_maps(store: Store, going: Mapping[str, Mapping[str, str]]) -> tuple[str, ...]:
    """Return warnings about the guests on maps that go. `going`: their names by node and WWID. Raises StoreError."""
    if not any(going.values()):
        return ()
    guests = await read(store)
    wanted = {node: {(NAME, name) for name in (*maps, *maps.values())} for node, maps in going.items()}
    found = [
        f"{each} refers to a LUN that loses its map" for each in references(guests, {}, lambda at: wanted.get(at, ()))
    ]
    if guests.unread:
        found.append(f"cannot check whether more guests refer to a LUN that loses its map: {_unread(guests)}")
    return tuple(found)


async def _with_users(nodes: Nodes, rename: Rename) -> Rename:
    try:
        use = await nodes.do(rename.node, tasks.Holders(rename.wwid))
    except PathfleetError as error:
        return replace(rename, used_by=(f"unknown: {error}",))
    return replace(rename, used_by=tuple(map(str, use.users)))
