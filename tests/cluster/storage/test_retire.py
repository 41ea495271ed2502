from __future__ import annotations

import asyncio

import pytest

from pathfleet.cluster.change.consent import Consent
from pathfleet.cluster.client import node_tasks
from pathfleet.cluster.client.node_tasks import InUse, Stopped
from pathfleet.cluster.config import config_files
from pathfleet.cluster.storage.retire import retire
from pathfleet.core.storage.storagecfg import Unfit
from pathfleet.core.storage.tasks import Holder
from pathfleet.core.text.plan import Dangerous
from pathfleet.errors import CannotTell, NotFound, Refused, Unreachable
from pathfleet.store import Member, Members
from tests.cluster.hosts import GIB, STORAGES, WWID, Host, San, Told, goes_down, opened
from tests.core.tables import table
from tests.proxmox.pvesh import Pvesh

CHANGES = ("Flush", "DeletePaths")


async def planned(store, san, **options):
    consent = Consent(dry_run=True)
    assert await retire(store, san, WWID, consent, Told(), **options) is None
    return consent.plan


async def test_maps_go_first_then_paths_then_the_allowlist_entry() -> None:
    san, told = San(), Told()
    async with opened(san, storages="") as store:
        done = await retire(store, san, WWID, Consent(), told)
        assert (await config_files.read(store)).configuration.wwids == {}
    assert [step.node for step in told.steps][-5:] == ["a", "b", None, "a", "b"]
    assert san.steps(*CHANGES) == [("a", "Flush"), ("b", "Flush"), ("a", "DeletePaths"), ("b", "DeletePaths")]
    assert done.paths == {"a": ("sda", "sdb"), "b": ("sda", "sdb")}
    assert all(host.map is None and not host.paths for host in san.hosts.values())


async def test_a_lun_in_use_on_any_node_stays() -> None:
    san, told = San(), Told()
    san.hosts["b"].holders = (Holder("mount", "/srv", "dm-3"),)
    async with opened(san, storages="") as store:
        with pytest.raises(InUse, match=r"nothing was changed: node b: mount /srv on dm-3\. Stop or unmount"):
            await retire(store, san, WWID, Consent(force=True), told)
        assert WWID in (await config_files.read(store)).configuration.wwids
    assert san.steps(*CHANGES) == []


@pytest.mark.parametrize(
    ("storages", "command"), [("", "lvchange -an GROUP/VOLUME"), ("lvm: old\n\tvgname old\n", "storage deactivate")]
)
async def test_only_lvm_can_deactivate_a_volume_without_a_storage(storages: str, command: str) -> None:
    san = San()
    san.hosts["b"].holders = (Holder("volume", "old/disk", "dm-3"),)
    async with opened(san, storages=storages) as store:
        with pytest.raises(InUse, match=command):
            await retire(store, san, WWID, Consent(), Told())


async def test_the_base_of_a_storage_stays() -> None:
    san = San()
    async with opened(san) as store:
        with pytest.raises(InUse, match="base of storage vms"):
            await retire(store, san, WWID, Consent(force=True), Told())
    assert {task for _, task in san.told} == {"Holders"}


@pytest.mark.parametrize("force", [False, True])
async def test_a_map_that_is_cut_off_from_its_array_stays(force: bool) -> None:
    san = San({"a": Host(), "b": Host(usable=0)})
    async with opened(san, storages="") as store:
        with pytest.raises(Refused, match=r"no usable path on node b.*restore a path first.*\(node b: sda"):
            await retire(store, san, WWID, Consent(force=force), Told())
    assert san.steps(*CHANGES) == []


@pytest.mark.parametrize("left", [{"stale": ("sda",)}, {"paths": {}}])
async def test_a_lun_that_the_array_deleted_goes(left) -> None:
    san = San({"a": Host(usable=0, **left)})
    async with opened(san, storages="") as store:
        assert (await retire(store, san, WWID, Consent(), Told())).served == ()
    assert (san.hosts["a"].map, san.hosts["a"].paths) == (None, {})


