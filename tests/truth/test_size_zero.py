"""Paths of size 0, from the examination of a node to what an admin is told."""

import io
import time
from contextlib import contextmanager, redirect_stdout

import pytest
from msgspec.structs import replace

from pathfleet.agent.report.without_store import OwnReport
from pathfleet.cli.maps.maps import print_map, print_maps
from pathfleet.cluster.alerts.node_view import OwnView
from pathfleet.cluster.view.known_node import known_of
from pathfleet.core.doctor import local
from pathfleet.core.doctor.findings import Examined
from pathfleet.core.doctor.traits import traits_of
from pathfleet.core.facts.node_facts import Disk, MapFacts, NodeFacts
from pathfleet.core.report import examination
from pathfleet.core.report.users import GUEST, User, Users
from pathfleet.core.view.guest_table import GuestFilter, guest_table
from pathfleet.lab.fabric.faults import inflict
from pathfleet.lab.host.node import facts_of
from pathfleet.system.facts.examine import signs
from tests.truth.site import FC, ISCSI, in_lab, named

pytestmark = pytest.mark.quick


@contextmanager
def size_zero(site, part):
    """Give the disks of pve1 through a part, whose size its examinations read as 0."""
    fabric, pve1 = site.live.fabric, site.cluster.san.nodes["pve1"]
    ports = {connection.target for connection in fabric.connections(fabric.named(part))}
    devices = {disk.device for disk in facts_of(pve1, 0).disks if disk.target in ports}

    def examine(node, now):
        facts = facts_of(node, now)
        if node is not pve1:
            return facts
        disks = tuple(replace(disk, size=0) if disk.device in devices else disk for disk in facts.disks)
        checked = {device for device in devices if node.kernel.paths[device].check != "faulty"}
        maps = tuple(replace(map_, empty_paths=tuple(sorted(checked & {*map_.slaves}))) for map_ in facts.maps)
        return replace(facts, disks=disks, maps=maps)

    with pytest.MonkeyPatch.context() as patch:
        patch.setattr("tests.truth.stepped.facts_of", examine)
        yield devices


def fail_by_io(kernel, devices):
    for map_ in kernel.maps.values():
        for path in map_.paths:
            if path.name in devices:
                kernel.fail(map_, path)
                path.check = "faulty"
        map_.changed()


@in_lab((FC,), (ISCSI,))
async def test_a_lun_whose_last_paths_have_size_zero_is_one_outage_while_io_fails_them(site):
    with size_zero(site, "fabric:B") as devices:
        await site.passes()
        assert not site.alerts
        assert site.live.fabric.impact(["fabric:A"]).reason.endswith("because others have size 0")

        await site.breaks("switch-a")
        for state in ("degraded", "failed"):
            status = site.live.document()
            (cause,) = status.causes
            assert {lun.nodes["pve1"].state for lun in status.luns} == {state}
            assert {name for name, severity in site.alerts if severity == "error"} == {cause.id}
            assert cause.effect.startswith("2 LUNs on pve1 have no path")
            assert cause.remedy.startswith("The remaining paths on pve1 have size 0. First run there `for size in")
            assert site.live.fabric.impact(["fabric:B"]).answer == "no"
            fail_by_io(site.cluster.san.nodes["pve1"].kernel, devices)
            await site.passes(0.01)


@in_lab()
async def test_a_lun_whose_paths_all_have_size_zero_is_an_error_without_any_failure(site):
    with size_zero(site, "node:pve1"):
        await site.passes()
        (problem,) = site.live.document().problems
        assert (problem.code, problem.plugin, problem.nodes) == ("all-paths-size-zero", "CRITICAL", ("pve1",))
        assert {severity for _, severity in site.alerts} == {"error"}
        assert own_impacts(site) == ["error"]
    await site.passes()
    assert not site.live.document().problems
    assert site.live.fabric.impact(["fabric:A"]).is_safe


@pytest.mark.parametrize(("empty", "ports"), [("a", []), ("ab", ["p"]), ("abc", ["p", "q"]), ("d", [])])
def test_a_port_counts_as_lost_only_if_all_paths_to_it_have_size_zero(empty, ports):
    disks = Disk("a", target="p"), Disk("b", target="p"), Disk("c", target="q"), Disk("d")
    map_ = MapFacts("w", "w", slaves=tuple("abcd"), empty_paths=tuple(empty))
    traits = traits_of(NodeFacts("n", 0, disks=disks, maps=(map_,))).traits
    assert [port for port, _ in examination.values_in(traits.get(examination.EMPTY, ""))] == ports
    assert traits[examination.REJECTING]


def test_an_examination_that_cannot_read_the_disks_does_not_repair_them():
    map_ = MapFacts("w", "w", slaves=("a",), empty_paths=("a",))
    earlier = traits_of(NodeFacts("n", 0, disks=(Disk("a", target="p"),), maps=(map_,)))
    blind = local.examination(NodeFacts("n", 1), Examined(1, earlier=earlier))
    for name in (examination.EMPTY, examination.REJECTING):
        assert blind.traits.get(name) == earlier.traits[name]


