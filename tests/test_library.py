"""The examples of the Python API, and the bundle of a node, on a running demo."""

import asyncio
import doctest
import tempfile
import tomllib
from pathlib import Path

import pathfleet
from pathfleet.core.view.status import Status
from pathfleet.errors import PathfleetError
from pathfleet.lab.demo.demo import Demo
from pathfleet.lab.fabric import san_file
from tests.cli.api import AsyncClient
from tests.cli.commands import run_beside
from tests.features.audit.hosts import UP, cells, listing
from tests.patience import until

PAGE = Path(__file__).parents[1] / "docs/reference/python.md"


async def test_the_examples_run_and_a_bundle_has_what_the_agent_reads(tmp_path, monkeypatch):
    (tmp_path / "node1.txt").write_text(listing(UP, UP, UP, UP))
    (tmp_path / "node2.txt").write_text(listing(UP, UP))
    monkeypatch.chdir(tmp_path)
    with tempfile.TemporaryDirectory() as directory:
        async with Demo.prepared(san_file.find("demo"), Path(directory, "lab")).running(), asyncio.timeout(120):
            monkeypatch.setenv("PATHFLEET_CONFIG", settings := f"{directory}/lab/pve1.toml")
            # not `read_cluster`: without an agent it reads the store, which can be ahead of the agent's view
            agent = AsyncClient(Path(tomllib.loads(await asyncio.to_thread(Path(settings).read_text))["api-socket"]))
            live = await until(
                lambda: agent.get(("cluster", "multipath", "status"), Status),
                lambda status: [each.maps_known for each in status.nodes] == [True] * 4,
                ignoring=PathfleetError,
            )
            failed, tried = await asyncio.to_thread(doctest.testfile, str(PAGE), module_relative=False)
            assert (failed, tried > 0) == (0, True)
            assert (await run_beside("bundle", config=settings)).code == 0
    found = pathfleet.read_captures("pathfleet-bundle.gz", impact="fabric:A")
    assert cells(found) == {key: cell for key, cell in cells(live).items() if key[1] == "pve1"}
    assert ([each.command for each in found.not_examined], found.impact.answer) == (
        ["sudo journalctl -b", "sudo pathfleet bundle", "--compare OLD"],
        "without-spare",
    )
