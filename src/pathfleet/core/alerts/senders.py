"""Which nodes may send, and how late their reports can be.

A node with a wrong clock leaves the alerts to the others. During an upgrade, so does each node with an earlier
release, so that no release has to imitate another.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from typing import Final

from pathfleet.core.config.releases import Release, releases
from pathfleet.core.matrix.column import Column
from pathfleet.core.wire.wire import REFRESH, STALE

#: With a greater difference, nodes take each other's reports for stale.
TOLERATED_SECONDS: Final = STALE - REFRESH


def is_outlier(own: str, peers: Iterable[Column], offsets: Mapping[str, int], now: float) -> bool:
    """Return whether a node's clock is far from that of most running agents. In a tie, the first node's counts.

    Such a node must not send, because it would keep contradicting the others.
    """
    if not offsets:
        return False
    offsets_of_running = {own: offsets.get(own, 0)}
    for column in peers:
        offset = offsets.get(column.node, 0)
        report = column.published.fabric
        has_fresh_report = report is not None and abs(now + offset - report.time) <= STALE
        if column.online and not column.has_stopped and has_fresh_report:
            offsets_of_running[column.node] = offset

    def count_agreeing(offset: int) -> int:
        return sum(abs(other - offset) <= TOLERATED_SECONDS for other in offsets_of_running.values())

    reference = max(sorted(offsets_of_running), key=lambda node: count_agreeing(offsets_of_running[node]))
    return abs(offsets_of_running[reference] - offsets_of_running[own]) > TOLERATED_SECONDS


def report_lag(columns: Mapping[str, Column], offsets: Mapping[str, int]) -> int:
    """Return by how many seconds the slowest current report is late, which shows as a clock that is behind."""
    lags = [-offset for node, offset in offsets.items() if node in columns and not columns[node].doubt]
    return max([0, *lags])


def later_senders(own_version: str, senders: Collection[Column], offsets: Mapping[str, int], now: float) -> set[str]:
    """Return the senders with a later release, to which this node leaves the alerts during an upgrade.

    Only those count that can send: their agent runs, and their clock agrees with the others by the `offsets`.
    """
    own_release = _release(own_version)
    later = set()
    for column in senders:
        info = column.published.info
        if info is None or _release(info.versions.pathfleet or "") <= own_release:
            continue
        if has_running_agent(column, now) and not is_outlier(column.node, senders, offsets, now):
            later.add(column.node)
    return later


def has_yielding_sender(senders: Collection[Column]) -> bool:
    """Return whether the senders run several releases, so that those with the earlier one do not send.

    A sender that hangs may then have no other node to step in for it.
    """
    infos = (column.published.info for column in senders)
    known = {_release(info.versions.pathfleet or "") for info in infos if info}
    return len(known - {()}) > 1


def has_running_agent(column: Column, now: float) -> bool:
    """Return whether a node is online, and its agent has reported recently."""
    info = column.published.info
    if info is None or not column.online or column.is_unheard or column.has_stopped:
        return False
    return abs(now - info.time) <= STALE


def _release(version: str) -> Release:
    """Return a version without its patch number, which changes no rule."""
    release, _ = releases([version])
    return (release or ())[:2]
