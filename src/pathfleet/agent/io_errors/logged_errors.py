"""Collect the errors of LUNs in the journal until their users are read, and follow stopped file systems."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.logs.kinds import MOUNT_CHANGED, STOPPED, STOPPED_SOMEWHERE, is_answer
from pathfleet.core.logs.lun_errors import LunError, are_near, lun_errors, shows_failure
from pathfleet.core.logs.tally import Tally
from pathfleet.core.report.log_events import Event
from pathfleet.core.report.users import FileSystem, Users

#: Errors wait at most this long for readings of the users and the maps.
_PATIENCE_SECONDS: Final = 8


class Stop(Struct, frozen=True):
    """A file system that has stopped, and is still mounted."""

    file_system: FileSystem
    event: Event


class Progress(Struct, frozen=True):
    """What outlasts the agent: the time of the last error that it has judged, and the `stops` by device."""

    judged_until: int | None = None
    stops: dict[str, Stop] = {}


class LoggedErrors:
    """Hands out each error once. `wants_users` is set while errors wait for a reading of the users."""

    def __init__(self, saved: Progress) -> None:
        self.wants_users = asyncio.Event()
        self.stops = dict(saved.stops)
        #: When the reading began that last confirmed the stops.
        self.stops_read_at = 0.0
        #: When the last reading of the maps began. Without this, it counts as current.
        self.maps_read_at: int | None = None
        self._judged_until = saved.judged_until
        #: Errors up to this time are from before the installation, or an earlier agent has judged them.
        self._old_until = saved.judged_until
        self._tally = Tally()
        self._reading: tuple[Users | None, float] = None, 0
        #: When the first and the last of the waiting errors were heard, and the time of their earliest message.
        self._first_heard: int | None = None
        self._last_heard = 0
        self._earliest: int | None = None
        #: By device, the stops that no reading has confirmed yet, with the time at which they were heard.
        self._unconfirmed: dict[str, tuple[Event, int]] = {}

    @property
    def progress(self) -> Progress:
        """The state to save."""
        return Progress(self._judged_until, dict(self.stops))

    @property
    def users(self) -> Users | None:
        """The last reading of the users."""
        return self._reading[0]

    def see_users(self, users: Users, began: float) -> None:
        """Take a reading that began at this time. Any thread may call it."""
        self._reading = users, began

    def hear(self, events: Iterable[Event], now: int) -> None:
        """Add bound events in the order of the log."""
        old_until = self._begin(now)
        if old_until > now:  # the clock was set back
            old_until = self._old_until = self._judged_until = now - _PATIENCE_SECONDS
        for event in events:
            if event.kind == MOUNT_CHANGED:
                self._hear_mount(event)
            if event.kind == STOPPED_SOMEWHERE:
                self.wants_users.set()
            if event.luns and (shows_failure(event) or is_answer(event)):
                self._tally.add(event)
            if event.luns and shows_failure(event):
                self._hear_harm(event, old_until, now)

    def _begin(self, now: int) -> int:
        """Return the time up to which errors are old, which the first agent of a node sets.

        It does so even if the journal is quiet, or the next agent would skip the errors between the two.
        """
        if self._old_until is None:
            self._old_until = self._judged_until = now - 1
        return self._old_until

    def _hear_mount(self, event: Event) -> None:
        self._unconfirmed.pop(event.device, None)
        stop = self.stops.get(event.device)
        if stop is None or stop.file_system.instance:
            return
        if (event.last or 0) > (stop.event.last or 0):
            del self.stops[event.device]

    def _hear_harm(self, event: Event, old_until: int, now: int) -> None:
        if event.kind == STOPPED and not event.is_over:
            self._unconfirmed[event.device] = event, now
            self.wants_users.set()
        if (event.last or now) <= old_until:
            return
        first = max(event.first or now, old_until + 1)
        self._earliest = min(self._earliest or first, first)
        self._first_heard = self._first_heard or now
        self._last_heard = now
        self.wants_users.set()

    def take(self, now: int) -> list[LunError]:
        """Return the new errors once they can be judged, and update the `stops`."""
        self._begin(now)
        if not self._is_ready(now):
            return []
        self._follow_stops()
        earliest = self._earliest
        if earliest is None:
            return []
        self._earliest = self._first_heard = None
        errors = []
        for error in lun_errors(self._tally.events()):
            harm = error.harm
            if (harm.last or now) >= earliest:
                new_part = replace(harm, first=max(harm.first or now, earliest))
                errors.append(replace(error, harm=new_part, counted_from=harm.first).without_old_answer())
        self._judged_until = max((error.harm.last or now for error in errors), default=self._judged_until)
        return errors

    def errors_of(self, stop: Stop) -> list[LunError]:
        """Return a stop with the errors that led to it, if those are too old for `take`."""
        events = [event for event in self._tally.events() if event.kind != STOPPED and are_near(event, stop.event)]
        errors = [error for error in lun_errors([*events, stop.event]) if error.lun in stop.event.luns]
        is_old = (stop.event.last or 0) <= (self._old_until or 0)
        return [error for error in errors if is_old or error.harm.kind == STOPPED]

    def _is_ready(self, now: int) -> bool:
        if self._first_heard is None:
            return True
        if abs(now - self._first_heard) >= _PATIENCE_SECONDS:
            return True
        has_users = self._reading[1] >= self._last_heard
        # only a later reading shows whether an error came from the loss of all paths
        has_maps = (self.maps_read_at or now) > self._first_heard
        return has_users and has_maps

    def _follow_stops(self) -> None:
        users, read_at = self._reading
        if users is None:
            return
        heard = {device: event for device, (event, heard_at) in self._unconfirmed.items() if heard_at <= read_at}
        for device in heard:
            del self._unconfirmed[device]
        stops = {}
        for current in users.file_systems:
            if current.is_stopped is False:
                continue
            device = current.device
            known = self.stops.get(device)
            if known and known.file_system.instance == current.instance:
                stops[device] = known
            elif device in heard:
                stops[device] = Stop(current, heard[device])
            elif current.stopped_at or current.is_stopped:
                time = current.stopped_at or int(read_at)
                stops[device] = Stop(current, Event(STOPPED, device, first=time, last=time, luns=current.luns))
        self.stops = stops
        self.stops_read_at = read_at
