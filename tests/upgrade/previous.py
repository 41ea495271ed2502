"""The previous release from the repository's history, as processes."""

from __future__ import annotations

import asyncio
import json
import os
import subprocess
import sys
import tempfile
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, asynccontextmanager
from pathlib import Path
from typing import Any

import pytest

from pathfleet.lab.host.node import Node
from pathfleet.lab.host.sysfs_tree import Tree
from tests.cli.commands import Ran, spawn
from tests.ports import free_ports
from tests.vm.image import lock

REPOSITORY = Path(__file__).parents[2]
CACHE = REPOSITORY / ".pytest_cache" / "released"
VERSION = "0.8"
#: Its last commit.
COMMIT = "5ad8a598"

#: `config apply --follow` without its check for root, because the lab's files belong to the tests' user.
_FOLLOW = """
import asyncio, sys
from pathlib import Path
from pathfleet.cli.config.apply import follower_of
from pathfleet.cli.services import logs
from pathfleet.settings import load
logs.to_stderr("info")
asyncio.run(follower_of(load(), Path(sys.argv[1])).run())
"""


def source() -> Path:
    """Return the directory of the release's package. All tests share it, so that Python compiles it once."""
    CACHE.mkdir(parents=True, exist_ok=True)
    shared = CACHE / COMMIT
    with lock(shared):
        if not shared.exists():
            with tempfile.TemporaryDirectory(dir=CACHE) as directory:
                unpack(Path(directory)).rename(shared)
    return shared


def unpack(directory: Path, commit: str = COMMIT) -> Path:
    """Return the directory of a new copy of the release's package below `directory`."""
    archive = subprocess.run(["git", "archive", commit, "src"], cwd=REPOSITORY, capture_output=True, check=False)
    if archive.returncode != 0:
        pytest.skip(f"the repository's history does not reach {commit}: `git fetch --unshallow`")
    subprocess.run(["tar", "-x", "--no-same-owner", "-C", directory], input=archive.stdout, check=True)
    return directory / "src"


class Member:
    """A node of the cluster with the agent and the configuration service of one release."""

    def __init__(self, node: Node, directory: Path, package: Path | None = None) -> None:
        """Prepare a node. `package`: the directory of the release, None for this one."""
        own = directory / node.name
        own.mkdir(exist_ok=True)
        address = f"127.0.0.1:{free_ports(1)[0]}"
        self.tree = Tree(node.kernel, own / "sys")
        self.tree.write()
        assert node.directory is not None
        self.name = node.name
        self._files = node.directory
        self._log = own / "log"
        self.environment = {
            "PATHFLEET_CONFIG": "",
            "PATHFLEET_NODE": node.name,
            "PATHFLEET_STORE": f"sqlite://{directory}/cluster.db",
            "PATHFLEET_STATE_DIRECTORY": str(own),
            "PATHFLEET_MULTIPATHD_SOCKET": node.multipathd_socket,
            "PATHFLEET_SYSFS": str(own / "sys"),
            "PATHFLEET_API_LISTEN": address,
            "PATHFLEET_API_ADDRESS": address,
            "PATHFLEET_API_SOCKET": f"{own}.api",
            "PATHFLEET_EXECUTOR_SOCKET": f"{own}.executor",
            "PYTHONPATH": str(package or REPOSITORY / "src"),
        }

    async def run(self, *arguments: str) -> Ran:
        """Run a command of this release on this node."""
        return await spawn(*arguments, stdin=b"", **self.environment)

    async def json(self, *arguments: str) -> Any:
        """Return the JSON output of a command."""
        ran = await self.run(*arguments, "-o", "json")
        assert ran.out, ran.err
        return json.loads(ran.out)

    @asynccontextmanager
    async def running(self, *launcher: str) -> AsyncIterator[list[int]]:
        """Run the agent and the configuration service, each after the words of a `launcher`. Give their IDs."""
        self._log.write_bytes(b"")
        pids = []
        async with AsyncExitStack() as stack:
            for arguments in (("-m", "pathfleet", "agent"), ("-c", _FOLLOW, str(self._files))):
                with self._log.open("ab") as log:
                    process = await asyncio.create_subprocess_exec(
                        *launcher,
                        sys.executable,
                        *arguments,
                        env={**os.environ, **self.environment},
                        stdout=log,
                        stderr=log,
                    )
                stack.push_async_callback(_ended, process)
                pids.append(process.pid)
            yield pids

    def log(self) -> str:
        """Return the logs of both processes."""
        return self._log.read_text()


async def _ended(process: asyncio.subprocess.Process) -> None:
    process.terminate()
    await process.wait()
