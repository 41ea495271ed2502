"""The subjects with which alerts end."""

from pathfleet.lab._fabric.faults import inflict, relieve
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
