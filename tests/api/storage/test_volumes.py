import asyncio
from contextlib import suppress

import httpx2

from pathfleet.core.storage.tasks import ZeroTemporary
from tests.api.executors import served
from tests.cluster.hosts import GIB, San
from tests.patience import until

CONTENT = "/nodes/a/storage/vms/content"


async def test_an_allocation_finishes_after_its_client_disconnects(tmp_path):
    began, go_on = asyncio.Event(), asyncio.Event()

    class SlowSan(San):
        async def do(self, node, task):
            if isinstance(task, ZeroTemporary):
                began.set()
                await go_on.wait()
            return await super().do(node, task)

    san = SlowSan()
    async with served(tmp_path, san) as here:
        body = {"size": "3G", "filename": "data"}
        asked = asyncio.create_task(here.client.post(CONTENT, json=body))
        await began.wait()
        asked.cancel()
        with suppress(asyncio.CancelledError, httpx2.HTTPError):
            await asked
        assert (await here.client.post(CONTENT, json=body)).json()["code"] == "busy"
        go_on.set()
        await until(lambda: san.volumes == {"data": 3 * GIB})
        again = (await here.client.post(CONTENT, json=body)).json()
    assert (again["data"], again["plan"]["no-change"]) == ("vms:data", "volume vms:data exists with 3 GiB")


async def test_the_plan_of_a_size_without_a_unit_has_a_warning_and_a_question(tmp_path):
    san = San()
    async with served(tmp_path, san) as here:
        answer = (await here.client.post(CONTENT, json={"size": "32", "vmid": 100, "dry-run": True})).json()
    assert (answer["data"], san.volumes) == ("vms:vm-100-disk-0", {})
    assert "write 32G" in answer["plan"]["warnings"][0]
    assert answer["plan"]["question"] == "Create a volume of only 4 MiB?"
