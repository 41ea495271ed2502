"""What an executor's answer about a LUN means for the commands that destroy data."""

from pathfleet.core.storage.holders import direct_users, is_machine
from pathfleet.core.storage.tasks import Holder, MapUse, PathSeen
from tests.core.tables import table

PATHS = (PathSeen("sda", "1:0:0:1", None),)
PARTITION, PV = "/dev/disk/by-id/wwn-0x6001-part1", "/dev/disk/by-id/lvm-pv-uuid-abc"


@table(
    ("use", "is_cut_off"),
    {
        "a path works": (MapUse("dm-0", paths=PATHS, usable=1), False),
        "the array does not respond": (MapUse("dm-0", paths=PATHS, usable=0), True),
        "the array denies the LUN": (MapUse("dm-0", paths=PATHS, usable=0, stale=("sda",)), False),
        "its disks were deleted": (MapUse("dm-0", usable=0), False),
        "it has no map": (MapUse(None, paths=PATHS), False),
    },
)
def test_a_lun_may_still_exist_while_its_array_does_not_respond(use, is_cut_off):
    assert use.is_cut_off == is_cut_off


@table(
    ("fields", "expected"),
    {
        "LVM in a partition": ({"links": (PARTITION, PV)}, True),
        "another partition": ({"links": (PARTITION,)}, False),
        "LVM on the whole LUN": ({"links": ("/dev/disk/by-id/dm-name-spare-parts", PV)}, False),
        "its group is known": ({"links": (PARTITION, PV), "holders": (Holder("group", "vg", "dm-0"),)}, False),
        "the LUN is gone": ({"links": (PARTITION, PV), "usable": 0}, False),
    },
)
def test_a_group_in_a_partition_shows_only_in_the_links(fields, expected):
    assert MapUse("dm-0", **{"usable": 2} | fields).has_lvm_in_partition == expected


def test_groups_are_named_without_their_remarks_and_are_no_users():
    groups = Holder("group", "vms (2 volumes)", "dm-0"), Holder("empty-group", "new", "dm-0")
    mount = Holder("mount", "/srv", "dm-0")
    use = MapUse("dm-0", holders=(*groups, mount))
    assert (use.groups, use.users) == (("vms", "new"), (mount,))


@table(
    ("user", "expected"),
    {
        "Proxmox VE": (Holder("process", "kvm (12)", "dm-0"), True),
        "libvirt": (Holder("process", "qemu-system-x86 (12)", "dm-0"), True),
        "another program": (Holder("process", "fio (12)", "dm-0"), False),
        "a volume with that name": (Holder("volume", "kvm/images", "dm-0"), False),
    },
)
def test_only_the_process_of_a_hypervisor_is_a_virtual_machine(user, expected):
    assert is_machine(user) == expected


def test_the_users_of_a_volume_do_not_use_the_lun_directly():
    direct = Holder("process", "kvm (7)", "dm-0")
    users = [Holder("volume", "vms/disk", "dm-0"), Holder("process", "kvm (12)", "vms/disk"), direct]
    assert direct_users(users) == [direct]
