"""An alias for a map that has another name: listed, asked for, and given only where that was confirmed."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from pathfleet.executor.config.follow import Follower
from pathfleet.lab.storage.executor import counter
from pathfleet.store.sqlite.engine import SQLiteStore
from tests.cli.commands import Ran, run
from tests.executor.apply_bench import FRAGILE, Host, lab, wwid


class Node:
    """A node with its executor, and what an operator runs on it."""

    def __init__(self, host: Host, directory: Path) -> None:
        self.host = host
        self.lun = wwid(host, "vm1")
        self.socket = directory / "executor"
        self._directory = directory
        self._variables = {
            "node": "pve1",
            "store": f"sqlite://{directory}/cluster.db",
            "state_directory": str(host.state),
            "executor_socket": str(self.socket),
            "multipathd_socket": host.node.multipathd_socket,
        }

    async def config(self, *arguments: str, stdin: str = "") -> Ran:
        return await asyncio.to_thread(run, "config", *arguments, stdin=stdin.encode(), **self._variables)

    def store(self) -> SQLiteStore:
        return SQLiteStore(self._directory / "cluster.db", node="pve1")

    async def applies(self) -> set[str]:
        """Apply what is wanted; return the names of the maps then."""
        assert (await Follower(self.store(), self.host.applier).once()).error is None
        return await self.host.names()


@pytest.fixture
async def node(tmp_path: Path) -> AsyncIterator[Node]:
    text = FRAGILE.replace("no_path_retry = 6", 'user_friendly_names = "yes"')
    async with lab(tmp_path, text) as (host, _):
        found = Node(host, tmp_path)
        async with found.store() as store:
            await store.alive()
        async with counter(host.node, host.state, tmp_path / "sys").open(found.socket):
            yield found


@pytest.fixture
def terminal(monkeypatch):
    monkeypatch.setattr("click.testing._NamedTextIOWrapper.isatty", lambda _: True, raising=False)
    monkeypatch.setattr("pathfleet.cli.config.rollout.WAIT_SECONDS", 0)


@pytest.mark.usefixtures("terminal")
async def test_a_map_is_renamed_after_a_yes(node: Node) -> None:
    assert (await node.config("lun", "add", node.lun, "--force", "--yes")).code == 0
    for answer in ("", "n\n"):
        refused = await node.config("alias", node.lun, "db", stdin=answer)
        assert refused.code == 69
        assert "Write this and rename the maps?" in refused.err
        assert "pve1: map mpatha gets the name db" in refused.err
        assert await node.applies() == {"mpatha", "mpathb", "mpathc"}
    assert (await node.config("alias", node.lun, "db", stdin="y\n")).code == 0
    assert await node.applies() == {"db", "mpathb", "mpathc"}


async def test_a_script_confirms_with_an_option(node: Node) -> None:
    arguments = ("lun", "add", node.lun, "--force", "--alias", "db", "-o", "json")
    assert (await node.config(*arguments)).code == 69
    assert (await node.config(*arguments, "--yes")).code == 0
    assert await node.applies() == {"db", "mpathb", "mpathc"}


async def test_a_change_tells_what_it_does_to_names_and_to_io_without_a_path(node: Node) -> None:
    shown = (await node.config("set", "no-path-retry=queue", "--dry-run")).out
    assert "pve1: maps keep their names: mpatha, mpathb, mpathc" in shown
    assert (
        "pve1: no_path_retry queue instead of unset for all maps: while no path works, I/O is queued indefinitely"
        in shown
    )


async def test_a_node_that_cannot_be_asked_is_named(node: Node) -> None:
    node.socket.unlink()
    said = await node.config("set", "no-path-retry=queue", "--dry-run")
    assert "warning: the effects on pve1 are unknown: no executor responds" in said.err


@pytest.mark.usefixtures("terminal")
@pytest.mark.parametrize(("renames", "name"), [("n", "mpatha"), ("y", "san1")])
async def test_importing_the_names_of_another_machine_renames_maps_only_after_a_separate_yes(
    node: Node, tmp_path: Path, renames: str, name: str
) -> None:
    theirs = tmp_path / "theirs"
    theirs.mkdir()
    text = f"multipaths {{\n\tmultipath {{\n\t\twwid {node.lun}\n\t\talias san1\n\t}}\n}}\n"
    (theirs / "multipath.conf").write_text(text)
    ran = await node.config("import", "--node-files", str(theirs), stdin=f"{renames}\ny\n")
    assert ran.code == 0, ran.err
    assert await node.applies() == {name, "mpathb", "mpathc"}
