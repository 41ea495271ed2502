"""Tell the fault that took the last path from those that had only taken the redundancy."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from typing import Final

from msgspec.structs import replace

from pathfleet.core.fabric.model.ids import LUN_KINDS
from pathfleet.core.matrix.causes import CauseEntry, without_io

#: Nodes can see two failures of the same moment this far apart.
_APART_SECONDS: Final = 10


def with_backgrounds(entries: Sequence[CauseEntry]) -> list[CauseEntry]:
    """Return the entries, with `background` set for each one that shares its outage with a more urgent one."""
    outages_by_node = defaultdict[str, list[tuple[CauseEntry, frozenset[str]]]](list)
    for entry in entries:
        if entry.severity == "error" and entry.kind not in LUN_KINDS:
            for node, luns in without_io(entry.cells).items():
                outages_by_node[node].append((entry, luns))
    backgrounds = set()
    for outages in outages_by_node.values():
        for entry, luns in outages:
            if any(_is_more_urgent(other, entry) and not luns.isdisjoint(lost) for other, lost in outages):
                backgrounds.add(entry.id)
    return [replace(entry, background=True) if entry.id in backgrounds else entry for entry in entries]


def _is_more_urgent(entry: CauseEntry, other: CauseEntry) -> bool:
    """Return whether a cause is unplanned while the other is not, or else began later."""
    if entry.in_window != other.in_window:
        return other.in_window
    if entry.since is None:  # it is older than the agents
        return False
    return other.since is None or entry.since > other.since + _APART_SECONDS
