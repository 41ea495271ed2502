"""Agents of a lab find two writers, stale devices and full thin pools, and take no failover for two writers."""

import asyncio

import pytest

from pathfleet.core.report.log_events import KEPT_SECONDS
from tests.truth.admin import rehearse, site
from tests.truth.receivers import CHAT, add_pager


async def ends(admin, code):
    await admin.until(lambda problems: all(problem["code"] != code for problem in problems), seconds=60)


@pytest.mark.long_table
@pytest.mark.parametrize("fault", ["mount", "thin"])
@pytest.mark.parametrize("head_start", [0, 47, 200])
def test_two_writers_page_within_45_seconds(fault, head_start, receivers):
    async def work(admin):
        await add_pager(admin)
        await admin.breaks("vm1", fault, "pve2", wait=head_start)
        await admin.breaks("vm1", fault, "pve3", wait=45)
        (message,) = receivers.pages()
        assert message.title.endswith("on LUN vm1 is in use on pve2 and pve3")
        assert not head_start or "reboot pve2 if it was fenced, else stop using it on pve3." in message.text
        (problem,) = await admin.problems("two-writers")
        assert (problem["severity"], problem["nodes"]) == ("error", ["pve2", "pve3"])
        assert not head_start or "On pve3, " in problem["remedy"]
        assert problem["title"] in (await admin.types("doctor", code=None)).out
        page = (await admin.types("status vm1", code=None)).out
        assert "has two writers" in page
        assert "on pve2 and pve3" in page.partition("ON THE LUN")[2]
        await admin.repairs("vm1", fault, "pve3", wait=0)
        await ends(admin, "two-writers")

    rehearse(site(), work)


@pytest.mark.long_table
@pytest.mark.parametrize("is_killed", [False, True])
def test_a_failover_is_never_two_writers(is_killed, receivers):
    async def work(admin):
        await add_pager(admin)
        await admin.breaks("vm1", "mount", "pve2", wait=70)
        await admin.breaks("pve3", "agent", wait=1)
        if is_killed:
            await admin.breaks("pve2", wait=0)
        else:
            await admin.repairs("vm1", "mount", "pve2", wait=0)
        await admin.breaks("vm1", "mount", "pve3", wait=0)
        await admin.repairs("pve3", "agent", wait=0)  # so it reports at once, beside the old report of pve2
        for _ in range(25):
            await asyncio.sleep(2)
            assert not await admin.problems("two-writers")
        assert "two-writers" not in receivers.open_incidents()
        await asyncio.sleep(200)  # until the report of a killed node is stale
        assert not await admin.problems("two-writers")
        assert "mounted at /mnt/shared on pve3" in (await admin.types("status vm1", code=None)).out

    rehearse(site(), work)


def test_a_stale_device_rules_out_a_migration_target():
    async def work(admin):
        await admin.breaks("vm1", "stale", "pve2", wait=35)
        (problem,) = await admin.problems("stale-device")
        assert (problem["severity"], problem["nodes"]) == ("warning", ["pve2"])
        assert "`dmsetup remove vm1-vm--101--disk--0`" in problem["remedy"]
        (guest,) = (await admin.reads("impact pve1"))["destinations"]
        assert (guest["able"], guest["reasons"]) == (["pve3"], {"pve2": "stale-device"})
        assert "a stale device" in (await admin.types("status 101", code=None)).out
        await admin.repairs("vm1", "stale", "pve2", wait=0)
        await ends(admin, "stale-device")

    rehearse(site(), work)


def test_a_full_pool_is_named_until_it_has_space(receivers):
    async def work(admin):
        await add_pager(admin)
        await admin.breaks("vm1", "thin", "pve2", wait=0)
        await admin.breaks("vm1", "exhausted", "pve2", wait=100)
        await admin.restarts("pve2")
        assert (await admin.problem("thin-pool-full"))["title"] == "The thin pool thin/data is full on pve2"
        assert "thin pool thin/data is full" in (await admin.types("status 102", code=None)).out
        assert [message.title.partition("error: ")[2] for message in receivers.pages()] == [
            "The thin pool thin/data is full on pve2",
            "VM 102 (mail) on pve2 is paused after an I/O error",
        ]
        assert "VM 102" in receivers.pages()[0].text.splitlines()[1]
        await admin.repairs("vm1", "exhausted", "pve2", wait=0)
        await ends(admin, "thin-pool-full")

    rehearse(site(hosts=2), work)


