"""Which LUNs are the disks of guests in the storages of plug-ins."""

import pytest

from pathfleet.core.report import users
from pathfleet.core.report.plugin_disks import PluginDisk, latest
from pathfleet.core.report.users import GROUP, GUEST, MOUNT, POOL, User, Users
from pathfleet.core.storage import storagecfg
from pathfleet.core.use.guests import configs
from pathfleet.core.view.luns.plugin_disks import DiskClues, learn

STORAGES = storagecfg.parse("purestorage: pure\n\nlvm: san\n\tvgname san\n\tshared 1\n\ndrbd: linstor\n").storages
ONE, TWO = "scsi0: pure:a\n", "scsi0: pure:a\nscsi1: pure:b\n"


def learned(configuration, luns, known=None, others=()):
    """Return the volumes by LUN. Each is one letter, and the LUNs X, Y and Z have 1, 2 and 2 GiB."""
    report = Users(users=(User(GUEST, "VM 100", frozenset(luns)), *others), by_open_devices=True)
    guests = configs.parse({"nodes/pve1/qemu-server/100.conf": configuration.encode()})
    evidence = DiskClues(report, guests, STORAGES, {"Y": "raw"}, {"X": 1 << 30, "Y": 2 << 30, "Z": 2 << 30})
    own = [PluginDisk(wwid, tuple(f"pure:{name}" for name in names), 1) for wwid, names in (known or {}).items()]
    disks = latest(learn(evidence, own, latest(own), 2).disks)
    return {wwid: "".join(volume[-1] for volume in disk.volumes) for wwid, disk in disks.items()}


CASES = {
    "one disk": (ONE, "X", {}, {"X": "a"}),
    "two without sizes": (TWO, "XY", {}, {"X": "ab", "Y": "ab"}),
    "two sizes": ("scsi0: pure:a,size=2G\nscsi1: pure:b,size=1024M", "XY", {}, {"X": "b", "Y": "a"}),
    "equal sizes": ("scsi0: pure:a,size=2G\nscsi1: pure:b,size=2G", "YZ", {}, {"Y": "ab", "Z": "ab"}),
    "rounded up": ("efidisk0: pure:a,size=528K\nscsi0: pure:b,size=2G", "XY", {}, {"X": "a", "Y": "b"}),
    "rounded up alike": ("efidisk0: pure:a,size=528K\nscsi0: pure:b,size=2G", "YZ", {}, {"Y": "ab", "Z": "ab"}),
    "one is no LUN": (TWO, "X", {}, {"X": "ab"}),
    "added": (TWO, "XY", {"X": "b"}, {"X": "b", "Y": "a"}),
    "added to twins": (f"{TWO}scsi2: pure:c", "XYZ", {"Y": "ab", "Z": "ab"}, {"X": "c", "Y": "ab", "Z": "ab"}),
    "a twin is detached": ("scsi0: pure:a\nunused0: pure:b", "Y", {"Y": "ab", "Z": "ab"}, {"Y": "ab", "Z": "ab"}),
    "twins are restored": (TWO, "YZ", {"V": "ab", "W": "ab"}, {"V": "", "W": "", "Y": "ab", "Z": "ab"}),
    "during a move": (ONE, "XY", {"X": "a"}, {"X": "a"}),
    "first seen during a move": (ONE, "XY", {}, {}),
    "after a move": ("scsi0: pure:b\nunused0: pure:a", "Y", {"X": "a"}, {"X": "a", "Y": "b"}),
    "deleted": ("scsi0: pure:b", "Y", {"X": "a"}, {"X": "", "Y": "b"}),
    "restored under its name": (ONE, "Y", {"X": "a"}, {"X": "", "Y": "a"}),
    "renamed": (ONE, "X", {"X": "z"}, {"X": "a"}),
    "stopped": (ONE, "", {"X": "a"}, {"X": "a"}),
    "unreadable": ("?", "", {"X": "a"}, {"X": "a"}),
    "pending": (f"{ONE}[PENDING]\nscsi0: pure:b\n[old]\nscsi0: pure:c", "X", {}, {"X": "a"}),
    "fleecing": (f"{ONE}[special:fleecing]\nfleecing-images: pure:f", "XY", {"X": "a"}, {"X": "a", "Y": "f"}),
    "passed through": (f"{ONE}scsi1: /dev/disk/by-id/dm-uuid-mpath-Y", "XY", {}, {"X": "a"}),
    "now passed through": (f"{ONE}scsi1: /dev/mapper/raw", "Y", {"Y": "a"}, {}),
    "maybe passed through": (f"{ONE}scsi1: /dev/dm-7", "Y", {}, {}),
    "a plug-in without LUNs": ("scsi0: linstor:a", "X", {}, {}),
}


@pytest.mark.parametrize(("configuration", "luns", "known", "right"), CASES.values(), ids=CASES)
def test_a_lun_gets_only_volumes_that_it_can_be(configuration, luns, known, right):
    assert learned(configuration, luns, known) == right


@pytest.mark.parametrize(("kind", "name"), [(GROUP, "san"), (MOUNT, "/"), (POOL, "tank"), (GUEST, "VM 101")])
def test_a_lun_of_the_host_is_no_disk_of_a_plugin(kind, name):
    assert learned(ONE, "X", others=[User(kind, name, frozenset("X"))]) == {}


def test_the_host_may_have_activated_the_guests_own_volume_group():
    assert learned(ONE, "X", others=[User(GROUP, "ubuntu-vg", frozenset("X"))]) == {"X": "a"}


def test_the_oldest_disks_make_room_for_users():
    disks = tuple(PluginDisk(f"3{time:032}", (f"pure:vm-{time}-disk-0",), time) for time in range(1000, 0, -1))
    report = Users(users=(User(GUEST, "VM 100", frozenset("X"), "instance"),), plugin_disks=disks)
    read = users.decode(users.encode_report(report))
    assert (read.users, read.cut, read.plugin_disks[:300]) == (report.users, 0, disks[:300])
