"""Find the NVMe namespaces whose requests go from path to path, so that no path has them for long.

A path that gives a request back counts it as completed, but not its sectors (`nvme_failover_req`). The namespace has
no counters of its own in Linux 6.1, and later ones omit the requests that wait for a path.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Final

from msgspec import Struct

from pathfleet.agent.path_samples import SampledLun, SampledPath
from pathfleet.core.fabric.report import Pair
from pathfleet.core.paths.health import usable
from pathfleet.core.traffic import standstill
from pathfleet.core.traffic.standstill import Wait

#: A timeout resets the controller, which reconnects after 10 s by default. No path may have the requests meanwhile.
_RECONNECT_SECONDS: Final = 25
#: Before Linux 5.5, `stat` lacks the fields for flushes, so a flush looks like a request that was given back.
_FIELDS_WITH_FLUSHES: Final = 17


class _Episode(Struct, frozen=True):
    """A time in which a namespace has requests, and its paths together do not get beyond `progress`."""

    since: float
    progress: int
    last_request_at: float
    #: The connections that have held its requests or given them back.
    tried: frozenset[Pair] = frozenset()
    has_failed_over: bool = False
    is_stall: bool = False


class NamespaceStalls:
    """The namespaces of a node that have requests and move no data."""

    def __init__(self) -> None:
        self._episodes: dict[str, _Episode] = {}

    def follow(
        self, luns: Mapping[str, SampledLun], waits: Mapping[str, Wait], pauses: Mapping[Pair, int | None], now: float
    ) -> None:
        """Add the namespaces that were read `now`. `waits` has the paths with open requests."""
        before, self._episodes = self._episodes, {}
        for wwid, lun in luns.items():
            if episode := _after(before.get(wwid), lun, waits, pauses, now):
                self._episodes[wwid] = episode
                lun.is_busy = True

    def stalled(self) -> Iterator[tuple[str, frozenset[Pair]]]:
        """Yield the WWID of each stalled namespace, with the connections that did not complete its requests."""
        for wwid, episode in self._episodes.items():
            if episode.is_stall:
                yield wwid, episode.tried


def _after(
    episode: _Episode | None, lun: SampledLun, waits: Mapping[str, Wait], pauses: Mapping[Pair, int | None], now: float
) -> _Episode | None:
    """Return the episode of a namespace after a sample, None if no request waits."""
    with_requests = [sampled for sampled in lun.paths if sampled.path.dev in waits or _gave_back(sampled)]
    if not (with_requests or episode):
        return None
    progress = sum(standstill.progress_in(sampled.content) or 0 for sampled in lun.paths)
    if episode is None or episode.progress != progress:
        return _Episode(now, progress, now) if with_requests else None
    if not with_requests:
        return episode if now - episode.last_request_at < _RECONNECT_SECONDS else None

    failing = [sampled for sampled in with_requests if _gave_back(sampled) or waits[sampled.path.dev].is_sent]
    tried = episode.tried.union(sampled.pair for sampled in failing if sampled.pair)
    has_failed_over = episode.has_failed_over or any(map(_gave_back, failing))
    pause = max((pauses.get(pair) or 0 for pair in tried), default=0)
    is_overdue = has_failed_over and now - episode.since >= standstill.stall_seconds(pause)
    # if the controllers are only down, that is the problem to report
    fails_on_usable_path = any(usable(sampled.path) for sampled in failing)
    is_stall = episode.is_stall or (is_overdue and fails_on_usable_path)
    return _Episode(episode.since, progress, now, tried, has_failed_over, is_stall)


def _gave_back(sampled: SampledPath) -> bool:
    """Return whether a path has ended requests without any data since its last reading. These can be flushes."""
    rates = sampled.rates
    if rates is None or not rates.iops or rates.read_bytes or rates.write_bytes:
        return False
    return len((sampled.content or b"").split()) >= _FIELDS_WITH_FLUSHES
