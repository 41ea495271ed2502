"""Errors that harm guests during maintenance, also once their node stops reporting."""

import time

from msgspec.structs import replace

from pathfleet.cluster.alerts.conditions import Conditions
from pathfleet.core.doctor.diagnosis import acceptance, problems
from pathfleet.core.doctor.mutes import FOREVER
from pathfleet.core.maps.health import Flag
from pathfleet.core.report import node
from pathfleet.core.report.detail import MapDetail
from pathfleet.core.report.users import GUEST, User, Users
from pathfleet.core.wire import wire
from pathfleet.lab.fabric.faults import inflict, relieve
from tests.fakes import MemoryStore
from tests.truth.sender import QUEUES
from tests.truth.site import FC, ISCSI, NVME, in_lab

PORTS = "pve1-hba0", "pve1-hba1"


def guest_on(host):
    def users(name, luns):
        return Users(users=(User(GUEST, "VM 101 (web)", frozenset(luns)),) if name == host else ())

    return users


def critical(site, **changes):
    examined = replace(site.live.view.examined(time.time()), **changes)
    return {problem.code for problem in problems(examined) if problem.plugin == "CRITICAL"}


async def start_with_guest(site, part):
    site.cluster.users = guest_on("pve1")
    await site.passes(1)
    await site.start(part, force=part == "pve1")


async def fall_silent(site, *, is_announced=False):
    inflict(site.cluster.san, "agent", "pve1")
    if is_announced:
        async with MemoryStore("pve1", site.store.memory) as store:
            info = replace(node.decode((await store.values("pve1"))[node.KEY]), stopped=True)
            await store.put(node.KEY, wire.stamp(node.content(info), int(time.time())))
    await site.passes(30, 30)


async def stall(site, part):
    inflict(site.cluster.san, "drop", part)
    for _ in range(5):
        for agent in site.cluster.agents.values():
            await agent._collector.sample()
        await site.cluster.after(10, examines=False)


def actions(site):
    return {problem.action for problem in site.live.document().problems if problem.severity == "info"}


@in_lab((FC, QUEUES), (ISCSI, QUEUES))
async def test_an_outage_stays_critical_until_it_is_acknowledged_or_its_guest_runs_elsewhere(site):
    await start_with_guest(site, "pve1")
    await site.breaks(*PORTS)
    mute = acceptance(site.live.document().problems[0], site.live.view.examined(time.time()), FOREVER, "")
    await fall_silent(site, is_announced=True)
    assert critical(site) == {"last-report-failed"}
    assert not critical(site, mutes=(mute,))
    assert critical(site, mutes=(replace(mute, accepted="warning"),))
    assert critical(site, mutes=(mute.limited_to_outage({}),))
    site.cluster.users = guest_on("pve2")
    await site.passes(1)
    assert not critical(site)


@in_lab()
async def test_a_stall_stays_critical(site):
    await start_with_guest(site, "pve1")
    await stall(site, PORTS[0])
    await fall_silent(site)
    assert "last-report-failed" in critical(site)


@in_lab()
async def test_a_suspended_map_stays_critical(site):
    await start_with_guest(site, "pve1")
    inflict(site.cluster.san, "suspend", "vm1", "pve1")
    await site.passes(1, 35)
    await fall_silent(site)
    assert critical(site) == {"last-report-failed"}


@in_lab()
async def test_without_multipathd_only_a_lasting_suspension_under_a_guest_is_critical(site):
    await start_with_guest(site, "pve1")
    san, site.cluster.users = site.cluster.san, None  # an agent keeps the users of the kernel's maps
    for host in ("pve1", "pve2"):
        inflict(san, "dead", host)
    inflict(san, "suspend", "vm1", "pve2")
    for _ in range(2):
        inflict(san, "suspend", "vm1", "pve1")
        await site.passes(1, 20)
        assert not critical(site)
        await site.passes(15)
        assert critical(site) == {"last-report-failed"}
        relieve(san, "suspend", "vm1", "pve1")
        await site.passes(1)
        assert not critical(site)


@in_lab()
async def test_a_stall_without_multipathd_keeps_the_guests_of_its_node(site):
    await start_with_guest(site, "pve1")
    await stall(site, PORTS[0])
    site.cluster.users = None
    inflict(site.cluster.san, "hung", "pve1")
    await site.passes(1)
    assert site.live.columns["pve1"].stalled
    assert [user.name for user in site.live.view.examined(time.time()).last_users["pve1"].users] == ["VM 101 (web)"]


@in_lab()
async def test_a_read_only_lun_with_a_writer_stays_critical(site):
    await start_with_guest(site, "pve1")
    await fall_silent(site)
    assert not critical(site)
    column = site.live.columns["pve1"]
    details = dict.fromkeys(column.maps, MapDetail(flags=(Flag.READ_ONLY,)))
    column = replace(column, published=replace(column.published, details=details))
    assert critical(site, columns={**site.live.columns, "pve1": column}) == {"last-report-failed"}


@in_lab((ISCSI, QUEUES), (NVME,))
async def test_a_reboot_is_quiet_although_its_last_report_has_users_and_no_sessions(site):
    await start_with_guest(site, "pve1")
    site.cluster.users = None
    for port in PORTS:
        inflict(site.cluster.san, "logout", port)
    await site.cluster.after(1)
    await fall_silent(site, is_announced=True)
    await site.breaks("pve1")
    for port in PORTS:
        relieve(site.cluster.san, "logout", port)
    relieve(site.cluster.san, "agent", "pve1")
    await site.repairs("pve1")
    assert not site.alerts


@in_lab()
async def test_a_stall_on_the_other_controller_stops_the_work(site):
    await start_with_guest(site, min(part for part in site.live.fabric.parts if part.startswith("controller:")))
    await site.breaks("array1-ct0")
    await stall(site, "array1-ct1-p0")
    assert actions(site) == {"stop the work"}
    (window,) = site.live.fabric.planned.windows
    assert "do not answer" in site.live.fabric.impact(window.components).reason
    (page,) = Conditions(site.live).current()
    assert page.remedy.startswith(f"Maintenance of {window.subject} is not safe now. Stop the work")


@in_lab()
async def test_a_stall_of_the_component_itself_does_not_stop_its_repair(site):
    await start_with_guest(site, "fabric:A")
    await stall(site, "switch-a")
    assert (critical(site), actions(site)) == ({"io-stalled"}, {"end it after the work"})


@in_lab((NVME,))
async def test_a_missing_namespace_under_a_guest_stays_critical(site):
    await start_with_guest(site, "pve1")
    site.cluster.users = None  # an agent keeps the users of a lost namespace
    inflict(site.cluster.san, "unmap", "vm1", "pve1")
    await site.passes()
    await fall_silent(site)
    assert "last-report-failed" in critical(site)
