"""Guests and programs use the LUNs below what they have open."""

import shutil

import pytest
from msgspec.structs import replace

from pathfleet.core.report.users import GUEST, PROGRAM
from pathfleet.errors import Refused, Unreachable
from pathfleet.system.use.scan import Scanner
from pathfleet.system.use.users import LunUsers
from tests.system.processes import LUNS, MAP, NAMESPACE, host, process

VM = "VM 104"
SCOPE = "0::/qemu.slice/104.scope\n"
MORE_FILES = {
    "sys/block/dm-1/dev": "252:1",
    "sys/block/sdc/holders/dm-0": "",
    "sys/class/scsi_generic/sg2/device/block/sdc": "",
}


class Host:
    """VM 104 started on its volume on the map, which stays active."""

    def __init__(self, root):
        host(root, ["kvm", "-id", "104", "-drive", "file=/dev/san-a/vm-104-disk-0"], MORE_FILES)
        self.root, self.scanner = root, Scanner(root / "proc")
        self.now, self.asked, self.error = 0, 0, None
        self.counts, self.working, self.luns = {"dm-0": 1}, set(LUNS), dict(LUNS)
        self.reader = LunUsers(root / "sys", self.ask, lambda: LUNS.keys() - self.working, lambda: self.now)
        self.guest_opens()

    def guest_opens(self, *targets):
        process(self.root, 77, "kvm", targets, SCOPE)

    def ask(self, task):
        self.asked += 1
        if self.error:
            raise self.error
        return replace(self.scanner.scan(), counts=self.counts if task.with_counts else None)

    def users(self):
        self.now += 30
        self.last = self.reader.read(self.luns)
        return {user.name: user.luns for user in self.last.users if user.kind in (GUEST, PROGRAM)}


@pytest.fixture
def node(tmp_path):
    return Host(tmp_path)


@pytest.mark.parametrize(
    ("targets", "luns"),
    [
        (["/dev/nvme0n1", "socket:[1]"], {NAMESPACE}),
        (["/dev/dm-1", "socket:[1]", "/dev/nvme0n1"], {MAP, NAMESPACE}),
        (["/srv/my images/top.qcow2", "/dev/dm-1"], {MAP, NAMESPACE}),
        (["/srv/my images/a.raw (deleted)"], {NAMESPACE}),
        (["/srv/my images/nfs/a.raw", "/srv/my images/serial.log"], None),
        (["/dev/mapper/prod"], {MAP}),
        (["/dev/sg2"], {MAP}),
        (["/dev/ng0n1"], {NAMESPACE}),
        ([], None),
    ],
)
def test_the_next_reading_follows_the_disks_of_a_guest(node, targets, luns):
    node.guest_opens("/dev/dm-1", "socket:[1]")
    assert node.users() == {VM: {MAP}}
    node.guest_opens(*targets)
    assert node.users().get(VM) == luns
    assert node.last.by_open_devices


def test_a_disk_that_takes_the_place_of_a_socket_shows_within_two_readings(node):
    node.guest_opens("/dev/dm-1", "socket:[1]")
    node.users()
    node.guest_opens("/dev/dm-1", "/dev/nvme0n1")
    node.users()
    assert node.users() == {VM: {MAP, NAMESPACE}}


def test_a_process_in_the_cgroup_of_a_guest_is_part_of_it(node):
    process(node.root, 78, "swtpm", ["/dev/dm-1"], SCOPE)
    assert node.users() == {VM: {MAP}}


@pytest.mark.parametrize(
    ("mount", "targets", "luns"),
    [
        ("252:1 / / rw - ext4 /dev/mapper/renamed rw", [], {MAP}),
        ("7:0 / / rw - ext4 /dev/loop0 rw", [], {NAMESPACE}),
        ("259:1 /sub /data rw - xfs /dev/nvme0n1p1 rw", ["/dev/dm-0"], {MAP, NAMESPACE}),
        ("0:9 / /x rw - tmpfs /dev/dm-0 rw", ["/srv/my images/its-own"], None),
    ],
)
def test_a_container_uses_its_mounts_and_devices(node, mount, targets, luns):
    host(
        node.root, ["lxc-start", "-n", "104"], {"proc/77/task/77/children": "80 ", "proc/80/mountinfo": f"9 1 {mount}"}
    )
    process(node.root, 77, "lxc-start", [], "0::/lxc.monitor/104\n")
    process(node.root, 80, "systemd", targets, "0::/lxc/104/ns/init.scope\n")
    assert node.users() == ({"CT 104": luns} if luns else {})
    assert node.last.by_open_devices


