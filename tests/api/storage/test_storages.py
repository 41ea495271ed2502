from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from pathfleet.cluster.store.tokens import Role
from pathfleet.core.maps.health import Facts
from pathfleet.core.maps.listing import Answer
from pathfleet.errors import Unreachable
from pathfleet.store import File
from tests.api.executors import served
from tests.api.site import GOOD, LUN1, LUN2, Site, Speech, answer, site
from tests.cluster.hosts import WWID, San, goes_down
from tests.replies import group, map_, path

STORAGES = f"""multipath: san
\tnodes a,b
\tcontent images

multipath: off
\tdisable 1

lvm: vg
\tvgname vg
\tbase san:{LUN1}
\tshared 1

dir: local
\tpath /var/lib/vz
"""
TWO = answer(
    map_(LUN1, group(path("sda")), name="db", sysfs="dm-1"),
    map_(LUN2, group(path("sdb")), sysfs="dm-2"),
    facts=Facts(sizes={"dm-1": 1 << 30, "dm-2": 2 << 30}),
)


def _with_storages(here: Site) -> None:
    here.memory.files["storage.cfg"] = File(STORAGES.encode(), "1")


async def test_storages_have_their_properties_and_the_digest() -> None:
    async with site() as here:
        _with_storages(here)
        storages: Any = await here.data("/storage")
        assert [(each["storage"], each["type"]) for each in storages] == [
            ("san", "multipath"),
            ("off", "multipath"),
            ("vg", "lvm"),
            ("local", "dir"),
        ]
        assert storages[2]["base"] == f"san:{LUN1}"
        assert {len(each["digest"]) for each in storages} == {40}
        assert await here.data("/storage/vg") == storages[2]


async def test_without_a_file_there_are_no_storages() -> None:
    async with site() as here:
        assert await here.data("/storage") == []


async def test_the_volumes_of_a_multipath_storage_are_the_maps_on_the_node() -> None:
    async with site(found=TWO) as here:
        _with_storages(here)
        volumes: Any = await here.data("/nodes/a/storage/san/content")
        assert volumes == [
            {
                "volid": f"san:{LUN2}",
                "name": LUN2,
                "size": 2 << 30,
                "path": f"/dev/disk/by-id/dm-uuid-mpath-{LUN2}",
                "format": "raw",
                "content": "images",
                "health": "optimal",
                "storages": [],
                "active": None,
                "vmid": None,
                "kind": None,
                "active-on": [],
                "users": [],
            },
            {
                "volid": f"san:{LUN1}",
                "name": "db",
                "size": 1 << 30,
                "path": f"/dev/disk/by-id/dm-uuid-mpath-{LUN1}",
                "format": "raw",
                "content": "images",
                "health": "optimal",
                "storages": ["vg"],
                "active": None,
                "vmid": None,
                "kind": None,
                "active-on": [],
                "users": [],
            },
        ]


async def test_the_content_can_be_filtered_by_kind() -> None:
    async with site(found=TWO) as here:
        _with_storages(here)
        assert len(await here.data("/nodes/a/storage/san/content?content=images")) == 2  # type: ignore[arg-type]
        assert await here.data("/nodes/a/storage/san/content?content=iso") == []


async def test_a_multipath_storage_has_no_free_space() -> None:
    async with site(found=TWO) as here:
        _with_storages(here)
        status: Any = await here.data("/nodes/a/storage/san/status")
        assert (status["active"], status["total"], status["used"], status["avail"]) == (True, 3 << 30, 3 << 30, 0)


@pytest.mark.parametrize(("other", "is_active"), [("failed", False), ("active", True)])
async def test_a_multipath_storage_is_active_while_one_lun_has_a_path(other: str, is_active: bool) -> None:
    dead = map_(LUN1, group(path("sda", "failed", "faulty")))
    async with site(found=answer(dead, map_(LUN2, group(path("sdb", other))))) as here:
        _with_storages(here)
        status: Any = await here.data("/nodes/a/storage/san/status")
        assert (status["active"], status["reason"] is None) == (is_active, is_active)


async def test_an_unknown_size_makes_the_total_unknown() -> None:
    async with site(found=GOOD) as here:
        _with_storages(here)
        status: Any = await here.data("/nodes/a/storage/san/status")
        assert (status["active"], status["total"], status["used"]) == (True, None, None)


