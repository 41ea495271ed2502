from __future__ import annotations

import asyncio
import logging
import resource
import stat
import threading
import time
from collections.abc import AsyncIterator, Callable
from pathlib import Path

import msgspec
import pytest

from pathfleet.core.config.node_setup import Seen, Setup
from pathfleet.core.facts.node_facts import NodeFacts
from pathfleet.core.maps.maps import Daemon
from pathfleet.core.storage import tasks
from pathfleet.core.storage.messages import Accepted, Reply
from pathfleet.core.storage.tasks import AnyTask, Holder, PathSeen
from pathfleet.errors import Busy, CannotTell, Malformed, NotFound, NotRunning, Refused, Unreachable
from pathfleet.executor.server.service import Executor, TaskSocket
from pathfleet.executor.storage.group_tasks import GroupWork
from pathfleet.executor.storage.map_tasks import MapWork
from pathfleet.system.maps.multipathd import Multipathd
from pathfleet.system.process.program import Ended, StillRunning
from pathfleet.system.services import executor as client
from pathfleet.system.storage import lvm
from pathfleet.system.storage.lvm import LVM
from tests import hostile
from tests.fakes import FakeDaemon
from tests.hostile import needs_root
from tests.patience import until
from tests.replies import group, map_, path, reply
from tests.system import lvm_tools
from tests.system.lvm_tools import Tools, disk, report
from tests.system.san import Node

NAA = "600a098038314c6c6e3f4b6f4c6c5a30"
WWID = f"3{NAA}"
GOOD = reply(map_(WWID, group(path("sda"), path("sdb")), sysfs="dm-3"))
SINGLE = reply(map_(WWID, group(path("sda"), path("sdb", "failed", "faulty")), sysfs="dm-3"))
DEAD = reply(map_(WWID, group(path("sda", "failed", "faulty"), path("sdb", "failed", "faulty")), queueing="on"))


EXAMINED = NodeFacts("a", 1, Daemon.RUNNING)


async def no_setup(_: tasks.ReadSetup) -> Setup:
    return Setup(Seen({}))


async def examined() -> NodeFacts:
    return EXAMINED


