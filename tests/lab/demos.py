"""A demo that runs in real time."""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from pathlib import Path

from pathfleet.core.report import nvme, report
from pathfleet.errors import StoreError
from pathfleet.lab.demo.demo import Demo
from pathfleet.lab.fabric import san_file
from pathfleet.store.sqlite.engine import SQLiteStore
from tests.lab.bench import SMALL
from tests.patience import until

ALIASED = SMALL.replace("count = 3", 'count = 3, aliases = ["data"]')


@asynccontextmanager
async def running(directory: Path, text: str = ALIASED, *, speed: float = 1) -> AsyncIterator[Demo]:
    """Run a demo, and wait until all hosts report healthy maps."""
    demo = Demo.prepared(san_file.load(text), directory)
    demo.san.clock.speed = speed
    async with demo.running():
        await until_all(demo, directory, "optimal")
        yield demo


def store_of(directory: Path, *, online_seconds: float = 15) -> SQLiteStore:
    return SQLiteStore(directory / "store/cluster.db", online_seconds=online_seconds)


async def until_all(demo: Demo, directory: Path, state: str) -> None:
    """Wait until all hosts report all their maps in this state."""

    async def reported() -> bool:
        return await states(directory) == {host: {state} for host in demo.san.nodes}

    await until(reported)


async def states(directory: Path) -> dict[str, set[str]]:
    """Return the states of maps by host; empty without a store."""
    try:
        async with store_of(directory) as store:
            values = await store.all_values()
    except StoreError:
        return {}
    reports = {host: report.decode(of_host) or report.decode(of_host, nvme.KEY) for host, of_host in values.items()}
    return {host: {map_.state for map_ in each.maps.values()} for host, each in reports.items() if each}


def furnished(directory: Path) -> Demo:
    """Return the lab of a plain `pathfleet demo`, with its names and its past."""
    demo = Demo.prepared(san_file.find("demo"), directory)
    demo.furnish()
    return demo
