"""A task on a map checks the node first. test_service.py has the tasks as the executor runs them."""

import asyncio
import time
from contextlib import nullcontext

import pytest

from pathfleet.core.storage.tasks import Holder, SeenLun, Sizes
from pathfleet.errors import CannotTell, NotRunning, Refused
from pathfleet.executor.storage import map_tasks
from pathfleet.system.process.program import Ended
from tests.core.tables import table
from tests.executor.simulated import simulated
from tests.executor.task_bench import GIB, MIB, NAMESPACE, OTHER, WWID, running
from tests.fakes import answers
from tests.replies import reply
from tests.system.lvm_tools import disk, report
from tests.system.san import write

SILENT = CannotTell("no reply")


@pytest.fixture
def host(tmp_path):
    return running(tmp_path)


@pytest.mark.parametrize(
    ("failed", "answers", "usable", "stale"),
    [
        pytest.param((), {"sda": "denied"}, 2, (), id="one path is ready"),
        pytest.param(("sda",), {}, 1, (), id="one path failed"),
        pytest.param(("sda",), {"sdb": "not ready"}, 0, (), id="only the failed path is ready"),
        pytest.param((), {"sda": "denied", "sdb": "not ready"}, 0, ("sda",), id="denied and not ready"),
        pytest.param((), {"sda": SILENT, "sdb": "denied"}, 0, ("sdb",), id="silent and denied"),
    ],
)
@simulated
async def test_a_map_is_usable_only_if_a_path_in_use_is_ready_now(host, failed, answers, usable, stale):
    host.fail_paths(*failed)
    host.array.answers = answers
    use = await host.maps.use(WWID)
    assert (use.usable, use.stale, use.rejects) == (usable, stale, False)


@simulated
async def test_a_denied_disk_without_a_map_is_stale(host):
    host.node.remove("dm-3")
    host.array.answers = {"sdb": "denied"}
    assert (await host.maps.use(WWID)).stale == ("sdb",)


@simulated
async def test_a_map_that_multipathd_does_not_list_is_judged_by_its_own_disks(host):
    host.node.disk("sdc", hctl="0:0:0:2", naa=OTHER[1:])
    host.node.map(OTHER, name="dm-4", paths=("sdc",))
    await host.maps.refuse_queueing(OTHER)
    host.array.answers = {"sdc": "not ready"}
    await host.maps.refuse_queueing(WWID)
    with pytest.raises(Refused, match="no path that is ready"):
        await host.maps.refuse_queueing(OTHER)


@simulated
async def test_nothing_is_written_while_a_usable_path_leads_to_another_lun(host):
    host.array.answers = {"sdb": OTHER}
    with pytest.raises(Refused, match=f"path sdb of LUN {WWID} leads to LUN {OTHER}"):
        await host.maps.resize_disk(WWID)
    host.fail_paths("sdb")
    await host.maps.resize_disk(WWID)


@simulated
async def test_only_a_node_with_namespaces_and_no_maps_needs_no_multipathd(host, tmp_path):
    maps = host.work_with(tmp_path / "stopped")
    host.node.remove("dm-3")
    with pytest.raises(NotRunning):
        await maps.verdict(NAMESPACE)
    host.connect_nvme()
    assert (await maps.verdict(NAMESPACE)).active == 2
    host.node.map(OTHER, name="dm-4")
    with pytest.raises(NotRunning):
        await maps.verdict(NAMESPACE)


@pytest.mark.parametrize(
    ("volumes", "opened", "flag", "groups"),
    [
        pytest.param("1", "0", "1", ("vms",), id="idle volumes"),
        pytest.param("0", "0", "1", (), id="no volumes"),
        pytest.param("1", "1", "1", (), id="in use"),
        pytest.param("1", "0", "0", (), id="autoactivation is off"),
    ],
)
@simulated
async def test_an_idle_group_that_lvm_would_activate_is_named(host, volumes, opened, flag, groups):
    host.tools.ends |= {
        "pvs": report("pv", {**disk(WWID), "lv_count": volumes}),
        "vgs": report("vg", {"vg_autoactivation": flag, "lv_name": "a", "lv_autoactivation": "1"}),
        "dmsetup": Ended(0, opened, ""),
    }
    assert (await host.maps.use(WWID)).autoactivated == groups


