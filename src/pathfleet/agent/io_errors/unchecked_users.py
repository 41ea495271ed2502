"""Keep the users of this node whose I/O failed, until they are acknowledged or restarted."""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable, Mapping
from functools import partial

from msgspec.structs import replace

from pathfleet.core.doctor.io_errors.unchecked_users import (
    RunningGuests,
    identity,
    is_covered,
    is_new_instance,
    with_failure,
    without,
)
from pathfleet.core.doctor.mutes import FOREVER, Mute
from pathfleet.core.matrix.column import Column
from pathfleet.core.report.failed_io import SHOWN_SECONDS, STAND_INS, FailedIo, Unchecked, joined_events, joined_users
from pathfleet.core.report.log_events import Event
from pathfleet.core.report.users import GROUP, GUEST, User, Users


class UncheckedUsers:
    """Follows them. `value` is None without any."""

    def __init__(self, value: Unchecked | None) -> None:
        self.value = value
        #: The users that were not read since their failure. Their instance comes from a report, and may be outdated.
        self._unread: set[str] = set()
        #: When an acknowledgment without a date was first seen.
        self.acknowledged_at: float | None = None

    @property
    def users(self) -> list[User]:
        """The users of all failures."""
        return [user for failure in self.value.failures for user in failure.users] if self.value else []

    def see_acknowledgment(self, now: float, *, is_acknowledged: bool) -> None:
        """Note whether the failures are acknowledged without a date."""
        if not is_acknowledged:
            self.acknowledged_at = None
        elif self.acknowledged_at is None:
            self.acknowledged_at = now

    def add(self, failure: FailedIo, serial: str) -> None:
        """Add a failure that has just ended. It does not bring back acknowledged users."""
        earlier = self.value.failures if self.value and self.acknowledged_at is None else ()
        self.value = Unchecked(serial, with_failure(earlier, failure))
        self._unread.update(map(identity, failure.users))
        self.acknowledged_at = None

    def lacks(self, users: Iterable[User]) -> bool:
        """Return whether one of these guests, mounts or pools has not failed yet, or was restarted since."""
        known = set(map(identity, self.users))
        named = (user for user in users if user.kind != GROUP and (user.kind, user.name) not in STAND_INS)
        return not known or not known.issuperset(map(identity, named))

    def add_events(self, events: tuple[Event, ...]) -> None:
        """Add the messages of errors that go on to the failures of their LUNs."""
        if self.value is None:
            return
        failures = []
        for failure in self.value.failures:
            own = [event for event in events if not failure.luns.isdisjoint(event.luns)]
            failures.append(replace(failure, events=joined_events((*failure.events, *own))))
        self.value = replace(self.value, failures=tuple(failures))

    def see_reboot(self) -> None:
        """Drop the users that end with their host. Guests may have migrated before it."""
        self._drop(lambda user: user.kind != GUEST)

    def see_users(self, reading: Users) -> None:
        """Drop the users that a fresh reading shows as restarted."""
        if self.value is None:
            return
        running = {identity(user): user for user in reading.users}

        def with_instance(user: User) -> User:
            current = running.get(identity(user))
            is_unsure = not user.instance or identity(user) in self._unread
            return replace(user, instance=current.instance) if current and is_unsure else user

        failures = (
            replace(failure, users=tuple(map(with_instance, failure.users))) for failure in self.value.failures
        )
        self.value = replace(self.value, failures=tuple(failures))
        self._unread.clear()
        self._drop(lambda user: is_new_instance(running.get(identity(user), user), user))

    def see_cluster(
        self, node: str, columns: Mapping[str, Column], mutes: Iterable[Mute], now: float, marks: Collection[str]
    ) -> None:
        """Drop the users that are acknowledged with one of the `marks`, or restarted on another node.

        Without a view, `columns` is empty.
        """
        if self.value is None:
            return
        if not is_covered(marks, (mute for mute in mutes if mute.until == FOREVER)):
            self.acknowledged_at = None
        elif not columns:
            self.value = None
        elif self.acknowledged_at is None:
            self.acknowledged_at = now
        elif now - self.acknowledged_at >= SHOWN_SECONDS:
            self.value = None
        self._drop(partial(RunningGuests(columns).is_restarted_elsewhere, node))

    def drop(self, users: Iterable[User]) -> None:
        """Drop the users that are among these with all their LUNs."""
        luns = {identity(user): user.luns for user in joined_users(users)}
        self._drop(lambda user: identity(user) in luns and user.luns <= luns[identity(user)])

    def _drop(self, is_over: Callable[[User], bool]) -> None:
        if self.value:
            failures = without(self.value.failures, is_over)
            self.value = replace(self.value, failures=failures) if failures else None
