"""A node is fenced or crashes. No advice harms the node that has taken over, and one outage pages once."""

import asyncio

import pytest

from tests.truth.admin import add_file, rehearse, site
from tests.truth.receivers import PAGER, add_pager


def kinds_paged(receivers):
    return [message.alerts[0].kind for message in receivers.pages()]


def rejects_a_write(admin, node):
    """Log what the kernel of a fenced node logs at its next write to the file system on vm1."""
    host = admin.demo.san.node(node)
    device = f"dm-{host.kernel.maps[admin.wwid('vm1')].minor}"
    request = "sector 2048 op 0x1:(WRITE) flags 0x800 phys_seg 1 prio class 2"
    host.journal.of_kernel(f"reservation conflict error, dev {device}, {request}")


@pytest.mark.long
def test_a_node_whose_writes_are_rejected_is_no_writer(receivers):
    async def work(admin):
        await add_pager(admin)
        await admin.breaks("vm1", "mount", "pve2", wait=40)
        rejects_a_write(admin, "pve2")
        await asyncio.sleep(10)
        await admin.breaks("vm1", "mount", "pve3", wait=60)
        (problem,) = await admin.problems("io-failed")
        assert not kinds_paged(receivers)
        assert problem["action"].endswith("reboot the node if it was fenced")

    rehearse(site(), work)


@pytest.mark.long
def test_the_keys_are_the_first_question_about_an_idle_fenced_node(receivers):
    async def work(admin):
        await add_pager(admin)
        for number in (2, 3):
            add_file(admin, f"pve{number}", f"defaults {{\n\treservation_key 0x{number}\n}}\n")
            await admin.multipathd(f"pve{number}").reconfigure()
            await admin.restarts(f"pve{number}")
        await admin.breaks("vm1", "mount", "pve2", wait=70)
        await admin.breaks("vm1", "mount", "pve3", wait=45)
        (message,) = receivers.pages()
        assert "First step: read the reservation keys" in message.text
        remedy = (await admin.problem("two-writers"))["remedy"]
        assert remedy.startswith(f"First run `mpathpersist --in -k /dev/mapper/{admin.wwid('vm1')}` on pve3")
        assert "On pve3" not in remedy

    rehearse(site(), work)


@pytest.mark.long
def test_two_writers_stay_when_one_is_silent_and_the_agent_of_the_other_restarts():
    async def work(admin):
        await admin.breaks("vm1", "mount", "pve2", wait=0)
        await admin.breaks("vm1", "mount", "pve3", wait=45)
        await admin.breaks("pve3", "agent", wait=10)
        await admin.restarts("pve2")
        await asyncio.sleep(15)
        assert await admin.problems("two-writers")

    rehearse(site(), work)


@pytest.mark.long_table
@pytest.mark.parametrize("fault", ["break", "drop"])
def test_a_crash_during_an_outage_is_no_second_page(fault, receivers):
    async def work(admin):
        await add_pager(admin)
        await admin.breaks("pve2-hba0", fault, wait=0)
        await admin.breaks("pve2-hba1", fault, wait=60)
        await admin.breaks("pve2", wait=200)
        assert await admin.problems("last-report-failed")
        assert [message.event for message in receivers.accepted[PAGER]] == ["begin"]
        await admin.repairs("pve2-hba0", fault, wait=0)
        await admin.repairs("pve2-hba1", fault, wait=0)
        await admin.repairs("pve2", wait=200)
        assert not receivers.open_incidents()

    rehearse(site(), work)


@pytest.mark.long
def test_an_outage_that_a_crash_has_kept_from_paging_pages(receivers):
    async def work(admin):
        await add_pager(admin)
        await admin.breaks("pve2-hba0", wait=0)
        await admin.breaks("pve2-hba1", wait=10)
        await admin.breaks("pve2", wait=120)
        assert len(receivers.pages()) == 1

    rehearse(site(), work)
