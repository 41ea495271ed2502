"""Guests count by their configurations, so also while they are stopped."""

from __future__ import annotations

from contextlib import closing
from pathlib import Path

import pytest
from msgspec.structs import replace

from pathfleet.cluster.change.consent import Consent
from pathfleet.cluster.client.node_tasks import InUse
from pathfleet.cluster.config import change_plan, config_files, effects, map_users
from pathfleet.cluster.platform import guest_changes
from pathfleet.cluster.storage import storage_changes
from pathfleet.cluster.storage.new_lvm import NewLvm, add_lvm
from pathfleet.cluster.storage.retire import retire
from pathfleet.core.config.node_setup import Setup
from pathfleet.core.config.rollout.applied import Kept
from pathfleet.core.storage import storagecfg
from pathfleet.core.storage.tasks import MapUse, ZeroVolume
from pathfleet.core.use.guests import configs
from pathfleet.core.use.guests.references import ADDRESS, NAME, marks, serving_images
from pathfleet.errors import CannotTell, Malformed, StoreUnavailable
from pathfleet.features.volumes.allocation import resize
from pathfleet.features.volumes.listing import Volumes
from pathfleet.features.volumes.removal import free
from pathfleet.store.pmxcfs.engine import PmxcfsStore
from tests.cluster.guests import ISCSI, LVM, cluster
from tests.cluster.hosts import GIB, WWID, Host, San, Told
from tests.store.needs import require_libqb
from tests.store.pmxcfs_cluster import Pmxcfs


@pytest.mark.parametrize(
    "line",
    [
        "scsi1: /dev/mapper/db,backup=0",
        "scsi1: /dev/mapper/db-part2",
        f"virtio0: /dev/mapper/{WWID}",
        f"scsi1: /dev/disk/by-id/dm-uuid-mpath-{WWID}",
        f"scsi1: /dev/disk/by-id/dm-uuid-part1-mpath-{WWID}",
        f"scsi1: /dev/disk/by-id/scsi-{WWID}-part1",
        f"scsi1: /dev/disk/by-id/wwn-0x{WWID[1:]}",
        "scsi1: /dev/disk/by-id/dm-name-db",
        "scsi1: /dev/sdb1",
        "scsi1: /dev/dm-3",
        f"unused0: san:0.0.1.scsi-{WWID}",
        f"unused0: removed:0.0.1.scsi-{WWID}",
        f"[before]\nscsi1: san:0.0.1.dm-uuid-mpath-{WWID}",
        "[PENDING]\nscsi1: /dev/mapper/db",
    ],
)
async def test_the_lun_of_a_stopped_guest_is_neither_retired_nor_taken(line: str, tmp_path: Path) -> None:
    san, said = San(disk=None), rf"LUN {WWID} belongs to VM 100 \(erp\) on b as .*`qm config 100` on b"
    async with cluster(san, tmp_path, line) as store:
        with pytest.raises(InUse, match=said):
            await retire(store, san, WWID, Consent(force=True), Told())
        with pytest.raises(InUse, match=said):
            await add_lvm(store, san, NewLvm("new", WWID, "new", "a"), Consent())
        with pytest.raises(InUse, match=said):
            await retire(store, san, WWID, Consent(dry_run=True), Told())
    assert {task for _, task in san.told} == {"Holders"}


@pytest.mark.parametrize(
    "line", ["scsi1: /dev/mapper/db2", f"scsi1: san:0.0.1.scsi-{WWID}b", "scsi1: /dev/sdc", "#scsi1: /dev/mapper/db"]
)
async def test_other_disks_are_no_reason(line: str, tmp_path: Path) -> None:
    san = San(disk=None)
    async with cluster(san, tmp_path, line) as store:
        assert (await retire(store, san, WWID, Consent(), Told())).paths


async def test_force_keeps_no_guest_from_its_volume(tmp_path: Path) -> None:
    san = San()
    async with cluster(san, tmp_path, "scsi0: vms:vm-100-disk-0", LVM) as store:
        with pytest.raises(InUse, match="belongs to VM 100"):
            await retire(store, san, WWID, Consent(force=True), Told())


