"""A line of fstab needs its LUN, also after a boot at which the LUN and the line's device are missing."""

import shutil

import pytest

from pathfleet.core.doctor.findings import Examined
from pathfleet.core.doctor.local import examination
from pathfleet.core.report.users import FORMER, User, Users
from pathfleet.core.use import fstab
from tests.core.matrix import reports
from tests.system.boot_host import WWID, Host


def examined(host, before=None, **more):
    earlier = before and before.published.examination
    return reports.host(examination=examination(host.facts(), Examined(0, earlier=earlier)), **more)


def test_a_line_keeps_its_lun_until_it_is_removed(tmp_path):
    host = Host(tmp_path)
    host.write("etc/fstab", "/dev/my-vg/data /srv xfs _netdev,nofail\n")
    present = examined(host)
    assert fstab.mount_points(WWID, present) == ["/srv"]

    shutil.rmtree(tmp_path / "sys/block")
    (tmp_path / "sys/block").mkdir()
    missing = examined(host, present)
    assert fstab.mount_points(WWID, missing) == ["/srv"]
    assert not fstab.may_need("another", missing)

    before_boot = Users(ended=(User(FORMER, "/srv", frozenset([WWID])), User(FORMER, "/by-hand", frozenset([WWID]))))
    assert fstab.mount_points(WWID, examined(host, users=before_boot)) == ["/srv"]

    host.write("etc/fstab", "")
    assert fstab.mount_points(WWID, examined(host, missing)) == []


@pytest.mark.parametrize(
    ("options", "may_need"), [("_netdev", True), ("nofail", False), ("x-systemd.automount", False)]
)
def test_a_device_that_was_never_seen_may_be_any_lost_lun_unless_its_line_is_optional(tmp_path, options, may_need):
    host = Host(tmp_path)
    host.write("etc/fstab", f"UUID=0badc0de /mnt/backup ext4 {options}\n")
    first = examined(host)
    assert fstab.may_need("another", first) == fstab.may_need("another", examined(host, first)) == may_need
    assert fstab.mount_points(WWID, first) == []

    host.write("etc/fstab", "UUID=0badc0de /mnt/backup ext4 defaults\n")
    assert fstab.may_need("another", examined(host, first))
