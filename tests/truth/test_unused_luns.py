"""Removing an unused LUN gives at most one warning and leaves nothing to clear. Every other loss stays."""

import asyncio
from importlib.resources import files

import pytest

from pathfleet.lab.use import plugin
from tests.truth.admin import FC, ISCSI, NVME, rehearse
from tests.truth.receivers import CHAT
from tests.truth.storages import write

pytestmark = pytest.mark.system

TRANSPORTS = {"fc": FC, "iscsi": ISCSI, "nvme": f"{NVME}\nctrl-loss-tmo = 200"}


def site(transport, hosts=1):
    """Return a SAN whose array `old` has only the closed LUN `spare`."""
    return f"""
        name = "site"
        switches = [{{name = "switch-a", fabric = "a"}}, {{name = "switch-b", fabric = "b"}}]
        hosts = [{{name = "pve1"}}, {'{name = "pve2"}' * (hosts - 1)}]
        luns = [
            {{name = "data", size = "9G", array = "main"}},
            {{name = "spare", size = "1G", array = "old", in-use = false}},
        ]
        [[arrays]]
        name = "main"
        {TRANSPORTS[transport]}
        [[arrays]]
        name = "old"
        {TRANSPORTS[transport]}
    """


async def performs(admin, steps):
    """Do each step on all hosts, or on the one after its `@`. A number is a pause in seconds."""
    san = admin.demo.san
    of_lun = {"unmap": plugin.unmap, "flush": plugin.remove_map, "delete": plugin.delete_disks}
    for step in steps.split():
        action, _, host = step.partition("@")
        if action.isdecimal():
            await asyncio.sleep(int(action))
        elif action in of_lun:
            for node in [san.node(host)] if host else san.nodes.values():
                of_lun[action](node, san.fabric.lun("spare"))
        elif action == "restart":
            await admin.restarts("pve1")
        elif action == "reboot":
            await admin.breaks("pve1", wait=1)
            await admin.repairs("pve1", wait=1)
        elif action in ("open", "close"):
            getattr(admin.demo.workload, action)("postgres", "spare", host)
        else:
            await admin.breaks("old", action, wait=0)


async def expecting(admin):
    luns = (await admin.reads("status"))["luns"]
    return [node for lun in luns if lun["wwid"] == admin.wwid("spare") for node in lun["nodes"]]


@pytest.mark.parametrize(
    ("transport", "hosts", "steps", "warns"),
    [
        ("nvme", 1, "logout", False),
        ("nvme", 1, "break 20 logout", False),
        ("nvme", 1, "open@pve1 40 close@pve1 5 unmap", False),
        ("nvme", 1, "open@pve1 40 close@pve1 open@pve1 1 close@pve1 1 unmap", False),
        ("iscsi", 1, "open@pve1 40 close@pve1 flush delete unmap", False),
        ("iscsi", 1, "unmap 45 flush delete", False),
        ("iscsi", 1, "break 160 logout", True),
        ("fc", 1, "delete 5 restart unmap", False),
        ("fc", 1, "unmap 160 flush 45 delete", True),
        ("fc", 1, "unmap 30 reboot", False),
        ("iscsi", 1, "unmap 160 reboot", True),
        ("fc", 2, "unmap@pve1 150 unmap@pve2 150 delete@pve1 45 delete@pve2", True),
    ],
)
def test_an_unused_lun_is_forgotten(receivers, transport, hosts, steps, warns):
    async def work(admin):
        await admin.types(f"alerts routes add chat {CHAT}")
        await performs(admin, f"10 {steps} 150")
        sent = receivers.accepted[CHAT]
        titles = [message.title for message in sent]
        assert [message.event for message in sent] == ["begin", "end"] * warns, titles
        if warns:
            assert sent[0].severity == "warning"
            assert "No longer expected" in titles[1]
        assert (await admin.reads("status"))["problems"] == []
        assert await admin.problems("stale-disks") == []

        await performs(admin, "reboot 20")
        assert await expecting(admin) == []
        assert (await admin.reads("status"))["problems"] == []

    rehearse(site(transport, hosts), work)