@pytest.mark.parametrize(
    ("counts", "hidden"),
    [
        pytest.param(("1", "0"), [], id="only the partition holds the map"),
        pytest.param(("3", "0"), [Holder("opened", "2 times, by hidden users", "dm-3")], id="the map is open"),
        pytest.param(("1", "2"), [Holder("opened", "2 times, by hidden users", "dm-4")], id="the partition is open"),
    ],
)
@simulated
async def test_a_partition_is_no_hidden_user_but_can_have_some(host, counts, hidden):
    host.node.dm("dm-4", f"part1-mpath-{WWID}", "db-part1", "dm-3")
    host.tools.ends["dmsetup"] = [Ended(0, count, "") for count in counts]
    assert await host.maps.holders("dm-3") == (Holder("partition", "db-part1", "dm-3"), *hidden)


@pytest.mark.parametrize("end", [Ended(1, "0\n", ""), Ended(0, "", "")], ids=["an error", "no count"])
@simulated
async def test_a_map_does_not_count_as_closed_if_dmsetup_fails(host, end):
    host.tools.ends["dmsetup"] = end
    with pytest.raises(CannotTell, match="whether dm-3 is open"):
        await host.maps.holders("dm-3")


@simulated
async def test_a_scan_waits_for_nvme_controllers_and_counts_the_paths_of_namespaces(host):
    host.connect_nvme()
    asyncio.get_running_loop().call_later(0.5, host.resize, GIB, "nvme1n1")
    assert SeenLun(NAMESPACE, GIB, 2, has_map=True, new=False) in (await host.maps.discover()).luns


@pytest.mark.parametrize(("recording", "remarks"), [("healthy", 0), ("port-off", 1)])
@simulated
async def test_a_rescan_of_a_namespace_tells_of_paths_that_the_kernel_skips(host, recording, remarks):
    host.connect_nvme(recording)
    done = await host.maps.rescan(NAMESPACE)
    assert done.remarks == ("some paths are not usable; see `pathfleet maps`",) * remarks


@pytest.mark.parametrize(
    ("unreadable", "why"),
    [
        pytest.param(("sda",), r"differ in size \(sda unknown, sdb 1 GiB\)", id="one path"),
        pytest.param(("sda", "sdb"), r"differ in size \(sda unknown, sdb unknown\)", id="all paths"),
        pytest.param(("dm-3",), "the map of LUN", id="the map"),
    ],
)
@simulated
async def test_a_map_does_not_grow_while_a_size_is_unknown(host, unreadable, why):
    host.resize(None, *unreadable)
    with pytest.raises(Refused, match=why):
        await host.maps.resize_map(WWID)


@simulated
async def test_a_map_can_take_seconds_to_grow(host):
    host.resize(2 * GIB, "sda", "sdb")
    host.daemon.replies[f"resize map {WWID}"] = b"ok\n"
    asyncio.get_running_loop().call_later(2, host.resize, 2 * GIB, "dm-3")
    assert await host.maps.resize_map(WWID) == Sizes(GIB, 2 * GIB)


@simulated
async def test_a_namespace_is_neither_resized_nor_flushed_by_multipathd(host):
    host.connect_nvme()
    assert await host.maps.resize_map(NAMESPACE) == Sizes(80 * MIB, 80 * MIB)
    host.resize(GIB, "nvme1c1n1", "nvme1c2n1")
    with pytest.raises(Refused, match="has not followed the size of its paths"):
        await host.maps.resize_map(NAMESPACE)
    with pytest.raises(Refused, match="no map to flush"):
        await host.maps.flush(NAMESPACE)
    assert host.daemon.questions == []


@simulated
async def test_a_physical_volume_grows_if_there_is_one(host):
    assert (await host.maps.resize_disk(WWID), host.tools.changes) == (Sizes(0, 0), [])
    host.tools.ends["pvs"] = [report("pv", disk(WWID, size=size)) for size in (GIB, 2 * GIB)]
    assert await host.maps.resize_disk(WWID) == Sizes(GIB, 2 * GIB, "vms")


@simulated
async def test_a_wait_for_a_map_ends_with_its_first_usable_path(host):
    host.fail_paths("sda", "sdb")
    asyncio.get_running_loop().call_later(1, host.fail_paths, "sda")
    assert (await host.maps.wait_for(WWID, 2)).usable == 1


@pytest.mark.parametrize("is_listed", [True, False], ids=["all paths failed", "unknown to multipathd"])
@simulated
async def test_a_wait_for_a_map_without_a_usable_path_takes_the_given_time(host, is_listed):
    host.fail_paths("sda", "sdb")
    if not is_listed:
        host.daemon.replies["show maps json"] = reply()
    began = time.monotonic()
    with pytest.raises(CannotTell, match="has no usable path on this node after 1 s"):
        await host.maps.wait_for(WWID, 1)
    assert 1 <= time.monotonic() - began < 1.5


