"""Which nodes take over all alerts during an upgrade, so that no release has to imitate an earlier one."""

from __future__ import annotations

from collections.abc import Collection, Mapping

from pathfleet.core.alerts.clock_outliers import is_outlier
from pathfleet.core.config.releases import Release, releases
from pathfleet.core.matrix.column import Column
from pathfleet.core.wire.wire import STALE


def later_senders(own_version: str, senders: Collection[Column], offsets: Mapping[str, int], now: float) -> set[str]:
    """Return the senders that run a later release, and are able to decide. `offsets`: those of the nodes' clocks."""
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
    """Return whether one of the senders leaves the alerts to another, and so would not step in if that one hangs."""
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
