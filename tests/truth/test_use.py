"""Alerts, `impact`, guards and `status LUN` agree on whether a LUN is in use, needed or unused."""

import asyncio

import pytest

from tests.truth.admin import rehearse, site
from tests.truth.receivers import add_pager

pytestmark = pytest.mark.system


async def uses(admin, lun, code=0):
    return [node["use"] for node in (await admin.reads(f"status {admin.wwid(lun)}", code=code))["nodes"]]


@pytest.mark.long
def test_a_program_that_the_failure_ended_counts_until_the_lun_works_again():
    async def work(admin):
        await asyncio.sleep(60)
        assert await uses(admin, "spare") == ["unused", "unused"]
        admin.demo.workload.open("postgres", "spare", "pve1")
        await asyncio.sleep(60)
        assert await uses(admin, "spare") == ["in-use", "needed"]
        assert (
            "pve2: not in use, but needed as a standby for pve1"
            in (await admin.types(f"status {admin.wwid('spare')}")).out
        )

        await admin.breaks("spare", "unmap", "pve1")
        admin.demo.workload.close("postgres", "spare", "pve1")
        await asyncio.sleep(60)
        await admin.restarts("pve1")
        await asyncio.sleep(60)
        assert (await uses(admin, "spare", None))[0] == "needed"
        assert "last in use by: program postgres" in (await admin.reads("status", code=None))["harm"][0]["text"]
        preview = await admin.types(f"storage retire {admin.wwid('spare')} --dry-run", code=None)
        assert "on pve1, the LUN is needed by postgres, which used it last" in preview.out + preview.err

        await admin.repairs("spare", "unmap", "pve1", wait=90)
        assert await uses(admin, "spare", None) == ["unused", "unused"]

    rehearse(site(hosts=2), work)


def test_the_source_of_a_moved_disk_is_no_impact_but_stays_protected(receivers):
    async def work(admin):
        await add_pager(admin)
        admin.demo.workload.move_disk(101, "vm1", "vm2")
        await asyncio.sleep(60)
        refusal = await admin.types("storage free vm1:vm-101-disk-0 --yes", on="pve2", code=None)
        assert "is active on node pve1" in refusal.err
        lookup = await admin.types("status /dev/vm1/vm-101-disk-0")
        assert "LUN vm1 is not in use on pve1, but needed by storage vm1." in lookup.out

        await admin.breaks("vm1", "unmap", "pve1", wait=60)
        (page,) = receivers.pages()
        assert "LUN vm1 is not in use on pve1, but needed by storage vm1." in page.text
        assert "VM 101" not in page.title + page.text
        assert "volume group" not in page.title + page.text

    rehearse(site(hosts=2), work)


def test_impact_says_what_needs_luns_that_are_not_in_use():
    async def work(admin):
        admin.demo.workload.stop(101)
        await asyncio.sleep(60)
        answer = await admin.reads("impact pve1/host1 pve1/host2", code=2)
        assert (answer["answer"], answer["users"]) == ("no", [])
        assert "are not in use on pve1, but needed by storage vm1 and vm2." in answer["cautions"][0]

    rehearse(site(hosts=2), work)
