"""Which LUNs of the cluster are NVMe namespaces, and the changes that are refused for them."""

from __future__ import annotations

from typing import Final

from pathfleet.core.config.configuration import Configuration
from pathfleet.core.maps.nvme import is_namespace
from pathfleet.errors import Refused
from pathfleet.store import Store

#: The properties that pathfleet reads itself. All others are for multipathd.
_PROPERTIES: Final = frozenset(("nodes", "paths-expected"))


async def is_native(store: Store, wwid: str) -> bool:
    """Return whether the kernel handles the paths of a LUN on all nodes that have or had it. Raises StoreError."""
    if not is_namespace(wwid):
        return False
    from pathfleet.core.matrix import column  # noqa: PLC0415 - it loads all kinds of reports

    # the last reports count, however old they are
    columns = [column.judge(node, None, column.read(values), 0) for node, values in (await store.all_values()).items()]
    is_mapped = any(wwid in node_column.dm.maps for node_column in columns)
    return not is_mapped and any(
        wwid in node_column.nvme.maps or wwid in node_column.nvme.had for node_column in columns
    )


async def refuse_properties(store: Store, before: Configuration, after: Configuration) -> None:
    """Raise Refused for a new property of a namespace that has no meaning for it; StoreError."""
    for wwid, values in after.wwids.items():
        new = {name for name, _ in values.items() - before.wwids.get(wwid, {}).items()}
        if not new or not await is_native(store, wwid):
            continue
        if useless := sorted(new - _PROPERTIES):
            raise Refused(
                f"cannot set {', '.join(useless)}, nothing was changed: LUN {wwid} is an NVMe namespace, whose paths"
                " the kernel handles without multipathd; it can have only nodes and paths-expected"
            )
