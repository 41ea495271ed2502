"""The subjects with which alerts end."""

import asyncio

import pytest

from pathfleet.lab.fabric.faults import inflict, relieve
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


@pytest.mark.long_table
@pytest.mark.system
@pytest.mark.parametrize(
    ("hosts", "luns", "back", "host", "remainder"),
    [
        (2, "vm2 spare", "vm2", "", "LUN EXAMPLE#2 is not presented to any node"),
        (1, "vm1 spare", "spare", "", "LUN vm1 is not presented to any node"),
        (2, "vm1 vm2", "vm2", "", "LUN vm1 is not presented to any node"),
        (2, "vm1", "vm1", "pve1", "LUN vm1 is not presented to pve2"),
        (2, "spare", "spare", "pve1", "LUN EXAMPLE#2 is not presented to pve2"),
    ],
)
def test_unmapped_luns_are_resolved_only_when_all_are_back(receivers, *, hosts, luns, back, host, remainder):
    def ends():
        return [sent for sent in receivers.accepted[CHAT] if sent.event == "end" and sent.alerts[0].kind == "lun"]

    async def work(admin):
        await admin.types(f"alerts routes add chat {CHAT}")
        for lun in luns.split():
            await admin.breaks(lun, "unmap", wait=0)
        await asyncio.sleep(180)
        await admin.repairs(back, "unmap", host, wait=180)
        (end,) = ends()
        assert "] Closed: " in end.title
        assert f"Only a part of this is over. This goes on: {remainder}.\n" in end.text
        for lun in luns.split():
            await admin.repairs(lun, "unmap", wait=0)
        await asyncio.sleep(120)
        if (luns, host) != ("spare", "pve1"):  # that warning waits for an hour
            assert f"] Resolved: {remainder}" in ends()[-1].title

    admins.rehearse(admins.site(hosts=hosts), work)
