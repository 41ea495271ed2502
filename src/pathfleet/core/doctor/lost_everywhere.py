"""The LUNs that the failure of a shared part has taken from all nodes."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Mapping
from typing import Final

from pathfleet.core.fabric.model.parts import AT_ARRAY
from pathfleet.core.matrix.causes import CauseEntry
from pathfleet.core.matrix.column import Column

OUTAGES: Final = ("no-path", "stalled")
#: The kinds of causes that do not belong to one node.
SHARED_KINDS: Final = (*AT_ARRAY, "lun", "switch", "fabric")


def lost_everywhere(causes: Iterable[CauseEntry], columns: Mapping[str, Column]) -> set[str]:
    """Return the LUNs that no reporting node can use, if one of them has lost it without a fault of its own."""
    by_shared_part = defaultdict[str, set[str]](set)
    by_own_part = defaultdict[str, set[str]](set)
    for cause in causes:
        lost_on = by_shared_part if cause.kind in SHARED_KINDS else by_own_part
        for cells in cause.cells:
            if cells.effect in OUTAGES:
                for node in cells.nodes:
                    lost_on[node].update(cells.luns)
    witnessed: set[str] = set()
    usable: set[str] = set()
    for node, column in columns.items():
        witnessed |= by_shared_part[node] - by_own_part[node]
        if not column.doubt:
            usable |= column.maps.keys() - by_shared_part[node] - by_own_part[node]
    return witnessed - usable
