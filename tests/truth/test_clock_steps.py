"""Whole agents whose clocks are set during and after faults."""

import asyncio

import pytest

from tests.truth.admin import rehearse, site
from tests.truth.receivers import CHAT, PAGER, add_pager

pytestmark = pytest.mark.system
HOUR = 3600


def step_clocks(seconds):
    asyncio.get_running_loop().ahead += seconds


async def cut_off(admin, seconds):
    await admin.breaks("pve2-hba0", wait=0)
    await admin.breaks("pve2-hba1", wait=seconds)


async def repair(admin, seconds):
    await admin.repairs("pve2-hba0", wait=0)
    await admin.repairs("pve2-hba1", wait=seconds)


@pytest.mark.long
def test_the_outage_after_a_step_back_is_paged(receivers):
    async def work(admin):
        await add_pager(admin)
        await cut_off(admin, 70)
        await repair(admin, 35)
        step_clocks(-HOUR)
        await asyncio.sleep(120)
        assert "node" not in receivers.open_incidents()
        await cut_off(admin, 60)
        assert len(receivers.pages()) == 2

    rehearse(site(hosts=2), work)


@pytest.mark.long_table
@pytest.mark.parametrize("step", [-HOUR, HOUR])
def test_an_outage_across_a_step_has_no_false_duration(receivers, step):
    async def work(admin):
        await add_pager(admin)
        await cut_off(admin, 60)
        step_clocks(step)
        await asyncio.sleep(30)
        await repair(admin, 120)
        (page,) = receivers.pages()
        (end,) = (sent for sent in receivers.accepted[PAGER] if (sent.event, sent.key) == ("end", page.key))
        assert "an unknown time, because a clock was set" in end.text
        assert ", after " not in end.text
        history = (await admin.types("history --outages")).out + (await admin.types("history --changes")).out
        assert "no alert sent" not in history
        assert "no path for 61 min" not in history

    rehearse(site(hosts=2), work)


@pytest.mark.long_table
@pytest.mark.parametrize("step", [-HOUR, HOUR])
def test_io_that_failed_just_before_a_step_is_paged(receivers, step):
    async def work(admin):
        await admin.types("config set no-path-retry=fail --yes --force")
        await add_pager(admin)
        await asyncio.sleep(60)
        await cut_off(admin, 70)
        await repair(admin, 12)
        step_clocks(step)
        await asyncio.sleep(60)
        assert "io-failed" in receivers.open_incidents()

    rehearse(site(hosts=2), work)


@pytest.mark.parametrize("fault", [("switch-a", "break"), ("store", "store")], ids=lambda fault: fault[0])
def test_a_step_back_does_not_hold_a_waiting_message(receivers, fault):
    async def work(admin):
        await admin.types(f"alerts routes add chat {CHAT}")
        await asyncio.sleep(10)
        await admin.breaks(*fault, wait=40)
        step_clocks(-HOUR)
        await asyncio.sleep(150)
        assert [sent.event for sent in receivers.accepted[CHAT]] == ["begin"]

    rehearse(site(hosts=2), work)
