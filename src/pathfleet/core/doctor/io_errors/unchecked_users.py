"""The users whose I/O failed stay unchecked until an admin acknowledges that, or until they were restarted.

Only a new instance proves a restart. A guest that is absent may be hidden, hibernated, or on another node.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Collection, Iterable, Mapping
from functools import partial

from msgspec.structs import replace

from pathfleet.core.doctor.mutes import Mute
from pathfleet.core.doctor.problems.outputs import IO_FAILED
from pathfleet.core.matrix.column import Column
from pathfleet.core.report.examination import mark
from pathfleet.core.report.failed_io import FAILURES_KEPT, FailedIo, both, steady_name
from pathfleet.core.report.users import GROUP, GUEST, RESUMED, User, number_of
from pathfleet.core.use.reports import current_users


def identity(user: User) -> str:
    """Return a key of a user that stays the same when a guest of Proxmox VE gets another name."""
    return f"{user.kind} {number_of(user) or steady_name(user)}"


def node_mark(node: str, serial: str) -> str:
    """Return the mark with which an acknowledgment of any release covers all failures of a node."""
    return mark(f"{node} {serial}")


def series_mark(node: str, series: FailedIo) -> str:
    """Return the mark with which an acknowledgment covers one series of a node."""
    return node_mark(node, f"{series.serial} since {series.began}" if series.began else series.serial)


def acknowledged_marks(mutes: Iterable[Mute]) -> set[str]:
    """Return the marks in the acknowledgments of failed I/O."""
    acknowledgments = (mute for mute in mutes if mute.code == IO_FAILED and mute.accepted)
    return {sign for mute in acknowledgments for sign in mute.evidence}


def is_covered(marks: Collection[str], mutes: Iterable[Mute]) -> bool:
    """Return whether an acknowledgment has one of these marks."""
    return not acknowledged_marks(mutes).isdisjoint(marks)


def may_alert(columns: Mapping[str, Column]) -> bool:
    """Return whether the warning has an alert. One that was closed before an upgrade must not come back."""
    values = (column.published.failed_io for column in columns.values())
    return any(not value.unchecked.is_alert_closed for value in values if value and value.unchecked)


def without(failures: Iterable[FailedIo], is_over: Callable[[User], bool]) -> tuple[FailedIo, ...]:
    """Return the failures without some users. A failure ends with its last user."""
    remaining = []
    for failure in failures:
        users = tuple(user for user in failure.users if not is_over(user))
        if users or failure.cut:
            remaining.append(replace(failure, users=users))
    return tuple(remaining)


def without_explained_groups(failure: FailedIo) -> FailedIo:
    """Return a failure without the volume groups that have guests or mounts. Admins restart those, not the group."""
    explained = {wwid for user in failure.users if user.kind != GROUP for wwid in user.luns}
    users = (user for user in failure.users if user.kind != GROUP or user.luns.isdisjoint(explained))
    return replace(failure, users=tuple(users))


def with_failure(earlier: tuple[FailedIo, ...], new: FailedIo) -> tuple[FailedIo, ...]:
    """Return the failures with a further one. Each user is only in its last failure, with all its LUNs that failed."""
    earlier_luns = {identity(user): user.luns for failure in earlier for user in failure.users}
    users = tuple(replace(user, luns=user.luns.union(earlier_luns.get(identity(user), ()))) for user in new.users)
    hit_again = {identity(user) for user in users}
    last = FailedIo(new.start, new.end, 1, users, events=new.events, lost_paths=new.lost_paths)
    failures = [*without(earlier, lambda user: identity(user) in hit_again), last]
    if len(failures) > FAILURES_KEPT:
        first, second = failures[:2]
        failures[:2] = [replace(both(first, second), users=first.users + second.users, cut=first.cut + second.cut)]
    return tuple(failures)


def by_first_hit(new: FailedIo, earlier: Iterable[FailedIo], hit_at: int) -> list[FailedIo]:
    """Return a failure in parts, the oldest first. A user begins with its `earlier` failure, or else at `hit_at`."""
    starts = {identity(user): failure.start for failure in earlier for user in failure.users}
    by_start = defaultdict[int, list[User]](list)
    for user in new.users:
        by_start[starts.get(identity(user), hit_at)].append(user)
    return [replace(new, start=start, users=tuple(by_start[start])) for start in sorted(by_start)]


def is_new_instance(current: User, failed: User) -> bool:
    """Return whether a user has started afresh, and is not the instance whose I/O failed."""
    return current.instance not in ("", RESUMED, failed.instance)


class RunningGuests:
    """The guests of the nodes that report now."""

    def __init__(self, columns: Mapping[str, Column]) -> None:
        self._by_identity = defaultdict[str, dict[str, User]](dict)
        for node, report in current_users(columns.values()).items():
            for user in report.users:
                if user.kind == GUEST:
                    self._by_identity[identity(user)][node] = user

    def is_restarted_elsewhere(self, node: str, failed: User) -> bool:
        """Return whether a guest has left the node on which its I/O failed, and has booted on another one."""
        by_node = self._by_identity.get(identity(failed), {})
        if node in by_node:
            return False
        # two hosts of libvirt can have different guests of one name
        return any(guest.luns & failed.luns and is_new_instance(guest, failed) for guest in by_node.values())

    def unchecked(self, node: str, value: FailedIo) -> tuple[FailedIo, ...]:
        """Return the failures with unchecked users. A node that is down cannot remove the guests that left it."""
        failures = value.unchecked.failures if value.unchecked else ()
        return without(failures, partial(self.is_restarted_elsewhere, node))
