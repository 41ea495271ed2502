"""Things that lie on LUN `w`, and nodes that report them."""

from pathfleet.core.report.log import NodeLog
from pathfleet.core.report.log_events import Event
from pathfleet.core.report.lun_contents import LUN, THIN_POOL, VOLUME, ZFS_POOL, LunContents, LunObject, Range
from tests.core.matrix.columns import NOW
from tests.core.matrix.reports import MAP, host

DISK = "san-vm--101--disk--0"


def volume(name=DISK, uuid="AAAAAA", start=0, *, sectors=100, wwid="w", is_open=False, guest=""):
    """A logical volume."""
    ranges = (Range(wwid, start, sectors),)
    return LunObject(VOLUME, name, (wwid,), uuid, ranges, is_open=is_open or bool(guest), guest=guest)


def mounted(file_system="ext4", *, since=100, wwid="w", place="/srv", **more):
    """A file system on the whole LUN."""
    return LunObject(LUN, "data", (wwid,), file_system=file_system, place=place, since=since, **more)


def thin_pool(*, since=100, **more):
    return LunObject(THIN_POOL, "san-pool-tpool", ("w",), "PPPPPP", number="252:6", since=since, **more)


def zfs_pool(*, since=100):
    return LunObject(ZFS_POOL, "tank", ("w",), "4711", since=since)


def pool_message(kind, device="252:6", **more):
    return Event(kind, device, first=NOW, last=NOW, **more)


def contents(*objects):
    """A reading that was taken long after all claims began, and so confirms them."""
    return LunContents(1, NOW, objects)


def holding(name, *objects, events=(), **more):
    """The column of a node with these objects."""
    return host(name=name, report=MAP, contents=contents(*objects), log=NodeLog(1, events=tuple(events)), **more)
