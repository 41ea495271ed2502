"""How long maps have served no I/O. A reload suspends a map briefly, and a failover leaves only standby paths."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from pathfleet.core.maps.health import usable
from pathfleet.core.maps.maps import Map

#: A longer stall is a problem.
BRIEF_SECONDS: Final = 30.0


class Stalls:
    """The stalled maps of a node. A stall in the first reading has an unknown start, so it is not brief."""

    def __init__(self) -> None:
        self._maps: Sequence[Map] | None = None
        self._stalled: set[str] = set()
        self._brief_until: dict[str, float] = {}

    def brief(self, maps: Sequence[Map], now: float) -> frozenset[str]:
        """Add a reading. Return the WWIDs of the maps whose stall has just begun."""
        if maps is not self._maps:
            stalled = {map_.uuid for map_ in maps if map_.dm_st == "suspend" or not _serves(map_)}
            self._brief_until = {wwid: end for wwid, end in self._brief_until.items() if wwid in stalled}
            if self._maps is not None:
                self._brief_until |= dict.fromkeys(stalled - self._stalled, now + BRIEF_SECONDS)
            self._maps, self._stalled = maps, stalled
        self.expire(now)
        return frozenset(self._brief_until)

    def lasting_suspensions(self, suspended: frozenset[str], now: float) -> frozenset[str]:
        """Add a reading that tells only which WWIDs are suspended. Return those whose suspension is not brief."""
        others = [map_ for map_ in self._maps or () if map_.dm_st != "suspend"]
        maps = [Map(uuid=wwid, dm_st="suspend") for wwid in suspended]
        return suspended - self.brief([*others, *maps], now)

    def expire(self, now: float) -> bool:
        """Advance the time. Return whether a stall is no longer brief."""
        before = self._brief_until
        self._brief_until = {wwid: end for wwid, end in before.items() if now < end}
        return self._brief_until != before


def _serves(map_: Map) -> bool:
    for group in map_.path_groups:
        for path in group.paths:
            if path.dm_st == "active" and (path.chk_st == "ready" or (usable(path) and path.chk_st != "ghost")):
                return True
    return False
