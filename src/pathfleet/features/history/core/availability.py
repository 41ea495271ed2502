"""For how long guests and LUNs could do I/O. Time that was not observed is neither available nor an outage."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from functools import partial
from sys import intern
from typing import Final, NamedTuple

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.doctor.problems.outputs import IO_FAILED, PROBABLY_HIT
from pathfleet.core.logs.kinds import THIN_POOL_FAULTS
from pathfleet.core.text.typed_names import in_order
from pathfleet.features.history.core.document import STUCK, Availability, LunDowntime, Uptime
from pathfleet.features.history.core.episodes import STORE, Episode
from pathfleet.features.history.core.hits import Reach, Share, ended_hits, seconds_by_name
from pathfleet.features.history.core.spans import Span, Timeline, closed, joined, length, uncovered, within, without

#: The kinds of harm that stop some guests of a LUN, while the LUN itself works.
_ABOVE_LUN: Final = (*STUCK, *THIN_POOL_FAULTS)
#: The kinds of harm that stop I/O. Failed I/O counts with them, from its first error to its last.
_STOPPED: Final = ("no-path", "no-map", "no-disk", "stalled", "suspended", *_ABOVE_LUN)
WITHOUT_IO: Final = (*_STOPPED, IO_FAILED)
_UNKNOWN: Final = ("unknown", PROBABLY_HIT)
_LAST_PATH: Final = "last"
#: The kind that stands for all harm of an episode that has lost it.
DAMAGED: Final = "damaged"
#: The kinds of harm after which QEMU can pause a guest.
MAY_PAUSE: Final = (IO_FAILED, *THIN_POOL_FAULTS)
#: The kind that marks the guests whose state was known during such harm. It is no harm, and no timeline shows it.
OBSERVED: Final = "observed"
#: The kinds of harm that the figures need.
KINDS: Final = (*WITHOUT_IO, *_UNKNOWN, _LAST_PATH, DAMAGED, OBSERVED)


class Selection(Struct, frozen=True):
    """A range, and the only `luns` and `nodes` that count. None stands for all.

    `running`: by node, its guests now. The history has none for the time before a node first reported.
    """

    since: int
    until: int
    luns: frozenset[str] | None = None
    nodes: frozenset[str] | None = None
    running: Mapping[str, frozenset[str]] = {}


class Intervals(NamedTuple):
    """The times of one `kind` of harm from the fault with the id `cause`."""

    cause: str
    kind: str
    share: Share
    guests_unknown: frozenset[str] = frozenset()


#: A reach, None if it is damaged, with all its intervals.
Recorded = tuple[Reach | None, Iterable[Intervals]]
#: The names of guests, or the WWIDs, on each node.
_ByNode = Mapping[str, frozenset[str]]


class _State(NamedTuple):
    kind: str
    is_planned: bool = False
    is_upper_bound: bool = False


def record_of(episodes: Iterable[Episode], now: int) -> Iterator[Recorded]:
    """Yield the harm of episodes up to `now`."""
    for episode in episodes:
        for kind, hit in ended_hits(episode.hits, now).items():
            if kind in KINDS:
                for reach, share in hit.parts:
                    yield reach, [Intervals(episode.id, kind, share, episode.guests_unknown)]


def availability(
    selection: Selection,
    record: Iterable[Recorded],
    watched: Sequence[Span],
    copied: Iterable[Span],
    unreported: Mapping[str, Iterable[Span]],
    *,
    written_until: int | None = None,
) -> Availability:
    """Return the figures of a range. `copied`: the times without the store that were filled from other nodes.

    `unreported`: by node, the times in which none of its LUNs was known. Harm without an end lasts to
    `written_until`, by default to the last time that was `watched`.
    """
    since, until = selection.since, selection.until
    now = written_until or max((end for _, end in watched), default=since)
    without_store, damaged = list[Span](), list[Span]()
    guests = _Harms()
    luns = _LunHarms()
    incomplete: set[str] = set()
    for reach, all_intervals in record:
        by_state = defaultdict[_State, list[Span]](list)
        unsure: set[str] = set()
        for cause, kind, share, guests_unknown in all_intervals:
            spans = within(_lasting_spans(kind, share, now), since, until)
            if reach is None or kind == DAMAGED:
                damaged += spans
            elif cause == STORE and kind == "unknown":
                without_store += spans
            elif spans:
                by_state[_State(kind, share.is_planned, share.is_upper_bound)] += spans
                unsure.update(guests_unknown if kind in WITHOUT_IO else ())
        if reach and by_state:
            luns_by_node = reach.luns_of(reach.node_groups, partial(_has_node, selection), selection.luns)
            luns.add(luns_by_node, by_state)
            guests.add(_guests_by_node(reach, selection), by_state)
            incomplete |= unsure.intersection(luns_by_node)
    for node, times in unreported.items():
        if spans := within(times, since, until):
            guests.add({node: selection.running[node]}, {_State("unknown"): [*spans]})
    unrecorded = joined((*uncovered(watched, since, until), *without(without_store, copied, since, until), *damaged))
    recorded_seconds = until - since - length(unrecorded)
    return Availability(
        since=since,
        until=until,
        recorded_seconds=recorded_seconds,
        recorded=recorded_seconds / max(until - since, 1),
        unrecorded=tuple(unrecorded),
        guests=guests.uptimes(unrecorded, until - since),
        luns=luns.anywhere.uptimes(unrecorded, until - since),
        incomplete_nodes=tuple(in_order(incomplete)),
        unobserved_guests=tuple(in_order(guests.unobserved())),
        luns_by_node=luns.by_node(),
    )


def _lasting_spans(kind: str, share: Share, now: int) -> list[Span]:
    """Return the spans of a harm. A single failed request counts as a second."""
    spans = closed(share.spans, now)
    return [(start, max(end, start + 1)) for start, end in spans] if kind in (IO_FAILED, OBSERVED) else spans


def _has_node(selection: Selection, node: str) -> bool:
    return selection.nodes is None or node in selection.nodes


def _guests_by_node(reach: Reach, selection: Selection) -> _ByNode:
    guests = reach.guests if selection.luns is None else reach.luns_of(reach.guest_groups, only=selection.luns)
    names = defaultdict[str, list[str]](list)
    for name, node in guests:
        names[node].append(intern(name))  # thousands of reaches can have the same names
    return {node: frozenset(own) for node, own in names.items() if _has_node(selection, node)}


class _Harms:
    """The harm of either guests or LUNs. Each figure is the length of a union of spans, or a difference of two."""

    def __init__(self) -> None:
        self._timelines = defaultdict[_State, list[Timeline]](list)
        self._by_node = defaultdict[str, set[str]](set)

    def add(self, by_node: _ByNode, by_state: Mapping[_State, list[Span]]) -> None:
        names = frozenset[str]().union(*by_node.values())
        for node, own in by_node.items():
            self._by_node[node] |= own
        for state, spans in by_state.items():
            self._timelines[state].append((names, joined(spans)))

    def _where(self, fits: Callable[[_State], bool]) -> list[Timeline]:
        return [timeline for state, timelines in self._timelines.items() if fits(state) for timeline in timelines]

    def unobserved(self) -> Iterable[str]:
        """Return the guests that can have been paused without a record of that."""
        observed = self._where(lambda state: state.kind == OBSERVED)
        at_risk = self._where(lambda state: state.kind in MAY_PAUSE)
        return seconds_by_name([*observed, *at_risk]) - seconds_by_name(observed)

    def planned(self) -> Counter[str]:
        """Return the planned seconds without I/O. I/O fails as a result of other harm, so it makes none unplanned."""
        stopped = self._where(lambda state: state.kind in _STOPPED)
        unplanned = self._where(lambda state: state.kind in _STOPPED and not state.is_planned)
        return seconds_by_name(stopped) - seconds_by_name(unplanned)

    def inexact(self) -> frozenset[str]:
        """Return those whose figures are an upper bound."""
        return frozenset[str]().union(*(names for names, _ in self._where(lambda state: state.is_upper_bound)))

    def downtimes(self) -> Iterator[LunDowntime]:
        """Yield one value without nodes for all LUNs that have the same time without I/O."""
        planned = self.planned()
        inexact = self.inexact()
        by_figures = defaultdict[tuple[int, int, bool], list[str]](list)
        for name, seconds in seconds_by_name(self._where(lambda state: state.kind in WITHOUT_IO)).items():
            by_figures[seconds, planned[name], name in inexact].append(name)
        for figures, names in by_figures.items():
            yield LunDowntime((), tuple(sorted(names)), *figures)

    def uptimes(self, unrecorded: Sequence[Span], range_seconds: int) -> tuple[Uptime, ...]:
        everyone = frozenset[str]().union(*self._by_node.values())
        outages = self._where(lambda state: state.kind in WITHOUT_IO)
        without_io = seconds_by_name(outages)
        planned = self.planned()
        failures = _counts(self._where(lambda state: state.kind == IO_FAILED))
        last_path_or_worse = seconds_by_name([*outages, *self._where(lambda state: state.kind == _LAST_PATH)])
        gone = [*outages, (everyone, unrecorded)]
        unrecorded_or_worse = seconds_by_name(gone)
        unavailable = seconds_by_name([*gone, *self._where(lambda state: state.kind in _UNKNOWN)])
        inexact = self.inexact()
        nodes = in_order(self._by_node)
        uptimes = []
        for name in in_order(everyone):
            available = range_seconds - unavailable[name]
            unknown = unavailable[name] - unrecorded_or_worse[name]
            counted = available + without_io[name]
            uptime = Uptime(
                name=name,
                nodes=tuple(node for node in nodes if name in self._by_node[node]),
                without_io_seconds=without_io[name],
                planned_seconds=planned[name],
                failed_io_count=failures[name],
                last_path_seconds=last_path_or_worse[name] - without_io[name],
                unknown_seconds=unknown,
                available_seconds=available,
                counted_seconds=counted,
                available=available / counted if counted else None,
                is_upper_bound=name in inexact,
                coverage=counted / max(range_seconds, 1),
            )
            uptimes.append(uptime)
        return tuple(sorted(uptimes, key=_worst_first))


class _LunHarms:
    """The harm that LUNs had on any node, and their outages on each node alone."""

    def __init__(self) -> None:
        self.anywhere = _Harms()
        self._on_node = defaultdict[str, _Harms](_Harms)

    def add(self, by_node: _ByNode, by_state: Mapping[_State, list[Span]]) -> None:
        if of_luns := {state: spans for state, spans in by_state.items() if state.kind not in _ABOVE_LUN}:
            self.anywhere.add(by_node, of_luns)
        if outages := {state: spans for state, spans in of_luns.items() if state.kind in WITHOUT_IO}:
            for node, luns in by_node.items():
                self._on_node[node].add({node: luns}, outages)

    def by_node(self) -> tuple[LunDowntime, ...]:
        """Return the outages on each node, the longest first. Nodes with the same ones share a value."""
        nodes_of = defaultdict[LunDowntime, list[str]](list)
        for node in in_order(self._on_node):
            for downtime in self._on_node[node].downtimes():
                nodes_of[downtime].append(node)
        longest_first = sorted(nodes_of, key=lambda downtime: (-downtime.without_io_seconds, downtime.luns))
        return tuple(replace(downtime, nodes=tuple(nodes_of[downtime])) for downtime in longest_first)


def _counts(timelines: Sequence[Timeline]) -> Counter[str]:
    """Return the number of separate times of each name. That is how much they grow if each span gets a second more."""
    longer = [(names, [(start, end + 1) for start, end in spans]) for names, spans in timelines]
    return seconds_by_name(longer) - seconds_by_name(timelines)


def _worst_first(uptime: Uptime) -> tuple[int, ...]:
    return -uptime.without_io_seconds, -uptime.last_path_seconds, -uptime.unknown_seconds
