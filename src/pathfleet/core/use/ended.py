"""The users that a failure may have ended. A program exits at its first I/O error, but it still needs its LUN.

A user has released a LUN only if it left while the LUN still worked. Otherwise it has ended. What is gone afterward
proves nothing: systemd unmounts a disk that vanishes, and multipathd flushes a closed map without paths.

A script removes a LUN sooner than the users are read again. So a user also counts as released, until a later reading
has it again, if

- its device was closed, unmounted or deactivated, and the LUN has outlasted that,
- the journal shows this order, as `order` describes, or
- its ZFS pool is exported at the first reading of the outage. A failure suspends a pool, but never exports it.

But a program on a raw device has ended if it left just after a failed read, however long the LUN outlasts that.

After a boot, the users of the last 15 minutes are `FORMER` users of each LUN that is not back.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Container, Iterable, Iterator, Mapping
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.maps.nvme import is_namespace
from pathfleet.core.report.node_reading import NodeReading
from pathfleet.core.report.users import FORMER, GROUP, GUEST, MOUNT, POOL, PROGRAM, User, Users

#: A shutdown can stop guests this long before the agent.
_RECENT_SECONDS: Final = 900
#: It can also log out this long before, so a LUN keeps its recent users for a while.
_SHUTDOWN_SECONDS: Final = 60
_UNKNOWN_USER: Final = "an unknown user"


class Memory(Struct, frozen=True):
    """The `last` reading, and when each recent user was last seen.

    `unusable`: since when each LUN is so. `released`: when each user was seen leaving working LUNs.
    `last_guests`: by WWID, the guest that used a namespace last.
    """

    last: Users = Users()
    seen_at: Mapping[User, float] = {}
    unusable: Mapping[str, float] = {}
    released: Mapping[User, float] = {}
    last_guests: Mapping[str, str] = {}

    @property
    def mounts(self) -> set[User]:
        """The mounts of the last reading, and the released ones."""
        return {_plain(user) for user in (*self.last.users, *self.released) if user.kind == MOUNT}

    def users_of(self, device: str | None) -> tuple[User, ...]:
        """Return the users of a device in the last reading."""
        return next((users for name, users in self.last.on_devices if name == device), ())

    def with_guests(self, base: User) -> set[User]:
        """Return a mount or a pool with the guests and programs on it, which must leave before it can."""
        key = base.kind, base.name
        shared = (users for _, users in self.last.on_devices if any((user.kind, user.name) == key for user in users))
        return {_plain(base), *(user for users in shared for user in users if user.kind in (GUEST, PROGRAM))}


def without_records(snapshot: NodeReading) -> Memory:
    """Return the first memory of an agent that cannot read its records. Each LUN that it lacks may have had users."""
    lacking = unusable_luns(snapshot).union(snapshot.gone, snapshot.nvme.gone if snapshot.nvme else ())
    return Memory(Users(ended=(User(FORMER, _UNKNOWN_USER, lacking),)))


def with_released(memory: Memory, users: Iterable[User], now: float) -> Memory:
    """Return the memory after these users have left their LUNs."""
    return replace(memory, released={**memory.released, **dict.fromkeys(users, now)})


def with_failed(memory: Memory, users: frozenset[User]) -> Memory:
    """Return the memory in which these users have ended, even if they seemed to leave in time."""
    released = {user: time for user, time in memory.released.items() if user not in users}
    return replace(memory, last=replace(memory.last, ended=(*memory.last.ended, *users)), released=released)


def raw_programs(reading: Users) -> set[User]:
    """Return the programs on devices without a file system."""
    raw = (users for _, users in reading.on_devices if not any(user.kind in (MOUNT, POOL) for user in users))
    return {user for users in raw for user in users if user.kind == PROGRAM}


def with_mounts(memory: Memory, places: Container[str], works: Callable[[str], bool], now: float) -> Memory:
    """Return the memory after a look at the mount points. `works` tells whether a LUN has outlasted that look."""
    released = dict(memory.released)
    for mount in memory.mounts:
        is_gone, was_gone = mount.name not in places, mount in memory.released
        if is_gone == was_gone or not all(map(works, mount.luns)):
            continue
        if is_gone:
            released |= dict.fromkeys(memory.with_guests(mount), now)
        else:
            del released[mount]
    return replace(memory, released=released)


def remembered(
    memory: Memory, current: Users, snapshot: NodeReading, now: float, failing: Iterable[str] = ()
) -> Memory:
    """Return the memory after a further reading, which began at the monotonic time `now`.

    `failing`: the LUNs that have just failed, which the snapshot may not show yet.
    """
    before, unusable = memory.last, unusable_luns(snapshot).union(failing)
    if snapshot.failing:  # a LUN is not back until a reading shows it
        unusable |= _luns_of(before.ended).union(memory.unusable).difference(snapshot.devices)
    memory = with_released(memory, _of_exported_pools(memory, current), now)
    unreleased = without_released(before, memory.released, unusable)
    last = with_ended(current, unreleased.users + unreleased.ended, unusable) if unusable else current

    present = _luns_by_user(current.users)
    released = {}
    for user, time in memory.released.items():
        is_back = time < now and not user.luns.isdisjoint(present[user.kind, user.name])
        if not is_back and now - time < _RECENT_SECONDS:
            released[user] = time

    since = {wwid: memory.unusable.get(wwid, now) for wwid in unusable}
    long_gone = {wwid for wwid, time in since.items() if now - time >= _SHUTDOWN_SECONDS}
    seen_at = {}
    for user, time in memory.seen_at.items():
        if now - time < _RECENT_SECONDS and (working := user.luns - long_gone):
            seen_at[replace(user, luns=working)] = time
    seen_at |= {_plain(user): now for user in last.users + last.ended if user.kind != GROUP}

    last_guests = _last_guests(memory.last_guests, current, snapshot)
    # also of working ones, because readers learn of a loss before the next reading
    idle = (wwid for wwid in last_guests if wwid in unusable or wwid not in current.used_luns)
    by_guest = _luns_by_user(User(GUEST, last_guests[wwid], frozenset([wwid])) for wwid in idle)
    last = replace(last, last_guests=tuple(User(*key, luns) for key, luns in by_guest.items()))
    return Memory(last, seen_at, since, released, last_guests)


def _last_guests(before: Mapping[str, str], current: Users, snapshot: NodeReading) -> dict[str, str]:
    """Return the guest that used each namespace last. An array can withdraw one without any step on the node."""
    guests = dict(before)
    if not snapshot.failing:
        expected = unusable_luns(snapshot).union(snapshot.devices)
        guests = {wwid: name for wwid, name in guests.items() if wwid in expected}
    for user in current.users:
        if user.kind == GUEST:
            guests |= dict.fromkeys(filter(is_namespace, user.luns), user.name)
    return guests


def without_released(reading: Users, released: Iterable[User], unusable: frozenset[str]) -> Users:
    """Return an earlier reading in which no user has the `unusable` LUNs that it has released."""
    left = _luns_by_user(released)

    def narrowed(users: Iterable[User]) -> Iterator[User]:
        for user in users:
            if luns := user.luns - (left[user.kind, user.name] & unusable):
                yield replace(user, luns=luns)

    last_guests = list(reading.last_guests)
    for user in reading.users:
        namespaces = frozenset(filter(is_namespace, user.luns & left[user.kind, user.name] & unusable))
        if user.kind == GUEST and namespaces:
            last_guests.append(User(GUEST, user.name, namespaces))
    users, ended = tuple(narrowed(reading.users)), tuple(narrowed(reading.ended))
    return replace(reading, users=users, ended=ended, last_guests=tuple(last_guests))


def _of_exported_pools(memory: Memory, current: Users) -> Iterator[User]:
    """Yield the pools that were exported since a reading at which their LUNs worked, with their guests."""
    for user in memory.last.users:
        if user.kind == POOL and user.name not in current.pools and user.luns.isdisjoint(memory.unusable):
            yield from memory.with_guests(user)


def _luns_by_user(users: Iterable[User]) -> defaultdict[tuple[str, str], frozenset[str]]:
    luns = defaultdict[tuple[str, str], frozenset[str]](frozenset)
    for user in users:
        luns[user.kind, user.name] |= user.luns
    return luns


def _plain(user: User) -> User:
    return User(user.kind, user.name, user.luns)


def _luns_of(users: Iterable[User]) -> frozenset[str]:
    return frozenset[str]().union(*(user.luns for user in users))


def with_ended(current: Users, before: Iterable[User], unusable: frozenset[str]) -> Users:
    """Return a reading with the users from `before` that have left `unusable` LUNs."""
    still_open = {(user.kind, user.name): user.luns for user in current.users}
    left = defaultdict[tuple[str, str], frozenset[str]](frozenset)
    for user in (*before, *current.ended):
        key = user.kind, user.name
        if user.kind != GROUP:
            left[key] |= (user.luns & unusable).difference(still_open.get(key, ()))
    return replace(current, ended=tuple(User(*key, luns) for key, luns in sorted(left.items()) if luns))


def unusable_luns(snapshot: NodeReading) -> frozenset[str]:
    """Return the LUNs that a node has lost, or to which it has no path."""
    pathless = (verdict.map.uuid for verdict in snapshot.luns.verdicts if not verdict.active)
    return frozenset((*snapshot.luns.gone, *pathless))