async def test_the_disk_of_a_guest_counts_after_its_storage_was_removed(tmp_path: Path) -> None:
    san = San()
    async with cluster(san, tmp_path, "scsi0: vms:vm-100-disk-0") as store:
        with pytest.raises(InUse, match="belongs to VM 100"):
            await retire(store, san, WWID, Consent(force=True), Told())


async def test_a_storage_adopts_a_group_with_disks_of_guests(tmp_path: Path) -> None:
    san = San()
    async with cluster(san, tmp_path, "scsi0: /dev/vms/data") as store:
        assert await add_lvm(store, san, NewLvm("vms", WWID, "vms", "a"), Consent())


@pytest.mark.parametrize(
    "line", ["unused0: vms:a-b", "scsi0: /dev/vms/a-b", "scsi0: /dev/mapper/vms-a--b", "[old]\nvmstate: vms:a-b"]
)
async def test_only_a_volume_that_no_guest_has_is_freed(line: str, tmp_path: Path) -> None:
    san = San(volumes={"a-b": GIB, "vm-100-disk-0": GIB})
    async with cluster(san, tmp_path, line, LVM) as store:
        here = Volumes(store, san, "a")
        for consent in (Consent(force=True), Consent(dry_run=True)):
            with pytest.raises(InUse, match="volume vms:a-b belongs to VM 100"):
                await free(here, "vms:a-b", consent, Told())
        await free(here, "vms:vm-100-disk-0", Consent(), Told())
    assert [*san.volumes] == ["a-b"]


async def test_a_configuration_that_cannot_be_read_may_have_the_lun(tmp_path: Path) -> None:
    san = San(disk=None)
    async with cluster(san, tmp_path, "scsi1 /dev/mapper/db") as store:
        (tmp_path / "nodes/b/qemu-server/101.conf").mkdir()
        with pytest.raises(
            CannotTell, match=r"100\.conf has an invalid line 2 and .*101\.conf cannot be read; correct"
        ):
            await retire(store, san, WWID, Consent(force=True), Told())


STORAGES = storagecfg.parse(
    f"{ISCSI}iscsi: open\n\tportal 192.0.2.1\n\ttarget iqn.b\n\niscsidirect: direct\n\ttarget iqn.c\n\n"
    "nvmeof: fast\n\tsubsysnqn nqn.a\n\tcontent images\n\n"
).storages


@pytest.mark.parametrize(
    ("source", "mark"),
    [
        ("direct:lun3", (ADDRESS, "iqn.c/3")),
        ("/dev/disk/by-path/ip-192.0.2.1:3260-iscsi-iqn.c-lun-3-part1", (ADDRESS, "iqn.c/3")),
        ("fast:nvme-eui.01", (NAME, "eui.01")),
    ],
)
def test_a_volume_can_be_a_whole_lun(source: str, mark: tuple[str, str]) -> None:
    assert mark in marks(configs.Disk(source, "scsi0", is_needed=True), STORAGES)


def test_a_storage_offers_its_luns_unless_its_content_is_none() -> None:
    assert serving_images(STORAGES, {"iqn.a", "iqn.b", "iqn.c"}, ["fast"]) == ["open", "direct", "fast"]
    assert serving_images(STORAGES, {"iqn.d"}, ["san"]) == []


async def test_any_link_of_udev_leads_to_the_lun(tmp_path: Path) -> None:
    link = "/dev/disk/by-label/data"

    class Linked(San):
        def answer(self, *_: object) -> MapUse:
            return MapUse("dm-3", links=(link,))

    async with cluster(san := Linked(), tmp_path, f"mp0: {link},mp=/data", kind="lxc") as store:
        with pytest.raises(InUse, match=r"belongs to CT 100 on b as mp0.*`pct config 100`"):
            await retire(store, san, WWID, Consent(force=True), Told())


