"""An outage pages only if something misses the LUN, and all outputs agree on that."""

import asyncio

import pytest

from tests.truth.admin import FC, NVME, rehearse, site
from tests.truth.receivers import CHAT, PAGER, add_pager

pytestmark = pytest.mark.system


async def with_program(admin):
    await add_pager(admin)
    admin.demo.workload.open("postgres", "spare", "pve1")
    await asyncio.sleep(70)


@pytest.mark.long
def test_an_unused_lun_is_one_warning_until_it_gets_a_user(receivers):
    async def work(admin):
        await admin.types(f"alerts routes add chat {CHAT}")
        await add_pager(admin)
        await asyncio.sleep(60)
        await admin.breaks("spare", "unmap", wait=100)
        assert not receivers.accepted[CHAT]
        await asyncio.sleep(60)
        (warning,) = receivers.accepted[CHAT]
        assert warning.severity == "warning"
        assert "No known user" in warning.title
        for text in (warning.text, (await admin.types("status", code=None)).out):
            assert "no known user" in text
            assert "I/O" not in text
        assert "failed=1;0;;" in (await admin.types("status --one-line", code=1)).out
        night = (await admin.types("history --outages")).out
        assert "no known user" in night
        assert "is not presented to any node, ongoing" in night

        await admin.breaks("pve1", "agent", wait=100)
        await admin.repairs("pve1", "agent", wait=70)
        problem = await admin.problem("lun-not-served")
        await admin.types(f"accept {problem['id']} --acknowledge --reason snapshot --yes")
        assert not receivers.accepted[PAGER]
        admin.demo.workload.open("postgres", "spare", "pve2")
        await asyncio.sleep(60)
        assert len(receivers.pages()) == 1
        assert await admin.verdict() == "CRITICAL"

    rehearse(site(hosts=2) + '[defaults]\nno_path_retry = "fail"', work)


@pytest.mark.parametrize("array", [FC, NVME], ids=["fc", "nvme"])
@pytest.mark.parametrize("stops_first", [True, False])
def test_a_user_that_stops_around_a_failure_pages_only_if_it_stopped_afterward(receivers, array, stops_first):
    async def work(admin):
        await with_program(admin)
        if stops_first:
            admin.demo.workload.close("postgres", "spare", "pve1")
            await asyncio.sleep(2)
        await admin.breaks("spare", "unmap", wait=0.1 if array == NVME else 2)
        admin.demo.workload.close("postgres", "spare", "pve1")
        await asyncio.sleep(58)
        assert bool(receivers.pages()) != stops_first
        await admin.repairs("spare", "unmap", wait=70)
        assert bool(receivers.accepted[PAGER]) != stops_first

    rehearse(site(array, hosts=1), work)


@pytest.mark.parametrize("was_used", [True, False])
def test_a_lun_that_is_absent_after_a_boot_pages_if_it_was_in_use(receivers, was_used):
    async def work(admin):
        await (with_program if was_used else add_pager)(admin)
        admin.demo.workload.close("postgres", "spare", "pve1")
        await asyncio.sleep(60)
        await admin.breaks("pve1", wait=5)
        await admin.breaks("spare", "unmap", "pve1", wait=5)
        await admin.repairs("pve1", wait=250)
        assert bool(receivers.pages()) == was_used

    rehearse(site(hosts=1), work)
