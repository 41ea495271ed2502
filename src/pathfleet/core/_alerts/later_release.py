"""Which nodes take over all alerts during an upgrade, so that no release has to imitate an earlier one."""

from __future__ import annotations

from collections.abc import Collection, Mapping

from pathfleet.core._alerts.clock_outliers import is_outlier
from pathfleet.core._config.releases import Release, releases
from pathfleet.core._matrix.column import Column
from pathfleet.core._store.wire import STALE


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


def releases_of(senders: Collection[Column]) -> set[Release]:
    """Return the releases of the senders that have reported one."""
    infos = (column.published.info for column in senders)
    return {_release(info.versions.pathfleet) for info in infos if info and info.versions.pathfleet}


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
