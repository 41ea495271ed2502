from __future__ import annotations

import os
from pathlib import Path

import pytest

from pathfleet.core.facts.node_facts import Holder, LvmDevice, LvmGroup, NodeFacts
from pathfleet.errors import CannotTell
from pathfleet.system.facts import examine_disks, examine_lvm
from pathfleet.system.facts.examine import examine, signs
from pathfleet.system.maps.multipathd import Multipathd
from pathfleet.system.process.program import Ended, NotDone
from pathfleet.system.traffic import stalls
from tests.fakes import FakeDaemon, hangs
from tests.replies import group, map_, path, reply
from tests.system.lvm_runner import LVM, FakeRunner
from tests.system.nvme_recordings import restored

WWID = "36001405aaaaaaaaaaaaaaaaaaaaaaaaa"
OTHER = "36001405bbbbbbbbbbbbbbbbbbbbbbbbb"
CONFIG = "defaults {\n\treservation_key 0x123abc\n}\n"


class Node:
    """A file system with a sysfs, a /proc and an /etc, and a multipathd beside it."""

    def __init__(self, root: Path) -> None:
        self.root = root
        self.address = str(root / "multipathd")
        (root / "sys/block").mkdir(parents=True)

    def write(self, name: str, content: str | bytes) -> None:
        file = self.root / name
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_bytes(content if isinstance(content, bytes) else content.encode())

    def dm(self, name: str, uuid: str, *slaves: str) -> None:
        self.write(f"sys/block/{name}/dm/uuid", f"{uuid}\n")
        self.write(f"sys/block/{name}/dm/name", f"name-of-{name}\n")
        self.write(f"sys/block/{name}/size", "2048\n")
        (self.root / "sys/block" / name / "slaves").mkdir()
        for slave in slaves:
            self.write(f"sys/block/{name}/slaves/{slave}", "")
            self.write(f"sys/block/{slave}/holders/{name}", "")

    def disk(self, name: str, wwid: str = WWID, number: str = "8:0") -> None:
        self.write(f"sys/block/{name}/size", "2048\n")
        self.write(f"sys/block/{name}/dev", f"{number}\n")
        self.write(f"sys/block/{name}/device/wwid", f"naa.{wwid[1:]}\n")
        self.write(f"sys/block/{name}/device/vendor", "EXAMPLE \n")
        self.write(f"sys/block/{name}/device/vpd_pg80", b"\0\x80\0\x04S\x1b-1")

    async def examine(self, **more: object) -> NodeFacts:
        multipathd = Multipathd(self.address)
        return await examine("a", multipathd=multipathd, sysfs=self.root / "sys", settle_seconds=0, **more)  # type: ignore[arg-type]

    def daemon(self, maps: bytes = reply(map_(WWID, group(path("sda"), path("sdb"))))) -> FakeDaemon:
        daemon = FakeDaemon(self.address, maps)
        daemon.replies["show config local"] = CONFIG.encode()
        return daemon


@pytest.fixture
def node(tmp_path: Path) -> Node:
    """A node with one LUN over two paths."""
    node = Node(tmp_path)
    node.disk("sda")
    node.disk("sdb", number="8:16")
    node.dm("dm-0", f"mpath-{WWID}", "sda", "sdb")
    return node


async def test_a_map_has_facts_of_the_kernel_and_of_multipathd(node: Node) -> None:
    async with node.daemon():
        facts = await node.examine()
    assert facts.daemon == "running"
    assert facts.version == "0.9.4"
    assert facts.unexamined == ()
    (found,) = facts.maps or ()
    assert (found.wwid, found.size, found.slaves, found.listed) == (WWID, 2048 * 512, ("sda", "sdb"), True)
    assert (found.paths_active, found.paths_total) == (2, 2)


async def test_a_disk_has_its_identity_and_its_users(node: Node) -> None:
    node.write("sys/block/sda/sda1/partition", "1\n")
    node.write("sys/block/sda/sda1/dev", "8:1\n")
    node.write("sys/block/sda/sda1/holders/dm-7", "")
    node.dm("dm-7", "LVM-x")
    node.write("proc/self/mountinfo", "22 1 8:1 / /srv rw - ext4 /dev/sda1 rw\n23 1 0:5 / /proc rw - proc proc rw\n")
    async with node.daemon():
        facts = await node.examine()
    disk = (facts.disks or ())[0]
    assert (disk.device, disk.wwid, disk.map, disk.vendor) == ("sda", WWID, WWID, "EXAMPLE")
    assert disk.serial == "S\N{REPLACEMENT CHARACTER}-1"
    assert disk.partitions == ("sda1",)
    assert disk.mounts == ("/srv",)
    assert Holder("dm-7", "name-of-dm-7", "LVM-x") in disk.holders