@pytest.mark.parametrize("by_proxmox", [False, True])
async def test_a_lun_can_leave_some_nodes(by_proxmox: bool) -> None:
    san = San({"a": Host(active={"disk"}), "b": Host()}, volumes={"disk": GIB})
    async with opened(san, storages=STORAGES.replace("\tshared", "\tnodes a\n\tshared")) as store:
        store.is_proxmox = store.has_proxmox_multipath = by_proxmox
        san.pvesh = Pvesh(store)
        with pytest.raises(Unfit, match="node 'c' does not exist"):
            await retire(store, san, WWID, Consent(), Told(), only=("c",))
        with pytest.raises(InUse, match=r"storage vms needs LUN 3600a on a.*storage set vms nodes=b"):
            await retire(store, san, WWID, Consent(force=True), Told(), only=("a",))
        assert (await retire(store, san, WWID, Consent(), Told(), only=("b",))).nodes == ("b",)
        assert (await config_files.read(store)).configuration.wwids == {WWID: {"alias": "db", "nodes": "a"}}
    assert (san.hosts["a"].map, san.hosts["b"].map) == (GIB, None)


async def test_the_map_can_come_back_if_a_node_cannot_keep_it_retired() -> None:
    san = San()
    san.fails["b", "KeepRetired"] = Unreachable("no reply")
    async with opened(san, storages="") as store:
        (remark,) = (await retire(store, san, WWID, Consent(), Told())).remarks
    assert remark.startswith("node b: a rescan or a reboot can bring the map back")


async def test_a_lun_with_a_volume_group_needs_force() -> None:
    san = San(volumes={"vm-100-disk-0": GIB, "vm-101-disk-0": GIB})
    async with opened(san, storages="") as store:
        with pytest.raises(Dangerous, match=r"volume group vms \(2 volumes\)"):
            await retire(store, san, WWID, Consent(), Told())
        await retire(store, san, WWID, Consent(force=True), Told())


@pytest.mark.parametrize("base", ["", "\tbase arr:0.0.0.scsi-3600a\n"])
@pytest.mark.parametrize("volumes", [{}, {"vm-100-disk-0": GIB}])
async def test_a_lun_with_the_group_of_a_storage_needs_force(base: str, volumes: dict[str, int]) -> None:
    san = San(volumes=volumes)
    iscsi = "iscsi: arr\n\tportal 10.0.0.1\n\ttarget iqn.2000-01.x:y\n\n"
    async with opened(san, storages=f"{iscsi}lvm: guests\n\tvgname vms\n{base}\tshared 1\n\n") as store:
        with pytest.raises(Dangerous, match=r"has the volume group of storage guests on it") as raised:
            await retire(store, san, WWID, Consent(), Told())
        assert san.steps(*CHANGES) == []
        seen = []
        assert await planned(store, san, foresee=seen.append) == raised.value.plan
        assert (seen[0].storages, seen[0].against) == (("guests",), raised.value.plan.dangers)
        await retire(store, san, WWID, Consent(force=True), Told())
    assert san.hosts["a"].map is None


async def test_the_steps_name_the_allowlist_only_for_a_lun_on_it() -> None:
    for settings, is_listed in ({}, True), ({"configuration": ""}, False):
        async with opened(san := San(), storages="", **settings) as store:
            steps = (await planned(store, san)).changes
            await retire(store, san, WWID, Consent(), told := Told())
        assert any("allowlist" in step for step in steps) == is_listed
        assert any("from the allowlist" in step.what for step in told.steps) == is_listed


async def test_an_empty_group_without_a_storage_does_not_matter() -> None:
    san = San()
    async with opened(san, storages="lvm: other\n\tvgname other\n\n") as store:
        assert (await retire(store, san, WWID, Consent(), Told())).nodes == ("a", "b")


async def test_a_node_that_is_online_cannot_be_left_out() -> None:
    san = San()
    san.fails["b", "Holders"] = Unreachable("the executor of node b does not run")
    async with opened(san, storages="") as store:
        with pytest.raises(Unfit, match=r"cannot leave out node b because it is online.*pathfleet-executor"):
            await retire(store, san, WWID, Consent(force=True), Told(), without=("b",))
        with pytest.raises(Unfit, match="leave out node b"):
            await planned(store, san, without=("b",))
    assert san.told == []


