"""Find out whether Proxmox VE configures multipath in the cluster, and which node can change that."""

from __future__ import annotations

from collections.abc import Mapping

from pathfleet.core.report import proxmox
from pathfleet.errors import Refused, Unreachable
from pathfleet.store import Store
from pathfleet.store.common.extras import extras


class ManagedByProxmox(Refused, code="managed-by-proxmox", status=409):
    """Proxmox VE configures multipath in this cluster, so nodes do not apply the files of pathfleet."""


def is_active(store: Store, values: Mapping[str, Mapping[str, bytes]]) -> bool:
    """Return whether Proxmox VE configures multipath on any node. `values` are those of all nodes."""
    return store.has_proxmox_multipath or bool(proxmox.active_on(values))


async def configures(store: Store) -> bool:
    """Return the result of `is_active`. Raises StoreError."""
    return is_active(store, await store.all_values() if extras(store).may_have_proxmox else {})


async def refuse(store: Store) -> None:
    """Raise ManagedByProxmox if Proxmox VE configures multipath; StoreError."""
    if await configures(store):
        raise ManagedByProxmox(
            "nothing was changed: Proxmox VE configures multipath in this cluster (version 9.3 or later), and applies"
            " its configuration on every node automatically"
        )


async def able_node(store: Store) -> str:
    """Return this node, or else another one, on which Proxmox VE can change its configuration.

    Raises Unreachable if there is none, StoreError.
    """
    if store.has_proxmox_multipath and store.node:
        return store.node
    members = (await store.members()).nodes
    able = [name for name in proxmox.active_on(await store.all_values()) if name in members and members[name].online]
    if not able:
        raise Unreachable("no online node has Proxmox VE 9.3 or later, which configures multipath in this cluster")
    return store.node if store.node and store.node in able else able[0]


async def older_nodes(store: Store) -> list[str]:
    """Return the online nodes on which Proxmox VE does not configure multipath. Raises StoreError."""
    active = {*proxmox.active_on(await store.all_values())}
    return [name for name, member in (await store.members()).nodes.items() if member.online and name not in active]
