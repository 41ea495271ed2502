"""Messages of the kernel and the daemons, and the small clusters that have them."""

from msgspec.structs import replace

from pathfleet.core.doctor.findings import Examined
from pathfleet.core.doctor.problems.examined import Captured
from pathfleet.core.report.log import NodeLog
from pathfleet.core.report.log_events import Event
from tests.core.fabric.reports import NOW
from tests.core.fabric.small_cluster import by_name


def message(kind, device="", *, ago=0, **more):
    return Event(kind, device, first=NOW - ago, last=NOW - ago, **more)


def in_minutes(kind, minutes_ago, device="sda", **more):
    """Return an event with a message in each of these minutes before now."""
    newest = min(minutes_ago)
    earlier = sum(1 << (minute - newest - 1) for minute in minutes_ago if minute != newest)
    event = Event(kind, device, count=len(minutes_ago), first=NOW - 60 * max(minutes_ago), last=NOW - 60 * newest)
    return replace(event, earlier_minutes=earlier, **more)


def log(*events):
    return NodeLog(1, events=events, as_of=NOW)


def with_agents(*columns, **more):
    return Examined(NOW, by_name(*columns), **more)


def audit(*columns, captures=None, **more):
    """Return an audit of these nodes. `captures` has what the captures of some show besides."""
    plain = {column.node: Captured(NOW) for column in columns}
    return with_agents(*columns, captures=plain | (captures or {}), **more)
