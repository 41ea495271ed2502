"""Compare the LUNs of a node by their *ways*: the SCSI addresses `H:C:T` of their paths, without the LUN number."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection, Mapping
from typing import Final

from pathfleet.core.maps.health import usable
from pathfleet.core.maps.maps import Map, Path
from pathfleet.core.maps.ports import Port

#: A LUN is compared with this many of the most frequent sets of ways.
_COMPARED: Final = 8
#: By WWID: SCSI hosts, each with a target port, which is empty if unknown.
Ends = dict[str, tuple[tuple[int, str], ...]]


def way_of(path: Path, ports: Mapping[str, Port]) -> str:
    """Return the way of a path, empty if it is unknown."""
    port = ports.get(path.dev)
    return (port.hctl or "").rpartition(":")[0] if port else ""


def wider(usual: Counter[frozenset[str]]) -> dict[frozenset[str], frozenset[str]]:
    """Return for each set of ways the most frequent one that includes it, which is the set itself if no other does."""
    over = defaultdict[str, list[frozenset[str]]](list)
    for ways, _ in usual.most_common():
        for way in ways:
            over[way].append(ways)
    return {own: next((ways for ways in over[min(own)][:_COMPARED] if own < ways), own) for own in usual}


def unscanned(maps: Collection[Map], ports: Mapping[str, Port]) -> Ends:
    """Return where each LUN without failed paths lacks a way that works for other LUNs."""
    if not ports:
        return {}
    luns, working = defaultdict[frozenset[str], list[str]](list), set[str]()
    for map_ in maps:
        ways = {way_of(path, ports): usable(path) for group in map_.path_groups for path in group.paths}
        if (own := frozenset(ways)) in luns or (own and all(way.partition(":")[0].isdecimal() for way in own)):
            luns[own] += [map_.uuid] * all(ways.values())
            if not own <= working:
                working.update(way for way, works in ways.items() if works)
    targets = {port.hctl.rpartition(":")[0]: port.target for port in ports.values() if port.hctl and port.target}
    found: Ends = {}
    for own, more in wider(Counter({ways: len(wwids) for ways, wwids in luns.items()})).items():
        if ends := {(int(way.partition(":")[0]), targets.get(way, "")) for way in (more - own) & working}:
            found |= dict.fromkeys(luns[own], tuple(sorted(ends)))
    return found
