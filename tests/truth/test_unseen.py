"""A command that could not see something names it, and does not show it as healthy or absent."""

import asyncio
import json
from pathlib import Path

import pytest

from pathfleet.core.alerts import routes
from pathfleet.lab.fabric.faults import inflict, relieve
from pathfleet.settings import load
from pathfleet.store import open_store
from tests.cli.commands import run
from tests.truth.examined import LUNS, in_demo


async def swap(cluster, content, revision):
    async with open_store(load(cluster.demo.settings_file("pve1")).store_url, node="pve1") as store:
        return await store.swap(routes.FILE, content, revision)


async def healths(cluster, *words):
    found = json.loads((await cluster.command(*words, "-o", "json")).out)
    rows = found["answer"]["maps"] if words[0] == "node" else found["maps"]
    return [(row["alias"], row["health"], row["other-lun"]) for row in rows]


@pytest.mark.long
@in_demo(LUNS)
async def test_a_map_with_a_path_to_another_lun_is_not_optimal_in_any_list(cluster):
    await cluster.after()
    inflict(cluster.san, "reuse", "vm1")
    assert (await cluster.command("doctor", "--node")).code == 2
    await cluster.after(30)
    marked = [("db", "degraded", True), ("log", "optimal", False)]
    for words in (("maps",), ("node", "pve1"), ("node", "pve2")):
        assert await healths(cluster, *words) == marked
        assert "other-lun" in (await cluster.command(*words)).out
    assert "degraded" in (await cluster.command("storage", "content", "luns")).out
    inflict(cluster.san, "store", "store")
    await asyncio.sleep(45)
    assert await healths(cluster, "maps") == marked
    relieve(cluster.san, "store", "store")
    await cluster.after(45)
    one = await cluster.command("maps", "db")
    assert (one.code, one.err, "other-lun: a path leads to another LUN" in one.out) == (0, "", True)
    inflict(cluster.san, "agent", "pve1")
    await cluster.after()
    assert await healths(cluster, "node", "pve1") == marked
    load(cluster.demo.settings_file("pve1")).api_socket_file.touch()  # as a killed agent leaves it
    warning = (await cluster.command("maps")).err
    assert "stalls, I/O errors and paths to another LUN may not be shown: cannot reach the agent" in warning


@pytest.mark.long
@in_demo(LUNS)
async def test_lists_name_a_node_that_does_not_report(cluster):
    said = {
        ("node", "pve2", "--fabric"): "this is the last report of pve2, whose state is unknown now",
        ("fabric", "list"): "not all paths are known: pve2 does not report",
        ("impact",): "not all paths are known: pve2 does not report",
        ("history", "--since", "5s"): "recent changes may be missing for pve2",
        ("history", "--since", "5s", "--node", "pve2"): "recent changes may be missing for pve2",
        ("config", "lun", "list"): "not all maps of pve2 are known",
    }
    await cluster.after(90)
    for words in said:
        assert (await cluster.command(*words)).err == ""
    inflict(cluster.san, "agent", "pve2")
    await cluster.after(90)
    for words, text in said.items():
        found = await cluster.command(*words)
        assert (found.code, text in found.err) == (0, True), words
    assert (await cluster.command("history", "--node", "pve3")).err == ""
    assert "pve2: is not scanned" in (await cluster.command("storage", "rescan", "--dry-run")).out


@pytest.mark.long
@in_demo(LUNS)
async def test_luns_are_not_absent_while_multipathd_does_not_run(cluster):
    await cluster.after()
    inflict(cluster.san, "dead", "pve1")
    await cluster.after()
    assert "\nexpected on this node:\n" in (await cluster.command("node", "pve1")).out
    rows = (await cluster.command("node", "pve1", "--fabric")).out.splitlines()[1:5]
    assert [row.split()[-1] for row in rows] == ["?"] * 4


@pytest.mark.long
@in_demo(LUNS)
async def test_the_history_says_that_it_lacks_the_latest_changes(cluster):
    await cluster.after(90)
    inflict(cluster.san, "break", "switch-a")
    await cluster.after(4)
    early = await cluster.command("history", "--since", "30s")
    assert ("no incident was recorded" in early.out, "not in this list yet" in early.err) == (True, True)
    await cluster.after(90)
    late = await cluster.command("history", "--since", "2min")
    assert ("is down" in late.out, late.err) == (True, "")


@in_demo(LUNS)
async def test_the_history_lists_an_error_before_it_is_written(cluster):
    async def listed(*words):
        found = json.loads((await cluster.command("history", "--outages", "-o", "json", *words)).out)
        errors = [outage["id"] for outage in found["outages"] if outage["severity"] == "error"]
        return sorted(errors), bool(found["unseen"])

    await cluster.after(30)
    for port in ("pve2-hba0", "pve2-hba1"):
        inflict(cluster.san, "break", port)
    await cluster.after(8)
    errors, is_held = await listed()
    assert (bool(errors), is_held) == (True, True)
    assert "ongoing" in (await cluster.command("history")).out
    assert await listed("--node", "pve1") == await listed("--until", "15s") == ([], True)
    await cluster.after(30)
    assert (await listed())[0] == errors


@pytest.mark.long
@in_demo(LUNS)
async def test_unreadable_expected_paths_are_named_with_and_without_an_agent(cluster):
    await cluster.after()
    state = load(cluster.demo.settings_file("pve1")).state_directory
    Path(state, "baseline.json").write_text("")
    for _ in range(2):
        await cluster.after()
        for words in (("maps",), ("baseline", "show"), ("baseline", "accept")):
            assert "lost LUNs and paths may not be shown: cannot read" in (await cluster.command(*words)).err, words
        inflict(cluster.san, "agent", "pve1")


@pytest.mark.long
@in_demo(LUNS)
async def test_unknown_alert_routes_are_not_absent_and_old_ones_are_not_current(cluster):
    await cluster.after()
    revision = await swap(cluster, b"{", None)
    await cluster.after(10)
    for words in (("alerts", "list"), ("alerts", "test")):
        found = await cluster.command(*words)
        assert (found.code != 0, "there are no notification targets" in found.out + found.err) == (True, False)
        assert "cannot read the routes" in found.out + found.err
    await swap(cluster, None, revision)
    await cluster.after(10)
    assert (await cluster.command("alerts", "routes")).err == ""
    inflict(cluster.san, "store", "store")
    await asyncio.sleep(45)
    assert "the notification targets may be out of date" in (await cluster.command("alerts", "routes")).err


def test_a_store_without_nodes_is_not_a_sound_cluster(tmp_path):
    file = tmp_path / "pathfleet.toml"
    file.write_text(f'node = "a"\nstore = "sqlite://{tmp_path}/cluster.db"\nstate-directory = "{tmp_path}"\n')
    assert run("--config", str(file), "token", "add", "first", "--role", "auditor").code == 0
    doctor = run("--config", str(file), "doctor")
    assert (doctor.code, "all nodes: no node has reported yet" in doctor.out) == (3, True)
    scan = run("--config", str(file), "storage", "rescan")
    assert (scan.code, scan.out, "nothing was scanned" in scan.err) == (69, "", True)
