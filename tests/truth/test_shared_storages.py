"""A shared storage expects its LUNs on each of its nodes, even if storage.cfg does not name them."""

import asyncio

import pytest

from pathfleet.lab.storage.lvm import Volume
from tests.truth.admin import FC, NVME, rehearse, site
from tests.truth.storages import PURE, SHARED_LVM, removes_in_order, write

CODE = "storage-not-mapped"
PROD = "lvm: prod\n\tvgname data\n\tshared 1\n"


def without_pve3(work, array=FC):
    """Run `work` where pve3 never had the LUN `spare` of storage `prod`, whose only guest runs on pve2."""

    async def prepared(admin):
        wwid, kernel = admin.wwid("spare"), admin.demo.san.node("pve2").kernel
        volume = Volume("vm-200-disk-0", 1 << 22, ("pve-vm-200",), {"pve2"}, guest=True)
        admin.demo.groups.add("data", wwid, 1 << 30).volumes[volume.name] = volume
        device = kernel.maps.get(wwid) or next(head for head in kernel.nvme.heads.values() if head.wwid == wwid)
        device.open = True

        def stop_guest():
            volume.active.clear()
            device.open = False

        await write(admin, "storage.cfg", PROD)
        await asyncio.sleep(70)
        assert await state(admin, "spare", "pve3") == "missing"
        await work(admin, stop_guest)

    rehearse(site(array) + 'hosts = ["pve1", "pve2"]', prepared)


async def state(admin, lun, node):
    rows = {row["wwid"]: row["nodes"] for row in (await admin.reads("status"))["luns"]}
    return rows.get(admin.wwid(lun), {}).get(node, {}).get("state")


async def codes(admin):
    return [problem["code"] for problem in (await admin.reads("status"))["problems"]]


@pytest.mark.long_table
@pytest.mark.parametrize("array", [FC, NVME], ids=["fc", "nvme"])
def test_a_node_that_never_had_the_lun_is_a_warning_until_the_storage_is_restricted(array):
    async def work(admin, _):
        status = await admin.reads("status")
        (problem,) = status["problems"]
        assert (problem["code"], problem["severity"], problem["nodes"]) == (CODE, "warning", ["pve3"])
        assert [line["severity"] for line in status["harm"]] == ["warning"]
        assert "missing=1;0;;" in (await admin.types("status --one-line", code=1)).out
        await admin.types("maintenance start fabric:A --reason firmware --for 1h --yes")
        await admin.breaks("switch-a")
        await admin.repairs("switch-a", wait=120)
        await admin.types("maintenance end fabric:A")
        await admin.types("config set no-path-retry=24 --yes")
        await asyncio.sleep(120)
        await admin.types("config status")
        assert await codes(admin) == [CODE]
        command = "pathfleet storage set prod nodes=pve1,pve2"
        assert f"`{command}`" in problem["remedy"]
        await admin.types(command)
        await asyncio.sleep(2)
        assert await admin.verdict() == "OK"

    without_pve3(work, array)


@pytest.mark.long
def test_the_expectation_outlasts_the_last_guest_and_every_agent():
    async def work(admin, stop_guest):
        stop_guest()
        await asyncio.sleep(60)
        for host, meanwhile in (("pve2", "missing"), ("pve3", "unknown")):
            await admin.breaks(host, "agent", wait=240)
            assert all(problem["severity"] != "error" for problem in await admin.problems())
            assert await state(admin, "spare", "pve3") == meanwhile
            await admin.repairs(host, "agent")
        await admin.restarts("pve1")
        assert await codes(admin) == [CODE]

    without_pve3(work)


@pytest.mark.long
def test_a_retired_lun_is_expected_nowhere():
    async def work(admin, stop_guest):
        stop_guest()
        await asyncio.sleep(40)
        await admin.types(f"storage retire {admin.wwid('spare')} --force --yes")
        await asyncio.sleep(30)
        assert await codes(admin) == []

    without_pve3(work)


def test_a_lost_lun_stays_an_error():
    async def work(admin, _):
        await admin.loses("spare", "pve1")
        assert (await admin.problem("luns-missing"))["nodes"] == ["pve1"]
        assert "missing=1;;0;" in (await admin.types("status --one-line", code=2)).out

    without_pve3(work)


