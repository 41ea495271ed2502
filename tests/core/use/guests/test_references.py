"""Which configurations of guests stand against the removal of a LUN or a storage."""

from pathfleet.core.report.detail import MapDetail
from pathfleet.core.report.users import MOUNT, POOL, User
from pathfleet.core.storage import storagecfg
from pathfleet.core.use.guests import configs
from pathfleet.core.use.guests.references import Reported, by_map_name, references, serving_images, stranded, unplaced
from tests.core.tables import table
from tests.core.use.guests.cluster import ON_PURE, ON_SAN, PURE_DISK, SAN, STORAGES, configured
from tests.core.use.sites import SRV, W, having, node

#: Everything on it is on LUN `w`, whose map is called `db`.
NODE = node(
    users=having(SAN, SRV, User(MOUNT, "/", W), User(POOL, "tank", W), plugin_disks=(PURE_DISK,)),
    details={"w": MapDetail(name="db")},
)


def storage(*lines, kind="lvm"):
    return storagecfg.parse("\n\t".join((f"{kind}: san", "vgname san", *lines))).storages["san"]


@table(
    ("line", "refers"),
    {
        "a logical volume": (ON_SAN, True),
        "an unused disk": ("unused0: san:vm-101-disk-1", True),
        "a disk of a snapshot": (f"[before]\n{ON_SAN}", True),
        "a volume of another group": ("scsi0: local-lvm:vm-101-disk-0", False),
        "the path of a volume": ("scsi0: /dev/san/data", True),
        "its WWID": ("scsi0: /dev/disk/by-id/dm-uuid-mpath-w", True),
        "its alias": ("scsi0: /dev/mapper/db", True),
        "a partition": ("scsi0: /dev/mapper/db-part1", True),
        "a longer alias": ("scsi0: /dev/mapper/db2", False),
        "an option for QEMU": ("args: -drive file=/dev/mapper/db,if=none", True),
        "a LUN of an iSCSI storage": ("scsi0: luns:0.0.1.scsi-w", True),
        "an image on its mount": ("scsi0: files:101/vm-101-disk-0.qcow2", True),
        "a path beside its mount": ("scsi0: /srv2/disk.raw", False),
        "a volume of its pool": ("scsi0: zfs:vm-101-disk-0", True),
        "its volume in a plug-in": (ON_PURE, True),
        "another volume in the plug-in": ("scsi0: pure:vm-101-disk-1", False),
    },
)
def test_whether_a_guest_refers_to_a_lun(line, refers):
    reported = Reported([NODE], STORAGES)
    assert bool(references(configured(line), STORAGES, lambda name: reported.marks(name, W))) == refers


@table(
    ("line", "refers"),
    {
        "a shared group": (ON_SAN, True),
        "an alias": ("scsi0: /dev/mapper/db", False),
        "a mount": ("scsi0: /srv/a", False),
    },
)
def test_only_a_shared_group_is_the_same_on_another_node(line, refers):
    reported = Reported([NODE], STORAGES)
    assert bool(references(configured(line, node="n2"), STORAGES, lambda name: reported.marks(name, W))) == refers


@table(
    ("line", "responding", "placed", "is_anywhere"),
    {
        "a logical volume": (ON_SAN, [], [], False),
        "a plug-in's disk that was never seen": (ON_PURE, ["n1"], [], True),
        "a plug-in's disk that was seen in use": (ON_PURE, ["n1"], PURE_DISK.volumes, False),
        "a plug-in without LUNs": ("scsi0: linstor:vm-101-disk-0", ["n1"], [], False),
        "a removed storage": ("scsi0: old:vm-101-disk-0", ["n1"], [], True),
        "an ISO of a removed storage": ("ide2: old:iso/debian.iso,media=cdrom", ["n1"], [], False),
        "a LUN of a removed storage": ("scsi0: old:0.0.1.scsi-w", ["n1"], [], False),
        "the storage local": ("scsi0: local:101/vm-101-disk-0.raw", ["n1"], [], False),
        "/dev/sdc on a node that responds": ("scsi0: /dev/sdc", ["n1"], [], False),
        "/dev/sdc on a silent node": ("scsi0: /dev/sdc", ["n2"], [], True),
        "an alias on a silent node": ("scsi0: /dev/mapper/db", ["n2"], [], False),
    },
)
def test_whether_a_disk_may_be_on_any_lun(line, responding, placed, is_anywhere):
    assert bool(unplaced(configured(line), STORAGES, responding, placed)) == is_anywhere