@pytest.mark.parametrize(
    ("kind", "line", "size", "command"),
    [
        ("qemu-server", "scsi2: vms:disk,size=1G", 64 * GIB, "qm disk resize 100 scsi2 64G"),
        ("lxc", "rootfs: vms:disk,size=1G", GIB * 3 // 2, "pct resize 100 rootfs 1536M"),
        ("qemu-server", "unused0: vms:disk", 64 * GIB, None),
        ("qemu-server", "scsi2: vms:disk,size=1G", GIB, None),
    ],
)
async def test_the_disk_of_a_guest_grows_with_proxmox_ve(
    kind: str, line: str, size: int, command: str | None, tmp_path: Path
) -> None:
    san = San(volumes={"disk": GIB})
    async with cluster(san, tmp_path, line, LVM, kind) as store:
        consent = Consent(dry_run=True)
        await resize(Volumes(store, san, "a"), "vms:disk", str(size), consent, Told())
    warnings = consent.plan.warnings
    assert bool(consent.plan.question) == bool(command)
    assert [each.partition("run ")[2] for each in warnings] == ([f"`{command}` on b"] if command else [])


@pytest.mark.parametrize(
    ("value", "rate"), [("", 10 << 20), ("-1048576", 1 << 20), ("2m", 2 << 20), ("2M", 2_000_000)]
)
async def test_wiping_keeps_the_limit_of_proxmox_ve(value: str, rate: int, tmp_path: Path) -> None:
    rates = []
    san = San(volumes={"disk": GIB})
    san.before = lambda _, task: rates.append(task.rate) if isinstance(task, ZeroVolume) else None
    storages = f"{LVM.rstrip()}\n\tsaferemove 1\n" + (value and f"\tsaferemove_throughput {value}\n")
    async with cluster(san, tmp_path, "", storages) as store:
        await free(Volumes(store, san, "a"), "vms:disk", Consent(), Told())
    assert rates == [rate]


async def test_the_other_nodes_notice_a_new_group(tmp_path: Path) -> None:
    san = San({"a": Host(), "b": Host(), "c": Host()})
    san.fails["c", "NoticeGroup"] = Malformed("unknown task")
    async with cluster(san, tmp_path, "") as store:
        made = await add_lvm(store, san, NewLvm("vms", WWID, "vms", "a"), Consent())
    assert san.steps("NoticeGroup") == [("b", "NoticeGroup"), ("c", "NoticeGroup")]
    assert made.warnings == (
        "node c may not see group vms yet: unknown task; run `pvscan --cache` there while no I/O is queued or stalled",
    )


async def test_without_pmxcfs_there_is_no_answer_instead_of_no_guest(tmp_path: Path) -> None:
    require_libqb()
    with closing(Pmxcfs(tmp_path)) as pve:
        pve.join("a")
        file = pve.mount / "nodes/b/lxc/101.conf"
        file.parent.mkdir(parents=True)
        file.write_text("hostname: mail\n")
        file.with_name("101.conf.tmp.77").touch()
        async with PmxcfsStore(pve.mount, service=pve.service("a")) as store:
            assert [each.title for each in (await guest_changes.read(store)).guests] == ["CT 101 (mail)"]
            (pve.mount / "local").unlink()
            with pytest.raises(StoreUnavailable, match="not mounted"):
                await guest_changes.read(store)


@pytest.mark.parametrize(
    ("line", "name", "said"),
    [
        ("scsi0: /dev/mapper/db,size=1G", "db", "VM 100 (erp) needs the old name for scsi0"),
        ("scsi0: /dev/disk/by-id/dm-name-db-part1", "db", "VM 100 (erp) needs the old name for scsi0"),
        (f"[old]\nide0: /dev/mapper/{WWID}", WWID, "VM 100 (erp) needs the old name for ide0 of snapshot old"),
        (f"scsi0: /dev/disk/by-id/dm-uuid-mpath-{WWID}", WWID, ""),
        ("scsi0: /dev/mapper/db2", "db", ""),
        ("?", "db", "unknown: /etc/pve/nodes/b/qemu-server/100.conf has an invalid line 2"),
    ],
)
async def test_a_rename_names_the_guests_that_need_the_name(line: str, name: str, said: str, tmp_path: Path) -> None:
    async with cluster(San(), tmp_path, line) as store:
        (guarded,) = await map_users.of_renamed(store, San(), {"b": [Kept(WWID, name, "new")]})
    assert "; ".join(guarded.used_by) == said
    dangers = [*change_plan.guests_losing_names([guarded])]
    assert len(dangers) == ("needs the old name" in said)
    assert all(danger.endswith(f"/dev/disk/by-id/dm-uuid-mpath-{WWID}") for danger in dangers)


async def test_a_guest_is_named_among_more_maps_than_nodes_are_queried_about(tmp_path: Path) -> None:
    async with cluster(San(), tmp_path, "scsi0: /dev/mapper/m39") as store:
        found = await map_users.of_renamed(store, San(), {"b": [Kept(f"36{n}", f"m{n}", "x") for n in range(40)]})
    guest, doubt = found[-1].used_by
    assert guest == "VM 100 (erp) needs the old name for scsi0"
    assert doubt == "unknown: the change affects too many maps"


@pytest.mark.parametrize(
    ("values", "is_lost"),
    [
        ({"nodes": "a"}, True),
        ({"disable": "1"}, True),
        ({"content": "rootdir"}, True),
        ({"nodes": "b"}, False),
        ({"content": "images"}, False),
        ({"saferemove": "1"}, False),
    ],
)
async def test_a_change_of_a_storage_names_its_victims(values: dict[str, str], is_lost: bool, tmp_path: Path) -> None:
    async with cluster(San(), tmp_path, "scsi0: vms:vm-100-disk-0\nscsi1: other:a", LVM) as store:
        await storage_changes.change(store, San(), "vms", values, dry := Consent(dry_run=True))
    loss = "VM 100 (erp) on b loses access to scsi0 and can no longer start or migrate"
    assert [danger.partition(";")[0] for danger in dry.plan.dangers] == [loss] * is_lost


async def test_the_removal_of_a_storage_names_its_guests_and_what_is_unknown(tmp_path: Path) -> None:
    san = San()
    async with cluster(san, tmp_path, "unused0: vms:vm-100-disk-0\n?", LVM) as store:
        await storage_changes.remove(store, san, "vms", dry := Consent(dry_run=True))
    assert (dry.plan.dangers, dry.plan.warnings) == ((), ("VM 100 (erp) on b loses access to unused0",))
    assert "cannot check whether more guests have a disk in vms" in dry.plan.unchecked[0]


@pytest.mark.parametrize("is_owned", [False, True])
async def test_a_lun_that_leaves_the_allowlist_names_its_guests(is_owned: bool, tmp_path: Path) -> None:
    class Owning(San):
        def answer(self, node: str, task: object) -> object:
            found = super().answer(node, task)
            return replace(found, owned=(WWID,)) if isinstance(found, Setup) and is_owned else found

    san = Owning()
    async with cluster(san, tmp_path, f"scsi0: /dev/disk/by-id/dm-uuid-mpath-{WWID}") as store:
        seen = (await effects.preview(store, san, await config_files.plan_removal(store, WWID))).review
    assert ("is in use: VM 100 (erp) on b as scsi0" in " ".join(seen.warnings)) is is_owned


@pytest.mark.parametrize("line", ["[PENDING]\nscsi1: vms:disk", "[old]\nvmstate: vms:disk", "scsi1: /dev/vms/disk"])
async def test_a_volume_that_proxmox_ve_cannot_grow_still_names_its_guest(line: str, tmp_path: Path) -> None:
    san = San(volumes={"disk": GIB})
    async with cluster(san, tmp_path, line, LVM) as store:
        consent = Consent(dry_run=True)
        await resize(Volumes(store, san, "a"), "vms:disk", "2G", consent, Told())
    (warning,) = consent.plan.warnings
    assert warning.startswith("this volume belongs to VM 100 (erp) on b as ")
