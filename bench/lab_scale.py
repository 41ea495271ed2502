"""The lab with 64 hosts x 1,000 LUNs x 8 paths and their agents in one process, and a host with 5,000 maps."""

from __future__ import annotations

import asyncio
import signal
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

from bench import process
from bench.row import Row
from pathfleet.core.report import report
from pathfleet.errors import Torn
from pathfleet.store import open_store

_DEADLINE_SECONDS = 300
_REST_SECONDS = 20
_ONE_HOST = """
name = "one"
switches = [{ name = "switch-a", fabric = "a" }, { name = "switch-b", fabric = "b" }]
arrays = [{ name = "array1", ports = 2 }]
hosts = [{ name = "node1" }]
luns = [{ name = "lun", count = 5000, size = "100G" }]
"""


def rows() -> Iterator[Row]:
    """Measure both labs with the command `pathfleet demo`."""
    with tempfile.TemporaryDirectory() as directory:
        one = Path(directory) / "one.toml"
        one.write_text(_ONE_HOST)
        yield from _measured("64 hosts x 1,000 maps x 8", "large", Path(directory) / "large", 64)
        yield from _measured("1 host x 5,000 maps x 4", str(one), Path(directory) / "one", 1)


def _measured(what: str, topology: str, directory: Path, hosts: int) -> Iterator[Row]:
    command = [sys.executable, "-m", "pathfleet", "demo", "--topology", topology, "--directory", str(directory)]
    began = time.monotonic()
    with subprocess.Popen(command, stdout=subprocess.DEVNULL) as lab:
        try:
            _until(directory, hosts, "optimal")
            yield Row(f"{what}: start to all reported", time.monotonic() - began, unit="s")
            before = process.cpu_seconds(lab.pid)
            time.sleep(_REST_SECONDS)
            yield Row(
                f"{what}: CPU at rest",
                (process.cpu_seconds(lab.pid) - before) / _REST_SECONDS * 100,
                unit="% of a core",
            )
            yield Row(f"{what}: memory at rest", process.mib(lab.pid, "VmRSS") / 1024, unit="GiB", at_most=2)
            began = time.monotonic()
            _break(directory, "switch-a")
            _until(directory, hosts, "degraded")
            yield Row(f"{what}: a switch breaks, all maps degraded", time.monotonic() - began, unit="s")
            yield Row(f"{what}: memory at most", process.mib(lab.pid, "VmHWM") / 1024, unit="GiB", at_most=2)
        finally:
            lab.send_signal(signal.SIGTERM)


def _until(directory: Path, hosts: int, state: str) -> None:
    deadline, done = time.monotonic() + _DEADLINE_SECONDS, set[str]()
    database = directory / "store/cluster.db"
    while not database.exists() or len(done := asyncio.run(_reporting(database, state, done))) < hosts:
        if time.monotonic() > deadline:
            raise TimeoutError(f"the lab in {directory} did not reach the expected state within {_DEADLINE_SECONDS} s")
        time.sleep(0.5)


async def _reporting(database: Path, state: str, known: set[str]) -> set[str]:
    """Return the nodes that have reported all maps in this state. Reads little, to leave the cores to the lab."""
    found = {*known}
    async with open_store(f"sqlite://{database}") as store:
        for node in (await store.members()).nodes.keys() - known:
            with suppress(Torn):
                told = report.decode(await store.values(node))
                if not told or {each.state for each in told.maps.values()} != {state}:
                    break
                found.add(node)
    return found


def _break(directory: Path, component: str) -> None:
    command = [sys.executable, "-m", "pathfleet", "lab", "break", component, "--directory", str(directory)]
    subprocess.run(command, check=True, stdout=subprocess.DEVNULL, timeout=60)