async def test_a_map_unknown_to_multipathd_is_unmanaged(node: Node) -> None:
    async with node.daemon(reply()) as daemon:
        facts = await node.examine()
    (found,) = facts.maps or ()
    assert (found.listed, found.flags, found.paths_total) == (False, ("unmanaged",), 2)
    assert daemon.questions.count("show maps json") == 2  # multipathd may list it a moment later


async def test_without_multipathd_the_maps_of_the_kernel_are_listed(node: Node) -> None:
    facts = await node.examine()
    assert facts.daemon == "not-running"
    assert [(found.wwid, found.listed) for found in facts.maps or ()] == [(WWID, None)]


async def test_a_multipathd_that_does_not_respond_is_unexamined(node: Node) -> None:
    async with node.daemon() as daemon:
        daemon.script = [hangs] * 3
        facts = await node.examine()
    assert facts.daemon == "not-responding"
    assert [(each.what, each.node) for each in facts.unexamined] == [("multipathd", "a")]


async def test_files_are_listed_in_reading_order_without_keys(node: Node) -> None:
    node.write("etc/multipath.conf", CONFIG)
    for name in ("b.conf", "B.conf", ".hidden.conf", "not-read.txt"):
        node.write(f"etc/multipath/conf.d/{name}", "")
    node.write("etc/multipath/wwids", f"# list\n/{WWID}/\n")
    async with node.daemon():
        facts = await node.examine()
    names = [file.name for file in facts.files]
    directory = "/etc/multipath/conf.d"
    assert names == ["/etc/multipath.conf", f"{directory}/.hidden.conf", f"{directory}/B.conf", f"{directory}/b.conf"]
    assert "123abc" not in facts.files[0].text + (facts.effective or "")
    assert facts.wwids == (WWID,)


async def test_an_unreadable_file_is_unexamined(node: Node) -> None:
    (node.root / "etc/multipath.conf").mkdir(parents=True)
    node.write("etc/multipath/conf.d/big.conf", "x" * 300_000)
    async with node.daemon():
        facts = await node.examine()
    assert facts.files == ()
    assert [each.what.rpartition("/")[2] for each in facts.unexamined] == ["multipath.conf", "big.conf"]


async def test_without_sysfs_maps_and_disks_are_unknown(tmp_path: Path) -> None:
    node = Node(tmp_path)
    (tmp_path / "sys/block").rmdir()
    facts = await node.examine()
    assert (facts.maps, facts.disks) == (None, None)
    assert "disks" in [each.what for each in facts.unexamined]


async def test_the_view_of_lvm() -> None:
    found, why = await examine_lvm.view(FakeRunner(), LVM)
    assert why is None
    assert found is not None
    assert found.devices == (
        LvmDevice("sdz", "u-1", "vg"), LvmDevice("sdy", "u-1", "vg", duplicate=True), LvmDevice("sdx"),
    )  # fmt: skip
    assert found.groups == (
        LvmGroup("empty", autoactivation=False),
        LvmGroup("vg", autoactivation=True, volumes=("on",)),
    )
    assert found.component_detection is False
    assert found.filters == ("r|/dev/sd.*|", 'a|\\"|', "a|.*|")


async def test_an_lvm_without_autoactivation_activates_all() -> None:
    class Old(FakeRunner):
        async def __call__(self, program: str, *arguments: str, **more: object) -> Ended:
            if arguments[0] == "vgs" and "vg_autoactivation" in arguments[-1]:
                return Ended(5, "", "  Unrecognised field: vg_autoactivation")
            return await super().__call__(program, *arguments, **more)  # type: ignore[arg-type]

    found, _ = await examine_lvm.view(Old(vgs='{"report": [{"vg": [{"vg_name":"vg", "lv_name":"x"}]}]}'), LVM)
    assert found is not None
    assert found.groups == (LvmGroup("vg", None, ("x",)),)


