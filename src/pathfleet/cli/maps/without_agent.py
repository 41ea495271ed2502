"""The baseline of this node while no agent runs: the command reads and writes its files."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence

import click

from pathfleet.agent.maps import own_maps
from pathfleet.agent.maps.collector import Collector
from pathfleet.cli.client import this_node
from pathfleet.cluster.config import record
from pathfleet.cluster.doctor.accept import cover_following, not_covered
from pathfleet.core.doctor.problems.outputs import listed
from pathfleet.core.maps.maps import Daemon
from pathfleet.core.report.node_luns import ExpectedLun
from pathfleet.core.report.node_reading import NodeReading
from pathfleet.errors import PathfleetError
from pathfleet.settings import Settings


def expected(current: Settings) -> tuple[ExpectedLun, ...]:
    """Return the expected LUNs. Raises PathfleetError."""
    collector, snapshot = asyncio.run(_read_here(current))
    return collector.expected(snapshot)


def unread_state(current: Settings) -> Sequence[str]:
    """Return the errors of the files. Raises PathfleetError."""
    return asyncio.run(_read_here(current))[1].unread_state


async def _read_here(current: Settings) -> tuple[Collector, NodeReading]:
    collector = own_maps.collector(current, remembers=True)
    snapshot = await collector.collect()
    if snapshot.daemon is not Daemon.RUNNING:
        raise PathfleetError(f"the maps of this node are unknown: {snapshot.reason}")
    return collector, snapshot


async def accept(current: Settings, wwids: Sequence[str] | None) -> tuple[ExpectedLun, ...]:
    """Accept these LUNs or all. Raises PathfleetError."""
    collector, snapshot = await _read_here(current)
    return await collector.accept(snapshot, wwids)


def record_losses(ctx: click.Context, accepted: Sequence[ExpectedLun]) -> list[str]:
    """Record who accepted a loss and accept what follows from it, as the agent does. Return the warnings."""
    lost, node = [lun.name or lun.wwid for lun in accepted if lun.differs], this_node.settings(ctx).node
    warnings = []
    if lost:
        try:
            text = f"accepted the paths of {listed(lost)} on {node}"
            this_node.in_store(ctx, lambda store: record.note(store, text))
        except PathfleetError as error:
            warnings.append(f"accepted, but not recorded: {error}")
    if any(lun.is_thinned for lun in accepted):
        try:
            this_node.in_store(ctx, lambda store: cover_following(store, node, accepted))
        except PathfleetError as error:
            warnings.append(not_covered(node, error))
    return warnings
