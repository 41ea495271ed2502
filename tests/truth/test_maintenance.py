"""Maintenance windows in the lab, with real agents."""

import asyncio
import functools
import re
import shlex
import tempfile
import time
from pathlib import Path

import pytest
from msgspec.structs import force_setattr, replace

from pathfleet.cluster.alerts.conditions import Conditions
from pathfleet.cluster.fabric import maintenance, notes
from pathfleet.cluster.view import live
from pathfleet.core.doctor import diagnosis as problems
from pathfleet.core.fabric import windows
from pathfleet.core.fabric.answers import edits
from pathfleet.core.report import fabric as report
from pathfleet.core.report import node, users
from pathfleet.core.wire import wire
from pathfleet.errors import Busy, Malformed
from pathfleet.lab.demo.demo import Demo
from pathfleet.lab.fabric import identity
from pathfleet.lab.fabric.faults import inflict, relieve
from pathfleet.store import open_store
from tests.cli.commands import run
from tests.cluster.windows import start_window
from tests.fakes import MemoryStore
from tests.truth import timelapse
from tests.truth.shell import Shell
from tests.truth.site import FC, ISCSI, NVME, PAGE, in_lab, topology


@in_lab((FC,), (ISCSI,), (NVME,))
async def test_planned_losses_are_no_alert_between_two_writes_of_a_node(site):
    put = MemoryStore.put

    async def put_and_look(store, key, value):
        await put(store, key, value)
        await site.live.read()
        site.alerts |= {(condition.id, key) for condition in Conditions(site.live).current()}

    await site.start("fabric:A")
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(MemoryStore, "put", put_and_look)
        inflict(site.cluster.san, "break", "switch-a")
        await site.passes(10, 10, 10)
        assert site.live.fabric.planned.windows[0].paths_back == 0
        await site.repairs("switch-a", 10, 10, 10)
    assert (site.alerts, site.live.fabric.planned.windows[0].missing) == (set(), ())


@in_lab((FC,), (ISCSI,), (NVME,))
async def test_planned_losses_neither_alert_nor_count_as_flaps(site):
    await site.start("fabric:A")
    for seconds in (1, 1, 700):
        await site.breaks("switch-a")
        await site.passes(seconds)
        assert [(each.severity, each.maintenance) for each in site.live.document().causes] == [("info", 1)]
        assert site.live.fabric.impact(["fabric:B"]).reason.endswith("are in maintenance")
        await site.repairs("switch-a")
    assert site.alerts == set()
    await site.end(force=True)
    assert [each for each in site.live.document().causes if each.state == "unsteady"] == []


@in_lab()
async def test_the_last_report_of_a_stopped_agent_clears_no_fabric(site):
    site.cluster.san.nodes["pve2"].agent_runs = False
    async with MemoryStore("pve2", site.store.memory) as store:
        info = replace(node.decode((await store.values("pve2"))[node.KEY]), stopped=True)
        await store.put(node.KEY, wire.stamp(node.content(info), int(time.time())))
        for _ in range(4):
            await store.alive()  # on Proxmox VE, a node stays online without its agent
            await site.passes(5)
    assert site.live.columns["pve2"].doubt == "the agent of the node was stopped"
    started = await site.start("fabric:B")
    assert (started.opened, started.checked.impact.answer) == (None, "cannot-tell")


@in_lab()
async def test_two_admins_cannot_take_both_fabrics_at_the_same_moment(site):
    await notes.change(site.store, site.live.fabric)
    swap, both = site.store.swap, asyncio.Barrier(2)

    async def together(*arguments):
        await both.wait()
        return await swap(*arguments)

    site.store.swap = together
    starts = (start_window(site.store, live.Live(site.store), f"fabric:{each}") for each in "AB")
    (refused,) = [each for each in await asyncio.gather(*starts) if each.opened is None]
    assert (
        refused.checked.impact.reason == "LUNs would lose their last path, because other components are in maintenance"
    )