@pytest.mark.long
def test_a_failed_pool_is_an_error_until_it_is_writable():
    async def work(admin):
        await admin.breaks("vm1", "thin", "pve2", wait=0)
        host = admin.demo.san.node("pve2")
        number = f"252:{host.kernel.maps[admin.wwid('vm1')].minor}"
        host.journal.of_kernel(f"device-mapper: thin: {number}: switching pool to read-only mode")
        await asyncio.sleep(KEPT_SECONDS + 120)
        problem = await admin.problem("thin-pool-failed")
        assert (problem["severity"], problem["title"]) == ("error", "The thin pool thin/data has failed on pve2")
        assert "has a failed thin pool" in (await admin.types("status vm1", code=None)).out
        host.journal.of_kernel(f"device-mapper: thin: {number}: switching pool to write mode")
        await ends(admin, "thin-pool-failed")

    rehearse(site(hosts=2), work)


def test_a_pool_stays_full_while_its_node_is_silent():
    async def work(admin):
        await admin.breaks("vm1", "thin", "pve2", wait=0)
        await admin.breaks("vm1", "exhausted", "pve2", wait=100)
        await admin.breaks("pve2", "agent", wait=200)
        assert await admin.verdict() == "CRITICAL"
        assert (await admin.problem("thin-pool-full"))["detail"].endswith("by the last report of pve2")
        await admin.repairs("vm1", "exhausted", "pve2", wait=0)
        await admin.repairs("pve2", "agent", wait=0)
        await ends(admin, "thin-pool-full")

    rehearse(site(hosts=2), work)


def subjects_of_ends(receivers, kind):
    ends = (sent for sent in receivers.accepted[CHAT] if sent.event == "end" and sent.alerts[0].kind == kind)
    return [sent.title for sent in ends]


@pytest.mark.long
def test_a_writer_that_falls_silent_is_no_repair(receivers):
    async def work(admin):
        await admin.types(f"alerts routes add chat {CHAT}")
        await admin.breaks("vm1", "mount", "pve2", wait=0)
        await admin.breaks("vm1", "mount", "pve3", wait=60)
        await admin.breaks("pve3", "agent", wait=400)
        assert not subjects_of_ends(receivers, "two-writers")
        problem = await admin.problem("two-writers")
        assert problem["severity"] == "error"
        assert problem["detail"].endswith("by the last report of pve3")
        await admin.repairs("vm1", "mount", "pve3", wait=0)
        await admin.repairs("pve3", "agent", wait=150)
        (subject,) = subjects_of_ends(receivers, "two-writers")
        assert "Resolved" in subject

    rehearse(site(), work)


@pytest.mark.long
def test_a_stale_device_whose_evidence_is_gone_is_not_called_resolved(receivers):
    async def work(admin):
        await admin.types(f"alerts routes add chat {CHAT}")
        await admin.breaks("vm1", "stale", "pve2", wait=200)
        await admin.breaks("pve1", "agent", wait=400)
        (subject,) = subjects_of_ends(receivers, "stale-device")
        assert "Closed" in subject

    rehearse(site(), work)


@pytest.mark.long
def test_a_pool_on_a_queueing_map_is_advice_until_it_blocks_multipathd(receivers):
    async def work(admin):
        await add_pager(admin)
        await admin.types("config import --yes")
        await admin.types("config set --overrides no-path-retry=30 --yes")
        await admin.breaks("vm1", "thin", "pve2", wait=200)
        assert "under the thin pool thin/data on pve2" in (await admin.types("doctor", code=None)).out
        assert not receivers.pages()
        await admin.breaks("pve2", "hung", wait=5)
        await admin.breaks("vm1", "unmap", "pve2", wait=100)
        (page,) = (page.text for page in receivers.pages() if "error: " in page.title)
        assert f"First step: once the LUN is back, run `dmsetup message {admin.wwid('vm1')} 0 reinstate_path" in page
        assert "thin pool thin/data" in page

    rehearse(site(hosts=2), work)
