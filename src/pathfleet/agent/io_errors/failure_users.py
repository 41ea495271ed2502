"""Who is hit when I/O to a LUN fails."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable
from typing import Final

from msgspec.structs import replace

from pathfleet.core.doctor.io_errors.unchecked_users import identity, without_explained_groups
from pathfleet.core.logs.failure import users_of
from pathfleet.core.logs.kinds import STOPPED
from pathfleet.core.logs.lun_errors import LunError
from pathfleet.core.report.failed_io import OPENERS, FailedIo
from pathfleet.core.report.users import GUEST, User, Users

_UNSEEN: Final = GUEST, "unknown guests"

#: The kinds and names of users.
Whom = frozenset[tuple[str, str]]


class FailureUsers:
    """The `known` users of this node's LUNs, and stand-ins for the others."""

    def __init__(self) -> None:
        self.known = Users()
        #: The last reported instance of each user during the failures under way.
        self._instances: dict[str, str] = {}
        #: The maps without a known user that are held open, and those that were open at the last look.
        self._open: set[str] = set()
        self._just_open: set[str] = set()

    def see_open(self, opened: set[str], working: Iterable[str]) -> None:
        """Add a look at the open maps without a known user.

        udev and LVM open every map for a moment, and hang in one that queues. So a map must be open twice with a path.
        """
        with_path = opened.intersection(working)
        self._open = (opened & self._open) | (with_path & self._just_open)
        self._just_open = with_path

    def by_lun(self, wwids: Iterable[str]) -> dict[str, Whom]:
        """Return the current users of these LUNs."""
        whom = defaultdict[str, set[tuple[str, str]]](set)
        for user in self.known.active:
            for wwid in user.luns:
                whom[wwid].add((user.kind, user.name))
        return {wwid: frozenset(whom[wwid] or self._stand_ins(wwid)) for wwid in wwids}

    def _stand_ins(self, wwid: str) -> set[tuple[str, str]]:
        unseen = {_UNSEEN} if self.known.unseen or self.known.cut else set()
        return unseen | {OPENERS} if wwid in self._open else unseen

    def hit_by(self, error: LunError, latest: Users | None) -> list[User]:
        """Return the users that an error can concern. `latest`: a reading that the store may not have yet."""
        known = latest or self.known
        if users := users_of(error, known):
            return users
        if error.counts(()) and error.harm.kind != STOPPED and (users := users_of(error, self.known)):
            return users  # they may have ended because of the error
        if error.lun in self._open:
            return [User(*OPENERS, frozenset([error.lun]))]
        return [User(*_UNSEEN, frozenset([error.lun]))] if known.unseen or known.cut else []

    def note_instances(self, users: Iterable[User]) -> None:
        """Remember which instances of these users a failure has hit."""
        self._instances |= {identity(user): user.instance for user in users}

    def forget_instances(self) -> None:
        """Drop them, because no failure is under way."""
        self._instances.clear()

    def to_check(self, failure: FailedIo) -> FailedIo:
        """Return a failure with the users that need a check, and their instances."""
        if not (self.known.unseen or self.known.cut):  # otherwise a group stands for its unknown guests
            failure = without_explained_groups(failure)
        users = tuple(replace(user, instance=self._instances.get(identity(user), "")) for user in failure.users)
        return replace(failure, users=users)
