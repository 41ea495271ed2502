"""Faults of a history."""

from functools import reduce

from msgspec.structs import replace

from pathfleet.core.report.log_events import LogEvent
from pathfleet.features.history.core.episodes import Episode
from pathfleet.features.history.core.faults import of_episode
from tests.agent.outages import LUNS, episode

POOL_FULL = (LogEvent("pve2", "pool-full", "the pool is full", 1),)


def fault(name, start, end, harm="fewer", nodes=("pve2",), *, named=100, lost=(), luns=LUNS, **fields):
    """Return a cause with one harm. `lost`: each start and end of a time without a path on pve2."""
    found = replace(episode(name, name, start, end, harm=harm, nodes=nodes, luns=luns), is_cause=True)
    if lost:
        spans = zip(lost[::2], lost[1::2], strict=True)
        loss = reduce(
            Episode.continued, (episode(name, name, *span, harm="no-path", nodes=("pve2",)) for span in spans)
        )
        found = replace(found, severity="error", hits=found.hits | loss.hits)
    return replace(of_episode(found, named), **fields)


def paused(name, start, end, **fields):
    return fault(name, start, end, "paused", kind="problem", severity="error", alert="guest-paused:cluster", **fields)


def failed_io(start, end, nodes=("pve2",), **fields):
    return fault("io-failed:cluster", start, end, "io-failed", nodes, kind="problem", first_over=end, **fields)
