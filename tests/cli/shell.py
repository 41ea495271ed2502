"""A shell on a node with a real etcd."""

from __future__ import annotations

import shutil

import pytest

from pathfleet.cli.etcd import cluster
from pathfleet.settings import load
from pathfleet.store import Store, open_store
from tests.cli.commands import Ran, run_beside
from tests.features.etcd_setup.nodes import Node

needs_etcd = pytest.mark.skipif(
    not (shutil.which("etcd") and shutil.which("openssl")), reason="needs etcd: apt install etcd-server openssl"
)


class Shell:
    """A root shell on one node."""

    def __init__(self, node: Node, patch: pytest.MonkeyPatch) -> None:
        self.node = node
        self.settings = node.directory / "pathfleet.toml"
        self.lines = f'# ours\nnode = "{node.name}"\nstate-directory = "{node.directory}"\n'
        self.settings.write_text(self.lines)
        self._patch = patch

    async def run(self, *arguments: str, stdin: bytes = b"") -> Ran:
        self._patch.setattr(cluster, "MACHINE", self.node.machine)
        return await run_beside("--config", str(self.settings), "cluster", *arguments, stdin=stdin)

    async def configure(self, **files: bytes) -> None:
        """Write files to the store that the node uses before it has a cluster."""
        async with self.store() as store:
            for name, content in files.items():
                await store.swap(name, content, None)

    def store(self) -> Store:
        return open_store(load(self.settings, {}).store_url, node=self.node.name)
