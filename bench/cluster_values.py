"""Store values of a generated cluster in which every node sees every LUN over four paths."""

from __future__ import annotations

import asyncio
import random
import time
from collections.abc import Iterable, Mapping
from contextlib import AsyncExitStack

from bench import san
from pathfleet.core import wire
from pathfleet.core.report import node, report
from pathfleet.core.report.node import NodeInfo, Versions
from pathfleet.core.report.report import MapReport
from pathfleet.store import VALUE_LIMIT, open_store

_GIB = 1 << 30


def maps(luns: int, *, seed: int = 1) -> dict[str, MapReport]:
    """Return one node's report. The same seed gives the same LUNs."""
    chance = random.Random(seed)
    return {
        san.wwid(chance): MapReport("optimal", 4, 4, chance.choice((32, 100, 512)) * _GIB, "fc") for _ in range(luns)
    }


def values(reported: dict[str, MapReport], now: int) -> dict[str, bytes]:
    """Return the node's values in the store."""
    info = NodeInfo("running", now, Versions("0.1", "0.11.1"))
    contents = report.contents(reported, limit=VALUE_LIMIT) | {node.KEY: node.content(info)}
    return {key: wire.stamp(content, now) for key, content in contents.items()}


async def publish(url: str, name: str, reported: dict[str, MapReport]) -> None:
    """Write a node's report. It is stale after three minutes."""
    await put(url, name, values(reported, int(time.time())))


async def put(url: str, name: str, written: Mapping[str, bytes]) -> None:
    """Write a node's values."""
    async with open_store(url, node=name) as store:
        await store.alive()
        for key, value in written.items():
            await store.put(key, value)


async def stay_alive(url: str, nodes: Iterable[int]) -> None:
    """Keep `nodeNN` online until cancelled. A node that goes offline changes all its cells."""
    async with AsyncExitStack() as stack:
        stores = [await stack.enter_async_context(open_store(url, node=f"node{number:02}")) for number in nodes]
        while True:
            for store in stores:
                await store.alive()
            await asyncio.sleep(4)


def with_one_degraded(reported: dict[str, MapReport], place: int) -> dict[str, MapReport]:
    """Return the report with two lost paths of the map at `place`."""
    wwid = list(reported)[place]
    return {**reported, wwid: MapReport("degraded", 2, 4, reported[wwid].size, "fc")}
