"""Lost redundancy is a warning, even if no LUN of the node has lost a path."""

import asyncio

import pytest

from pathfleet.core.report.boot import BOOT_SECONDS
from tests.truth.admin import FC, ISCSI, NVME, rehearse

pytestmark = pytest.mark.system

TARGET_PER_LUN = f"{ISCSI}\ntarget-per-lun = true"
TRANSPORTS = pytest.mark.parametrize("array", [TARGET_PER_LUN, NVME, FC], ids=["iscsi", "nvme", "fc"])
PORTS, CABLE, CONTROLLER = ("pve2-hba0", "pve2-hba1"), "cable:pve2-hba0", "array1-ct1"
END = "maintenance end 1 --steady 0 --timeout 0 --no-outage"


def san(array, logged_out=None):
    faults = f'faults = [{{fault = "logout", component = "{logged_out}"}}]' if logged_out else ""
    return f"""
        name = "site"
        {faults}
        switches = [{{name = "switch-a", fabric = "a"}}, {{name = "switch-b", fabric = "b"}}]
        hosts = [{{name = "pve", count = 2}}]
        luns = [{{name = "vm", size = "9G", in-use = false}}]
        [[arrays]]
        name = "array1"
        {array}
    """


async def detach(admin, array):
    """Take the LUN from pve2 as a plug-in does, which also closes its sessions."""
    await admin.breaks("vm", "detach", "pve2", wait=15)
    for port in PORTS if array != FC else ():
        await admin.breaks(port, "logout", wait=2)


async def attach(admin, array, ports=PORTS):
    for port in ports if array != FC else ():
        await admin.repairs(port, "logout", wait=0)
    await admin.repairs("vm", "detach", "pve2", wait=45)


async def warnings(admin):
    problems = (await admin.reads("status"))["problems"]
    return [problem for problem in problems if problem["plugin"] != "OK"]


async def state_on_pve2(admin):
    (lun,) = (await admin.reads("status"))["luns"]
    return lun["nodes"]["pve2"]["state"]


def on_idle_node(array, work):
    async def prepared(admin):
        await admin.types("fabric on-demand cluster")
        await detach(admin, array)
        assert await warnings(admin) == []
        await work(admin)

    rehearse(san(array), prepared)


@pytest.mark.long_table
@TRANSPORTS
def test_a_port_without_link_is_one_warning_before_and_after_a_lun_arrives(array):
    async def work(admin):
        await admin.breaks(CABLE, wait=40)
        await admin.restarts("pve2")
        (idle,) = await warnings(admin)
        assert idle["id"].startswith("host-port:pve2/")
        await admin.types(f"accept {idle['id']} --acknowledge --reason ordered --yes")
        await asyncio.sleep(5)
        assert await warnings(admin) == []

        await attach(admin, array, PORTS[1:])
        await admin.breaks("vm", "detach", "pve1", wait=15)
        assert [problem["id"] for problem in await warnings(admin)] == [idle["id"]]
        assert await state_on_pve2(admin) == "degraded"

        await admin.repairs(CABLE, wait=20)
        if array != FC:
            (problem,) = await warnings(admin)
            assert ("`nvme connect`" if array == NVME else "log in") in problem["remedy"]
            await admin.repairs(PORTS[0], "logout", wait=20)
        assert (await warnings(admin), await state_on_pve2(admin)) == ([], "optimal")

    on_idle_node(array, work)


@TRANSPORTS
@pytest.mark.parametrize(("part", "broken"), [("pve2", CABLE), ("fabric:A", "switch-a")])
def test_a_window_explains_the_port_of_an_idle_node_and_waits_for_its_link(array, part, broken):
    async def work(admin):
        await admin.types(f"maintenance start {part} --for 1h --reason work --yes")
        await admin.breaks(broken)
        assert await warnings(admin) == []
        assert "pve2 lacks the connection" in (await admin.types(END, code=2)).out
        await admin.repairs(broken)
        await admin.types(END)
        assert await warnings(admin) == []

    on_idle_node(array, work)


