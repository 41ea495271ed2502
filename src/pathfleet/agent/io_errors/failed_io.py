"""Notice when LUNs in use fail I/O, and remember it after their paths are back."""

from __future__ import annotations

import asyncio
from collections.abc import Collection, Iterable
from pathlib import Path

from msgspec import Struct, field
from msgspec.structs import replace

from pathfleet.agent.io_errors.failure_series import AllSeries, FailureSeries, Hit, SavedSeries
from pathfleet.agent.io_errors.failure_users import FailureUsers
from pathfleet.agent.io_errors.logged_errors import LoggedErrors, Progress, Stop
from pathfleet.agent.io_errors.path_losses import Loss, PathLosses
from pathfleet.agent.use.last_users import LastUsers
from pathfleet.core.doctor.mutes import Mute
from pathfleet.core.logs.failure import users_of
from pathfleet.core.logs.lun_errors import LunError
from pathfleet.core.report.failed_io import FailedIo, Unchecked
from pathfleet.core.report.log_events import Event
from pathfleet.core.report.node_reading import NodeReading
from pathfleet.core.report.users import Users
from pathfleet.system.maps.uevents import Uevent
from pathfleet.system.process.state_file import KeptFile


class _Content(Struct, frozen=True):
    """The file: the failures under way that have users, by WWID. `boot`: the kernel's id of that boot."""

    boot: str
    failures: dict[str, Loss]
    version: int = 1
    unchecked: Unchecked | None = None
    logged: Progress = Progress()
    recent: FailedIo | None = None
    failure_series: tuple[SavedSeries, ...] = field(default=(), name="tracks")

    def in_boot(self, boot: str) -> _Content:
        """Return what still holds in a boot. All errors of a later one are new."""
        if boot == self.boot:
            return self
        logged = self.logged if self.logged.judged_until is None else Progress(judged_until=0)
        apart = tuple(replace(series, recent=None) for series in self.failure_series)
        return _Content(boot, {}, unchecked=self.unchecked, logged=logged, failure_series=apart)


