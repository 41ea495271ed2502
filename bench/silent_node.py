"""How long a node that does not respond delays `top`, against release 0.6 in the same run.

`PATHFLEET_BENCH_COMMIT` names a further commit to compare with.
"""

from __future__ import annotations

import asyncio
import os
import signal
import time
from collections import defaultdict
from collections.abc import Iterator
from contextlib import AsyncExitStack, ExitStack
from pathlib import Path
from statistics import median

from bench import guests, release
from bench.guests import FIRST_ID, GUESTS, Volume
from bench.row import Row
from bench.services_idle import TOPOLOGY, Services
from pathfleet.core.report import examination
from pathfleet.lab.fabric import san_file
from pathfleet.lab.fabric.san import San
from tests.ports import free_ports

_ASKED, _SILENT = "node1", "node2"
_COMMANDS = {
    "`top`": ("top",),
    "`top --guests`": ("top", "--guests"),
    "`top GUEST`, on the other node": ("top", str(FIRST_ID)),
    "`top GUEST`, on the silent node": ("top", str(FIRST_ID + GUESTS // 2)),
}
_ROUNDS = 3
_START_SECONDS = 240
_WARM_UP_SECONDS = 60
#: A node renews its lease meanwhile, so it stays online.
_RECOVERY_SECONDS = 5

#: The services of each node.
_Cluster = dict[str, Services]


def rows() -> Iterator[Row]:
    yield from guests.rows_of("bench.silent_node")


def _cluster(directory: Path, source: Path, san: San, volumes: list[Volume]) -> _Cluster:
    """Both nodes share the LUNs and the store. Each has half of the guests."""
    cluster = {node: Services(source, directory / node, san.node(node)) for node in (_ASKED, _SILENT)}
    cluster[_SILENT].store = cluster[_ASKED].store
    for services in cluster.values():
        address = f"127.0.0.1:{free_ports(1)[0]}"
        services.settings = {"PATHFLEET_API_LISTEN": address, "PATHFLEET_API_ADDRESS": address}
    half = len(volumes) // 2
    guests.add_volumes(directory / _ASKED / "sys/block", volumes[:half])
    guests.add_volumes(directory / _SILENT / "sys/block", volumes[half:])
    return cluster


async def _seconds(cluster: _Cluster, command: tuple[str, ...], *, is_silent: bool) -> float:
    began = time.monotonic()
    output = (await cluster[_ASKED].run(*command)).decode()
    if "MB/S" not in output or (f"unknown: {_SILENT}: " in output) != is_silent:
        raise RuntimeError(f"{' '.join(command)}, with a silent node: {is_silent}, printed: {output[:2000]}")
    return time.monotonic() - began


async def _round(clusters: dict[str, _Cluster], command: tuple[str, ...], *, is_silent: bool) -> dict[str, float]:
    """Return the seconds of a command, and of the earlier `top` at the same time."""
    with ExitStack() as stack:
        for cluster in clusters.values() if is_silent else ():
            os.kill(cluster[_SILENT].pids["agent"], signal.SIGSTOP)
            stack.callback(os.kill, cluster[_SILENT].pids["agent"], signal.SIGCONT)
        commands = dict.fromkeys(clusters, ("top",)) | {"now": command}
        seconds = await asyncio.gather(
            *(_seconds(clusters[name], commands[name], is_silent=is_silent) for name in clusters)
        )
    return dict(zip(clusters, seconds, strict=True))


async def _rows_of(clusters: dict[str, _Cluster], title: str) -> list[Row]:
    times, delays = defaultdict[str, list[float]](list), defaultdict[str, list[float]](list)
    for _ in range(_ROUNDS):
        usual = await _round(clusters, _COMMANDS[title], is_silent=False)
        for name, seconds in (await _round(clusters, _COMMANDS[title], is_silent=True)).items():
            times[name].append(seconds)
            delays[name].append(seconds - usual[name])
        await asyncio.sleep(_RECOVERY_SECONDS)
    now, delay = times.pop("now"), median(delays["now"])
    found = [Row(f"{title}: time", min(now), median(now), "s")]
    for rival, before in times.items():
        found.append(Row(f"{title}: time over {rival}", min(now) / min(before), median(now) / median(before), "x"))
        found.append(Row(f"{title}: delay over {rival}", delay / median(delays[rival]), unit="x", at_most=1))
    return found


async def _measured(directory: Path, volumes: list[Volume]) -> list[Row]:
    shape = san_file.load(TOPOLOGY.replace('{ name = "node1" }', '{ name = "node1" }, { name = "node2" }'))
    san = San(shape, sockets=lambda node: f"{directory}/{node}.sock", files=directory)
    sources = release.sources_with_chosen(directory / "release", "0.6")
    clusters = {name: _cluster(directory / name, source, san, volumes) for name, source in sources.items()}
    async with AsyncExitStack() as stack:
        await stack.enter_async_context(san.running())
        for node in (_ASKED, _SILENT):
            for cluster in clusters.values():
                await stack.enter_async_context(cluster[node].running())
            for cluster in clusters.values():
                await asyncio.wait_for(cluster[node].published(examination.KEY), _START_SECONDS)
        await asyncio.sleep(_WARM_UP_SECONDS)
        return [row for title in _COMMANDS for row in await _rows_of(clusters, title)]


if __name__ == "__main__":
    guests.measure(_measured)
