"""Only the doctor runs LVM. What it found stays until other evidence shows its end."""

from msgspec.structs import replace

from pathfleet.core.doctor.findings import Examined
from pathfleet.core.doctor.lvm_scan import Scan, scan_of, standing, with_scan
from pathfleet.core.facts.boot.facts import INITRAMFS, BootFacts, Initramfs
from pathfleet.core.report.examination import Examination, LocalMatch
from pathfleet.core.storage import storagecfg
from tests.core.examined import NOW, OTHER, WWID, disk, facts, map_
from tests.core.tables import table


def of_lvm(code, kind, subject):
    return LocalMatch(code, "warning", kind, subject, "", used=("lvm",))


DUPLICATE = of_lvm("duplicate-pv", "node", "a")
SECOND_DUPLICATE = replace(DUPLICATE, seen="another")
ON_PATH = of_lvm("lvm-on-component-device", "lun", WWID)
FILTER = of_lvm("lvm-filter-missing", "node", "a")
OF_STORAGE = of_lvm("lvm-autoactivation", "storage", "san")

ONE_LUN = facts(physical_volumes={WWID: "pv1"})
NO_LUN = facts(maps=(), disks=())
WITH_SNAPSHOT = facts(maps=(map_(), map_(OTHER)), physical_volumes={WWID: "pv1", OTHER: "pv1"})
IMPORTED = replace(WITH_SNAPSHOT, physical_volumes={WWID: "pv1", OTHER: "pv2"})
UNPROBED = replace(WITH_SNAPSHOT, physical_volumes={WWID: "", OTHER: ""})
BARE = replace(ONE_LUN, maps=(), disks=(disk("sda", map=None), disk("sdb", map=None)))
CLUSTER = Examined(NOW, storages=storagecfg.parse("lvm: san\n\tvgname vg\n"))


@table(
    ("matches", "then", "now", "stays"),
    {
        "the snapshot is still there": ([DUPLICATE], WITH_SNAPSHOT, WITH_SNAPSHOT, True),
        "the snapshot was unmapped": ([DUPLICATE], WITH_SNAPSHOT, ONE_LUN, False),
        "the snapshot has its own identity": ([DUPLICATE], WITH_SNAPSHOT, IMPORTED, False),
        "udev never knew the copy": ([DUPLICATE], UNPROBED, ONE_LUN, True),
        "udev knew one of two copies": ([DUPLICATE, SECOND_DUPLICATE], WITH_SNAPSHOT, ONE_LUN, True),
        "the disks cannot be read": ([DUPLICATE], WITH_SNAPSHOT, replace(ONE_LUN, disks=None), True),
        "the maps cannot be read": ([ON_PATH], BARE, replace(NO_LUN, maps=None), True),
        "the LUN still has no map": ([ON_PATH], BARE, BARE, True),
        "the LUN has got its map": ([ON_PATH], BARE, ONE_LUN, False),
        "LVM used a path beside the map": ([ON_PATH], ONE_LUN, ONE_LUN, True),
        "the LUN is gone": ([ON_PATH], ONE_LUN, NO_LUN, False),
        "only LVM knows its filter": ([FILTER], ONE_LUN, NO_LUN, True),
        "the storage exists": ([OF_STORAGE], ONE_LUN, ONE_LUN, True),
        "the storage was removed": ([replace(OF_STORAGE, subject="old")], ONE_LUN, ONE_LUN, False),
    },
)
def test_whether_a_result_of_lvm_stays(matches, then, now, stays):
    scan = scan_of(then, Examination(1, tuple(matches)))
    assert list(standing(scan, now, CLUSTER)) == (matches if stays else [])


def test_a_scan_keeps_no_result_that_each_examination_renews():
    renewed = replace(ON_PATH, used=("disks",))
    assert scan_of(ONE_LUN, Examination(1, (renewed, FILTER))).matches == (FILTER,)


@table(
    ("scanned", "now", "is_unexamined"),
    {
        "the same volume": ({WWID: "pv1"}, {WWID: "pv1"}, False),
        "no volume at all": ({}, {}, False),
        "the doctor never ran": ({}, {WWID: "pv1"}, True),
        "a further LUN": ({WWID: "pv1"}, {WWID: "pv1", OTHER: ""}, True),
        "a new volume on the LUN": ({WWID: "pv1"}, {WWID: "pv2"}, True),
        "udev has lost the UUID": ({WWID: "pv1"}, {WWID: ""}, False),
        "udev has learned the UUID": ({WWID: ""}, {WWID: "pv1"}, False),
    },
)
def test_a_physical_volume_that_is_newer_than_the_scan_is_unexamined(scanned, now, is_unexamined):
    completed = with_scan(facts(lvm=None, lvm_skipped=True, physical_volumes=now), Scan(physical_volumes=scanned))
    assert [(gap.kind, gap.counts) for gap in completed.unexamined] == ([("lvm", False)] if is_unexamined else [])


SCANNED = Scan(NOW, physical_volumes={WWID: "pv1"}, activated={WWID: "vg"})
STALE_IMAGE = Initramfs("initrd", has_multipath=True, exposed=(WWID,))
UNREADABLE = Initramfs("initrd", trouble="it is damaged")


@table(
    ("image", "scan", "expected"),
    {
        "it has the LUN": (Initramfs("initrd", has_multipath=True), SCANNED, "fine"),
        "it lacks the LUN": (STALE_IMAGE, SCANNED, "stale"),
        "LVM does not activate the group": (STALE_IMAGE, replace(SCANNED, activated={}), "fine"),
        "it lacks a LUN that was not scanned": (STALE_IMAGE, Scan(), "unknown"),
        "it has a LUN that was not scanned": (Initramfs("initrd", has_multipath=True), Scan(), "fine"),
        "it has no multipath": (Initramfs("initrd", exposed=(WWID,)), SCANNED, "only-lvm"),
        "it is unreadable": (UNREADABLE, SCANNED, "unknown"),
        "it is unreadable, but activates nothing": (UNREADABLE, replace(SCANNED, activated={}), "fine"),
        "it is unreadable, and nothing was scanned": (UNREADABLE, Scan(), "unknown"),
    },
)
def test_the_scan_tells_whether_the_initramfs_activates_a_group_on_one_path(image, scan, expected):
    boot = with_scan(replace(ONE_LUN, lvm=None, lvm_skipped=True, boot=BootFacts(initramfs=image)), scan).boot
    assert boot.initramfs.unlisted == ({WWID: "vg"} if expected == "stale" else {})
    assert boot.initramfs.has_only_lvm == (expected == "only-lvm")
    assert (INITRAMFS in boot.unread) == (expected == "unknown")