@pytest.mark.parametrize(
    ("name", "service", "user"),
    [
        ("fio", "cron", "fio"),
        ("oracle_90_erp", "cron", "oracle"),
        ("`id`\n\x1b<b>", "cron", "_id____b_"),
        ("vgs", "cron", None),
        ("lvcreate", "pvedaemon", None),
        ("(udev-worker)", "cron", None),
        ("qemu-img", "pvestatd", None),
        ("python3", "pathfleet-executor", None),
    ],
)
def test_a_program_is_a_user_unless_it_only_probes(node, name, service, user):
    process(node.root, 90, name, ["/dev/dm-0"], f"0::/system.slice/{service}.service\n")
    node.counts = {"dm-0": 2}
    assert node.users() == node.users() == ({user: {MAP}} if user else {})


def test_too_many_programs_are_joined(node):
    for pid in range(100, 200):
        process(node.root, pid, f"job{pid}", ["/dev/nvme0n1" if pid == 199 else "/dev/dm-0"])
    users = node.users()
    assert (len(users), users["(others)"]) == (33, {MAP, NAMESPACE})


def test_swap_and_exports_are_programs(node):
    (node.root / "proc/swaps").write_text("Filename Type\n/dev/nvme0n1 partition 1 0 -2\n")
    (export := node.root / "sys/kernel/config/target/core/iblock_0/a").mkdir(parents=True)
    (export / "udev_path").write_text("/dev/mapper/prod\n")
    assert node.users() == {"swap": {NAMESPACE}, "LIO": {MAP}}


def test_a_volume_that_only_the_kernel_holds_never_looks_unused(node):
    node.counts["dm-1"] = 1
    assert not node.users()
    assert not node.last.by_open_devices
    assert node.users() == {"(unidentified)": {MAP}}
    node.working.clear()
    assert node.users() == {"(unidentified)": {MAP}}
    del node.counts["dm-1"]
    assert not node.users()


def test_an_open_count_that_rises_during_an_outage_is_no_user(node):
    node.users()
    node.counts, node.working = {"dm-0": 2}, set()
    assert node.users() == node.users() == {}
    assert node.last.by_open_devices


@pytest.mark.parametrize("returns", [False, True])
def test_a_lost_namespace_keeps_its_users_until_they_close_it(node, returns):
    node.guest_opens("/dev/nvme0n1")
    node.users()
    shutil.rmtree(node.root / "sys/block/nvme0n1")
    if returns:
        (node.root / "sys/block/nvme0n2").mkdir()
        node.luns = LUNS | {NAMESPACE: "nvme0n2"}
    node.guest_opens("/dev/nvme0n1 (deleted)")
    process(node.root, 90, "fio", ["/dev/nvme0n1 (deleted)"])
    assert node.users() == {VM: {NAMESPACE}, "fio": {NAMESPACE}}
    node.guest_opens()
    process(node.root, 90, "fio", [])
    assert not node.users()


def test_users_outlast_a_restart_of_the_executor_and_are_inferred_without_it(node):
    node.guest_opens("/dev/nvme0n1")
    node.users()
    before, node.error = node.last, Unreachable("stopped")
    node.users()
    node.users()
    assert node.last == before
    assert node.users() == {VM: {MAP}}
    assert not node.last.by_open_devices


def test_an_executor_that_rejects_the_task_is_seldom_asked(node):
    node.error = Refused("turned off")
    for _ in range(100):
        assert node.users() == {VM: {MAP}}
    assert node.asked == 2


def test_a_guest_on_a_disk_that_was_removed_before_the_start_is_inferred(node):
    node.guest_opens("/dev/nvme7n1 (deleted)")
    assert node.users() == {VM: {MAP}}
    assert not node.last.by_open_devices


