"""What a node publishes about the I/O of its connections: verdicts and timers, never samples."""

from __future__ import annotations

from collections.abc import Container, Iterator, Mapping, Sequence

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.report.examination import marks
from pathfleet.core.report.fabric import Impaired, Pair, StuckLun, portal_of
from pathfleet.core.wire.wire import Content

#: The room for LUNs whose I/O stands still.
_WAITING = 1000


class Measured(Struct, frozen=True):
    """Verdicts by connection or port. Target ports are named without an IQN.

    `slow`: since when, and by which factor. `lossy`: since when, and by which counter. `unconfirmed`: slow
    connections without a sample since their paths were unknown. `stalled`: the WWIDs whose I/O stands still.
    `silent`: connections that do not answer. `stuck`: by WWID, the working connections over which a LUN stands still.
    `unanswered`: the WWIDs with a request that hangs, even if that is no stall.
    `resumed`: the age of each stall at the restart of the agent that it has outlasted.
    `stall_age` is as in the report.
    """

    slow: Mapping[Pair, tuple[int, int]] = {}
    lossy: Mapping[str, tuple[int, str]] = {}
    even: frozenset[Pair] = frozenset()
    pauses: Mapping[Pair, int | None] = {}
    unconfirmed: frozenset[Pair] = frozenset()
    stalled: Mapping[Pair, frozenset[str]] = {}
    silent: frozenset[Pair] = frozenset()
    stuck: Mapping[str, frozenset[Pair]] = {}
    unanswered: frozenset[str] = frozenset()
    resumed: Mapping[Pair, int] = {}
    stall_age: int = 0

    @property
    def stalled_luns(self) -> set[str]:
        """The WWIDs whose I/O stands still on any connection."""
        return set[str]().union(*self.stalled.values())

    def confirmed(self) -> Measured:
        """Return the verdicts for a node whose paths are known again, so that readers count each of them."""
        return replace(self, slow={pair: of for pair, of in self.slow.items() if pair not in self.unconfirmed})

    def content(self, places: Mapping[Pair, int]) -> Content:
        """Return the fields of a report that has its connections at these places."""
        pairs = [(near, portal_of(far)) for near, far in places]
        pauses = [self.pauses.get(pair) for pair in pairs]
        waiting = sorted(self.stalled_luns)[:_WAITING]
        unanswered = sorted(self.unanswered.difference(waiting))[: _WAITING - len(waiting)]
        impaired = [verdict for place, pair in enumerate(pairs) for verdict in self._impaired(place, pair)]
        fields = {
            "impaired": impaired,
            "even": _places(self.even, pairs),
            "pauses": pauses if {*pauses} - {None} else [],
            "stalled": _places(self.stalled, pairs),
            "waiting": marks(waiting),
            "unanswered": marks(unanswered),
            "silent": _places(self.silent, pairs),
            "stuck": [*self._stuck(pairs)],
            "resumed": [(place, self.resumed[pairs[place]]) for place in _places(self.resumed, pairs)],
            "stall_age": self.stall_age,
        }
        return {name: value for name, value in fields.items() if value}

    def _stuck(self, pairs: Sequence[Pair]) -> Iterator[StuckLun]:
        for wwid, connections in sorted(self.stuck.items()):
            if over := _places(connections, pairs):
                yield StuckLun(wwid, tuple(over))

    def _impaired(self, place: int, pair: Pair) -> Iterator[Impaired]:
        if pair in self.slow:
            yield Impaired(place, *self.slow[pair])
        for port in pair:
            if port in self.lossy:
                since, counter = self.lossy[port]
                yield Impaired(place, since, counter=counter, at_target=port == pair[1])


def _places(connections: Container[Pair], pairs: Sequence[Pair]) -> list[int]:
    """Return the places of some connections among all `pairs` of a report."""
    return [place for place, pair in enumerate(pairs) if pair in connections]


UNMEASURED = Measured()