class Failures:
    """The failures of I/O on this node. `found` has those that ended lately and had users, and `logged` errors.

    With a `directory`, those under way outlast the agent. They end with the `boot`, as their users do.
    The `unchecked` users outlast both.
    """

    def __init__(self, directory: Path | None = None, boot: str = "") -> None:
        self._file = KeptFile(directory, "failing", _Content(boot, {}), if_damaged="leave", subject="failures")
        self._boot = boot
        state = self._file.content.in_boot(boot)
        self.logged = LoggedErrors(state.logged)
        self.last_users = LastUsers(directory, boot)
        self._users = FailureUsers()
        self.losses = PathLosses(state.failures, self._users)
        self._series = AllSeries(SavedSeries(0, state.unchecked, state.recent), state.failure_series, self._users)
        if boot and self._file.content.boot not in ("", boot):
            for series in self._series.all:
                series.unchecked.see_reboot()
        #: It is set at each reading while there is a recent failure.
        self.has_failed = asyncio.Event()

    @property
    def found(self) -> FailedIo | None:
        """The failure that is still an error."""
        return self._series.whole.recent.value

    @found.setter
    def found(self, failure: FailedIo | None) -> None:
        self._series.whole.recent.value = failure

    @property
    def published(self) -> FailedIo | None:
        """The value for the store."""
        return self._series.published

    @property
    def unchecked(self) -> AllSeries:
        """The series, which follow the users that need a check."""
        return self._series

    async def keep(self) -> None:
        """Write the failures under way and the unchecked users if they changed. Raises SettingsError, CannotTell."""
        whole = self._series.whole.saved
        apart = tuple(series.saved for series in self._series.apart)
        losses, progress = self.losses.with_users, self.logged.progress
        state = _Content(self._boot, losses, 1, whole.unchecked, progress, whole.recent, apart)
        await self._file.write(state)

    def hear(self, event: Uevent) -> None:
        """Add a uevent. A map can lose its last path and get one back between two readings."""
        self.losses.hear(event)
        self.last_users.hear(event)

    def hear_events(self, events: Iterable[Event], now: int) -> None:
        """Add new bound events of the journal. One of the next readings judges them."""
        self.logged.hear(events, now)

    def see_acknowledgment(self, now: int, *, is_acknowledged: bool, has_date: bool = False) -> None:
        """Note whether all recent failures are acknowledged. Only with a date does that cover errors that go on."""
        for series in self._series.all:
            series.recent.see_acknowledgment(now, is_acknowledged=is_acknowledged, has_date=has_date)
        self._recheck_stops(now)

    def see_mutes(self, node: str, mutes: Collection[Mute], now: int) -> None:
        """Note which recent failures of this `node` are acknowledged."""
        self._series.see_mutes(node, mutes, now)
        self._recheck_stops(now)

    def _recheck_stops(self, now: int) -> None:
        if any(self._is_acknowledged_before(stop, now) for stop in self.logged.stops.values()):
            self.logged.wants_users.set()

    def _is_acknowledged_before(self, stop: Stop, time: float) -> bool:
        series = self._series.last_with(stop.event.luns) or self._series.whole
        return series.is_acknowledged_before(time)

    def see(self, snapshot: NodeReading, users: Users | None, now: int) -> None:
        """Add a reading. `users` is None if they are unknown now."""
        pathless = self.losses.see(snapshot, users, now)
        self.last_users.see(snapshot)
        self.losses.forget_users(self.last_users.memory.released)
        errors = []
        for error, hit in self._counted(self.logged.take(now)):
            if not self.losses.claim(error, hit, now):
                errors.append(error)
        if ended := self.losses.end(snapshot, now):
            self._series.add_loss(ended, snapshot, now)
        self._see_errors(errors, snapshot, pathless, now)
        if self.found:
            self.has_failed.set()

    def _counted(self, errors: Iterable[LunError]) -> list[Hit]:
        """Return the errors that are more than a failed probe, each with its users."""
        exited = Users(users=tuple(self.last_users.failed_programs))
        latest = self.logged.users
        with_users = ((error, self._users.hit_by(error, latest) + users_of(error, exited)) for error in errors)
        return [(error, users) for error, users in with_users if error.counts(users)]

    def _see_errors(self, errors: list[LunError], snapshot: NodeReading, pathless: set[str], now: int) -> None:
        """Add errors and stopped file systems. A stop during an outage waits for its end."""
        read_at = self.logged.stops_read_at
        rechecked = [stop for stop in self.logged.stops.values() if self._is_acknowledged_before(stop, read_at)]
        self._add_errors(errors, snapshot, now)
        stops = []
        of_stops = []
        for stop in self.logged.stops.values():
            if self.found and stop.file_system.name in self.found.stopped:
                stops.append(stop)
                if stop in rechecked:  # it has outlasted the acknowledgment
                    of_stops += self.logged.errors_of(replace(stop, event=replace(stop.event, last=now)))
            elif pathless.isdisjoint(stop.event.luns):
                stops.append(stop)
                of_stops += self.logged.errors_of(stop)
        self._add_errors(of_stops, snapshot, now)
        _renew(self._series.whole, stops, now)
        for series in self._series.apart:
            _renew(series, [stop for stop in stops if self._series.last_with(stop.event.luns) is series], now)

    def _add_errors(self, errors: list[LunError], snapshot: NodeReading, now: int) -> None:
        if counted := self._counted(errors):
            self._users.note_instances(user for _, users in counted for user in users)
            self._series.add_errors(counted, snapshot, now)

    def without_users(self) -> set[str]:
        """Return the maps that may have a user, but no known one."""
        if self._users.known.by_open_devices:
            return set()
        maps = {each.map.uuid for device, each in self.losses.by_device.items() if device.startswith("dm-")}
        return maps.difference(*(user.luns for user in self._users.known.users))

    def see_open(self, wwids: Iterable[str]) -> None:
        """Add a look at the open maps."""
        working = (verdict.map.uuid for verdict in self.losses.by_device.values() if verdict.active)
        self._users.see_open(self.without_users().intersection(wwids), working)

    def restore(self, stored: FailedIo, now: int) -> None:
        """Add what an earlier agent published."""
        self._series.restore(stored, now, has_saved_state=self._file.was_read)

    def note_published(self, now: int) -> None:
        """Note that the store still has the failures."""
        for series in self._series.all:
            series.recent.note_published(now)

    def prolong(self, now: int) -> None:
        """Begin the time again for which failures are shown, unless the store had them for long enough to be sent."""
        for series in self._series.all:
            series.recent.prolong(now)

    def expire(self, now: int) -> None:
        """End the error after its time. The unchecked users stay."""
        self._series.expire(now)


def _renew(series: FailureSeries, stops: Collection[Stop], now: int) -> None:
    names = tuple(sorted({stop.file_system.name for stop in stops}))
    series.recent.renew(names, now, has_cluster_stop=any(stop.file_system.is_clustered for stop in stops))
