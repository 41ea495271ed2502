"""Parts that lose all frames, and paths that take long to return, from the agents to the messages."""

import shutil

import pytest

from pathfleet.core.alerts.decision import follow
from pathfleet.core.alerts.record import Record
from pathfleet.core.doctor.rules.current.last_report import lost_by_last_report
from pathfleet.core.fabric.measured import Measured
from pathfleet.errors import Busy
from pathfleet.lab.fabric.faults import inflict, relieve
from tests.truth.sender import now, users_on
from tests.truth.site import FC, ISCSI, NVME, in_lab

PORT = "array1-ct0-p0"


class Watch:
    def __init__(self, site):
        self.site, self.san, self.record, self.sent, self.codes = site, site.cluster.san, Record(), {}, set()
        site.cluster.users = users_on

    async def after(self, seconds, *, samples=True):
        for _ in range(seconds // 10):
            for agent in self.site.cluster.agents.values() if samples else ():
                await agent._collector.sample()
            for _ in range(2):
                await self.site.cluster.after(5, examines=False)
                self.record = follow(self.record, now(self.site))
                self.sent |= {each.title: each.text for each in self.record.messages}
                self.codes |= {each.code for each in self.site.live.document().problems}
        return self.site.live.document().problems


@in_lab()
async def test_a_port_that_drops_frames_is_one_error_until_the_kernel_gives_it_up(site):
    watch = Watch(site)
    inflict(watch.san, "drop", PORT)
    assert await watch.after(30) == ()
    (problem,) = await watch.after(10)
    port = f"array-port:{watch.san.fabric.through(PORT)[0].target.address}"
    assert (problem.code, problem.id, problem.plugin) == ("io-stalled", f"stalled:{port}", "CRITICAL")
    assert problem.title.endswith("does not answer, and I/O is stalled")
    assert "VM " in problem.detail
    cells = [lun.nodes["pve1"] for lun in site.live.document().luns if "stalled" in lun.nodes["pve1"].flags]
    assert [each.state for each in cells] == ["degraded"]
    assert not watch.sent
    await watch.after(40)
    assert [*watch.sent] == [problem.title]
    of_older_release = f"lun:{problem.luns[0]}@{port}"
    assert site.live.fabric.successor(of_older_release) == of_older_release
    assert [(each.id, each.severity) for each in await watch.after(80)] == [(port, "warning")]
    assert site.live.fabric.successor(problem.id) == port
    relieve(watch.san, "drop", PORT)
    assert await watch.after(40) == ()
    assert "lun-not-served" not in watch.codes


@in_lab()
async def test_a_takeover_of_45_seconds_sends_nothing(site):
    watch = Watch(site)
    inflict(watch.san, "drop", "array1-ct0")
    watch.san.clock.after(45, lambda: relieve(watch.san, "drop", "array1-ct0"))
    assert await watch.after(200) == ()
    assert "io-stalled" in watch.codes
    assert not watch.sent


@in_lab()
async def test_a_port_without_answers_is_no_spare(site):
    watch = Watch(site)
    inflict(watch.san, "drop", "pve1-hba0")
    await watch.after(20)
    assert "do not answer" in site.live.fabric.impact(["fabric:B"]).reason
    (problem,) = await watch.after(20)
    found = site.live.fabric.impact(["fabric:B"])
    assert (found.answer, found.repair_first) == ("no", (problem.id,))
    assert problem.id.startswith("stalled:host-port:pve1/")
    assert site.live.fabric.impact(["fabric:A"]).is_safe


@in_lab()
async def test_a_stall_is_found_while_multipathd_hangs(site):
    watch = Watch(site)
    await watch.after(10)
    inflict(watch.san, "hung", "pve1")
    site.cluster.users = None  # an agent keeps those of its last maps
    await watch.after(10)
    inflict(watch.san, "drop", "pve1-hba0")
    stall, daemon = await watch.after(40)
    assert (stall.code, stall.nodes, len(stall.luns), daemon.id) == ("io-stalled", ("pve1",), 2, "daemon:pve1")
    assert "VM " in site.live.document().harm[0].text

    inflict(watch.san, "drop", "pve1-hba1")
    worst, *others = await watch.after(400)
    assert (worst.code, worst.plugin) == ("last-report-failed", "CRITICAL")
    assert "`systemctl status multipathd`" in worst.remedy
    harm = site.live.document().harm[0]
    assert (harm.severity, harm.kind, bool(harm.guests)) == ("error", "probably-hit", True)
    assert [each.code for each in others] == ["part-down", "daemon-cannot-tell"]


@in_lab()
async def test_the_paths_that_share_a_host_port_with_a_silent_one_are_no_spare(site):
    watch = Watch(site)
    inflict(watch.san, "drop", PORT)
    (problem,) = await watch.after(40)
    port = problem.id.removeprefix("stalled:")
    assert site.live.fabric.impact(["fabric:B"]).answer == "no"
    assert site.live.fabric.impact([port]).is_safe
    assert site.live.fabric.impact([port, "fabric:B"]).is_safe


@in_lab()
async def test_a_port_without_io_does_not_answer_and_is_a_warning(site):
    watch = Watch(site)
    for lun in watch.san.fabric.luns:
        inflict(watch.san, "unused", lun)
    inflict(watch.san, "drop", PORT)
    (problem,) = await watch.after(90)
    assert (watch.codes, problem.severity) == ({"part-down"}, "warning")
    assert problem.title.endswith("does not answer")


@in_lab()
async def test_maps_that_have_lost_all_paths_stay_one_problem(site):
    watch = Watch(site)
    inflict(watch.san, "break", "array1")
    await watch.after(90)
    assert watch.codes - {"io-failed"} == {"part-down"}


@in_lab((ISCSI,), (NVME,))
async def test_keep_alives_end_the_session_before_io_stands_still(site):
    watch = Watch(site)
    inflict(watch.san, "drop", PORT)
    (problem,) = await watch.after(90)
    assert (watch.codes, problem.id.partition(":")[0]) == ({"part-down"}, "array-port")
    relieve(watch.san, "drop", PORT)
    assert await watch.after(30) == ()


@in_lab()
async def test_a_port_that_returns_without_disks_gets_two_minutes(site):
    watch = Watch(site)
    await site.breaks(PORT)
    await site.passes(700)
    for node in watch.san.nodes.values():
        node.kernel.observer = None  # udev has not passed the disks on
    relieve(watch.san, "break", PORT)
    assert [each.action for each in await watch.after(100)] == ["wait: the paths are coming back"]
    assert "lun-not-served" not in watch.codes
    assert [each.code for each in await watch.after(40)] == ["lun-not-served"]


@in_lab()
async def test_a_window_waits_for_paths_that_do_not_answer(site):
    watch = Watch(site)
    await site.start("fabric:A")
    inflict(watch.san, "drop", PORT)
    await watch.after(30)
    (window,) = site.live.fabric.planned.windows
    assert window.paths_back < window.paths == 12
    assert "because that path does not answer" in window.progress
    with pytest.raises(Busy):
        await site.end(no_outage=True)
    relieve(watch.san, "drop", PORT)
    await watch.after(90)
    assert not (await site.end(no_outage=True)).abandoned


@in_lab((ISCSI,))
async def test_a_stuck_lun_stays_one_stall_while_its_sessions_drop(site):
    watch = Watch(site)
    await watch.after(10)
    traffic = site.cluster.agents["pve1"]._collector.traffic
    lun = traffic.luns("pve1", 5)[0]
    connections = frozenset((path.initiator, path.target) for path in lun.paths)
    traffic.measured = Measured(
        stalled=dict.fromkeys(connections, frozenset([lun.wwid])), stuck={lun.wwid: connections}
    )
    (stall,) = await watch.after(40, samples=False)
    assert (stall.id, stall.code, stall.plugin) == (f"stalled:lun:{lun.wwid}", "io-stalled", "CRITICAL")
    assert (stall.action, [*watch.sent]) == ("check the LUN on the array", [stall.title])
    for part in (PORT, "array1"):
        inflict(watch.san, "break", part)
        problems = await watch.after(20, samples=False)
        stalls = [(problem.title, problem.since) for problem in problems if problem.code == "io-stalled"]
        assert stalls == [(stall.title, stall.since)]


@in_lab((ISCSI,))
async def test_a_lun_whose_path_checks_hang_is_not_retired(site):
    watch = Watch(site)
    site.cluster.users = None
    name, lun = next(iter(watch.san.fabric.luns.items()))
    inflict(watch.san, "unmap", name)
    (refused,) = await watch.after(60, samples=False)
    assert "storage retire" in refused.remedy
    site.cluster.agents["pve1"]._collector.traffic.measured = Measured(unanswered=frozenset([lun.wwid]))
    (hanging,) = await watch.after(10, samples=False)
    assert hanging.id == refused.id
    assert hanging.title.endswith("get no answer")
    assert "retire" not in hanging.remedy


async def restart_without_multipathd(site, fault, *, forgets=False):
    inflict(site.cluster.san, fault, "pve1")
    inflict(site.cluster.san, "agent", "pve1")
    await site.cluster.after(1, examines=False)
    if forgets:
        shutil.rmtree(site.cluster._directory / "pve1")
    relieve(site.cluster.san, "agent", "pve1")


@in_lab()
async def test_an_agent_that_starts_while_multipathd_hangs_finds_a_stall(site):
    watch = Watch(site)
    await restart_without_multipathd(site, "hung")
    assert [problem.id for problem in await watch.after(20)] == ["daemon:pve1"]
    inflict(watch.san, "drop", "pve1-hba0")
    stall, _ = await watch.after(40)
    assert (stall.code, stall.nodes, len(stall.luns)) == ("io-stalled", ("pve1",), 2)
    relieve(watch.san, "drop", "pve1-hba0")
    relieve(watch.san, "hung", "pve1")
    assert await watch.after(20) == ()


@in_lab()
async def test_a_stall_of_maps_that_multipathd_never_listed_is_an_error(site):
    watch = Watch(site)
    await restart_without_multipathd(site, "dead", forgets=True)
    inflict(watch.san, "drop", "pve1-hba0")
    (stall,) = [problem for problem in await watch.after(50) if problem.code == "io-stalled"]
    assert (stall.plugin, stall.nodes, stall.detail) == ("CRITICAL", ("pve1",), "It is unknown which LUNs wait.")


@in_lab((FC, "", '{name = "data", size = "9G", mount = "/data"}'))
async def test_a_stalled_disk_without_a_map_is_an_error(site):
    watch = Watch(site)
    (disk,) = watch.san.nodes["pve1"].kernel.mounts
    for lun in watch.san.fabric.luns:
        inflict(watch.san, "unused", lun)
    await watch.after(10)
    inflict(watch.san, "drop", disk.nexus.initiator.name)
    (stall,) = [problem for problem in await watch.after(80) if problem.code == "io-stalled"]
    assert stall.plugin == "CRITICAL"
    assert "cannot fail over" in stall.remedy
    assert "pve1 has stalled I/O to 1 disk without a map: /data" in [harm.text for harm in site.live.document().harm]
    assert any("/data" in text and ": I/O is stalled." in text for text in watch.sent.values())


@in_lab((ISCSI,))
async def test_an_idle_lun_survives_the_loss_of_all_connections_while_multipathd_hangs(site):
    watch = Watch(site)
    idle, _ = watch.san.fabric.luns
    inflict(watch.san, "unused", idle)
    inflict(watch.san, "hung", "pve1")
    await watch.after(10)
    inflict(watch.san, "break", "array1")
    await watch.after(30, samples=False)
    relieve(watch.san, "break", "array1")
    await watch.after(30, samples=False)
    maps = watch.san.nodes["pve1"].kernel.maps
    (failed,) = [wwid for wwid, map_ in maps.items() if not any(path.active for path in map_.paths)]
    assert lost_by_last_report(site.live.view.matrix.columns["pve1"]) == {failed}


@in_lab((NVME,))
async def test_the_stall_of_a_namespace_is_notified_while_its_controllers_reconnect_in_turn(site):
    watch = Watch(site)
    await watch.after(10)
    traffic = site.cluster.agents["pve1"]._collector.traffic
    lun = traffic.luns("pve1", 5)[0]
    traffic.measured = Measured(stalled={(path.initiator, path.target): frozenset([lun.wwid]) for path in lun.paths})
    stalls = []
    for port in (PORT, "array1-ct0-p1"):
        for change in (inflict, relieve):
            change(watch.san, "break", port)
            problems = await watch.after(10, samples=False)
            stalls += [problem.title for problem in problems if problem.code == "io-stalled"]
    assert stalls == [stalls[0]] * 4
    assert stalls[0] in watch.sent
