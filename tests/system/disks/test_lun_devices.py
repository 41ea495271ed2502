from __future__ import annotations

import os
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from pathfleet.core.storage.tasks import Holder, PathSeen
from pathfleet.errors import Busy, CannotTell
from tests.system.san import Node

NAA = "600a098038314c6c6e3f4b6f4c6c5a30"
WWID = f"3{NAA}"


@pytest.fixture
def node(tmp_path: Path) -> Node:
    here = Node(tmp_path)
    here.disk("sda", hctl="0:0:0:1", naa=NAA)
    here.disk("sdb", hctl="1:0:0:1", naa=NAA)
    here.map(WWID)
    return here


def test_a_map_is_found_with_its_paths(node: Node) -> None:
    found = node.lun.find(WWID)
    assert found is not None
    assert (found.device, found.size) == ("dm-3", 1 << 30)
    assert found.paths == (PathSeen("sda", "0:0:0:1", 1 << 30), PathSeen("sdb", "1:0:0:1", 1 << 30))
    assert node.lun.link(WWID, "dm-3")
    assert node.lun.find("3600b") is None


def test_an_unreadable_sysfs_is_an_error(tmp_path: Path) -> None:
    node = Node(tmp_path)
    node.sysfs.rename(tmp_path / "elsewhere")
    with pytest.raises(CannotTell):
        node.lun.find(WWID)


def test_an_unused_map_has_no_users(node: Node) -> None:
    assert node.lun.users("dm-3") == ()


def test_users_of_devices_on_a_map_are_found(node: Node) -> None:
    node.dm("dm-4", "LVM-abc", "vms-vm--100--disk--0", "dm-3")
    node.dm("dm-5", f"part1-mpath-{WWID}", f"{WWID}-part1", "dm-3")
    number = (node.sysfs / "block/dm-5/dev").read_text().strip()
    (node.proc / "self/mountinfo").write_text(
        f"36 35 {number} / /srv/with\\040blank rw - ext4 /dev/mapper/x rw\n"
        "37 35 0:50 / /data rw - btrfs /dev/dm-4 rw\n38 35 0:51 / /proc rw - proc proc rw\n"
    )
    (node.proc / "swaps").write_text("Filename Type\n/dev/dm-3 partition\n/swapfile file\n")
    node.process(4711, "qemu-system-x86", "dm-4")
    assert set(node.lun.users("dm-3")) == {
        Holder("volume", "vms/vm-100-disk-0", "dm-3"),
        Holder("partition", f"{WWID}-part1", "dm-3"),
        Holder("mount", "/srv/with blank", f"{WWID}-part1"),
        Holder("mount", "/data", "vms/vm-100-disk-0"),
        Holder("swap", "/dev/dm-3", "dm-3"),
        Holder("process", "qemu-system-x86 (4711)", "vms/vm-100-disk-0"),
    }


def test_a_file_with_the_name_of_a_device_is_not_the_device(node: Node) -> None:
    # any user can create such a file, and choose the source of a FUSE mount
    node.process(4711, "sleep", "shm/dm-3")
    (node.proc / "self/mountinfo").write_text("36 35 0:50 / /home/ann/x rw - fuse.sshfs /dev/dm-3 rw\n")
    assert node.lun.users("dm-3") == ()


def test_unreadable_mounts_are_an_error(node: Node) -> None:
    (node.proc / "self/mountinfo").unlink()
    with pytest.raises(CannotTell, match=r"cannot read .*mountinfo"):
        node.lun.users("dm-3")


def test_a_path_is_rescanned_and_deleted_through_sysfs(node: Node) -> None:
    node.remove("dm-3")
    node.lun.rescan("sda")
    assert node.lun.delete(PathSeen("sdb", "1:0:0:1", None), WWID) is None
    switches = node.sysfs / "devices"
    assert (switches / "0:0:0:1/rescan").read_text() == "1"
    assert (switches / "1:0:0:1/delete").read_text() == "1"
    assert (switches / "0:0:0:1/delete").read_text() == ""


def test_a_path_of_a_map_is_not_deleted(node: Node) -> None:
    with pytest.raises(Busy, match=WWID):
        node.lun.delete(PathSeen("sda", "0:0:0:1", None), WWID)


@pytest.mark.parametrize(
    ("path", "wwid"), [(PathSeen("sda", "9:0:0:1", None), WWID), (PathSeen("sda", "0:0:0:1", None), "3600b")]
)
def test_a_reused_device_name_is_not_deleted(node: Node, path: PathSeen, wwid: str) -> None:
    node.remove("dm-3")
    remark = node.lun.delete(path, wwid)
    assert remark is not None
    assert "is another device now" in remark
    assert (node.sysfs / "devices/0:0:0:1/delete").read_text() == ""


def test_deleting_a_missing_path_returns_a_remark(node: Node) -> None:
    assert node.lun.delete(PathSeen("sdz", "0:0:0:9", None), WWID) == "sdz did not exist"


