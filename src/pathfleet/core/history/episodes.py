"""What the history keeps of a problem: all the harm that it did, with the guests of that time."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.alerts.conditions import delay_of
from pathfleet.core.doctor.findings import SEVERITIES, Examined, Severity, listed
from pathfleet.core.doctor.harmed import PROBABLY_HIT, UNUSED, Harmed, Victims
from pathfleet.core.doctor.io_errors.incidents import Incident
from pathfleet.core.doctor.io_errors.unchecked_users import ALL_FAILED_IO
from pathfleet.core.doctor.problems import routine
from pathfleet.core.doctor.problems.outputs import Problem
from pathfleet.core.doctor.rules import BY_CODE, OF_STORE
from pathfleet.core.doctor.rules.current.last_report import LAST_REPORT_FAILED
from pathfleet.core.doctor.rules.failed_io import IO_FAILED, array_in_title, at_one_time
from pathfleet.core.fabric.model.ids import Mode, mode_of
from pathfleet.core.history.failed_io import evidence_of, going_on, one_per_node, own_events
from pathfleet.core.history.hits import Hit, Part, Share, ended_hits, reach_of, retimed
from pathfleet.core.history.no_alert import Alerting, Routing
from pathfleet.core.history.spans import OpenSpan
from pathfleet.core.logs.kinds import STOPPED, kind_of, rank
from pathfleet.core.matrix.causes import CauseEntry, LunsByNode, add_luns
from pathfleet.core.report.cause_users import UsedLuns, guests_among, users_on
from pathfleet.core.report.failed_io import FailedIo
from pathfleet.core.report.log_events import Event, LogEvent
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.text.words import count
from pathfleet.core.wire.wire import Time

#: The kinds of harm with their words, the worst first.
HARMS: Final[Mapping[str, tuple[Severity, str]]] = {
    IO_FAILED: ("error", "failed I/O"),
    "no-path": ("error", "no path"),
    "no-map": ("error", "no map"),
    "no-disk": ("error", "lost disk without a map"),
    "stalled": ("error", "stalled I/O"),
    "other-lun": ("error", "paths to another LUN"),
    "one-path": ("error", "used without multipath"),
    PROBABLY_HIT: ("error", "probably no I/O (last known guests)"),
    "suspended": ("warning", "suspended I/O"),
    "standby": ("warning", "only standby paths"),
    "last": ("warning", "last path"),
    "fewer": ("warning", "fewer paths"),
    "one-part": ("warning", "single point of failure"),
    "unreliable": ("warning", "flapping or slow paths"),
    "not-mapped": ("warning", "storage not mapped"),
    UNUSED: ("warning", "unusable, no known user"),
    "unknown": ("warning", "unknown state"),
}
_USE_KNOWN_SECONDS: Final = 20
#: The id of the episode, the cause and the alert of any failure of the store.
STORE: Final = "store"
#: The tag of a cause that a maintenance window explains.
PLANNED: Final = "planned"
#: While paths go or return, their LUNs can have a problem without a cause for this time.
_PASSING_SECONDS: Final[Mapping[Severity, int]] = {"error": 10, "warning": 25, "info": 25}
#: A node with a wrong clock can date its failed I/O back by at most this time.
_BACKDATED_SECONDS: Final = 86_400
_EVENTS_KEPT: Final = 12


class CauseState(Struct, frozen=True):
    """A cause from one time on. `word` is its state, such as `down`. `tag` is that of its entries in the history."""

    since: Time
    word: str
    title: str
    tag: str = ""
    nodes: tuple[str, ...] = ()
    luns: tuple[str, ...] = ()
    ports: tuple[str, ...] = ()

    @classmethod
    def of(cls, cause: CauseEntry, since: int) -> CauseState:
        """Return the current state of a cause."""
        tag = "" if cause.maintenance is None else PLANNED
        return cls(since, cause.state, cause.title, tag, cause.nodes, cause.luns, cause.ports)


class Episode(Struct, frozen=True, rename="kebab"):
    """A problem for as long as `status` showed it, or a cause for as long as it lasted, even under a larger one.

    `alert`: the id of its alerts, or their code.
    `hits` are by kind of impact. `muted`: all the time. `is_near_cause`: a cause began or ended at its time.
    Each failure of I/O is an episode that ends when it is found. It was `first_over` on a node, and `over` on all.
    `alerting` is null if unknown. `part_of`: the cause that it ended in. `is_damaged`: its impact is unknown.
    `events`: the messages with its reason.
    `reasons` and `array` are those of failed I/O. They are empty if unknown, as is the only array of a cluster.
    `states` and `unresolved` are those of a cause, and make its entries in the history. `is_bare`: nothing but the
    cause is recorded, so its severity is unknown too.
    """

    id: str
    is_cause: bool
    title: str
    severity: Severity
    alert: str
    start: Time
    end: Time | None = None
    nodes: frozenset[str] = frozenset()
    luns: frozenset[str] = frozenset()
    hits: dict[str, Hit] = {}
    guests_unknown: frozenset[str] = frozenset()
    muted: bool = False
    over: Time | None = None
    is_end_unseen: bool = False
    is_near_cause: bool = False
    first_over: Time | None = None
    alerting: Alerting | None = None
    part_of: str | None = None
    is_damaged: bool = False
    events: tuple[LogEvent, ...] = ()
    reasons: frozenset[str] = frozenset()
    array: str = ""
    states: tuple[CauseState, ...] = ()
    unresolved: str | None = None
    is_bare: bool = False

    @classmethod
    def of_cause(cls, cause_id: str, state: CauseState) -> Episode:
        """Return a cause that lasts, without any impact yet."""
        return cls(
            id=cause_id,
            is_cause=True,
            title=state.title,
            severity="warning",
            alert=cause_id,
            start=state.since,
            nodes=frozenset(state.nodes),
            is_damaged=True,
            states=(state,),
            is_bare=True,
        )

    @property
    def is_passing(self) -> bool:
        """Whether it was too short to be an outage of its own."""
        if self.end is None or self.is_cause or self.over or self.is_end_unseen:
            return False
        return (self.is_near_cause or self.severity != "error") and self.end - self.start < _PASSING_SECONDS[
            self.severity
        ]

    def ended(self, time: int) -> Episode:
        """Return it with an end."""
        return replace(self, end=max(time, self.start), hits=ended_hits(self.hits, time))

    def continued(self, later: Episode) -> Episode:
        """Return it together with a later time of the same problem. It keeps the title of its worst moment."""
        if later.is_bare:
            impact = self if later.end is None else self.ended(later.end)
        elif self.is_bare:
            impact = later
        else:
            impact = self._with_later_impact(later)
        return replace(
            impact,
            is_cause=self.is_cause or later.is_cause,
            start=min(self.start, later.start),
            end=later.end,
            states=_joined_states((*self.states, *later.states)),
            unresolved=later.unresolved,
        )

    def with_impact_of(self, shown: Episode) -> Episode:
        """Return a cause with the impact that it had while `status` showed it. It keeps its own times."""
        both = replace(self.continued(shown), start=self.start, end=self.end, unresolved=self.unresolved)
        return both if self.end is None else both.ended(self.end)

    def with_guessed_state(self) -> Episode:
        """Return a cause whose own record is lost, with the state that follows from its id."""
        word = "unsteady" if mode_of(self.id) in (Mode.UNSTEADY, Mode.SLOW) else "down"
        return replace(self, states=(CauseState(self.start, word, self.title, nodes=tuple(in_order(self.nodes))),))

    def overlaps(self, other: Episode) -> bool:
        """Return whether each of two episodes began before the other ended."""
        return (self.end is None or self.end > other.start) and (other.end is None or other.end > self.start)

    def unobserved_since(self, time: int) -> Episode:
        """Return it after it has vanished while nothing was recorded. A cause can go on under a larger one."""
        if self.states:
            return replace(self, hits=ended_hits(self.hits, time), is_end_unseen=not self.is_bare)
        return replace(self.ended(time), is_end_unseen=True)

    def _with_later_impact(self, later: Episode) -> Episode:
        hits = ended_hits({kind: hit for kind, hit in self.hits.items() if kind not in later.hits}, later.start)
        for kind, hit in later.hits.items():
            hits[kind] = self.hits[kind].continued(hit, later.start) if kind in self.hits else hit
        worst = min(self, later, key=lambda part: (SEVERITIES.index(part.severity), -len(part.luns), -len(part.nodes)))
        return replace(
            later,
            title=worst.title,
            severity=worst.severity,
            alert=self.alert if later.muted else later.alert,
            nodes=self.nodes | later.nodes,
            luns=self.luns | later.luns,
            hits=hits,
            guests_unknown=self.guests_unknown | later.guests_unknown,
            muted=self.muted and later.muted,
            alerting=self.alerting.continued(later.alerting) if self.alerting and later.alerting else None,
            is_damaged=self.is_damaged or later.is_damaged,
            events=_joined_events(self.events, later.events),
        )

    def with_corrected_times(self, correct: Callable[[int], int]) -> Episode:
        """Return it after a wrong clock was corrected."""

        def optional(time: int | None) -> int | None:
            return None if time is None else correct(time)

        def corrected(start: int, end: int | None) -> list[OpenSpan]:
            return [(correct(start), None if end is None else max(correct(start), correct(end)))]

        return replace(
            self,
            start=correct(self.start),
            end=optional(self.end),
            over=optional(self.over),
            first_over=optional(self.first_over),
            hits=retimed(self.hits, corrected),
            alerting=self.alerting and replace(self.alerting, muted_since=optional(self.alerting.muted_since)),
            events=tuple(
                replace(event, first=optional(event.first), last=optional(event.last)) for event in self.events
            ),
            states=tuple(replace(state, since=correct(state.since)) for state in self.states),
        )

    def with_skipped_time(self, before: int, after: int) -> Episode:
        """Return it after the clock has jumped ahead. Its harm goes on, but not in the time between."""

        def split(start: int, end: int | None) -> list[OpenSpan]:
            return [(start, max(start, before)), (after, None)] if end is None else [(start, end)]

        return replace(self, hits=retimed(self.hits, split))

    def is_like(self, other: Episode) -> bool:
        """Return whether two episodes of one time can be one. Failed I/O of another reason or array is not."""
        has_other_reason = self.reasons and other.reasons and self.reasons.isdisjoint(other.reasons)
        has_other_array = self.array and other.array and self.array != other.array and self.luns.isdisjoint(other.luns)
        return not (has_other_reason or has_other_array)

    def with_failure(self, other: Episode) -> Episode:
        """Return failed I/O together with more of the same time."""
        first, last = sorted((self, other), key=lambda part: part.over or 0)
        both, first_over = first.continued(last), min(self.first_over or 0, other.first_over or 0)
        both = replace(both, reasons=self.reasons | other.reasons, array=last.array or first.array)
        return _titled(replace(both, end=max(self.end or 0, other.end or 0), first_over=first_over))


def _joined_states(states: Iterable[CauseState]) -> tuple[CauseState, ...]:
    """Return the states of a cause in the order of time, without one that repeats the one before."""
    joined: list[CauseState] = []
    for state in sorted(states, key=lambda state: state.since):
        if not joined or joined[-1].word != state.word:
            joined.append(state)
    return tuple(joined)


def _joined_events(earlier: Iterable[LogEvent], later: Iterable[LogEvent]) -> tuple[LogEvent, ...]:
    """Return the later events, and the earlier ones that they lack. Both can count the same messages."""
    joined: dict[tuple[str, str], LogEvent] = {}
    for event in (*later, *earlier):
        same = joined.get((event.node, event.text), event)
        times = [time for time in (event.first, event.last, same.first, same.last) if time is not None]
        first, last = min(times, default=None), max(times, default=None)
        joined[event.node, event.text] = replace(event, count=max(event.count, same.count), first=first, last=last)
    return _one_of_each_kind_first([*joined.values()])


def _one_of_each_kind_first(events: Sequence[LogEvent]) -> tuple[LogEvent, ...]:
    """Return the events to keep, so that the same message on many nodes hides no other."""
    by_kind: dict[str, LogEvent] = {}
    for event in events:
        by_kind.setdefault(event.kind, event)
    return tuple(dict.fromkeys((*by_kind.values(), *events)))[:_EVENTS_KEPT]


def _titled(failure: Episode) -> Episode:
    luns, nodes = count(len(failure.luns), "LUN"), listed(in_order(failure.nodes))
    title = BY_CODE[IO_FAILED].title.format(luns=luns, nodes=nodes)
    kinds = (kind_of(Event(event.kind)) for event in failure.events)
    reasons = "; ".join(sorted({kind.meaning for kind in kinds if kind.role == "answer"}))
    if failure.array and reasons:  # lost paths are no evidence against the array
        title = f"Array {failure.array}: {title}"
    return replace(failure, title=f"{title}: {reasons}" if reasons else title)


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
        #: The last failure of each track, by its node and start.
        self._failed: dict[tuple[str, int], FailedIo] = {}
        self._has_looked = False

    def look(self, problems: Iterable[Problem], examined: Examined, now: int) -> None:
        """Take all problems of a moment."""
        before = dict(self.current)
        current: dict[str, Episode] = {}
        for problem in sorted(problems, key=lambda problem: not problem.cause):
            if problem.code == IO_FAILED:
                self.ended += self._new_failures(problem, examined, now)
            elif problem.cause or (problem.severity != "info" and problem.is_monitored):
                new = self._with_alerting(_of_problem(problem, examined, now), problem, examined)
                if new.id in before and _only_seemed_in_use(before[new.id], new):
                    new = replace(new, start=before.pop(new.id).start)
                goes_on = new.id in before and not _is_another_fault(before[new.id], new)
                current.setdefault(new.id, before.pop(new.id).continued(new) if goes_on else new)
        self._has_looked = True
        self._failed = {key: io for key, io in self._failed.items() if io.until > now - _BACKDATED_SECONDS}
        self.current = current  # at once, because a late write reads it from another thread
        if (causes := {cause.id for cause in examined.causes}) != self._causes:
            self._causes, self._causes_changed = causes, now
        for gone in before.values():
            # a node that stops reporting takes its problems with it
            is_unseen = not gone.is_cause and any(
                examined.columns[node].doubt for node in gone.nodes if node in examined.columns
            )
            ended = replace(
                gone.ended(now), is_near_cause=gone.start - self._causes_changed <= _PASSING_SECONDS["error"]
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
        alerting = Alerting(
            delay=delay_of(problem) if has_alert else None,
            routing=self._routing(),
            muted_since=episode.start if problem.mute else None,
            is_acknowledged=bool(problem.mute and problem.mute.accepted),
            is_planned=has_window or (not has_alert and routine.is_reboot(problem, examined)),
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
                yield self._with_alerting(_with_silent_guests(_titled(failure), problem, examined), problem, examined)

    def _new(self, incident: Incident, examined: Examined) -> Iterator[tuple[str, FailedIo]]:
        """Yield what has failed on each node since the last look. Failures that cannot be told apart are one."""
        for node, io in incident.recent:
            old, self._failed[node, io.began] = self._failed.get((node, io.began)), io
            renewed = old and replace(
                old, until=io.until, events=io.events, stopped=io.stopped, has_cluster_stop=io.has_cluster_stop
            )
            if old and renewed == io:
                grown = [event for event in io.events if event not in old.events]
                stops = [event for event in io.events if event.kind == STOPPED]
                if stops and old.stopped and old != io:
                    yield node, replace(going_on(io, [*grown, *stops]), end=examined.now, stopped=old.stopped)
                elif grown:
                    yield node, going_on(io, grown)
                continue
            old = old if old and io.times > 1 and old.end >= io.start else None
            if io.last and (not self._has_looked or (old and io.times <= old.times + 1)):
                yield node, replace(io.last, events=io.events, stopped=io.stopped)
            else:
                yield node, replace(io, start=min(old.end + (io.times > old.times), io.end)) if old else io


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
    has_lasted = new.start - old.start >= _PASSING_SECONDS[old.severity]
    return has_lasted and old.title != new.title and old.luns.isdisjoint(new.luns)


def _of_failure(problem: Problem, failed: Mapping[str, FailedIo], now: int) -> Episode:
    start = max(min(now, *(io.start for io in failed.values())), now - _BACKDATED_SECONDS)
    ends = {node: min(max(start, io.end), now) for node, io in failed.items()}
    logged = [(node, event) for node, io in failed.items() for event in own_events(io)]
    logged.sort(key=lambda pair: rank(pair[1]))
    events = _one_of_each_kind_first([evidence_of(node, event, failed[node]) for node, event in logged])
    first_over = min(ends.values())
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
    return problem.severity == "info" and routine.is_reboot(problem, examined)


def _luns_by_kind(harmed: Harmed, examined: Examined) -> dict[str, LunsByNode]:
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
    return dict(by_kind)


def _of_problem(problem: Problem, examined: Examined, now: int) -> Episode:
    harmed = Harmed(problem, examined)
    hits = {}
    share = Share(((now, None),), _is_planned(problem, examined))
    guests_unknown = {disk.node for disk in harmed.disks if disk.users}
    for kind, luns in _luns_by_kind(harmed, examined).items():
        victims = Victims(luns, examined)
        hits[kind] = Hit.of_parts([_part(luns, victims.last_known if kind == PROBABLY_HIT else victims.guests, share)])
        guests_unknown |= victims.nodes_with_unknown_guests
    alert = problem.code if problem.is_by_lun and not problem.mute else problem.id
    return Episode(
        STORE if problem.code in OF_STORE else problem.id,
        bool(problem.cause),
        problem.title,
        problem.severity,
        STORE if problem.code in OF_STORE else alert,
        now,
        nodes=frozenset(problem.nodes),
        luns=frozenset(() if problem.cause else problem.luns),
        hits=hits,
        guests_unknown=frozenset(guests_unknown),
        muted=problem.mute is not None,
        events=problem.events,
        # a failure of the store lasts as long as its problem, also while it hides no node and so is no cause
        states=tuple(CauseState.of(cause, now) for cause in examined.causes if cause.id == problem.cause == STORE),
    )
