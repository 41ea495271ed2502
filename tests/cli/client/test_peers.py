"""A command that waits for a node."""

from __future__ import annotations

import asyncio
import socket
import sys

import pytest

from pathfleet.cli.client import peers
from pathfleet.core.storage.tasks import ReadSetup
from pathfleet.settings import Settings


@pytest.mark.parametrize(("is_terminal", "told"), [(True, "waiting for pve1 to respond\n"), (False, "")])
async def test_a_terminal_names_a_late_node_once(tmp_path, monkeypatch, capsys, is_terminal, told):
    monkeypatch.setattr(peers, "_LATE_SECONDS", 0)
    monkeypatch.setattr(sys.stderr, "isatty", lambda: is_terminal)
    nodes = peers.ClusterNodes(Settings(node="pve1", executor_socket=str(tmp_path / "s")))
    with socket.socket(socket.AF_UNIX) as silent:
        silent.bind(str(tmp_path / "s"))
        silent.listen()
        for _ in range(2):
            with pytest.raises(TimeoutError):
                await asyncio.wait_for(nodes.do("pve1", ReadSetup()), 0.1)
    assert capsys.readouterr().err == told
