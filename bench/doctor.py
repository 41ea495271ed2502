"""The doctor of 64 nodes x 1,000 LUNs with a failed controller: the CPU time of all nodes together."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Iterator

import msgspec

from bench import cluster_values
from bench.row import Row
from bench.unit import compared
from pathfleet.cluster import doctor, live
from pathfleet.core import wire
from pathfleet.core.facts import MapFacts, NodeFacts
from pathfleet.core.report import node
from pathfleet.core.report.node import NodeInfo, Versions
from pathfleet.core.report.report import MapReport
from tests.fakes import Memory, MemoryStore

NODES = 64
LUNS = 1_000


def rows() -> Iterator[Row]:
    yield compared(f"the doctor of {NODES} nodes", lambda _: asyncio.run(_judged()), rounds=5, at_most=100)


async def _judged() -> float:
    memory, now = Memory(online_seconds=600), int(time.time())
    reported = {wwid: MapReport("degraded", 2, 4, 1 << 40, "fc") for wwid in cluster_values.maps(LUNS)}
    for number in range(NODES):
        async with MemoryStore(f"node{number:02}", memory) as store:
            await store.alive()
            for key, value in cluster_values.values(reported, now).items():
                await store.put(key, value)
            await store.put(node.KEY, wire.stamp(node.content(NodeInfo("running", now, Versions())), now))
    maps = tuple(MapFacts(wwid, wwid, None, 1 << 40, (), True, 2, 4) for wwid in reported)
    async with MemoryStore(None, memory) as store:
        seen = await live.look(store)  # an agent has these before a request

        async def ask(name: str) -> NodeFacts:
            facts = msgspec.json.encode(NodeFacts(name, now, "running", version="0.9.4", maps=maps))
            return msgspec.json.decode(facts, type=NodeFacts)

        began = time.process_time()
        found = await doctor.of_cluster(store, ask, time.time, seen)
        msgspec.json.encode(found)
        assert found.findings[0].code == "luns-degraded"
        return time.process_time() - began
