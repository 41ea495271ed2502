"""The remedies for LVM."""

import pytest

from tests.vm.guest.refusing import WWIDS
from tests.vm.messages.host import device
from tests.vm.remedies.host import LVM_CONF, SPARE
from tests.vm.verdicts.node import A

MAP = device(SPARE)
SECOND_MAP = device("frozen")
WRITE_THIN = "dd if=/dev/zero of=/dev/thin/volume bs=64k count=1 oflag=direct conv=fsync"


@pytest.fixture
def group(host):
    """The host with the volume `shared/volume` on the spare LUN."""
    create = f"vgcreate --setautoactivation n shared {MAP} && lvcreate -y -L 8M -n volume shared"
    with host.planted(create, f"dmsetup remove shared-volume; wipefs -a {MAP}"):
        yield host


@pytest.fixture
def pool(host):
    """The host with the volume `thin/volume` in a pool on the spare LUN, which has the least room for metadata."""
    create = (
        f"vgcreate --physicalextentsize 1M thin {MAP} && "
        "lvcreate -y -L 8M --poolmetadatasize 2M --poolmetadataspare n --thinpool pool thin && "
        "lvcreate -y -V 8M -n volume thin/pool"
    )
    with host.planted(create, f"udevadm settle; vgchange -an thin; wipefs -a {MAP} {SECOND_MAP}"):
        yield host


def test_a_thin_pool_without_room_for_metadata(pool):
    pool.run(f"vgextend -y thin {SECOND_MAP}")  # one LUN is smaller than the extension
    pool.run("i=10; while dmsetup message thin-pool-tpool 0 create_thin $i; do i=$((i + 1)); done")
    assert not pool.succeeds(WRITE_THIN)
    pool.follow(pool.remedy("status", "thin-pool-failed"), "lvs", "lvextend")
    assert pool.succeeds(WRITE_THIN)
    assert pool.has_ended("status", "thin-pool-failed")


def test_a_thin_pool_after_an_outage(pool):
    """It stays failed although all paths are back."""
    without_queue = pool.planted(f"multipathd disablequeueing map {SPARE}", f"multipathd restorequeueing map {SPARE}")
    with without_queue, pool.unmapped(SPARE):
        assert not pool.succeeds(WRITE_THIN)
    pool.until_whole()
    assert not pool.succeeds(WRITE_THIN)
    pool.follow(pool.remedy("status", "thin-pool-failed"), "lvchange -an", "lvchange -ay")
    assert pool.succeeds(WRITE_THIN)
    assert pool.has_ended("status", "thin-pool-failed")


def test_a_thin_pool_that_holds_multipathd(pool):
    """multipathd waits for the pool, and the pool for a path that only multipathd would reinstate."""
    pid = pool.run("pidof multipathd")
    with pool.unmapped(SPARE):
        pool.run(f"({WRITE_THIN}; echo $? > /run/written) > /dev/null 2>&1 &")
        # the connections stay up, so only the kernel's status shows the outage
        _, remedy = pool.remedies("status", "daemon-cannot-tell", "last-report-failed")
    assert pool.succeeds(f"grep -q 'disk sleep' /proc/{pid}/task/*/status")
    pool.follow(remedy, "/lib/udev/scsi_id", f"dmsetup message {MAP.rpartition('/')[2]} 0 reinstate_path")
    pool.until_whole()
    assert pool.run("pidof multipathd") == pid
    pool.wait("grep -qx 0 /run/written")
    assert pool.has_ended("status", "daemon-cannot-tell", "last-report-failed")


def test_a_volume_on_one_path(group):
    disk = f"/dev/{group.disk(SPARE, A)}"
    group.run("vgchange -an shared")
    group.remove_map(SPARE)
    with group.with_lvm_settings(f'multipath_component_detection=0 global_filter=["a|{disk}$|", "r|.*|"]'):
        group.run("vgchange -ay shared")
        remedy = group.remedy("doctor", "lvm-on-component-device")
        group.follow(remedy, "vgchange -an")
    group.follow(remedy, "multipathd add map", "vgchange -ay")
    assert group.below_volume("shared") == group.run(f"realpath {MAP}")
    assert group.has_ended("doctor", "lvm-on-component-device")


