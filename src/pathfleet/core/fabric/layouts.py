"""The sets of connections over which a node has had LUNs. A LUN on demand that arrives later should have them too."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from typing import Final

from pathfleet.core.report.fabric import Pair, portal_of

#: The connections of one LUN. Target ports have no IQN, because some arrays have a target for each LUN.
Layout = frozenset[Pair]

_MOST_LAYOUTS: Final = 32


def layout_of(connections: Iterable[Pair]) -> Layout:
    """Return the layout of a LUN with these connections."""
    return frozenset((initiator, portal_of(target)) for initiator, target in connections)


def learned(known: tuple[Layout, ...], luns: Iterable[Mapping[Pair, str]]) -> tuple[Layout, ...]:
    """Return the layouts, newest first, with those of these LUNs. None is a part of another.

    A LUN with a path that is gone does not count, because it can list a replaced port beside the new one.
    """
    distinct = {id(letters): letters for letters in luns}.values()
    current = {layout_of(letters) for letters in distinct if letters and "g" not in letters.values()}
    for layout in sorted(current, key=sorted)[:_MOST_LAYOUTS]:
        if not any(layout <= earlier for earlier in known):
            known = (layout, *(earlier for earlier in known if not earlier < layout))
    return known[:_MOST_LAYOUTS]


def missing(layout: Layout, known: Iterable[Layout]) -> Layout:
    """Return the connections that a layout lacks, compared with the newest one that includes it."""
    return next((earlier - layout for earlier in known if layout <= earlier), frozenset())


def without(known: Iterable[Layout], connections: Collection[Pair]) -> tuple[Layout, ...]:
    """Return the layouts without these connections. None is empty, or a part of another."""
    remainders = dict.fromkeys(layout.difference(connections) for layout in known)
    remainders.pop(frozenset(), None)
    return tuple(layout for layout in remainders if not any(layout < other for other in remainders))
