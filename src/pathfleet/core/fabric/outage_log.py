"""When the connections of a node failed and returned. Readers compare these times across nodes to find the part."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import TYPE_CHECKING, Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.report.fabric import OUTAGES, Outage, Pair

if TYPE_CHECKING:
    from pathfleet.core.fabric.measured import Measured

KEPT_SECONDS: Final = 7 * 86400
#: Connections in all finished outages together. It keeps them below a third of the value.
_PLACES: Final = 1000
#: A link that is found down so soon after its session failed was lost with it.
_TOGETHER_SECONDS: Final = 10
_STALLS_KEPT: Final = 8


class Entry(Struct, frozen=True, omit_defaults=True):
    """An `Outage` with the names of its connections."""

    pairs: tuple[Pair, ...]
    start: int
    end: int | None = None
    unlinked: bool = False
    #: The agent did not see its start.
    found: bool = False
    by_host: bool = False


class Log(Struct, frozen=True):
    """Outages, oldest first, which are complete from the time `watched` on.

    `seen`: the connections whose state this process knows. It watches once it `has_read` them.
    `blips`: when connections that still work last lost their link between two readings.
    """

    watched: int
    entries: tuple[Entry, ...] = ()
    seen: frozenset[Pair] = frozenset()
    has_read: bool = False
    blips: Mapping[Pair, int] = {}

    def with_link_losses(self, lost: Collection[Pair], failing: Collection[Pair], now: int) -> Log:
        """Return the log with the connections that `lost` their link since the last reading. Call `after` next.

        A link can be back before a reading finds it down. If its session fails just afterwards, that is the same loss.
        """
        blips = {pair: time for pair, time in self.blips.items() if 0 <= now - time <= _TOGETHER_SECONDS}
        if not (lost or blips):
            return self
        failed_later = {pair: time for pair, time in blips.items() if pair in failing and pair not in lost}
        entries = []
        for entry in self.entries:
            for pair in entry.pairs:
                end = None if entry.start == entry.end == failed_later.get(pair) else entry.end
                entries.append(replace(entry, pairs=(pair,), end=end))
        down_already = {pair for entry in self.entries if entry.end is None for pair in entry.pairs}
        for pair in self.seen.intersection(lost) - down_already:
            entries.append(Entry((pair,), now, unlinked=True))  # `after` ends it at once if the connection works
            blips[pair] = now
        blips = {pair: time for pair, time in blips.items() if pair not in failing}
        return replace(self, entries=tuple(entries), blips=blips)

    def after(self, working: Iterable[Pair], failing: Mapping[Pair, bool], now: int, *, complete: bool) -> Log:
        """Return the log after a reading. `failing` tells whether the port has lost its link.

        If the reading is `complete`, the node no longer has the connections that it lacks.
        """
        works = frozenset(working)
        groups: dict[Entry, list[Pair]] = defaultdict(list)
        fresh = dict(failing)
        for entry in self.entries:
            times = replace(entry, pairs=())
            if entry.end is not None:
                groups[times] += entry.pairs
                continue
            for pair in entry.pairs:
                if pair in failing or not (complete or pair in works):
                    with_it = fresh.pop(pair, False) and now - entry.start <= _TOGETHER_SECONDS
                    groups[replace(times, unlinked=entry.unlinked or with_it)].append(pair)
                elif pair in self.seen:  # otherwise it ended unseen, like the logout at a shutdown
                    groups[replace(times, end=max(now, entry.start))].append(pair)
        for pair, unlinked in fresh.items():
            groups[Entry((), now, None, unlinked, pair not in self.seen)].append(pair)
        if self.has_read and now > self.watched:  # readers take a connection without an outage for a working one
            for pair, since in self._absent(works.union(failing) - self.seen).items():
                groups[Entry((), min(since, now), now, found=True)].append(pair)
        entries = [replace(times, pairs=tuple(sorted({*pairs}))) for times, pairs in groups.items()]
        # a SAS connection shows only in its paths, so without multipathd its losses go unseen
        lasting = (pair for entry in entries if entry.end is None for pair in entry.pairs)
        seen = works.union(failing, () if complete else self.seen.intersection(lasting))
        watched = min(self.watched, now) if self.has_read else now
        return _trimmed(replace(self, watched=watched, entries=tuple(entries), seen=seen), now)

    def excused(self, since: Mapping[Pair, float], now: int) -> Log:
        """Return the log in which these connections' outages from a time on do not count. A lost link still does."""
        entries = []
        for entry in self.entries:
            excused = tuple(pair for pair in entry.pairs if pair in since and entry.start >= int(since[pair]))
            if not excused or entry.by_host or entry.found or entry.unlinked:
                entries.append(entry)
                continue
            entries.append(replace(entry, pairs=excused, by_host=True))
            if others := tuple(pair for pair in entry.pairs if pair not in excused):
                entries.append(replace(entry, pairs=others))
        return _trimmed(replace(self, entries=tuple(entries)), now)

    def _absent(self, new: Iterable[Pair]) -> dict[Pair, int]:
        """Return since when the node may have lacked these connections."""
        since = dict.fromkeys(new, self.watched)
        for entry in self.entries:
            since |= {pair: max(since[pair], entry.end or 0) for pair in entry.pairs if pair in since}
        return since

    def outages(self, places: Mapping[Pair, int]) -> Iterator[Outage]:
        """Yield the outages of the connections that have a place in the report."""
        for entry in self.entries:
            if over := tuple(places[pair] for pair in entry.pairs if pair in places):
                found = entry.found or (entry.by_host and entry.end is not None)
                yield Outage(over, entry.start, entry.end, entry.unlinked, found, entry.by_host)