@in_lab()
async def test_a_window_ends_with_the_present_name_and_a_warning_about_paths_that_never_had_a_size(site):
    with size_zero(site, "fabric:B"):
        await site.passes(1, 35)
        await site.start("fabric:B")
        await named(site, "fabric:B", "blue")
        ended = await site.end(steady_seconds=0, no_outage=True)
    assert "blue" in ended.subject
    assert not ended.abandoned
    assert ended.warnings[0].startswith("paths on pve1 have size 0")


@in_lab()
async def test_cells_and_harm_do_not_promise_a_path_of_size_zero(site):
    controller = next(part.id for part in site.live.fabric.parts.values() if part.kind == "controller")
    with size_zero(site, controller):
        await site.passes(1, 35)
        cell = site.live.document().luns[0].nodes["pve1"]
        assert (cell.state, cell.paths_active, cell.flags, site.alerts) == ("optimal", 4, ("size-zero",), set())
        await site.breaks("switch-a")
        assert site.live.document().harm[0].text.startswith("pve1 runs on its last path")
    await site.passes(1)
    assert "size-zero" not in site.live.document().luns[0].nodes["pve1"].flags


def own_impacts(site):
    """Return the severities of what pve1 would send without the store."""
    agent, collector, _, examiner = site.cluster._agents["pve1"]
    report = OwnReport(lambda: agent, collector.failures, None, with_size_zero=lambda: examiner.with_size_zero)
    own = OwnView("pve1", time.time())
    if report.may_have_impact:
        for later in (0, 90):
            own.judge(report.values(), {}, time.time() + later)
            own.follow(time.time() + later, later, has_store=False)
    return [impact.condition.severity for impact in own.impacts.values()]


@in_lab()
async def test_an_outage_by_size_zero_is_an_error_beside_a_flapping_link_and_without_the_store(site):
    with size_zero(site, "fabric:B"):
        for _ in range(3):
            inflict(site.cluster.san, "break", "switch-a")
            await site.passes(10)
            await site.repairs("switch-a", 10, 30)
        assert own_impacts(site) == []
        site.alerts.clear()
        await site.breaks("switch-a")
        assert site.live.document().harm[0].text.startswith("pve1 has no path")
        assert "error" in {severity for _, severity in site.alerts}
        assert own_impacts(site) == ["error"]


def test_a_size_that_becomes_zero_is_a_reason_to_examine(tmp_path):
    size = tmp_path / "sys/block/sda/size"
    size.parent.mkdir(parents=True)
    (tmp_path / "sys/kernel").mkdir()
    (tmp_path / "sys/kernel/uevent_seqnum").write_text("7\n")
    size.write_text("8\n")
    before = signs(tmp_path / "sys")
    assert signs(tmp_path / "sys") == before
    size.write_text("0\n")
    assert signs(tmp_path / "sys") != before


def test_many_disks_take_turns_and_one_change_shows_all(tmp_path, monkeypatch):
    monkeypatch.setattr("pathfleet.system.disks.sizeless._DISKS_PER_POLL", 2)
    sizes = [tmp_path / f"sys/block/sd{letter}/size" for letter in "abcde"]
    for size in sizes:
        size.parent.mkdir(parents=True)
        size.write_text("8\n")
    states = [signs(tmp_path / "sys")]
    for changed, text in (*(([size], "0\n") for size in sizes), (sizes, "8\n")):
        for size in changed:
            size.write_text(text)
        before, states = states[-1], [signs(tmp_path / "sys") for _ in range(3)]
        assert states[-1] != before
        assert all(state in (before, states[-1]) for state in states)


@in_lab()
async def test_maps_and_guests_do_not_promise_a_path_of_size_zero(site):
    site.cluster.users = lambda node, luns: Users(users=(User(GUEST, f"VM 10{node[-1]}", frozenset(luns)),))
    with size_zero(site, "fabric:B"):
        await site.passes(1, 35)
        guests = guest_table(site.live.view, GuestFilter(), time.time()).guests
        assert {(row.node == "pve1", row.size_zero) for row in guests if row.luns} == {(True, True), (False, False)}
        answer = known_of(site.live, "pve1", "pve1").marked(site.cluster._agents["pve1"][0].snapshot.answer({}))
    with redirect_stdout(io.StringIO()) as output:
        print_maps(answer)
        print_map(answer.maps[0])
    assert output.getvalue().count("size-zero") == len(answer.maps) + 2


@in_lab()
async def test_last_paths_of_size_zero_stay_an_error_when_the_node_stops_reporting(site):
    with size_zero(site, "fabric:B"):
        await site.breaks("pve1-hba0")
        inflict(site.cluster.san, "agent", "pve1")
        await site.passes(30, 30)
    assert ("last-report-failed:pve1", "error") in site.alerts


@in_lab()
async def test_last_paths_of_size_zero_on_a_silent_node_stop_the_work(site):
    await site.start("fabric:A")
    with size_zero(site, "fabric:B"):
        await site.breaks("switch-a")
        inflict(site.cluster.san, "agent", "pve1")
        await site.passes(30, 30)
    planned = [problem for problem in site.live.document().problems if problem.severity == "info"]
    assert {problem.action for problem in planned} == {"stop the work"}
