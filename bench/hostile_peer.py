"""An agent while another node publishes 1.2 million LUNs: its memory and its response time."""

from __future__ import annotations

import asyncio
import signal
import tempfile
import time
from collections.abc import Iterator

import httpx2

from bench import cluster_values, process, reader
from bench.row import Row
from tests.core import hostile

_NODES, _LUNS = 4, 100
_QUIET_SECONDS = 5.0
_START_SECONDS = 60.0
_STATUS = "/api2/json/cluster/multipath/status"


def rows() -> Iterator[Row]:
    """Measure with 1.2 million LUNs, and with the limit for one node."""
    for luns in (hostile.LUNS, 5000):
        yield from asyncio.run(_beside(luns))


async def _beside(luns: int) -> list[Row]:
    with tempfile.TemporaryDirectory() as directory:
        url = f"sqlite://{directory}/cluster.db"
        reported = cluster_values.maps(_LUNS)
        for number in range(_NODES):
            await cluster_values.publish(url, f"node{number}", reported)
        with reader.agent(directory, url) as agent:
            try:
                return await _measured(agent.pid, url, f"{directory}/api.sock", luns)
            finally:
                agent.send_signal(signal.SIGTERM)


async def _measured(pid: int, url: str, address: str, luns: int) -> list[Row]:
    transport = httpx2.AsyncHTTPTransport(uds=address)
    async with httpx2.AsyncClient(transport=transport, base_url="http://agent", timeout=300) as client:
        await _started(client)
        await _slowest(client, time.monotonic() + 2)
        before = process.mib(pid, "VmRSS")
        publishing = asyncio.create_task(cluster_values.put(url, "hostile", hostile.values(int(time.time()), luns)))
        slowest = 0.0
        while not publishing.done():
            slowest = max(slowest, await _slowest(client, 0))
        await publishing
        slowest = max(slowest, await _slowest(client, time.monotonic() + _QUIET_SECONDS))
        after, peak = process.mib(pid, "VmRSS"), process.mib(pid, "VmHWM")
    return [
        Row(f"{luns:,} LUNs: memory before", before, unit="MiB"),
        Row("more memory afterwards", after - before, unit="MiB", at_most=20),
        Row("more memory at most", peak - before, unit="MiB"),
        Row("the slowest answer", slowest, unit="s", at_most=1),
    ]


async def _started(client: httpx2.AsyncClient) -> None:
    async with asyncio.timeout(_START_SECONDS):
        while True:
            try:
                if (await client.get(_STATUS)).status_code == 200:
                    return
            except httpx2.HTTPError:
                pass
            await asyncio.sleep(0.2)


async def _slowest(client: httpx2.AsyncClient, until: float) -> float:
    """Send requests repeatedly, and return the longest response time."""
    slowest = 0.0
    while True:
        began = time.monotonic()
        (await client.get(_STATUS)).raise_for_status()
        slowest = max(slowest, time.monotonic() - began)
        if time.monotonic() >= until:
            return slowest
        await asyncio.sleep(0.02)