def test_a_path_in_the_devices_file(group):
    with group.with_lvm_settings("use_devicesfile=1 multipath_component_detection=0"):
        group.run(f"lvm lvmdevices --adddev /dev/{group.disk(SPARE, A)}")
        remedy = group.remedy("lvm", "lvm-filter-missing")
        group.run(f"sed -i s/detection=0/detection=1/ {LVM_CONF}")
        group.follow(remedy)
        assert group.has_ended("lvm", "lvm-filter-missing", "duplicate-pv", "lvm-on-component-device")
        assert group.run("pvs --noheadings -o pv_name") == MAP


def test_the_group_of_a_guest(group):
    disk = "/dev/mapper/shared-vm--100--disk--0"
    create = f"lvcreate -y -L 16M -n vm-100-disk-0 shared && vgcreate inner {disk} && lvcreate -y -L 4M -n root inner"
    with group.with_lvm_settings("use_devicesfile=1 scan_lvs=1"):
        group.run(f"lvm lvmdevices --adddev {MAP}")
        with group.planted(create, f"dmsetup remove inner-root; dmsetup remove {disk}"):
            group.follow(group.remedy("doctor", "guest-group-active"))
            assert group.has_ended("doctor", "guest-group-active")
            assert group.run("vgs --noheadings -o vg_name") == "shared"


def test_a_volume_without_a_storage(group):
    refusal = group.refusal(f"pathfleet storage retire {WWIDS[SPARE]}")
    group.follow(refusal, "lvchange", GROUP="shared", VOLUME="volume")
    assert not group.succeeds("dmsetup status shared-volume")


def test_a_volume_on_a_deleted_lun(group):
    """Its own I/O must fail, and no other."""
    retire = f"pathfleet storage retire {WWIDS[SPARE]}"
    with group.unmapped(SPARE):
        group.run("dd if=/dev/shared/volume of=/dev/null iflag=direct count=1 2> /run/read >&2 &")
        group.until(f"maps {SPARE}", lambda shown: "queueing" in shown["flags"])
        glossary = group.text(f"maps {SPARE}")[1]
        refusal = group.refusal(retire)
        group.follow(refusal, "multipathd")
        group.wait("grep -q 'Input/output error' /run/read && udevadm settle")
        group.follow(refusal, "dmsetup", GROUP="shared", VOLUME="volume")
        assert group.succeeds(f"{retire} --dry-run")
    group.until_whole()
    group.follow(glossary, "multipathd restorequeueing")
    assert "queue_if_no_path" in group.run(f"dmsetup table {SPARE}")


def test_a_volume_that_fstab_needs(group):
    fault = """lvchange --setautoactivation n shared/volume && lvchange --setactivationskip y shared/volume
        mkfs.ext4 -qF /dev/shared/volume; echo '/dev/shared/volume /mnt ext4 defaults' >> /etc/fstab; mount /mnt"""
    codes = "volume-not-at-boot", "fstab-without-netdev"
    with group.planted(fault, "umount /mnt; sed -i /shared/d /etc/fstab"):
        for remedy in group.remedies("lvm", *codes):
            group.follow(remedy)
        assert group.has_ended("lvm", *codes)
        assert group.succeeds(
            "umount /mnt && vgchange -an shared && vgchange -aay shared && mount -a -O _netdev && mountpoint /mnt"
        )


def test_a_file_system_by_the_name_of_a_path(host):
    fault = f"mkfs.ext4 -qF {MAP}; mount {MAP} /mnt; echo '/dev/{host.disk(SPARE, A)} /mnt ext4 _netdev' >> /etc/fstab"
    with host.planted(fault, f"umount /mnt; sed -i /mnt/d /etc/fstab; wipefs -a {MAP}"):
        host.follow(host.remedy("doctor", "fstab-unstable-name"))
        assert host.has_ended("doctor", "fstab-unstable-name")
        assert host.run("umount /mnt; mount /mnt; findmnt -no SOURCE /mnt") == MAP
