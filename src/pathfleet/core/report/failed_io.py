"""The node key `pathfleet-failed-io`: the users of LUNs that failed I/O although they have a path now.

A node has this value only after such a failure. It outlasts the failure, so that every reader learns of it.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable
from typing import Final

import msgspec
from msgspec import Raw, Struct
from msgspec.structs import replace

from pathfleet.core.report import users
from pathfleet.core.report.log_events import Event
from pathfleet.core.report.users import MOUNT, User
from pathfleet.core.wire import wire
from pathfleet.core.wire.wire import Content, Count, Time

KEY: Final = "pathfleet-failed-io"
VERSION: Final = 1
_SERIES_VERSION: Final = 1
#: A failure is an error for this time after the store has it.
SHOWN_SECONDS: Final = 900
#: Unchecked users keep the times of this many failures. Earlier ones are joined.
FAILURES_KEPT: Final = 8
#: The kinds and names that stand for the user of a request if none is known. They are no real mounts.
UNKNOWN_USER: Final = MOUNT, "whatever uses the LUN"
OPENERS: Final = MOUNT, "programs with an open map"
STAND_INS: Final = UNKNOWN_USER, OPENERS
#: The bytes of an unchecked failure without room for its users, and those of the whole value without any user.
_FAILURE_BYTES: Final = 150
_ENVELOPE: Final = 300 + FAILURES_KEPT * _FAILURE_BYTES
#: The room for the events and stopped file systems of the recent failure, and that for all unchecked ones.
_LOGGED_BYTES: Final = 4096
#: The room for the time that a value gets when it is written.
_STAMP_BYTES: Final = 40


class Unchecked(Struct, frozen=True):
    """The `failures` with the users that are neither acknowledged nor restarted, the oldest first.

    `serial`: as `FailedIo.serial` was after the last one.
    `is_alert_closed`: their alert has ended, and must not begin again.
    """

    serial: str
    failures: tuple[FailedIo, ...]
    is_alert_closed: bool = False


class FailedIo(Struct, frozen=True):
    """I/O failed `times` times from `start` to `end`, which counts `until` a time. All are epoch seconds of the node.

    `users` have only the LUNs that failed. `cut`: the number of those without room in the value.
    `last`: the last of several failures alone.
    `unchecked` outlasts `until`.
    `events`: the messages that show it. While errors go on, only they and `until` change. `stopped`: the file systems
    that are still stopped. `lost_paths`: one of the LUNs had no path.
    `has_cluster_stop`: one of the `stopped` is GFS2 or OCFS2.
    `failure_series`: the same failures apart, in one series for each reason and array.
    `began`: the start of a series, which tells it from the others of its node.
    """

    start: int
    end: int
    times: int
    users: tuple[User, ...]
    until: int = 0
    cut: int = 0
    last: FailedIo | None = None
    unchecked: Unchecked | None = None
    events: tuple[Event, ...] = ()
    stopped: tuple[str, ...] = ()
    lost_paths: bool = True
    has_cluster_stop: bool = False
    began: int = 0
    failure_series: tuple[FailedIo, ...] = msgspec.field(default=(), name="tracks")

    @property
    def all_series(self) -> tuple[FailedIo, ...]:
        """Its `failure_series`. A value without any is its own only series."""
        return self.failure_series or (self,)

    @property
    def luns(self) -> frozenset[str]:
        """The LUNs that failed."""
        return frozenset[str]().union(*(user.luns for user in self.users))

    @property
    def stages(self) -> tuple[FailedIo, ...]:
        """The failure itself, unless it only holds unchecked ones, and those."""
        if self.unchecked is None:
            return (self,)
        return (self, *self.unchecked.failures) if self.until else self.unchecked.failures

    @property
    def all_luns(self) -> frozenset[str]:
        """The LUNs of all its `stages`."""
        return frozenset[str]().union(*(failure.luns for failure in self.stages))

    @property
    def suspended_pools(self) -> tuple[str, ...]:
        """The ZFS pools among the `stopped`. All others are paths."""
        return tuple(name for name in self.stopped if not name.startswith("/"))

    @property
    def latest(self) -> int:
        """The time of the last known error."""
        return max([self.end, *(event.last or 0 for event in self.events if event.is_dated)])

    @property
    def serial(self) -> str:
        """A text that changes with each further failure. Acknowledgments of all releases depend on its form."""
        return self.unchecked.serial if self.unchecked else f"{self.end} {self.times} {len(self.users)}"

    def is_shown(self, now: float) -> bool:
        """Return whether it is still an error. The agent may be gone, and its clock may have been far ahead."""
        return 0 < self.until - now <= SHOWN_SECONDS + wire.STALE


def with_one_stand_in(users: Iterable[User]) -> list[User]:
    """Return the users in their order. Beside the wider stand-in, the other one gets its name."""
    given = list(users)
    if all((user.kind, user.name) != UNKNOWN_USER for user in given):
        return given
    return [User(*UNKNOWN_USER, user.luns) if (user.kind, user.name) == OPENERS else user for user in given]


def steady_name(user: User) -> str:
    """Return the name of a user, and the same for all stand-ins, because one can replace the other."""
    return UNKNOWN_USER[1] if (user.kind, user.name) in STAND_INS else user.name


def joined_users(users: Iterable[User]) -> tuple[User, ...]:
    """Return each user once, with all its LUNs."""
    luns = defaultdict[tuple[str, str], set[str]](set)
    for user in with_one_stand_in(users):
        luns[user.kind, user.name] |= user.luns
    return tuple(User(*whom, frozenset(luns[whom])) for whom in sorted(luns))


def joined_events(events: Iterable[Event]) -> tuple[Event, ...]:
    """Return one event for each kind and code. A later one may include an earlier one, so counts are not added."""
    joined: dict[tuple[str, str], Event] = {}
    for event in events:
        earlier = joined.get((event.kind, event.code), event)
        joined[event.kind, event.code] = Event(
            event.kind,
            earlier.device,
            event.code,
            count=max(earlier.count, event.count),
            first=min(filter(None, (earlier.first, event.first)), default=None),
            last=max(filter(None, (earlier.last, event.last)), default=None),
            luns=tuple(sorted({*earlier.luns, *event.luns})),
        )
    return tuple(joined.values())


def both(old: FailedIo, new: FailedIo) -> FailedIo:
    """Return two failures as one."""
    return FailedIo(
        start=min(old.start, new.start),
        end=max(old.end, new.end),
        times=1,
        users=joined_users((*old.users, *new.users)),
        events=joined_events((*old.events, *new.events)),
        stopped=old.stopped,
        has_cluster_stop=old.has_cluster_stop,
        lost_paths=old.lost_paths or new.lost_paths,
    )


class _Logged(Struct, frozen=True, rename="kebab", omit_defaults=True):
    events: tuple[Event, ...]
    stopped: tuple[str, ...] = ()
    lost_paths: bool = False
    has_cluster_stop: bool = False


class _Last(Struct, frozen=True):
    start: Time
    users: Raw


class _Failure(Struct, frozen=True, omit_defaults=True):
    start: Time
    end: Time
    users: Raw
    logged: _Logged | None = None


class _Unchecked(Struct, frozen=True, rename="kebab"):
    serial: str
    failures: tuple[_Failure, ...]
    alert_closed: bool = False


class _StoredSeries(Struct, frozen=True):
    version: int
    values: tuple[Raw, ...] = ()


class _Value(Struct, frozen=True):
    version: int
    start: Time
    end: Time
    times: Count
    until: Time
    users: Raw
    last: _Last | None = None
    unchecked: _Unchecked | None = None
    logged: _Logged | None = None
    began: Time = 0
    tracks: _StoredSeries | None = None


def content(found: FailedIo) -> Content:
    """Return the content of the key. It has the series only if all of them fit."""
    whole = _content(found)
    if not found.failure_series:
        return whole
    values = tuple(Raw(msgspec.json.encode(_content(series), order="sorted")) for series in found.failure_series)
    with_series = {**whole, "tracks": _StoredSeries(_SERIES_VERSION, values)}
    return with_series if len(msgspec.json.encode(with_series)) < wire.VALUE_LIMIT - _STAMP_BYTES else whole


def _content(found: FailedIo) -> dict[str, object]:
    # the serial counts the users that have room, so their room must not depend on `unchecked`
    limit = wire.VALUE_LIMIT - _ENVELOPE - (2 * _LOGGED_BYTES if found.events else 0)
    whom = users.encode(found.users, 0, limit=limit)
    last = _Last(found.last.start, Raw(users.encode(found.last.users, 0))) if found.last else None
    value = msgspec.structs.asdict(_Value(VERSION, found.start, found.end, found.times, found.until, Raw(whom), last))
    del value["tracks"], value["began"]
    if found.began:
        value["began"] = found.began
    room = wire.VALUE_LIMIT - _ENVELOPE - len(whom)
    if logged := _encode_logged(found, _LOGGED_BYTES):
        value["logged"] = logged
        room -= _LOGGED_BYTES
    else:
        del value["logged"]
    if last and len(last.users) <= room:
        room -= len(last.users)
    else:
        del value["last"]
    if found.unchecked:
        value["unchecked"] = _encode_unchecked(found.unchecked, room)
    else:
        del value["unchecked"]
    return value


def _encode_unchecked(unchecked: Unchecked, room: int) -> _Unchecked:
    """Return the stored form. The oldest failures get room first, because the value has the recent users anyway."""
    failures = []
    for failure in unchecked.failures:
        logged = _encode_logged(failure, min(room, _LOGGED_BYTES // len(unchecked.failures)))
        room += _FAILURE_BYTES - len(msgspec.json.encode(_Failure(failure.start, failure.end, Raw(b"0"), logged)))
        encoded = users.encode(failure.users, 0, limit=room)
        room -= len(encoded)
        failures.append(_Failure(failure.start, failure.end, Raw(encoded), logged))
    return _Unchecked(unchecked.serial, tuple(failures), unchecked.is_alert_closed)


def _encode_logged(failure: FailedIo, room: int) -> _Logged | None:
    """Return what messages show of a failure. Where room is short, all its lists are cut."""
    for most in (100, 30, 10, 3, 1) if failure.events else ():
        events = tuple(replace(event, luns=event.luns[:most]) for event in failure.events[:most])
        logged = _Logged(events, failure.stopped[:most], failure.lost_paths, failure.has_cluster_stop)
        if len(msgspec.json.encode({"logged": logged})) <= room:
            return logged
    return None


def _with_logged(failure: FailedIo, logged: _Logged | None) -> FailedIo:
    if logged is None:
        return failure
    return replace(
        failure,
        events=logged.events,
        stopped=logged.stopped,
        lost_paths=logged.lost_paths,
        has_cluster_stop=logged.has_cluster_stop,
    )


def _decode_unchecked(stored: _Unchecked) -> Unchecked:
    failures = []
    for failure in stored.failures:
        decoded = users.decode(bytes(failure.users))
        plain = FailedIo(failure.start, failure.end, 1, decoded.users, cut=decoded.cut)
        failures.append(_with_logged(plain, failure.logged))
    return Unchecked(stored.serial, tuple(failures), stored.alert_closed)


_decoder = msgspec.json.Decoder(_Value)


def decode(value: bytes) -> FailedIo:
    """Decode the value. Raises Malformed."""
    found = wire.read(_decoder, value, KEY)
    if found.tracks is None or found.tracks.version != _SERIES_VERSION:
        return _decoded(found)
    series = (_decoded(wire.read(_decoder, bytes(raw), KEY)) for raw in found.tracks.values)
    return replace(_decoded(found), failure_series=tuple(series))


def _decoded(found: _Value) -> FailedIo:
    whom = users.decode(bytes(found.users))
    last = None
    if found.last:
        own = users.decode(bytes(found.last.users))
        last = FailedIo(found.last.start, found.end, 1, own.users, cut=own.cut)
    unchecked = _decode_unchecked(found.unchecked) if found.unchecked and found.unchecked.failures else None
    plain = FailedIo(found.start, found.end, found.times, whom.users, found.until, whom.cut, last, unchecked)
    return _with_logged(replace(plain, began=found.began), found.logged)
