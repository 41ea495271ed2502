"""Find the file systems and pools that are made for one node, and that several nodes have at the same time.

After a failover, the last report of the old node still has its claim. So two reports prove an overlap only if each
node has seen its own claim again after the other first saw its one. An agent reads again when it finds a rival,
and names it. That needs no common clock. Only a node without the view of a large cluster gives the time instead.

fence_mpath and fence_scsi only remove the key of a node, which keeps running with its mounts. Its failed I/O shows
that it is no writer.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import Final

from msgspec import Struct

from pathfleet.core.logs.kinds import RESERVED, STOPPED
from pathfleet.core.matrix.column import Column
from pathfleet.core.report.failed_io import FailedIo
from pathfleet.core.report.log_events import Event
from pathfleet.core.report.lun_contents import Identity, LunContents, LunObject
from pathfleet.core.use.reports import has_shut_down, is_current

#: Where times are compared, the clocks of two nodes may differ by this much.
_MARGIN_SECONDS: Final = 10
#: A second mount can damage a file system this long before its agent sees it.
_UNSEEN_SECONDS: Final = 60


class Claim(Struct, frozen=True):
    """An object on a node. `seen_at` is the `time` of its contents, and `failure` the failed I/O of the node."""

    node: str
    item: LunObject
    seen_at: int
    failure: FailedIo | None = None

    @property
    def is_stopped(self) -> bool:
        """Whether it is a file system that has stopped after an error."""
        return self.failure is not None and self.item.place in self.failure.stopped

    @property
    def is_rejected(self) -> bool:
        """Whether a reservation has rejected its requests. A capture does not show whether they were earlier."""
        return any(self.is_stopped or 0 < self.item.since <= (event.last or 0) for event in self._events(RESERVED))

    def has_stopped_before(self, rival: Claim) -> bool:
        """Return whether it stopped so early that the rival cannot be the reason."""
        starts = (event.first for event in self._events(STOPPED) if event.first)
        return self.is_stopped and any(start + _UNSEEN_SECONDS < rival.item.since for start in starts)

    def _events(self, kind: str) -> list[Event]:
        events = self.failure.events if self.failure else ()
        return [event for event in events if event.kind == kind and set(event.luns).intersection(self.item.luns)]


def current_contents(columns: Iterable[Column]) -> dict[str, LunContents]:
    """Return the contents by node, where an agent reports them now."""
    contents = {}
    for column in columns:
        if column.published.contents and is_current(column):
            contents[column.node] = column.published.contents
    return contents


def last_contents(columns: Iterable[Column]) -> dict[str, LunContents]:
    """Return the contents by node, including the last ones of a node that may still run without a report."""
    contents = {}
    for column in columns:
        if column.published.contents and not has_shut_down(column):
            contents[column.node] = column.published.contents
    return contents


def _is_confirmed_after(claim: Claim, rival: LunObject) -> bool:
    return rival.since in claim.item.rivals or claim.seen_at >= rival.since + _MARGIN_SECONDS


def _conflict(one: LunObject, other: LunObject) -> bool:
    return not (one.is_read_only and other.is_read_only)


def _overlap(one: Claim, other: Claim) -> bool:
    if one.node == other.node or not _conflict(one.item, other.item):
        return False
    if one.is_rejected or other.is_rejected or one.has_stopped_before(other) or other.has_stopped_before(one):
        return False
    return _is_confirmed_after(one, other.item) and _is_confirmed_after(other, one.item)


def conflicts(contents: Mapping[str, LunContents], columns: Mapping[str, Column] = {}) -> Iterator[list[Claim]]:
    """Yield for each object the claims that are proven to overlap, the oldest first. `columns` have the failed I/O."""
    claims_by_object = defaultdict[Identity, list[Claim]](list)
    for node, own in sorted(contents.items()):
        failure = columns[node].published.failed_io if node in columns else None
        for identity, item in own.claims.items():
            claims_by_object[identity].append(Claim(node, item, own.time, failure))
    for claims in claims_by_object.values():
        proven = [claim for claim in claims if any(_overlap(claim, other) for other in claims)]
        if proven:
            yield sorted(proven, key=lambda claim: claim.item.since)


def is_mounted_elsewhere(node: str, places: Collection[str], columns: Iterable[Column]) -> bool:
    """Return whether another node has mounted a file system that this node has at one of these places."""
    contents = last_contents(columns)
    claims = contents.pop(node, LunContents()).claims
    identities = {identity for identity, item in claims.items() if item.place in places}
    return any(not identities.isdisjoint(other.claims) for other in contents.values())


def rivals_of(own: LunContents, others: Iterable[LunContents]) -> dict[Identity, tuple[int, ...]]:
    """Return for each claim of a node when the conflicting claims of other nodes began, by their own clocks."""
    starts = defaultdict[Identity, set[int]](set)
    for other in others:
        for identity in own.claims.keys() & other.claims.keys():
            rival = other.claims[identity]
            if _conflict(own.claims[identity], rival):
                starts[identity].add(rival.since)
    return {identity: tuple(sorted(times)) for identity, times in starts.items()}