async def test_a_node_with_unknown_state_can_be_left_out(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    san = San()
    async with opened(san, storages="") as store:

        async def members() -> Members:
            return Members({"a": Member(online=True), "b": Member(online=None)}, quorate=False)

        monkeypatch.setattr(store, "members", members)
        assert (await retire(store, san, WWID, Consent(force=True), Told(), without=("b",))).nodes == ("a",)


async def test_one_node_must_remain() -> None:
    san = San()
    async with opened(san, storages="") as store:
        for node in san.hosts:
            goes_down(store.memory, node)
        with pytest.raises(Unfit, match="no node is left"):
            await retire(store, san, WWID, Consent(force=True), Told(), without=("a", "b"))
        assert WWID in (await config_files.read(store)).configuration.wwids


async def test_a_node_that_does_not_respond_stops_it() -> None:
    san, told = San(), Told()
    san.fails["b", "Holders"] = Unreachable("node b is offline")
    async with opened(san, storages="") as store:
        with pytest.raises(Stopped, match="node b is offline"):
            await retire(store, san, WWID, Consent(), told)
        assert san.steps(*CHANGES) == []
        goes_down(store.memory, "b")
        assert (await retire(store, san, WWID, Consent(force=True), told, without=("b",))).nodes == ("a",)


@pytest.mark.parametrize("task", CHANGES)
async def test_retiring_continues_after_a_failure(task: str) -> None:
    san, told = San(), Told()
    san.fails["b", task] = CannotTell("multipathd hangs")
    async with opened(san, storages="") as store:
        with pytest.raises(Stopped, match="node b: multipathd hangs"):
            await retire(store, san, WWID, Consent(), told)
        assert told.failed == ["b"]
        # otherwise the nodes reconfigure, and multipathd creates maps of the remaining paths
        assert WWID in (await config_files.read(store)).configuration.wwids
        san.fails.clear()
        await retire(store, san, WWID, Consent(), told)
        assert (await config_files.read(store)).configuration.wwids == {}
    assert all(host.map is None and not host.paths for host in san.hosts.values())


@pytest.mark.parametrize("dry_run", [False, True])
@pytest.mark.parametrize("typed", ["3600b", "3600"])
async def test_a_wrong_wwid_is_an_error_and_is_not_blacklisted(typed: str, dry_run: bool) -> None:
    san = San({"a": Host(map=None, paths={})})
    async with opened(san, storages="") as store:
        for _ in range(2):
            with pytest.raises(NotFound, match=r"no node has it or misses it \(did you mean 3600a\?\)"):
                await retire(store, san, typed, Consent(dry_run=dry_run), Told())
    assert {*san.told} == {("a", "Holders")}


@table(
    ("storages", "fails", "error", "why"),
    {
        "a silent node may have it": ("", {("b", "Holders"): Unreachable("it hangs")}, Stopped, "it hangs"),
        "a storage is based on it": (STORAGES, {}, InUse, "base of storage vms"),
        "nothing has or needs it": ("", {}, NotFound, "no node has it"),
    },
)
async def test_a_lun_without_a_trace_is_unknown_only_if_nothing_else_stops_the_retirement(storages, fails, error, why):
    san = San({name: Host(map=None, paths={}) for name in "ab"})
    san.fails.update(fails)
    async with opened(san, storages=storages, configuration="") as store:
        with pytest.raises(error, match=why):
            await retire(store, san, WWID, Consent(), Told())
    assert san.steps(*CHANGES) == []


@pytest.mark.parametrize("host", [{}, {"map": None, "paths": {}, "missing": True}], ids=["mapped", "forgotten"])
async def test_a_repeat_is_no_change_for_any_kind_of_wwid(host) -> None:
    san, wwid = San({"a": Host(**host)}), "SQEMU_QEMU_HARDDISK_disk1"
    async with opened(san, storages="") as store:
        await retire(store, san, wwid, Consent(), Told())
        await config_files.write(store, await config_files.plan_removal(store, WWID))
        for consent in Consent(), Consent(dry_run=True):
            assert await retire(store, san, wwid, consent, Told()) is None
            assert consent.plan.no_change


async def test_a_user_that_comes_during_the_question_stops_it() -> None:
    class Slow(Consent):
        def ask(self, _):
            san.volumes["disk"] = GIB

    async with opened(san := San(), storages="") as store:
        with pytest.raises(Dangerous, match="volume group vms"):
            await retire(store, san, WWID, Slow(yes=False), Told())
    assert san.steps(*CHANGES) == []


async def test_no_node_expects_the_lun_afterwards() -> None:
    san, told = San({"a": Host(), "b": Host(map=None, paths={}, missing=True)}), Told()
    async with opened(san, storages="") as store:
        await retire(store, san, WWID, Consent(), told)
    assert not san.hosts["b"].missing
    assert ("b", "no longer expects the LUN") in [(step.node, step.what) for step in told.steps]


async def test_a_missing_lun_can_be_retired() -> None:
    san = San({"a": Host(map=None, paths={}, missing=True)})
    async with opened(san, storages="") as store:
        assert (await retire(store, san, WWID, Consent(), Told())).remarks == ()
        assert (await planned(store, san)).no_change
    assert not san.hosts["a"].missing


async def test_a_node_that_may_still_expect_the_lun_is_named() -> None:
    san = San({"a": Host(), "b": Host(), "c": Host()})
    san.fails["b", "accept"] = Unreachable("no agent answers")
    async with opened(san, storages="") as store:
        goes_down(store.memory, "c")
        done = await retire(store, san, WWID, Consent(force=True), Told(), without=("c",))
    assert done.remarks == (
        f"node b: it may still expect the LUN: no agent answers; run `pathfleet baseline accept {WWID}` there",
        f"node c: when it is back, run `pathfleet storage retire {WWID} --node c`",
    )


async def test_on_proxmox_ve_the_entry_goes_first_and_the_allowlist_last() -> None:
    san, told = San(), Told()
    async with opened(san, storages="") as store:
        store.is_proxmox = store.has_proxmox_multipath = True
        san.pvesh = Pvesh(store)
        plan = await planned(store, san)
        assert (plan.objections, "entry of Proxmox VE" in plan.changes[0]) == ((), True)
        await retire(store, san, WWID, Consent(), told)
        assert (await config_files.read(store)).configuration.wwids == {}
        on_a = [task for node, task in san.told if node == "a"]
        assert on_a[-6:] == ["ChangeProxmox", "Unlist", "Flush", "DeletePaths", "Unlist", "KeepRetired"]
        assert (await planned(store, san)).no_change


async def test_on_proxmox_ve_a_single_node_applies_its_loss_of_the_entry_before_the_flush() -> None:
    san = San()
    async with opened(san, storages="") as store:
        store.is_proxmox = store.has_proxmox_multipath = True
        san.pvesh = Pvesh(store)
        await retire(store, san, WWID, Consent(), Told(), only=("b",))
    assert [task for node, task in san.told if node == "b" and task in ("Unlist", "Flush")] == ["Unlist", "Flush"]


async def test_on_proxmox_ve_an_interrupted_run_continues() -> None:
    san = San()
    san.fails["b", "Flush"] = Unreachable("no response")
    async with opened(san, storages="") as store:
        store.is_proxmox = store.has_proxmox_multipath = True
        san.pvesh = Pvesh(store)
        with pytest.raises(Stopped, match="no response"):
            await retire(store, san, WWID, Consent(), Told())
        san.fails.clear()
        assert (await retire(store, san, WWID, Consent(), Told())).paths == {"a": ("sda", "sdb"), "b": ("sda", "sdb")}
    assert san.hosts["b"].map is None


@pytest.mark.parametrize("step", ["DeletePaths", "KeepRetired"])
async def test_the_run_after_an_interruption_still_names_the_nodes_to_unmap(step: str) -> None:
    class Counting(San):
        async def do(self, node, task):
            return await node_tasks.of_task(node, task, super().do(node, task))

    san, told = Counting(disk=None), Told()

    def interrupt(node: str, task: object) -> None:
        if (node, type(task).__name__) == ("b", step):
            raise asyncio.CancelledError

    async with opened(san, storages="") as store:
        san.before = interrupt
        with pytest.raises(asyncio.CancelledError):
            await retire(store, san, WWID, Consent(), Told())
        san.before = lambda *_: None
        assert (await retire(store, san, WWID, Consent(), told)).served == ("a", "b")
    assert not [step for step in told.steps if "flushed" in step.what]
