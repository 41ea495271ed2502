"""Whether I/O stands still, by the kernel's counters (docs/development/io.md)."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Final, NamedTuple

from pathfleet.core.fabric.report import STALL_SECONDS

#: I/O may wait this much longer than the timers predict.
_MARGIN: Final = 10
#: The kernel gives WRITE SAME this time, and counts it and discards among the open writes.
_LONG_WRITE: Final = 120

#: Returns a file below the directory of a block device.
Files = Callable[[str], bytes | None]


class Commands(NamedTuple):
    """The commands of a SCSI disk, with those of its path checker. `ended` leaves out timeouts.

    `unanswered`: a command is open, or the kernel has set the disk offline after a timeout.
    """

    ended: int
    unanswered: bool


def commands(file: Files) -> Commands | None:
    """Return the commands of a disk, None if it has no such counters or its transport has failed them all."""
    state = (file("device/state") or b"").strip()
    if not state:
        return None
    try:
        done, busy = int(file("device/iodone_cnt") or b"", 16), int(file("device/device_busy") or b"")
        timeouts = int(file("device/iotmo_cnt") or b"0", 16)
    except ValueError:
        return None
    if not busy and state not in (b"running", b"offline"):
        return None
    return Commands(done - timeouts, busy > 0 or (state == b"offline" and timeouts > 0))


def _answered(before: Commands | None, after: Commands | None) -> bool:
    return bool(before and after and after.ended > before.ended)


def is_silent(before: Sequence[Commands | None], after: Sequence[Commands | None], *, was: bool) -> bool:
    """Return whether some disks of one connection were asked, and none has answered since. A refusal is an answer."""
    both = [(old, new) for old, new in zip(before, after, strict=False) if old and new]
    is_asked = any(was or (old.unanswered and new.unanswered) for old, new in both)
    return is_asked and not any(_answered(*each) for each in both)


class Wait(NamedTuple):
    """A device with open requests that has not got beyond `sectors` `since` a time.

    `reads` and `writes`: whether its driver has had any meanwhile. `answered`: when another command last ended.
    """

    since: float
    sectors: int
    reads: bool = False
    writes: bool = False
    commands: Commands | None = None
    answered: float | None = None

    def is_stall(self, now: float, pause: int | None) -> bool:
        """Return whether a path has waited too long. `pause`: what its timers predict."""
        is_working = not self.reads and self.answered is not None and now - self.answered < STALL_SECONDS
        limit = max(STALL_SECONDS, max(pause or 0, _LONG_WRITE * is_working) + _MARGIN)
        return (self.reads or self.writes) and now - self.since >= limit


def wait(before: Wait | None, stat: bytes | None, file: Files, now: float) -> Wait | None:
    """Return the wait of a device with this file `stat`, None without open requests.

    Only sectors are progress, because a request that a busy host turns away counts as completed.
    """
    fields = (stat or b"").split()
    try:
        if not int(fields[8]):
            return None
        sectors = sum(map(int, (fields[2], fields[6], *fields[13:14])))
        if before is None or before.sectors != sectors:
            return Wait(now, sectors)
        reads, writes = map(int, (file("inflight") or b"0 0").split())
    except (IndexError, ValueError):
        return None
    found = commands(file)
    answered = now if _answered(before.commands, found) else before.answered
    return Wait(before.since, sectors, before.reads or reads > 0, before.writes or writes > 0, found, answered)
