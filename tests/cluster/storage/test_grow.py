from __future__ import annotations

import math
from typing import Any

import pytest

from pathfleet.cluster.change.consent import Consent
from pathfleet.cluster.client.node_tasks import Stopped
from pathfleet.cluster.storage.grow import Grown, grow
from pathfleet.cluster.store import locks
from pathfleet.core.storage import tasks
from pathfleet.core.storage.storagecfg import Unfit
from pathfleet.core.storage.tasks import Task
from pathfleet.core.text.plan import Dangerous
from pathfleet.errors import BadRequest, CannotTell, LockBusy, NotFound, Unreachable
from tests.cluster.hosts import GIB, STORAGES, WWID, Host, San, Told, goes_down, opened


async def test_paths_grow_first_then_maps_then_lvm() -> None:
    san, told = San(size=2 * GIB), Told()
    async with opened(san) as store:
        assert await grow(store, san, WWID, Consent(), told, first="b") == Grown(WWID, 2 * GIB, ("a", "b"), "vms")
    assert san.steps("Rescan", "ResizeMap", "ResizeGroupDisk", "GroupStatus") == [
        ("a", "Rescan"),
        ("b", "Rescan"),
        ("a", "ResizeMap"),
        ("b", "ResizeMap"),
        ("b", "ResizeGroupDisk"),
        ("a", "GroupStatus"),
    ]
    assert (san.disk, told.failed) == (2 * GIB, [])


async def test_a_lun_that_did_not_grow_on_the_array_is_unchanged():
    san = San(size=GIB)
    async with opened(san) as store:
        assert (await grow(store, san, WWID, Consent(), Told())).unchanged


async def test_growing_continues_after_a_failure() -> None:
    san, told = San(size=2 * GIB), Told()
    san.fails["b", "ResizeMap"] = CannotTell("multipathd hangs")
    async with opened(san) as store:
        with pytest.raises(
            Stopped, match=r"resizing the map failed: node b: multipathd hangs\..*run the same command again"
        ):
            await grow(store, san, WWID, Consent(), told)
        assert told.failed == ["b"]
        assert (san.hosts["a"].map, san.hosts["b"].map, san.disk) == (2 * GIB, GIB, GIB)
        san.fails.clear()
        assert (await grow(store, san, WWID, Consent(), told)).size == san.disk == 2 * GIB


@pytest.mark.parametrize("task", ["Holders", "Rescan", "ResizeMap"])
async def test_lvm_grows_only_after_all_maps(task: str) -> None:
    san, told = San(size=2 * GIB), Told()
    san.fails["b", task] = Unreachable("node b is offline")
    async with opened(san) as store:
        with pytest.raises(Stopped, match="node b is offline"):
            await grow(store, san, WWID, Consent(), told)
    assert san.steps("ResizeGroupDisk") == []


async def test_different_sizes_stop_it() -> None:
    san = San(size=2 * GIB)

    def smaller_on_b(node: str, task: Task[Any]) -> None:
        if isinstance(task, tasks.Rescan):
            san.size = GIB if node == "b" else 2 * GIB

    san.before = smaller_on_b
    async with opened(san) as store:
        with pytest.raises(Stopped, match=r"different sizes \(a 2 GiB, b 1 GiB\)"):
            await grow(store, san, WWID, Consent(), Told())
    assert san.steps("ResizeMap") == []


@pytest.mark.parametrize(
    ("usable", "why"), [(1, "only 1 of its 2 paths work"), (2, "not all its paths were rescanned; sdb: I/O error")]
)
async def test_a_path_that_cannot_be_rescanned_is_no_difference_in_size(usable: int, why: str) -> None:
    class Unscanned(San):
        def answer(self, node: str, task: Any) -> Any:
            if isinstance(task, tasks.Rescan):
                return tasks.Paths(self.hosts[node].seen, ("sdb: I/O error",))
            return super().answer(node, task)

    san = Unscanned({"a": Host(usable=usable)})
    async with opened(san) as store:
        with pytest.raises(Stopped, match=f"node a: {why}") as stopped:
            await grow(store, san, WWID, Consent(force=True), Told())
    assert "different sizes" not in str(stopped.value)


