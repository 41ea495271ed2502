"""Plan and make the removal of all of pathfleet's files from the store. The files of Proxmox VE stay.

No agent may run, because it would write some files again, and report the others as lost.
"""

from __future__ import annotations

import time
from typing import Final

from pathfleet.cluster.change.consent import Consent
from pathfleet.cluster.store import store_files
from pathfleet.cluster.view import forgotten
from pathfleet.core.text.plan import ChangePlan
from pathfleet.core.text.words import listed
from pathfleet.core.view import forgotten as forgotten_file
from pathfleet.errors import Busy
from pathfleet.store import Store
from pathfleet.stored import HA_FILE

_HA_MODE: Final = "a window has put a node into HA's maintenance mode, which stays on; see `ha-manager status`"


async def erase(store: Store, consent: Consent, *, stopped_here: str | None) -> list[str]:
    """Remove the files, and this node's values. Return the names of the files, none without a change.

    `stopped_here`: the name of this node, if its agent has stopped. Raises Busy, Conflict, Refused, StoreError.
    """
    if not await consent.allows_current(lambda: _plan(store, stopped_here)):
        return []
    names = await store_files.own_names(store)
    await forgotten.clear_own_values(store)
    # the forgotten nodes last, because another run needs them after an interruption
    for name in sorted(names, key=lambda name: name == forgotten_file.FILE):
        if file := await store.read(name):
            await store.swap(name, None, file.revision)
    return names


async def _plan(store: Store, stopped_here: str | None) -> ChangePlan:
    if stopped_here is None:
        raise Busy("the agent of this node runs; first run `systemctl stop pathfleet-agent pathfleet-executor`")
    names = await store_files.own_names(store)
    if not names:
        return ChangePlan(no_change="the cluster store has no file of pathfleet")
    unchecked = []
    if nodes := await _nodes_with_agent(store, stopped_here):
        unchecked.append(
            f"the agent of {listed(nodes, 20)} can return, and would report the files as lost;"
            " remove pathfleet there, and run `pathfleet store forget NODE`"
        )
    return ChangePlan(
        changes=(*(f"delete {name}" for name in names), "no map changes, and each node keeps its multipath files"),
        warnings=(_HA_MODE,) if HA_FILE in names else (),
        unchecked=tuple(unchecked),
        question="Delete these files for the whole cluster? Only a backup brings them back.",
    )


async def _nodes_with_agent(store: Store, this_node: str) -> list[str]:
    """Return the other nodes whose agent has reported and is not forgotten. Raises Busy if one may still run."""
    file = await store.read(forgotten_file.FILE)
    forgotten_nodes = forgotten_file.salvage(file.content if file else None)
    nodes = []
    for name, member in (await store.members()).nodes.items():
        last = forgotten_file.last_report(await store.values(name))
        if name == this_node or not last or forgotten_file.is_forgotten(name, forgotten_nodes, last):
            continue
        await forgotten.refuse_reporting(store, name, member, int(time.time()))
        nodes.append(name)
    return nodes
