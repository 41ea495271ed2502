"""The row of a day (UTC). Each node measures its share, and the row of the cluster is the sum of the shares.

A row names the nodes whose share it has, so none counts twice. Of two rows for one day, all nodes keep the one with
the higher `rank`, and add the shares that it lacks. So they end with the same row.
"""

from __future__ import annotations

import zlib
from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from operator import add
from typing import Final, Literal, Protocol

import msgspec
from msgspec import Struct
from msgspec.structs import astuple, replace

from pathfleet.core.traffic.rates import NOTHING, Stat
from pathfleet.features.load.core.flows import Direction, io_of, tells_latency_of_lun

DAY_SECONDS: Final = 86_400
#: 13 months, and a little more. Incidents stay as long as rows.
KEPT_DAYS: Final = 400
#: A row has the figures of one node, or those of all.
Scope = Literal["own", "cluster"]
#: With fewer requests in a day, a LUN is idle, and a few slow ones would decide its latency.
_FEWEST_REQUESTS: Final = 10_000


class Requests(Struct, frozen=True, array_like=True, gc=False):
    """The reads and writes of a LUN, with the sums of their times at its paths."""

    reads: int = 0
    read_ms: int = 0
    writes: int = 0
    write_ms: int = 0

    def latency_ms(self, direction: Direction) -> float | None:
        """Return the mean latency of a day, None for an idle LUN."""
        requests, total_ms = (self.reads, self.read_ms) if direction == "read" else (self.writes, self.write_ms)
        return round(total_ms / requests, 3) if requests >= _FEWEST_REQUESTS else None


class LunSize(Struct, frozen=True, array_like=True, gc=False):
    """The id of a LUN's array, empty if unknown. Its size and allocation are in bytes, null if unknown."""

    array: str
    size: int | None
    allocated: int | None


class DayRow(Struct, frozen=True, omit_defaults=True, rename="kebab"):
    """A day. `seconds`: by node, for how long it measured. `requests`: by WWID. `link-errors`: by the id of a port.

    `sizes`, by WWID, and the `nodes` with LUNs are those at its end. `simulated`: a demo made it up.
    """

    seconds: Mapping[str, int] = {}
    requests: Mapping[str, Requests] = {}
    link_errors: Mapping[str, int] = {}
    sizes: Mapping[str, LunSize] | None = None
    nodes: tuple[str, ...] = ()
    simulated: bool = False

    @property
    def recorded(self) -> float:
        """The share of the day in which the nodes measured."""
        nodes = {*self.nodes, *(node for node, seconds in self.seconds.items() if seconds)}
        measured = sum(min(seconds, DAY_SECONDS) for seconds in self.seconds.values())
        return round(measured / len(nodes) / DAY_SECONDS, 3) if nodes else 0.0

    def rank(self) -> int:
        """Return a number that is higher with sizes, and then with more measured time. A checksum decides a tie."""
        checksum = zlib.crc32(msgspec.json.encode(self, order="sorted"))
        return (self.sizes is not None) << 62 | min(sum(self.seconds.values()), 2**30 - 1) << 32 | checksum

    def continued(self, later: DayRow) -> DayRow:
        """Return the share of a node together with a later time of the same day."""
        return self._plus([later], add)

    def with_shares(self, shares: Iterable[DayRow]) -> DayRow:
        """Return it with the shares that it lacks. All nodes get the same notifications about a target port."""
        return self._plus([share for share in shares if self.seconds.keys().isdisjoint(share.seconds)], max)

    def _plus(self, others: Iterable[DayRow], join_errors: Callable[[int, int], int]) -> DayRow:
        seconds = Counter(self.seconds)
        requests = dict(self.requests)
        link_errors = dict(self.link_errors)
        for other in others:
            seconds.update(other.seconds)
            for wwid, more in other.requests.items():
                requests[wwid] = Requests(*map(add, astuple(requests.get(wwid, Requests())), astuple(more)))
            for port, errors in other.link_errors.items():
                link_errors[port] = join_errors(link_errors.get(port, 0), errors)
        return replace(self, seconds=dict(seconds), requests=requests, link_errors=link_errors)


class DayIndex(Struct, frozen=True):
    """The days that a node has before its `today`: those with its `own` share, and the rank of each `cluster` row."""

    today: int
    own: frozenset[int] = frozenset()
    cluster: Mapping[int, int] = {}


class DaySource(Protocol):
    """The days of the other nodes. Methods raise PathfleetError."""

    async def index(self, node: str) -> DayIndex:
        """Return the days that a node has."""

    async def row(self, node: str, scope: Scope, day: int) -> DayRow:
        """Return a row of a node."""


def day_of(time: float) -> int:
    """Return the number of a day, counted from the epoch."""
    return int(time // DAY_SECONDS)


def requests_between(before: Mapping[str, Stat], after: Mapping[str, Stat], seconds: float) -> dict[str, Requests]:
    """Return by WWID the requests between two readings of counters, without scans."""
    requests = {}
    for wwid, total in after.items():
        grown = Stat(*map(int.__sub__, total, before.get(wwid, NOTHING)))
        if min(grown) < 0:  # the LUN was gone, and counts from 0 again
            grown = total
        io = io_of(grown, seconds)
        reads = (grown.reads, grown.read_ms) if tells_latency_of_lun(io.read, "read") else (0, 0)
        writes = (grown.writes, grown.write_ms) if tells_latency_of_lun(io.write, "write") else (0, 0)
        if reads[0] or writes[0]:
            requests[wwid] = Requests(*reads, *writes)
    return requests
