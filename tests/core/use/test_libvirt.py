"""A guest that libvirt has defined needs the LUNs of its disks, also while it is shut off or they are missing."""

import os
import shutil

import pytest
from msgspec.structs import replace

from pathfleet.core.doctor.findings import Examined
from pathfleet.core.doctor.local import examination
from pathfleet.core.report.examination import DEFINED_GUESTS, decode, encode
from pathfleet.core.report.users import FORMER, GUEST, User
from pathfleet.core.use import libvirt
from pathfleet.core.use.states import Need, Use, use_of
from pathfleet.system.facts.examine import private_signs
from tests.core.use.sites import having, node, site
from tests.system.boot_host import EUI, SECRET, WWID, Host

DEFINITION = "etc/libvirt/qemu/db.xml"
DOMAIN = """<!--
WARNING: THIS IS AN AUTO-GENERATED FILE. CHANGES TO IT ARE LIKELY TO BE
OVERWRITTEN AND LOST. Changes to this xml configuration should be made using:
  virsh edit db
-->

<domain type='kvm'>
  <name>db</name>
  <devices>
    <emulator>/usr/bin/qemu-system-x86_64</emulator>
    {}
    <interface type='direct'><source dev='eth0' mode='bridge'/></interface>
    <graphics type='vnc' passwd='{}'/>
  </devices>
</domain>
"""
POOLS = {
    "images": ("dir", "/srv/images"),
    "my-vg": ("logical", "/dev/my-vg"),
    "san": ("iscsi", "/dev/disk/by-path"),
    "ceph": ("rbd", ""),
}
NEEDED, UNUSED, UNKNOWN = Use("needed", needs=(Need("stopped-guest", "VM db"),)), Use("unused"), Use("unknown")


def disk(source, device="disk", more=""):
    return f"<disk device='{device}'><driver name='qemu'/><source {source}/>{more}<target dev='vda'/></disk>"


ON_MAP = disk("dev='/dev/mapper/erp'")


@pytest.fixture
def host(tmp_path):
    host = Host(tmp_path)
    for link, device in {"mapper/erp": "dm-0", "my-vg/data": "dm-2", "disk/by-path/ip-lun-1": "sda"}.items():
        host.link(f"dev/{link}", "../" * link.count("/") + device)
    for file in ("dev/sdz", "var/lib/libvirt/images/local.qcow2"):
        host.write(file, "")
    host.link("var/lib/libvirt/san", "/srv/images")
    host.link("var/lib/libvirt/erp", "/dev/mapper/erp")
    host.mounted = "1 0 8:1 / / rw - ext4 /dev/sdz1 rw\n2 1 0:5 / /dev rw - devtmpfs udev rw\n"
    host.mounted += "3 1 0:50 / /srv/nfs rw - nfs4 filer:/vm rw\n"
    host.mount("254:2", "/srv")
    for name, (kind, path) in POOLS.items():
        host.write(
            f"etc/libvirt/storage/{name}.xml", f"<pool type='{kind}'><target><path>{path}</path></target></pool>"
        )
    return host


def define(host, devices=ON_MAP):
    return host.write(DEFINITION, DOMAIN.format(devices, SECRET))


def examined(host, earlier=None):
    return decode(encode(examination(host.facts(), Examined(0, earlier=earlier))))


def use(found, *users, wwid=WWID):
    return use_of(wwid, "n1", site(node(*users, examination=found)))


def lose_lun(host, *, with_volumes=True):
    """A lost namespace leaves its volumes and mounts behind."""
    for directory in ("sys/block", "dev") if with_volumes else ("sys/block",):
        shutil.rmtree(host.root / directory)
        (host.root / directory).mkdir()
    if with_volumes:
        host.write("proc/1/mountinfo", host.mounted.partition("3 1 ")[0])


