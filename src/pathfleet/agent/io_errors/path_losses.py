"""Follow the LUNs that fail I/O because they have lost all paths."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Mapping
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.agent.io_errors.failure_users import FailureUsers, Whom
from pathfleet.agent.use.publisher import READ_SECONDS
from pathfleet.core.logs.kinds import PATH_LEFT
from pathfleet.core.logs.lun_errors import LunError
from pathfleet.core.maps.health import Health, Verdict, seconds_left, waiting
from pathfleet.core.report.failed_io import UNKNOWN_USER, FailedIo, joined_users
from pathfleet.core.report.log_events import Event
from pathfleet.core.report.node_reading import NodeReading
from pathfleet.core.report.users import GROUP, User, Users
from pathfleet.system.maps.uevents import LOST, Uevent

#: After a longer time without a reading, it is unknown whether a path returned before the queueing ran out.
_WATCHED_SECONDS: Final = 12
#: A user that began just before a loss is reported within this time.
_LATE_SECONDS: Final = READ_SECONDS + _WATCHED_SECONDS


class Loss(Struct, frozen=True):
    """The time in which one LUN failed I/O, and its users."""

    start: int
    end: int | None = None
    whom: Whom = frozenset()


class PathLosses:
    """The losses under way, by WWID. `by_device` has the LUNs of the last reading."""

    def __init__(self, saved: Mapping[str, Loss], users: FailureUsers) -> None:
        self._losses = dict(saved)
        self._users = users
        self._pathless: set[str] = set()
        #: The LUNs whose disk was removed during their loss.
        self._removed: set[str] = set()
        #: When each LUN last failed I/O for lack of a path.
        self._pathless_at: dict[str, int] = {}
        self._luns: NodeReading | None = None
        self.by_device: dict[str, Verdict] = {}
        self._seen_at = 0
        #: When the queueing of maps without a path runs out.
        self._deadlines: dict[str, int] = {}
        #: By device, whether its paths work: by the uevents since the last reading, and those during it.
        self._heard: defaultdict[str, dict[str, bool]] = defaultdict(dict)
        self._heard_before: Mapping[str, Mapping[str, bool]] = {}
        #: The LUNs that failed I/O since the last reading, which the next one may not show.
        self._between: set[str] = set()
        #: Those of them for which no uevent has announced a path again. The next reading can be older than their loss.
        self._not_back: set[str] = set()
        #: By the name of a map, when multipathd last logged that it has a path.
        self._logged_paths: dict[str, int] = {}

    @property
    def with_users(self) -> dict[str, Loss]:
        """The losses that must outlast the agent."""
        return {wwid: loss for wwid, loss in self._losses.items() if loss.whom}

    def hear(self, event: Uevent) -> None:
        """Add a uevent. A map can lose its last path and get one back between two readings."""
        if event == LOST:
            self._heard, self._heard_before = defaultdict(dict), {}
        if not (event.from_kernel and event.path and (verdict := self.by_device.get(event.device or ""))):
            return
        map_ = verdict.map
        self._heard[map_.sysfs][event.path] = event.dm_action != "PATH_FAILED"
        read = {path.dev: path.dm_st == "active" for group in map_.path_groups for path in group.paths}
        works = {**read, **self._heard_before.get(map_.sysfs, {}), **self._heard[map_.sysfs]}
        if event.valid_paths or any(works.values()):  # a reload activates paths without a uevent for each
            self._not_back.discard(map_.uuid)
        elif event.path in read and not _holds(verdict):
            self._between.add(map_.uuid)
            self._not_back.add(map_.uuid)

    def has_unwatched_end(self, luns: NodeReading, now: int) -> bool:
        """Return whether a reading ends a loss that can have ended long before, as after a restart of the agent."""
        if now - self._seen_at <= _WATCHED_SECONDS:
            return False
        lasting = {wwid for wwid, loss in self._losses.items() if loss.end is None}
        return any(lun.active and lun.map.uuid in lasting for lun in luns.verdicts)

    def hear_paths(self, events: Iterable[Event]) -> None:
        """Add events of the journal, which date the end of a loss that was not watched."""
        self._logged_paths |= {event.device: event.last or 0 for event in events if event.kind == PATH_LEFT}

    def _end_unwatched(self, luns: NodeReading, now: int) -> None:
        """End the losses of maps that have a path again, at the time that multipathd has logged."""
        for lun in luns.verdicts:
            loss = self._losses.get(lun.map.uuid)
            logged_at = self._logged_paths.get(lun.map.name, 0)
            if lun.active and loss and loss.end is None and max(loss.start, self._seen_at) < logged_at <= now:
                self._losses[lun.map.uuid] = replace(loss, end=logged_at)

    def see(self, snapshot: NodeReading, users: Users | None, now: int) -> set[str]:
        """Add a reading, and return the LUNs without a path. `users` is None if they are unknown now."""
        luns = snapshot.luns
        if self.has_unwatched_end(luns, now):
            self._end_unwatched(luns, now)
        gone = snapshot.nvme.gone if snapshot.nvme and not snapshot.nvme.failing else {}
        pathless = {lun.map.uuid: lun for lun in luns.verdicts if not lun.active}
        vanished = self._seen_last_time(gone)
        self._begin(self._failing_without_path(pathless, now) | vanished | self._between, now)
        self._name(vanished)  # the next users lack these LUNs
        self._users.known = users or self._users.known
        self._name(self._of_same_disks(luns))
        self._pathless_at |= {wwid: now for wwid, loss in self._losses.items() if loss.end is None}
        self._pathless = set(pathless)
        if self._luns is None or luns.verdicts is not self._luns.verdicts:
            self._luns = luns
            self.by_device = {lun.map.sysfs: lun for lun in luns.verdicts}
        self._deadlines = {wwid: now + left for wwid, lun in pathless.items() if (left := seconds_left(lun))}
        self._heard_before = self._heard
        self._heard = defaultdict(dict)
        self._between = set()
        self._seen_at = now
        return {*pathless, *gone}

    def _seen_last_time(self, wwids: Collection[str]) -> set[str]:
        """Return those LUNs that the last reading had."""
        if not (self._luns and wwids):
            return set()
        return {lun.map.uuid for lun in self._luns.verdicts}.intersection(wwids)

    def _failing_without_path(self, pathless: Mapping[str, Verdict], now: int) -> set[str]:
        """Return the LUNs that fail I/O now, and those whose queueing ran out before a path returned."""
        failing = {wwid for wwid, lun in pathless.items() if lun.health is Health.FAILED and not _holds(lun)}
        if now - self._seen_at > _WATCHED_SECONDS:
            return failing
        return failing | {wwid for wwid, end in self._deadlines.items() if end <= now and wwid not in pathless}

    def _begin(self, wwids: Iterable[str], now: int) -> None:
        """Begin a loss for each of these LUNs, unless it has one under way."""
        for wwid in wwids:
            if wwid not in self._losses or self._losses[wwid].end is not None:
                self._losses[wwid] = Loss(now)
                self._removed.discard(wwid)

    def _of_same_disks(self, luns: NodeReading) -> set[str]:
        """Return the LUNs with a loss, except those that work again as a new disk. Its users came after the loss."""
        self._removed = {wwid for wwid in self._losses if wwid in self._removed or wwid in luns.gone}
        if not self._removed:
            return set(self._losses)
        working = {each.map.uuid for each in luns.verdicts if each.active}
        return self._losses.keys() - (self._removed & working)

    def _name(self, wwids: Collection[str]) -> None:
        """Add the current users to the losses of these LUNs."""
        if not wwids:
            return
        self._users.note_instances(self._users.known.users)
        for wwid, whom in self._users.by_lun(wwids).items():
            loss = self._losses[wwid]
            self._losses[wwid] = replace(loss, whom=loss.whom | whom)

    def forget_users(self, released: Iterable[User]) -> None:
        """Take these users from the losses of LUNs that they had left before, and volume groups with the last one."""
        for user in released:
            for wwid in user.luns.intersection(self._losses):
                loss = self._losses[wwid]
                others = loss.whom - {(user.kind, user.name)}
                if others != loss.whom:
                    is_used = any(kind != GROUP for kind, _ in others)
                    self._losses[wwid] = replace(loss, whom=others if is_used else frozenset())

    def claim(self, error: LunError, users: Iterable[User], now: int) -> bool:
        """Take an error if a loss explains it, and return whether one does. It proves that the LUN has a user."""
        if not error.fits_lost_paths:
            return False
        if error.lun in self._pathless:
            self._losses.setdefault(error.lun, Loss(now))
            self._pathless_at[error.lun] = now
        pathless_at = self._pathless_at.get(error.lun)
        if pathless_at is None or (error.harm.last or 0) > pathless_at + _WATCHED_SECONDS:
            return False
        if loss := self._losses.get(error.lun):
            whom = loss.whom.union((user.kind, user.name) for user in users)
            self._losses[error.lun] = replace(loss, whom=whom or frozenset([UNKNOWN_USER]))
        return True

    def end(self, snapshot: NodeReading, now: int) -> FailedIo | None:
        """End and return the losses of LUNs that have a path again, and forget the LUNs that left the node."""
        if not self._losses:
            self._users.forget_instances()
            return None
        active = {each.map.uuid: each.active for each in snapshot.luns.verdicts}
        active |= dict.fromkeys(self._not_back, 0)
        self._not_back.clear()
        ended, left = dict[str, Loss](), dict[str, Loss]()
        for wwid, each in self._losses.items():
            loss = replace(each, end=now) if each.end is None and active.get(wwid) else each
            if loss.end is None:
                left |= {wwid: loss} if wwid in active or wwid in snapshot.luns.gone or snapshot.failing else {}
            elif loss.whom:
                ended[wwid] = loss
            elif 0 <= now - loss.start < _LATE_SECONDS:
                left[wwid] = loss
        self._losses = left
        if not ended:
            return None
        start = min(loss.start for loss in ended.values())
        users = (User(*user, frozenset([wwid])) for wwid, loss in ended.items() for user in loss.whom)
        return FailedIo(start, max(loss.end or now for loss in ended.values()), 1, joined_users(users))


def _holds(verdict: Verdict) -> bool:
    """Return whether I/O waits if the map has no path."""
    return waiting(verdict.map) is not None or verdict.map.dm_st == "suspend"
