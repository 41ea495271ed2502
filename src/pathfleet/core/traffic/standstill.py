"""Whether I/O stands still, by the kernel's counters (docs/development/io.md)."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Final, NamedTuple

from pathfleet.core.report.fabric import STALL_SECONDS
from pathfleet.core.traffic.rates import growth

#: I/O may wait this much longer than the timers predict.
_MARGIN: Final = 10
#: The kernel gives WRITE SAME this time, and counts it and discards among the open writes.
_LONG_WRITE: Final = 120

#: Returns a file below the directory of a block device.
Files = Callable[[str], bytes | None]


class Commands(NamedTuple):
    """The commands of a SCSI disk, with those of its path checker. At least `ended` of them got an answer.

    `ended` leaves out the `timeouts`. It can fall, because the kernel does not count each of those as done.
    `is_asked`: a command is open that should be quick. A write may be a long discard.
    """

    state: bytes
    ended: int
    timeouts: int
    errors: int
    is_asked: bool


def _sent(file: Files) -> tuple[int, int]:
    """Return the reads and writes that the driver has. Raises ValueError."""
    reads, writes = map(int, (file("inflight") or b"0 0").split())
    return reads, writes


def commands(file: Files) -> Commands | None:
    """Return the commands of a disk, None if it has no such counters or its transport has failed them all."""
    state = (file("device/state") or b"").strip()
    if not state:
        return None
    try:
        done, busy = int(file("device/iodone_cnt") or b"", 16), int(file("device/device_busy") or b"")
        timeouts, errors = (int(file(f"device/{name}") or b"0", 16) for name in ("iotmo_cnt", "ioerr_cnt"))
        is_asked = busy > 0 and busy > _sent(file)[1]
    except ValueError:
        return None
    if not busy and state not in (b"running", b"offline"):
        return None
    return Commands(state, done - timeouts, timeouts, errors, is_asked)


def is_silent(before: Sequence[Commands | None], after: Sequence[Commands | None], *, was: bool) -> bool:
    """Return whether some disks of one connection were asked, and none has answered since. A refusal is an answer."""
    both = [(old, new) for old, new in zip(before, after, strict=False) if old and new]
    is_given_up = all(new.state == b"offline" and new.timeouts for _, new in both)
    is_asked = any(was or is_given_up or (old.is_asked and new.is_asked) for old, new in both)
    return is_asked and not any(new.ended > old.ended for old, new in both)


def has_answered(before: Commands | None, after: Commands | None) -> bool:
    """Return whether a command of a disk has succeeded. Those that the transport fails count as ended too."""
    if before is None or after is None:
        return False
    return after.ended > before.ended and after.errors == before.errors


class Wait(NamedTuple):
    """A device with open requests that has not got beyond `progress` `since` a time.

    `reads` and `writes`: whether its driver has had any meanwhile. `first` and `last`: its commands in this time.
    """

    since: float
    progress: int
    reads: bool = False
    writes: bool = False
    first: Commands | None = None
    last: Commands | None = None

    @property
    def is_sent(self) -> bool:
        """Whether its driver has had any request."""
        return self.reads or self.writes

    def is_stall(self, now: float, pause: int | None, *, may_discard: bool) -> bool:
        """Return whether a path has waited too long. `pause`: what its timers predict for a lost connection."""
        if (first := self.first) and (last := self.last):
            has_timed_out = last.timeouts > first.timeouts and last.ended <= first.ended
            may_discard &= not has_timed_out and last.errors == first.errors
            if has_timed_out and last.state == b"running":  # the transport has noticed nothing, so no timer runs
                pause = None
        patience = max(pause or 0, _LONG_WRITE if may_discard and not self.reads else 0)
        return self.is_sent and now - self.since >= stall_seconds(patience)


def stall_seconds(expected_seconds: int) -> float:
    """Return after how long a wait with this expected length counts as a stall."""
    return max(STALL_SECONDS, expected_seconds + _MARGIN)


def has_only_queued(before: bytes | None, after: bytes | None) -> bool:
    """Return whether a device got requests and ended none between two readings of its `stat`.

    Before Linux 6.10, a request is not open until the driver has it. But its arrival adds to the busy time.
    """
    grown = growth(before, after)
    if grown is None or not grown.busy_ms or grown.reads or grown.writes:
        return False
    return progress_in(before) == progress_in(after)


def progress_in(stat: bytes | None) -> int | None:
    """Return a number that grows when a device ends a request, None if its file `stat` is unreadable.

    Only sectors and flushes are progress, because a request that a busy host turns away counts as completed.
    """
    fields = (stat or b"").split()
    try:
        return sum(map(int, (fields[2], fields[6], *fields[13:14], *fields[15:16])))
    except (IndexError, ValueError):
        return None


def wait(before: Wait | None, stat: bytes | None, file: Files, now: float) -> Wait | None:
    """Return the wait of a device with this file `stat`, None without open requests."""
    fields = (stat or b"").split()
    try:
        progress = progress_in(stat) if int(fields[8]) else None
        if progress is None:
            return None
        if before is None or before.progress != progress:
            return Wait(now, progress)
        reads, writes = _sent(file)
    except (IndexError, ValueError):
        return None
    last = commands(file)
    return Wait(
        before.since, progress, before.reads or reads > 0, before.writes or writes > 0, before.first or last, last
    )
