"""Why a guest or LUN of this node is slow now, with what other nodes measure. The histories keep the result."""

from __future__ import annotations

import asyncio
from collections.abc import Collection
from typing import Final

from pathfleet.api.client.forward import Peers
from pathfleet.cluster.view.live import Live
from pathfleet.core.wire.cluster_size import SMALL
from pathfleet.features.load.api.operations import needs_other_nodes
from pathfleet.features.load.api.ports import NODE_SECONDS, of_nodes
from pathfleet.features.load.core.cluster_load import SanFacts, san_facts, slow_times_of
from pathfleet.features.load.core.node_load import NodeLoad
from pathfleet.features.load.core.selection import Selection, nodes_to_ask
from pathfleet.features.load.core.slow_times import SlowTime

_OTHER_NODES: Final = {"other nodes": "the cluster is too large to ask them"}


async def diagnose(
    load: NodeLoad, subjects: Collection[str], now: int, *, node: str, live: Live, peers: Peers
) -> list[SlowTime]:
    """Return the diagnoses of guests and LUNs in the load of this node. Other nodes are asked only if they matter."""
    has_view = live.has_view and live.ready
    san = san_facts(live.view, live.labels, now) if has_view else SanFacts({}, {}, {}, {}, {}, frozenset())
    loads, silent = {node: load}, dict[str, str]()
    alone = await asyncio.to_thread(slow_times_of, subjects, loads, silent, san, node=node, now=now)
    wwids = frozenset(time.diagnosis.wwid or "" for time in alone if needs_other_nodes(time.diagnosis))
    if not wwids:
        return alone
    others = nodes_to_ask(live.view, Selection("lun", wwids=wwids)) - {node} if has_view else None
    if others is None or len(others) > SMALL:
        silent = _OTHER_NODES
    else:

        async def ask(other: str) -> NodeLoad:
            path = "nodes", other, "multipath", "load"
            return await peers.ask(other, path, NodeLoad, deadline_seconds=NODE_SECONDS)

        of_others, silent = await of_nodes(others, ask)
        loads |= of_others
    return await asyncio.to_thread(slow_times_of, subjects, loads, silent, san, node=node, now=now)