@pytest.mark.parametrize("trouble", [NotDone("`lvm pvs` was not done within 3 s"), "no JSON", "[]", '{"report": 1}'])
async def test_a_failing_lvm_is_reported(trouble: str | Exception) -> None:
    found, why = await examine_lvm.view(FakeRunner(pvs=trouble), LVM)
    assert found is None
    assert why is not None
    assert "lvm" in why.lower()


@pytest.mark.parametrize("state", ["faulty", "gone"])
async def test_lvm_does_not_run_while_a_map_has_no_path(node: Node, state: str) -> None:
    runner = FakeRunner()
    if state == "faulty":
        async with node.daemon(
            reply(map_(WWID, group(path("sda", "failed", "faulty"), path("sdb", "failed", "faulty"))))
        ):
            facts = await node.examine(run=runner, lvm=LVM)
    else:
        facts = await node.examine(run=runner, lvm=LVM)  # no multipathd
    assert facts.lvm is None
    assert runner.asked == []
    assert "LVM" in [each.what for each in facts.unexamined]


@pytest.mark.parametrize("holder", ["suspended map", "blocked path", "low limit", "unmanaged map"])
async def test_lvm_does_not_run_while_a_device_holds_io(node: Node, holder: str) -> None:
    runner, maps = FakeRunner(), reply(map_(WWID, group(path("sda"), path("sdb"))))
    if holder == "suspended map":
        maps = maps.replace(b'"active"', b'"suspend"', 1)
    elif holder == "low limit":
        node.write("sys/block/dm-0/queue/max_sectors_kb", "512\n")
        node.write("sys/block/sda/queue/max_sectors_kb", "64\n")
    elif holder == "blocked path":
        node.write("sys/block/sda/device/state", "blocked\n")
    else:
        node.dm("dm-1", f"mpath-{OTHER}")
    async with node.daemon(maps):
        facts = await node.examine(run=runner, lvm=LVM)
    assert runner.asked == []
    assert ["would hang" in each.why for each in facts.unexamined if each.what == "LVM"] == [True]


@pytest.mark.parametrize("device", ["dm-0", "sdb", "nvme1c*n1"])
async def test_lvm_runs_only_after_a_stall_has_ended(node, monkeypatch, device):
    monkeypatch.setattr(stalls, "_STEP_SECONDS", 0)
    restored("healthy", node.root / "sys")
    runner, stat = FakeRunner(), next(node.root.glob(f"sys/block/{device}")) / "stat"
    async with node.daemon():
        stat.write_text("9 0 72 0 0 0 0 0 1 0 0")
        facts = await node.examine(run=runner, lvm=LVM)
        assert runner.asked == []
        assert [("stalled" in gap.why, gap.counts) for gap in facts.unexamined if gap.what == "LVM"] == [(True, True)]
        stat.write_text("10 0 80 0 0 0 0 0 0 0 0")
        assert (await node.examine(run=runner, lvm=LVM)).lvm is not None