@pytest.mark.parametrize(
    ("devices", "expected"),
    [
        (ON_MAP, NEEDED),
        (disk("dev='/dev/my-vg/data'"), NEEDED),
        (disk("dev='/dev/disk/by-path/ip-lun-1'", "lun"), NEEDED),
        (disk("dev='/var/lib/libvirt/erp'"), NEEDED),
        (disk("file='/srv/images/a &amp; b.qcow2'"), NEEDED),
        (disk("file='/var/lib/libvirt/san/db.qcow2'"), NEEDED),
        (disk("file='/srv/install.iso'", "cdrom"), NEEDED),
        (disk("file='/srv/nfs/top'", more="<backingStore><source file='/srv/base'/></backingStore>"), NEEDED),
        (disk("pool='images' volume='db.qcow2'"), NEEDED),
        (disk("pool='my-vg' volume='data'"), NEEDED),
        ("<filesystem type='mount'><source dir='/srv'/><target dir='share'/></filesystem>", NEEDED),
        ("", UNUSED),
        (disk("dev='/dev/sdz'"), UNUSED),
        (disk("file='/var/lib/libvirt/images/local.qcow2'"), UNUSED),
        (disk("file='/srv/nfs/db.qcow2'"), UNUSED),
        (disk("protocol='rbd' name='vm/db'"), UNUSED),
        (disk("pool='ceph' volume='db'"), UNUSED),
        (disk("file='/root/deleted.iso'", "cdrom"), UNUSED),
        (disk("dev='/dev/disk/by-id/usb-backup' startupPolicy='optional'"), UNUSED),
        (disk("dev='/dev/my-vg/inactive'"), UNKNOWN),
        (disk("file='/mnt/unmounted/db.qcow2'"), UNKNOWN),
        (disk("pool='san' volume='unit:0:0:1'"), UNKNOWN),
        (disk("pool='transient' volume='db'"), UNKNOWN),
        ("<disk>", UNKNOWN),
        pytest.param(ON_MAP + " " * 2**20, UNKNOWN, id="too large"),
    ],
)
def test_each_form_of_a_disk(host, devices, expected):
    define(host, devices)
    assert use(examined(host)) == expected
    assert SECRET not in repr(host.facts())


def test_a_namespace_is_needed(host):
    host.namespace()
    host.link(f"dev/disk/by-id/nvme-{EUI}", "../../nvme0n1")
    define(host, disk(f"dev='/dev/disk/by-id/nvme-{EUI}'"))
    assert (use(examined(host), wwid=EUI), use(examined(host))) == (NEEDED, UNUSED)


def test_entities_are_not_expanded(host):
    host.write(DEFINITION, "<!DOCTYPE domain [<!ENTITY a 'erp'>]>" + DOMAIN.format(disk("dev='/dev/mapper/&a;'"), ""))
    assert use(examined(host)) == UNKNOWN


def test_a_running_guest_is_not_also_a_stopped_one(host):
    define(host)
    guest = User(GUEST, "VM db", frozenset([WWID]))
    assert use(examined(host), guest) == Use("in-use", (guest,))


@pytest.mark.parametrize("with_volumes", [True, False])
@pytest.mark.parametrize("devices", [disk("dev='/dev/my-vg/data'"), disk("file='/srv/db.qcow2'")])
def test_a_guest_keeps_its_lost_lun_until_it_is_undefined(host, devices, with_volumes):
    file = define(host, devices)
    present = examined(host)
    lose_lun(host, with_volumes=with_volumes)
    lost = examined(host, examined(host, present))
    assert (use(lost), use(lost, wwid="another")) == (NEEDED, UNUSED)
    file.unlink()
    assert use(examined(host, lost)) == UNUSED


def test_a_disk_that_has_moved_releases_its_lun(host):
    define(host, disk("dev='/dev/my-vg/data'"))
    before = examined(host)
    host.link("dev/my-vg/data", "../dm-9")
    assert use(examined(host, before)) == UNUSED