@pytest.mark.parametrize(
    ("transport", "before", "removal"),
    [
        ("nvme", "", "unmap"),
        ("nvme", "", "logout"),
        ("nvme", "open@pve1 40 close@pve1 5", "unmap"),
        ("iscsi", "unmap 45 flush 5", "delete 10"),
        ("fc", "unmap 45", "flush delete"),
    ],
)
def test_the_status_is_ok_while_a_removed_lun_waits_to_be_forgotten(transport, before, removal):
    async def work(admin):
        await performs(admin, f"30 {before} {removal} 1")
        shown = set()
        while await expecting(admin):
            assert await admin.verdict() == "OK", await admin.problems()
            shown.update(problem["severity"] for problem in (await admin.reads("status"))["problems"])
            await asyncio.sleep(4)
        assert shown == {"info"}

    rehearse(site(transport), work)


def test_a_removed_lun_is_an_error_as_soon_as_a_need_turns_up():
    async def work(admin):
        await performs(admin, "30 unmap@pve1 5")
        assert await admin.verdict() == "OK"
        await write(admin, "multipath.cfg", f"wwid: {admin.wwid('spare')}\n\tnodes pve1,pve2\n")
        await asyncio.sleep(3)
        assert await admin.verdict() == "CRITICAL"

    rehearse(site("nvme", hosts=2), work)


@pytest.mark.parametrize(
    ("transport", "hosts", "steps"),
    [
        pytest.param("fc", 1, "logout", id="the remote ports are gone"),
        pytest.param("nvme", 1, "break 210", id="ctrl_loss_tmo"),
        pytest.param("fc", 1, "unmap 30 flush", id="its disks remain"),
        pytest.param("iscsi", 1, "logout 5 reboot 120", id="a shutdown logs out"),
        pytest.param("nvme", 1, "open@pve1 40 unmap", id="in use"),
        pytest.param("fc", 1, "open@pve1 40 unmap 40 close@pve1 flush delete", id="the failure ended its user"),
        pytest.param("nvme", 2, "open@pve2 unmap@pve1", id="standby"),
    ],
)
def test_any_other_lun_stays_lost(transport, hosts, steps):
    async def work(admin):
        await performs(admin, f"10 {steps} 90")
        assert "pve1" in await expecting(admin)
        assert await admin.verdict() in ("WARNING", "CRITICAL")

    rehearse(site(transport, hosts), work)


@pytest.mark.parametrize(("transport", "afterward"), [("nvme", ""), ("iscsi", "delete")])
def test_a_lun_that_vanishes_together_with_its_user_is_an_outage(receivers, transport, afterward):
    async def work(admin):
        await admin.types(f"alerts routes add chat {CHAT}")
        await performs(admin, f"10 open@pve1 40 unmap close@pve1 {afterward} 60")
        assert [message.severity for message in receivers.accepted[CHAT]] == ["error"]
        await performs(admin, "70")
        assert await expecting(admin) == ["pve1"]

    rehearse(site(transport), work)


@pytest.mark.long_table
@pytest.mark.parametrize("transport", ["fc", "nvme"])
@pytest.mark.parametrize(("records", "severity"), [("{}", "warning"), ("damaged", "error")])
def test_a_lun_that_is_absent_after_a_boot_pages_if_its_former_users_are_unknown(
    receivers, transport, records, severity
):
    async def work(admin):
        await admin.types(f"alerts routes add chat {CHAT}")
        await admin.breaks("pve1", wait=1)
        (admin.directory / "pve1/last-users.json").write_text(records)
        admin.demo.san.fabric.set_hidden("spare", "pve1", hidden=True)
        await admin.repairs("pve1", wait=400)
        assert [message.severity for message in receivers.accepted[CHAT]] == [severity]

    rehearse(site(transport), work)


