"""The matrix of 64 nodes x 1,000 LUNs: built, updated, as a response, and as events for listeners."""

from __future__ import annotations

import asyncio
import gzip
import itertools
import json
import signal
import statistics
import tempfile
import time
from collections.abc import Iterator

import httpx2
import msgspec

from bench import cluster_values, process, reader
from bench.row import Row
from bench.unit import in_units
from pathfleet.core.matrix import column
from pathfleet.core.matrix.change import Matrix
from pathfleet.core.matrix.column import Column
from pathfleet.core.matrix.matrix import Document
from pathfleet.core.report.report import MapReport

NODES = 64
LUNS = 1_000
LISTENERS = 200
_REPEATS = 20
_MS = 1_000
_START_SECONDS = 60


def rows() -> Iterator[Row]:
    """Measure in this process, then with a real agent, its store and its socket."""
    yield from _in_process()
    yield from asyncio.run(_on_an_agent())


def _document(columns: list[Column], now: int) -> Document:
    matrix = Matrix()
    matrix.place(*columns)
    return matrix.document(now)


def _in_process() -> Iterator[Row]:
    now = int(time.time())
    reported = cluster_values.maps(LUNS)
    columns = [_column(f"node{number:02}", reported, now) for number in range(NODES)]
    yield in_units(f"{NODES} nodes x {LUNS:,} LUNs: the whole matrix", lambda: _document(columns, now), at_most=3)
    yield in_units("and as JSON", lambda: msgspec.json.encode(_document(columns, now)), rounds=5)
    live = Matrix()
    for each in columns:
        live.place(each)
    changes = itertools.cycle(
        [cluster_values.values(cluster_values.with_one_degraded(reported, place), now) for place in range(_REPEATS)]
    )

    def change() -> None:
        said = column.read(next(changes))
        for told in live.place(column.judge("node07", online=True, published=said, now=now)):
            msgspec.json.encode(told)

    yield in_units("one changed report to its events", change, at_most=0.5)
    document = msgspec.json.encode({"data": live.document(now)})
    yield Row("the answer, compressed", len(gzip.compress(document, 6)) / 1e6, unit="MB", at_most=1)


def _column(name: str, reported: dict[str, MapReport], now: int) -> Column:
    return column.judge(name, online=True, published=column.read(cluster_values.values(reported, now)), now=now)


async def _on_an_agent() -> list[Row]:
    with tempfile.TemporaryDirectory() as directory:
        url = f"sqlite://{directory}/cluster.db"
        reported = cluster_values.maps(LUNS)
        for number in range(NODES):
            await cluster_values.publish(url, f"node{number:02}", reported)
        alive = asyncio.create_task(cluster_values.stay_alive(url, range(NODES)))
        with reader.agent(directory, url) as agent:
            try:
                return await _asked(agent.pid, url, f"{directory}/api.sock", reported)
            finally:
                alive.cancel()
                agent.send_signal(signal.SIGTERM)


async def _asked(pid: int, url: str, address: str, reported: dict[str, MapReport]) -> list[Row]:
    found = []
    async with _client(address) as client:
        latest = await _whole(client)
        answers = [await _timed(client) for _ in range(10)]
        seconds, size, etag = answers[-1][0], answers[-1][1], answers[-1][2]
        best, median = min(answer[0] for answer in answers), statistics.median(answer[0] for answer in answers)
        found.append(Row("an agent's answer over its socket", best * _MS, median * _MS, "ms"))
        again = await client.get("/api2/json/cluster/multipath/status", headers={"If-None-Match": etag})
        found.append(Row("asked again: status", float(again.status_code), unit="(304: not sent again)"))
        assert size, seconds
    arrived: list[float] = []
    async with asyncio.timeout(_START_SECONDS), asyncio.TaskGroup() as tasks:
        ready = asyncio.Semaphore(0)
        listeners = [tasks.create_task(_listen(address, latest, ready, arrived)) for _ in range(LISTENERS)]
        for _ in listeners:
            await ready.acquire()
        began = time.time()
        await cluster_values.publish(url, "node07", cluster_values.with_one_degraded(reported, 0))
    delays = sorted(when - began for when in arrived)
    found.append(
        Row(f"a write to its event at {LISTENERS} listeners", delays[0] * _MS, statistics.median(delays) * _MS, "ms")
    )
    found.append(Row("the last of them", delays[-1] * _MS, unit="ms"))
    found.append(Row("the agent's memory, at most", process.mib(pid, "VmHWM"), unit="MiB", at_most=250))
    return found


def _client(address: str) -> httpx2.AsyncClient:
    transport = httpx2.AsyncHTTPTransport(uds=address)
    return httpx2.AsyncClient(transport=transport, base_url="http://agent", timeout=60)


async def _whole(client: httpx2.AsyncClient) -> str:
    """Wait until the agent has every node online, and return the ID of its latest event."""
    deadline = time.monotonic() + _START_SECONDS
    while True:
        try:
            data = (await client.get("/api2/json/cluster/multipath/status")).json()["data"]
            if (
                data
                and sum(len(lun["nodes"]) for lun in data["luns"] if lun["cluster-state"] == "optimal") >= NODES * LUNS
            ):
                return str(data["event"])
        except (httpx2.HTTPError, json.JSONDecodeError):
            pass
        if time.monotonic() > deadline:
            raise TimeoutError(f"the agent did not have the whole cluster within {_START_SECONDS} s")
        await asyncio.sleep(0.2)


async def _timed(client: httpx2.AsyncClient) -> tuple[float, int, str]:
    began = time.perf_counter()
    answer = await client.get("/api2/json/cluster/multipath/status")
    return time.perf_counter() - began, len(answer.content), answer.headers["etag"]


async def _listen(address: str, latest: str, ready: asyncio.Semaphore, arrived: list[float]) -> None:
    wanted = b'"node":"node07"'
    reader, writer = await asyncio.open_unix_connection(address)
    writer.write(f"GET /api2/json/cluster/multipath/events?after={latest} HTTP/1.1\r\nHost: agent\r\n\r\n".encode())
    await reader.readuntil(b"\r\n\r\n")
    ready.release()
    while True:
        line = await reader.readline()
        if not line:
            raise ConnectionError("the agent closed a stream")
        if line.startswith(b"data:") and wanted in line and b"degraded" in line:
            arrived.append(time.time())
            writer.close()
            return