async def test_with_unknown_maps_a_storage_is_inactive() -> None:
    async with site(found=Answer("not-responding", "it hangs", [])) as here:
        _with_storages(here)
        status: Any = await here.data("/nodes/a/storage/san/status")
        assert (status["active"], status["total"]) == (False, None)
        assert "it hangs" in status["reason"]
        assert (await here.get("/nodes/a/storage/san/content")).status_code == 503


async def test_a_storage_of_another_type_is_not_removed() -> None:
    async with site() as here:
        _with_storages(here)
        refused = await here.client.delete("/storage/local", headers=here.headers(Role.ADMIN))
        assert (refused.status_code, refused.json()["code"]) == (409, "unfit")
        assert (await here.client.delete("/storage/off", headers=here.headers(Role.ADMIN))).status_code == 200


async def test_a_node_that_is_down_can_be_left_out(tmp_path: Path) -> None:
    san = San()
    san.fails["b", "Holders"] = Unreachable("node b is offline")
    volume = "/nodes/a/storage/vms/content/vm-100-disk-0"
    new = {"storage": "vms", "type": "lvm", "base": f"san:{WWID}", "vgname": "vms"}
    async with served(tmp_path, san) as here:
        await here.client.delete("/storage/vms")
        assert (await here.client.post("/storage", json=new)).status_code == 503
        goes_down(here.memory, "b")
        added = await here.client.post("/storage", json=new | {"without": ["b"], "force": True})
        await here.client.post("/nodes/a/storage/vms/content", json={"size": "1G", "vmid": 100})
        assert (await here.client.put(volume, json={"size": "2G"})).status_code == 503
        resized = await here.client.put(volume, json={"size": "2G", "without": ["b"]})
        assert (await here.client.delete(volume)).status_code == 503
        planned = await here.client.delete(volume, params={"without": "b", "dry-run": 1, "force": 1})
        assert (await here.client.delete(volume, params={"without": "b"})).json()["code"] == "dangerous"
        freed = await here.client.delete(volume, params={"without": "b", "force": 1})
    for each in (added, resized, planned, freed):
        assert each.status_code == 200
        assert "may still run guests" in each.text


@pytest.mark.parametrize(
    ("path_", "status"),
    [
        ("/storage/nothing", 404),
        ("/nodes/a/storage/nothing/content", 404),
        ("/nodes/a/storage/off/content", 400),
        ("/nodes/c/storage/san/content", 400),
        ("/nodes/a/storage/local/content", 501),
        ("/nodes/a/storage/local/status", 501),
    ],
)
async def test_an_unavailable_storage_is_refused(path_: str, status: int) -> None:
    async with site({"c": Speech()}) as here:
        _with_storages(here)
        refused = await here.get(path_)
        assert refused.status_code == status
        assert refused.json()["message"]


async def test_a_removal_has_a_dry_run_and_is_recorded_with_its_token(tmp_path: Path) -> None:
    san = San(volumes={"old": 1 << 30, "running": 1 << 30})
    san.hosts["b"].active.add("running")
    async with served(tmp_path, san) as here:
        for route, effect in (
            ("/nodes/a/storage/vms/content/old", "data is lost"),
            ("/storage/vms", "running is active"),
        ):
            assert effect in (await here.client.delete(route, params={"dry-run": 1})).json()["data"][-1]["what"]
            assert (await here.client.delete(route, params={"force": 1})).status_code == 200
        changes = await here.data("/cluster/multipath/changes")
    assert [each["summary"].split()[0] for each in changes] == ["removed", "freed"]
    assert all("admin" in each["author"] for each in changes)


async def test_a_change_has_the_plan_of_the_command(tmp_path: Path) -> None:
    san = San(volumes={"running": 1 << 30})
    san.hosts["b"].active.add("running")
    san.hosts["b"].open.add("running")
    async with served(tmp_path, san) as here:
        before = await here.data("/storage/vms")
        plan = (await here.client.put("/storage/vms", json={"nodes": "z", "dry-run": True})).json()["plan"]
        refused = await here.client.put("/storage/vms", json={"nodes": "z"})
        assert await here.data("/storage/vms") == before
        forced = await here.client.put("/storage/vms", json={"nodes": "z", "force": True})
        again = await here.client.put("/storage/vms", json={"nodes": "z"})
    assert (plan["warnings"], plan["affected"]) == (["the cluster has no node 'z'"], ["vms:running on b"])
    assert (refused.status_code, refused.json()["code"], refused.json()["plan"]) == (409, "dangerous", plan)
    assert (forced.status_code, again.status_code) == (200, 200)
    assert again.json()["plan"]["no-change"]
