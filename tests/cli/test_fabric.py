"""`pathfleet fabric`, on a store that has the values of a SAN."""

import json

import pytest

from tests.cli.test_causes import SWITCH, Cluster


async def test_a_letter_is_used_by_all_commands(tmp_path):
    cluster = Cluster(tmp_path)
    await cluster.has(SWITCH)
    assert (await cluster.ask("fabric", "letter", "a", "b")).code == 0
    assert "Switch 1 of fabric B is down" in (await cluster.ask("causes")).out
    first, second = json.loads((await cluster.ask("fabric", "list", "-o", "json")).out)["fabrics"]
    assert (first["id"], first["state"], second["state"]) == ("fabric:A", "up", "down")
    assert f"Fabric A is {first['known-as'][0]}" in (await cluster.ask("impact", "switch:A/2")).out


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
