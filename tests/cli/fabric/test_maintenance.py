"""`pathfleet maintenance`: exit codes and output for scripts."""

import asyncio
import json

import pytest

from pathfleet.store.sqlite.engine import SQLiteStore
from tests.cli.published import OTHER_PORT, SWITCH, Cluster

WORK = ("--for", "2h", "--reason", "firmware", "--yes")


@pytest.fixture
async def cluster(tmp_path):
    found = Cluster(tmp_path)
    await found.has()
    return found


async def test_an_unsafe_start_needs_force(cluster):
    assert (await cluster.ask("maintenance", "start", "fabric:B", *WORK, "--dry-run")).code == 0
    assert (await cluster.ask("maintenance", "start", "fabric:A", *WORK)).code == 0
    refused = await cluster.ask("maintenance", "start", "fabric:B", *WORK)
    assert (refused.code, "in maintenance: fabric A, window 1: firmware (by " in refused.out) == (2, True)
    forced = json.loads((await cluster.ask("maintenance", "start", "fabric:B", *WORK, "--force", "-o", "json")).out)
    assert (forced["impact"]["answer"], forced["window"]["forced"]) == ("no", True)
    assert "several are open" in (await cluster.ask("maintenance", "end")).err


@pytest.mark.parametrize(
    ("resources", "status", "steps"),
    [
        (b"vm: 100\n\tstate started\n", b'{"node_request":{"pve1":{"maintenance":1},"pve3":{}}}', ["enable"]),
        (b"ct: 101\n", b'{"node_request":{"pve3":{"maintenance":1}}}', ["disable"]),
        (b"vm: 100\n", b"{", ["enable", "disable"]),
        (b"# vm: 100\n", b"{}", []),
    ],
)
async def test_the_window_of_a_node_names_the_steps_for_ha(
    cluster, tmp_path, monkeypatch, *, resources, status, steps
):
    monkeypatch.setattr(SQLiteStore, "is_proxmox", True)
    async with SQLiteStore(tmp_path / "cluster.db", node="pve1") as store:
        await store.swap("ha/resources.cfg", resources, None)
        await store.swap("ha/manager_status", status, None)
    assert "ha-manager" not in (await cluster.ask("maintenance", "start", "fabric:A", *WORK, "--dry-run")).err
    started = await cluster.ask("maintenance", "start", "pve3", *WORK, "--force")  # it reports no users
    early = await cluster.ask("maintenance", "end", "--timeout", "0")
    waited = await cluster.ask("maintenance", "wait", "--steady", "0")
    ended = await cluster.ask("maintenance", "end", "--no-outage", "--steady", "0")
    assert [each.code for each in (started, early, waited, ended)] == [0, 2, 0, 0]
    assert "ha-manager" not in early.out + waited.out
    said = {"enable": started.err, "disable": ended.out}
    assert [verb for verb in said if f"`ha-manager crm-command node-maintenance {verb} pve3`" in said[verb]] == steps


async def test_the_reason_of_a_window_is_only_in_notes(cluster):
    await cluster.ask("maintenance", "start", "fabric:A", "--for", "1h", "--reason", "First run `reboot`", "--yes")
    await cluster.has(SWITCH)
    status = json.loads((await cluster.ask("status", "-o", "json")).out)
    entries = (*status["problems"], *status["causes"], *status["harm"])
    assert {key for each in entries for key, value in each.items() if "reboot" in str(value)} == {"note"}
    page = (await cluster.ask("status", "--details")).out
    assert page.count("note     First run `reboot` (by ") == 2
    assert "info     planned: 4 nodes run on half their paths" in page


async def test_after_a_forced_end_the_loss_is_a_warning(cluster):
    await cluster.ask("maintenance", "start", "fabric:A", *WORK)
    await cluster.has(SWITCH)
    waited = await cluster.ask("maintenance", "wait", "--timeout", "0")
    assert (waited.code, waited.out.count("lacks the path")) == (2, 8)
    await cluster.ask("maintenance", "extend", "--for", "1d")
    (window,) = json.loads((await cluster.ask("maintenance", "list", "-o", "json")).out)
    assert window["until"] - window["start"] >= 86400
    assert (await cluster.ask("maintenance", "end", "1", "--force")).code == 0
    assert (await cluster.ask("causes")).out.startswith("warning  1 problem\n  y5c  Switch 1")
    assert (await cluster.ask("maintenance", "wait", "1")).code == 2


async def test_the_end_of_a_window_without_an_outage_says_so(cluster):
    assert "\ncovers " in (await cluster.ask("maintenance", "start", "fabric:A", *WORK)).out
    early = await cluster.ask("maintenance", "end", "--timeout", "0")
    assert (early.code, "fabric A has not been down yet" in early.out) == (2, True)
    assert (await cluster.ask("maintenance", "end", "--yes", "--timeout", "0")).code == 2
    ended = await cluster.ask("maintenance", "end", "--no-outage")
    assert (ended.code, ended.err) == (0, "")
    assert ended.out == "window 1 for fabric A has ended: all paths work, but fabric A was never seen down\n"
    assert (await cluster.ask("maintenance", "end", "1")).code == 2


async def test_impact_waits_for_the_repair(cluster, monkeypatch):
    await cluster.has(SWITCH)
    monkeypatch.setattr("time.sleep", lambda _: asyncio.run(cluster.has()))
    ran = await cluster.ask("impact", "fabric:B", "--wait")
    assert (ran.code, ran.err) == (1, "waiting: LUNs would lose their last path\n")


@pytest.mark.parametrize("wrong", [("--for", "2"), ("--for", "8d"), ("--for", "0h"), ("--reason", " ")])
async def test_wrong_input_starts_nothing(cluster, wrong):
    assert (await cluster.ask("maintenance", "start", "fabric:A", *WORK, *wrong)).code == 64
    assert (await cluster.ask("maintenance", "list")).out == "no maintenance window is open\n"


async def test_the_list_warns_of_a_window_that_has_become_unsafe(cluster):
    await cluster.ask("maintenance", "start", "fabric:A", *WORK)
    assert (await cluster.ask("maintenance", "list")).err == ""
    await cluster.has(OTHER_PORT)
    ran = await cluster.ask("maintenance", "list")
    assert (ran.code, "fabric A safe now? No. pve1 would lose" in ran.err) == (0, True)


@pytest.mark.parametrize("command", ["status", "impact pve1", "maintenance list"])
async def test_without_the_store_the_admin_learns_what_still_works(tmp_path, command):
    ran = await Cluster(tmp_path).ask(*command.split())
    assert (ran.code, ran.err.count("does not depend on the cluster store"), "`pathfleet maps`" in ran.err) == (
        69,
        1,
        True,
    )
