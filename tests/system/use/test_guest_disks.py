"""The disks of guests, and which of them have counters of their own."""

import pytest

from pathfleet.core.report.users import GuestDisk
from tests.system.processes import LUNS, MAP, NAMESPACE, host

LIBVIRT = ("/usr/bin/qemu-system-x86_64", "-name", "guest=db")


@pytest.mark.parametrize(
    ("arguments", "disk"),
    [
        (("/usr/bin/kvm", "-id", "104"), GuestDisk("VM 104", "san-a/vm-104-disk-0", (MAP,), "dm-1")),
        (("/usr/bin/lxc-start", "-n", "104"), GuestDisk("CT 104", "san-a/vm-104-disk-0", (MAP,), "dm-1")),
        ((*LIBVIRT, "-drive", "file=/dev/mapper/prod"), GuestDisk("VM db", "dm-0", (MAP,), "dm-0")),
        ((*LIBVIRT, "-drive", "file=/srv/my images/a.qcow2"), GuestDisk("VM db", "/srv/my images", (NAMESPACE,))),
    ],
)
def test_a_volume_and_a_lun_have_counters_but_a_file_has_none(tmp_path, arguments, disk):
    assert host(tmp_path, arguments, {}).read(LUNS).guest_disks == (disk,)
