"""What the script shows of NVMe disks that outlive their controllers, or that their users outlive."""

from tests.features.audit.facts import found_in, kept
from tests.features.audit.hosts import audit_of, captured, cells, scripted
from tests.system.nvme_recordings import restored, write
from tests.vm.guest.nvmet import UUIDS


def test_volumes_and_mounts_on_a_removed_disk_are_an_error(tmp_path):
    root = tmp_path / "host"
    restored("healthy", root / "sys")
    mounts = "1 0 259:0 / / rw - ext4 /dev/nvme0n1 rw\n2 1 259:9 / /payroll rw shared:1 - xfs /dev/nvme1n9p1 rw\n"
    write(root, {"proc/self/mountinfo": mounts, "sys/block/dm-1/dm/name": "payroll-lv\n"})
    (root / "sys/block/dm-1/slaves").mkdir()
    (root / "sys/block/dm-1/slaves/nvme1n8").symlink_to("../../nvme1n8")
    audit, _, hidden = kept(tmp_path, captured(db=scripted(root, "db", '{"maps": []}')))
    found = found_in(audit)["nvme-dead-disk"]
    assert (found.severity, found.seen) == ("error", "payroll-lv on nvme1n8; /payroll on nvme1n9")
    assert "payroll" not in hidden


def test_a_disk_that_waits_for_its_removal_has_a_row(tmp_path):
    restored("healthy", tmp_path / "sys")
    for controller in (tmp_path / "sys/class/nvme").glob("*/ctrl_loss_tmo"):
        controller.parent.unlink()
    for disk in (tmp_path / "sys/block").glob("nvme1n*"):
        write(disk, {"delayed_removal_secs": "120\n"})
    audit = audit_of(db=scripted(tmp_path, "db", '{"maps": []}'))
    assert cells(audit) == {(f"uuid.{each}", "db"): "failed 0/0" for each in UUIDS.values()}
    assert all("queueing" in lun.nodes["db"].flags for lun in audit.luns)
