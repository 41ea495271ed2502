"""Follow the problems of a view, and make their episodes."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Container, Iterable, Iterator, Mapping, Sequence
from typing import Final

from msgspec.structs import replace

from pathfleet.core.alerts.from_problems import delay_of
from pathfleet.core.doctor.findings import Examined
from pathfleet.core.doctor.harmed import Harmed, Victims, used_luns
from pathfleet.core.doctor.io_errors.incidents import Incident, id_from
from pathfleet.core.doctor.problems import routine
from pathfleet.core.doctor.problems.outputs import (
    ALL_FAILED_IO,
    IO_FAILED,
    LAST_REPORT_FAILED,
    PROBABLY_HIT,
    UNUSED,
    Problem,
)
from pathfleet.core.doctor.rules import OF_STORE
from pathfleet.core.doctor.rules.failed_io import array_in_title, at_one_time
from pathfleet.core.doctor.rules.guests import GUEST_DEAD_DISK, GUEST_PAUSED, stuck_in
from pathfleet.core.logs.kinds import STOPPED, THIN_POOL_FAULTS, rank
from pathfleet.core.matrix.causes import LunsByNode, add_luns
from pathfleet.core.report.cause_users import UsedLuns, guests_among, users_on
from pathfleet.core.report.failed_io import FAILURES_KEPT, SHOWN_SECONDS, FailedIo
from pathfleet.core.report.users import DEAD_DISK, PAUSED
from pathfleet.core.use.guests.run_state import run_state
from pathfleet.core.use.reports import last_reported
from pathfleet.features.history.core import stalls
from pathfleet.features.history.core.availability import MAY_PAUSE, OBSERVED
from pathfleet.features.history.core.document import HARMS
from pathfleet.features.history.core.episodes import (
    PASSING_SECONDS,
    STORE,
    CauseState,
    Episode,
    one_of_each_kind_first,
    titled,
)
from pathfleet.features.history.core.failed_io import evidence_of, going_on, one_per_node, own_events
from pathfleet.features.history.core.hits import Hit, Part, Share, reach_of, retimed
from pathfleet.features.history.core.no_alert import Alerting, Routing
from pathfleet.features.history.core.spans import OpenSpan

_USE_KNOWN_SECONDS: Final = 20
#: A node with a wrong clock can date its failed I/O or another harm back by at most this time.
_BACKDATED_SECONDS: Final = 86_400
#: A sample that seems older on its arrival can be from a wrong clock.
_ARRIVAL_SECONDS: Final = 30
#: By the code of a problem about stuck guests, their kind of harm and the words after the name of one.
_STUCK: Final = {
    GUEST_PAUSED: (PAUSED, "is paused after an I/O error"),
    GUEST_DEAD_DISK: (DEAD_DISK, "holds a dead disk"),
}


class Episodes:
    """Follows problems. `current` has those that last by id, and `ended` the others until the caller clears it.

    `routing` returns the alerts that routes take now, and `successor` the cause that includes a former one.
    """

    def __init__(
        self,
        routing: Callable[[], Routing | None] = lambda: None,
        successor: Callable[[str], str | None] = lambda _: None,
    ) -> None:
        self._routing = routing
        self._successor = successor
        self.current: dict[str, Episode] = {}
        self.ended: list[Episode] = []
        self._causes: set[str] = set()
        self._causes_changed = 0
        #: The last value of each track and its single failures, by its node and start.
        self._failed: dict[tuple[str, int], tuple[FailedIo, list[FailedIo]]] = {}
        self._has_looked = False

    def look(self, problems: Iterable[Problem], examined: Examined, now: int) -> None:
        """Take all problems of a moment."""
        before = dict(self.current)
        current: dict[str, Episode] = {}
        recorded = (_as_recorded(problem, examined) for problem in problems)
        for problem in sorted(recorded, key=lambda problem: not problem.cause):
            if problem.code == IO_FAILED:
                self.ended += self._new_failures(problem, examined, now)
            elif problem.cause or (problem.severity != "info" and problem.is_monitored):
                whole = _of_problem(problem, self.current.values(), examined, now)
                for seen, since in _with_onsets(whole, problem, examined):
                    new = self._with_alerting(seen, problem, examined)
                    current.setdefault(new.id, _followed(new, since, before))
        self._has_looked = True
        self._failed = {key: seen for key, seen in self._failed.items() if seen[0].until > now - _BACKDATED_SECONDS}
        self.current = current  # at once, because a late write reads it from another thread
        if (causes := {cause.id for cause in examined.causes}) != self._causes:
            self._causes, self._causes_changed = causes, now
        for gone in before.values():
            # a node that stops reporting takes its problems with it
            is_unseen = not gone.is_cause and any(
                examined.columns[node].doubt for node in gone.nodes if node in examined.columns
            )
            ended = replace(
                gone.ended(_end_of(gone, examined, now)),
                is_near_cause=gone.start - self._causes_changed <= PASSING_SECONDS["error"],
            )
            self.ended.append(self._with_outcome(replace(ended, is_end_unseen=is_unseen and not ended.is_passing)))

    def correct_times(self, correct: Callable[[int], int]) -> None:
        """Follow the correction of a wrong clock."""
        self.current = {name: episode.with_corrected_times(correct) for name, episode in self.current.items()}
        self.ended = [episode.with_corrected_times(correct) for episode in self.ended]
        self._causes_changed = correct(self._causes_changed)

    def skip_time(self, before: int, after: int) -> None:
        """Follow a jump of the clock ahead."""
        self.current = {name: episode.with_skipped_time(before, after) for name, episode in self.current.items()}

    def _with_alerting(self, episode: Episode, problem: Problem, examined: Examined) -> Episode:
        has_alert = problem.severity != "info" and not problem.advice
        cause = examined.cause_of(problem)
        has_window = cause is not None and cause.maintenance is not None
        is_planned = has_window or (not has_alert and routine.is_reboot(problem, examined))
        alerting = Alerting(
            delay=delay_of(problem) if has_alert else None,
            routing=self._routing(),
            muted_since=episode.start if problem.mute else None,
            is_acknowledged=bool(problem.mute and problem.mute.accepted),
            is_planned=is_planned,
        )
        return replace(episode, alerting=alerting)

    def _with_outcome(self, ended: Episode) -> Episode:
        """Return an episode with the cause that it ended in, and the routes that were added since the last look."""
        successor = self._successor(ended.id) if ended.is_cause else None
        alerting = ended.alerting and ended.alerting.continued(replace(ended.alerting, routing=self._routing()))
        return replace(ended, alerting=alerting, part_of=successor if successor in self.current else None)

    def _new_failures(self, problem: Problem, examined: Examined, now: int) -> Iterator[Episode]:
        for incident in examined.incidents_of(problem):
            groups = [group for new in one_per_node(self._new(incident, examined)) for group in at_one_time(new)]
            for group in groups:
                failure = _of_failure(problem, group, now)
                failure = replace(failure, reasons=incident.reasons, array=array_in_title(incident, examined))
                failure = replace(failure, problem_ids=_problem_ids(incident, group, examined))
                failure = _with_silent_guests(titled(failure), problem, examined)
                yield self._with_alerting(_with_observed_guests(failure, examined), problem, examined)

    def _new(self, incident: Incident, examined: Examined) -> Iterator[tuple[str, FailedIo]]:
        """Yield what has failed on each node since the last look. Failures that cannot be told apart are one."""
        for node, io in incident.recent:
            old, failures = self._failed.get((node, io.began), (None, []))
            self._failed[node, io.began] = io, failures
            renewed = old and replace(
                old, until=io.until, events=io.events, stopped=io.stopped, has_cluster_stop=io.has_cluster_stop
            )
            if old and renewed == io:
                yield from ((node, part) for part in _going_on(old, io, failures, examined.now))
                continue
            old = old if old and io.times > 1 and old.end >= io.start else None
            if io.last and (not self._has_looked or (old and io.times <= old.times + 1)):
                new = replace(io.last, until=io.until, events=io.events, stopped=io.stopped)
            else:
                new = replace(io, start=min(old.end + (io.times > old.times), io.end)) if old else io
            earlier = [failure for failure in failures if io.start <= failure.end and failure.start < new.start]
            failures[:] = [*earlier, new][-FAILURES_KEPT:]
            yield node, new


def _problem_ids(incident: Incident, nodes: Container[str], examined: Examined) -> frozenset[str]:
    """Return the id of failed I/O, and those that it gets when only one of these nodes is left to check."""
    own_series = (series for series in incident.failure_series if series.node in nodes)
    return frozenset((incident.id, *(id_from(series, examined.lun_arrays) for series in own_series)))


def _with_onsets(episode: Episode, problem: Problem, examined: Examined) -> Iterator[tuple[Episode, int]]:
    """Yield the episodes of a problem as they are now, each with the time of its first evidence."""
    now = episode.start
    if problem.code in _STUCK:  # guests get stuck by different faults, and are resumed one by one
        kind, state = _STUCK[problem.code]
        for guest in stuck_in(examined, problem.code):
            hit = Hit.of(now, None, {guest.node: guest.luns}, {(guest.name, guest.node): guest.luns})
            own_id = _id_of_stuck(problem.code, guest.node, guest.name)
            title = f"{guest.name} on {guest.node} {state}"
            yield replace(episode, id=own_id, title=title, nodes=hit.nodes, hits={kind: hit}), guest.since
    elif problem.code in THIN_POOL_FAULTS:
        # the first message of an event can be about an earlier time in which the pool was full
        logged_at = min((event.last for event in problem.events if event.last), default=now)
        yield _with_observed_guests(episode, examined), logged_at
    else:
        yield episode, now


def _id_of_stuck(code: str, node: str, guest: str) -> str:
    return f"{code}:{node}/{guest}"


def _end_of(gone: Episode, examined: Examined, now: int) -> int:
    """Return the end of an episode. A pause ends with the sample of its node, which takes some seconds to arrive."""
    for node in gone.nodes & examined.columns.keys():
        states = last_reported(examined.columns[node]).states
        for guest, time in states.resumed if states else ():
            if gone.id == _id_of_stuck(GUEST_PAUSED, node, guest) and now - _ARRIVAL_SECONDS <= time <= now:
                return time
    return now


def _followed(new: Episode, since: int, before: dict[str, Episode]) -> Episode:
    """Return an episode with its past. One that it continues or replaces is removed from `before`."""
    old = before.get(new.id)
    if old and _only_seemed_in_use(old, new):
        return replace(new, start=before.pop(new.id).start)
    if old and not _is_another_fault(old, new):
        return before.pop(new.id).continued(new)
    if since >= new.start:
        return new
    since = max(since, new.start - _BACKDATED_SECONDS)
    return replace(new, start=since, hits=retimed(new.hits, lambda _, end: [(since, end)]))


def _with_observed_guests(episode: Episode, examined: Examined) -> Episode:
    """Return an episode that marks those of its guests whose pause would be noticed."""
    parts = []
    for reach, share in (part for kind, hit in episode.hits.items() if kind in MAY_PAUSE for part in hit.parts):
        guests = reach.luns_of(reach.guest_groups, lambda guest: _is_observed(*guest, examined))
        if guests:
            parts.append((reach_of({}, guests), share))
    return replace(episode, hits={**episode.hits, OBSERVED: Hit.of_parts(parts)}) if parts else episode


def _is_observed(guest: str, node: str, examined: Examined) -> bool:
    return run_state(guest, examined.columns.get(node)) != "unknown"


def _as_recorded(problem: Problem, examined: Examined) -> Problem:
    """Return a problem as an info if it is only that the storage of a routine boot is still coming up."""
    is_planned = not problem.mute and _is_announced_reboot(problem, examined)
    return replace(problem, severity="info") if is_planned else problem


def _is_announced_reboot(problem: Problem, examined: Examined) -> bool:
    """Return whether reboots explain a problem, and each began with a clean shutdown."""
    if not (examined.rebooting and routine.is_reboot(problem, examined)):
        return False
    infos = (examined.columns[node].published.info for node in problem.nodes or (problem.subject,))
    return not any(info and info.unannounced_boot for info in infos)


def _going_on(old: FailedIo, io: FailedIo, failures: Sequence[FailedIo], now: int) -> Iterator[FailedIo]:
    """Yield the failures of a track that have further messages, or a file system that has been stopped until now."""
    is_renewed = bool(old.stopped) and old != io
    events = [event for event in io.events if event not in old.events or (is_renewed and event.kind == STOPPED)]
    for part in going_on(io, failures, events):
        is_stopped = is_renewed and any(event.kind == STOPPED for event in part.events)
        yield replace(part, end=now, last=part, stopped=old.stopped) if is_stopped else part


def _only_seemed_in_use(old: Episode, new: Episode) -> bool:
    """Return whether a problem was an error only until the users and stopped guests of its LUNs were read."""
    unused = new.hits.get(UNUSED)
    if unused is None or old.severity != "error" or new.start - old.start > _USE_KNOWN_SECONDS:
        return False
    outages = (hit for kind, hit in old.hits.items() if HARMS[kind][0] == "error")
    return all(hit.nodes <= unused.nodes and {*hit.luns} <= {*unused.luns} for hit in outages)


def _is_another_fault(old: Episode, new: Episode) -> bool:
    """Return whether a lasting problem has moved to other LUNs, which its old title does not describe."""
    if old.is_cause or not (old.luns and new.luns):
        return False
    has_lasted = new.start - old.start >= PASSING_SECONDS[old.severity]
    return has_lasted and old.title != new.title and old.luns.isdisjoint(new.luns)


def _of_failure(problem: Problem, failed: Mapping[str, FailedIo], now: int) -> Episode:
    # a failure that goes on keeps its start
    found_at = min(now, *(io.until - SHOWN_SECONDS for io in failed.values()))
    start = max(min(now, *(io.start for io in failed.values())), found_at - _BACKDATED_SECONDS)
    ends = {node: min(max(start, io.end), now) for node, io in failed.items()}
    logged = [(node, event) for node, io in failed.items() for event in own_events(io)]
    logged.sort(key=lambda pair: rank(pair[1]))
    events = one_of_each_kind_first([evidence_of(node, event, failed[node]) for node, event in logged])
    first_over = max(start, min(now, *((io.last or io).end for io in failed.values())))
    for node, event in logged:
        ends[node] = max(ends[node], min(event.last or 0, now))
    by_span = defaultdict[OpenSpan, dict[str, frozenset[str]]](dict)
    for node, io in failed.items():
        by_span[min(max(start, io.start), ends[node]), ends[node]][node] = io.luns
    users = {node: io.users for node, io in failed.items()}
    hit = Hit.of_parts(_part(luns, users_on(luns, users), Share((span,))) for span, luns in by_span.items())
    found = Episode(ALL_FAILED_IO, False, "", problem.severity, ALL_FAILED_IO, start, now, hit.nodes)
    unknown = frozenset(node for node, io in failed.items() if io.cut)
    found = replace(found, luns=frozenset(hit.luns), hits={IO_FAILED: hit}, guests_unknown=unknown)
    return replace(found, muted=problem.mute is not None, over=hit.end, first_over=first_over, events=events)


def _with_silent_guests(failure: Episode, problem: Problem, examined: Examined) -> Episode:
    by_node = Harmed(problem, examined).silent.luns
    silent = {node: luns & failure.luns for node, luns in by_node.items() if luns & failure.luns}
    if not silent:
        return failure
    part = _part(silent, Victims(silent, examined).last_known, Share(((failure.start, failure.over),)))
    return replace(failure, hits={**failure.hits, PROBABLY_HIT: Hit.of_parts([part])})


def _part(luns: LunsByNode, users: UsedLuns, share: Share) -> Part:
    return reach_of(luns, {(guest.name, guest.node): own for guest, own in guests_among(users).items()}), share


def _is_planned(problem: Problem, examined: Examined) -> bool:
    """Return whether a window or a clean reboot explains a problem, or its component is in maintenance."""
    cause = examined.cause_of(problem)
    if cause and (cause.maintenance is not None or cause.in_window):
        return True
    return problem.severity == "info" and _is_announced_reboot(problem, examined)


def _luns_by_kind(harmed: Harmed, examined: Examined, *, is_planned: bool) -> dict[str, LunsByNode]:
    """Return the harmed LUNs by the kinds of `HARMS`. A disk without a map counts as a LUN."""
    by_kind = defaultdict[str, dict[str, frozenset[str]]](dict)
    for kind, by_node in harmed.by_kind().items():
        for node, luns in by_node.items():
            add_luns(by_kind["fewer" if kind == "half" else kind], node, luns)
    if harmed.problem.code == LAST_REPORT_FAILED:
        for node in harmed.problem.nodes:
            if unknown := frozenset(examined.columns[node].unknown_luns):
                by_kind["unknown"][node] = unknown
    for disk in harmed.disks:
        if disk.users:
            kind = "stalled" if harmed.are_disks_stalled else "no-disk"
            add_luns(by_kind[kind], disk.node, frozenset([disk.wwid or disk.device]))
    if is_planned and "unknown" in by_kind:
        unknown_luns = by_kind["unknown"].items()
        by_kind["unknown"] = {node: luns for node, luns in unknown_luns if not _is_shut_down(node, examined)}
    return {kind: luns for kind, luns in by_kind.items() if luns}


def _is_shut_down(node: str, examined: Examined) -> bool:
    """Return whether a node has said that it shuts down without guests. It needs no LUN while it is expected off."""
    info = examined.columns[node].published.info if node in examined.columns else None
    return info is not None and info.shut_down


def _of_problem(problem: Problem, lasting: Iterable[Episode], examined: Examined, now: int) -> Episode:
    harmed = Harmed(problem, examined)
    hits = {}
    share = Share(((now, None),), _is_planned(problem, examined))
    guests_unknown = {disk.node for disk in harmed.disks if disk.users}
    for kind, luns in _luns_by_kind(harmed, examined, is_planned=share.is_planned).items():
        by_start = stalls.by_start(luns, lasting, examined, now) if kind == stalls.STALLED else {now: luns}
        parts = []
        for start, own_luns in by_start.items():
            victims = Victims(own_luns, examined)
            guests = victims.last_known if kind == PROBABLY_HIT else victims.guests
            parts.append(_part(own_luns, guests, replace(share, spans=((start, None),))))
            guests_unknown |= victims.nodes_with_unknown_guests
        hits[kind] = Hit.of_parts(parts)
    if users := harmed.pool_users:
        hits[problem.code] = Hit.of_parts([_part(used_luns(users), users, share)])
        guests_unknown |= harmed.everyone.nodes_with_unknown_guests
    episode_id = problem.id
    alert = problem.code if problem.is_by_lun and not problem.mute else problem.id
    if problem.code in OF_STORE:
        episode_id = alert = STORE
    # a failure of the store lasts as long as its problem, also while it hides no node and so is no cause
    states = tuple(CauseState.of(cause, now) for cause in examined.causes if cause.id == problem.cause == STORE)
    is_notice = problem.severity == "info" and not share.is_planned  # in the history, `info` means planned
    return Episode(
        episode_id,
        bool(problem.cause),
        problem.title,
        "warning" if is_notice else problem.severity,
        alert,
        now,
        nodes=frozenset(problem.nodes),
        luns=frozenset(() if problem.cause else problem.luns),
        hits=hits,
        guests_unknown=frozenset(guests_unknown),
        muted=problem.mute is not None,
        events=problem.events,
        states=states,
    )
