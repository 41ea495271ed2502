"""CPU time and memory of `pathfleet agent` on an idle node, from /proc, with few and with many maps."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Iterator
from contextlib import ExitStack

from msgspec import Struct

from bench import node, process, san
from bench.node import Node
from bench.row import Row
from pathfleet.core.report import report
from pathfleet.store import open_store

_COUNTS = (12, 1_000)
_WARM_UP_SECONDS = 15  # past the first poll after the start
_SECONDS = 60  # six polls, and one update of unchanged values
_DEADLINE_SECONDS = 30


class _Cost(Struct, frozen=True):
    cpu_seconds: float
    rss_mib: float
    pss_mib: float


def rows() -> Iterator[Row]:
    with ExitStack() as stack:
        found = costs({stack.enter_context(node.prepared(san.make(count))): report.KEY for count in _COUNTS})
    for count, cost in zip(_COUNTS, found, strict=True):
        what = f"{count:,} maps{'' if node.sees_sysfs() else ' (without sysfs: not root)'}, {{}}".format
        yield Row(what("CPU"), cost.cpu_seconds * 100, unit="% of a core", at_most=0.5)
        yield Row(what("RSS"), cost.rss_mib, unit="MiB", at_most=60)
        yield Row(what("PSS"), cost.pss_mib, unit="MiB")


def costs(nodes: dict[Node, str]) -> list[_Cost]:
    """Run agents side by side, each from when it published its key. Return their memory, and CPU time per second."""
    with ExitStack() as stack:
        for one, key in nodes.items():
            stack.enter_context(one.running())
            asyncio.run(_published(one, key))
        time.sleep(_WARM_UP_SECONDS)
        began, before = time.monotonic(), [_cost(one.pid) for one in nodes]
        time.sleep(_SECONDS)
        seconds, after = time.monotonic() - began, [_cost(one.pid) for one in nodes]
    return [
        _Cost((new.cpu_seconds - old.cpu_seconds) / seconds, new.rss_mib, new.pss_mib)
        for old, new in zip(before, after, strict=True)
    ]


async def _published(one: Node, key: str) -> None:
    """Wait until the agent created its store and published."""
    async with asyncio.timeout(_DEADLINE_SECONDS):
        while not (one.directory / "cluster.db").exists():  # noqa: ASYNC110 - another process makes it
            await asyncio.sleep(0.1)
        async with open_store(one.store_url, node="onlooker") as store:
            while key not in await store.values(node.NAME):  # noqa: ASYNC110 - likewise
                await asyncio.sleep(0.1)


def _cost(pid: int) -> _Cost:
    return _Cost(process.cpu_seconds(pid), *(process.mib(pid, field, "smaps_rollup") for field in ("Rss", "Pss")))