@simulated
async def test_no_task_reads_a_stalled_lun(host):
    write(host.node.sysfs, "block/dm-3/stat", "9 0 72 0 0 0 0 0 1 0 0")
    with pytest.raises(CannotTell, match="is stalled"):
        await host.maps.use(WWID)
    with pytest.raises(Refused, match="is stalled"):
        await host.maps.resize_disk(WWID)
    await host.maps.groups(OTHER)
    assert f"{WWID}$|" in host.tools.configs[-1]
    write(host.node.sysfs, "block/dm-3/stat", "10 0 80 0 0 0 0 0 0 0 0")
    assert (await host.maps.use(WWID)).usable == 2


@pytest.mark.parametrize(("count", "users"), [("1", ["ZFS pool tank on dm-3"]), ("0", [])], ids=["open", "a clone"])
@simulated
async def test_a_zfs_pool_is_named(host, count, users):
    label = "E:ID_FS_TYPE=zfs_member\nE:ID_FS_LABEL_ENC=tank\nE:ID_FS_UUID_ENC=7"
    write(host.node.sysfs.parent, f"run/udev/data/b{':'.join(host.array.number('dm-3'))}", label)
    write(host.node.proc, "spl/kstat/zfs/tank/guid", "7")
    host.tools.ends["dmsetup"] = Ended(0, count, "")
    assert [str(user) for user in await host.maps.holders("dm-3")] == users


@pytest.mark.parametrize(
    ("answer", "had_page", "is_refused"), [(None, True, True), (None, False, False), ("not ready", True, False)]
)
@simulated
async def test_a_path_that_accepts_writes_must_still_identify_its_lun(host, answer, had_page, is_refused):
    page = bytes.fromhex(f"0083001401030010{WWID[1:]}")
    write(host.node.sysfs, "block/sdb/removable", 0)
    (host.node.sysfs / "block/sdb/device/vpd_pg83").write_bytes(page if had_page else b"")
    host.array.answers = {"sdb": answer}
    with pytest.raises(Refused, match="no longer identifies") if is_refused else nullcontext():
        assert await host.maps.resize_disk(WWID) == Sizes(0, 0)


@simulated
async def test_a_volume_that_vanishes_does_not_hide_the_tables_of_others(host):
    table = "san-a: 0 8 linear 252:0 2048\n"
    host.tools.ends["dmsetup"] = [Ended(1, table, "No such device or address"), Ended(1, "", "Permission denied")]
    assert await host.maps.linear_tables() == table
    with pytest.raises(CannotTell):
        await host.maps.linear_tables()


@table(("blocks", "has_space"), {"resumed while full": ("128/128", False), "trimmed": ("90/128", True)})
@simulated
async def test_a_writable_thin_pool_has_space_only_with_a_free_block(host, blocks, has_space):
    status = f"0 16384 thin-pool 3 11/512 {blocks} - rw discard_passdown queue_if_no_space - 128 \n"
    host.tools.ends["dmsetup"] = [Ended(0, status, ""), Ended(0, "0 16384 thin-pool Fail\n", "")]
    assert await host.maps.has_pool_space("252:6") is has_space
    with pytest.raises(CannotTell):
        await host.maps.has_pool_space("252:6")


@table(("others", "deleted"), {"there is room for both": (1, ["sda", "sdb"]), "the oldest is forgotten": (2, ["sdb"])})
@simulated
async def test_a_path_without_a_wwid_is_deleted_only_while_its_flush_is_remembered(host, others, deleted, monkeypatch):
    async def flush(wwid, device):
        async def removes(daemon, reader, writer):
            host.node.remove(device)
            await answers(daemon, reader, writer)

        host.daemon.replies[f"del map {wwid}"] = b"ok\n"
        host.daemon.script.append(removes)
        return await host.maps.flush(wwid)

    monkeypatch.setattr(map_tasks, "_FLUSHED", 2)
    (host.node.sysfs / "devices/0:0:0:1/wwid").unlink()
    flushed = await flush(WWID, "dm-3")
    for number in range(others):
        host.node.map(f"{OTHER}{number}", name=f"dm-1{number}", paths=())
        await flush(f"{OTHER}{number}", f"dm-1{number}")
    assert [path.device for path in (await host.maps.delete_paths(WWID, flushed.paths)).paths] == deleted
