"""Disks that are in use without a map."""

from pathlib import Path

import pytest

from pathfleet.core.report.fabric import NAMESPACES, UNREADABLE
from pathfleet.system.disks.unmapped import UnmappedDisks
from pathfleet.system.maps.sysfs import Sysfs
from tests.system.san import write


class Host:
    def __init__(self, root: Path, below: str = "host1/rport-1:0-0/1:0:0:0/block", name: str = "sda") -> None:
        self.sys, self.now = root / "sys", 0.0
        write(self.sys, f"devices/{below}/{name}/dev", "8:0")
        (self.sys / "block").mkdir()
        (self.sys / f"block/{name}").symlink_to(f"../devices/{below}/{name}")
        self._disks = UnmappedDisks(Sysfs(self.sys), lambda: self.now)

    def uses(self, *mapped: str, seconds: int = 5) -> list[object]:
        self.now += seconds
        return [disk.omitted or disk.users for disk in self._disks.read(frozenset(mapped))]

    def wrote(self, sectors: int) -> None:
        write(self.sys, "block/sda/stat", f"  90 0 4000 12 3 0 {sectors} 5 0 20 17")


@pytest.mark.parametrize(("uuid", "uses"), [("LVM-1", [("top",)]), ("mpath-36", [])])
def test_a_device_on_a_partition_is_a_user_unless_it_is_a_map(uuid: str, uses: object, tmp_path: Path) -> None:
    host = Host(tmp_path)
    assert host.uses() == []
    for path, text in {"sda/sda1/holders/dm-0": "", "dm-0/dm/name": "top", "dm-0/dm/uuid": uuid}.items():
        write(host.sys / "block", path, text)
    assert host.uses() == uses


def test_a_disk_is_in_use_for_a_day_after_a_write_that_no_map_explains(tmp_path: Path) -> None:
    host = Host(tmp_path)
    host.wrote(8)
    assert [host.uses("sda"), host.uses()] == [[], []]
    host.wrote(16)
    assert [host.uses(), host.uses(seconds=86000), host.uses(seconds=400)] == [[()], [()], []]


def test_a_removed_disk_counts_until_it_is_unmounted(tmp_path: Path) -> None:
    host = Host(tmp_path)
    write(tmp_path, "proc/self/mountinfo", "30 1 8:0 / /mnt rw - ext4 /dev/sda rw")
    assert host.uses() == [("/mnt",)]
    (host.sys / "block/sda").unlink()
    assert host.uses() == [("/mnt",)]
    write(tmp_path, "proc/self/mountinfo", "")
    assert host.uses() == []


def test_a_disk_is_not_idle_if_the_mounts_cannot_be_read(tmp_path: Path) -> None:
    (tmp_path / "proc").mkdir()
    assert Host(tmp_path).uses() == [UNREADABLE]


def test_a_sas_disk_is_local_unless_it_has_a_port_group(tmp_path: Path) -> None:
    host = Host(tmp_path, "host1/port-1:0/end_device-1:0/1:0:0:0/block")
    host.wrote(8)
    assert host.uses() == []
    write(host.sys, "block/sda/device/vpd_pg83", "\0\0\0\x08\x01\x15\0\x04\0\0\0\x01")
    assert host.uses() == [()]


def test_a_path_of_a_namespace_that_nothing_describes_is_counted(tmp_path: Path) -> None:
    host = Host(tmp_path, "virtual/nvme-fabrics/ctl/nvme1", "nvme1c1n1")
    write(host.sys, "block/nvme1c1n1/device/transport", "tcp")
    assert [host.uses(), host.uses("nvme1c1n1")] == [[NAMESPACES], []]


def test_a_new_disk_is_found_after_its_uevent_and_a_mount_without_one(tmp_path: Path) -> None:
    host = Host(tmp_path)
    write(host.sys, "kernel/uevent_seqnum", "7")
    write(host.sys, "block/vda/dev", "254:0")
    hidden = (host.sys / "block/sda").rename(tmp_path / "sda")
    assert host.uses() == []
    hidden.rename(host.sys / "block/sda")
    write(host.sys, "kernel/uevent_seqnum", "8")
    assert host.uses() == []
    write(tmp_path, "proc/self/mountinfo", "30 1 8:0 / /mnt rw - ext4 /dev/sda rw")
    assert [host.uses(), host.uses("sda"), host.uses()] == [[("/mnt",)], [], [("/mnt",)]]
