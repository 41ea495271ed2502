from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from pathfleet.store import Members
from pathfleet.store.sqlite.engine import SQLiteStore
from tests.cli.commands import Ran, run_beside


@pytest.fixture
def place(tmp_path: Path) -> dict[str, Any]:
    return {"node": "here", "state_directory": str(tmp_path)}


def store(place: dict[str, Any], node: str) -> SQLiteStore:
    return SQLiteStore(Path(place["state_directory"]) / "cluster.db", node=node)


async def wrote(place: dict[str, Any], *nodes: str) -> None:
    for node in nodes:
        async with store(place, node) as opened:
            await opened.put("multipath", b"x")


async def known(place: dict[str, Any]) -> Members:
    async with store(place, "here") as opened:
        return await opened.members()


async def forget(place: dict[str, Any], node: str) -> Ran:
    return await run_beside("store", "forget", node, "--yes", **place)


async def test_a_node_that_is_gone_is_removed(place: dict[str, Any]) -> None:
    await wrote(place, "here", "there", "gone")
    ran = await forget(place, "gone")
    assert (ran.code, ran.err) == (0, "")
    assert ran.out == "removed node gone; it returns if its agent starts again\n"
    assert set((await known(place)).nodes) == {"here", "there"}


async def test_a_running_node_is_not_removed(place: dict[str, Any]) -> None:
    async with store(place, "here") as agent:
        await agent.alive()
        ran = await forget(place, "here")
    assert (ran.code, ran.out) == (69, "")
    assert ran.err.startswith("pathfleet: node 'here' is online; ")
    assert "pathfleet-agent" in ran.err
    assert set((await known(place)).nodes) == {"here"}


async def test_this_node_can_be_removed_if_its_agent_is_stopped(place: dict[str, Any]) -> None:
    await wrote(place, "here", "there")
    assert (await forget(place, "here")).code == 0
    assert set((await known(place)).nodes) == {"there"}


async def test_an_unknown_node_is_no_change(place: dict[str, Any]) -> None:
    await wrote(place, "here")
    ran = await forget(place, "her\x1b[2Je")
    assert (ran.code, ran.out) == (0, "")
    assert "\x1b" not in ran.err
    assert "no change: no node" in ran.err


@pytest.mark.parametrize(
    "command", [("store", "check"), ("store", "check", "--write"), ("token", "list"), ("doctor", "mutes")]
)
async def test_reading_does_not_create_a_store(place: dict[str, Any], command: tuple[str, ...]) -> None:
    ran = await run_beside(*command, **place)
    assert ran.code == 69
    assert "no such file" in ran.out + ran.err
    assert list(Path(place["state_directory"]).glob("*.db*")) == []


async def test_a_check_writes_only_with_its_option(place: dict[str, Any]) -> None:
    await wrote(place, "here")
    assert "wrote" not in (await run_beside("store", "check", **place)).out
    ran = await run_beside("store", "check", "--write", **place)
    assert (ran.code, "wrote, changed, read and removed a file" in ran.out) == (0, True)


async def test_a_dry_run_keeps_the_node_and_a_removal_is_recorded(place):
    await wrote(place, "here", "gone")
    assert "remove node gone" in (await run_beside("store", "forget", "GONE", "--dry-run", **place)).out
    assert (await run_beside("store", "forget", "gone", **place)).code == 69
    assert [(await forget(place, "gone")).code for _ in range(2)] == [0, 0]
    assert (await run_beside("config", "history", "-o", "json", **place)).out.count(
        '"comment": "removed node gone'
    ) == 1