@in_lab((FC,), (ISCSI, 'network = "bond"'), (ISCSI, 'network = "vlan"'), (NVME,))
async def test_a_part_is_safe_beside_a_window_only_if_both_are_safe_together(site):
    await site.breaks("array1-ct0-p0")
    san, now = site.live.fabric, int(time.time())
    parts = [name for kind, name, *_ in san.listing() if kind != "node" and "pve3" not in name]
    for first in (each for each in parts if san.impact([each]).is_safe):
        during = san.under((san.completed(windows.Window(1, (first,), "", now, now + 60, "work")),), now)
        for second in parts:
            assert during.impact([second]).is_safe == san.impact([first, second]).is_safe, (first, second)


@in_lab()
async def test_a_lost_last_path_and_a_wider_failure_alert(site):
    await site.start("switch:A/1")
    await site.breaks("switch-a", "array1-ct0")
    assert {(name.partition(":")[0], severity) for name, severity in site.alerts} <= {
        ("array-port", "warning"),
        ("controller", "warning"),
    }
    assert site.alerts
    await site.breaks("pve2-hba1")
    assert ("switch:A/1", "error") in site.alerts
    (switch,) = (each for each in site.live.document().causes if each.id == "switch:A/1")
    assert switch.remedy.startswith("It is in maintenance. ")
    assert switch.note.startswith("firmware (by ")


@in_lab()
async def test_an_earlier_failure_inside_the_part_stays_a_warning_and_is_awaited(site):
    await site.breaks("pve2-hba0")
    (warning,) = (await site.start("fabric:A")).checked.warnings
    assert "missing already: pve2 lacks the path" in warning
    assert [each.severity for each in site.live.document().causes] == ["warning"]
    with pytest.raises(Busy, match="8 of 12 paths work, incomplete on pve2"):
        await site.end()
    await site.repairs("pve2-hba0")
    with pytest.raises(Busy, match="has not been down yet"):
        await site.end()
    assert (await site.end(no_outage=True)).never_down == ("fabric:A",)


@in_lab((FC,), (NVME,))
async def test_a_window_ends_only_when_all_paths_are_back_and_steady(site):
    await site.start("fabric:A", seconds=300)
    ending = asyncio.create_task(maintenance.end_expired(site.store, site.live))
    await site.breaks("switch-a", "pve2-hba0")
    await site.repairs("switch-a")
    with pytest.raises(Busy, match="8 of 12 paths work, incomplete on pve2; pve2 lacks the path from"):
        await site.end()
    (left,) = (each for each in site.live.document().problems if each.cause)
    assert re.fullmatch(r"It has not come back\. Check .* Then run `pathfleet maintenance end 1`\.", left.remedy)
    assert site.alerts == set()
    await site.passes(100, 100)
    assert ("maintenance-overdue:window-1", "warning") in site.alerts
    await site.repairs("pve2-hba0", 1, 22)
    with pytest.raises(Busy, match="less than 30 s"):
        await site.end()
    assert site.live.fabric.impact(["fabric:B"]).answer == "no"
    await site.passes()
    ending.cancel()
    assert site.live.fabric.impact(["fabric:B"]).is_safe


@in_lab((NVME,))
async def test_a_window_tells_when_waiting_does_not_help(site):
    await site.start("fabric:A")
    await site.breaks("switch-a")
    assert "nvme connect" not in site.live.fabric.planned.windows[0].summary
    await site.passes(700, 1)
    await site.repairs("switch-a")
    with pytest.raises(Busy, match="NVMe paths need a new `nvme connect`"):
        await site.end()


@in_lab()
async def test_a_node_in_a_window_may_be_silent_but_no_other(site):
    await site.start("pve3")
    await site.breaks("pve3")
    assert {each.plugin for each in site.live.document().problems} == {"OK"}
    assert (await site.start("fabric:A")).opened
    await site.breaks("pve2")
    assert site.alerts == {("report:pve2", "warning")}
    with pytest.raises(Busy, match="pve2 does not report"):
        await site.end(2)


