import asyncio
from contextlib import suppress

import httpx2
import pytest

from pathfleet.api.client.forward import DEADLINE_SECONDS, Peers
from pathfleet.core.storage.tasks import TASK_SECONDS, ZeroTemporary
from pathfleet.errors import CannotTell
from pathfleet.store import File
from pathfleet.system.services import executor
from tests.api.executors import served
from tests.cluster.hosts import GIB, STORAGES, San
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


#: Only `vms` has its group. The last three are not for the nodes, or not for pathfleet.
MANY = (
    STORAGES
    + "".join(f"lvm: lost{number}\n\tvgname lost{number}\n\n" for number in range(5))
    + "lvm: off\n\tvgname off\n\tdisable\n\nlvm: far\n\tvgname far\n\tnodes z\n\ndir: local\n\tpath /srv\n\n"
)


@pytest.mark.parametrize("node", ["a", "b"])
async def test_all_storages_take_one_task_and_have_the_status_of_each(tmp_path, node):
    san = San()
    async with served(tmp_path, san) as here:
        here.memory.files["storage.cfg"] = File(MANY.encode(), "2")
        found = {each.pop("storage"): each for each in await here.data(f"/nodes/{node}/storage")}
        assert san.told == [(node, "GroupStatuses")]
        assert [*found] == ["san", "vms", *(f"lost{number}" for number in range(5))]
        assert found == {name: await here.data(f"/nodes/{node}/storage/{name}/status") for name in found}
        assert (await here.get("/nodes/nowhere/storage")).status_code == 404


async def test_paths_that_do_not_respond_are_asked_once_for_all_storages(tmp_path):
    san = San(fails={("a", "GroupStatuses"): CannotTell("I/O would hang")})
    async with served(tmp_path, san) as here:
        here.memory.files["storage.cfg"] = File(MANY.encode(), "2")
        found = await here.data("/nodes/a/storage")
    assert {(each["active"], each["reason"]) for each in found if each["type"] == "lvm"} == {(0, "I/O would hang")}
    assert san.told == [("a", "GroupStatuses")]


@pytest.mark.parametrize("path", ["storage", "storage/vms/status", "storage/vms/content"])
async def test_another_node_has_the_time_to_report_that_its_executor_hangs(tmp_path, monkeypatch, path):
    ask, deadlines = Peers.ask, []

    async def noting(self, *arguments, deadline_seconds=None, **options):
        deadlines.append(deadline_seconds or DEADLINE_SECONDS)
        return await ask(self, *arguments, deadline_seconds=deadline_seconds, **options)

    monkeypatch.setattr(Peers, "ask", noting)
    async with served(tmp_path, San()) as here:
        await here.data(f"/nodes/b/{path}")
    assert min(deadlines) > TASK_SECONDS + executor._PATIENCE_SECONDS
