"""Grow and retire a LUN through the API."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Callable
from contextlib import asynccontextmanager, suppress
from pathlib import Path
from typing import Any

import httpx2
import pytest

from pathfleet.cluster.config import config_files
from pathfleet.cluster.store.tokens import Role
from pathfleet.core.storage.messages import Accepted
from pathfleet.core.storage.tasks import Holder, Rescan
from pathfleet.errors import CannotTell, Unreachable
from pathfleet.executor.server.service import Executor
from pathfleet.store import File
from tests.api import executors
from tests.api.executors import served
from tests.api.site import Site
from tests.cluster.hosts import GIB, WWID, San, goes_down
from tests.patience import until

GROW = f"/cluster/multipath/wwid/{WWID}/grow"
RETIRE = f"/cluster/multipath/wwid/{WWID}/retire"


def no_storage(here: Site) -> None:
    """Remove all storages."""
    here.memory.files["storage.cfg"] = File(b"", "2")


async def test_a_lun_grows_on_every_node(tmp_path: Path) -> None:
    san = San(size=2 * GIB)
    async with served(tmp_path, san) as here:
        answer = await here.client.post(GROW, json={})
    assert answer.status_code == 200, answer.text
    data = answer.json()["data"]
    assert data["result"] == {"wwid": WWID, "size": 2 * GIB, "nodes": ["a", "b"], "group": "vms", "unchanged": 0}
    assert {"node": "b", "what": "the map grew to 2 GiB", "failed": False} in data["steps"]
    assert san.disk == 2 * GIB


async def test_a_lun_is_retired_on_every_node(tmp_path: Path) -> None:
    san = San()
    async with served(tmp_path, san) as here:
        no_storage(here)
        answer = await here.client.post(RETIRE, json={})
        assert (await config_files.read(here.store)).configuration.wwids == {}
    assert answer.status_code == 200, answer.text
    assert answer.json()["data"]["result"]["paths"] == {"a": ["sda", "sdb"], "b": ["sda", "sdb"]}
    assert all(host.map is None for host in san.hosts.values())


async def test_an_error_has_the_completed_steps(tmp_path: Path) -> None:
    san = San(size=2 * GIB)
    san.fails["b", "ResizeMap"] = CannotTell("multipathd hangs")
    async with served(tmp_path, san) as here:
        answer = await here.client.post(GROW, json={})
    body = answer.json()
    assert (answer.status_code, body["code"]) == (409, "stopped")
    assert "multipathd hangs" in body["message"]
    lines = body["errors"]["steps"].split("\n")
    assert "a: the map grew to 2 GiB" in lines
    assert lines[-1].startswith("FAILED b: resizing the map: ")


async def test_a_lun_in_use_has_its_own_error_code(tmp_path: Path) -> None:
    san = San()
    san.hosts["b"].holders = (Holder("mount", "/srv", "dm-3"),)
    async with served(tmp_path, san) as here:
        no_storage(here)
        answer = await here.client.post(RETIRE, json={"force": True})
        assert WWID in (await config_files.read(here.store)).configuration.wwids
    assert (answer.status_code, answer.json()["code"]) == (409, "in-use")
    assert "mount /srv on dm-3" in answer.json()["message"]


async def test_a_node_that_is_down_can_be_left_out(tmp_path: Path) -> None:
    san = San()
    san.fails["b", "Holders"] = Unreachable("node b is offline")
    async with served(tmp_path, san) as here:
        no_storage(here)
        assert (await here.client.post(RETIRE, json={"without": ["c"]})).json()["errors"].keys() == {"without"}
        assert (await here.client.post(RETIRE, json={})).status_code == 409
        online = (await here.client.post(RETIRE, json={"without": ["b"]})).json()
        assert online["errors"]["without"].startswith("cannot leave out node b")
        goes_down(here.memory, "b")
        for path in (GROW, RETIRE):
            dry = (await here.client.post(path, json={"without": ["b"], "dry-run": True})).json()
            refused = (await here.client.post(path, json={"without": ["b"]})).json()
            assert (refused["code"], refused["plan"]) == ("dangerous", dry["plan"])
            assert dry["data"]["outlook"]["against"] == dry["plan"]["unchecked"]
            answer = await here.client.post(path, json={"without": ["b"], "force": True})
            assert "may still run guests" in answer.json()["data"]["warnings"][-1]
    assert answer.json()["data"]["result"]["nodes"] == ["a"], answer.text


@pytest.mark.parametrize(("nodes", "status"), [([], 400), (None, 400), ([""], 409)])
async def test_an_empty_choice_of_nodes_does_not_retire_on_all(tmp_path: Path, nodes: object, status: int) -> None:
    async with served(tmp_path, San()) as here:
        no_storage(here)
        answer = await here.client.post(RETIRE, json={"nodes": nodes})
        assert WWID in (await config_files.read(here.store)).configuration.wwids
    assert (answer.status_code, [*answer.json()["errors"]]) == (status, ["nodes"])


@pytest.mark.parametrize("path", [GROW, RETIRE])
async def test_a_dry_run_changes_nothing(tmp_path: Path, path: str) -> None:
    san = San(size=2 * GIB, disk=None)
    san.hosts["b"].holders = (Holder("mount", "/srv", "dm-3"),)
    async with served(tmp_path, san) as here:
        answer = await here.client.post(path, json={"dry-run": True})
    outlook = answer.json()["data"]["outlook"]
    assert outlook["nodes"]["b"]["holders"] == [{"kind": "mount", "name": "/srv", "on": "dm-3"}]
    assert outlook["storages"] == ["vms"]
    assert {step["node"] for step in outlook["steps"]} >= {"a", "b"}
    assert {task for _, task in san.told} == {"Holders"}


async def test_a_dry_run_lists_all_reasons_against_retiring(tmp_path: Path) -> None:
    san = San()
    san.hosts["a"].holders = (Holder("mount", "/srv", "dm-3"),)
    san.fails["b", "Holders"] = Unreachable("no answer")
    async with served(tmp_path, san) as here:
        outlook = (await here.client.post(RETIRE, json={"dry-run": True})).json()["data"]["outlook"]
    assert list(outlook["cannot-tell"]) == ["b"]
    silent, base, used = outlook["against"]
    assert "node b: no answer" in silent
    assert "base of storage vms" in base
    assert "mount /srv" in used


async def test_a_dry_run_of_an_unknown_lun(tmp_path: Path) -> None:
    san = San()
    for host in san.hosts.values():
        host.map, host.paths = None, {}
    async with served(tmp_path, san) as here:
        outlook = (await here.client.post(GROW, json={"dry-run": True})).json()["data"]["outlook"]
    assert outlook["against"] == [f"no node has a map of LUN {WWID}"]


@pytest.mark.parametrize(("path", "role"), [(GROW, Role.AUDITOR), (RETIRE, Role.OPERATOR)])
async def test_only_an_operator_grows_and_only_an_admin_retires(tmp_path: Path, path: str, role: Role) -> None:
    san = San()
    async with served(tmp_path, san, role) as here:
        assert (await here.client.post(path, json={"dry-run": True})).status_code == 403
    assert san.told == []


@asynccontextmanager
async def held(directory: Path, san: San, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[tuple[Site, Any, Any]]:
    """Serve the cluster. A rescan sets the first event, then waits for the second."""
    began, go_on = asyncio.Event(), asyncio.Event()

    class Slow(executors.Node):
        async def do(self, task: Accepted, *, is_root: bool = True) -> object:  # noqa: ARG002
            if isinstance(task, Rescan):
                began.set()
                await go_on.wait()
            return await super().do(task)

    slow: Callable[[San, str], Executor] = Slow
    monkeypatch.setattr(executors, "Node", slow)
    async with served(directory, san) as here:
        yield here, began, go_on


async def test_a_change_finishes_after_its_client_disconnects(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    san = San(size=2 * GIB)
    async with held(tmp_path, san, monkeypatch) as (here, began, go_on):
        asked = asyncio.create_task(here.client.post(GROW, json={}))
        await began.wait()
        asked.cancel()
        with suppress(asyncio.CancelledError, httpx2.HTTPError):
            await asked
        go_on.set()
        await until(lambda: not here.service.under_way)
    assert san.disk == 2 * GIB


async def test_an_agent_runs_one_change_of_a_lun_at_a_time(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    san = San(size=2 * GIB)
    async with held(tmp_path, san, monkeypatch) as (here, began, go_on):
        asked = asyncio.create_task(here.client.post(GROW, json={}))
        await began.wait()
        second = await here.client.post(RETIRE, json={})
        assert (second.status_code, second.json()["code"]) == (409, "busy")
        go_on.set()
        assert (await asked).status_code == 200
        assert (await here.client.post(GROW, json={})).status_code == 200
