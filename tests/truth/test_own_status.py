"""Without the store, the status of a node claims only what that node can know."""

import asyncio

import pytest

from tests.cli.api import AsyncClient
from tests.truth.admin import rehearse, site

pytestmark = pytest.mark.quick


def test_a_node_without_the_store_speaks_only_of_itself_and_explains_its_problem():
    async def work(admin):
        await admin.types("config import --yes")
        wwid = (await admin.reads("status"))["luns"][0]["wwid"]
        await admin.types(f"config lun set {wwid} nodes=pve1,pve2")
        await asyncio.sleep(60)
        await admin.breaks("store", "store", wait=15)
        await admin.breaks("vm2", "unmap", "pve2", wait=200)

        own = await admin.reads("status", on="pve2", code=69)
        store, lun = own["problems"]
        assert (store["code"], lun["title"]) == ("store-unavailable", "LUN vm2 is not presented to pve2")
        assert [each["code"] for each in own["advice"] if "unknown-node" in each["code"]] == []
        assert "on pve2: the results are in the cluster store" in (await admin.types("status", on="pve2", code=69)).out

        details = await admin.types(f"status {lun['short-id']}", on="pve2", code=69)
        assert "Map it to the nodes again" in details.out
        assert (await admin.types("status nothing", on="pve2", code=69)).out == ""

        last_read = await AsyncClient(admin.directory / "pve2.api").get(("cluster", "multipath", "status"), dict)
        assert [each["code"] for each in last_read["problems"]] == ["store-unavailable", "lun-not-served"]

    rehearse(site(hosts=2), work)
