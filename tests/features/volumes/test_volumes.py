from __future__ import annotations

import asyncio
import math
import time
from typing import Any

import pytest

from pathfleet.cluster.change.consent import Consent
from pathfleet.cluster.client.node_tasks import InUse, Silent, Stopped
from pathfleet.cluster.storage import storages
from pathfleet.cluster.store import locks
from pathfleet.core.facts.boot.facts import BootFacts, DefinedDisk
from pathfleet.core.report import examination
from pathfleet.core.report.examination import mark
from pathfleet.core.storage.storagecfg import Unfit
from pathfleet.core.storage.tasks import TASK_SECONDS, ActivateMap, Holder, References, Task
from pathfleet.core.storage.volumes import Disk
from pathfleet.core.text.plan import Dangerous
from pathfleet.core.use import libvirt
from pathfleet.core.wire.wire import stamp
from pathfleet.errors import BadRequest, CannotTell, Conflict, LockBusy, Malformed, NotFound, Refused, Unreachable
from pathfleet.features.volumes.activation import activate, deactivate
from pathfleet.features.volumes.allocation import Wanted, allocate, resize
from pathfleet.features.volumes.listing import Volumes
from pathfleet.features.volumes.removal import free
from pathfleet.store import File
from tests.cluster.hosts import GIB, STORAGES, WWID, San, Told, goes_down, opened
from tests.fakes import MemoryStore

DISK = "vm-100-disk-0"


async def test_concurrent_allocations_create_two_volumes() -> None:
    san = San()
    async with opened(san) as store, MemoryStore("b", store.memory) as other:
        made = await asyncio.gather(
            allocate(Volumes(store, san, "a"), "vms", Wanted("1G", vmid=100), Consent(), Told()),
            allocate(Volumes(other, san, "b"), "vms", Wanted("1G", vmid=100), Consent(), Told()),
        )
    assert sorted(volume.name for volume in made) == [DISK, "vm-100-disk-1"]


