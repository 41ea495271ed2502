"""A store with the reports of the demo's SAN, for commands that need no agent."""

from __future__ import annotations

import time
from pathlib import Path

from pathfleet.store.sqlite.engine import SQLiteStore
from tests.cli.commands import Ran, run_beside
from tests.core.fabric.san import Fault, San, topology

SWITCH, OTHER_PORT = Fault("break", "switch-a"), Fault("break", "pve1-hba1")


class Cluster:
    """A store in a directory, with what the hosts of the demo's SAN publish."""

    def __init__(self, directory: Path) -> None:
        self._directory = directory

    async def has(self, *faults: Fault) -> None:
        san = San(topology("demo"), faults)
        for host in san.fabric.nexuses:
            async with SQLiteStore(self._directory / "cluster.db", node=host) as store:
                await store.alive()
                for key, value in san.values(host, int(time.time())).items():
                    await store.put(key, value)

    async def is_empty(self) -> None:
        async with SQLiteStore(self._directory / "cluster.db", node="pve1") as store:
            await store.swap("multipath.cfg", b"", None)

    async def ask(self, *arguments: str) -> Ran:
        directory = str(self._directory)
        return await run_beside(*arguments, state_directory=directory, api_socket=f"{directory}/none")
