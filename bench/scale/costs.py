"""What a node and a command cost in a large cluster, compared with a small one at the same time."""

from __future__ import annotations

import asyncio
import statistics
import time
from collections.abc import Awaitable, Callable
from contextlib import closing
from functools import partial

from bench import process
from bench.row import Row
from bench.scale import answers
from bench.scale.cluster import Cluster, until
from bench.scale.servers import Meter
from bench.timing import Times
from pathfleet.core.wire.wire import REFRESH

_WARM_UP_SECONDS = 15
_GROWTH = 1.5


async def idle(few: Cluster, some: Cluster, many: Cluster) -> list[Row]:
    """Compare the minute in which each value is renewed once."""
    for cluster in (few, some, many):
        await until(partial(answers.is_well, cluster))
    await asyncio.sleep(_WARM_UP_SECONDS)
    small, middle, large = await asyncio.gather(*map(_idle, (few, some, many)))
    bases = {"CPU": (few, small), "RSS": (few, small), "traffic with etcd": (some, middle)}
    return [
        *(
            Row(f"a node, {what} over {base.size} nodes", large[what] / used[what], unit="x", at_most=_GROWTH)
            for what, (base, used) in bases.items()
        ),
        Row("a holder, CPU", large["holder"] * 100, unit="% of a core"),
    ]


async def _idle(cluster: Cluster) -> dict[str, float]:
    """Return what agent and executor of the model use in a second, their memory, and the CPU time of a holder."""
    pids = cluster.model.agent.pid, cluster.model.executor.pid

    def used() -> dict[str, float]:
        return {
            "CPU": sum(map(process.cpu_seconds, pids)),
            "traffic with etcd": cluster.model.to_etcd.bytes,
            "holder": process.cpu_seconds(cluster.holders[0].agent.pid),
        }

    began, before = time.monotonic(), used()
    await asyncio.sleep(REFRESH)
    rates = {what: (value - before[what]) / (time.monotonic() - began) for what, value in used().items()}
    return rates | {"RSS": sum(map(process.resident_mib, pids))}


async def commands(few: Cluster, many: Cluster) -> list[Row]:
    line = await _ratio(answers.one_line, few, many, rounds=9)
    doctor = await _ratio(answers.doctor, few, many, rounds=3)
    return [
        Row(f"`status --one-line`, time over {few.size} nodes", line.best, line.median, "x", at_most=2),
        Row("`status --one-line`, moved", await _moved_bytes(many) / 1000, unit="kB", at_most=100),
        Row(f"`doctor`, time over {few.size} nodes", doctor.best, doctor.median, "x", at_most=10),
    ]


async def _ratio(command: Callable[[Cluster], Awaitable[None]], few: Cluster, many: Cluster, *, rounds: int) -> Times:
    """Run a command in both clusters in turn, and return the ratio of the elapsed times."""
    seconds: dict[Cluster, list[float]] = {few: [], many: []}
    for cluster in (few, many) * rounds:
        began = time.monotonic()
        await command(cluster)
        seconds[cluster].append(time.monotonic() - began)
    small, large = (Times(min(runs), statistics.median(runs)) for runs in seconds.values())
    return large / small


async def _moved_bytes(cluster: Cluster) -> int:
    """Return the bytes that, during `status --one-line`, its node exchanges with the command, etcd and the holders."""
    to_agent = Meter(partial(asyncio.open_unix_connection, cluster.model.socket))
    socket = f"{cluster.directory}/meter.sock"
    meters = to_agent, cluster.model.to_etcd, *(each.to_api for each in cluster.holders)
    moved = []
    with closing(await asyncio.start_unix_server(to_agent.serve, socket)):
        for _ in range(3):  # the agent's own reading of its values can fall into one
            before = sum(meter.bytes for meter in meters)
            await answers.one_line(cluster, PATHFLEET_API_SOCKET=socket)
            moved.append(sum(meter.bytes for meter in meters) - before)
    return statistics.median(moved)
