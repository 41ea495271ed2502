"""A forgotten node returns only with its agent."""

import asyncio

import pytest

from tests.truth.admin import rehearse, site


@pytest.mark.parametrize("fault", ["break", "agent"])
def test_an_executor_does_not_bring_a_forgotten_node_back(fault):
    async def work(admin):
        async def nodes():
            return {each["node"]: each for each in (await admin.reads("status"))["nodes"]}

        await admin.types(f"config lun add {admin.wwid('vm1')} --no-canary --yes")
        await admin.breaks("pve2", fault, wait=45)
        assert (admin.directory / "pve2.executor").exists() == (fault == "agent")
        await admin.types("store forget pve2 --yes")
        await asyncio.sleep(70)
        assert [*await nodes()] == ["pve1"]
        await admin.repairs("pve2", fault)
        assert (await nodes())["pve2"]["apply"]["digest"]

    rehearse(site(hosts=2), work)
