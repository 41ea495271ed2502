"""The failure of I/O that is still an error: how it grows, goes on, is acknowledged and expires."""

from __future__ import annotations

from typing import Final

from msgspec.structs import replace

from pathfleet.agent.io_errors.failure_users import FailureUsers
from pathfleet.agent.io_errors.unchecked_users import UncheckedUsers
from pathfleet.core.doctor.io_errors.unchecked_users import by_first_hit
from pathfleet.core.logs.failure import adds_to, fails_differently
from pathfleet.core.report.failed_io import SHOWN_SECONDS, FailedIo, both, content, decode, joined_events
from pathfleet.core.wire import wire

#: The alert about a failure is sent within this time, even for a repeated one.
_ANNOUNCED_SECONDS: Final = 360
#: Errors that go on change the published value after pauses that double, between these times.
_FIRST_RENEWED_SECONDS: Final = 20
_RENEWED_SECONDS: Final = 300
#: An acknowledged failure was not over if its errors return within this time.
_PAUSE_SECONDS: Final = 300


class RecentFailure:
    """Joins failures into one `value`, and hands their users to `unchecked`."""

    def __init__(self, saved: FailedIo | None, users: FailureUsers, unchecked: UncheckedUsers) -> None:
        self.value = saved
        self._users = users
        self._unchecked = unchecked
        self._is_resumed = saved is not None
        self._announced: FailedIo | None = None
        #: The errors that only continue the recent failure, and whether it lacks some of them.
        self._continued: FailedIo | None = None
        self._is_behind = False
        self._renewed_at = 0
        #: Whether it is acknowledged until a date.
        self._awaits_repair = False
        self._unacknowledged_at = 0

    @property
    def _is_acknowledged(self) -> bool:
        return self._unchecked.acknowledged_at is not None

    def see_acknowledgment(self, now: int, *, is_acknowledged: bool, has_date: bool = False) -> None:
        """Note whether the recent failure is acknowledged. Only with a date does that cover errors that go on."""
        self._unchecked.see_acknowledgment(now, is_acknowledged=is_acknowledged and not has_date)
        self._awaits_repair = is_acknowledged and has_date
        if not self._is_acknowledged:
            self._unacknowledged_at = now

    def add(self, new: FailedIo, now: int) -> None:
        """Add a further failure. One that is acknowledged is closed, so it passes on no users, times or reasons."""
        if self.value and self._is_acknowledged:
            new = replace(new, end=max(new.end, self.value.end + 1))  # the serial must change
            self.value = None
        self._join(new, now, new.start)

    def _join(self, new: FailedIo, now: int, hit_at: int) -> None:
        if old := self.value:
            is_same = new.start < old.end  # paths of one outage return one after the other
            last = new.last or (both(old.last or old, new) if is_same else replace(new, until=0))
            times = old.times + new.times - is_same
            new = replace(both(old, new), times=times, last=last if times > 1 else None)
        self.value = replace(new, until=now + SHOWN_SECONDS)
        self._add_unchecked(self.value, hit_at)
        self._continued = None
        self._is_behind = False
        self._renewed_at = now
        self.see_acknowledgment(now, is_acknowledged=False)

    def _add_unchecked(self, recent: FailedIo, hit_at: int) -> None:
        """Hand over the users of the last failure. Those that the recent one has not hit yet begin at `hit_at`."""
        as_read = decode(wire.stamp(content(recent), 0))  # readers count only the users that have room
        known = self._unchecked.value.failures if self._unchecked.value else ()
        earlier = [failure for failure in known if failure.start >= recent.start]
        for part in by_first_hit(self._users.to_check(recent.last or recent), earlier, hit_at):
            self._unchecked.add(part, as_read.serial)

    def add_errors(self, new: FailedIo, now: int, *, is_news: bool = False) -> None:
        """Add logged errors. They may only continue the failure, unless the caller has found that they are news."""
        old = self.value
        if old is None:
            self.add(new, now)
            return
        if not (is_news or self._is_news(old, new)):
            self._continued = both(self._continued or new, new)
            self._is_behind = True
            if self._awaits_repair and self._unchecked.lacks(new.users):  # a restarted user needs its check again
                self._add_unchecked(replace(old, last=new), new.start)
            return
        new = replace(new, end=max(new.end, old.end + 1))  # the serial must change
        if self._goes_on(old, new):
            self._join(replace(new, start=min(new.start, (old.last or old).start)), now, new.start)
        else:
            self.add(new, now)

    def _is_news(self, old: FailedIo, new: FailedIo) -> bool:
        """Return whether errors need an alert, and end an acknowledgment."""
        if adds_to(old, new):
            return True
        if self._is_acknowledged:
            return self._is_unacknowledged(new)
        return not self._awaits_repair and self._unchecked.lacks(new.users)

    def _goes_on(self, old: FailedIo, new: FailedIo) -> bool:
        """Return whether errors belong to a failure that has spread, or was acknowledged before its end."""
        if old.lost_paths or old.luns.isdisjoint(new.luns):
            return False
        if not self._is_acknowledged:
            return True
        pause = new.start - (self._continued or old).latest
        return pause <= _PAUSE_SECONDS and not adds_to(old, new) and not fails_differently(old, new)

    def _is_unacknowledged(self, errors: FailedIo) -> bool:
        """Return whether errors came after the acknowledgment of the recent failure."""
        return self._is_acknowledged and errors.end >= self._unacknowledged_at

    def renew(self, stopped: tuple[str, ...], now: int, *, has_cluster_stop: bool) -> None:
        """Keep the recent failure an error while it goes on, without a change of its serial."""
        if self._continued and self._is_unacknowledged(self._continued):
            self.add_errors(replace(self._continued, start=self._continued.end), now)
        recent = self.value
        if recent is None:
            return
        pause = min(max(self._renewed_at - recent.end, _FIRST_RENEWED_SECONDS), _RENEWED_SECONDS)
        is_due = abs(now - self._renewed_at) >= pause or stopped != recent.stopped
        if not (is_due and (self._is_behind or stopped or recent.stopped)):
            return
        events = self._continued.events if self._continued else ()
        last_harm = self._continued.end if self._continued and not stopped else now
        until = max(recent.until, last_harm + SHOWN_SECONDS)
        self.value = replace(
            recent,
            until=min(until, now + SHOWN_SECONDS),
            events=joined_events((*recent.events, *events)),
            stopped=stopped,
            has_cluster_stop=has_cluster_stop,
        )
        self._unchecked.add_events(events)
        self._is_behind = False
        self._renewed_at = now

    def restore(self, stored: FailedIo, now: int) -> None:
        """Add what an earlier agent published."""
        if self._is_resumed and self.value:
            if stored.is_shown(now) and stored.end > self.value.end:
                self.value = replace(stored, unchecked=None)
        elif stored.is_shown(now):
            new, self.value = self.value, replace(stored, unchecked=None)
            if new:
                self.add(new, now)

    def note_published(self, now: int) -> None:
        """Note that the store still has the failures."""
        if self.value and now - (self.value.until - SHOWN_SECONDS) >= _ANNOUNCED_SECONDS:
            self._announced = self.value

    def prolong(self, now: int) -> None:
        """Begin the time again for which failures are shown, unless the store had them for long enough to be sent."""
        if self.value and self.value != self._announced:
            self.value = replace(self.value, until=now + SHOWN_SECONDS)

    def expire(self, now: int) -> None:
        """End the error after its time. The unchecked users stay."""
        if self.value and not (self.value.is_shown(now) or self.value.stopped or self._is_behind):
            self.value = self._continued = None
