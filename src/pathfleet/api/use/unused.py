"""The lost LUNs of a node that are unused. In a large cluster, only the holders of the view can tell."""

from __future__ import annotations

import time
from typing import Final
from urllib.parse import urlencode

import msgspec
from msgspec import Struct

from pathfleet.api.client.relay import Relay
from pathfleet.api.server.openapi import PREFIX
from pathfleet.api.server.operation import Call, operation
from pathfleet.cluster.store.tokens import NODE, Principal, Role
from pathfleet.cluster.view.live import Live
from pathfleet.core.use.states import is_removed

_PATH: Final = "/cluster/multipath/unused"


class UnusedQuery(Struct, frozen=True):
    """`node`: the node that has lost the LUNs."""

    node: str


class _Response(Struct, frozen=True):
    data: list[str]


@operation("GET", _PATH, needs=Role.AUDITOR, summary="List the unused LUNs that a node has lost", tag="internal")
async def lost_and_unused(call: Call, query: UnusedQuery) -> list[str]:
    """Return the WWIDs of the detached ones. Their use is known, and no volume holds their dead disks."""
    return await _in_view(call.service.live, query.node)


async def ask_unused(live: Live, relay: Relay | None, node: str) -> list[str]:
    """Return the same for this node, and nothing if no holder responds."""
    if relay is None or relay.holders.answers:
        return await _in_view(live, node)
    body = await relay.get(f"{PREFIX}{_PATH}?{urlencode({'node': node})}", Principal(NODE + node, Role.AUDITOR))
    return msgspec.json.decode(body, type=_Response).data if body else []


async def _in_view(live: Live, node: str) -> list[str]:
    await live.read_guests()
    if not live.ready or live.outage or node not in live.columns:
        return []
    evidence = live.view.examined(time.time()).evidence_of_use
    return [wwid for wwid in evidence.columns[node].had if is_removed(wwid, node, evidence)]


OPERATIONS = (lost_and_unused,)