@pytest.mark.long_table
@TRANSPORTS
def test_a_port_that_is_unused_for_good_can_be_forgotten(array):
    async def work(admin):
        await admin.breaks(CABLE, wait=1)
        await admin.breaks("pve2", wait=1)
        await admin.repairs("pve2", wait=BOOT_SECONDS + 15)
        (problem,) = await warnings(admin)
        command = "pathfleet baseline accept --all --node pve2"
        assert f"`{command}`" in problem["remedy"]
        await admin.types(command)
        await admin.restarts("pve2")
        assert await warnings(admin) == []

    on_idle_node(array, work)


@pytest.mark.long_table
@TRANSPORTS
def test_a_lun_that_arrives_without_a_target_port_is_degraded_until_that_is_decommissioned(array):
    async def work(admin):
        await admin.breaks("vm", "detach", "pve1", wait=15)
        await admin.breaks(f"{CONTROLLER}-p0", wait=1)
        for node in "pve1", "pve2":  # no failed session is left
            await admin.breaks(node, wait=1)
            await admin.repairs(node, wait=5)
        await asyncio.sleep(BOOT_SECONDS)
        await attach(admin, array)
        (problem,) = await warnings(admin)
        assert await state_on_pve2(admin) == "degraded"

        await admin.types(f"accept {problem['id']} --decommission --reason gone --yes")
        assert await warnings(admin) == []
        await detach(admin, array)
        await attach(admin, array)
        assert await state_on_pve2(admin) == "optimal"

    on_idle_node(array, work)


def test_the_port_is_blamed_although_no_node_has_a_session():
    async def work(admin):
        await admin.breaks("vm", "detach", "pve1", wait=15)
        await admin.breaks("array1", "logout", wait=5)
        await admin.breaks(CABLE)
        assert [problem["title"] for problem in await warnings(admin)] == ["pve2 hba0 (fabric A): link is down"]

    on_idle_node(TARGET_PER_LUN, work)


def test_logins_that_follow_each_other_are_no_loss():
    async def work(admin):
        await admin.repairs(PORTS[0], "logout", wait=0)
        await admin.repairs("vm", "detach", "pve2", wait=15)
        assert await state_on_pve2(admin) == "optimal"
        await admin.repairs(PORTS[1], "logout", wait=30)
        assert await warnings(admin) == []

    on_idle_node(NVME, work)


def test_an_idle_port_is_quiet_without_luns_on_demand():
    async def work(admin):
        await admin.breaks(CABLE, wait=5)
        await admin.types("fabric on-demand cluster --undo")
        await asyncio.sleep(15)
        assert await admin.problems("part-down") == []

    on_idle_node(NVME, work)


def test_a_controller_that_no_node_has_logged_in_to_is_a_warning_beside_other_faults():
    async def work(admin):
        problem = await admin.problem("login-without-session")
        assert (await admin.verdict(), problem["nodes"]) == ("WARNING", ["pve1", "pve2"])
        for fault in ("pve1-hba0", "break"), ("pve2", "agent"):
            await admin.breaks(*fault)
            assert problem["id"] in [warning["id"] for warning in await warnings(admin)]
            await admin.repairs(*fault)
        await admin.types(f"accept {problem['id']} --acknowledge --reason later --yes")
        assert await admin.verdict() == "OK"
        await admin.repairs(CONTROLLER, "logout", wait=10)
        assert await admin.problems("login-without-session") == []

    rehearse(san(ISCSI, CONTROLLER), work)


def test_a_login_that_only_one_node_lacks_is_one_warning():
    async def work(admin):
        await admin.problem("login-without-session")
        assert len(await warnings(admin)) == 1

    rehearse(san(ISCSI, "pve2-hba0>array1-ct0-p0"), work)


def test_a_decommissioned_portal_does_not_return_as_a_missing_login():
    async def work(admin):
        await admin.breaks(CONTROLLER, "logout")
        (problem,) = await warnings(admin)
        await admin.types(f"accept {problem['id']} --decommission --reason gone --yes")
        await asyncio.sleep(30)
        assert await warnings(admin) == []

    rehearse(san(ISCSI), work)
