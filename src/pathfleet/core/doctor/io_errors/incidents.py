"""Group the failed I/O of all nodes into incidents: one reason, on one array, at about one time.

Each node follows its failures in *series* of one reason and array. An incident has the series of several nodes.
"""

from __future__ import annotations

import zlib
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.doctor.io_errors.reasons import LOSS_PAUSE_SECONDS, LOST_PATHS, reasons_of
from pathfleet.core.doctor.io_errors.unchecked_users import RunningGuests, node_mark, series_mark
from pathfleet.core.doctor.problems.outputs import IO_FAILED
from pathfleet.core.matrix.column import Column
from pathfleet.core.report.failed_io import SHOWN_SECONDS, FailedIo
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.wire.wire import utc

#: Failures with a longer pause between them are two incidents, as they are two series on one node.
_PAUSE_SECONDS: Final = SHOWN_SECONDS

#: By WWID, the id and the name of the array of a LUN.
_LunArrays = Mapping[str, tuple[str, str]]


class NodeSeries(Struct, frozen=True):
    """A series of a node: its `recent` failure if that is still an error, and those with `unchecked` users.

    An acknowledgment covers it with its own `mark`, or with the `node_mark`, which stands for all series of the node.
    """

    node: str
    value: FailedIo
    recent: FailedIo | None
    unchecked: tuple[FailedIo, ...]
    mark: str
    node_mark: str

    @property
    def marks(self) -> tuple[str, str]:
        """The marks of which an acknowledgment needs one."""
        return self.mark, self.node_mark

    @property
    def luns(self) -> frozenset[str]:
        """The LUNs of its open failures."""
        failures = filter(None, (self.recent, *self.unchecked))
        return frozenset[str]().union(*(failure.luns for failure in failures))

    @property
    def start(self) -> int:
        """The time of its first failure."""
        return self.value.began or self.value.start

    def span(self, now: int) -> tuple[int, int]:
        """Return its first and last time. What its node calls recent reaches the present, whatever its clock."""
        end = max(failure.latest for failure in self.value.stages)
        if self.value.users and not self.recent:
            return min(self.start, now), now
        return self.start, end


class Incident(Struct, frozen=True):
    """Failed I/O that is one problem. `arrays` has names by id, and is empty if they are unknown."""

    id: str
    failure_series: tuple[NodeSeries, ...]
    reasons: frozenset[str]
    arrays: Mapping[str, str]

    @property
    def recent(self) -> list[tuple[str, FailedIo]]:
        """The failures that are still errors, each with its node."""
        return [(series.node, series.recent) for series in self.failure_series if series.recent]


def incidents(columns: Mapping[str, Column], find_arrays: Callable[[], _LunArrays], now: int) -> tuple[Incident, ...]:
    """Return the incidents with a recent failure or an unchecked user, the newest first."""
    if not any(column.published.failed_io for column in columns.values()):
        return ()
    all_series = list(_open_series(columns, now))
    if not all_series:
        return ()
    lun_arrays = find_arrays()
    groups = _grouped(all_series, lun_arrays, now)
    groups.sort(key=lambda group: -min(series.start for series in group))
    return tuple(_incident(group, lun_arrays) for group in groups)


def _open_series(columns: Mapping[str, Column], now: int) -> Iterator[NodeSeries]:
    """Yield the series that have a recent failure or an unchecked user."""
    guests = RunningGuests(columns)
    for node in in_order(columns):
        whole = columns[node].published.failed_io
        if whole is None:
            continue
        for value in whole.all_series:
            recent = replace(value, unchecked=None) if value.is_shown(now) else None
            unchecked = guests.unchecked(node, value)
            if recent or unchecked:
                yield NodeSeries(
                    node, value, recent, unchecked, series_mark(node, value), node_mark(node, whole.serial)
                )


def _grouped(all_series: Iterable[NodeSeries], lun_arrays: _LunArrays, now: int) -> list[list[NodeSeries]]:
    """Return the series of each incident: those with the same reasons and arrays, at about one time."""
    alike = defaultdict[tuple[frozenset[str], frozenset[str]], list[NodeSeries]](list)
    for series in all_series:
        arrays = frozenset(_arrays([series], lun_arrays))
        alike[reasons_of(series.value), arrays].append(series)
    explained = []
    unexplained = []
    for (reasons, _), similar in alike.items():
        if reasons == {LOST_PATHS}:
            explained += _at_one_time(similar, now, LOSS_PAUSE_SECONDS)
        elif reasons:
            explained += _at_one_time(similar, now)
        else:
            unexplained += _at_one_time(similar, now)
    alone = []
    for group in unexplained:  # the kernel of one node can suppress the answer that another one logs
        if with_reason := next((other for other in explained if _explains(other, group, now)), None):
            with_reason.extend(group)
        else:
            alone.append(group)
    return explained + alone


def _at_one_time(
    all_series: Iterable[NodeSeries], now: int, pause_seconds: int = _PAUSE_SECONDS
) -> list[list[NodeSeries]]:
    """Return the series in groups without a long pause, the oldest first."""
    groups: list[list[NodeSeries]] = []
    last_end = 0
    for series in sorted(all_series, key=lambda series: series.span(now)):
        start, end = series.span(now)
        if not groups or start > last_end + pause_seconds:
            groups.append([])
        groups[-1].append(series)
        last_end = max(last_end, end)
    return groups


def _explains(explained: Sequence[NodeSeries], other: Sequence[NodeSeries], now: int) -> bool:
    """Return whether some series have the reason for others. Within one node, its agent has decided that."""
    has_same_node = {series.node for series in explained} & {series.node for series in other}
    if has_same_node or _luns(explained).isdisjoint(_luns(other)):
        return False
    return len(_at_one_time([*explained, *other], now)) == 1


def _luns(group: Iterable[NodeSeries]) -> frozenset[str]:
    return frozenset[str]().union(*(series.luns for series in group))


def _arrays(group: Iterable[NodeSeries], lun_arrays: _LunArrays) -> dict[str, str]:
    return dict(sorted({lun_arrays[wwid] for wwid in _luns(group) if wwid in lun_arrays}))


def _incident(group: Sequence[NodeSeries], lun_arrays: _LunArrays) -> Incident:
    reasons = frozenset[str]().union(*(reasons_of(series.value) for series in group))
    arrays = _arrays(group, lun_arrays)
    first = min(group, key=lambda series: (not reasons_of(series.value), series.start))
    places = {node: place for place, node in enumerate(in_order({series.node for series in group}))}
    by_node = sorted(group, key=lambda series: places[series.node])
    return Incident(id_from(first, lun_arrays), tuple(by_node), reasons, arrays)


def id_from(first: NodeSeries, lun_arrays: _LunArrays) -> str:
    """Return the id of an incident with this first series: its minute, and a checksum of its reasons and arrays."""
    words = (*sorted(reasons_of(first.value)), *_arrays([first], lun_arrays))
    checksum = zlib.crc32(" ".join(words).encode(errors="replace"))
    return f"{IO_FAILED}:{utc(first.start):%Y%m%d-%H%M}-{checksum:08x}"
