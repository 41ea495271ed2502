"""The users of LUNs in a sysfs and a /proc."""

import pytest

from pathfleet.core.report import users
from pathfleet.core.report.users import User
from pathfleet.system.users import LunUsers

MAP, NAMESPACE = "36001405" + "a" * 25, "eui." + "b" * 32
LUNS = {MAP: "dm-0", NAMESPACE: "nvme0n1"}
FILES = {
    "sys/block/dm-0/dm/name": "prod",
    "sys/block/dm-0/dm/uuid": f"mpath-{MAP}",
    "sys/block/dm-0/holders/dm-1": "",
    "sys/block/dm-1/dm/name": "san--a-vm--104--disk--0",
    "sys/block/dm-1/dm/uuid": "LVM-abc",
    "sys/block/nvme0n1/nvme0n1p1/dev": "259:1",
    "proc/1/mountinfo": "1 0 8:1 / / rw - ext4 /dev/sda1 rw\n"
    "2 1 259:1 / /srv/my\\040images rw - xfs /dev/nvme0n1p1 rw\n"
    "3 2 0:50 / /srv/my\\040images/nfs rw - nfs4 filer:/ rw\n"
    "4 1 259:1 /sub /bound rw - xfs /dev/nvme0n1p1 rw\n",
}
ALWAYS = {("volume-group", "san-a", MAP), ("mount", "/srv/my images", NAMESPACE)}
LIBVIRT = ("/usr/bin/qemu-system-x86_64", "-name", "guest=a,,b,debug-threads=on")


@pytest.mark.parametrize(
    ("arguments", "guest"),
    [
        (("/usr/bin/kvm", "-id", "104", "-name", "erp,debug-threads=on"), ("VM 104 (erp)", MAP)),
        (("/usr/bin/kvm", "-id", "10", "-name", "other"), None),
        (("/usr/bin/lxc-start", "-F", "-n", "104"), ("CT 104", MAP)),
        (("/usr/bin/grep", "-id", "104"), None),
        ((*LIBVIRT, "-blockdev", '{"driver":"host_device","filename":"/dev/mapper/prod"}'), ("VM a,b", MAP)),
        ((*LIBVIRT, "-drive", f"file=/dev/disk/by-id/wwn-0x{MAP[1:]},if=none"), ("VM a,b", MAP)),
        ((*LIBVIRT, "-drive", f"file=/dev/disk/by-id/nvme-{NAMESPACE}-part1"), ("VM a,b", NAMESPACE)),
        ((*LIBVIRT, "-drive", "if=none,file=/srv/my images/a.qcow2"), ("VM a,b", NAMESPACE)),
        ((*LIBVIRT, "-drive", "file=/srv/my images/nfs/a.qcow2"), None),
    ],
)
def test_a_guest_is_found_on_its_lun_while_it_runs(tmp_path, arguments, guest):
    process = {"proc/77/comm": arguments[0].rpartition("/")[2][:15] + "\n", "proc/77/cmdline": "\0".join(arguments)}
    for name, text in (FILES | process).items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text)
    reader = LunUsers(tmp_path / "sys")

    def found():
        return {(each.kind, each.name, *each.luns) for each in users.decode(users.encode(reader.read(LUNS), 1)).users}

    assert found() == ALWAYS | ({("guest", *guest)} if guest else set())
    (tmp_path / "proc/77/cmdline").unlink()
    assert found() == ALWAYS


def test_guests_are_kept_when_the_value_is_full():
    many = [User("mount", f"/srv/{number}", frozenset([f"{number:033}"])) for number in range(1000)]
    found = users.decode(users.encode([*many, User("guest", "VM 1", frozenset([MAP]))], 1))
    assert (found.users[0].name, len(found.users) + found.cut, found.cut > 0) == ("VM 1", 1001, True)