@in_lab((ISCSI, 'network = "bond"'))
async def test_the_interfaces_of_bonds_cannot_all_be_taken(site):
    interfaces = [name for name in site.live.fabric.parts if name.startswith("interface:pve1/")]
    started = [bool((await site.start(name)).opened) for name in interfaces]
    assert started == [True] * (len(interfaces) - 1) + [False]
    await site.breaks(interfaces[0].removeprefix("interface:").replace("/", "-"))
    with pytest.raises(Busy, match="pve1 reports no link"):
        await site.end()


@in_lab()
async def test_impact_tells_that_paths_are_returning(site):
    inflict(site.cluster.san, "break", "switch-a")
    await site.passes(1, 10)
    await site.repairs("switch-a", 0.1)
    for _ in range(50):
        found = site.live.fabric.impact(["switch:B/2"])
        if not found.repair_first:
            break
        await site.passes(0.1)
    assert (found.returning, found.reason.endswith("returning: wait")) == (True, True)


@in_lab()
async def test_nothing_changes_the_meaning_of_an_open_window(site):
    await site.start("fabric:A")
    with pytest.raises(Busy, match="in maintenance already"):
        await site.start("fabric:A", "pve1", force=True)
    with pytest.raises(Busy, match="ids cannot change"):
        await notes.change(site.store, site.live.fabric, lambda graph: edits.lettered(graph, "A", "B"))
    await site.store.swap(windows.FILE, b"{", (await site.store.read(windows.FILE)).revision)
    with pytest.raises(Malformed):
        await site.start("fabric:B", force=True)
    assert site.live.fabric.impact(["fabric:B"]).answer == "cannot-tell"


async def waits(site, text, number=1):
    with pytest.raises(Busy, match=text):
        await site.end(number)


async def restarts(site, name, fault="break"):
    inflict(site.cluster.san, fault, name)
    await site.passes(1, 10, 10)
    relieve(site.cluster.san, fault, name)
    await site.passes(1, 25, 35)


async def jumps(site, seconds, wait=61):
    asyncio.get_running_loop().ahead += seconds
    await site.passes(1, wait)


async def has_guest(site, name):
    """Publish a guest on all LUNs of a node."""
    start = node.decode((await site.store.values(name))[node.KEY]).start
    guest = users.User(users.GUEST, "VM 103", frozenset(site.live.columns[name].maps))
    async with MemoryStore(name, site.store.memory) as store:
        await store.put(users.KEY, users.encode([guest], start))
    await site.passes(1)


async def rewritten_by_0_3(site):
    """Drop the fields that release 0.3 does not know."""
    file = await site.store.read(windows.FILE)
    old = (replace(each, past=None, boots=(), unnamed=(), down=None) for each in windows.decode(file.content))
    await site.store.swap(windows.FILE, windows.encode(old, time.time()), file.revision)
    await site.passes(1)


@in_lab((FC,), (ISCSI,), (NVME,))
async def test_an_outage_is_all_connections_at_one_time(site):
    await restarts(site, "switch-a")
    assert len((await site.start("fabric:A")).checked.ports) == 5
    for name in ("pve1-hba0", "pve2-hba0", "pve3-hba0"):
        await restarts(site, name)
    await waits(site, "fabric A has not been down yet")
    await restarts(site, "switch-a")
    assert (await site.end()).was_down


@in_lab()
async def test_a_restart_of_the_agent_is_no_reboot(site):
    for number in (1, 2):
        await site.start("pve3")
        if number == 2:
            await rewritten_by_0_3(site)
        await restarts(site, "pve3", "agent")
        await waits(site, "has not been down yet", number)
        await restarts(site, "pve3")
        assert (await site.end(number)).was_down


