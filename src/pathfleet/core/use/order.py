"""Whether users left a LUN before it was lost, if the agent has seen both only afterward. The journal has the order.

| event                       | line                                                                                  |
|-----------------------------|---------------------------------------------------------------------------------------|
| an unmount                  | of XFS, of ext4 since Linux 5.19, and of Btrfs since 6.7                              |
| a program closes its device | none, but udev's uevent about that precedes the kernel's about the loss               |
| a map loses its last path   | of multipathd, unless that removes the closed map                                     |
| a namespace goes            | each controller says before it that it rescans or is removed, but names no namespace  |

The lack of an error is not enough. Before Linux 6.5, a disk that vanishes does not stop its file system, and ext4
skips the last write to it. But an error outranks the order, because a program can exit on it before the loss is told.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from typing import Final, NamedTuple

from msgspec import Struct

from pathfleet.core.logs.kinds import MOUNT_CHANGED, NAMESPACES_CHANGE, kind_of
from pathfleet.core.report.log_events import Event
from pathfleet.core.report.users import User

#: Lines and departures count for this time. systemd restarts an agent that is half as late.
KEPT_SECONDS: Final = 120
#: A line can be this late, and journald dates it when it reads it.
JOURNAL_SECONDS: Final = 8
#: Events have whole seconds.
_BLUR_SECONDS: Final = 2
_UNMOUNT, _LOSS, _FAILED_READ, _HARM = "unmount", "loss", "failed-read", "harm"
_CONTROLLER_IN_PATH: Final = re.compile(r"(?<=\d)c\d+(?=n\d+$)")


class Line(NamedTuple):
    """What a line says about a `device`, which is empty for any namespace."""

    meaning: str
    device: str


#: The last lines in the order of the journal. One stands for its repeats, from a first to a last monotonic time.
Lines = Mapping[Line, tuple[float, float]]


class Departure(Struct, frozen=True):
    """The `users` that had `device` open at `seen_at`, and have unmounted or closed it.

    `lost`: the devices and names of its lost LUNs, of which the agent has learned at `noticed_at`.
    """

    users: frozenset[User]
    device: str
    seen_at: float
    is_unmount: bool
    lost: frozenset[str] = frozenset()
    noticed_at: float = 0.0


def with_events(lines: Lines, events: Iterable[Event], booted: float, now: float) -> Lines:
    """Return the lines after further events. `booted` is the date of the monotonic time 0."""
    result = dict(lines)
    for event in events:
        line = _line_of(event)
        if line and event.last is not None:
            first = (event.first or event.last) - booted
            earlier = result.pop(line, None)
            if earlier and line.meaning == _FAILED_READ:  # a later probe must not hide the read that ended a program
                first = earlier[0]
            result[line] = first, event.last - booted
    return {line: (first, last) for line, (first, last) in result.items() if now - last < KEPT_SECONDS}


def _line_of(event: Event) -> Line | None:
    if event.kind == MOUNT_CHANGED and event.code:
        return Line(_UNMOUNT, event.device)
    if event.kind == NAMESPACES_CHANGE:
        return Line(_LOSS, "")
    if event.kind == "no-path-left":
        return Line(_LOSS, event.device)
    if event.kind == "queueing-ended" and event.device.startswith("nvme"):
        # the only trace of a request that finds no path, and it names no operation (`nvme_ns_head_submit_bio`)
        return Line(_FAILED_READ, event.device)
    if kind_of(event).role == "harm":
        return Line(_FAILED_READ if event.operation == "READ" else _HARM, _CONTROLLER_IN_PATH.sub("", event.device))
    return None


class Exit(NamedTuple):
    """A program has left the `disks` of its LUNs by this monotonic `time`."""

    time: float
    disks: frozenset[str]

    def follows_failed_read(self, lines: Lines) -> bool:
        """Return whether a read of its disks had just failed. Then it has ended, although its LUNs may still work."""
        spans = filter(None, (lines.get(Line(_FAILED_READ, disk)) for disk in self.disks))
        return any(first <= self.time <= last + JOURNAL_SECONDS for first, last in spans)


def came_first(departure: Departure, lines: Lines, now: float) -> bool | None:
    """Return whether the users left before the loss, None if the lines do not tell yet."""
    # udev's probes also fail to read a disk that has just been unmounted
    errors = (_HARM,) if departure.is_unmount else (_HARM, _FAILED_READ)
    if any(Line(error, device) in lines for error in errors for device in (departure.device, *departure.lost)):
        return False
    is_map = any(name.startswith("dm-") for name in departure.lost)
    losses = {Line(_LOSS, name) for name in departure.lost} if is_map else {Line(_LOSS, "")}
    earliest = departure.seen_at - _BLUR_SECONDS
    latest = departure.noticed_at + JOURNAL_SECONDS  # a namespace that returns also causes a rescan
    recent = [line for line, (first, last) in lines.items() if earliest <= last and first <= latest]
    if departure.is_unmount:
        unmount = Line(_UNMOUNT, departure.device)
        if unmount not in recent:
            return None
        if is_map:
            order = list(lines)
            return True if losses.isdisjoint(order[: order.index(unmount)]) else None
        recent = recent[recent.index(unmount) :]
    elif now < latest:  # the error that has ended a program can follow the line about the loss
        return None
    return True if losses.intersection(recent) else None
