"""Whether I/O has failed during an outage, as far as its nodes can know."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Final

from msgspec import Struct

from pathfleet.core._alerts.record import Interruption
from pathfleet.core._matrix.column import Column
from pathfleet.core._report.failed_io import FailedIo

#: A node can notice failed I/O this long before the cluster has its cause.
_EARLY_SECONDS: Final = 15


class Aftermath(Struct, frozen=True):
    """The I/O that has `failed` by node, and the nodes that are `unwatched`, because they could have missed some."""

    failed: Mapping[str, FailedIo] = {}
    unwatched: tuple[str, ...] = ()


def aftermath_of(interruption: Interruption, columns: Mapping[str, Column], offsets: Mapping[str, int]) -> Aftermath:
    """Return what the nodes of an interruption have reported since its start. `offsets`: those of their clocks."""
    failed = {}
    unwatched = []
    for node in interruption.nodes:
        column = columns.get(node)
        start = interruption.start + offsets.get(node, 0)
        failure = _last_failure(column) if column else None
        if failure and failure.latest >= start - _EARLY_SECONDS:
            failed[node] = failure
        elif column is None or not (_has_watched_since(column, start) and _has_paths(column, interruption.luns)):
            unwatched.append(node)
    return Aftermath(failed, tuple(unwatched))


def _last_failure(column: Column) -> FailedIo | None:
    """Return the last failed I/O of a node. Once that is no error, only its unchecked users are known."""
    value = column.published.failed_io
    if value and not value.users and value.unchecked and value.unchecked.failures:
        return value.unchecked.failures[-1]
    return value


def _has_paths(column: Column, luns: Iterable[str]) -> bool:
    """Return whether a node can use its share of some LUNs again. It reports their failed I/O only then."""
    own = [column.maps.get(wwid) for wwid in luns if wwid in column.maps or wwid in column.had]
    return bool(own) and all(map_ is not None and map_.paths_active > 0 for map_ in own)


def _has_watched_since(column: Column, start: int) -> bool:
    """Return whether a node reports now, and one agent has read its maps and its kernel's messages all the time."""
    info, log = column.published.info, column.published.log
    if column.doubt or info is None or info.start > start:
        return False
    return log is None or log.unread is None
