"""Make failed I/O of the errors of LUNs, and tell a further failure from one that goes on."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from msgspec.structs import replace

from pathfleet.core.logs.kinds import ABOVE_LUN, is_answer
from pathfleet.core.logs.lun_errors import LunError
from pathfleet.core.report.failed_io import STAND_INS, UNKNOWN_USER, FailedIo, joined_events, joined_users
from pathfleet.core.report.users import User, Users


def users_of(error: LunError, known: Users) -> list[User]:
    """Return the known users that an error can concern, each with only its LUN."""
    users = [replace(user, luns=frozenset([error.lun])) for user in known.active if error.lun in user.luns]
    if error.harm.kind not in ABOVE_LUN:
        return users
    for file_system in known.file_systems:
        if file_system.device == error.harm.device:
            return [user for user in users if (user.kind, user.name) in file_system.users]
    return users


def failure_of(errors: Sequence[tuple[LunError, Iterable[User]]]) -> FailedIo:
    """Return errors with their users as one failure. Its times are 0 if they have no date."""
    users = [user for _, hit in errors for user in hit]
    unexplained = {error.lun for error, _ in errors}.difference(*(user.luns for user in users))
    if unexplained:
        users.append(User(*UNKNOWN_USER, frozenset(unexplained)))
    dated = [error.harm for error, _ in errors if error.harm.is_dated]
    start = min((harm.first or 0 for harm in dated), default=0)
    end = max((harm.last or 0 for harm in dated), default=0)
    events = joined_events(event for error, _ in errors for event in error.events)
    return FailedIo(start=start, end=end, times=1, users=joined_users(users), events=events, lost_paths=False)


def adds_to(known: FailedIo, new: FailedIo) -> bool:
    """Return whether a failure has a further user, LUN or reason."""
    return not (new.luns <= known.luns and _uses(new) <= _uses(known) and _reasons(new) <= _reasons(known))


def fails_differently(known: FailedIo, new: FailedIo) -> bool:
    """Return whether requests fail without a reason and with a further status, which no known reason explains."""
    return not _reasons(new) and not _statuses(new) <= _statuses(known)


def _statuses(failure: FailedIo) -> set[str]:
    return {event.code for event in failure.events if event.kind == "request-failed"}


def _uses(failure: FailedIo) -> set[tuple[str, str, str]]:
    named = (user for user in failure.users if (user.kind, user.name) not in STAND_INS)
    return {(user.kind, user.name, lun) for user in named for lun in user.luns}


def _reasons(failure: FailedIo) -> set[tuple[str, str]]:
    answers = (event for event in failure.events if is_answer(event))
    return {(answer.kind, lun) for answer in answers for lun in answer.luns}
