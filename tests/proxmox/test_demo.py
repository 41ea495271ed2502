"""The cluster that contributors look at shows each kind of node truthfully."""

from __future__ import annotations

import asyncio
from pathlib import Path

import pytest

from pathfleet.cluster.view import live
from pathfleet.core.matrix.matrix import Document, State
from pathfleet.core.storage.proxmox_tasks import Notify
from pathfleet.lab.fabric import san_file
from pathfleet.store.sqlite import engine as sqlite
from pathfleet.system.services.executor import Executor
from tests.patience import BUSY_SECONDS
from tests.proxmox import demo

pytestmark = pytest.mark.system


async def test_a_mixed_cluster_shows_no_false_state(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(demo, "DIRECTORY", tmp_path)
    monkeypatch.setattr(sqlite, "SQLiteStore", demo.Shared)
    cluster = demo.Cluster.prepared(san_file.find(str(Path(demo.__file__).with_suffix(".toml"))), tmp_path)
    cluster.cycle_seconds = 0.1

    def expected(document: Document) -> bool:
        return {node.node: (node.daemon, node.by_proxmox, node.maps_known) for node in document.nodes} == {
            "pve1": ("running", False, True),
            "pve2": ("running", False, True),
            "pve3": ("running", True, False),
            "pve4": ("running", False, True),
            "pve5": ("unknown", False, False),
        }

    async with cluster.running(), cluster.store_of("pve1") as store, asyncio.timeout(BUSY_SECONDS):
        async for _ in store.changes():
            document = (await live.look(store)).document()
            if expected(document):
                break
        reasons = (await live.look(store)).fabric.why_unknown(["pve3", "pve5"])
        assert reasons == ["pve5 does not report", "pve3 has no pathfleet agent; install it"]
        # an older Proxmox VE has notifications too
        notified = await Executor(tmp_path / "pve4.executor").do(Notify("test", "info", "Hello", ""))
    assert notified.targets == ("mail-to-root",)
    assert "Subject: Hello" in (tmp_path / "notifications").read_text()
    plugin = cluster.san.fabric.lun("plugin").wwid
    cells = next(lun.nodes for lun in document.luns if lun.wwid == plugin)
    assert {node: cell.state for node, cell in cells.items()} == dict.fromkeys(demo.INSTALLED, State.OPTIMAL)