@in_lab()
async def test_a_switch_restarts_while_a_node_is_off_in_its_window(site):
    ending = asyncio.create_task(maintenance.end_expired(site.store, site.live))
    await site.start("pve3")
    await site.start("switch:A/1")
    await site.breaks("pve3")
    await site.passes(100, 100)
    await restarts(site, "switch-a")
    ended = await site.end(2)
    assert (ended.was_down, ended.abandoned) == (True, False)
    assert ended.warnings == ("pve3 does not report, so only the end of its window 1 checks its paths",)
    await site.breaks("pve3-hba0")
    await site.repairs("pve3")
    await waits(site, "pve3 lacks the path")
    await site.repairs("pve3-hba0")
    ending.cancel()
    assert (await site.end(1)).was_down


@in_lab((FC,), (ISCSI,))
async def test_the_repair_of_a_dead_port_ends_its_window_beside_another_dead_one(site):
    await site.breaks("pve2-hba0", "pve1-hba1")
    (port,) = (each.id for each in site.live.document().causes if each.nodes == ("pve2",))
    await site.start(port)
    await waits(site, "0 of 4 paths work")
    await site.repairs("pve2-hba0")
    assert (await site.end()).was_down


@in_lab()
async def test_a_window_on_a_silent_node_awaits_all_its_paths(site):
    await site.breaks("pve3")
    assert (await site.start("pve3")).opened.summary == "0 of 8 paths work, incomplete on pve3"
    await site.breaks("pve3-hba0")
    await site.repairs("pve3")
    await waits(site, "4 of 8 paths work")


@in_lab()
async def test_a_silent_node_may_still_run_its_guests(site):
    await has_guest(site, "pve3")
    await site.breaks("pve3-hba1")
    inflict(site.cluster.san, "agent", "pve3")
    await site.passes(100, 100)
    refused = await site.start("pve3", force=True, no_guests=True)
    assert refused.opened is None
    assert refused.checked.guests == ("pve3 does not report, so guests may run there; its last report has VM 103",)
    assert (await site.start("pve3")).opened is None
    await site.start("pve3", force=True)
    found = await site.start("switch:A/1")
    assert (found.opened, found.checked.impact.answer, found.checked.impact.users[0].name) == (None, "no", "VM 103")
    answers = site.live.fabric.document(with_answers=True).answers
    assert (answers["switch:A/1"], answers["switch:B/2"]) == ("no", "without-spare")
    site.alerts.clear()
    await site.start("switch:A/1", force=True)
    await site.passes()
    assert ("report:pve3", "warning") in site.alerts


@in_lab()
async def test_a_safe_answer_names_the_guests_that_a_silent_node_may_run(site):
    await has_guest(site, "pve3")
    inflict(site.cluster.san, "agent", "pve3")
    await site.passes(100, 100)
    assert (await site.start("pve3", force=True)).checked.impact.limits[0].endswith("its last report has VM 103.")
    found = (await site.start("switch:A/1")).checked.impact
    assert (found.answer, found.limits[0].partition(",")[0]) == ("without-spare", "VM 103 may still run on pve3")


@in_lab()
async def test_a_refusal_prints_the_command_that_ends_an_overdue_window(site):
    second = ("maintenance", "start", "fabric:B", "--for", "1h", "--reason", "firmware", "--yes")
    await site.start("fabric:A", seconds=60)
    with tempfile.TemporaryDirectory() as directory:
        async with Shell(site.cluster, Path(directory)).running() as shell:
            code, output = await shell.types(*second)
            assert (code, "maintenance end" in output) == (2, False)
            await site.passes(75)
            await shell.tick()
            assert (await shell.types("status", "--one-line"))[0] == 1
            code, output = await shell.types(*second)
            assert (code, re.findall("`pathfleet (.*?)`", output)) == (2, ["maintenance end 1"]), output
            assert (await shell.types("maintenance", "end", "1", "--no-outage"))[0] == 0
            assert (await shell.types(*second))[0] == 0


