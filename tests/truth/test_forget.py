"""A forgotten node returns only with its agent."""

import asyncio

import pytest

from tests.truth.admin import rehearse, site


@pytest.mark.parametrize("fault", ["break", "agent"])
def test_an_executor_does_not_bring_a_forgotten_node_back(fault):
    async def work(admin):
        async def nodes():
            return {each["node"]: each for each in (await admin.reads("status"))["nodes"]}

        await admin.types(f"config lun add {admin.wwid('vm1')} --no-canary --yes")
        await admin.breaks("pve2", fault, wait=45)
        assert (admin.directory / "pve2.executor").exists() == (fault == "agent")
        await admin.types("store forget pve2 --yes")
        await asyncio.sleep(70)
        assert [*await nodes()] == ["pve1"]
        await admin.repairs("pve2", fault)
        assert (await nodes())["pve2"]["apply"]["digest"]

    rehearse(site(hosts=2), work)


FREE = "storage free vm2:vm-102-disk-0 --yes"


def test_the_guests_of_a_forgotten_node_keep_their_disks():
    async def work(admin):
        await admin.breaks("pve2", "agent", wait=45)
        assert "VM 102" in (await admin.types(FREE, code=69)).err
        assert "VM 102" in (await admin.types("store forget pve2", answers="n", code=69)).err
        assert "VM 102" in (await admin.types("store forget pve2 --yes")).err
        await asyncio.sleep(45)
        refused = (await admin.types(FREE, code=69)).err
        assert "VM 102" in refused
        assert "verify that the node is off" in refused
        assert "VM 102" in (await admin.types(f"{FREE} --force --dry-run")).err
        assert "VM 102" in (await admin.types("storage activate vm2:vm-102-disk-0", code=69)).err
        await admin.types("storage activate vm2:vm-102-disk-0 --fenced --dry-run")
        await admin.types("storage activate vm2:vm-100-disk-0 --dry-run")
        for command in ("impact fabric:B", "maintenance start fabric:B --for 1h --reason x --dry-run"):
            answer = (await admin.types(command, code=None)).out
            assert "leaves out VM 102" in answer
            assert "--force" not in answer
        await admin.types("store forget pve2 --force --yes")
        await admin.types(FREE)

    rehearse(site(hosts=2), work)


@pytest.mark.long
def test_a_report_without_multipathd_rules_out_no_guest_until_the_node_is_back():
    async def work(admin):
        await admin.breaks("pve2", "dead", wait=70)
        await admin.breaks("pve2", "agent", wait=45)
        assert "may be in use" in (await admin.types(f"{FREE} --without pve2", code=69)).err
        await admin.types("store forget pve2 --yes")
        assert "may be in use" in (await admin.types(FREE, code=69)).err
        await admin.types("store show pathfleet-last-users.json")
        await admin.repairs("pve2", "dead")
        await admin.repairs("pve2", "agent")
        await asyncio.sleep(45)
        assert "is active on node pve2" in (await admin.types(FREE, code=69)).err
        assert '"nodes":{}' in (await admin.types("store show pathfleet-last-users.json")).out

    rehearse(site(hosts=2), work)


def test_a_guest_that_another_node_reported_no_longer_counts_for_the_forgotten_one():
    async def work(admin):
        await admin.breaks("pve2", wait=45)
        await admin.types("store forget pve2 --yes")
        disks = [admin.demo.groups.by_name[group].volumes["vm-102-disk-0"] for group in ("vm1", "vm2")]
        for hosts in ({"pve1"}, set()):
            await admin.types(FREE, code=69)
            for disk in disks:
                disk.active = hosts
            await admin.types("storage activate vm2:vm-100-disk-0")  # the lab then writes the files of the host again
            await asyncio.sleep(70)
        await admin.types(FREE)

    rehearse(site(hosts=2), work)
