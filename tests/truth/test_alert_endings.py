"""The subjects with which alerts end."""

import asyncio

import pytest

from pathfleet.lab._fabric.faults import inflict, relieve
from tests.truth import admin as admins
from tests.truth.accepting import accepts
from tests.truth.receivers import CHAT
from tests.truth.sender import Reader
from tests.truth.site import NVME, in_lab

PORT = "array1-ct0-p0"


async def lose_controllers(site):
    reader = Reader(site)
    inflict(site.cluster.san, "logout", PORT)
    await site.passes(1, 30)
    await reader.passes(240, step=60)
    assert "nvme-controller-gone:cluster" in reader.record.alerts
    return reader


async def endings(reader):
    await reader.site.passes(1)
    await reader.passes(240, step=60)
    return [message.title.partition(":")[0] for message in reader.messages() if message.event == "end"]


@in_lab((NVME,))
async def test_a_new_nvme_connect_is_a_repair(site):
    reader = await lose_controllers(site)
    relieve(site.cluster.san, "logout", PORT)
    assert set(await endings(reader)) == {"Resolved"}


@in_lab((NVME,))
async def test_a_decommissioned_nvme_controller_is_no_repair(site):
    reader = await lose_controllers(site)
    for node, column in site.live.columns.items():
        await site.cluster.accept(node, list(column.maps))
    assert set(await endings(reader)) == {"No longer expected"}


@pytest.mark.system
def test_a_flapping_part_that_is_decommissioned_ends_as_replaced(receivers):
    async def work(admin):
        await admin.types(f"alerts routes add chat {CHAT}")
        await admin.flaps("pve2-hba0")
        await accepts(admin, "part-unsteady", "--decommission")
        await asyncio.sleep(90)
        begin, end = (sent for sent in receivers.accepted[CHAT] if sent.alerts[0].id.startswith("unsteady:"))
        assert (begin.event, end.event) == ("begin", "end")
        assert "] Closed: " in end.title
        assert "marked as replaced" in end.text
        assert "stable" not in end.text

    admins.rehearse(admins.site(hosts=2), work)