@in_lab()
async def test_neither_an_expiry_before_the_outage_nor_a_jump_frees_the_other_fabric(site):
    ending = asyncio.create_task(maintenance.end_expired(site.store, site.live))
    await site.start("fabric:A", seconds=60)
    await site.passes()
    assert site.alerts == {("maintenance-overdue:window-1", "warning")}
    await site.extend(7200)
    await restarts(site, "switch-a")
    for seconds in (3 * 3600, -3 * 3600):
        await jumps(site, seconds)
        assert site.live.fabric.impact(["fabric:B"]).answer == "no"
    await site.passes(7200, 10, 35)
    ending.cancel()
    assert site.live.fabric.impact(["fabric:B"]).is_safe


@in_lab()
async def test_a_clock_that_is_set_back_neither_blocks_a_window_nor_fakes_its_outage(site):
    await site.start("fabric:A")
    await restarts(site, "switch-a")
    await jumps(site, -3600, wait=5)
    await waits(site, "less than 30 s")
    await site.passes(31)
    await site.end()
    await site.start("fabric:A")
    await waits(site, "has not been down yet", 2)
    await jumps(site, -3600)
    await restarts(site, "switch-a")
    assert (await site.end(2, steady_seconds=0)).was_down


@in_lab()
async def test_a_window_from_a_clock_that_was_ahead_is_overdue(site):
    await jumps(site, 365 * 86400)
    await site.start("fabric:A", seconds=3600)
    await jumps(site, -365 * 86400)
    assert ("maintenance-overdue:window-1", "warning") in site.alerts
    assert (await site.extend(60)).state == "active"


@in_lab((ISCSI,))
async def test_paths_without_a_named_connection_are_counted(site):
    """As NVMe over RDMA without a local address, the node tells its maps and no connection."""

    async def progress():
        await site.passes()
        values = await site.store.values("pve3")
        luns = dict.fromkeys(site.live.columns["pve3"].maps, "")
        content = report.content((), (), (), luns, limit=1000, further={"watched": 1})
        async with MemoryStore("pve3", site.store.memory) as store:
            await store.put(report.KEY, wire.stamp(content, report.decode(values[report.KEY]).time))
        return (await live.look(site.store)).fabric.as_if_open(["node:pve3"], 60, int(time.time())).progress

    assert await progress() == "8 of 8 paths work"
    await site.breaks("pve3-hba0")
    assert (await progress()).startswith("4 of 8 paths work, incomplete on pve3; pve3 has fewer paths than expected")


@in_lab((NVME + "\nctrl-loss-tmo = 40",))
async def test_a_window_that_outlasts_the_timer_warns_and_its_nodes_are_one_problem(site):
    assert (await start_window(site.store, site.live, "fabric:A", seconds=30, dry_run=True)).checked.warnings == ()
    (warning,) = (await site.start("fabric:A")).checked.warnings
    assert "outlasts `ctrl_loss_tmo` on pve1, pve2 and pve3: after a downtime of 40 s" in warning
    await site.end(force=True)
    await site.breaks("array1-ct0")
    await site.repairs("array1-ct0")
    found = site.live.document().problems
    assert [each.title for each in found if each.code == "nvme-controller-gone"] == ["3 nodes need a new NVMe connect"]
    assert problems.named("nvme-controller-gone:pve2", found).nodes == ("pve2",)


@pytest.mark.long_table
@pytest.mark.parametrize("title", re.findall(r"^### (.*)", PAGE, re.MULTILINE))
def test_the_procedures_of_the_manual_work(title):
    lines = PAGE.partition(f"### {title}")[2].split("```")[1].splitlines()[1:]
    with tempfile.TemporaryDirectory() as directory:  # the lab has no HA manager
        timelapse.run(_follow([line.replace(" --ha", "") for line in lines], Path(directory)))


