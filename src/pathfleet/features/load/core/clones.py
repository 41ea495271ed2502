"""What the paths of a map have done, in the requests of the map.

A path counts a clone that it turns away as a completed request without data, and a flush as such a read.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final, NamedTuple, TypeVar

from pathfleet.core.traffic.rates import Stat, added

_Path = TypeVar("_Path")

_FLUSH_FIELDS: Final = slice(15, 17)
#: A flush takes up to this much longer on the map than on its path, even without a queue.
_FLUSH_OVERHEAD_MS: Final = 0.2


class Flushes(NamedTuple):
    """The flushes that a map has sent to its paths. Several of its empty writes can share one."""

    requests: int = 0
    ms: int = 0


def flushes_between(before: bytes | None, after: bytes | None) -> Flushes | None:
    """Return the flushes between two readings of `stat`, None if they are unknown. Linux counts them since 5.5."""
    old, new = ((content or b"").split()[_FLUSH_FIELDS] for content in (before, after))
    grown = [int(now) - int(earlier) for earlier, now in zip(old, new, strict=False)]
    return Flushes(*grown) if len(grown) == len(Flushes._fields) and min(grown) >= 0 else None


def as_requests_of_map(paths: Mapping[_Path, Stat], of_map: Stat, flushes: Flushes | None) -> dict[_Path, Stat]:
    """Return the I/O of each path. The requests of the map are divided by bytes, which all layers count alike."""
    total = added(paths.values())
    if flushes is None:  # they are the reads of the paths that the map does not have
        flushes = Flushes(max(total.reads - of_map.reads, 0), max(total.read_ms - of_map.read_ms, 0))
    flush_ms = max(flushes.ms - flushes.requests * _FLUSH_OVERHEAD_MS, 0)
    read_ms = min(max(total.read_ms - flush_ms, 0), of_map.read_ms)
    write_ms = total.write_ms
    if flushes.requests:
        empty_writes = max(of_map.writes - total.writes, flushes.requests)
        write_ms += round(empty_writes * flushes.ms / flushes.requests)
    return {
        name: path._replace(
            reads=_part(of_map.reads, path.read_bytes, total.read_bytes),
            read_ms=_part(read_ms, path.read_ms, total.read_ms),
            writes=_part(of_map.writes, path.write_bytes, total.write_bytes),
            write_ms=path.write_ms + _part(write_ms - total.write_ms, path.write_bytes, total.write_bytes),
        )
        for name, path in paths.items()
    }


def _part(amount: float, share: int, whole: int) -> int:
    return round(amount * share / whole) if whole else 0