@pytest.mark.parametrize("how", ["unreadable", "on a server"])
def test_guests_that_cannot_be_listed_are_unknown_and_keep_their_luns(host, how):
    directory = define(host).parent
    before = examined(host)
    shutil.rmtree(directory)
    if how == "unreadable":
        directory.touch()
    else:
        host.link("etc/libvirt/qemu", "/srv/nfs/qemu")
    found = examined(host, before)
    assert (use(found), use(found, wwid="another"), use(examined(host))) == (NEEDED, UNKNOWN, UNKNOWN)


def test_a_failed_examination_keeps_the_luns(host):
    define(host)
    failed = examination(replace(host.facts(), boot=None), Examined(0, earlier=examined(host)))
    assert use(failed) == NEEDED


def test_more_guests_than_a_value_can_hold_are_unknown(host):
    for number in range(400):
        host.write(f"etc/libvirt/qemu/{number:090}.xml", DOMAIN.format(ON_MAP, ""))
    assert use(examined(host)) == UNKNOWN


def test_a_host_without_libvirt_publishes_no_trait(tmp_path):
    assert DEFINED_GUESTS not in examined(Host(tmp_path)).traits


def test_a_new_guest_and_the_start_of_libvirt_cause_an_examination(host):
    signs = [private_signs(host.root)]
    for file in (DEFINITION, "etc/libvirt/qemu/autostart/db.xml", "run/libvirt/qemu/autostarted"):
        host.write(file, "")
        signs.append(private_signs(host.root))
    assert len({*signs}) == 4


@pytest.mark.parametrize(
    ("facts", "default", "setting", "expected"),
    [
        ("begun autostart", "ignore", "", True),
        ("autostart", "ignore", "", False),
        ("begun enabled ran", "start", "#ON_BOOT=ignore", True),
        ("begun enabled ran", "ignore", "ON_BOOT=start", True),
        ("begun enabled ran", "ignore", "", False),
        ("enabled ran", "start", "", False),
        ("begun ran", "start", "", False),
        ("begun enabled", "start", "", False),
    ],
)
def test_a_boot_needs_the_luns_of_the_guests_that_it_starts(host, facts, default, setting, expected):
    file = define(host)
    before = examined(host)
    lose_lun(host)
    host.unit("libvirt-guests", "enabled" if "enabled" in facts else "disabled")
    host.write("usr/lib/libvirt/libvirt-guests.sh", f'ON_BOOT="{default}"\n')
    host.write("etc/default/libvirt-guests", setting)
    if "begun" in facts:
        host.write("run/libvirt/qemu/autostarted", "")
    if "autostart" in facts:
        host.link("etc/libvirt/qemu/autostart/db.xml", os.fspath(file))
    ended = (User(FORMER, "VM db" if "ran" in facts else "VM web", frozenset([WWID])),)
    column = node(examination=examined(host, before), users=having(ended=ended))
    assert libvirt.needs_at_boot([WWID], column) == expected
    assert not libvirt.needs_at_boot(["another"], column)


@pytest.mark.parametrize(
    ("settings", "expected"),
    [
        ('auto_shutdown_try_save = "persistent"', True),
        ('auto_shutdown_try_save = "none"\nauto_shutdown_poweroff="all"', True),
        ('auto_shutdown_try_shutdown = "all"\nauto_shutdown_restore = 0', False),
        ('#auto_shutdown_try_save = "persistent"\nauto_shutdown_restore = 1', False),
    ],
)
def test_a_boot_needs_the_luns_of_the_guests_that_libvirt_itself_restores(host, settings, expected):
    define(host)
    before = examined(host)
    lose_lun(host)
    host.write("etc/libvirt/qemu.conf", settings)
    host.write("run/libvirt/qemu/autostarted", "")
    column = node(examination=examined(host, before), users=having(ended=(User(FORMER, "VM db", frozenset([WWID])),)))
    assert libvirt.needs_at_boot([WWID], column) == expected
