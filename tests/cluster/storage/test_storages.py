from __future__ import annotations

import asyncio
import math
from typing import Any

import pytest
from msgspec.structs import replace

from pathfleet.cluster.change.consent import Consent
from pathfleet.cluster.client.node_tasks import InUse, Stopped
from pathfleet.cluster.storage import lun_names, storage_changes
from pathfleet.cluster.storage import storages as storage
from pathfleet.cluster.storage.new_lvm import NewLvm, add_lvm
from pathfleet.cluster.store import locks
from pathfleet.core.storage import unfinished_work
from pathfleet.core.storage.storagecfg import Unfit
from pathfleet.core.storage.tasks import CreateGroup, Holder, Task
from pathfleet.core.storage.unfinished_work import Run, Work
from pathfleet.core.storage.volumes import Disk, LogicalVolume, map_path
from pathfleet.core.text.plan import Dangerous
from pathfleet.errors import BadRequest, Busy, Conflict, LockBusy, NotFound, Refused, Unreachable
from pathfleet.store import File
from tests.cluster.hosts import CONFIGURATION, GIB, STORAGES, WWID, Host, San, goes_down, opened
from tests.fakes import MemoryStore
from tests.proxmox.pvesh import Pvesh

SAN = "multipath: san\n\tnodes a,b\n\tcontent images\n\n"
PLAN = NewLvm("vms", f"san:{WWID}", "vms", "a")


async def test_an_lvm_storage_is_added_after_its_group() -> None:
    san = San()
    async with opened(san, storages=SAN) as store:
        await add_lvm(store, san, PLAN, Consent())
        plan = [("a", "Holders"), ("b", "Holders")]
        assert san.told == [*plan, ("a", "CheckNewGroup"), *plan, *plan, ("a", "CreateGroup"), ("b", "NoticeGroup")]
        found = (await storage.read(store)).storages.storages["vms"]
    assert found.properties == {
        "vgname": "vms",
        "base": f"san:{WWID}",
        "content": "images,rootdir",
        "shared": "1",
    }


@pytest.mark.parametrize(("nodes", "warned"), [(None, ["node b"]), ("a,b", ["node b"]), ("a", [])])
async def test_a_node_of_the_storage_without_a_map_is_named(nodes, warned) -> None:
    san = San()
    san.hosts["b"].map = None
    async with opened(san, storages=SAN) as store:
        await add_lvm(store, san, replace(PLAN, nodes=nodes), dry := Consent(dry_run=True))
        made = await add_lvm(store, san, replace(PLAN, nodes=nodes), Consent())
    assert dry.plan.warnings == made.warnings
    assert all("`pathfleet storage rescan`" in warning for warning in made.warnings)
    assert [each.partition(" has no map of LUN")[0] for each in made.warnings] == warned


async def test_on_proxmox_ve_an_lvm_storage_uses_a_lun_directly() -> None:
    san = San()
    async with opened(san, storages="dir: local\n\tpath /var/lib/vz\n\n") as store:
        store.is_proxmox = True
        await add_lvm(store, san, NewLvm("vms", WWID, "vms", "a"), Consent())
        found = (await storage.read(store)).storages.storages["vms"]
        assert found.properties == {"vgname": "vms", "content": "images,rootdir", "shared": "1"}
        assert await lun_names.lun_named(store, san, "vms", "a") == WWID


async def test_on_proxmox_ve_a_multipath_storage_is_refused() -> None:
    async with opened(San(), storages="") as store:
        store.is_proxmox = True
        with pytest.raises(Refused, match="storage add lvm ID --base WWID"):
            await storage_changes.add_multipath(store, San(), "san", {}, Consent())
        assert (await storage.read(store)).content == b""


async def test_without_its_group_no_storage_is_added() -> None:
    san = San()
    san.fails["a", "CreateGroup"] = Busy("LUN 3600a holds a signature (xfs)")
    async with opened(san, storages=SAN) as store:
        with pytest.raises(Busy, match="xfs"):
            await add_lvm(store, san, PLAN, Consent())
        assert (await storage.read(store)).text == SAN