async def _follow(lines, directory):
    demo = Demo.prepared(topology(), directory)
    hardware = {
        "san-a": "switch-a",
        "san-b": "switch-b",
        "ctrl-a": "array1-ct0",
        "ctrl-b": "array1-ct1",
        "pve3": "pve3",
    }

    async def command(line):
        arguments = "--config", str(demo.settings_file("pve1")), *shlex.split(line)[1:]
        return await timelapse.beside(functools.partial(run, *arguments))

    async with demo.running(), open_store(f"sqlite://{directory}/store/cluster.db") as store:
        await asyncio.sleep(5)
        parts = (await live.look(store)).fabric.parts
        ids = [name for kind in ("switch:", "controller:") for name in parts if name.startswith(kind)]
        for part, name in zip(ids, hardware, strict=False):
            await command(f"pathfleet name set {part} {name}")
        if " pve3 " in lines[0]:
            refused = await command(lines[0])
            assert (refused.code, "still run" in refused.out) == (2, True), refused
            for group in demo.groups.by_name.values():
                for volume in group.volumes.values():
                    volume.active.discard("pve3")
            await asyncio.sleep(35)
        for line, following in zip(lines, [*lines[1:], ""], strict=True):
            if not line.startswith("#"):
                ran = await command(line + (" --timeout 5s" if " end " in line else ""))
                assert ran.code == 0, ran
                continue
            assert "has not been down yet" in (await command(f"{following} --timeout 0")).out
            component = hardware[line.split()[-1].rstrip(".")]
            inflict(demo.san, "break", component)
            await asyncio.sleep(25)
            assert (await command(f"{following} --timeout 0")).code == (3 if component == "pve3" else 2)
            assert (await command("pathfleet status --one-line")).out.startswith("PATHFLEET OK - Maintenance: ")
            if "replace the adapter" in line:
                force_setattr(demo.san.fabric.nexuses["pve3"][0].initiator, "address", identity.wwpn("new"))
            relieve(demo.san, "break", component)
            await asyncio.sleep(45)
        history = (await command("pathfleet history --changes")).out.partition("recording starts\n")[2].splitlines()
        if component == "pve3":
            assert history.pop().endswith("node pve3  rebooted")
        assert [each.split()[3] for each in history] == ["maintenance"] * (len(lines) // 3), history
        after = await live.look(store)
        assert after.document().problems == ()
        assert (after.fabric.parts.keys() == parts.keys()) != ("adapter" in lines[0])


@in_lab()
async def test_what_is_only_cut_off_is_not_called_down(site):
    await site.breaks("cable:pve3-hba0", "cable:pve3-hba1")
    found = site.live.fabric.impact(["pve3"])
    assert found.summary.endswith("None of its paths works, but pve3 still runs.")
    assert found.reason == "none of its paths works; first move or stop what uses LUNs there"


@in_lab()
async def test_a_window_is_unsafe_while_its_spare_is_broken(site):
    def window():
        return next(problem for problem in site.live.document().problems if problem.code == "maintenance")

    await site.start("fabric:A")
    for part, harm in ("pve2-hba1", "would lose"), ("switch-a", "no path to"):
        await site.breaks(part)
        assert (window().severity, window().action) == ("info", "stop the work")
        assert re.search(f"No. pve2 .*{harm} 2 LUNs.* Repair", window().detail)
    await site.repairs("pve2-hba1")
    assert window().action == "end it after the work"


@in_lab()
async def test_a_cable_that_does_not_return_with_its_switch_needs_a_check(site):
    def cause():
        (found,) = (problem for problem in site.live.document().problems if problem.code == "part-down")
        return found

    await site.start("switch:A/1")
    await site.breaks("switch-a", "cable:pve3-hba0")
    assert cause().action == "do the work, then end its window"
    await site.repairs("switch-a")
    assert (cause().action, site.alerts) == ("check cable and SFP", set())
    assert cause().remedy.startswith("It has not come back. ")
