"""Transport errors on working paths, from the journals of the lab's hosts to status, alerts and the history."""

import asyncio

import pytest

from tests.truth import admin
from tests.truth.timelapse import in_simulated_time
from tests.truth.two_hosts import messages_about, output, running

CODE = "transport-errors"


def first_path(fleet, host):
    return next(iter(fleet.san.nodes[host].kernel.maps.values())).groups[0][0]


def abort(fleet, host):
    number, _, target, lun = first_path(fleet, host).hctl.split(":")
    return f"qla2xxx [0000:5e:00.0]-801c:{number}: Abort command issued nexus={number}:{target}:{lun} -- 2002."


async def logs(fleet, text_by_host, minutes):
    for _ in range(2 * minutes):
        for host, text in text_by_host.items():
            fleet.san.nodes[host].journal.of_kernel(text)
        await asyncio.sleep(30)


@pytest.mark.long
@in_simulated_time
async def test_dropped_frames_send_one_alert_that_ends(tmp_path):
    async with running(admin.FC, tmp_path) as fleet:
        number = first_path(fleet, "pve1").hctl.partition(":")[0]
        dropped = f"qla2xxx [0000:5e:00.0]-301d:{number}: Dropped frame(s) detected (0x0 of 0x1000 bytes)."
        title = f"Frames keep getting lost or damaged at pve1 host{number}"
        await logs(fleet, {"pve1": dropped}, minutes=6)
        for command in ("status", "status pve1"):
            assert title in await output(fleet, command)
        assert " damaged transfers, " in await output(fleet, "doctor")
        await asyncio.sleep(17 * 60)
        assert not await fleet.admin.problems(CODE)
        assert [message.event for message in messages_about(fleet, CODE)] == ["begin", "end"]
        assert title in await output(fleet, "history --changes")


@pytest.mark.long
@in_simulated_time
async def test_timeouts_of_two_nodes_name_their_target_port(tmp_path):
    async with running(admin.FC, tmp_path) as fleet:
        aborts = {host: abort(fleet, host) for host in fleet.hosts}
        await logs(fleet, aborts, minutes=3)
        assert not await fleet.admin.problems(CODE)
        await logs(fleet, aborts, minutes=5)
        (problem,) = await fleet.admin.problems(CODE)
        assert problem["nodes"] == ["pve1", "pve2"]
        assert " to target port " in problem["title"]


@pytest.mark.long
@in_simulated_time
async def test_timeouts_during_an_outage_are_no_second_problem(tmp_path):
    async with running(admin.FC, tmp_path) as fleet:
        aborts = {"pve1": abort(fleet, "pve1")}
        await fleet.admin.breaks("cable:pve1-hba0", wait=5)
        await logs(fleet, aborts, minutes=7)
        await fleet.admin.repairs("cable:pve1-hba0", wait=130)
        assert not await fleet.admin.problems(CODE)
        assert not messages_about(fleet, CODE)


@in_simulated_time
async def test_disks_that_timeouts_have_set_offline_keep_their_reason(tmp_path):
    async with running(admin.FC, tmp_path) as fleet:
        node = fleet.san.nodes["pve1"]
        for path in (path for map_ in node.kernel.maps.values() for path in map_.groups[1]):
            node.journal.of_kernel(f"sd {path.hctl}: Device offlined - not ready after error recovery")
            node.kernel.set_offline(path, offline=True)
        await asyncio.sleep(60)
        problems = await fleet.admin.problems("lun-not-served")
        assert problems
        for problem in problems:
            assert problem["title"].endswith(": commands timed out, and the kernel has set the disks offline")
            assert "echo running" in problem["remedy"]
            assert "Map " not in problem["remedy"]
