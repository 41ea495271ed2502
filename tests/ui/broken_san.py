"""The web UI of a SAN with faults."""

from __future__ import annotations

import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager

from playwright.async_api import Locator, Page

from pathfleet.lab.fabric import san_file
from tests.api.site import Site, site
from tests.core.fabric.san import Fault, San
from tests.fakes import Memory, MemoryStore, add_route
from tests.patience import until

#: More nodes and LUNs than have a place of their own.
LARGE = """
name = "large"
switches = [{ name = "switch-a", fabric = "a" }, { name = "switch-b", fabric = "b" }]
arrays = [{ name = "array" }]
hosts = [{ name = "node", count = 12 }]
luns = [{ name = "lun", count = 60, size = "1G" }]
"""


@asynccontextmanager
async def broken(text: str, *faults: Fault) -> AsyncIterator[Site]:
    """Serve the API of a cluster whose SAN has these faults, once it has found their causes."""
    topology, memory = san_file.load(text), Memory(online_seconds=600)
    san = San(topology, faults)
    for host in topology.hosts:
        async with MemoryStore(host.name, memory) as store:
            await store.alive()
            for key, value in san.values(host.name, int(time.time())).items():
                await store.put(key, value)
    async with MemoryStore(topology.hosts[0].name, memory) as store:
        await add_route(store)
    async with site(name=topology.hosts[0].name, memory=memory) as here:
        await until(lambda: len(here.live.fabric.causes(time.time()).causes) == len(faults))
        yield here


def causes(page: Page) -> Locator:
    """Return the problems above the matrix."""
    return page.get_by_role("region", name="Problems")
