"""The failed I/O in the log of a capture, as an agent would have published it."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Final

from msgspec.structs import replace

from pathfleet.core.logs.clock import scale_of
from pathfleet.core.logs.failure import failure_of, users_of
from pathfleet.core.logs.kinds import (
    MOUNT_CHANGED,
    NOT_SERVING,
    RESERVED,
    STOPPED,
    STOPPED_SOMEWHERE,
    UNREAD_ERROR,
    kind_of,
)
from pathfleet.core.logs.lun_errors import LunError, are_near, is_unsupported, may_be_optional, possible_errors
from pathfleet.core.maps.health import Facts, Verdict, judge_all
from pathfleet.core.report.failed_io import SHOWN_SECONDS, FailedIo, Unchecked, joined_events
from pathfleet.core.report.log_events import Event
from pathfleet.core.report.node_reading import NodeReading
from pathfleet.core.report.users import User
from pathfleet.features.audit.bundle.model import Capture, LunMount
from pathfleet.features.audit.bundle.users import users_in

#: Up to the first age, failed I/O is an error. Up to the second, it is a warning.
_RECENT_SECONDS: Final = 3600
_WARNED_SECONDS: Final = 7 * 86_400

_Hit = tuple[LunError, list[User]]


def failed_io_of(capture: Capture, snapshot: NodeReading, now: int) -> FailedIo | None:
    """Return the recent errors, with the earlier ones as unchecked. `now` is the time of the audit's view."""
    if not (capture.log or capture.stops):
        return None
    log = _Log(capture, capture.log.events, capture.log.as_of) if capture.log else _Log(capture, (), None)
    recent, earlier = log.hits(_pathless(snapshot.luns.verdicts))
    unchecked = Unchecked("audit", (log.failure(earlier),)) if earlier else None
    if recent:
        return replace(log.failure(recent), until=now + SHOWN_SECONDS, unchecked=unchecked)
    return FailedIo(0, 0, 1, (), unchecked=unchecked) if unchecked else None


def unjudged_harm(capture: Capture) -> tuple[Event, ...]:
    """Return the recent harm that may have reached a user of a LUN, unless the capture shows such an error anyway."""
    if capture.log is None or capture.unread or not capture.luns:
        return ()
    errors = (event for event in capture.log.events if event.kind == UNREAD_ERROR and not event.is_former)
    unread = [event for event in errors if event.luns or capture.cannot_place(event.device)]
    if not (unread or any(kind_of(event).role == "harm" for event in capture.log.events)):
        return ()
    log = _Log(capture, capture.log.events, capture.log.as_of)
    pathless = _pathless(judge_all(capture.luns, Facts(ports=capture.ports)))
    recent, _ = log.hits(pathless)
    return () if recent else (*unread, *log.recent_unplaced(), *log.possible_probes(pathless))


def _pathless(verdicts: Iterable[Verdict]) -> set[str]:
    return {verdict.map.uuid for verdict in verdicts if verdict.total and not verdict.active}


def _with_mounted_volumes(capture: Capture) -> Capture:
    mounts = {mount.place: mount for mount in capture.lun_mounts}
    for volume in capture.volumes:
        if volume.luns and volume.place:
            mounts[volume.place] = LunMount(volume.device, volume.place, volume.luns)
    return replace(capture, lun_mounts=tuple(mounts.values())) if capture.volumes else capture


def _unplaced_harm(capture: Capture, events: Sequence[Event]) -> list[Event]:
    """Return the harm on devices that may be volumes on LUNs."""
    refusals = [event for event in events if is_unsupported(event)]
    unplaced = []
    for event in events:
        if event.luns or event.is_former or event.is_over or kind_of(event).role != "harm":
            continue
        is_optional = may_be_optional(event) and any(are_near(event, refusal) for refusal in refusals)
        if capture.cannot_place(event.device) and not is_optional:
            unplaced.append(event)
    return unplaced


def _placed_stops(unplaced: Iterable[Event], events: Sequence[Event]) -> list[Event]:
    """Return the stops that came with failed requests, as events of the LUNs of those."""
    requests = [error for error in possible_errors(events) if error.harm.kind != STOPPED]
    stops = []
    for event in unplaced:
        luns = {error.lun for error in requests if are_near(event, error.harm)}
        if event.kind == STOPPED and luns:
            stops.append(replace(event, luns=tuple(sorted(luns))))
    return stops


def _stops_by_state(capture: Capture, events: Sequence[Event]) -> list[Event]:
    """Return the stops that only the state of a host shows, at the time of the last message about such a stop."""
    times = (event.last for event in events if event.kind == STOPPED_SOMEWHERE and not event.is_former)
    time = max(filter(None, times), default=None)
    current = (event for event in events if not (event.is_over or event.is_former))
    logged = {event.device for event in current if event.kind == STOPPED and event.luns}
    unlogged = (stop for stop in capture.stops if stop.device not in logged)
    return [Event(STOPPED, stop.device, first=time, last=time, luns=stop.luns) for stop in unlogged]


def _may_hit_guest(error: LunError) -> bool:
    return error.reason != RESERVED  # a cluster of guests locks its hosts out by design