async def test_a_busy_map_is_not_stalled(monkeypatch):
    class SlowDisk:
        readings = 0

        def content(self, _name):
            self.readings += 1
            return b"9 0 %d 0 0 0 0 0 32 0 0" % (self.readings // 20)

    monkeypatch.setattr(stalls, "_STEP_SECONDS", 0)
    assert await stalls.stalled_luns(SlowDisk(), {WWID: ["dm-0"]}) == []


async def test_a_slow_lvm_is_named_without_its_options():
    _, why = await examine_lvm.view(FakeRunner(pvs=NotDone("`lvm pvs --all` did not finish")), LVM)
    assert why == "`lvm pvs` did not finish within 12 s and was stopped; check that the LUNs respond, and try again"


async def test_a_disk_with_two_names_has_that_of_its_map(node: Node) -> None:
    node.disk("sda", OTHER)
    names = b"".join(b"\x01\x03\0\x10" + bytes.fromhex(each[1:]) for each in (WWID, OTHER))
    node.write("sys/block/sda/device/vpd_pg83", b"\0\x83\0\x28" + names)
    node.disk("sdb", OTHER)
    assert [disk.wwid for disk in (await node.examine()).disks or ()] == [WWID, OTHER]


async def test_lvm_is_unexamined_where_storage_tasks_are_turned_off(node: Node) -> None:
    async with node.daemon():
        facts = await node.examine(run=None, lvm=LVM)
    assert facts.lvm is None
    assert [each.why for each in facts.unexamined if each.what == "LVM"] == [
        "storage tasks are turned off on this node (`storage-tasks`)"
    ]


async def test_lvm_runs_while_all_maps_have_paths(node: Node) -> None:
    runner = FakeRunner()
    async with node.daemon():
        facts = await node.examine(run=runner, lvm=LVM)
    assert facts.lvm is not None
    assert {arguments[0] for arguments in runner.asked} == {"pvs", "vgs", "lvmconfig"}


async def test_an_examination_without_lvm_takes_physical_volumes_from_udev_and_sysfs(node):
    runner = FakeRunner()
    node.write("sys/block/dm-0/dev", "253:0\n")
    node.write("run/udev/data/b253:0", "E:ID_FS_UUID=u-1\nE:ID_FS_TYPE=LVM2_member\n")
    node.dm("dm-1", f"mpath-{OTHER}")
    node.dm("dm-2", "LVM-x", "dm-1")
    async with node.daemon():
        facts = await node.examine(run=runner, lvm=LVM, skip_lvm=True)
    assert (runner.asked, facts.lvm_skipped, facts.physical_volumes) == ([], True, {WWID: "u-1", OTHER: ""})


async def test_lvm_requires_root(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    program = tmp_path / "lvm"
    program.write_text("")
    program.chmod(0o755)
    monkeypatch.setattr(examine_lvm, "SEARCH_PATH", str(tmp_path))
    monkeypatch.setattr(os, "geteuid", lambda: 1000)
    found, why = await examine_lvm.view(FakeRunner())
    assert found is None
    assert why is not None
    assert "root" in why


async def test_a_missing_lvm_is_no_problem(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    monkeypatch.setattr(examine_lvm, "SEARCH_PATH", str(tmp_path))
    assert await examine_lvm.view(FakeRunner()) == (None, None)


def test_a_disk_without_a_map_has_its_partitions(node: Node) -> None:
    node.write("sys/block/sdz/device/wwid", "naa.600a098038314c6c6e3f4b6f4c6c5aff")
    node.write("sys/block/sdz/sdz1/partition", "1")
    (found,) = [disk for disk in examine_disks.of_luns(node.root / "sys") if disk.device == "sdz"]
    assert (found.wwid, found.map, found.partitions) == ("3600a098038314c6c6e3f4b6f4c6c5aff", None, ("sdz1",))


def test_unreadable_disks_are_an_error(tmp_path: Path) -> None:
    with pytest.raises(CannotTell, match="cannot read the disks of this node"):
        examine_disks.of_luns(tmp_path)


def test_unreadable_mounts_are_an_error(node: Node) -> None:
    (node.root / "proc").mkdir()
    with pytest.raises(CannotTell, match="cannot read the mounts"):
        examine_disks.of_luns(node.root / "sys")


@pytest.mark.parametrize(
    ("name", "content"),
    [
        ("etc/multipath.conf", CONFIG),
        ("etc/multipath/conf.d/a.conf", CONFIG),
        ("etc/lvm/devices/system.devices", ""),
        ("sys/block/dm-9/size", "1"),
        ("proc/self/mountinfo", "22 1 8:1 / /srv rw - ext4 /dev/sda1 rw\n"),
    ],
)
def test_the_signs_change_with_files_disks_and_mounts(node: Node, name: str, content: str) -> None:
    node.write("etc/multipath/conf.d/a.conf", "")
    before = signs(node.root / "sys")
    node.write("sys/block/loop3/size", "1")
    node.write("proc/self/mountinfo", "23 1 0:5 / /run/user/0 rw - tmpfs tmpfs rw\n")
    assert signs(node.root / "sys") == before
    node.write(name, content)
    assert signs(node.root / "sys") != before


@pytest.mark.parametrize(
    "name", ["run/sbd.pid", "sys/class/watchdog/watchdog0/state", "sys/class/watchdog/watchdog0/timeout"]
)
def test_the_signs_change_when_sbd_restarts_or_sets_its_watchdog(node: Node, name: str) -> None:
    node.write("run/sbd.pid", "7")
    node.write("sys/class/watchdog/watchdog0/timeout", "5")
    before = signs(node.root / "sys")
    node.write(name, "45")
    assert signs(node.root / "sys") != before
