"""1,000 nodes x 200 LUNs on etcd against 16: the cost of a node and of commands, a rollout, and failures.

`PATHFLEET_BENCH_NODES` sets another size, of at least 40. Each row is also printed as soon as it is measured.
"""

from __future__ import annotations

import asyncio
import os
import sys
import time
import traceback
from collections.abc import AsyncIterator, Iterator
from contextlib import AsyncExitStack

from bench.row import Row
from bench.scale import costs, events
from bench.scale.cluster import Cluster, can_run, directories
from bench.scale.network import Network
from pathfleet.core.wire.cluster_size import SMALL

_NODES = int(os.environ.get("PATHFLEET_BENCH_NODES", "1000"))
#: Large before its real nodes start. So its model is no holder either, and has comparable traffic.
_SOME = SMALL + 4
_FEW = 16


def rows() -> Iterator[Row]:
    if not can_run():
        yield Row("clusters on etcd", skipped="needs etcd-server, journald and root")
        return
    yield from asyncio.run(_collected(Network()))


async def _collected(network: Network) -> list[Row]:
    began, found = time.monotonic(), []
    async with AsyncExitStack() as stack:
        async for row in _measured(network, stack):
            print(f"after {time.monotonic() - began:.0f} s: {row.what}: {row.best:.4g} {row.unit}", file=sys.stderr)
            found.append(row)
    return found


async def _measured(network: Network, stack: AsyncExitStack) -> AsyncIterator[Row]:
    # not with each cluster, because removing them would block the ways of the others to etcd and multipathd
    disk, memory = directories(stack)
    # all before the first starts, for the same reason
    few, some, many = clusters = [Cluster(network, size, disk, memory) for size in (_FEW, _SOME, _NODES)]
    for cluster in clusters:
        await stack.enter_async_context(cluster.stack)
    async with asyncio.TaskGroup() as tasks:
        for cluster in clusters:
            tasks.create_task(cluster.start())
    for row in await costs.idle(few, some, many):
        yield row
    await some.stack.aclose()
    for row in await costs.commands(few, many):
        yield row
    await few.stack.aclose()
    await many.add_route()
    for event in (events.rollout, events.switch_and_holder_fail, events.switch_flaps, events.nodes_fall_silent):
        try:
            async for row in event(many):
                yield row
        except (AssertionError, TimeoutError):  # the rows before it have taken many minutes
            traceback.print_exc()
            yield Row(f"failures of `{event.__name__}`", 1, at_most=0)
    yield Row("a holder, highest RSS", max(each.peak_mib() for each in many.holders), unit="MiB", at_most=500)
