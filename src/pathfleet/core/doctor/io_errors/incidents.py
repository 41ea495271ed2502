"""Group the failed I/O of all nodes into incidents: one reason, on one array, at about one time.

Each node follows its failures in *tracks* of one reason and array. An incident has the tracks of several nodes.
"""

from __future__ import annotations

import zlib
from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from datetime import UTC, datetime
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.doctor.io_errors.reasons import reasons_of
from pathfleet.core.doctor.io_errors.unchecked_users import RunningGuests, node_mark, track_mark
from pathfleet.core.doctor.problems.outputs import IO_FAILED
from pathfleet.core.matrix.column import Column
from pathfleet.core.report.failed_io import SHOWN_SECONDS, FailedIo
from pathfleet.core.text.typed_names import in_order

#: Failures with a longer pause between them are two incidents, as they are two tracks on one node.
_PAUSE_SECONDS: Final = SHOWN_SECONDS

#: By WWID, the id and the name of the array of a LUN.
_LunArrays = Mapping[str, tuple[str, str]]


class NodeTrack(Struct, frozen=True):
    """A track of a node: its `recent` failure if that is still an error, and those with `unchecked` users.

    An acknowledgment covers it with its own `mark`, or with the `node_mark`, which stands for all tracks of the node.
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
    tracks: tuple[NodeTrack, ...]
    reasons: frozenset[str]
    arrays: Mapping[str, str]

    @property
    def recent(self) -> list[tuple[str, FailedIo]]:
        """The failures that are still errors, each with its node."""
        return [(track.node, track.recent) for track in self.tracks if track.recent]


def incidents(columns: Mapping[str, Column], find_arrays: Callable[[], _LunArrays], now: int) -> tuple[Incident, ...]:
    """Return the incidents with a recent failure or an unchecked user, the newest first."""
    if not any(column.published.failed_io for column in columns.values()):
        return ()
    tracks = list(_tracks(columns, now))
    if not tracks:
        return ()
    lun_arrays = find_arrays()
    groups = _grouped(tracks, lun_arrays, now)
    groups.sort(key=lambda group: -min(track.start for track in group))
    return tuple(_incident(group, lun_arrays) for group in groups)


def _tracks(columns: Mapping[str, Column], now: int) -> Iterator[NodeTrack]:
    guests = RunningGuests(columns)
    for node in in_order(columns):
        whole = columns[node].published.failed_io
        if whole is None:
            continue
        for value in whole.tracks or [whole]:
            recent = replace(value, unchecked=None) if value.is_shown(now) else None
            unchecked = guests.unchecked(node, value)
            if recent or unchecked:
                yield NodeTrack(node, value, recent, unchecked, track_mark(node, value), node_mark(node, whole.serial))


def _grouped(tracks: Iterable[NodeTrack], lun_arrays: _LunArrays, now: int) -> list[list[NodeTrack]]:
    alike = defaultdict[tuple[frozenset[str], frozenset[str]], list[NodeTrack]](list)
    for track in tracks:
        arrays = frozenset(_arrays([track], lun_arrays))
        alike[reasons_of(track.value), arrays].append(track)
    explained, unexplained = [], []
    for (reasons, _), own_tracks in alike.items():
        groups = _at_one_time(own_tracks, now)
        if reasons:
            explained += groups
        else:
            unexplained += groups
    alone = []
    for group in unexplained:  # the kernel of one node can suppress the answer that another one logs
        if host := next((other for other in explained if _explains(other, group, now)), None):
            host.extend(group)
        else:
            alone.append(group)
    return explained + alone


def _at_one_time(tracks: Iterable[NodeTrack], now: int) -> list[list[NodeTrack]]:
    groups: list[list[NodeTrack]] = []
    last_end = 0
    for track in sorted(tracks, key=lambda track: track.span(now)):
        start, end = track.span(now)
        if not groups or start > last_end + _PAUSE_SECONDS:
            groups.append([])
        groups[-1].append(track)
        last_end = max(last_end, end)
    return groups


def _explains(explained: Sequence[NodeTrack], other: Sequence[NodeTrack], now: int) -> bool:
    """Return whether some tracks have the reason for others. Within one node, its agent has decided that."""
    has_same_node = {track.node for track in explained} & {track.node for track in other}
    if has_same_node or _luns(explained).isdisjoint(_luns(other)):
        return False
    return len(_at_one_time([*explained, *other], now)) == 1


def _luns(tracks: Iterable[NodeTrack]) -> frozenset[str]:
    return frozenset[str]().union(*(track.luns for track in tracks))


def _arrays(tracks: Iterable[NodeTrack], lun_arrays: _LunArrays) -> dict[str, str]:
    return dict(sorted({lun_arrays[wwid] for wwid in _luns(tracks) if wwid in lun_arrays}))


def _incident(tracks: Sequence[NodeTrack], lun_arrays: _LunArrays) -> Incident:
    """Return an incident. Its id has the minute of its start, and a checksum of its reasons and arrays."""
    reasons = frozenset[str]().union(*(reasons_of(track.value) for track in tracks))
    arrays = _arrays(tracks, lun_arrays)
    start = datetime.fromtimestamp(min(1 << 36, *(track.start for track in tracks)), UTC)
    checksum = zlib.crc32(" ".join((*sorted(reasons), *arrays)).encode(errors="replace"))
    places = {node: place for place, node in enumerate(in_order({track.node for track in tracks}))}
    by_node = sorted(tracks, key=lambda track: places[track.node])
    return Incident(f"{IO_FAILED}:{start:%Y%m%d-%H%M}-{checksum:08x}", tuple(by_node), reasons, arrays)