class _Log:
    """The events of one boot that are about LUNs, or may be."""

    def __init__(self, capture: Capture, events: Sequence[Event], as_of: int | None) -> None:
        self._events = [event for event in events if event.luns and not event.is_former]
        self._unplaced = _unplaced_harm(capture, events)
        self._events += _placed_stops(self._unplaced, self._events)
        self._events += _stops_by_state(capture, events)
        self._errors = possible_errors(self._events)
        self._capture = capture = _with_mounted_volumes(capture)
        times = (event.last or 0 for event in events if not event.is_former)
        self._as_of = as_of or max(times, default=0)
        self._users = users_in(capture)
        self._places = {file_system.device: file_system.name for file_system in self._users.file_systems}
        unmounted = {volume.device for volume in capture.volumes if volume.place == ""}
        self._stops = [stop for stop in self._of_kind(STOPPED) if not stop.is_over and stop.device not in unmounted]
        self._harmed = {event.device for event in self._events if kind_of(event).role == "harm"}
        self._mountings = self._of_kind(MOUNT_CHANGED)
        self._outages = self._of_kind("no-path-left", "queueing-ended")
        self._refusals = self._of_kind(NOT_SERVING)

    def _of_kind(self, *kinds: str) -> list[Event]:
        return [event for event in self._events if event.kind in kinds]

    def hits(self, pathless: set[str]) -> tuple[list[_Hit], list[_Hit]]:
        """Return the recent and the earlier errors with their users. LUNs without a path have their own problem."""
        recent, earlier = list[_Hit](), list[_Hit]()
        for error in self._errors:
            users = users_of(error, self._users)
            if not self._counts(error, users) or (error.lun in pathless and error.fits_lost_paths):
                continue
            age = self._age(error.harm)
            is_over = self._is_mounted_anew(error, users)
            if self._has_stopped(error) or (age <= _RECENT_SECONDS and not is_over):
                recent.append((error, users))
            elif age <= _WARNED_SECONDS and not is_over:
                earlier.append((error, users))
        return recent, earlier

    def recent_unplaced(self) -> list[Event]:
        """Return the recent harm on devices that may be volumes on LUNs."""
        return [event for event in self._unplaced if self._age(event) <= _RECENT_SECONDS]

    def possible_probes(self, pathless: set[str]) -> list[Event]:
        """Return the recent failed requests that do not count only because the capture shows too little."""
        requests = []
        for error in self._errors:
            users = users_of(error, self._users)
            if self._counts(error, users) or (error.lun in pathless and error.fits_lost_paths):
                continue
            is_probe = bool(error.harm.operation) and self._shows_users(error)
            is_past = self._age(error.harm) > _RECENT_SECONDS or self._is_mounted_anew(error, users)
            if not (is_probe or is_past):
                requests.append(error.harm)
        return requests

    def _counts(self, error: LunError, users: Sequence[User]) -> bool:
        if self._has_stopped(error):
            return True
        if error.is_unclear:
            return False
        if error.lun in self._capture.open_luns and _may_hit_guest(error):
            return True
        # a capture can miss guests, so an unknown answer to a read may have hit one
        return error.counts(users) or error.reason == "other-answer"

    def _shows_users(self, error: LunError) -> bool:
        """Return whether a LUN without a known mount is unused. A volume on it may be the disk of a guest."""
        if error.lun in self._capture.maybe_open_luns and _may_hit_guest(error):
            return False
        places = [volume.place for volume in self._capture.volumes if error.lun in volume.luns]
        return self._capture.knows_all_devices or places == [""]

    def failure(self, hits: Sequence[_Hit]) -> FailedIo:
        """Return errors as one failure."""
        devices = {error.harm.device for error, _ in hits if error.harm in self._stops}
        failure = failure_of(hits)
        refusals = (refusal for error, _ in hits for refusal in self._refusing_ports(error))
        stopped = sorted(self._places.get(device, f"/dev/{device}") for device in devices)
        return replace(
            failure,
            events=joined_events((*failure.events, *refusals)),
            stopped=tuple(stopped),
            has_cluster_stop=any(stop.device in devices and stop.is_clustered for stop in self._capture.stops),
            lost_paths=any(self._had_no_path(error) for error, _ in hits),
        )

    def _age(self, event: Event) -> int:
        """Return the seconds since an event, 0 if they are unknown."""
        if event.last is None or scale_of(event.last) != scale_of(self._as_of):
            return 0
        return self._as_of - event.last

    def _has_stopped(self, error: LunError) -> bool:
        return any(error.lun in stop.luns and are_near(stop, error.harm) for stop in self._stops)

    def _had_no_path(self, error: LunError) -> bool:
        outages = (outage for outage in self._outages if error.lun in outage.luns)
        return error.fits_lost_paths and any(are_near(outage, error.harm) for outage in outages)

    def _refusing_ports(self, error: LunError) -> list[Event]:
        """Return the messages of target ports that did not serve a LUN when it lost its last path."""
        if error.answer or not self._had_no_path(error):
            return []
        refusals = (event for event in self._refusals if error.lun in event.luns)
        return [refusal for refusal in refusals if are_near(refusal, error.harm)]

    def _is_mounted_anew(self, error: LunError, users: Sequence[User]) -> bool:
        """Return whether all known users are file systems that were unmounted or mounted after an error."""
        last = error.harm.last
        if error.harm.is_over or last is None:
            return error.harm.is_over
        mountings = (event for event in self._mountings if error.lun in event.luns)
        later = [event for event in mountings if (event.last or 0) > last]
        if not users:  # another volume of the LUN proves nothing
            return any(event.device in self._harmed for event in later)
        places = {self._places.get(event.device) for event in later}
        return all(user.name in places for user in users)
