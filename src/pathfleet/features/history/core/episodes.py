"""What the history keeps of a problem: all the harm that it did, with the guests of that time."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.doctor.io_errors.reasons import LOST_PATHS
from pathfleet.core.doctor.problems.outputs import IO_FAILED, listed
from pathfleet.core.doctor.rules import BY_CODE
from pathfleet.core.fabric.model.ids import Mode, mode_of
from pathfleet.core.logs.kinds import kind_of
from pathfleet.core.matrix.causes import CauseEntry
from pathfleet.core.report.log_events import Event, LogEvent
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.text.words import count
from pathfleet.core.wire.wire import SEVERITIES, Severity, Time
from pathfleet.features.history.core.hits import Hit, ended_hits, retimed
from pathfleet.features.history.core.no_alert import Alerting
from pathfleet.features.history.core.spans import OpenSpan

#: The id of the episode, the cause and the alert of any failure of the store.
STORE: Final = "store"
#: The tag of a cause that a maintenance window explains.
PLANNED: Final = "planned"
#: While paths go or return, their LUNs can have a problem without a cause for this time.
PASSING_SECONDS: Final[Mapping[Severity, int]] = {"error": 10, "warning": 25, "info": 25}
_EVENTS_KEPT: Final = 12
#: The I/O of one loss of paths can begin to fail on a node this long after another has its paths back.
_SAME_LOSS_SECONDS: Final = 10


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
    `problem_ids`: the ids that `status` can have shown for that failure.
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
    problem_ids: frozenset[str] = frozenset()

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
        return (self.is_near_cause or self.severity != "error") and self.end - self.start < PASSING_SECONDS[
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
            problem_ids=self.problem_ids | later.problem_ids,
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
        alerting = self.alerting.continued(later.alerting) if self.alerting and later.alerting else None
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
            alerting=alerting,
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
        """Return whether two episodes of one time can be one. Failed I/O of another reason or array is not.

        Nor is that of a later loss of paths, although a stopped file system or late errors make the first one last.
        """
        has_other_reason = self.reasons and other.reasons and self.reasons.isdisjoint(other.reasons)
        has_other_array = self.array and other.array and self.array != other.array and self.luns.isdisjoint(other.luns)
        pause = max(self.start, other.start) - min(self.first_over or self.start, other.first_over or other.start)
        is_other_loss = LOST_PATHS in self.reasons & other.reasons and pause > _SAME_LOSS_SECONDS
        return not (has_other_reason or has_other_array or is_other_loss)

    def with_failure(self, other: Episode) -> Episode:
        """Return failed I/O together with more of the same time."""
        first, last = sorted((self, other), key=lambda part: part.over or 0)
        both, first_over = first.continued(last), min(self.first_over or 0, other.first_over or 0)
        both = replace(both, reasons=self.reasons | other.reasons, array=last.array or first.array)
        return titled(replace(both, end=max(self.end or 0, other.end or 0), first_over=first_over))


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
    return one_of_each_kind_first([*joined.values()])


def one_of_each_kind_first(events: Sequence[LogEvent]) -> tuple[LogEvent, ...]:
    """Return the events to keep, so that the same message on many nodes hides no other."""
    by_kind: dict[str, LogEvent] = {}
    for event in events:
        by_kind.setdefault(event.kind, event)
    return tuple(dict.fromkeys((*by_kind.values(), *events)))[:_EVENTS_KEPT]


def titled(failure: Episode) -> Episode:
    """Return failed I/O with the title that follows from its LUNs, nodes and events."""
    luns, nodes = count(len(failure.luns), "LUN"), listed(in_order(failure.nodes))
    title = BY_CODE[IO_FAILED].title.format(luns=luns, nodes=nodes)
    kinds = (kind_of(Event(event.kind)) for event in failure.events)
    reasons = "; ".join(sorted({kind.meaning for kind in kinds if kind.role == "answer"}))
    if failure.array and reasons:  # lost paths are no evidence against the array
        title = f"Array {failure.array}: {title}"
    return replace(failure, title=f"{title}: {reasons}" if reasons else title)