class Host:
    """A node with one LUN: its kernel, its multipathd, its programs, and its executor."""

    def __init__(self, root: Path, daemon: FakeDaemon) -> None:
        self.node = Node(root)
        for name, hctl in (("sda", "0:0:0:1"), ("sdb", "1:0:0:1")):
            self.node.disk(name, hctl=hctl, naa=NAA)
        self.node.map(WWID)
        self.daemon = daemon
        self.tools = Tools({"dmsetup": Ended(0, "0\n", ""), "blkid": Ended(2, "", ""), "pvs": report("pv")})
        self.zeroed: list[tuple[int, int]] = []
        self.maps = MapWork(
            Multipathd(daemon.address),
            lun=self.node.lun,
            lvm=LVM(self.tools, self.tools),
            run=self.tools,
            settle_seconds=0.3,
        )
        self.zero: Callable[[int, int, int], None] = lambda _, at, length: self.zeroed.append((at, length))
        self.groups = GroupWork(self.maps, run=self.tools, zero=self._zero)
        self.executor = Executor(self.maps, self.groups, examined, no_setup)
        (self.node.dev / "dm-3").write_bytes(bytes(4096))

    def _zero(self, file: int, at: int, length: int) -> None:
        self.zero(file, at, length)

    def answers(self, command: str, text: str) -> None:
        self.daemon.replies[command] = text.encode()

    def grow_paths(self, size: int, *names: str) -> None:
        for name in names:
            (self.node.sysfs / "block" / name / "size").write_text(str(size // 512))


@pytest.fixture
async def host(tmp_path: Path) -> AsyncIterator[Host]:
    async with FakeDaemon(str(tmp_path / "multipathd"), GOOD) as daemon:
        yield Host(tmp_path, daemon)


async def test_a_map_has_its_paths_and_users(host: Host) -> None:
    host.node.process(12, "dd", "dm-3")
    use = await host.executor.do(tasks.Holders(WWID))
    assert isinstance(use, tasks.MapUse)
    assert (use.device, use.size, use.usable) == ("dm-3", 1 << 30, 2)
    assert use.users == (Holder("process", "dd (12)", "dm-3"),)


@pytest.mark.parametrize(
    ("counts", "is_open"),
    [("3:1\n4:0\n", False), ("3:2\n4:0\n", True), ("3:1\n4:1\n", True), ("No devices found\n", False)],
)
async def test_an_unused_partition_does_not_make_its_map_open(host: Host, counts: str, is_open: bool) -> None:
    host.node.dm("dm-4", f"part1-mpath-{WWID}", f"{WWID}-part1", "dm-3")
    host.tools.ends["dmsetup"] = Ended(0, counts, "")
    assert await host.executor.do(tasks.OpenMaps()) == tasks.Opened((WWID,) * is_open)
    assert [*(await host.executor.do(tasks.AllOpeners())).users] == [WWID] * is_open


async def test_the_users_of_all_luns_take_one_run_of_dmsetup(host: Host) -> None:
    for number in range(10, 60):
        host.node.map(f"3600{number}", name=f"dm-{number}", paths=())
    host.node.dm("dm-4", "LVM-abc", "vms-vm--100--disk--0", "dm-10")
    host.node.process(12, "kvm", "dm-4")
    host.node.disk("sdc", hctl="0:0:0:2", naa="6" + "0" * 31)
    host.node.process(13, "dd", "sdc")
    host.tools.ends["dmsetup"] = Ended(0, "3:0\n4:1\n10:1\n11:2\n", "")
    assert (await host.executor.do(tasks.AllOpeners())).users == {
        "360010": (Holder("volume", "vms/vm-100-disk-0", "dm-10"), Holder("process", "kvm (12)", "vms/vm-100-disk-0")),
        "360011": (Holder("opened", "2 times, by hidden users", "dm-11"),),
        "36" + "0" * 31: (Holder("process", "dd (13)", "sdc"),),
    }
    assert len(host.tools.told) == 1


@pytest.mark.parametrize(
    ("groups", "valid"),
    [
        ("1 1 A 0 2 0 8:16 A 0 8:32 F 1", {"dm-9": 1}),
        ("1 1 E 0 2 0 8:16 F 1 8:32 F 1", {"dm-9": 0}),
        ("0 0", {"dm-9": 0}),
        ("1 1 E 0 2 0 8:16 F 1", {}),
    ],
)
async def test_paths_are_counted_only_in_a_readable_status(host: Host, groups: str, valid: dict[str, int]) -> None:
    host.node.dm("dm-9", "mpath-other", r"my\x20data")
    host.tools.ends["dmsetup"] = Ended(0, f"my data: 0 8 multipath 2 0 0 0 {groups} \n", "")
    assert await host.executor.do(tasks.CountPaths()) == tasks.PathCounts(valid)


async def test_no_second_dmsetup_waits_for_a_device(host: Host, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("pathfleet.system.process.program.is_blocked", lambda name: name == "dmsetup")
    with pytest.raises(CannotTell, match="an earlier dmsetup"):
        await host.executor.do(tasks.CountPaths())


async def test_an_open_map_has_a_user_even_if_none_is_visible(host: Host) -> None:
    host.tools.ends["dmsetup"] = Ended(0, "1\n", "")
    use = await host.executor.do(tasks.Holders(WWID))
    assert isinstance(use, tasks.MapUse)
    assert [user.kind for user in use.users] == ["opened"]
    host.tools.ends["dmsetup"] = Ended(1, "", "Device dm-3 not found")
    with pytest.raises(CannotTell):
        await host.executor.do(tasks.Holders(WWID))


async def test_a_group_with_volumes_is_listed(host: Host) -> None:
    host.tools.ends |= {"pvs": report("pv", disk(WWID)), "lvs": report("lv", lvm_tools.volume("a"))}
    use = await host.executor.do(tasks.Holders(WWID))
    assert isinstance(use, tasks.MapUse)
    assert use.holders == (Holder("group", "vms (1 volume)", "dm-3"),)
    assert (use.groups, use.users) == (("vms",), ())


async def test_an_exported_or_foreign_group_is_listed(host: Host) -> None:
    host.tools.ends |= {"pvs": report("pv", disk(WWID)), "lvs": Ended(5, "", "Volume group vms is exported")}
    use = await host.executor.do(tasks.Holders(WWID))
    assert isinstance(use, tasks.MapUse)
    assert use.holders == (Holder("group", "vms (1 volume)", "dm-3"),)
    assert ["--foreign" in told for told in host.tools.told if told[1] == "pvs"] == [True]


async def test_an_empty_group_is_listed_and_does_not_block(host: Host) -> None:
    host.tools.ends["pvs"] = report("pv", {**disk(WWID), "lv_count": "0"})
    use = await host.executor.do(tasks.Holders(WWID))
    assert isinstance(use, tasks.MapUse)
    assert use.holders == (Holder("empty-group", "vms", "dm-3"),)
    assert (use.groups, use.users) == (("vms",), ())


async def test_lvm_does_not_look_at_a_map_without_a_path(host: Host) -> None:
    host.daemon.replies["show maps json"] = DEAD
    await host.executor.do(tasks.Holders(WWID))
    assert host.tools.configs == []
    await host.maps.groups(WWID)
    assert f"r|^/dev/disk/by-id/dm-uuid-mpath-{WWID}$|" in host.tools.configs[0]


async def test_a_map_that_queues_is_not_resized(host):
    host.daemon.replies["show maps json"] = DEAD
    host.grow_paths(2 << 30, "sda", "sdb")
    with pytest.raises(Refused, match="has no path that is ready"):
        await host.executor.do(tasks.ResizeMap(WWID))


async def test_a_low_request_limit_is_named_as_the_reason(host):
    host.grow_paths(2 << 30, "sda", "sdb")
    (host.node.sysfs / "block/dm-3/mq/0").mkdir(parents=True)
    for device, limit in {"dm-3": 512, "sda": 64, "sdb": 64}.items():
        (queue := host.node.sysfs / "block" / device / "queue").mkdir()
        (queue / "max_sectors_kb").write_text(f"{limit}\n")
    with pytest.raises(Refused, match="lower max_sectors_kb"):
        await host.executor.do(tasks.ResizeMap(WWID))
    assert (await host.executor.do(tasks.Holders(WWID))).rejects


async def test_openers_are_found_without_lvm(host):
    host.node.process(12, "dd", "dm-3")
    use = await host.executor.do(tasks.Openers(WWID))
    assert (use.users, host.tools.configs) == ((Holder("process", "dd (12)", "dm-3"),), [])


async def test_a_device_cannot_add_settings_of_lvm(host: Host) -> None:
    # multipathd does not escape strings, so a device can add a map to its reply
    wwid = r'\x41|" ] } log { file="/etc/crontab" } devices { filter=[ "a'
    failed = group(path("sdy", "failed", "faulty"))
    host.daemon.replies["show maps json"] = reply(map_(WWID, group(path("sda"))), map_(wwid, failed))
    assert [found.uuid for found in await Multipathd(host.daemon.address).maps()] == [WWID, wwid]
    await host.executor.do(tasks.Holders(WWID))
    assert not [config for config in host.tools.configs if "crontab" in config]


async def test_all_paths_are_rescanned(host: Host) -> None:
    done = await host.executor.do(tasks.Rescan(WWID))
    assert done == tasks.Paths((PathSeen("sda", "0:0:0:1", 1 << 30), PathSeen("sdb", "1:0:0:1", 1 << 30)))
    assert [(host.node.sysfs / f"devices/{hctl}:0:0:1/rescan").read_text() for hctl in "01"] == ["1", "1"]
    with pytest.raises(NotFound):
        await host.executor.do(tasks.Rescan("3600b"))


async def test_a_scan_returns_new_luns_and_names_a_blocked_adapter(
    host: Host, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name in ("host3", "host4"):
        (host.node.sysfs / "class/fc_host" / name).mkdir(parents=True)

    def scan(adapter: str) -> None:
        if adapter == "host4":
            raise CannotTell("cannot scan host4: Input/output error")
        host.node.disk("sdc", hctl="3:0:0:2", naa=NAA[:-1] + "1", size=1 << 31)

    monkeypatch.setattr(host.node.lun, "scan", scan)
    adapters = ("host3 (fc)", "host4 (fc)")
    assert await host.executor.do(tasks.Discover(dry_run=True)) == tasks.Discovered(adapters)
    found = await host.executor.do(tasks.Discover())
    assert found == tasks.Discovered(
        adapters,
        (
            tasks.SeenLun(WWID, 1 << 30, 2, has_map=True, new=False, hctl=host.node.lun.paths_of(WWID)[0].hctl),
            tasks.SeenLun(WWID[:-1] + "1", 1 << 31, 1, has_map=False, new=True, hctl="3:0:0:2"),
        ),
        ("cannot scan host4: Input/output error",),
    )


async def test_a_map_grows_when_all_its_paths_have(host: Host) -> None:
    host.grow_paths(2 << 30, "sda")
    with pytest.raises(Refused, match="differ in size"):
        await host.executor.do(tasks.ResizeMap(WWID))
    host.grow_paths(2 << 30, "sdb")
    host.answers(f"resize map {WWID}", "ok\n")
    with pytest.raises(CannotTell, match="did not grow"):
        await host.executor.do(tasks.ResizeMap(WWID))
    host.answers(f"resize map {WWID}", "fail\n")
    with pytest.raises(Refused, match="'fail'"):
        await host.executor.do(tasks.ResizeMap(WWID))
    host.grow_paths(2 << 30, "dm-3")
    host.daemon.questions.clear()
    assert await host.executor.do(tasks.ResizeMap(WWID)) == tasks.Sizes(2 << 30, 2 << 30)
    assert host.daemon.questions == []


async def test_a_map_never_shrinks(host: Host) -> None:
    host.grow_paths(1 << 29, "sda", "sdb")
    with pytest.raises(Refused, match="cannot shrink"):
        await host.executor.do(tasks.ResizeMap(WWID))


async def test_an_open_map_is_not_flushed(host: Host) -> None:
    host.node.process(12, "dd", "dm-3")
    with pytest.raises(Busy, match=r"process dd \(12\)"):
        await host.executor.do(tasks.Flush(WWID))
    (host.node.proc / "12/fd/7").unlink()
    host.daemon.replies["show maps json"] = DEAD
    host.tools.ends["dmsetup"] = Ended(0, "1\n", "")  # queued I/O keeps it open after its process closed it
    with pytest.raises(Busy, match="by hidden users"):
        await host.executor.do(tasks.Flush(WWID))
    assert not [question for question in host.daemon.questions if question.startswith("del")]


async def test_a_lun_with_a_map_is_not_blacklisted(host: Host) -> None:
    with pytest.raises(Busy, match="has a map"):
        await host.executor.do(tasks.KeepRetired(WWID, forget=True))


@pytest.mark.parametrize("answer", ["fail\nmap or partition in use\n", "ok\n"])
async def test_a_map_that_multipathd_keeps_is_not_flushed(host: Host, answer: str) -> None:
    host.answers(f"del map {WWID}", answer)
    with pytest.raises((Busy, CannotTell)):
        await host.executor.do(tasks.Flush(WWID))


async def test_a_map_with_an_alias_is_removed_by_its_name(host: Host) -> None:
    (host.node.sysfs / "block/dm-3/dm/name").write_text("vmstore\n")
    host.answers("del map vmstore", "fail\nmap or partition in use\n")
    with pytest.raises(Busy):
        await host.executor.do(tasks.Flush(WWID))


async def test_a_map_grows_by_its_name(host: Host) -> None:
    (host.node.sysfs / "block/dm-3/dm/name").write_text("vmstore\n")
    for device in ("sda", "sdb"):
        host.grow_paths(2 << 30, device)
    host.answers("resize map vmstore", "fail\n")
    with pytest.raises(Refused, match="'fail' to `resize map vmstore`"):
        await host.executor.do(tasks.ResizeMap(WWID))


async def test_paths_are_deleted_after_the_flush_and_not_before(host: Host) -> None:
    with pytest.raises(Busy, match="flush it first"):
        await host.executor.do(tasks.DeletePaths(WWID))
    host.node.remove("dm-3")
    assert await host.executor.do(tasks.Flush(WWID)) == tasks.Paths((), (f"LUN {WWID} had no map",))
    done = await host.executor.do(tasks.DeletePaths(WWID))
    assert isinstance(done, tasks.Paths)
    assert [each.device for each in done.paths] == ["sda", "sdb"]
    assert done.remarks == ()


async def test_only_deleted_paths_are_returned(host: Host) -> None:
    host.node.remove("dm-3")
    host.node.disk("sdc", hctl="2:0:0:1")
    named = (PathSeen("sdb", "9:0:0:1", None), PathSeen("sdc", "2:0:0:1", None), PathSeen("sdz", "3:0:0:1", None))
    host.node.remove("sdb")
    done = await host.executor.do(tasks.DeletePaths(WWID, named))
    assert isinstance(done, tasks.Paths)
    assert [each.device for each in done.paths] == ["sda"]
    assert [remark.split()[0] for remark in done.remarks] == ["sdb", "sdc", "sdz"]


async def test_a_path_of_a_flushed_map_is_deleted_even_without_a_wwid(host: Host) -> None:
    (host.node.sysfs / "devices/0:0:0:1/wwid").unlink()
    host.answers(f"del map {WWID}", "ok\n")
    flushing = asyncio.create_task(host.executor.do(tasks.Flush(WWID)))
    await until(lambda: f"del map {WWID}" in host.daemon.questions)
    host.node.remove("dm-3")
    flushed = await flushing
    assert isinstance(flushed, tasks.Paths)
    for gone in (["sda", "sdb"], ["sdb"]):  # by the second time, sda may be another LUN in the same place
        done = await host.executor.do(tasks.DeletePaths(WWID, flushed.paths))
        assert isinstance(done, tasks.Paths)
        assert [each.device for each in done.paths] == gone


async def test_who_uses_bare_paths_uses_the_lun(host: Host) -> None:
    host.node.remove("dm-3")
    host.node.process(12, "dd", "sdb")
    use = await host.executor.do(tasks.Holders(WWID))
    paths = (PathSeen("sda", "0:0:0:1", 1 << 30), PathSeen("sdb", "1:0:0:1", 1 << 30))
    assert use == tasks.MapUse(None, paths=paths, holders=(Holder("process", "dd (12)", "sdb"),))
    assert use.users == use.holders


async def test_unused_paths_without_a_map_are_listed(host: Host) -> None:
    host.node.remove("dm-3")
    use = await host.executor.do(tasks.Holders(WWID))
    assert isinstance(use, tasks.MapUse)
    assert [path.device for path in use.paths] == ["sda", "sdb"]
    assert (use.device, use.holders) == (None, ())


@pytest.mark.parametrize("maps", [SINGLE, DEAD, reply()])
@pytest.mark.parametrize("task", [tasks.CreateGroup, tasks.CheckNewGroup])
async def test_no_group_is_made_on_a_single_path(host: Host, maps: bytes, task) -> None:
    host.daemon.replies["show maps json"] = maps
    with pytest.raises(Refused, match="at least 2"):
        await host.executor.do(task(WWID, "vms"))


@pytest.mark.parametrize("task", [tasks.CreateGroup, tasks.CheckNewGroup])
async def test_no_group_is_made_on_data(host: Host, task) -> None:
    host.tools.ends["blkid"] = Ended(0, "TYPE=xfs\n", "")
    with pytest.raises(Busy, match=r"has a signature \(xfs\); nothing was changed"):
        await host.executor.do(task(WWID, "vms"))
    host.tools.ends["pvs"] = report("pv", disk(WWID, "others"))
    with pytest.raises(Busy, match="belongs to group others"):
        await host.executor.do(task(WWID, "vms"))
    host.node.process(12, "dd", "dm-3")
    host.tools.ends["pvs"] = report("pv")
    with pytest.raises(Busy, match="dd"):
        await host.executor.do(task(WWID, "vms"))
    assert host.tools.changes == []


async def test_a_group_is_made_on_an_empty_map_and_adopted_where_it_is(host: Host) -> None:
    host.tools.ends["vgs"] = [report("vg"), report("vg", lvm_tools.group())]
    made = await host.executor.do(tasks.CreateGroup(WWID, "vms"))
    assert isinstance(made, tasks.MadeGroup)
    assert not made.adopted
    host.tools.told.clear()
    host.tools.ends["pvs"] = report("pv", disk(WWID))
    host.tools.ends["lvs"] = [Ended(5, "", "Volume group vms is exported"), report("lv")]
    with pytest.raises(CannotTell, match="exported"):
        await host.executor.do(tasks.CreateGroup(wwid=WWID, vgname="vms"))
    again = await host.executor.do(tasks.CreateGroup(WWID, "vms"))
    assert isinstance(again, tasks.MadeGroup)
    assert again.adopted
    assert host.tools.changes == []


async def test_a_volume_that_is_open_is_neither_deactivated_nor_freed(host: Host) -> None:
    host.tools.ends["lvs"] = report("lv", lvm_tools.volume("a", active=True, opened=True))
    for task in (tasks.Deactivate("vms", "a"), tasks.RemoveVolume("vms", "a"), tasks.RenameVolume("vms", "a", "b")):
        with pytest.raises(Busy, match="in use"):
            await host.executor.do(task)
    assert host.tools.changes == []


async def test_an_unused_volume_is_deactivated_and_removed(host: Host) -> None:
    host.tools.ends["lvs"] = report("lv", lvm_tools.volume("a", active=True))
    await host.executor.do(tasks.RemoveVolume("vms", "a"))
    assert host.tools.changes == ["lvchange -an vms/a", "lvremove --yes vms/a"]


async def test_a_doomed_volume_is_overwritten_to_its_end(host: Host, tmp_path: Path) -> None:
    row = {**lvm_tools.volume("del-a", 100 << 20, active=True), "lv_path": str(tmp_path / "volume")}
    (tmp_path / "volume").touch()
    host.tools.ends["lvs"] = report("lv", row)
    done = await host.executor.do(tasks.ZeroVolume("vms", "del-a", 1 << 20))
    assert done == tasks.Zeroed(100 << 20, 100 << 20)
    assert host.zeroed == [(1 << 20, 64 << 20), (65 << 20, 35 << 20)]
    assert host.tools.changes == ["lvchange -an vms/del-a"]


@pytest.mark.parametrize(("offloaded", "pieces"), [("0", 4), ("33554432", 1)])
async def test_zeros_that_the_node_must_send_keep_to_the_rate(
    host: Host, tmp_path: Path, offloaded: str, pieces: int
) -> None:
    row = {**lvm_tools.volume("del-a", 4 << 20, active=True), "lv_path": str(tmp_path / "volume")}
    (tmp_path / "volume").symlink_to(host.node.dev / "dm-3")
    limit = host.node.sysfs / "class/block/dm-3/queue/write_zeroes_max_bytes"
    limit.parent.mkdir(exist_ok=True)
    limit.write_text(offloaded)
    host.tools.ends["lvs"] = report("lv", row)
    began = time.monotonic()
    await host.executor.do(tasks.ZeroVolume("vms", "del-a", 0, 20 << 20))
    assert len(host.zeroed) == pieces
    assert pieces == 1 or time.monotonic() - began >= 0.2


async def test_a_lun_has_the_links_of_its_map_and_its_paths(host: Host) -> None:
    for name, device in (("by-uuid/1", "dm-3"), ("by-path/fc-1", "sdb"), ("by-uuid/2", "sdz")):
        (host.node.dev / "disk" / name).parent.mkdir(parents=True, exist_ok=True)
        (host.node.dev / "disk" / name).symlink_to(f"../../{device}")
    links = (await host.executor.do(tasks.Holders(WWID))).links
    assert [each for each in links if "by-id" not in each] == ["/dev/disk/by-path/fc-1", "/dev/disk/by-uuid/1"]


async def test_a_physical_volume_in_a_partition_of_the_map_is_found(host: Host) -> None:
    host.node.dm("dm-4", f"part1-mpath-{WWID}", f"{WWID}-part1", "dm-3")
    for name in (f"dm-name-{WWID}-part1", "lvm-pv-uuid-a"):
        (host.node.dev / "disk/by-id" / name).symlink_to("../../dm-4")
    assert (await host.executor.do(tasks.Holders(WWID))).has_lvm_in_partition


async def test_a_new_group_is_scanned_with_the_hints_of_the_node(host: Host) -> None:
    host.tools.ends["pvscan"] = Ended(0, "", "")
    await host.executor.do(tasks.NoticeGroup(WWID))
    assert host.tools.told[-1][1] == "pvscan"
    assert "hints" not in host.tools.configs[-1]


class Gate:
    """Lets a program wait until it is opened; `reached` when it is there."""

    def __init__(self, name: str) -> None:
        self._name = name
        self.reached = asyncio.Event()
        self.open = asyncio.Event()

    async def __call__(self, name: str) -> None:
        if name == self._name:
            self.reached.set()
            await self.open.wait()


async def test_a_task_whose_turn_does_not_come_does_not_begin(host: Host, monkeypatch: pytest.MonkeyPatch) -> None:
    host.tools.ends["lvs"] = report("lv", lvm_tools.volume("a"), lvm_tools.volume("b"))
    host.tools.before = gate = Gate("lvremove")
    monkeypatch.setattr(tasks.RenameVolume, "turn_seconds", 0.02)
    first = asyncio.create_task(host.executor.do(tasks.RemoveVolume("vms", "a")))
    await gate.reached.wait()
    with pytest.raises(Busy, match="this task did not start and changed nothing, so try again"):
        await host.executor.do(tasks.RenameVolume("vms", "b", "c"))
    # tasks that only read do not wait
    await host.executor.do(tasks.Volumes("vms"))
    gate.open.set()
    await first
    await host.executor.do(tasks.RenameVolume("vms", "b", "c"))
    assert host.tools.changes == ["lvremove --yes vms/a", "lvrename vms b c"]


async def test_root_waits_for_at_most_one_task_of_another_user(host: Host) -> None:
    host.tools.ends["lvs"] = report("lv", lvm_tools.volume("a"))
    host.tools.before = gate = Gate("lvchange")
    flood = [host.executor.do(tasks.RefreshVolume("vms", name), is_root=False) for name in ("x", "y", "z")]
    running = [asyncio.create_task(each) for each in flood]
    await gate.reached.wait()
    running.append(asyncio.create_task(host.executor.do(tasks.RemoveVolume("vms", "a"))))
    await asyncio.sleep(0)
    gate.open.set()
    await asyncio.gather(*running)
    assert host.tools.changes[1] == "lvremove --yes vms/a"


async def test_a_task_is_given_up_in_its_time_and_lets_others_have_their_turn(
    host: Host, monkeypatch: pytest.MonkeyPatch
) -> None:
    host.tools.ends["lvs"] = report("lv", lvm_tools.volume("a"))
    host.tools.before = gate = Gate("lvs")
    monkeypatch.setattr(lvm, "_LEAST_SECONDS", 0.1)
    monkeypatch.setattr(tasks.RemoveVolume, "deadline_seconds", 4.0)
    with pytest.raises(CannotTell, match=r"did not finish within 4 s"):
        await host.executor.do(tasks.RemoveVolume("vms", "a"))
    assert host.tools.changes == []
    gate.open.set()
    await host.executor.do(tasks.RemoveVolume("vms", "a"))


@pytest.mark.parametrize(
    "kind",
    [tasks.CreateGroup, tasks.CreateVolume, tasks.ResizeVolume, tasks.RefreshVolume, tasks.RenameVolume,
     tasks.RemoveVolume,      tasks.Activate, tasks.ResizeGroupDisk],
)  # fmt: skip
def test_tasks_end_before_their_store_lock_expires(kind: type[tasks.Task[object]]) -> None:
    assert kind.deadline_seconds <= 50
    assert kind.turn_seconds <= 5


@pytest.mark.parametrize("task", [tasks.ResizeVolume("vms", "a", 1 << 30), tasks.ResizeGroupDisk(WWID)])
async def test_a_group_that_a_command_still_changes_is_left_alone_until_that_has_ended(
    host: Host, task: AnyTask
) -> None:
    end = asyncio.get_running_loop().create_future()
    stuck = StillRunning("it goes on", end)
    host.tools.ends |= {
        "pvs": report("pv", disk(WWID)),
        "lvs": report("lv", lvm_tools.volume("a"), lvm_tools.volume("b")),
        "vgs": report("vg", lvm_tools.group()),
        "lvextend": stuck,
        "pvresize": stuck,
    }
    with pytest.raises(
        StillRunning, match="is still running because the LUN does not respond; it exits when the LUN does"
    ):
        await host.executor.do(task)
    for other in (tasks.RemoveVolume("vms", "b"), tasks.Activate("vms", "b"), tasks.ZeroVolume("vms", "del-b")):
        with pytest.raises(Busy, match="still running"):
            await host.executor.do(other)
    end.set_result(None)
    await asyncio.sleep(0)
    await host.executor.do(tasks.RemoveVolume("vms", "b"))


async def test_a_volume_that_is_overwritten_holds_up_no_other(host: Host, tmp_path: Path) -> None:
    go, reached = threading.Event(), asyncio.Event()
    loop = asyncio.get_running_loop()

    def zero(_: int, __: int, ___: int) -> None:
        loop.call_soon_threadsafe(reached.set)
        go.wait()

    host.zero = zero
    row = {**lvm_tools.volume("del-a", active=True), "lv_path": str(tmp_path / "volume")}
    (tmp_path / "volume").touch()
    host.tools.ends["lvs"] = report("lv", row, lvm_tools.volume("b"))
    zeroing = asyncio.create_task(host.executor.do(tasks.ZeroVolume("vms", "del-a", 512)))
    await reached.wait()
    await host.executor.do(tasks.RemoveVolume("vms", "b"))
    go.set()
    await zeroing


async def test_without_multipathd_tasks_fail(host: Host, tmp_path: Path) -> None:
    maps = MapWork(
        Multipathd(str(tmp_path / "nobody")), lun=host.node.lun, lvm=LVM(host.tools, host.tools), run=host.tools
    )
    with pytest.raises(NotRunning):
        await Executor(maps, GroupWork(maps), examined, no_setup).do(tasks.Volumes("vms"))


async def test_a_map_is_waited_for_no_longer_than_asked(host: Host) -> None:
    use = await host.executor.do(tasks.ActivateMap(WWID, 0))
    assert isinstance(use, tasks.MapUse)
    assert use.usable == 2
    (host.node.dev / f"disk/by-id/dm-uuid-mpath-{WWID}").unlink()
    for wwid, lack in ((WWID, "no /dev/disk/by-id"), ("3600b", "has no map")):
        with pytest.raises(CannotTell, match=lack):
            await host.executor.do(tasks.ActivateMap(wwid, 0))


async def test_the_socket_accepts_a_task_and_returns_its_answer(host: Host, tmp_path: Path) -> None:
    file = tmp_path / "run/executor.sock"
    async with TaskSocket(host.executor, ()).open(file):
        assert stat.S_IMODE(file.stat().st_mode) == 0o600
        here = client.Executor(file)
        assert (await here.do(tasks.Holders(WWID))).device == "dm-3"
        with pytest.raises(NotFound, match="LUN 3600b has no map"):
            await here.do(tasks.Rescan("3600b"))
        assert await here.do(tasks.Examine()) == EXAMINED
    assert not file.exists()
    with pytest.raises(Unreachable, match="systemctl start pathfleet-executor"):
        await here.do(tasks.Holders(WWID))


@needs_root
async def test_other_users_cannot_use_the_socket(host: Host, open_place: Path) -> None:
    assert "user 65534 cannot use the executor" in (
        await _answer_to_another_user(host, open_place, (), tasks.Holders(WWID))
    )


@needs_root
@pytest.mark.parametrize(
    "task", [tasks.RemoveVolume("vms", "a"), tasks.RenameVolume("vms", "a", "del-a"), tasks.ZeroVolume("vms", "del-a")]
)
async def test_the_agents_user_destroys_no_volume_since_it_may_be_in_use_on_another_node(
    host: Host, open_place: Path, task: AnyTask
) -> None:
    host.tools.ends["lvs"] = report("lv", lvm_tools.volume("a"), lvm_tools.volume("del-a"))
    said = await _answer_to_another_user(host, open_place, (hostile.USER,), task)
    assert "pathfleet storage free" in said
    assert (host.tools.changes, host.zeroed) == ([], [])


async def _answer_to_another_user(host: Host, place: Path, users: tuple[int, ...], task: AnyTask) -> str:
    """Return the error with which a task of another user is refused; the executor knows `users`."""
    file = place / "executor.sock"
    async with TaskSocket(host.executor, users).open(file):
        file.chmod(0o666)
        said = await hostile.run(
            """
            import socket, sys
            s = socket.socket(socket.AF_UNIX)
            s.connect(sys.argv[1])
            s.sendall(sys.argv[2].encode())
            s.shutdown(1)
            print(s.recv(65536).decode())
            """,
            file,
            msgspec.json.encode(task).decode(),
        )
    answer = msgspec.json.decode(said, type=Reply)
    assert answer.error is not None
    return answer.error.message


@needs_root
async def test_a_user_who_floods_the_executor_leaves_descriptors_and_log_to_others(
    host: Host, open_place: Path, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.INFO)
    file = open_place / "executor.sock"
    soft, hard = resource.getrlimit(resource.RLIMIT_NOFILE)
    async with TaskSocket(host.executor, (hostile.USER,)).open(file):
        file.chmod(0o666)
        resource.setrlimit(resource.RLIMIT_NOFILE, (len([*Path("/proc/self/fd").iterdir()]) + 700, hard))
        try:
            flood = """
                import resource, socket, sys
                resource.setrlimit(resource.RLIMIT_NOFILE, (1200, 1200))
                held = [socket.socket(socket.AF_UNIX) for _ in range(1100)]
                for each in held:
                    each.connect(sys.argv[1])
                print("flooded", flush=True)
                sys.stdin.read()
            """
            async with hostile.running(flood, file) as attacker:
                assert await attacker.line() == "flooded"
                assert (await client.Executor(file).do(tasks.Holders(WWID))).device == "dm-3"
        finally:
            resource.setrlimit(resource.RLIMIT_NOFILE, (soft, hard))
    assert len(caplog.records) < 80  # two minutes have 31 lines each


class Defective(Executor):
    def __init__(self) -> None: ...

    async def do(self, task: Accepted, *, is_root: bool = True) -> object:  # noqa: ARG002
        raise ZeroDivisionError


async def test_a_defect_is_reported_and_does_not_stop_the_executor(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    file = tmp_path / "executor.sock"
    async with TaskSocket(Defective(), ()).open(file):
        for _ in range(2):
            answer = await client.Executor(file).ask(tasks.Holders(WWID))
            assert answer.error is not None
            assert "defect" in answer.error.message
    assert "ZeroDivisionError" in caplog.text


async def test_without_storage_tasks_only_the_doctor_and_the_configuration_are_served(host: Host) -> None:
    executor = Executor(host.maps, host.groups, examined, no_setup, storage=False)
    assert await executor.do(tasks.Examine()) == EXAMINED
    assert await executor.do(tasks.ReadSetup()) == await no_setup(tasks.ReadSetup())
    with pytest.raises(Refused, match="`storage-tasks`"):
        await executor.do(tasks.Holders(WWID))


async def test_an_invalid_task_is_rejected(host: Host, tmp_path: Path) -> None:
    file = tmp_path / "executor.sock"
    async with TaskSocket(host.executor, ()).open(file):
        reader, writer = await asyncio.open_unix_connection(str(file))
        writer.write(b"x" * 70_000)
        writer.write_eof()
        answer = msgspec.json.decode(await asyncio.wait_for(reader.read(), 30), type=Reply)
        writer.close()
    assert answer.error is not None
    assert answer.error.code == Malformed.code


async def test_many_groups_take_one_check_of_the_paths_and_two_runs_of_lvm(host: Host) -> None:
    names = tuple(f"group{number}" for number in range(50))
    host.daemon.replies["show maps json"] = DEAD
    host.tools.ends["vgs"] = report("vg", *map(lvm_tools.group, names))
    found = await host.executor.do(tasks.GroupStatuses(names))
    assert isinstance(found, tasks.GroupList)
    assert (*found.groups,) == names
    assert host.daemon.questions == ["show maps json"]
    assert [told[1] for told in host.tools.told] == ["vgs", "pvs"]
    assert all(f'"r|^/dev/disk/by-id/dm-uuid-mpath-{WWID}$|"' in config for config in host.tools.configs)


async def test_a_change_of_a_volume_does_not_read_the_maps_for_each_lun_of_its_group(host: Host) -> None:
    host.tools.ends["pvs"] = report("pv", disk(WWID), *(disk(f"3600{number}") for number in range(20)))
    host.tools.ends["lvs"] = report("lv", lvm_tools.volume("a"))
    await host.executor.do(tasks.RemoveVolume("vms", "a"))
    assert host.daemon.questions == ["show maps json"] * 2
