"""Failed I/O on the LUNs of two arrays."""

from msgspec.structs import replace

from pathfleet.core.report.failed_io import FailedIo, Unchecked
from pathfleet.core.report.log_events import Event
from pathfleet.core.report.users import GUEST, User
from tests.core.examined import NOW

ARRAYS = {"bulk": ("array:1", "me5"), "logs": ("array:1", "me5"), "gold": ("array:2", "primera")}


def failure(lun, kind=None, ago=60):
    """Return a series with the guest of a LUN. Without a kind of message, its paths were lost."""
    start, users = NOW - ago, (User(GUEST, f"VM {lun}", frozenset([lun])),)
    events = (Event(kind, "sdb", first=start, last=start + 10, luns=(lun,)),) if kind else ()
    io = FailedIo(start, start + 10, 1, users, events=events, lost_paths=not kind)
    unchecked = Unchecked(io.serial, (io,))
    if ago > 900:
        return FailedIo(io.start, io.end, 1, (), unchecked=unchecked, began=start)
    return replace(io, until=io.end + 900, unchecked=unchecked, began=start)