@pytest.mark.long
@pytest.mark.parametrize("ending", ["storage retire {wwid}", "accept {id} --decommission --reason gone"])
def test_a_namespace_that_a_guest_used_last_is_a_warning_until_an_admin_ends_it(ending):
    async def work(admin):
        wwid = admin.wwid("ns3")
        for guest in (101, 102, 103):
            admin.demo.workload.stop(guest)
        await admin.breaks("ns3", "unused", wait=45)
        for host in admin.demo.san.nodes:
            await admin.restarts(host)
        await admin.breaks("ns3", "unmap", wait=150)
        (problem,) = (await admin.reads("status"))["problems"]
        assert (problem["severity"], await admin.verdict()) == ("warning", "WARNING")
        assert "may hold disks of VM" in problem["detail"]
        assert f"pathfleet storage retire {wwid}" in problem["remedy"]
        await admin.types(f"{ending.format(wwid=wwid, id=problem['id'])} --yes")
        await asyncio.sleep(60)
        assert (await admin.reads("status"))["problems"] == []

    rehearse((files("pathfleet.lab") / "topologies/nvme.toml").read_text(), work)


@pytest.mark.long_table
@pytest.mark.parametrize("pause", [5, 1])
def test_the_warning_about_the_namespace_of_a_stopped_guest_has_its_reason_from_the_start(receivers, pause):
    async def work(admin):
        await admin.types(f"alerts routes add chat {CHAT}")
        admin.demo.workload.add_disk(101, "spare", "pve1")
        await asyncio.sleep(35)
        admin.demo.workload.stop(101)
        await performs(admin, f"{pause} unmap")
        titles = []
        for _ in range(20):
            await asyncio.sleep(0.5)
            titles += [problem["title"] for problem in await admin.problems()]
        await asyncio.sleep(150)
        (message,) = receivers.accepted[CHAT]
        assert ([title for title in titles if "Removed" in title], "It may hold disks of VM 101" in message.text) == (
            [],
            True,
        )

    rehearse(site("nvme"), work)


def test_a_script_can_still_retire_a_forgotten_namespace():
    async def work(admin):
        await performs(admin, "10 unmap 45 restart")
        assert await expecting(admin) == []
        retired = await admin.types(f"storage retire {admin.wwid('spare')} --yes")
        assert "no change" in retired.err
        assert "blacklist" not in retired.out + retired.err

    rehearse(site("nvme"), work)


def test_the_name_of_a_retired_map_leads_to_no_command_that_fails():
    async def work(admin):
        device = (await admin.reads(f"maps {admin.wwid('spare')}"))["device"]
        await admin.types(f"storage retire {admin.wwid('spare')} --yes")
        await asyncio.sleep(40)
        page = (await admin.types(f"status {device}")).out
        assert ("was removed" in page, "`pathfleet status" in page) == (True, False), page

    rehearse(site("fc"), work)


def test_decommissioning_a_controller_keeps_the_lost_namespace_of_another_subsystem():
    async def work(admin):
        await performs(admin, "open@pve1 40 unmap")
        await admin.breaks("main", "logout", wait=10)
        plan = await admin.reads("accept nvme-controller-gone:pve1 --decommission --yes")
        assert plan["steps"][0].startswith("Forget 1 LUN")
        assert await expecting(admin) == ["pve1"]

    rehearse(site("nvme"), work)


@pytest.mark.long_table
@pytest.mark.parametrize("fault", ["dead", "hung"])
def test_a_dead_unused_lun_stays_a_warning_while_multipathd_does_not_work(receivers, fault):
    async def work(admin):
        await admin.types(f"alerts routes add chat {CHAT}")
        await performs(admin, "30 unmap 60")
        await admin.breaks("pve2", fault, wait=70)
        await admin.repairs("pve2", fault, wait=30)
        assert {message.severity for message in receivers.accepted[CHAT]} == {"warning"}

    rehearse(site("fc", hosts=2), work)


@pytest.mark.long
def test_an_outage_soon_after_the_loss_of_an_unused_lun_gets_one_page_that_names_it(receivers):
    async def work(admin):
        await admin.types(f"alerts routes add chat {CHAT}")
        await performs(admin, "30 unmap 70")
        await admin.breaks("data", "unmap", wait=60)
        (page,) = (message for message in receivers.accepted[CHAT] if message.severity == "error")
        assert "is not presented" in page.text or "are not presented" in page.text
        assert admin.wwid("data") in page.alerts[0].luns

    rehearse(site("fc", hosts=2), work)
