"""An outage lasts until the guest runs again, in every output. Other pauses are no outage."""

import asyncio
import re
import time

import pytest

from tests.truth.admin import NVME, rehearse, site
from tests.truth.readers import shows_stuck
from tests.truth.receivers import CHAT

#: The commands of Proxmox VE, as those of the lab.
QM = {"resume": "lab resume-guest", "stop": "lab stop-guest", "start": "lab start-guest"}
WEB = "VM 101 (web)"


async def add_chat(admin):
    await admin.types(f"alerts routes add chat {CHAT}")
    await asyncio.sleep(60)


async def follow_remedy(admin, code):
    """Run the `qm` commands that a problem prints."""
    remedy = (await admin.problem(code))["remedy"]
    for verb, guest in re.findall(rf"qm ({'|'.join(QM)}) ([0-9]+)", remedy):
        await admin.types(f"{QM[verb]} {guest}")


async def seconds_without_io(admin):
    guests = (await admin.reads("report --since 1d"))["availability"]["guests"]
    return {guest["name"]: guest["without-io-seconds"] for guest in guests if guest["without-io-seconds"]}


def ends(receivers):
    return [sent for sent in receivers.accepted[CHAT] if sent.event == "end"]


@pytest.mark.long_table
@pytest.mark.parametrize("delay", [3, 0, 7])
def test_the_outage_of_a_full_pool_ends_when_its_guest_is_resumed(delay, receivers):
    async def work(admin):
        await add_chat(admin)
        await admin.breaks("vm1", "thin", "pve1", wait=40 + delay)
        began = time.monotonic()
        await admin.breaks("vm1", "exhausted", "pve1", wait=130)
        assert (await admin.problem("guest-paused"))["remedy"].startswith("First repair the thin pool")

        await admin.repairs("vm1", "exhausted", "pve1", wait=200 + delay)
        (end_of_pool,) = ends(receivers)
        assert WEB in end_of_pool.text
        assert "qm resume 101" in end_of_pool.text
        assert await admin.verdict() == "CRITICAL"
        assert "qm resume 101" in (await admin.types("status")).out
        assert all((await shows_stuck(admin.demo, "101")).values())
        headline = (await admin.types("status 101", code=None)).out.splitlines()[0]
        assert ("paused" in headline, "optimal" in headline) == (True, False)

        await follow_remedy(admin, "guest-paused")
        stopwatch = time.monotonic() - began
        await asyncio.sleep(200)
        assert await admin.verdict() == "OK"
        assert not any((await shows_stuck(admin.demo, "101")).values())
        _, end_of_pause = ends(receivers)
        assert "Resolved" in end_of_pause.title
        assert WEB in end_of_pause.text
        assert await seconds_without_io(admin) == {WEB: pytest.approx(stopwatch, abs=10)}

    rehearse(site(hosts=2), work)


@pytest.mark.long
def test_only_the_guest_that_stops_at_errors_is_down_after_the_paths_return():
    async def work(admin):
        admin.demo.workload.add_disk(103, "spare", "pve1")
        await admin.breaks("spare", "werror", wait=40)
        began = time.monotonic()
        await admin.breaks("array1", wait=80)
        await admin.repairs("array1", wait=120)
        assert (await admin.problem("guest-paused"))["title"].startswith("VM 103 (wiki) on pve1")
        await follow_remedy(admin, "guest-paused")
        stopwatch = time.monotonic() - began
        await asyncio.sleep(60)
        assert not await admin.problems("guest-paused")
        seconds = await seconds_without_io(admin)
        assert seconds["VM 103 (wiki)"] == pytest.approx(stopwatch, abs=10)
        assert seconds[WEB] == pytest.approx(80, abs=10)

    rehearse(site(hosts=2), work)


@pytest.mark.long
def test_a_guest_whose_namespace_has_vanished_needs_a_restart(receivers):
    async def work(admin):
        admin.demo.workload.add_disk(101, "vm1", "pve1")
        await admin.breaks("vm1", "werror", wait=0)
        await add_chat(admin)
        await admin.breaks("vm1", "unmap", "pve1", wait=25)
        await admin.repairs("vm1", "unmap", "pve1", wait=200)
        await admin.types("lab resume-guest 101")
        await asyncio.sleep(60)
        assert await admin.verdict() == "CRITICAL"
        assert all((await shows_stuck(admin.demo, "101")).values())
        assert not any("qm resume" in sent.text for sent in receivers.accepted[CHAT])
        await follow_remedy(admin, "guest-dead-disk")
        await asyncio.sleep(60)
        assert not [*await admin.problems("guest-dead-disk"), *await admin.problems("guest-paused")]

    rehearse(site(NVME, hosts=2), work)


def test_a_pause_by_hand_a_backup_and_a_migration_send_nothing(receivers):
    async def work(admin):
        workload = admin.demo.workload

        async def stays(status):
            workload.process(101).status = status
            await asyncio.sleep(70)
            assert await admin.verdict() == "OK", status

        await add_chat(admin)
        await admin.types("lab pause-guest 101")
        await stays(workload.process(101).status)
        for status in ("prelaunch", "running", "finish-migrate", "postmigrate"):  # a backup starts a stopped guest
            await stays(status)
        workload.stop(101)
        workload.start(101, "pve2")
        for status in ("inmigrate", "running"):
            await stays(status)
        assert not receivers.accepted[CHAT]
        assert not await seconds_without_io(admin)

    rehearse(site(hosts=2), work)
