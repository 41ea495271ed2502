"""The memory that a cluster keeps after hours of outages, in simulated time."""

from __future__ import annotations

import gc
import logging
import tempfile
import tracemalloc
from collections.abc import Iterator
from pathlib import Path

from bench.row import Row
from pathfleet.lab.fabric import faults, san_file
from tests.store.etcd_peers import topology
from tests.truth import timelapse
from tests.truth.stepped import Stepped, stepped

_NODES, _LUNS = 3, 30
_FLAPS, _FLAP_SECONDS = 135, 40
_QUIET_MINUTES = 10
_MOST_MIB = 5


def rows() -> Iterator[Row]:
    logging.disable(logging.CRITICAL)
    with tempfile.TemporaryDirectory(prefix="pathfleet-bench-") as directory:
        during, after = timelapse.run(_growth(Path(directory)))
    yield Row("growth at the last flap", during, unit="MiB")
    yield Row(f"growth {_QUIET_MINUTES} minutes later", after, unit="MiB", at_most=_MOST_MIB)


async def _growth(directory: Path) -> tuple[float, float]:
    async with stepped(san_file.load(topology(_NODES, _LUNS)), directory) as cluster:
        await cluster.after(1, 60)
        await _flap(cluster)  # loads what the first failure needs
        tracemalloc.start()
        for _ in range(_FLAPS):
            await _flap(cluster)
        during = _traced_mib(cluster)
        await cluster.after(*[60] * _QUIET_MINUTES)
        return during, _traced_mib(cluster)


async def _flap(cluster: Stepped) -> None:
    """Break and repair a switch, while a client follows the events as an open web UI does."""
    journal = cluster.live.journal
    for change in (faults.inflict, faults.relieve):
        last = journal.latest
        change(cluster.san, "break", "switch-a")
        await cluster.after(_FLAP_SECONDS / 2, examines=False)
        if not [event.data for event in journal.since(last) or ()]:
            raise RuntimeError("the view did not show the change")


def _traced_mib(cluster: Stepped) -> float:
    """Return the size of the objects that pathfleet has made since the start of tracing, without those of the lab."""
    for agent in cluster.agents.values():
        agent._store.writes.clear()  # noqa: SLF001 - the store of the tests keeps a log of all values
    gc.collect()
    ours = [tracemalloc.Filter(inclusive=False, filename_pattern="*/pathfleet/lab/*")]
    return sum(trace.size for trace in tracemalloc.take_snapshot().filter_traces(ours).traces) / (1 << 20)
