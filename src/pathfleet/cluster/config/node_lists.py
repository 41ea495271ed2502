"""The property `nodes` of LUNs and storages, as people type it."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping

from pathfleet.core.text import typed_names
from pathfleet.store import Store


async def resolved(
    store: Store, values: Mapping[str, str], warn: Callable[[str], None] = lambda _: None
) -> dict[str, str]:
    """Return properties whose `nodes` are spelled as in the cluster. Raises StoreError.

    An unknown node stays, with a warning, because it can join later.
    """
    if not values.get("nodes"):
        return {**values}
    return spelled((await store.members()).nodes, values, warn)


def spelled(known: Collection[str], values: Mapping[str, str], warn: Callable[[str], None]) -> dict[str, str]:
    """Return properties whose `nodes` are spelled as the `known` ones. An unknown node stays, with a warning."""
    if not values.get("nodes"):
        return {**values}
    names = dict.fromkeys(typed_names.node(typed.strip(), known) for typed in values["nodes"].split(","))
    for name in names:
        if known and name not in known:
            warn(f"the cluster has no node {name[:63]!r}{typed_names.hint(name, known)}")
    return {**values, "nodes": ",".join(names)}
