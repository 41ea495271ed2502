"""A map that ends no request, followed while its requests move from path to path (docs/development/io.md)."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.report.fabric import STALL_SECONDS, Pair

#: LUNs that the array stops together can be found a sample apart.
_RIVAL_SECONDS: Final = 20


class Holder(Struct, frozen=True):
    """A connection that has had requests of a map for some `seconds`, and what else it did in the last sample."""

    connection: Pair
    seconds: float
    answers: bool
    moves_data: bool


class Hang(Struct, frozen=True):
    """A map with open requests that has not got beyond `progress` `since` a time."""

    since: float
    progress: int
    #: The connections that answered other commands while they had its requests, which thus wait in the array.
    answering: frozenset[Pair] = frozenset()
    #: Whether one of them moved data of other LUNs meanwhile.
    is_overtaken: bool = False
    #: The connections for which it waits, none until the wait counts as a stall.
    stalled: frozenset[Pair] = frozenset()

    def after(self, holders: Sequence[Holder], overdue: frozenset[Pair]) -> Hang:
        """Return the hang after a sample. `overdue`: the connections on which that sample alone shows a stall."""
        answering = self.answering.union(holder.connection for holder in holders if holder.answers)
        is_overtaken = self.is_overtaken or any(holder.moves_data for holder in holders)
        if not (overdue or self.stalled):
            stalled = frozenset[Pair]()
        elif answering:  # the path that gets the requests next needs time to show whether it answers
            stalled = answering.union(holder.connection for holder in holders if holder.seconds >= STALL_SECONDS)
        else:
            stalled = overdue or frozenset(holder.connection for holder in holders) or self.stalled
        return replace(self, answering=answering, is_overtaken=is_overtaken, stalled=stalled)

    def points_to_lun(self, hangs: Iterable[Hang], now: float) -> bool:
        """Return whether the LUN itself stands still. `hangs` are all those of the node.

        One port could be at fault, unless it serves other LUNs. Idle paths and idle LUNs prove nothing.
        """
        target_ports = {target for _, target in self.answering}
        clears_ports = self.is_overtaken or len(target_ports) > 1
        if not (self.stalled and clears_ports):
            return False
        rivals = (hang for hang in hangs if hang is not self and now - hang.since >= _RIVAL_SECONDS)
        return not any(rival.answering & self.answering for rival in rivals)
