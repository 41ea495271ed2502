"""Whether a connection is slow: its paths take much longer than other paths of the same LUN at the same time."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Container, Iterable, Iterator, Mapping, Sequence
from typing import Final

from msgspec import Struct

from pathfleet.core.report.fabric import Pair
from pathfleet.core.traffic.document import INTERVAL
from pathfleet.core.traffic.rates import Rates, Stat

#: Healthy siblings differ by about 1.2 times, and 5 % packet loss makes it 3.3 or more.
_SLOW: Final = 3.0
_EVEN: Final = 2.0
#: A smaller difference can be the distance to a second site.
_EXCESS_MS: Final = 2.0
#: The fewest requests in one sample: of a path in one direction, and of a connection.
_OF_PATH, _OF_CONNECTION = 5, 30
#: A connection is slow in so many of its last samples, and no longer after so many even ones in a row.
_BEGINS, _LAST, _ENDS = 5, 8, 6
#: Without samples, a slow connection stays so for this time, and all else is forgotten after the shorter one.
_HELD_SECONDS, _KNOWN_SECONDS = 1800, 120
#: A verdict is held only once it has samples of this time, which is the delay of its alert.
_LASTING_SECONDS: Final = 300
#: Until then, it pauses after this time without a sample, and the pause does not count.
_IDLE_SECONDS: Final = 45
#: Hosts cannot see the speed of an array port, so it may be as low as 1 Gbit/s.
SLOWEST_BYTES_PER_MS: Final = 125_000
_BULK_BYTES: Final = 32 * 1024
#: From this share of its speed on, requests wait for a link.
_FULL: Final = 0.6


class Siblings(Struct, frozen=True):
    """The I/O within `seconds` on paths of one LUN with equal priority. `take_turns`: the host prefers none."""

    paths: Sequence[tuple[Pair, Stat]]
    seconds: float
    take_turns: bool = True


class Comparison(Struct, frozen=True, gc=False):
    """Requests, their time, the time that a sibling would need, and the time that a slower link would explain."""

    requests: int
    taken_ms: float
    sibling_ms: float
    allowed_ms: float

    def exceeds(self, times: float) -> bool:
        """Return whether the requests took that much longer than a slower link explains."""
        return self.taken_ms >= max(times * self.allowed_ms, self.allowed_ms + _EXCESS_MS * self.requests)

    @property
    def factor(self) -> float:
        """How many times longer than on the sibling they took."""
        return self.taken_ms / self.sibling_ms


class Record(Struct, frozen=True):
    """The last samples of a connection with their times. It is `factor` times slower `since` a time, or not if 0.

    `unseen_at`: when its paths were last unknown. It has no samples from before that.
    `paused_after`: for how many seconds it had been slow when its I/O stopped, if it waits for further samples.
    """

    samples: tuple[tuple[float, Comparison], ...] = ()
    factor: int = 0
    since: float = 0.0
    unseen_at: float = 0.0
    paused_after: float = 0.0

    @property
    def renewed_at(self) -> float:
        """The time from which its age counts."""
        return self.samples[-1][0] if self.samples else self.unseen_at

    @property
    def is_even(self) -> bool:
        """Whether it is known to be as fast as its siblings."""
        return not self.factor and sum(not each.exceeds(_EVEN) for _, each in self.samples[-3:]) >= 2


def compare(
    groups: Iterable[Siblings], load: Mapping[Pair, Rates], speeds: Mapping[str, float]
) -> dict[Pair, Comparison]:
    """Return one sample for each connection that can be judged. `speeds`: of initiator ports, in bytes per second."""
    found: dict[Pair, list[Comparison]] = defaultdict(list)
    for group in groups:
        for pair, each in _of_lun(group, speeds):
            found[pair].append(each)
    full = {*_full(load, speeds)}
    return {
        pair: whole
        for pair, of_luns in found.items()
        if (whole := _sum(of_luns)).requests >= _OF_CONNECTION
        and not (whole.exceeds(_EVEN) and (pair in full or _is_mostly_even(of_luns)))
    }


def _of_lun(group: Siblings, speeds: Mapping[str, float]) -> Iterator[tuple[Pair, Comparison]]:
    """Compare each path with its fastest sibling: reads with reads, writes with writes, and only of similar size."""
    reads = [(pair, of.reads, of.read_bytes, of.read_ms, of.busy_ms) for pair, of in group.paths]
    writes = [(pair, of.writes, of.write_bytes, of.write_ms, of.busy_ms) for pair, of in group.paths]
    for all_ in (reads, writes):
        used = sorted((each for each in all_ if each[1] >= _OF_PATH), key=lambda each: each[3] / each[1])
        for pair, requests, size, taken, busy in used:
            for other, its_requests, its_size, its_taken, its_busy in used:
                # a path that only gets the overflow of bursts sees the array at its worst
                is_overflow = 2 * requests < its_requests and busy < min(2 * its_busy, 800 * group.seconds)
                is_alike = size / requests <= 2 * its_size / its_requests and (group.take_turns or not is_overflow)
                if other != pair and is_alike:
                    expected = requests * max(its_taken, 1) / its_requests
                    own, its = speeds.get(pair[0]), speeds.get(other[0])
                    slower = max(1.0, its / own) if own and its else 1.0
                    yield pair, Comparison(requests, taken, expected, expected * slower + size / SLOWEST_BYTES_PER_MS)
                    break


def _full(load: Mapping[Pair, Rates], speeds: Mapping[str, float]) -> Iterator[Pair]:
    """Yield the connections whose requests may wait for a link at either end."""
    moved = Counter[str]()
    for pair, each in load.items():
        moved.update(dict.fromkeys(pair, int(each.read_bytes + each.write_bytes)))
    for (near, far), each in load.items():
        is_bulk = each.read_bytes + each.write_bytes >= _BULK_BYTES * each.iops
        fills_near = near in speeds and moved[near] >= _FULL * speeds[near]
        if fills_near or (is_bulk and moved[far] >= _FULL * 1000 * SLOWEST_BYTES_PER_MS):
            yield near, far


def _is_mostly_even(of_luns: Iterable[Comparison]) -> bool:
    """Return whether most busy LUNs are fast on a connection, so that it cannot be what slows the others."""
    votes = Counter(each.exceeds(_EVEN) for each in of_luns if each.requests >= _OF_CONNECTION)
    return votes[False] > votes[True]


def _sum(all_: Sequence[Comparison]) -> Comparison:
    return Comparison(*(sum(getattr(each, field) for each in all_) for field in Comparison.__struct_fields__))


def follow(before: Mapping[Pair, Record], samples: Mapping[Pair, Comparison], now: float) -> dict[Pair, Record]:
    """Return the records of all connections after further samples."""
    kept = {}
    for pair, record in before.items():
        idle_seconds = now - record.renewed_at
        if idle_seconds >= (_HELD_SECONDS if record.factor or record.paused_after else _KNOWN_SECONDS):
            continue
        slow_seconds = record.renewed_at - record.since
        if record.factor and record.samples and idle_seconds > _IDLE_SECONDS and slow_seconds < _LASTING_SECONDS:
            kept[pair] = Record(record.samples, paused_after=max(slow_seconds, 1))
        else:
            kept[pair] = record
    return kept | {pair: _after(kept.get(pair, Record()), sample, now) for pair, sample in samples.items()}


def resumed_as_slow(factor: int, since: float, now: float) -> Record:
    """Return the record of a connection that was slow before a restart of the agent, as if just measured so."""
    usual_ms = _EXCESS_MS * _OF_CONNECTION
    as_slow = Comparison(_OF_CONNECTION, taken_ms=factor * usual_ms, sibling_ms=usual_ms, allowed_ms=usual_ms)
    return Record(((now, as_slow),), factor, since)


def resumed_as_even(now: float) -> Record:
    """Return the record of a connection that was even before a restart of the agent, as if just measured so."""
    as_fast = Comparison(_OF_CONNECTION, taken_ms=1, sibling_ms=1, allowed_ms=1)
    return Record(samples=((now, as_fast), (now, as_fast)))


def suspended(before: Mapping[Pair, Record], seen: Container[Pair], now: float) -> dict[Pair, Record]:
    """Return the records while only the paths of the `seen` connections are known.

    The verdict on another slow one waits without a limit, and its next sample confirms or ends it.
    """
    return {
        pair: each if pair in seen else Record((), each.factor, each.since, now)
        for pair, each in before.items()
        if pair in seen or each.factor
    }


def _after(before: Record, sample: Comparison, now: float) -> Record:
    samples = (*before.samples, (now, sample))[-_LAST:]
    slow = [(time, each.factor) for time, each in samples if each.exceeds(_SLOW)]
    if len(slow) < _BEGINS:
        is_over = not any(each.exceeds(_EVEN) for _, each in samples[-_ENDS:])
        return Record(samples) if is_over else Record(samples, before.factor, before.since)
    factor = round(sorted(each for _, each in slow)[len(slow) // 2])
    if before.paused_after and not sample.exceeds(_SLOW):
        return Record(samples, paused_after=before.paused_after)
    if before.paused_after:
        return Record(samples, factor, now - before.paused_after - INTERVAL)
    is_similar = before.factor / 1.5 < factor < before.factor * 1.5  # each new factor is a write to the store
    return Record(samples, before.factor if is_similar else factor, before.since if before.factor else slow[0][0])