def test_a_path_without_a_wwid_is_deleted_only_after_a_flush_of_its_map(node: Node) -> None:
    node.disk("sdc", hctl="2:0:0:1")
    path = PathSeen("sdc", "2:0:0:1", None)
    remark = node.lun.delete(path, WWID)
    assert remark is not None
    assert "has no readable WWID" in remark
    assert (node.sysfs / "devices/2:0:0:1/delete").read_text() == ""
    assert node.lun.delete(path, WWID, seen=True) is None
    assert (node.sysfs / "devices/2:0:0:1/delete").read_text() == "1"


def test_a_kpartx_partition_uses_a_path_without_a_map(node: Node) -> None:
    node.remove("dm-3")
    node.dm("dm-5", "part1-sda", "sda1", "sda")
    assert node.lun.holding("sda") == (Holder("device", "sda1", "sda"),)
    with pytest.raises(Busy, match="device sda1"):
        node.lun.delete(PathSeen("sda", "0:0:0:1", None), WWID)


@pytest.fixture
def loop(tmp_path: Path) -> Iterator[Path]:
    """A loop device."""
    if shutil.which("losetup") is None:
        pytest.skip("needs root and losetup")
    (tmp_path / "image").write_bytes(bytes(1 << 20))
    made = subprocess.run(
        ("losetup", "--find", "--show", tmp_path / "image"), capture_output=True, text=True, check=False
    )
    if made.returncode != 0:
        pytest.skip(f"cannot create a loop device: {made.stderr.strip()}")
    yield Path(made.stdout.strip())
    subprocess.run(("losetup", "--detach", made.stdout.strip()), check=True)


def test_a_path_held_only_inside_the_kernel_is_not_deleted(node: Node, loop: Path) -> None:
    node.remove("dm-3")
    (node.dev / "sda").unlink()
    (node.dev / "sda").symlink_to(loop)
    holder = os.open(loop, os.O_RDONLY | os.O_EXCL)
    try:
        with pytest.raises(Busy, match="sda is in use by the kernel"):
            node.lun.delete(PathSeen("sda", "0:0:0:1", None), WWID)
        assert (node.sysfs / "devices/0:0:0:1/delete").read_text() == ""
    finally:
        os.close(holder)
    assert node.lun.delete(PathSeen("sda", "0:0:0:1", None), WWID) is None


def test_a_path_below_a_loop_device_is_not_deleted(node: Node) -> None:
    node.remove("dm-3")
    (node.device("loop7") / "loop").mkdir()
    (node.sysfs / "block/loop7/loop/backing_file").write_text("/dev/sda\n")
    with pytest.raises(Busy, match="device loop7 on sda"):
        node.lun.delete(PathSeen("sda", "0:0:0:1", None), WWID)


def test_a_path_that_a_guest_uses_through_its_scsi_device_is_not_deleted(node: Node) -> None:
    node.remove("dm-3")
    (node.sysfs / "devices/0:0:0:1/scsi_generic/sg4").mkdir(parents=True)
    node.process(4711, "qemu-system-x86", "sg4")
    with pytest.raises(Busy, match=r"process qemu-system-x86 \(4711\) on sda"):
        node.lun.delete(PathSeen("sda", "0:0:0:1", None), WWID)


def test_a_path_that_cannot_be_checked_is_not_deleted(node: Node) -> None:
    node.remove("dm-3")
    (node.dev / "sda").unlink()
    with pytest.raises(CannotTell, match="cannot check whether sda is in use"):
        node.lun.delete(PathSeen("sda", "0:0:0:1", None), WWID)


def test_a_failed_rescan_names_the_path(node: Node) -> None:
    (node.sysfs / "devices/0:0:0:1/rescan").unlink()
    with pytest.raises(CannotTell, match="cannot rescan path sda"):
        node.lun.rescan("sda")


def test_the_disks_of_a_lun_are_found_without_a_map(node: Node) -> None:
    node.remove("dm-3")
    assert [path.device for path in node.lun.paths_of(WWID)] == ["sda", "sdb"]


def test_every_adapter_with_luns_is_scanned_through_sysfs(node: Node) -> None:
    for kind, name in (("fc", "host3"), ("iscsi", "host5"), ("sas", "host0")):
        (node.sysfs / f"class/{kind}_host" / name).mkdir(parents=True)
    for name in ("host0", "host1", "host3", "host5"):
        (node.sysfs / "class/scsi_host" / name).mkdir(parents=True)
        (node.sysfs / "class/scsi_host" / name / "scan").write_text("")
    assert node.lun.adapters() == {"host3": "fc", "host5": "iscsi", "host0": "sas"}
    node.lun.scan("host5")
    assert (node.sysfs / "class/scsi_host/host5/scan").read_text() == "- - -"
    with pytest.raises(CannotTell, match="cannot scan host7"):
        node.lun.scan("host7")
