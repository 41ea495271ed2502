"""The count of lost connections that agents kept up to release 0.6. Readers of reports count outages instead."""

from __future__ import annotations

from collections.abc import Mapping
from itertools import pairwise
from typing import Final

from pathfleet.core._fabric.observation import Losses
from pathfleet.core._fabric.outage_log import KEPT_SECONDS
from pathfleet.core._fabric.report import UP, Pair

#: A connection that is lost so often, each time soon after the last, is unsteady until it has been quiet as long.
_LOSSES: Final = 3
_SOON_SECONDS: Final = 600.0
#: The same applies to that number of occasions within a week, until the connection has been quiet for two days.
_QUIET_SECONDS: Final = 2 * 86400.0


def losses(before: Losses, old: Mapping[Pair, str], new: Mapping[Pair, str], now: float) -> Losses:
    """Return the times at which each connection was lost in the last week. Each occasion has its last times."""
    lost = {pair for pair, state in new.items() if state != UP and old.get(pair) == UP}
    if not lost:
        return before
    found = {pair: (*before.get(pair, ()), *([now] if pair in lost else [])) for pair in {*before, *lost}}
    return {
        pair: times[: -_LOSSES - 1] + times[-_LOSSES:] if _is_burst(times[-_LOSSES - 1 :]) else times
        for pair, all_times in found.items()
        if (times := tuple(time for time in all_times if abs(now - time) < KEPT_SECONDS))
    }


def unsteady(losses: Losses, now: float) -> frozenset[Pair]:
    """Return the connections that come and go."""
    return frozenset(pair for pair, times in losses.items() if len(times) >= _LOSSES and _is_unsteady(times, now))


def _is_unsteady(times: tuple[float, ...], now: float) -> bool:
    occasions = 1 + sum(later - time >= _SOON_SECONDS for time, later in pairwise(times))
    is_quiet = abs(now - times[-1]) >= _QUIET_SECONDS
    return _is_burst((*times[-_LOSSES:], now)) or (occasions >= _LOSSES and not is_quiet)


def _is_burst(times: tuple[float, ...]) -> bool:
    """Return whether more than `_LOSSES` times follow each other soon."""
    return len(times) > _LOSSES and all(abs(later - time) < _SOON_SECONDS for time, later in pairwise(times))