def test_a_volume_or_a_dataset_of_zfs_leads_to_the_luns_of_its_pool(node):
    files = {
        "run/udev/data/b252:0": "E:ID_FS_LABEL_ENC=tank\nE:ID_FS_UUID_ENC=42\nE:ID_FS_TYPE=zfs_member\n",
        "proc/spl/kstat/zfs/tank/guid": "42\n",
        "sys/class/block/zd0/dev": "230:0",
        "run/udev/data/b230:0": "S:zvol/tank/any\n",
        "proc/79/cmdline": "lxc-start\0-n\0web",
        "proc/79/task/79/children": "80 ",
        "proc/80/mountinfo": "6 5 0:52 / / rw - zfs tank/other rw\n",
    }
    host(node.root, ["kvm", "-id", "104"], files)
    node.guest_opens("/dev/zd0")
    process(node.root, 79, "lxc-start", [])
    process(node.root, 80, "init", [], "0::/lxc.payload.web\n")
    assert node.users() == {VM: {MAP}, "CT web": {MAP}}


def test_a_lost_namespace_loses_a_restarted_guest_and_a_program_that_has_other_disks(node):
    node.guest_opens("/dev/nvme0n1")
    process(node.root, 90, "fio", ["/dev/dm-0", "/dev/nvme0n1"])
    node.users()
    shutil.rmtree(node.root / "sys/block/nvme0n1")
    node.users()
    node.guest_opens()
    (node.root / "proc/77").rename(node.root / "proc/78")
    process(node.root, 90, "fio", ["/dev/dm-0"])
    assert node.users() == {"fio": {MAP}}


def test_a_program_that_comes_during_an_outage_counts_only_after_it(node):
    node.working.clear()
    process(node.root, 90, "fio", ["/dev/dm-0"])
    node.users()
    process(node.root, 91, "inventory", ["/dev/dm-0"])
    assert node.users() == {"fio": {MAP}}
    node.working.add(MAP)
    assert node.users() == {"fio": {MAP}, "inventory": {MAP}}


def test_a_container_in_the_background_has_no_disks_until_it_runs(node):
    host(node.root, ["[lxc monitor] /var/lib/lxc web"], {"proc/77/task/77/children": "80"})
    process(node.root, 77, "lxc-start", [])
    assert not node.users()
    assert node.last.by_open_devices
    process(node.root, 80, "init", [], "0::/lxc.payload.web\n")
    (node.root / "proc/80/mountinfo").write_text("9 1 252:1 / / rw - ext4 /dev/dm-1 rw")
    assert node.users() == {"CT web": {MAP}}


def test_single_rejections_pause_only_briefly(node):
    for node.error in [Refused("old"), None, None, None] * 2:
        node.users()
    assert node.last.by_open_devices


def test_a_device_whose_type_cannot_be_read_does_not_count(node):
    process(node.root, 90, "fio", ["/dev/zero/dm-0"])
    assert [opener.name for opener in node.scanner.scan().openers] == ["kvm"]


@pytest.mark.parametrize("has_executor", [True, False])
@pytest.mark.parametrize(
    ("file", "luns"),
    [
        ("/usr/share/pve-edk2-firmware/OVMF_CODE_4M.fd", {MAP}),
        ("/tmp/104-ovmf.fd", {MAP}),
        ("/var/lib/libvirt/qemu/nvram/db_VARS.qcow2", {MAP}),
        ("/var/lib/vz/images/base.qcow2", {MAP, NAMESPACE}),
    ],
)
def test_firmware_on_a_lun_of_the_node_is_no_disk_of_a_guest(tmp_path, file, luns, has_executor):
    node = Host(tmp_path)
    for mountinfo in tmp_path.glob("proc/*/mountinfo"):
        mountinfo.write_text("1 0 0:99 / / rw - btrfs /dev/nvme0n1 rw\n")
    node.guest_opens("/dev/dm-1", file)
    drives = "-drive", "file=/dev/san-a/vm-104-disk-0", "-drive", f"file={file},readonly=on"
    (tmp_path / "proc/77/cmdline").write_text("\0".join(("kvm", "-id", "104", *drives)))
    node.error = None if has_executor else Refused("no executor")
    assert node.users()[VM] == luns