async def test_nothing_is_allocated_while_the_storage_is_locked(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(locks, "_TURN_SECONDS", 0.0)
    san = San()
    async with opened(san) as store:
        store.memory.locks["storage-vms"] = ("b", math.inf)
        with pytest.raises(LockBusy):
            await allocate(Volumes(store, san, "a"), "vms", Wanted("1G", vmid=100), Consent(), Told())
    assert san.volumes == {}


async def test_no_task_starts_that_could_outlast_the_lock(monkeypatch: pytest.MonkeyPatch) -> None:
    san = San()
    async with opened(san) as store:
        here = Volumes(store, san, "a")
        made = await allocate(here, "vms", Wanted("1G", vmid=100), Consent(), Told())
        san.told.clear()
        monkeypatch.setattr(locks, "LEASE_SECONDS", TASK_SECONDS - 1)
        for work in (
            allocate(here, "vms", Wanted("1G", vmid=100), Consent(), Told()),
            resize(here, f"vms:{made.name}", "2G", Consent(), Told()),
            free(here, f"vms:{made.name}", Consent(), lambda _: None),
        ):
            with pytest.raises(LockBusy, match="nothing was changed: try again"):
                await work
    assert san.steps("CreateTemporary", "RemoveVolume") == []


@pytest.mark.parametrize(
    "wanted", [Wanted("1G"), Wanted("1G", "vm-101-disk-0", 100), Wanted("1G", "data", 100), Wanted("1G", "del-a")]
)
async def test_an_invalid_name_for_a_guest_is_refused(wanted: Wanted) -> None:
    san = San()
    async with opened(san) as store:
        with pytest.raises(Unfit):
            await allocate(Volumes(store, san, "a"), "vms", wanted, Consent(), Told())


async def test_volumes_of_a_multipath_storage_cannot_change() -> None:
    san = San()
    async with opened(san) as store:
        here = Volumes(store, san, "a")
        for refused in (
            allocate(here, "san", Wanted("1G", "x"), Consent(), Told()),
            free(here, f"san:{WWID}", Consent(), Told()),
            resize(here, f"san:{WWID}", "1G", Consent(), Told()),
        ):
            with pytest.raises(Refused, match="not lvm"):
                await refused
    assert san.told == []


async def test_a_volume_grows_where_it_is_active_and_is_refreshed_elsewhere() -> None:
    san = San(volumes={DISK: GIB})
    san.hosts["b"].active.add(DISK)
    async with opened(san) as store:
        await resize(Volumes(store, san, "a"), f"vms:{DISK}", "2G", Consent(), Told())
        assert san.steps("AppendTemporary", "RefreshVolume") == [("b", "AppendTemporary")]
        san.hosts["a"].active.add(DISK)
        san.told.clear()
        await resize(Volumes(store, san, "a"), f"vms:{DISK}", "3G", Consent(), Told())
        assert san.steps("AppendTemporary", "RefreshVolume") == [("a", "AppendTemporary"), ("b", "RefreshVolume")]


async def test_a_volume_active_on_another_node_is_not_freed() -> None:
    san = San(volumes={DISK: GIB})
    san.hosts["b"].active.add(DISK)
    async with opened(san) as store:
        with pytest.raises(InUse, match="active on node b, nothing was changed"):
            await free(Volumes(store, san, "a"), f"vms:{DISK}", Consent(), Told())
        san.hosts["b"].active.clear()
        await free(Volumes(store, san, "a"), f"vms:{DISK}", Consent(), Told())
    assert san.volumes == {}


async def test_a_node_that_does_not_respond_keeps_the_volume() -> None:
    san = San(volumes={DISK: GIB})
    san.fails["b", "Holders"] = Unreachable("node b is offline")
    async with opened(san) as store:
        here = Volumes(store, san, "a")
        with pytest.raises(Silent, match=r"cannot check whether volume .* is in use.*the node is off") as raised:
            await free(here, f"vms:{DISK}", Consent(), Told())
        assert raised.value.errors == {"b": "node b is offline"}
        san.fails["b", "Holders"] = CannotTell("multipathd hangs")
        with pytest.raises(Silent, match=r"multipathd hangs$"):  # it responds, so it cannot be left out
            await free(here, f"vms:{DISK}", Consent(), Told())
        with pytest.raises(Unfit, match=r"leave out node b.*multipathd"):
            await free(here, f"vms:{DISK}", Consent(), Told(), without=("b",))
        assert DISK in san.volumes
        goes_down(store.memory, "b")
        with pytest.raises(Dangerous, match="on b, which may still run guests"):
            await free(here, f"vms:{DISK}", Consent(), Told(), without=("b",))
        assert DISK in san.volumes
        await free(here, f"vms:{DISK}", Consent(force=True), Told(), without=("b",))
    assert san.volumes == {}


@pytest.mark.parametrize("again", [DISK, f"del-{DISK}"])
async def test_saferemove_overwrites_first_and_continues_after_a_failure(again: str) -> None:
    san, told = San(volumes={DISK: 3 * GIB}), Told()
    san.fails["a", "ZeroVolume"] = Unreachable("the executor stopped")
    async with opened(san, storages=STORAGES.replace("\tshared 1", "\tsaferemove 1\n\tshared 1")) as store:
        here = Volumes(store, san, "a")
        with pytest.raises(Stopped, match=f"stopped; continue with `pathfleet storage free vms:del-{DISK}`"):
            await free(here, f"vms:{DISK}", Consent(), told)
        assert [*san.volumes] == [f"del-{DISK}"]
        san.fails.clear()
        san.told.clear()
        await free(here, f"vms:{again}", Consent(), told)
    assert san.steps("RenameVolume", "ZeroVolume", "RemoveVolume") == [
        *[("a", "ZeroVolume")] * 3,
        ("a", "RemoveVolume"),
    ]
    assert [step.what for step in told.steps][-2:] == [
        "overwrote 3072 of 3072 MiB",
        f"overwrote and freed volume del-{DISK}",
    ]


async def test_nodes_outside_the_storage_are_checked() -> None:
    san = San(volumes={DISK: GIB})
    san.hosts["b"].active.add(DISK)
    async with opened(san, storages=STORAGES.replace("\tshared 1", "\tnodes a\n\tshared 1")) as store:
        here = Volumes(store, san, "a")
        with pytest.raises(InUse, match="active on node b"):
            await free(here, f"vms:{DISK}", Consent(), Told())
        await resize(here, f"vms:{DISK}", "2G", Consent(), Told())
    assert san.steps("AppendTemporary") == [("b", "AppendTemporary")]


@pytest.mark.parametrize(
    "san",
    [
        San(volumes={DISK: GIB}, partial=True),
        San(volumes={DISK: GIB}, more_disks=(Disk("[unknown]", None, "vms", GIB, 0, missing=True),)),
        San(volumes={DISK: GIB}, more_disks=(Disk("/dev/sdz", None, "vms", GIB, GIB),)),
    ],
)
async def test_an_incomplete_group_cannot_change(san: San) -> None:
    async with opened(san) as store:
        here = Volumes(store, san, "a")
        for refused in (
            free(here, f"vms:{DISK}", Consent(), Told()),
            resize(here, f"vms:{DISK}", "2G", Consent(), Told()),
        ):
            with pytest.raises(Refused, match="lacks the map of some disks of group vms"):
                await refused
    assert san.volumes == {DISK: GIB}


async def test_all_storages_of_a_group_are_locked(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(locks, "_TURN_SECONDS", 0.0)
    san = San(volumes={DISK: GIB})
    async with opened(san, storages=STORAGES + "lvm: Other\n\tvgname vms\n\n") as store:
        store.memory.locks["storage-Other"] = ("b", math.inf)
        here = Volumes(store, san, "a")
        for late in (
            allocate(here, "vms", Wanted("1G", vmid=100), Consent(), Told()),
            resize(here, f"vms:{DISK}", "2G", Consent(), Told()),
            free(here, f"vms:{DISK}", Consent(), Told()),
            activate(here, f"vms:{DISK}", Consent()),
        ):
            with pytest.raises(LockBusy, match="storage-Other"):
                await late
    assert (san.volumes, san.hosts["a"].active) == ({DISK: GIB}, set())


async def test_storages_that_change_before_the_lock_are_a_conflict() -> None:
    san = San()
    async with opened(san) as store:
        store.memory.locks["storage-vms"] = ("b", time.monotonic() + 0.1)
        late = asyncio.create_task(
            allocate(Volumes(store, san, "a"), "vms", Wanted("1G", vmid=100), Consent(), Told())
        )
        await asyncio.sleep(0)
        store.memory.files["storage.cfg"] = File(STORAGES.replace("lvm: vms", "lvm: new").encode(), "2")
        with pytest.raises(Conflict, match="try again"):
            await late
    assert san.volumes == {}


async def test_a_volume_being_overwritten_is_not_activated() -> None:
    san = San(volumes={f"del-{DISK}": GIB})
    async with opened(san) as store:
        with pytest.raises(Refused, match="being overwritten"):
            await activate(Volumes(store, san, "a"), f"vms:del-{DISK}", Consent())
    assert san.told == []


@pytest.mark.parametrize("base", ["", "\tbase arr:0.0.0.scsi-3600b\n"])
async def test_activation_waits_for_the_luns_of_the_group(base: str) -> None:
    san = San(volumes={DISK: GIB})
    waited: list[str] = []

    def note(_: str, task: Task[Any]) -> None:
        waited.extend([task.wwid] if isinstance(task, ActivateMap) else [])

    san.before = note
    iscsi = "iscsi: arr\n\tportal 10.0.0.1\n\ttarget iqn.2000-01.x:y\n\n"
    async with opened(san, storages=f"{iscsi}lvm: vms\n\tvgname vms\n{base}\n") as store:
        await activate(Volumes(store, san, "a"), f"vms:{DISK}", Consent())
    assert waited == [WWID]


async def test_a_volume_is_activated_after_its_lun() -> None:
    san = San(volumes={DISK: GIB})
    async with opened(san) as store:
        here = Volumes(store, san, "a")
        assert await activate(here, f"vms:{DISK}", Consent()) == f"/dev/vms/{DISK}"
        assert san.steps("ActivateMap", "Activate") == [("a", "ActivateMap"), ("a", "Activate")]
        assert await activate(here, f"san:{WWID}", Consent()) == f"/dev/disk/by-id/dm-uuid-mpath-{WWID}"
        await deactivate(here, f"vms:{DISK}", Consent())
    assert san.hosts["a"].active == set()


async def test_a_lun_in_use_is_not_deactivated() -> None:
    san = San()
    async with opened(san) as store:
        here = Volumes(store, san, "a")
        await deactivate(here, f"san:{WWID}", Consent())
        san.hosts["a"].holders = (Holder("process", "qemu (12)", "dm-3"),)
        with pytest.raises(InUse, match=r"process qemu \(12\) on dm-3"):
            await deactivate(here, f"san:{WWID}", Consent())
    assert san.hosts["a"].map == GIB


@pytest.mark.parametrize(
    ("volid", "kind"),
    [("nothing", NotFound), ("other:a", NotFound), ("off:a", BadRequest), ("d:a", Unfit)],
)
async def test_an_unknown_volume_is_refused(volid: str, kind: type[Exception]) -> None:
    if volid == "d:a":
        volid = "dd:a"
    san = San()
    more = STORAGES + "multipath: off\n\tdisable\n\ndir: dd\n\tpath /a\n\n"
    async with opened(san, storages=more) as store:
        with pytest.raises(kind):
            await deactivate(Volumes(store, san, "a"), volid, Consent())


IMAGE, SNAPSHOT, ORPHAN = f"{DISK}.qcow2", f"snap_{DISK}_monday.qcow2", "snap_vm-100-disk-1_old.qcow2"
CHAINS = dict.fromkeys((IMAGE, SNAPSHOT, ORPHAN), GIB)


@pytest.mark.parametrize(("name", "command"), [(IMAGE, "pvesm free"), (SNAPSHOT, "qm delsnapshot")])
async def test_no_volume_of_a_snapshot_chain_is_freed_or_resized(name: str, command: str) -> None:
    san = San(volumes={**CHAINS})
    async with opened(san) as store:
        here = Volumes(store, san, "a")
        for work in (
            free(here, f"vms:{name}", Consent(), Told()),
            resize(here, f"vms:{name}", "2G", Consent(), Told()),
        ):
            with pytest.raises(Refused, match=command):
                await work
    assert san.volumes == CHAINS


async def test_a_snapshot_chain_is_listed_and_activated_as_one_image() -> None:
    san = San(volumes={**CHAINS})
    async with opened(san) as store:
        here = Volumes(store, san, "a")
        listed = await here.content(await storages.on_node(store, "vms", "a"), None)
        assert [(each.name, each.format) for each in listed] == [(ORPHAN, "qcow2"), (IMAGE, "qcow2")]
        await activate(here, f"vms:{IMAGE}", Consent())
        assert san.hosts["a"].active == {IMAGE, SNAPSHOT}
        await deactivate(here, f"vms:{IMAGE}", Consent())
        assert san.hosts["a"].active == set()


def test_a_new_volume_is_named_and_tagged_as_on_proxmox_ve() -> None:
    assert Wanted("1G", vmid=100).named([*CHAINS, "base-100-disk-2", "vm-1100-disk-3"])[0] == "vm-100-disk-3"
    assert Wanted("1G", DISK).named([]) == (DISK, ("pve-vm-100",))
    with pytest.raises(Unfit, match="qcow2"):
        Wanted("1G", IMAGE).named([])


@pytest.mark.parametrize(
    ("references", "reason"),
    [
        (References(guests=("VM web",)), "on b, volume vms:data is a disk of VM web"),
        (References(mounts=("/srv",)), "on b, /etc/fstab has volume vms:data for /srv"),
        (References(unread=("/etc/libvirt/qemu/web.xml",)), "cannot check whether b needs volume vms:data"),
    ],
)
async def test_a_volume_that_a_node_names_is_only_freed_by_force(references: References, reason: str) -> None:
    san = San(volumes={"data": GIB})
    san.hosts["b"].references = references
    async with opened(san) as store:
        here = Volumes(store, san, "a")
        with pytest.raises(Dangerous, match=reason):
            await free(here, "vms:data", Consent(), Told())
        assert [*san.volumes] == ["data"]
        await free(here, "vms:data", Consent(force=True), Told())
    assert san.volumes == {}


async def test_a_search_for_stopped_guests_that_fails_keeps_the_volume() -> None:
    san = San(volumes={"data": GIB})
    san.fails["b", "FindReferences"] = CannotTell("the task did not finish")
    async with opened(san) as store:
        with pytest.raises(Dangerous, match="cannot check whether b needs volume vms:data: the task did not finish"):
            await free(Volumes(store, san, "a"), "vms:data", Consent(), Told())
    assert [*san.volumes] == ["data"]


async def test_a_danger_that_arises_during_the_question_keeps_the_volume() -> None:
    san = San(volumes={"data": GIB})

    class Slow(Consent):
        def ask(self, _question: str) -> None:
            san.hosts["b"].references = References(guests=("VM web",))

    async with opened(san) as store:
        with pytest.raises(Dangerous, match="VM web"):
            await free(Volumes(store, san, "a"), "vms:data", Slow(yes=False), Told())
    assert [*san.volumes] == ["data"]


CHANGES = {
    "allocate": lambda here, consent: allocate(here, "vms", Wanted("5M", "new"), consent, Told()),
    "resize": lambda here, consent: resize(here, "vms:idle", "1025M", consent, Told()),
    "free": lambda here, consent: free(here, "vms:idle", consent, Told()),
    "activate": lambda here, consent: activate(here, "vms:idle", consent),
    "deactivate": lambda here, consent: deactivate(here, "vms:active", consent),
}


@pytest.mark.parametrize("name", CHANGES)
async def test_a_dry_run_and_a_repeat_change_nothing(name: str) -> None:
    san = San(volumes={"idle": GIB, "active": GIB})
    san.hosts["a"].active.add("active")

    def state() -> object:
        return dict(san.volumes), set(san.hosts["a"].active)

    before, dry, real, again = state(), Consent(dry_run=True), Consent(), Consent()
    async with opened(san) as store:
        here = Volumes(store, san, "a")
        await CHANGES[name](here, dry)
        assert state() == before
        await CHANGES[name](here, real)
        after = state()
        await CHANGES[name](here, again)
    assert before != after == state()
    assert dry.plan == real.plan
    assert bool(real.plan.question) == (name == "free")
    assert again.plan.no_change


async def test_freeing_a_missing_volume_names_a_similar_one() -> None:
    san, consent = San(volumes={DISK: GIB}), Consent()
    async with opened(san) as store:
        assert await free(Volumes(store, san, "a"), "vms:vm-100-disk0", consent, Told()) == []
    assert f"did you mean {DISK}?" in consent.plan.no_change


@pytest.mark.parametrize("typed", [DISK.upper(), f"{DISK}\r"])
async def test_a_volume_in_another_spelling_does_not_count_as_gone(typed: str) -> None:
    san = San(volumes={DISK: GIB})
    async with opened(san) as store:
        with pytest.raises(NotFound, match=f"did you mean {DISK}"):
            await free(Volumes(store, san, "a"), f"vms:{typed}", Consent(), Told())
    assert DISK in san.volumes


@pytest.mark.parametrize(
    ("change", "reason"),
    [
        (lambda here, consent: allocate(here, "vms", Wanted("2G", DISK), consent, Told()), "exists with 1 GiB"),
        (lambda here, consent: allocate(here, "vms", Wanted("1T", "big"), consent, Told()), "insufficient free space"),
        (lambda here, consent: resize(here, f"vms:{DISK}", "1T", consent, Told()), "insufficient free space"),
        (lambda here, consent: resize(here, f"vms:{DISK}", "32", consent, Told()), "cannot shrink .* write 32G"),
    ],
)
async def test_a_dry_run_refuses_an_impossible_size(change, reason) -> None:
    san = San(volumes={DISK: GIB})
    async with opened(san) as store:
        with pytest.raises(Refused, match=reason):
            await change(Volumes(store, san, "a"), Consent(dry_run=True))


async def test_a_size_without_a_unit_needs_an_answer() -> None:
    san, consent = San(), Consent(dry_run=True)
    async with opened(san) as store:
        await allocate(Volumes(store, san, "a"), "vms", Wanted("32", DISK), consent, Told())
    assert consent.plan.question == "Create a volume of only 4 MiB?"
    assert "write 32G" in consent.plan.warnings[0]


@pytest.mark.parametrize(
    ("path", "is_older"), [("/dev/mapper/vms-data", True), ("/dev/disk/by-id/dm-uuid-LVM-uuid0data", False)]
)
async def test_the_last_report_names_the_guests_that_an_executor_cannot_find(path, is_older) -> None:
    san = San(volumes={"data": GIB, "other": GIB})
    if is_older:
        san.fails["b", "FindReferences"] = Malformed("invalid task")
    disk = DefinedDisk("VM web", mark(path), is_missing=True)
    found = examination.Examination(1, traits=libvirt.traits(BootFacts(defined_disks=(disk,)), None))
    async with opened(san) as store:
        info = {"multipathd": "running", "start": 1, "versions": {"pathfleet": "0.8.0"}}
        store.memory.values["b"] = {
            "pathfleet": stamp(info, int(time.time())),
            examination.KEY: examination.encode(found),
        }
        here = Volumes(store, san, "a")
        with pytest.raises(Dangerous, match="is a disk of VM web"):
            await free(here, "vms:data", Consent(), Told())
        await free(here, "vms:other", Consent(), Told())
    assert [*san.volumes] == ["data"]