def test_the_remedy_for_a_lost_base_has_the_command_that_restricts_its_storage():
    async def work(admin):
        base = f"multipath: san\n\nlvm: prod\n\tvgname prod\n\tshared 1\n\tbase san:{admin.wwid('spare')}\n"
        await write(admin, "storage.cfg", base)
        await admin.loses("spare", "pve3")
        assert "`pathfleet storage set prod nodes=pve1,pve2`" in (await admin.problem("luns-missing"))["remedy"]

    rehearse(site(), work)


def test_a_lun_whose_map_and_disks_were_removed_is_missing():
    async def work(admin):
        await write(admin, "storage.cfg", SHARED_LVM)
        await removes_in_order(admin, "vm1", "pve3")
        await asyncio.sleep(60)
        assert await state(admin, "vm1", "pve3") == "missing"
        assert await codes(admin) == [CODE]
        await write(admin, "storage.cfg", f"{SHARED_LVM}\nlvm: test\n\tvgname vm2\n\tshared 1\n")
        await removes_in_order(admin, "vm2", "pve2")
        await asyncio.sleep(60)
        alerts = (await admin.types("alerts list -o json", code=1)).out
        assert "run `pathfleet storage set prod nodes=pve1,pve2`." in alerts
        assert "run `pathfleet storage set test nodes=pve1,pve3`." in alerts

    rehearse(site(), work)


async def usability(admin, name, code):
    """Return the state of a storage by node, after comparing all forms of the answer."""
    storage = (await admin.reads(f"status {name}", code=0)).get("storage")
    assert storage
    assert storage["text"] in (await admin.types(f"status {name}")).out
    assert storage["text"] in (await admin.types(f"status {name} --one-line", code=code)).out
    states = [node["state"] for node in storage["nodes"]]
    assert storage["usable"] == (bool(states) and set(states) <= {"usable", "degraded"})
    return states


@pytest.mark.long
def test_the_status_of_a_storage_tells_where_it_is_usable():
    async def work(admin, _):
        assert await usability(admin, "prod", 1) == ["usable", "usable", "unusable"]
        await admin.types("storage set prod nodes=pve1,pve2")
        await asyncio.sleep(2)
        assert await usability(admin, "prod", 0) == ["usable", "usable"]
        await admin.breaks("pve2", "agent")
        assert await usability(admin, "prod", 3) == ["usable", "unknown"]
        await admin.repairs("pve2", "agent")
        await admin.breaks("switch-a")
        assert await usability(admin, "prod", 1) == ["degraded", "degraded"]
        await admin.breaks("switch-b")
        assert await usability(admin, "prod", 2) == ["unusable", "unusable"]

    without_pve3(work)


@pytest.mark.long
def test_a_storage_whose_io_failed_in_an_outage_is_critical_until_that_is_acknowledged():
    async def work(admin):
        await write(admin, "storage.cfg", SHARED_LVM)
        await admin.breaks("vm1", "unmap", "pve2", wait=200)
        await admin.repairs("vm1", "unmap", "pve2", wait=70)
        assert await usability(admin, "prod", 2) == ["usable", "unknown", "usable"]
        await admin.types("accept io-failed:cluster --acknowledge --yes --reason checked")
        await asyncio.sleep(2)
        assert await usability(admin, "prod", 0) == ["usable"] * 3

    rehearse(site(), work)


def test_a_storage_with_several_luns_or_none_has_a_status():
    async def work(admin):
        groups = admin.demo.groups.by_name
        groups["vm1"].disks |= groups.pop("vm2").disks
        await write(admin, "storage.cfg", f"{SHARED_LVM}\n{PURE}{PROD.replace('prod', 'idle')}\nnfs: off\n\tdisable\n")
        await asyncio.sleep(70)
        assert len((await admin.reads("status prod"))["storage"]["luns"]) == 2
        for _ in ("from the agent", "from the store"):
            assert await usability(admin, "prod", 0) == ["usable"] * 3
            assert await usability(admin, "pure", 3) == ["unknown"] * 3
            assert await usability(admin, "idle", 3) == ["unknown"] * 3
            assert await usability(admin, "off", 3) == []
            await admin.breaks("pve1", "agent", wait=1)

    rehearse(site(), work)


def test_an_unshared_storage_follows_the_luns_of_its_node():
    async def work(admin):
        await write(admin, "storage.cfg", "lvm: own\n\tvgname vm1\n\tnodes pve1\n")
        await asyncio.sleep(5)
        assert await usability(admin, "own", 0) == ["usable"]
        await admin.breaks("array1")
        assert await usability(admin, "own", 2) == ["unusable"]

    rehearse(site(hosts=2), work)
