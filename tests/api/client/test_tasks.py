"""Tasks for executors through the API, on this node and on others."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import msgspec
import pytest

from pathfleet.cluster.store.tokens import Role, secret_for
from pathfleet.core.storage.tasks import CreateVolume, Holders, RemoveVolume
from tests.api.executors import served
from tests.api.site import Site, site
from tests.cluster.hosts import GIB, WWID, San


def holders_task(wwid: str = WWID) -> dict[str, Any]:
    return {"document": msgspec.json.encode(Holders(wwid)).decode()}


#: The headers of node `b` when it acts for an administrator.
FROM_B = {"authorization": "PathfleetNode b:" + secret_for("a", "b's"), "X-Pathfleet-Role": "admin"}


async def ask(here: Site, node: str, body: dict[str, Any]) -> Any:
    async with here.local() as root:
        answer = await root.post(f"/nodes/{node}/work", json=body)
    assert answer.status_code == 200, answer.text
    return answer.json()["data"]


async def test_a_task_runs_on_the_given_node(tmp_path: Path) -> None:
    san = San()
    async with served(tmp_path, san) as here:
        for node in ("a", "b"):
            assert (await ask(here, node, holders_task()))["answer"]["device"] == "dm-3"
    assert san.told == [("a", "Holders"), ("b", "Holders")]


async def test_an_invalid_task_is_an_error(tmp_path: Path) -> None:
    async with served(tmp_path, San()) as here:
        for document in ("", "{}", '{"task":"format"}', '{"task":"holders","wwid":"a b"}'):
            assert (await ask(here, "a", {"document": document}))["error"]["code"] == "malformed"


@pytest.mark.parametrize("role", Role)
async def test_a_token_cannot_send_tasks(tmp_path: Path, role: Role) -> None:
    san = San()
    make = {"document": msgspec.json.encode(CreateVolume("any-group", "a", GIB)).decode()}
    async with served(tmp_path, san, role) as here:
        for node in ("a", "b"):
            for body in (holders_task(), make):
                assert (await here.client.post(f"/nodes/{node}/work", json=body)).status_code == 403
    assert san.told == []


async def test_an_operator_can_grow_but_not_remove(tmp_path: Path) -> None:
    san = San()
    async with served(tmp_path, san, Role.OPERATOR) as here:
        for node in ("a", "b"):
            content = f"/nodes/{node}/storage/vms/content"
            made = await here.client.post(content, json={"size": "1G", "vmid": 100})
            name = made.json()["data"].partition(":")[2]
            assert (await here.client.put(f"{content}/{name}", json={"size": "2G"})).status_code == 200
            assert (await here.client.delete(f"{content}/{name}")).status_code == 403
        retire = await here.client.post(f"/cluster/multipath/wwid/{WWID}/retire", json={"dry-run": True})
        assert retire.status_code == 403
    assert san.steps("RemoveVolume", "Flush", "DeletePaths") == []


async def test_only_a_node_can_choose_its_role(tmp_path: Path) -> None:
    san = San()
    async with served(tmp_path, san, Role.AUDITOR) as here:

        async def status(**headers: str) -> int:
            return (await here.client.post("/nodes/a/work", json=holders_task(), headers=headers)).status_code

        assert await status(**{"X-Pathfleet-Role": "admin"}) == 403
        # without a role, a node is an auditor
        assert await status(authorization=FROM_B["authorization"]) == 403
        assert san.told == []
        assert await status(**FROM_B) == 200
        assert await status(**FROM_B | {"authorization": "PathfleetNode b:another"}) == 401


async def test_a_node_that_acts_for_an_operator_cannot_remove(tmp_path: Path) -> None:
    san = San()
    async with served(tmp_path, san) as here:
        remove = {"document": msgspec.json.encode(RemoveVolume("vms", "a")).decode()}
        headers = FROM_B | {"X-Pathfleet-Role": "operator"}
        assert (await here.client.post("/nodes/a/work", json=holders_task(), headers=headers)).status_code == 200
        assert (await here.client.post("/nodes/a/work", json=remove, headers=headers)).status_code == 403
    assert san.steps("RemoveVolume") == []


async def test_without_an_executor_the_error_names_the_service() -> None:
    async with site(name="a") as here, here.local() as root:
        answer = await root.post("/nodes/a/work", json=holders_task())
    assert answer.status_code == 503
    assert "systemctl start pathfleet-executor" in answer.json()["message"]


async def test_a_volume_is_allocated_grown_and_freed_on_either_node(tmp_path: Path) -> None:
    san = San()
    async with served(tmp_path, san) as here:
        for node in ("a", "b"):
            content = f"/nodes/{node}/storage/vms/content"
            made = await here.client.post(content, json={"size": "1G", "vmid": 100})
            assert made.json()["data"] == "vms:vm-100-disk-0", made.text
            grown = await here.client.put(f"{content}/vm-100-disk-0", json={"size": "2G"})
            assert grown.json()["data"]["size"] == 2 * GIB, grown.text
            (listed,) = (await here.client.get(content)).json()["data"]
            assert (listed["volid"], listed["size"], listed["active"], listed["vmid"]) == (
                "vms:vm-100-disk-0",
                2 * GIB,
                False,
                100,
            )
            freed = await here.client.delete(f"{content}/vm-100-disk-0")
            assert freed.status_code == 200, freed.text
            again = await here.client.post(content, json={"size": "1G", "vmid": 100})
            freed = await here.client.delete(f"{content}/{again.json()['data']}")
            assert freed.status_code == 200, freed.text
    assert san.volumes == {}


async def test_an_auditor_can_read_the_free_space(tmp_path: Path) -> None:
    san = San()
    async with served(tmp_path, san, Role.AUDITOR) as here:
        for node in ("a", "b"):
            status: Any = await here.data(f"/nodes/{node}/storage/vms/status")
            assert (status["active"], status["total"], status["avail"]) == (True, GIB, san.free)
        for request in ("post", "delete"):
            path = "/storage" if request == "post" else "/storage/vms"
            body = {"storage": "xx", "type": "multipath"}
            more = {"json": body} if request == "post" else {}
            assert (await getattr(here.client, request)(f"{path}", **more)).status_code == 403


async def test_storages_are_made_changed_and_removed(tmp_path: Path) -> None:
    san = San()
    async with served(tmp_path, san) as here:
        await here.client.delete("/storage/vms")
        body = {"storage": "vms", "type": "lvm", "base": f"san:{WWID}", "vgname": "vms", "saferemove": 1}
        made = await here.client.post("/storage", json=body)
        assert made.status_code == 200, made.text
        assert san.steps("Holders", "CreateGroup")[-1] == ("a", "CreateGroup")
        assert (await here.client.delete("/storage/san")).status_code == 409
        digest = (await here.client.get("/storage/vms")).json()["data"]["digest"]
        change = {"nodes": "a", "digest": digest}
        assert (await here.client.put("/storage/vms", json=change)).status_code == 200
        assert (await here.client.put("/storage/vms", json=change)).status_code == 409
        found: Any = await here.data("/storage/vms")
    assert (found["nodes"], found["saferemove"]) == ("a", "1")