@table(
    ("line", "breaks"),
    {
        "/dev/mapper": ("scsi0: /dev/mapper/db", True),
        "dm-name": ("scsi0: /dev/disk/by-id/dm-name-db", True),
        "a partition": ("scsi0: /dev/mapper/db-part2", True),
        "dm-uuid": ("scsi0: /dev/disk/by-id/dm-uuid-mpath-db", False),
        "a logical volume": (ON_SAN, False),
    },
)
def test_whether_a_new_name_of_a_map_breaks_a_guest(line, breaks):
    assert (("n1", "db") in by_map_name(configured(line))) == breaks


@table(
    ("guests", "before", "after", "loses_disk"),
    {
        "removed": (configured(ON_SAN), storage(), None, True),
        "removed under a guest of another storage": (configured(ON_PURE), storage(), None, False),
        "disabled": (configured(ON_SAN), storage(), storage("disable"), True),
        "it was disabled before": (configured(ON_SAN), storage("disable"), storage("disable", "nodes n2"), False),
        "taken from its node": (configured(ON_SAN), storage(), storage("nodes n2"), True),
        "taken from other nodes": (configured(ON_SAN), storage(), storage("nodes n1"), False),
        "no longer for VMs": (configured(ON_SAN), storage(), storage("content rootdir"), True),
        "no longer for containers, under a VM": (
            configured(ON_SAN),
            storage("content images,rootdir"),
            storage("content images"),
            False,
        ),
        "no longer for containers, under one": (
            configured("rootfs: san:vm-101-disk-0", kind="lxc"),
            storage("content images,rootdir"),
            storage("content images"),
            True,
        ),
    },
)
def test_whether_a_change_of_a_storage_keeps_a_guest_from_starting(guests, before, after, loses_disk):
    assert bool(stranded(guests, before, after)) == loses_disk


@table(
    ("before", "after", "lost"),
    {
        "other nodes": (
            "content vm-vol,vm-state,ct-vol",
            "content vm-vol,vm-state,ct-vol\n\tnodes b",
            "disk state root",
        ),
        "the same in other words": ("content images,rootdir", "content vm-vol,vm-state,ct-vol", ""),
        "no saved states": ("content images,rootdir", "content vm-vol,rootdir", "state"),
        "only saved states": ("content images,ct-vol", "content vm-state", "disk root"),
    },
)
def test_each_volume_needs_the_content_type_of_its_kind(before, after, lost):
    volumes = {"disk": "san:vm-100-disk-0", "state": "san:vm-100-state-suspend", "root": "san:vm-101-disk-0"}
    guests = configs.parse({
        "nodes/a/qemu-server/100.conf": f"scsi0: {volumes['disk']}\nvmstate: {volumes['state']}\n".encode(),
        "nodes/a/lxc/101.conf": f"rootfs: {volumes['root']}\n".encode(),
    })  # fmt: skip
    old, new = (storagecfg.parse(f"lvm: san\n\tvgname vg\n\t{lines}\n").storages["san"] for lines in (before, after))
    sources = {disk.source for reference in stranded(guests, old, new) for disk in reference.disks}
    assert sources == {volumes[word] for word in lost.split()}


@table(
    ("lines", "providers", "offers"),
    {
        "the default of iSCSI": ("target iqn.x", [], True),
        "images": ("target iqn.x\n\tcontent images", [], True),
        "only the disks of VMs": ("target iqn.x\n\tcontent vm-vol", [], True),
        "no content": ("target iqn.x\n\tcontent none", [], False),
        "another target": ("target iqn.y", [], False),
        "another target that is known to have the LUN": ("target iqn.y", ["luns"], True),
    },
)
def test_whether_a_storage_offers_a_lun_to_guests(lines, providers, offers):
    storages = storagecfg.parse(f"iscsi: luns\n\tportal 10.0.0.1\n\t{lines}\n").storages
    assert serving_images(storages, ["iqn.x"], providers) == (["luns"] if offers else [])
