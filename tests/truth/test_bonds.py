"""A bond that loses an interface still works, and is a warning."""

import asyncio

import pytest

from tests.truth.admin import NVME, rehearse, site
from tests.truth.receivers import CHAT

SAN = site(NVME, hosts=2).replace("[[hosts]]", '[[hosts]]\nnetwork = "bond"')


@pytest.mark.long
def test_a_lost_interface_warns_once_and_outlasts_the_agent(receivers):
    async def work(admin):
        await admin.types(f"alerts routes add chat {CHAT}")
        await admin.breaks("pve2-nic1", wait=10)
        await admin.repairs("pve2-nic1", wait=200)
        assert not receivers.accepted[CHAT]
        await admin.breaks("pve2-nic1", wait=200)
        await admin.restarts("pve2")
        await asyncio.sleep(30)
        (problem,) = (await admin.reads("status"))["problems"]
        assert (problem["code"], problem["nodes"], await admin.verdict()) == ("bond-member-down", ["pve2"], "WARNING")
        await admin.repairs("pve2-nic1", wait=200)
        assert [message.event for message in receivers.accepted[CHAT]] == ["begin", "end"]

    rehearse(SAN, work)


def test_an_interface_in_maintenance_is_no_problem():
    async def work(admin):
        await asyncio.sleep(40)
        await admin.types("maintenance start interface:pve2/nic1 --for 1h --reason cable --yes")
        await admin.breaks("pve2-nic1")
        assert await admin.verdict() == "OK"

    rehearse(SAN, work)


def test_an_interface_that_was_never_seen_with_a_link_is_no_problem():
    async def work(admin):
        await admin.breaks("pve2", "agent", wait=1)
        (admin.directory / "pve2/connections.json").unlink()
        await admin.breaks("pve2-nic1", wait=1)
        await admin.repairs("pve2", "agent")
        assert await admin.verdict() == "OK"

    rehearse(SAN, work)