async def test_a_smaller_lun_stops_it() -> None:
    san = San(size=GIB // 2)
    async with opened(san) as store:
        with pytest.raises(Stopped, match="a LUN in use cannot shrink"):
            await grow(store, san, WWID, Consent(), Told())
    assert san.steps("ResizeMap") == []


async def test_a_node_that_reads_an_old_size_is_named() -> None:
    san, told = San(size=2 * GIB), Told()

    def shrink(node: str, task: Task[Any]) -> None:
        if isinstance(task, tasks.GroupStatus) and node == "b":
            san.hosts[node].map = GIB

    san.before = shrink
    async with opened(san) as store:
        with pytest.raises(Stopped, match="rereading the group failed: node b"):
            await grow(store, san, WWID, Consent(), told)


@pytest.mark.parametrize(
    ("storages", "volumes", "disk", "lock"),
    [
        (STORAGES, {}, GIB, "storage-vms"),
        ("lvm: VMs\n\tvgname vms\n\n", {}, GIB, "storage-VMs"),
        ("lvm: vms\n\tvgname vms\n\n", {"vm-100-disk-0": GIB}, GIB, "storage-vms"),
        ("", {"vm-100-disk-0": GIB}, GIB, "group-vms"),
        ("lvm: more\n\tvgname more\n\n", {}, None, f"lun-{WWID}"),
    ],
)
async def test_lvm_grows_under_the_lock_of_the_group(
    monkeypatch: pytest.MonkeyPatch, storages: str, volumes: dict[str, int], disk: int | None, lock: str
) -> None:
    monkeypatch.setattr(locks, "_TURN_SECONDS", 0.0)
    san = San({"a": Host()}, size=2 * GIB, disk=disk, volumes=volumes)
    async with opened(san, storages=storages) as store:
        store.memory.locks[lock] = ("b", math.inf)
        with pytest.raises(LockBusy, match=lock):
            await grow(store, san, WWID, Consent(), Told())
        assert san.steps("ResizeGroupDisk") == []
        del store.memory.locks[lock]
        await grow(store, san, WWID, Consent(), Told())
    assert san.steps("ResizeGroupDisk") == [("a", "ResizeGroupDisk")]


async def test_a_lun_without_a_group_grows() -> None:
    san = San(size=2 * GIB, disk=None)
    async with opened(san, storages="") as store:
        assert (await grow(store, san, WWID, Consent(), Told())).group is None


async def test_nodes_that_are_down_or_lack_the_lun_are_left_out() -> None:
    san = San({"a": Host(), "b": Host(map=None, paths={}), "c": Host()}, size=2 * GIB)
    san.fails["c", "Holders"] = Unreachable("node c is offline")
    async with opened(san) as store:
        goes_down(store.memory, "c")
        told = Told()
        with pytest.raises(Dangerous, match="cannot grow the LUN on c, which may still run guests"):
            await grow(store, san, WWID, Consent(), told, without=("c",))
        assert (await grow(store, san, WWID, Consent(force=True), told, without=("c",))).nodes == ("a",)
        assert (told.steps[-1].node, "grow the LUN again" in str(told.steps[-1])) == ("c", True)
        with pytest.raises(BadRequest, match="node 'x' does not exist"):
            await grow(store, san, WWID, Consent(), Told(), without=("x",))


async def test_a_node_with_disks_but_no_map_stops_it() -> None:
    san, told = San({"a": Host(), "b": Host(map=None)}, size=2 * GIB), Told()
    async with opened(san) as store:
        outlooks = []
        for consent in (Consent(dry_run=True), Consent(force=True)):
            with pytest.raises(Stopped, match=r"node b: it has disks of the LUN \(sda sdb\) but no map"):
                await grow(store, san, WWID, consent, told, foresee=outlooks.append)
    assert {task for _, task in san.told} == {"Holders"}
    (why,) = outlooks[0].against
    assert "node b: it has disks of the LUN (sda sdb) but no map" in why


async def test_failed_paths_are_refused_before_any_rescan() -> None:
    san = San({"a": Host(usable=1)}, size=2 * GIB)
    async with opened(san) as store:
        with pytest.raises(Dangerous, match="only 1 of its 2 paths work"):
            await grow(store, san, WWID, Consent(), Told())
    assert san.steps("Rescan") == []


async def test_one_node_must_remain() -> None:
    san = San()
    async with opened(san) as store:
        for node in san.hosts:
            goes_down(store.memory, node)
        with pytest.raises(Unfit, match="no node is left"):
            await grow(store, san, WWID, Consent(), Told(), without=("a", "b"))
    assert san.told == []


async def test_an_unknown_lun_is_not_found() -> None:
    san = San({"a": Host(map=None, paths={})})
    async with opened(san) as store:
        with pytest.raises(NotFound):
            await grow(store, san, WWID, Consent(), Told())
