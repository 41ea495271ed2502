"""All readers agree on what uses a device."""

from __future__ import annotations

from pathlib import Path

import pytest

from pathfleet.core.report.fabric import UNREADABLE
from pathfleet.errors import CannotTell
from pathfleet.system.disks.lun_devices import Lun
from pathfleet.system.disks.unmapped import UnmappedDisks
from pathfleet.system.facts import examine_disks
from pathfleet.system.maps.sysfs import Sysfs
from pathfleet.system.use.users import LunUsers
from tests.system.san import write

NAA = "600a098038314c6c6e3f4b6f4c6c5a30"
JOINED = ("sys/fs/btrfs/1f-2e/devices/sda1", "sys/fs/btrfs/1f-2e/devices/vdb")


@pytest.fixture
def root(tmp_path: Path) -> Path:
    """A host with the Fibre Channel disk sda and its partition."""
    disk = "devices/host1/rport-1:0-0/1:0:0:0/block/sda"
    for name, text in {"dev": "8:0", "sda1/dev": "8:1", "device/wwid": f"naa.{NAA}"}.items():
        write(tmp_path / "sys", f"{disk}/{name}", text)
    (tmp_path / "sys/block").mkdir()
    (tmp_path / "sys/block/sda").symlink_to(f"../{disk}")
    write(tmp_path, "proc/swaps", "")
    write(tmp_path, "proc/1/mountinfo", "1 0 0:5 / /proc rw - proc proc rw")
    return tmp_path


def lun(root: Path) -> Lun:
    return Lun(root / "sys", root / "proc", root / "dev")


@pytest.mark.parametrize(
    ("line", "files", "places"),
    [
        (r"2 1 8:1 / /srv/a\040b rw - xfs /dev/root rw", (), ["/srv/a b"]),
        ("2 1 0:40 /@ /srv rw - btrfs /dev/sda rw", (), ["/srv"]),
        ("2 1 0:40 / /srv rw shared:1 - btrfs /dev/sda1 rw", JOINED, ["/srv"]),
        ("2 1 0:40 / /srv rw - btrfs /dev/vdb rw", JOINED, ["/srv"]),
        ("2 1 0:40 / /srv rw - btrfs /dev/sdaa rw", (), []),
        ("2 1 0:40 / /home/ann/x rw - fuse.sshfs /dev/sda rw", (), []),
    ],
)
def test_a_mount_matches_by_number_or_by_source(
    root: Path, line: str, files: tuple[str, ...], places: list[str]
) -> None:
    write(root, "proc/1/mountinfo", line)
    for name in files:
        write(root, name, "")
    sysfs = root / "sys"
    assert [place for disk in examine_disks.of_luns(sysfs) for place in disk.mounts] == places
    assert [place for disk in UnmappedDisks(Sysfs(sysfs), float).read(frozenset()) for place in disk.users] == places
    assert [user.name for user in LunUsers(sysfs).read({f"3{NAA}": "sda"}).users] == places
    assert [user.name for user in lun(root).holding("sda")] == places


def test_a_btrfs_that_only_a_container_has_mounted_uses_its_disks(root: Path) -> None:
    write(root, JOINED[0], "")
    assert [disk.mounts for disk in examine_disks.of_luns(root / "sys")] == [("Btrfs 1f-2e",)]
    assert [user.name for user in lun(root).holding("sda")] == ["Btrfs 1f-2e"]


def test_a_removed_disk_counts_until_its_btrfs_is_on_another_device(root: Path) -> None:
    disks = UnmappedDisks(Sysfs(root / "sys"), iter(range(0, 1000, 10)).__next__)
    write(root, "proc/1/mountinfo", "2 1 0:40 / /srv rw - btrfs /dev/sda rw")
    before = disks.read(frozenset())
    (root / "sys/block/sda").unlink()
    assert disks.read(frozenset()) == before != ()
    write(root, "proc/1/mountinfo", "2 1 0:41 / /srv rw - btrfs /dev/mapper/data rw")
    assert disks.read(frozenset()) == ()


def test_a_disk_with_unreadable_holders_is_not_unused(root: Path) -> None:
    write(root, "sys/block/sda/sda1/holders", "no directory")
    assert [disk.omitted for disk in UnmappedDisks(Sysfs(root / "sys"), float).read(frozenset())] == [UNREADABLE]
    with pytest.raises(CannotTell, match="sda1/holders"):
        examine_disks.of_luns(root / "sys")
    with pytest.raises(CannotTell, match="sda1/holders"):
        lun(root).holding("sda")
