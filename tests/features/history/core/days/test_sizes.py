"""The allocation of LUNs, without reading them."""

from pathfleet.core.report.lun_contents import VOLUME, LunContents, LunObject, Range
from pathfleet.core.report.users import GROUP, User, Users
from pathfleet.core.storage.storagecfg import Storage
from pathfleet.core.use.guests import configs
from pathfleet.core.use.guests.stopped import Stopped
from pathfleet.features.history.core.days.sizes import allocations
from tests.core.examined import WWID, column

GIB = 1 << 30
SIZES = {WWID: 100 * GIB, "whole": 10 * GIB}
STORAGES = {"san": Storage("lvm", "san", vgname="san", properties={"shared": "1"})}


def volume(number, start_gib, size_gib):
    ranges = (Range(WWID, start_gib * GIB // 512, size_gib * GIB // 512),) if size_gib else ()
    return LunObject(VOLUME, f"san-vm--{number}--disk--0", (WWID,), str(number), ranges)


def node(name, *volumes, cut=0):
    users = Users(1, (User(GROUP, "san", frozenset([WWID])),))
    return {name: column(name, contents=LunContents(1, 0, volumes, cut), users=users)}


def guests(**sizes):
    files = {
        f"nodes/a/qemu-server/{name[2:]}.conf": f"scsi0: san:vm-{name[2:]}-disk-0,size={size}".encode()
        for name, size in sizes.items()
    }
    return Stopped(configs.parse(files), STORAGES)


def test_a_volume_counts_once_with_its_largest_size():
    columns = node("a", volume(100, 0, 10), volume(101, 30, 5)) | node("b", volume(100, 0, 20))
    assert allocations(SIZES, columns, None) == {WWID: 25 * GIB}


def test_stopped_guests_count_by_their_configurations():
    offline = {"b": column("b", online=False, doubt="offline")}
    columns = node("a", volume(100, 0, 10)) | offline
    assert allocations(SIZES, columns, guests(vm100="10G", vm101="7G")) == {WWID: 17 * GIB}
    assert allocations(SIZES, columns, None) == {}


def test_an_incomplete_allocation_is_unknown():
    assert allocations(SIZES, node("a", volume(100, 0, 10), cut=1), None) == {}
    assert allocations(SIZES, node("a", volume(100, 0, 0)), guests(vm101="7G")) == {}
    unread = Stopped(configs.parse({"nodes": None}), STORAGES)
    assert allocations(SIZES, node("a", volume(100, 0, 10)), unread) == {}
