"""The alert for a failed LUN names exactly the guests and programs that have it open."""

import re
from contextlib import closing

import pytest

from tests.vm.guest.refusing import WWIDS
from tests.vm.installation import GUEST_HOME
from tests.vm.messages.host import device, fault
from tests.vm.messages.users import Qemu, container, program, service, volume_group
from tests.vm.verdicts.route import MESSAGES


def users_in(status):
    return {user["name"] for user in status["nodes"][0]["users"] if user["kind"] != "volume-group"}


def until_users(host, lun, *names):
    host.until(f"status {WWIDS[lun]}", lambda status: users_in(status) == {*names})


def alert_after(host, lun, planting, repair):
    """Return the alert for a fault of a LUN, after the repair. An earlier alert of that LUN would only continue."""
    host.until("alerts list", lambda listing: WWIDS[lun] not in str(listing["alerts"]))
    host.run(f": > {MESSAGES}")
    with fault(host, planting, repair):
        alert = host.alert()
    host.until_healthy()
    return alert


def guests_in_alert(host, lun):
    alert = alert_after(host, lun, f"unmap {lun}", f"present {lun}")
    assert f"LUN {lun}" in alert
    return {*re.findall(r"\b(?:VM|CT) \w+(?: \(\w+\))?", alert)}


def test_guests_follow_their_added_and_moved_disks(host):
    expected = {
        "frozen": {"VM 101 (web)", "VM 103 (erp)"},
        "thin": {"VM 101 (web)", "VM 102 (db)"},
        "sparse": {"VM 103 (erp)"},
    }
    with (
        volume_group(host, "old", "frozen", "vm-101-disk-0", "vm-102-disk-0", "vm-103-disk-0"),
        volume_group(host, "new", "thin", "vm-101-disk-1", "vm-102-disk-0"),
        closing(Qemu(host, 101, "web", "/dev/old/vm-101-disk-0")) as web,
        closing(Qemu(host, 102, "db", "/dev/old/vm-102-disk-0")) as db,
        closing(Qemu(host, 103, "erp", "/dev/old/vm-103-disk-0")) as erp,
    ):
        until_users(host, "frozen", "VM 101 (web)", "VM 102 (db)", "VM 103 (erp)")
        web.add_disk("/dev/new/vm-101-disk-1")
        db.move_first_disk("/dev/new/vm-102-disk-0")
        erp.add_disk(device("sparse"))  # as a storage plug-in does
        for lun, guests in expected.items():
            until_users(host, lun, *guests)
        assert host.succeeds("test -b /dev/old/vm-102-disk-0")
        assert {lun: guests_in_alert(host, lun) for lun in expected} == expected


@pytest.mark.parametrize("step", ["serve_flash", "enable_flash"], ids=["no-path", "removed"])
def test_a_program_on_a_namespace(host, step):
    with program(host, "ledger", device("flash")), program(host, "bystander", device("data")):
        until_users(host, "flash", "ledger")
        until_users(host, "data", "bystander")
        alert = alert_after(host, "flash", f"{step} 0", f"{step} 1")
    assert "ledger" in alert
    assert "bystander" not in alert
    until_users(host, "flash")


def test_programs_that_hang_while_they_probe_a_lun_are_no_users(host):
    name = host.run(f"basename $(realpath {device('frozen')})")
    with fault(host, "unmap frozen", "present frozen"):
        host.run(f"udevadm trigger /dev/{name}")
        for probe in ("vgs", f"blkid -p /dev/{name}"):
            host.run(f"systemd-run --collect {probe}")
        for later in ("first", "second"):  # each proves a scan
            with program(host, later, device("data")):
                until_users(host, "data", later)
        hanging = host.run(f"for fd in $(find /proc/[0-9]*/fd -lname /dev/{name}); do cat ${{fd%/fd/*}}/comm; done")
        assert {"(udev-worker)", "vgs", "blkid"} <= {*hanging.split()}
        assert host.until(f"status {WWIDS['frozen']}")["nodes"][0]["users"] == []
        assert not re.search("udev-worker|vgs|blkid", "".join(host.alerts()))


def test_a_libvirt_guest_with_a_hot_plugged_disk(host):
    host.start_guest("data")
    try:
        host.run("virsh suspend files")  # its BIOS would starve the agent
        until_users(host, "data", "VM files")
        host.run(f"virsh attach-disk files {device('frozen')} sda --targetbus scsi --cache none")
        until_users(host, "frozen", "VM files")
        assert guests_in_alert(host, "frozen") == {"VM files"}
        host.run("virsh detach-disk files sda")
        until_users(host, "frozen")
    finally:
        host.run("virsh destroy files; systemctl stop libvirtd")


def test_a_shut_off_libvirt_guest_needs_its_lun_until_it_is_undefined(host):
    def until_needed_by(*names):
        needs = [{"kind": "stopped-guest", "name": name} for name in names]
        host.until(f"status {WWIDS['data']}", lambda status: status["nodes"][0].get("needs", []) == needs)

    host.define_guest("data")
    try:
        host.run("test -e /run/libvirt/qemu/autostarted")  # it shows that a boot has begun to start guests
        until_needed_by("VM files")
    finally:
        host.run("virsh undefine files; systemctl stop libvirtd")
    until_needed_by()


def test_a_container_uses_only_its_mounted_volume(host):
    with (
        volume_group(host, "old", "frozen", "vm-200-disk-0"),
        volume_group(host, "new", "thin", "vm-200-disk-0"),
        container(host, 200, "wiki", "/dev/new/vm-200-disk-0"),
    ):
        until_users(host, "thin", "CT 200 (wiki)")
        until_users(host, "frozen")
        assert guests_in_alert(host, "thin") == {"CT 200 (wiki)"}


def test_a_file_on_a_hung_mount_hides_no_user(host):
    host.run("modprobe fuse; touch /srv/hung")
    try:
        with service(host, "hung", f"python3 {GUEST_HOME}/guest/hung_mount.py /srv/hung"):
            host.run("until grep -q /srv/hung /proc/mounts; do sleep 1; done")
            with program(host, "backup", "/srv/hung", device("data")):
                until_users(host, "data", "backup")
                stat = host.machine.run("timeout 5 stat -L /proc/$(pidof backup)/fd/3", check=False)
                assert stat.code == 124
            until_users(host, "data")
    finally:
        host.run("umount --lazy --no-canonicalize /srv/hung")
