"""What an agent reads on its LUNs, in a sysfs and a /proc."""

import shutil

import pytest

from pathfleet.core.report.lun_contents import Range
from pathfleet.core.storage.tasks import LinearTables
from pathfleet.system.use.users import LunUsers
from tests.system.processes import LUNS, MAP, NAMESPACE, host

VOLUME = "san--a-vm--104--disk--0"
FILES = {"sys/block/dm-1/dm/uuid": f"LVM-{'G' * 32}abcdef{'x' * 26}", "sys/kernel/uevent_seqnum": "1"}


def test_volumes_partitions_and_mounts_are_read_and_tables_only_after_a_uevent(tmp_path):
    host(tmp_path, ("/usr/bin/kvm", "-id", "104", "-name", "erp"), FILES)
    tables = [f"{VOLUME}: 0 8 linear 252:0 2048\n{VOLUME}: 8 16 linear 252:0 4096\n", ""]
    reader = LunUsers(tmp_path / "sys", ask_tables=lambda _: LinearTables(tables.pop(0)))
    volume, partition = reader.read(LUNS).contents
    assert (volume.kind, volume.uuid, volume.guest, volume.is_open) == ("volume", "abcdef", "VM 104 (erp)", True)
    assert volume.ranges == (Range(MAP, 2048, 8), Range(MAP, 4096, 16))
    assert partition.identity == ((NAMESPACE,), "1")
    assert (partition.file_system, partition.place, partition.is_claim) == ("xfs", "/srv/my images", True)
    shutil.rmtree(tmp_path / "proc/77")
    closed, _ = reader.read(LUNS).contents
    assert (closed.is_open, closed.ranges) == (None, volume.ranges)
    (tmp_path / "sys/kernel/uevent_seqnum").write_text("2")
    assert not reader.read(LUNS).contents[0].ranges


def test_a_thin_pool_has_the_users_of_its_volumes(tmp_path):
    pool = {
        "sys/block/dm-0/holders/dm-8": "",
        "sys/block/dm-8/dev": "252:8",
        "sys/block/dm-8/dm/name": "san--a-pool-tpool",
        "sys/block/dm-8/dm/uuid": f"LVM-{'G' * 32}{'p' * 32}-tpool",
    }
    for volumes, expected in ({}, ()), ({"sys/block/dm-8/holders/dm-1": ""}, (("guest", "VM 104 (erp)"),)):
        root = tmp_path / str(len(volumes))
        reader = host(root, ("/usr/bin/kvm", "-id", "104", "-name", "erp"), FILES | pool | volumes)
        assert [item.pool_users for item in reader.read(LUNS).contents if item.kind == "thin-pool"] == [expected]


@pytest.mark.parametrize(
    ("bus", "vendor", "model", "is_local"),
    [
        ("usb1", "DELL", "IDSDM", True),
        ("pci0", "QEMU    ", "QEMU HARDDISK   ", True),
        ("session1", "QEMU    ", "QEMU HARDDISK   ", False),
        ("pci0", "ACME", "Box", False),
    ],
)
def test_a_local_disk_in_a_map_has_no_contents(tmp_path, bus, vendor, model, is_local):
    disk = f"devices/{bus}/0:0:0:0/block/sda"
    files = {f"sys/{disk}/device/vendor": vendor, f"sys/{disk}/device/model": model, "sys/block/dm-0/slaves/sda": ""}
    reader = host(tmp_path, ("/bin/true",), FILES | files)
    (tmp_path / "sys/block/sda").symlink_to(f"../{disk}")
    assert any(MAP in item.luns for item in reader.read(LUNS).contents) != is_local
