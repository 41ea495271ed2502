"""Whether I/O has failed during an outage, and whether its guests run, as far as its nodes can know."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from functools import reduce
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.alerts.record import LUNS_KEPT, Guest, Interruption
from pathfleet.core.matrix.column import Column
from pathfleet.core.report.failed_io import FailedIo, both
from pathfleet.core.report.users import GUEST
from pathfleet.core.use.guests.run_state import RunState, run_state
from pathfleet.core.use.reports import current_users

#: A node can notice failed I/O this long before the cluster has its cause.
_EARLY_SECONDS: Final = 15


class Aftermath(Struct, frozen=True):
    """The I/O that has `failed` by node, and the nodes that are `unwatched`, because they could have missed some."""

    failed: Mapping[str, FailedIo] = {}
    unwatched: tuple[str, ...] = ()


def aftermath_of(interruption: Interruption, columns: Mapping[str, Column], offsets: Mapping[str, int]) -> Aftermath:
    """Return on which nodes I/O failed during an interruption, and on which that is unknown, for its end message.

    `offsets` has by node the seconds by which its clock is ahead.
    """
    failed = {}
    unwatched = []
    for node in interruption.nodes:
        column = columns.get(node)
        if column is None:
            unwatched.append(node)
            continue
        start = interruption.start + offsets.get(node, 0)
        earliest = start - _EARLY_SECONDS
        suspects = _failures_since(column.published.failed_io, earliest, luns_of(interruption, node))
        # an entry that joins an older failure with later ones does not show which of its users the later ones have hit
        recent = (failure for failure in suspects if failure.times == 1 or failure.start >= earliest)
        certain = [failure for failure in recent if failure.users]
        if certain:
            failed[node] = replace(reduce(both, certain), cut=max(failure.cut for failure in certain))
        elif suspects:  # I/O has failed, but perhaps not because of this outage
            unwatched.append(node)
        elif not (_has_watched_since(column, start) and _has_paths(column, interruption.luns)):
            unwatched.append(node)  # it reports no failure, but it could have missed one
    return Aftermath(failed, tuple(unwatched))


def run_states(guests: Collection[Guest], columns: Mapping[str, Column]) -> dict[Guest, RunState]:
    """Return whether each of some guests runs. A guest that has migrated since is listed with its new node."""
    reports = current_users(columns.values()).items()
    present = {(node, user.name) for node, report in reports for user in report.users if user.kind == GUEST}
    current_nodes = {name: node for node, name in sorted(present)}
    states = {}
    for former_node, name in guests:
        node = former_node if (former_node, name) in present else current_nodes.get(name, former_node)
        states[node, name] = run_state(name, columns.get(node))
    return states


def luns_of(interruption: Interruption, node: str) -> Collection[str] | None:
    """Return the LUNs whose failures on a node belong to an interruption, None if those of any LUN can."""
    luns = {*interruption.luns, *interruption.other_luns}
    may_be_cut = len(luns) >= LUNS_KEPT
    if not luns or may_be_cut or node in interruption.silent:  # a silent node has not reported what it has lost
        return None
    return luns


def _failures_since(report: FailedIo | None, start: int, luns: Collection[str] | None) -> list[FailedIo]:
    """Return the failures of I/O that a node reports since a time, with only the users of `luns`, or all for None.

    A report has a failure in several forms: in the total, in its series, and as the last or an unchecked one of these.
    Each form can have other users and times, so all are returned, and they can overlap.
    """
    if report is None:
        return []
    forms = []
    for series in (report, *report.failure_series):  # all failures as one, and then those of each reason and array
        forms += [series, series.last] if series.last else [series]
        if series.unchecked:
            forms += series.unchecked.failures
    failures = []
    for failure in forms:
        users = tuple(user for user in failure.users if luns is None or user.luns.intersection(luns))
        has_unlisted_users = bool(failure.cut)
        if failure.latest >= start and (users or has_unlisted_users):
            failures.append(replace(failure, users=users))
    return failures


def _has_paths(column: Column, luns: Iterable[str]) -> bool:
    """Return whether a node can use its share of some LUNs again. It reports their failed I/O only then."""
    own = [column.maps.get(wwid) for wwid in luns if wwid in column.maps or wwid in column.had]
    return bool(own) and all(map_ is not None and map_.paths_active > 0 for map_ in own)


def _has_watched_since(column: Column, start: int) -> bool:
    """Return whether a node reports now, and one agent has read its maps and its kernel's messages all the time."""
    info = column.published.info
    if column.doubt or info is None or info.start > start:
        return False
    return column.published.log is None or column.published.log.unread is None
