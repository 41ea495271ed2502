"""`pathfleet causes` and `pathfleet impact`, on a store that has the values of a SAN with faults."""

from __future__ import annotations

import json
import re
from pathlib import Path

import msgspec
import pytest

from pathfleet.core.matrix.causes import CausesDocument
from tests.cli.api import answering
from tests.cli.published import OTHER_PORT, SWITCH, Cluster
from tests.core.fabric.san import Fault


@pytest.fixture
def cluster(tmp_path: Path) -> Cluster:
    return Cluster(tmp_path)


@pytest.mark.parametrize(
    ("faults", "code", "first"),
    [
        ([], 0, "nothing is broken"),
        ([SWITCH], 1, "warning  1 problem"),
        ([SWITCH, OTHER_PORT], 2, "error    2 problems"),
    ],
)
async def test_causes_exit_by_their_worst_effect(cluster: Cluster, faults: list[Fault], code: int, first: str) -> None:
    await cluster.has(*faults)
    ran = await cluster.ask("causes")
    assert (ran.code, ran.out.splitlines()[0]) == (code, first)
    assert ("  y5c  Switch 1 of fabric A is down\n" in ran.out) == bool(faults)


@pytest.mark.parametrize("command", [("status",), ("node", "pve2")])
async def test_only_an_agent_knows_whether_a_cause_can_still_change(
    cluster: Cluster, tmp_path: Path, command: tuple[str, ...]
) -> None:
    async def shown() -> list[tuple[str, int | None, bool]]:
        found = json.loads((await cluster.ask(*command, "-o", "json")).out)["causes"]
        return [(cause["id"], cause["since"], cause["settled"]) for cause in found]

    await cluster.has(SWITCH)
    assert await shown() == [("switch:A/1", None, False)]
    followed = json.loads((await cluster.ask("status", "-o", "json")).out)
    followed["causes"][0] |= {"since": 5, "settled": True}
    async with answering(tmp_path / "none", msgspec.json.encode({"data": followed})):
        assert await shown() == [("switch:A/1", 5, True)]


async def test_an_agent_that_has_not_noticed_a_lost_store_does_not_make_the_san_healthy(
    cluster: Cluster, tmp_path: Path
) -> None:
    async with answering(tmp_path / "none", msgspec.json.encode({"data": CausesDocument(())})):
        ran = await cluster.ask("causes")
        assert (ran.code, ran.out) == (69, "")
        await cluster.has()
        assert (await cluster.ask("causes")).code == 0


@pytest.mark.parametrize("command", ["causes", "impact"])
async def test_an_empty_store_is_an_error_and_not_a_healthy_san(cluster: Cluster, command: str) -> None:
    await cluster.is_empty()
    ran = await cluster.ask(command)
    assert (ran.code, ran.out) == (69, "")
    assert "no node has reported yet" in ran.err


async def test_impact_names_what_loses_its_last_path_and_what_to_repair_first(cluster: Cluster) -> None:
    await cluster.has(SWITCH)
    ran = await cluster.ask("impact", "fabric:B")
    assert ran.code == 2
    assert ran.out.startswith("no: ")
    assert "repair first: switch:A/1" in ran.out
    found = json.loads((await cluster.ask("impact", "fabric:B", "-o", "json")).out)
    assert (found["answer"], found["repair-first"]) == ("no", ["switch:A/1"])


async def test_without_a_component_impact_lists_all(cluster: Cluster, monkeypatch) -> None:
    await cluster.has()
    assert ["switch", "switch:B/2"] in [line.split() for line in (await cluster.ask("impact")).out.splitlines()]
    monkeypatch.setattr("pathfleet.cli.terminal.render.terminal_width", lambda **_: 120)
    ran = await cluster.ask("impact")
    assert ran.code == 0
    assert ["switch:B/2", "up", "B", "ports:"] in [line.split()[:4] for line in ran.out.splitlines()]
    completed = await cluster.ask("impact", "switch:B/2")
    assert completed.code == 1


@pytest.mark.parametrize(("word", "code"), [("", 69), ("--wait", 64), ("--partner-online", 64)])
async def test_an_empty_variable_permits_no_work(cluster: Cluster, word: str, code: int) -> None:
    await cluster.has()
    ran = await cluster.ask("impact", word)
    assert (ran.code, ran.out) == (code, "")


async def test_a_part_that_there_is_not_is_an_error(cluster: Cluster) -> None:
    await cluster.has()
    ran = await cluster.ask("impact", "switch:Z/9")
    assert (ran.code, ran.out) == (69, "")
    assert "`pathfleet impact` lists all components" in ran.err


async def test_a_node_shows_its_connections_and_where_they_are_read_from(cluster: Cluster) -> None:
    await cluster.has(SWITCH)
    ran = await cluster.ask("node", "pve1", "--fabric")
    sessions = [line.split()[-2:] for line in ran.out.splitlines() if re.match("host[0-9]|[0-9a-f]{2}:", line)]
    assert sorted(sessions) == [["down", "0/12"], ["down", "0/12"], ["up", "12/12"], ["up", "12/12"]]
    assert "/sys/class/fc_host/" in ran.out
    found = json.loads((await cluster.ask("node", "pve1", "--fabric", "-o", "json")).out)
    assert len(found["nexuses"]) == 4
    assert (await cluster.ask("node", "pve9", "--fabric")).code == 69
