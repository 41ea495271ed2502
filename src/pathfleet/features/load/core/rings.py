"""A day of samples for the guests and LUNs of a node, in rings of a fixed size.

Only I/O is written. One further ring counts the samples, which tells an idle time from a gap.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final, Literal, NamedTuple

from msgspec import Struct

from pathfleet.features.load.core.flows import NO_IO, Flow, Io
from pathfleet.features.load.core.port_history import SCALES, Span
from pathfleet.features.load.core.ring import RingFile, RingType

Kind = Literal["guest", "lun"]
#: A guest has its `guest_key`, and a LUN its WWID.
SeriesKey = tuple[Kind, str]

#: A series takes 8.4 kB and its name. With this limit, the file and the copy that replaces it fit into 5 MiB.
SERIES_LIMIT: Final = 300
_NAME_BYTES: Final = 255
#: Scans of LVM stay below this rate, and would take the room of LUNs that matter.
_FIRST_IOPS: Final = 1.0
#: A series makes room for a new one if it has been below that rate for this time.
_DISPLACED_SECONDS: Final = 3600
#: The sums are half floats, which have three digits.
_LARGEST_HALF: Final = 65504.0
_IOPS_UNIT, _BYTES_UNIT = 1e3, 1e7


class Point(Struct, frozen=True, gc=False, omit_defaults=True, rename="kebab"):
    """The I/O of a guest or LUN. For a LUN, `at-paths` lacks the wait in the host. For a guest, both are equal."""

    io: Io = NO_IO
    at_paths: Io = NO_IO


IDLE_POINT: Final = Point()


class _Sums(NamedTuple):
    """The sums of the rates in one interval, in their units, and the mean latencies."""

    iops: float = 0
    bytes: float = 0
    ms: float = 0
    ms_at_paths: float = 0

    def plus(self, flow: Flow, at_paths: Flow) -> _Sums:
        if not flow.iops:
            return self
        iops = self.iops + flow.iops / _IOPS_UNIT
        weight = 1 - self.iops / iops
        return _Sums(
            iops,
            self.bytes + flow.bytes / _BYTES_UNIT,
            self.ms + weight * (flow.mean_ms - self.ms),
            self.ms_at_paths + weight * (at_paths.mean_ms - self.ms_at_paths),
        )

    def means(self, samples: int, seconds: int) -> tuple[Flow, Flow]:
        """Return the flow of an interval, and that at the paths."""
        iops, size = self.iops * _IOPS_UNIT / samples, self.bytes * _BYTES_UNIT / samples
        requests = round(iops * seconds)
        flow = Flow(requests, iops, size, iops * self.ms / 1000)
        return flow, Flow(requests, iops, size, iops * self.ms_at_paths / 1000)


class _Series(Struct, array_like=True):
    began: int
    busy_at: int
    slots: bytearray


class _Content(Struct, array_like=True):
    """`full_at`: when a series last found no room, or had to make room."""

    counts: bytearray
    series: dict[tuple[Kind, str], _Series]
    full_at: int | None = None


def _reads_and_writes(*values: float) -> tuple[_Sums, _Sums]:
    return _Sums(*values[:4]), _Sums(*values[4:])


def _is_whole(kept: _Content) -> bool:
    has_all_sums = all(len(series.slots) == _SUMS.size_bytes for series in kept.series.values())
    return has_all_sums and len(kept.counts) == _COUNTS.size_bytes


_SUMS: Final = RingType("8e", _reads_and_writes, has_short_steps=True)
_COUNTS: Final = RingType("H", int)
_FILE: Final = RingFile("pathfleet-load 1", _Content, _is_whole)


class LoadRings:
    """The samples of a node, from the `content` of a file if it has one. Raises Malformed."""

    def __init__(self, content: bytes | None = None) -> None:
        self._kept = _Content(_COUNTS.new(), {}) if content is None else _FILE.decode(content)
        self.is_simulated = _FILE.is_simulated(content)

    def add(self, now: float, points: Mapping[SeriesKey, Point]) -> None:
        """Add a sample. The guests and LUNs that it lacks were idle."""
        steps = {span: scale.steps(now)[-1] for span, scale in SCALES.items()}
        for span, step in steps.items():
            samples = _COUNTS.read(self._kept.counts, span, step)
            _COUNTS.write(self._kept.counts, span, step, [min(samples + 1, 0xFFFF)])
        busy = {key for key, point in points.items() if point.io.read.iops + point.io.write.iops >= _FIRST_IOPS}
        self._make_room(busy, int(now))
        for key in points.keys() & self._kept.series.keys():
            for span, step in steps.items():
                _write(self._kept.series[key].slots, span, step, points[key])

    def _make_room(self, busy: set[SeriesKey], now: int) -> None:
        """Start the series of those that are busy, guests first."""
        series = self._kept.series
        for key in busy & series.keys():
            series[key].busy_at = now
        new = sorted(key for key in busy - series.keys() if len(key[1].encode()) <= _NAME_BYTES)
        if not new:
            return
        # with a clock that was set back, a time can be ahead
        idle_seconds = {key: abs(now - kept.busy_at) for key, kept in series.items()}
        displaceable = sorted(
            (key for key in series if idle_seconds[key] >= _DISPLACED_SECONDS), key=idle_seconds.__getitem__
        )
        for key in new:
            if len(series) >= SERIES_LIMIT:
                if not displaceable:
                    self._kept.full_at = now
                    return
                displaced = displaceable.pop()
                del series[displaced]
                if idle_seconds[displaced] < _span_seconds("day"):
                    self._kept.full_at = now
            series[key] = _Series(now, now, _SUMS.new())

    def has(self, key: SeriesKey) -> bool:
        """Return whether a guest or LUN has a series."""
        return key in self._kept.series

    def guests(self) -> set[str]:
        """Return the keys of the guests that have a series."""
        return {name for kind, name in self._kept.series if kind == "guest"}

    def may_lack(self, key: SeriesKey, span: Span, now: float) -> bool:
        """Return whether I/O of a guest or LUN within a span may have found no room."""
        full_at, start = self._kept.full_at, now - _span_seconds(span)
        if full_at is None or full_at < start:
            return False
        series = self._kept.series.get(key)
        return series is None or series.began > start

    def points(self, key: SeriesKey, span: Span, now: float) -> list[Point | None]:
        """Return the points of a span up to now, None without a sample or if their I/O may have found no room."""
        series, scale = self._kept.series.get(key), SCALES[span]
        kept_since = 0.0
        if self.may_lack(key, span, now):
            kept_since = series.began if series else now + scale.interval
        points: list[Point | None] = []
        for step in scale.steps(now):
            samples = _COUNTS.read(self._kept.counts, span, step)
            if not samples or (step + 1) * scale.interval <= kept_since:
                points.append(None)
            else:
                points.append(_point(series.slots, span, step, samples) if series else IDLE_POINT)
        return points

    def content(self) -> bytes:
        """Return the content of the file."""
        return _FILE.encode(self._kept, is_simulated=self.is_simulated)


def _span_seconds(span: Span) -> int:
    return SCALES[span].interval * SCALES[span].points


def _write(slots: bytearray, span: Span, step: int, point: Point) -> None:
    reads, writes = _SUMS.read(slots, span, step)
    values = *reads.plus(point.io.read, point.at_paths.read), *writes.plus(point.io.write, point.at_paths.write)
    _SUMS.write(slots, span, step, [min(value, _LARGEST_HALF) for value in values])


def _point(slots: bytearray, span: Span, step: int, samples: int) -> Point:
    reads, writes = _SUMS.read(slots, span, step)
    if not (reads.iops or writes.iops):
        return IDLE_POINT
    read, read_at_paths = reads.means(samples, SCALES[span].interval)
    write, write_at_paths = writes.means(samples, SCALES[span].interval)
    return Point(Io(read, write), Io(read_at_paths, write_at_paths))