@pytest.mark.parametrize(
    ("plan", "configuration", "kind", "why"),
    [
        (PLAN, "", Refused, "pathfleet storage add lun"),
        (NewLvm("vms", f"san:{WWID}", "vms", "c"), CONFIGURATION, BadRequest, "not available on node c"),
        (NewLvm("vms", f"san:{WWID}", "vms", "a", nodes="b"), CONFIGURATION, BadRequest, "not available on node a"),
        (NewLvm("san", f"san:{WWID}", "vms", "a"), CONFIGURATION, Unfit, "storage san of type multipath exists"),
        (NewLvm("vms", "other:x", "vms", "a"), CONFIGURATION, Unfit, "not a LUN of a multipath storage"),
        (NewLvm("foo bar", f"san:{WWID}", "vms", "a"), CONFIGURATION, BadRequest, "foo bar"),
        (NewLvm("vms", f"san:{WWID}", "taken", "a"), CONFIGURATION, Unfit, "storage other uses group taken"),
    ],
)
async def test_an_invalid_storage_creates_no_group(
    plan: NewLvm, configuration: str, kind: type[Exception], why: str
) -> None:
    san = San()
    storages = f"{SAN}lvm: other\n\tvgname taken\n\n"
    async with opened(san, storages=storages, configuration=configuration) as store:
        with pytest.raises(kind, match=why):
            await add_lvm(store, san, plan, Consent())
    assert san.told == []


async def test_a_blank_lun_in_use_on_another_node_is_refused() -> None:
    san = San()
    san.hosts["b"].holders = (Holder("process", "qemu (12)", "dm-3"),)
    async with opened(san, storages=SAN) as store:
        with pytest.raises(InUse, match=r"nothing was changed: node b: process qemu \(12\)"):
            await add_lvm(store, san, PLAN, Consent())
    assert san.steps("CreateGroup") == []


async def test_an_existing_group_is_adopted_with_volumes_in_use() -> None:
    san = San(volumes={"vm-100-disk-0": GIB})
    san.hosts["b"].active.add("vm-100-disk-0")
    san.hosts["b"].holders = (Holder("group", "vms (1 volumes)", "dm-3"),)
    async with opened(san, storages=SAN) as store:
        with pytest.raises(InUse):
            await add_lvm(store, san, NewLvm("vms", f"san:{WWID}", "others", "a"), Consent())
        await add_lvm(store, san, PLAN, Consent())
    assert san.steps("CreateGroup") == [("a", "CreateGroup")]


async def test_a_node_that_is_down_can_be_left_out() -> None:
    san = San()
    san.fails["b", "Holders"] = Unreachable("node b is offline")
    async with opened(san, storages=SAN) as store:
        with pytest.raises(Unreachable, match=r"LUN 3600a is in use.*node b is offline.*node is off"):
            await add_lvm(store, san, PLAN, Consent())
        with pytest.raises(Unfit, match="leave out node b"):
            await add_lvm(store, san, PLAN, Consent(), without=("b",))
        assert san.steps("CreateGroup") == []
        goes_down(store.memory, "b")
        with pytest.raises(Dangerous, match="in use on b, which may still run guests"):
            await add_lvm(store, san, PLAN, Consent(), without=("b",))
        await add_lvm(store, san, PLAN, Consent(force=True), without=("b",))


async def test_of_two_concurrent_storages_on_a_lun_one_is_created() -> None:
    san = San()
    async with opened(san, storages=SAN) as store, MemoryStore("b", store.memory) as other:
        ended = await asyncio.gather(
            add_lvm(store, san, PLAN, Consent()),
            add_lvm(other, san, NewLvm("more", f"san:{WWID}", "vms", "b"), Consent()),
            return_exceptions=True,
        )
    assert sorted(type(each).__name__ for each in ended) == ["MadeGroup", "Unfit"]
    assert len(san.steps("CreateGroup")) == 1


