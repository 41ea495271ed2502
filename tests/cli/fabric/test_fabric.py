"""`pathfleet fabric`, on a store that has the values of a SAN."""

import json
import re

import pytest

from pathfleet.core.report.notes import port_name
from tests.cli.published import OTHER_PORT, SWITCH, Cluster
from tests.core.fabric.san import Fault


async def test_a_letter_is_used_by_all_commands(tmp_path):
    cluster = Cluster(tmp_path)
    await cluster.has(SWITCH)
    assert (await cluster.ask("fabric", "letter", "a", "b")).code == 0
    assert "Switch 1 of fabric B is down" in (await cluster.ask("causes")).out
    first, second = json.loads((await cluster.ask("fabric", "list", "-o", "json")).out)["fabrics"]
    assert (first["id"], first["state"], second["state"]) == ("fabric:A", "up", "down")
    assert f"Fabric A is {port_name(first['known-as'][0])}" in (await cluster.ask("impact", "switch:A/2")).out


@pytest.mark.parametrize(
    ("arguments", "code", "text"),
    [
        (("letter", "A", "A/1"), 64, "letters from A to Z"),
        (("join", "pve1", "pve2"), 64, "node:pve1 is no array"),
        (("replaced", "swich:A/1"), 69, "did you mean switch:A/1?"),
    ],
)
async def test_wrong_input_is_refused(tmp_path, arguments, code, text):
    cluster = Cluster(tmp_path)
    await cluster.has()
    ran = await cluster.ask("fabric", *arguments)
    assert (ran.code, text in ran.err) == (code, True)


async def test_a_name_appears_in_texts_works_as_an_id_and_follows_its_fabric(tmp_path):
    cluster = Cluster(tmp_path)
    await cluster.has(SWITCH)
    await cluster.ask("name", "set", "switch:A/1", " Su\u0308d  {1} ")
    await cluster.ask("name", "set", "fabric:A", "red")
    await cluster.ask("fabric", "letter", "red", "B")
    assert "Switch Süd {1} of fabric red is down" in (await cluster.ask("causes")).out
    assert json.loads((await cluster.ask("impact", "SÜD {1}", "-o", "json")).out)["components"] == ["switch:B/1"]
    for taken in ("RED", "pve1", "cluster", "switch:A/7", "12", "", "a\x1b[2J", "x" * 65):
        assert (await cluster.ask("name", "set", "switch:A/2", taken)).code == 64, taken
    await cluster.ask("name", "remove", "red")
    assert json.loads((await cluster.ask("name", "list", "-o", "json")).out) == {"switch:B/1": "Süd {1}"}


async def test_joined_controllers_are_taken_out_together(tmp_path):
    cluster = Cluster(tmp_path)
    await cluster.has()
    first, second = (each["id"] for each in json.loads((await cluster.ask("impact", "-o", "json")).out)["controllers"])
    await cluster.ask("fabric", "join", first, second)
    assert (await cluster.ask("impact", second)).code == 2
    await cluster.ask("fabric", "split", first)
    assert (await cluster.ask("impact", second, "--partner-online")).code == 1


@pytest.mark.parametrize(
    ("faults", "expected"),
    [
        ([OTHER_PORT], {"switch": {"up"}, "array-port": {"up"}, "array": {"up"}, "host-port": {"up", "down"}}),
        (
            [SWITCH, OTHER_PORT],
            {
                "node": {"online, no path", "partly down"},
                "switch": {"down", "up"},
                "array-port": {"no connection", "up"},
            },
        ),
        (
            [Fault("break", "array1-ct0"), OTHER_PORT],
            {"array": {"partly down"}, "controller": {"down", "up"}, "fabric": {"up"}},
        ),
    ],
)
async def test_on_a_terminal_a_fault_degrades_only_its_own_hardware(tmp_path, monkeypatch, faults, expected):
    cluster = Cluster(tmp_path)
    await cluster.has(*faults)
    monkeypatch.setattr("pathfleet.cli.terminal.render.terminal_width", lambda **_: 400)
    assert re.search(r"fabric:B +up", (await cluster.ask("fabric", "list")).out)
    table = (await cluster.ask("impact")).out
    starts = {kind: f"{kind}:" for kind in expected} | {
        "host-port": r"pve\d host",
        "array-port": r"(?=.*  target port of )",
    }
    assert {kind: set(re.findall(rf"(?m)^{starts[kind]}\S+ +(.+?)  ", table)) for kind in expected} == expected