def _trimmed(log: Log, now: int) -> Log:
    """Return the log with the present outages, and the newest finished ones that have room."""
    kept = [entry for entry in log.entries if entry.end is None][-OUTAGES:]
    finished = [(entry.end, entry) for entry in log.entries if entry.end is not None]
    watched, room = log.watched, _PLACES
    for end, entry in sorted(finished, key=lambda each: -each[0]):
        room -= len(entry.pairs)
        if room < 0 or len(kept) >= OUTAGES:
            watched = max(watched, end)
        elif abs(now - end) < KEPT_SECONDS:
            kept.append(entry)
    kept.sort(key=lambda entry: (entry.start, entry.pairs))
    return replace(log, watched=watched, entries=tuple(kept), has_read=True)


class StallLog(Struct, frozen=True):
    """When I/O stood still on connections that stayed up: the starts of `present` stalls, and the latest `ended`."""

    present: Mapping[Pair, int] = {}
    ended: tuple[Entry, ...] = ()

    def after(self, measured: Measured, failing: Collection[Pair], now: int) -> StallLog:
        """Return the log after a reading. A stall that ends in a `failing` connection counts only as that outage."""
        # a stuck LUN stands still over connections that work
        stalled = {pair for pair, luns in measured.stalled.items() if luns.difference(measured.stuck)}
        hanging = (stalled | measured.silent).difference(failing)
        recovered_by_start = defaultdict[int, list[Pair]](list)
        for pair, start in sorted(self.present.items()):
            if pair not in hanging and pair not in failing:
                recovered_by_start[start].append(pair)
        recovered = (Entry(tuple(pairs), start, max(start, now)) for start, pairs in recovered_by_start.items())
        present = {pair: self.present.get(pair, now) for pair in hanging}
        return StallLog(present, (*self.ended, *recovered)[-_STALLS_KEPT:])

    def stalls(self, places: Mapping[Pair, int]) -> tuple[Outage, ...]:
        """Return the ended stalls of the connections that have a place in the report."""
        return tuple(Log(watched=0, entries=self.ended).outages(places))