async def test_a_locked_lun_gets_no_group(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(locks, "_TURN_SECONDS", 0.0)
    san = San()
    async with opened(san, storages=SAN) as store:
        store.memory.locks[f"lun-{WWID}"] = ("b", math.inf)
        with pytest.raises(LockBusy):
            await add_lvm(store, san, PLAN, Consent())
    assert san.steps("CreateGroup") == []


async def test_an_outdated_digest_creates_no_group() -> None:
    san = San()
    async with opened(san, storages=SAN) as store:
        with pytest.raises(Conflict, match="read it again"):
            await add_lvm(store, san, PLAN, Consent(), digest="0" * 40)
    assert san.told == []


async def test_a_group_without_its_storage_is_reported() -> None:
    san = San()
    async with opened(san, storages=SAN) as store:

        def meanwhile(_: str, task: Task[Any]) -> None:
            if isinstance(task, CreateGroup):
                store.memory.files["storage.cfg"] = File(SAN.replace("a,b", "a").encode(), "2")

        san.before = meanwhile
        digest = (await storage.read(store)).digest
        with pytest.raises(Stopped, match=r"created group vms on LUN 3600a, but .* run the same command again"):
            await add_lvm(store, san, PLAN, Consent(), digest=digest)
        san.before = lambda _, __: None
        await add_lvm(store, san, PLAN, Consent())


@pytest.mark.parametrize("base", ["", "\tbase arr:0.0.0.scsi-3600b\n", f"\tbase san:{WWID}\n"])
async def test_the_lun_of_a_storage_is_its_base_or_the_disk_of_its_group(base: str) -> None:
    san = San()
    async with opened(san, storages=f"{SAN}lvm: vms\n\tvgname vms\n{base}\n") as store:
        assert await lun_names.lun_named(store, san, "vms", "a") == WWID
        assert await lun_names.lun_named(store, san, "3600c", "a") == "3600c"


async def test_a_storage_on_several_luns_needs_the_wwid() -> None:
    san = San(more_disks=(Disk(map_path("3600b"), "3600b", "vms", GIB, GIB),))
    async with opened(san, storages="lvm: vms\n\tvgname vms\n\n") as store:
        with pytest.raises(Refused, match=r"\(3600a, 3600b\); give the WWID"):
            await lun_names.lun_named(store, san, "vms", "a")


async def test_a_change_with_an_outdated_digest_is_a_conflict() -> None:
    async with opened(San(), storages=SAN) as store:
        digest = (await storage.read(store)).digest
        await storage_changes.remove(store, San(), "san", Consent(), digest=digest)
        assert (await storage.read(store)).storages.storages == {}
        with pytest.raises(Conflict, match="read it again"):
            await storage_changes.add_multipath(store, San(), "more", {}, Consent(), digest=digest)


async def test_a_volume_has_the_same_path_on_every_node() -> None:
    async with opened(San(), storages=STORAGES) as store:
        known = (await storage.read(store)).storages.storages
    assert storage.path_of(known, f"san:{WWID}") == f"/dev/disk/by-id/dm-uuid-mpath-{WWID}"
    assert storage.path_of(known, "vms:vm-100-disk-0") == "/dev/vms/vm-100-disk-0"


async def test_on_proxmox_ve_9_3_its_own_command_changes_the_storages() -> None:
    san = San()
    async with opened(san, storages="dir: local\n\tpath /var/lib/vz\n\n") as store:
        store.is_proxmox = store.has_proxmox_multipath = True
        san.pvesh = Pvesh(store)
        await add_lvm(store, san, NewLvm("vms", WWID, "vms", "a"), Consent())
        known = (await storage.read(store)).storages.storages
        assert known["vms"].properties == {"vgname": "vms", "content": "rootdir,images", "shared": "1"}
        same = {"content": "images,rootdir", "disable": "0"}
        await storage_changes.change(store, san, "vms", same, Consent())
        await storage_changes.change(store, san, "vms", {"nodes": "a"}, Consent(), delete=["content"])
        changed = (await storage.read(store)).storages.storages["vms"]
        assert (changed.nodes, changed.content) == (frozenset({"a"}), frozenset())
        await storage_changes.remove(store, san, "vms", Consent())
        assert [*(await storage.read(store)).storages.storages] == ["local"]
    assert san.pvesh.calls == ["create /storage", "set /storage/vms", "delete /storage/vms"]


@pytest.mark.parametrize(
    "odd",
    [
        {"vgname": "a+b"},
        {"vgname": "v"},
        {"content": "none"},
        {"nodes": "a,b-"},
        *({"name": each} for each in ("a", "1a", "local")),
    ],
)
async def test_no_group_is_created_for_a_storage_that_proxmox_ve_rejects(odd: dict[str, str]) -> None:
    san = San()
    async with opened(san, storages="") as store:
        store.is_proxmox = True
        with pytest.raises(BadRequest, match="storage" if "name" in odd else next(iter(odd))):
            await add_lvm(store, san, replace(NewLvm("vms", WWID, "vms", "a"), **odd), Consent())
    assert san.steps("CreateGroup") == []


async def test_a_repeated_change_is_no_change() -> None:
    san = San()
    async with opened(san, storages="") as store:
        for change in (
            lambda consent: storage_changes.add_multipath(store, san, "san", {}, consent),
            lambda consent: add_lvm(store, san, PLAN, consent),
            lambda consent: storage_changes.change(store, san, "vms", {"nodes": "a"}, consent),
            lambda consent: storage_changes.remove(store, san, "vms", consent),
        ):
            await change(first := Consent())
            written = await storage.read(store)
            await change(second := Consent())
            assert (first.plan.no_change, bool(second.plan.no_change)) == (None, True)
            assert await storage.read(store) == written
    assert san.steps("CreateGroup") == [("a", "CreateGroup")]


@pytest.mark.parametrize("dry_run", [False, True])
async def test_a_misspelled_storage_is_an_error_unless_one_of_that_name_was_removed(dry_run) -> None:
    san = San()
    async with opened(san, storages="multipath: vm-prod\n\nmultipath: vm-prd\n\n") as store:
        await storage_changes.remove(store, san, "vm-prd", Consent())
        for name in ("vm-prd", "vm-prod2", "other"):
            await storage_changes.remove(store, san, name, consent := Consent(dry_run=dry_run))
            assert consent.plan.no_change
        with pytest.raises(NotFound, match="did you mean vm-prod"):
            await storage_changes.remove(store, san, "vm-pord", Consent(dry_run=dry_run))


@pytest.mark.parametrize("other", [{"saferemove": True}, {"vgname": "more"}, {"base": "3600b"}])
@pytest.mark.parametrize("on_proxmox", [False, True])
async def test_the_same_name_with_other_values_is_an_error(other, on_proxmox) -> None:
    san, new = San(), replace(PLAN, base=WWID)
    async with opened(san, storages=SAN) as store:
        store.is_proxmox = on_proxmox
        await add_lvm(store, san, new, Consent())
        with pytest.raises(Unfit, match="exists"):
            await add_lvm(store, san, replace(new, **other), Consent())


@pytest.mark.parametrize("dry_run", [False, True])
async def test_a_repeat_ends_the_work_of_a_run_that_was_killed_after_its_last_write(dry_run) -> None:
    san, killed = San(), Run("1", Work("add", {"ID": "vms", "GROUP": "vms"}), 1)
    async with opened(san, storages=SAN) as store:
        await add_lvm(store, san, PLAN, Consent())
        await store.swap(unfinished_work.FILE, unfinished_work.encode([killed]), None)
        await add_lvm(store, san, PLAN, Consent(dry_run=dry_run))
        assert bool(await store.read(unfinished_work.FILE)) is dry_run
    assert len(san.steps("NoticeGroup")) == (1 if dry_run else 2)


async def test_a_declined_storage_gets_no_base() -> None:
    class Declining(Consent):
        def ask(self, question):
            raise Refused(question)

    san, new = San(), replace(PLAN, base=WWID, adds_base=True)
    async with opened(san, storages="") as store:
        with pytest.raises(Refused, match="Add storage vms"):
            await add_lvm(store, san, new, Declining(yes=False))
        assert (await storage.read(store)).content == b""
        await add_lvm(store, san, new, Consent())
        assert [*(await storage.read(store)).storages.storages] == ["luns", "vms"]


@pytest.mark.parametrize(
    ("values", "is_open", "is_danger", "asks"),
    [
        ({"nodes": "a"}, True, True, True),
        ({"nodes": "z"}, True, True, True),
        ({"disable": "1"}, None, True, True),
        ({"nodes": "a"}, False, False, True),
        ({"nodes": "b"}, True, False, False),
        ({"saferemove": "1"}, True, False, False),
    ],
)
async def test_a_node_with_an_open_volume_keeps_its_storage(values, is_open, is_danger, asks) -> None:
    class Opening(San):
        def _volume(self, host, name):
            return LogicalVolume(name, GIB, name in host.active, is_open, f"/dev/vms/{name}")

    san = Opening({"a": Host(), "b": Host(active={"disk"})}, volumes={"disk": GIB})
    async with opened(san) as store:
        await storage_changes.change(store, san, "vms", values, dry := Consent(dry_run=True))
    assert (bool(dry.plan.objections), bool(dry.plan.question)) == (is_danger, asks)
    assert dry.plan.affected == ("vms:disk on b",) * asks
    assert any("no node 'z'" in warning for warning in dry.plan.warnings) is (values == {"nodes": "z"})


@pytest.mark.parametrize(
    ("user", "is_danger"),
    [
        (Holder("process", "kvm (guest 100)", "dm-3"), True),
        (Holder("process", "kvm (guest 100)", "vms/disk"), False),
        (Holder("mount", "/srv", "dm-3"), False),
    ],
)
async def test_a_node_keeps_a_multipath_storage_while_a_guest_has_a_whole_lun(user, is_danger) -> None:
    san = San({"a": Host(), "b": Host(active={"disk"}, holders=(user,))})
    async with opened(san, storages=SAN) as store:
        await storage_changes.change(store, san, "san", {"nodes": "a"}, changing := Consent(dry_run=True))
        await storage_changes.remove(store, san, "san", removing := Consent(dry_run=True))
    for plan in (changing.plan, removing.plan):
        assert (bool(plan.objections), plan.affected) == (is_danger, (f"san:{WWID} on b",) * is_danger)


async def test_a_storage_with_an_active_volume_is_removed_only_by_force() -> None:
    san = San({"a": Host(), "b": Host(active={"disk"})}, volumes={"disk": GIB})
    async with opened(san) as store:
        with pytest.raises(Dangerous, match="node b: disk is active"):
            await storage_changes.remove(store, san, "vms", Consent())
        assert [*(await storage_changes.remove(store, san, "vms", Consent(force=True))).storages.storages] == ["san"]


@pytest.mark.parametrize(("error", "unchecked"), [(NotFound("no group"), 0), (Unreachable("no reply"), 1)])
async def test_a_node_without_the_group_has_no_volume_but_a_silent_one_may(error, unchecked) -> None:
    san = San(fails={("b", "Volumes"): error})
    async with opened(san) as store:
        await storage_changes.remove(store, san, "vms", dry := Consent(dry_run=True))
    assert (len(dry.plan.unchecked), dry.plan.dangers) == (unchecked, ())
