"""Faults of a history."""

from msgspec.structs import replace

from pathfleet.core.history.faults import of_episode
from tests.agent.outages import episode


def fault(name, start, end, harm="fewer", nodes=("pve2",), *, named=100, lost=None, **fields):
    """Return a cause with one harm. `lost`: the start and the end of a time without a path on pve2."""
    found = replace(episode(name, name, start, end, harm=harm, nodes=nodes), is_cause=True)
    if lost:
        loss = episode(name, name, *lost, harm="no-path", nodes=("pve2",))
        found = replace(found, severity="error", hits=found.hits | loss.hits)
    return replace(of_episode(found, named), **fields)


def failed_io(start, end, nodes=("pve2",)):
    return fault("io-failed:cluster", start, end, "io-failed", nodes, kind="problem", first_over=end)
