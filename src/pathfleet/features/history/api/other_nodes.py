"""Ask other nodes for their changes and days, to fill the gaps of this node."""

from __future__ import annotations

import math
import time
from functools import partial
from typing import Final

from pathfleet.api.client.forward import Peers
from pathfleet.api.view.matrix import VersionDocument
from pathfleet.cluster.view.holders import Holders
from pathfleet.cluster.view.live import Live
from pathfleet.errors import NotFound, Unreachable
from pathfleet.features.history.core.changes import Copy, Source
from pathfleet.features.history.core.days.rows import DayIndex, DayRow, Scope, day_of
from pathfleet.migrations.reports import is_outdated

_DAYS_PATH: Final = "cluster", "multipath", "history", "days"
#: A peer that does not hang responds within the first time, and has read a page of its history within the second.
_PROBE_SECONDS: Final = 10.0
_COPY_SECONDS: Final = 120.0


def sources(holders: Holders, peers: Peers) -> list[Source]:
    """Return the ways to the histories of the current and the last holders."""
    nodes = dict.fromkeys((*holders.predecessors, *holders.names))
    return [partial(_ask, peers, node) for node in nodes if node != holders.node]


def recording_peers(live: Live, peers: Peers, own: str, holders: Holders | None) -> dict[str, Source]:
    """Return by node the ways to the other histories. The agent that has run longest is first."""
    if not live.ready:
        return {}
    columns = live.view.matrix.columns

    def agent_start(node: str) -> float:
        info = columns[node].published.info if node in columns else None
        return info.start if info else math.inf

    nodes = holders.names if holders and holders.is_large else columns
    return {node: partial(_ask, peers, node) for node in sorted(nodes, key=agent_start) if node != own}


async def _ask(peers: Peers, node: str, after: int) -> Copy:
    peer = await peers.ask(node, ("version",), VersionDocument, deadline_seconds=_PROBE_SECONDS)
    if is_outdated(peer.version):  # its pages have another form, and a copy would stay in this node's file
        raise Unreachable("its release of pathfleet is too old")
    path = ("cluster", "multipath", "history", "after", str(after))
    return await peers.ask(node, path, Copy, deadline_seconds=_COPY_SECONDS)


class PeerDays:
    """The days of the other nodes. Methods raise PathfleetError."""

    def __init__(self, peers: Peers) -> None:
        self._peers = peers

    async def index(self, node: str) -> DayIndex:
        """Return the days that a node has. One without this route has none."""
        try:
            return await self._peers.ask(node, _DAYS_PATH, DayIndex, skips_silent=True)
        except NotFound:
            return DayIndex(day_of(time.time()))

    async def row(self, node: str, scope: Scope, day: int) -> DayRow:
        """Return a row of a node."""
        return await self._peers.ask(node, (*_DAYS_PATH, scope, str(day)), DayRow, skips_silent=True)
