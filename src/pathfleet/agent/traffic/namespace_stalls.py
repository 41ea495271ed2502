"""Find the NVMe namespaces whose requests go from path to path, so that no path has them for long.

A path that gives a request back counts it as completed, but not its sectors (`nvme_failover_req`). The namespace has
no counters of its own in Linux 6.1, and later ones omit the requests that wait for a path.

Reads and writes are judged apart. With a wrong MTU only one of them may fail, and each reconnect causes a few reads.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Final, Literal

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.agent.traffic.path_samples import SampledLun, SampledPath
from pathfleet.core.load.traffic import standstill
from pathfleet.core.load.traffic.standstill import Wait
from pathfleet.core.maps.health import usable
from pathfleet.core.report.fabric import Pair

#: A timeout resets the controller, which reconnects after 10 s by default. No path may have the requests meanwhile.
_RECONNECT_SECONDS: Final = 25
#: Before Linux 5.5, `stat` lacks the fields for flushes, so a flush looks like a request that was given back.
_FIELDS_WITH_FLUSHES: Final = 17

_Direction = Literal["read", "write"]
#: In the order of the file `inflight`.
_DIRECTIONS: Final[tuple[_Direction, ...]] = ("read", "write")


class _Episode(Struct, frozen=True):
    """A time in which a namespace has requests, and its paths together do not get beyond `progress`."""

    since: float
    progress: int
    last_request_at: float
    #: The path devices that had its requests at the last sample.
    holders: frozenset[str]
    #: The connections that have held its requests or given them back.
    tried: frozenset[Pair] = frozenset()
    has_failed_over: bool = False
    is_stall: bool = False


#: The items of `NamespaceStalls.episodes`.
EpisodeItems = tuple[tuple[tuple[str, _Direction], _Episode], ...]


class NamespaceStalls:
    """The namespaces of a node whose reads or writes move no data. `file` returns a file of a block device."""

    def __init__(self, file: Callable[[str, str], bytes | None]) -> None:
        self._file = file
        self.episodes: dict[tuple[str, _Direction], _Episode] = {}

    def follow(
        self, luns: Mapping[str, SampledLun], waits: Mapping[str, Wait], pauses: Mapping[Pair, int | None], now: float
    ) -> None:
        """Add the namespaces that were read `now`. `waits` has the paths with open requests."""
        before, self.episodes = self.episodes, {}
        for wwid, lun in luns.items():
            busy = [(sampled, self._sent(sampled)) for sampled in lun.paths if sampled.path.dev in waits]
            for direction in _DIRECTIONS:
                holding = [sampled for sampled, sent in busy if direction in sent]
                if episode := _after(before.get((wwid, direction)), lun, direction, holding, pauses=pauses, now=now):
                    self.episodes[wwid, direction] = episode
                    lun.is_busy = True

    def _sent(self, sampled: SampledPath) -> list[_Direction]:
        """Return the directions of the requests that the driver of a path has."""
        counts = (self._file(sampled.path.dev, "inflight") or b"").split()
        return [direction for direction, count in zip(_DIRECTIONS, counts, strict=False) if count != b"0"]

    def stalled(self) -> Iterator[tuple[str, frozenset[Pair]]]:
        """Yield the WWID of each stalled namespace, with the connections that did not complete its requests."""
        for (wwid, _), episode in self.episodes.items():
            if episode.is_stall:
                yield wwid, episode.tried


def _after(
    episode: _Episode | None,
    lun: SampledLun,
    direction: _Direction,
    holding: Sequence[SampledPath],
    *,
    pauses: Mapping[Pair, int | None],
    now: float,
) -> _Episode | None:
    """Return the episode after a sample, None if no request waits. `holding`: the paths with such requests."""
    giving_back = [sampled for sampled in lun.paths if _gave_back(sampled, direction)]
    with_requests = [*holding, *giving_back]
    if not (with_requests or episode):
        return None
    progress = sum(_progress(sampled, direction) for sampled in lun.paths)
    holders = frozenset(sampled.path.dev for sampled in holding)
    if episode is None or episode.progress != progress:
        return _Episode(now, progress, now, holders) if with_requests else None
    if not with_requests:
        return replace(episode, holders=holders) if now - episode.last_request_at < _RECONNECT_SECONDS else None

    # a path that has only just got the requests may yet complete them
    failing = [*giving_back, *(sampled for sampled in holding if sampled.path.dev in episode.holders)]
    tried = episode.tried.union(sampled.pair for sampled in failing if sampled.pair)
    has_failed_over = episode.has_failed_over or bool(giving_back)
    pause = max((pauses.get(pair) or 0 for pair in tried), default=0)
    is_overdue = has_failed_over and now - episode.since >= standstill.stall_seconds(pause)
    # if the controllers are only down, that is the problem to report
    fails_on_usable_path = any(usable(sampled.path) for sampled in failing)
    is_stall = episode.is_stall or (is_overdue and fails_on_usable_path)
    return _Episode(episode.since, progress, now, holders, tried, has_failed_over, is_stall)


def _progress(sampled: SampledPath, direction: _Direction) -> int:
    """Return a number that grows when a path completes such a request. Discards and flushes count as writes."""
    total = standstill.progress_in(sampled.content)
    if sampled.content is None or total is None:
        return 0
    read_sectors = int(sampled.content.split()[2])
    return read_sectors if direction == "read" else total - read_sectors


def _gave_back(sampled: SampledPath, direction: _Direction) -> bool:
    """Return whether a path has ended requests without any data since its last reading. These can be flushes."""
    grown = sampled.grown
    if grown is None:
        return False
    ended, moved = (grown.reads, grown.read_bytes) if direction == "read" else (grown.writes, grown.write_bytes)
    if moved or not ended:
        return False
    return len((sampled.content or b"").split()) >= _FIELDS_WITH_FLUSHES
