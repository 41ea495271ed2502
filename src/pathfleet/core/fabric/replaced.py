"""Tell paths that newer ones have replaced from paths that a LUN has lost.

To move a LUN to other controllers or ports, an admin adds the new paths and then removes the old ones: 4, 8, 4.
A *stage* is the layout that LUNs had before they gained connections. Paths are *replaced* if they all belong to one
stage, and the working ones are as good as that stage was.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import Final

from msgspec import Struct

from pathfleet.core.fabric.layouts import Layout, layout_of
from pathfleet.core.report.fabric import GONE, UP, USABLE, Pair, Target

#: The paths of a LUN appear one after the other. A layout that has lasted less is no stage.
_SETTLED_SECONDS: Final = 120
#: After this time, added paths are no longer part of a move.
_MOVE_SECONDS: Final = 30 * 86400
_MOST_STAGES: Final = 256
#: The letter of a path whose disk is gone.
_NO_DISK: Final = "g"


class Stage(Struct, frozen=True):
    """The layout that some LUNs had `until` they gained connections (epoch seconds)."""

    layout: Layout
    luns: frozenset[str]
    until: int


class Stages:
    """The recent stages of a node's LUNs, oldest first."""

    def __init__(self, stages: tuple[Stage, ...] = ()) -> None:
        self.recent = stages
        #: By WWID, when its connections changed, for those that are not settled yet.
        self._changed_at: dict[str, float] = {}

    @property
    def luns(self) -> set[str]:
        """The LUNs that have a stage."""
        return {wwid for stage in self.recent for wwid in stage.luns}

    def follow(self, before: Mapping[str, frozenset[Pair]], after: Mapping[str, frozenset[Pair]], now: float) -> None:
        """Compare the connections of each LUN in two readings, lost ones included."""
        unsettled = {wwid: time for wwid, time in self._changed_at.items() if abs(now - time) < _SETTLED_SECONDS}
        changed = [wwid for wwid, connections in after.items() if connections != before.get(wwid)]
        grown = defaultdict[frozenset[Pair], set[str]](set)
        for wwid in changed:
            if wwid in before and wwid not in unsettled and before[wwid] < after[wwid]:
                grown[before[wwid]].add(wwid)
        self._changed_at = unsettled | dict.fromkeys(changed, now)
        kept = (stage for stage in self.recent if abs(now - stage.until) < _MOVE_SECONDS)
        new = (Stage(layout_of(connections), frozenset(luns), int(now)) for connections, luns in grown.items())
        self.recent = (*kept, *new)[-_MOST_STAGES:]

    def replaced(self, luns: Mapping[str, Mapping[Pair, str]], targets: Mapping[str, Target]) -> Iterator[str]:
        """Yield the LUNs that have unusable paths, all of which are replaced. `luns` has their letters."""
        for stage in self.recent:
            for wwid in stage.luns & luns.keys():
                if _is_replacement(luns[wwid], stage.layout, targets):
                    yield wwid


class Removals:
    """Tells the paths that someone has removed. The kernel removes a disk only with its connection."""

    def __init__(self) -> None:
        #: The paths whose connection has been up ever since it last had their disk.
        self._unbroken: set[tuple[str, Pair]] = set()
        self._logged_out: set[Pair] = set()

    def follow(
        self, luns: Mapping[str, Mapping[Pair, str]], states: Mapping[Pair, str], lost_by_host: Collection[Pair]
    ) -> None:
        """Add a reading with the letters of the LUNs that have a stage, and the states of all connections."""
        self._logged_out = {pair for pair in lost_by_host if states.get(pair) == GONE}
        unbroken = set()
        for wwid, letters in luns.items():
            for pair, letter in letters.items():
                if states[pair] == UP and (letter != _NO_DISK or (wwid, pair) in self._unbroken):
                    unbroken.add((wwid, pair))
        self._unbroken = unbroken

    def cover(self, wwid: str, letters: Mapping[Pair, str]) -> bool:
        """Return whether someone has removed every unusable path of a LUN."""
        return all(letters[pair] == _NO_DISK and self._left_on_purpose(wwid, pair) for pair in unusable(letters))

    def _left_on_purpose(self, wwid: str, connection: Pair) -> bool:
        return connection in self._logged_out or (wwid, connection) in self._unbroken


def lacks_only_unusable(letters: Mapping[Pair, str], paths: int, *, baseline: int) -> bool:
    """Return whether its unusable connections explain why a LUN has fewer paths. Each can have several sessions."""
    usable = len(letters) - len(unusable(letters))
    return paths < baseline and paths * len(letters) >= baseline * usable


def unusable(letters: Mapping[Pair, str]) -> set[Pair]:
    """Return the connections over which the paths of a LUN have failed or are gone."""
    return {pair for pair, letter in letters.items() if letter not in USABLE}


def _is_replacement(letters: Mapping[Pair, str], stage: Layout, targets: Mapping[str, Target]) -> bool:
    leaving = unusable(letters)
    if not leaving or not layout_of(leaving) <= stage:
        return False
    if any(targets[port].group is None for _, port in letters):  # as with NVMe: the rest may be one controller
        return False
    staying = letters.keys() - leaving
    is_one_for_one = len(staying) == len(stage)
    is_whole_move = len(staying) > len(stage) and stage.isdisjoint(layout_of(staying))
    if not (is_one_for_one or is_whole_move):
        return False
    if not _is_balanced(staying, targets):  # three of four paths are no layout that anyone moves to
        return False
    # paths over a second fabric or controller were added for redundancy, and replace nothing
    spreads = zip(_spread(staying, targets), _spread(letters, targets), strict=True)
    return all(left >= min(before, 2) for left, before in spreads)


def _is_balanced(connections: Collection[Pair], targets: Mapping[str, Target]) -> bool:
    """Return whether each initiator port has as many connections as the others, and each target port group too."""
    by_initiator = Counter(initiator for initiator, _ in connections)
    by_group = Counter(targets[port].group for _, port in connections)
    return len(set(by_initiator.values())) == len(set(by_group.values())) == 1


def _spread(connections: Iterable[Pair], targets: Mapping[str, Target]) -> tuple[int, int, int]:
    """Return how many initiator ports, target ports and target port groups some connections use."""
    initiators, ports = map(set, zip(*connections, strict=True))
    return len(initiators), len(ports), len({targets[port].group for port in ports})
