"""When each LUN of each node and guest had one kind of harm, in a form that stays small in a large cluster."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Hashable, Iterable, Iterator, Mapping
from functools import cache
from typing import Annotated, TypeVar

from msgspec import Meta, Struct
from msgspec.structs import replace

from pathfleet.core.fabric.model.graph import members, union
from pathfleet.core.wire.wire import Time
from pathfleet.features.history.core.spans import OpenSpan, Span, Timeline, closed, joined, joined_open

_Who = TypeVar("_Who")
_Luns = frozenset[str]
#: A name and a node.
_Guest = tuple[str, str]
#: Some LUNs of a reach: the place of the first, and from there a bit for each in hex.
_Some = Annotated[str, Meta(pattern=r"^[0-9]{1,6}:[0-9a-f]+$")]
#: Returns the spans that take the place of the one with a start and an end.
_Change = Callable[[int, int | None], Iterable[OpenSpan]]
#: The LUNs of each node, and those of each guest.
_Unpacked = tuple[dict[str, _Luns], dict[_Guest, _Luns]]


class Reach(Struct, frozen=True, rename="kebab"):
    """Some nodes and guests, grouped by their LUNs."""

    luns: tuple[str, ...]
    node_groups: dict[_Some, frozenset[str]]
    guest_groups: dict[_Some, frozenset[_Guest]]

    @property
    def nodes(self) -> frozenset[str]:
        """All its nodes."""
        return frozenset[str]().union(*self.node_groups.values())

    @property
    def guests(self) -> frozenset[_Guest]:
        """All its guests."""
        return frozenset[_Guest]().union(*self.guest_groups.values())

    @property
    def key(self) -> Hashable:
        """A value that equal ones share."""
        return self.luns, frozenset(self.node_groups.items()), frozenset(self.guest_groups.items())

    def luns_of(
        self,
        groups: Mapping[str, frozenset[_Who]],
        fits: Callable[[_Who], bool] = bool,
        only: frozenset[str] | None = None,
    ) -> dict[_Who, _Luns]:
        """Return the LUNs of those of its nodes or guests that fit. With `only`, leave out all other LUNs."""
        wanted = (1 << len(self.luns)) - 1
        if only is not None:
            wanted = union(1 << place for place, wwid in enumerate(self.luns) if wwid in only)
        found: dict[_Who, _Luns] = {}
        for some, group in groups.items():
            first, _, digits = some.partition(":")
            bits = int(digits, 16) << int(first) & wanted
            if (bits or only is None) and (fitting := [*filter(fits, group)]):
                found |= dict.fromkeys(fitting, frozenset(self.luns[place] for place in members(bits)))
        return found

    def unpacked(self) -> _Unpacked:
        """Return the LUNs of each node, and those of each guest."""
        return self.luns_of(self.node_groups), self.luns_of(self.guest_groups)


def reach_of(nodes: Mapping[str, _Luns], guests: Mapping[_Guest, _Luns]) -> Reach:
    """Return the reach with these LUNs of each node and guest."""
    luns = tuple(sorted(frozenset[str]().union(*{*nodes.values(), *guests.values()})))
    places = {wwid: place for place, wwid in enumerate(luns)}

    @cache
    def packed(wwids: _Luns) -> str:
        first = min(map(places.__getitem__, wwids), default=0)
        return f"{first}:{union(1 << places[wwid] - first for wwid in wwids):x}"

    return Reach(luns, _grouped(nodes, packed), _grouped(guests, packed))


class Share(Struct, frozen=True, rename="kebab", omit_defaults=True):
    """The `spans` in which all of a `reach` had a harm. The reach is null if it is that of the whole hit.

    `is-upper-bound`: some of them had it only for a part of that time.
    """

    spans: Annotated[tuple[OpenSpan, ...], Meta(min_length=1)]
    is_planned: bool = False
    is_upper_bound: bool = False
    reach: Reach | None = None


#: A share with its reach.
Part = tuple[Reach, Share]


class Hit(Reach, frozen=True, rename="kebab"):
    """All that had one kind of impact, from the first time to the last. `end` is null while it lasts.

    `shares` say who had it when. They are empty if that is not recorded.
    """

    start: Time
    end: Time | None
    shares: tuple[Share, ...] = ()

    @classmethod
    def of(
        cls,
        start: int,
        end: int | None,
        nodes: Mapping[str, _Luns],
        guests: Mapping[_Guest, _Luns],
        *,
        is_planned: bool = False,
    ) -> Hit:
        """Return the hit that these LUNs of each node and guest had all the time."""
        return cls.of_parts([(reach_of(nodes, guests), Share(((start, end),), is_planned))])

    @classmethod
    def of_parts(cls, parts: Iterable[Part], whole: Reach | None = None) -> Hit:
        """Return the hit of at least one part. `whole` is the sum of their reaches, if the caller has it."""
        alike: dict[Hashable, Part] = {}
        for reach, share in parts:
            key = reach.key, share.is_planned, share.is_upper_bound
            earlier = alike[key][1].spans if key in alike else ()
            alike[key] = reach, replace(share, spans=(*earlier, *share.spans))
        whole = whole or _sum([reach for reach, _ in alike.values()])
        shares = [
            replace(share, spans=joined_open(share.spans), reach=None if reach == whole else reach)
            for reach, share in alike.values()
        ]
        shares.sort(key=lambda share: share.spans[0][0])
        ends = [share.spans[-1][1] for share in shares]
        end = None if None in ends else max(end or 0 for end in ends)
        return cls(whole.luns, whole.node_groups, whole.guest_groups, shares[0].spans[0][0], end, tuple(shares))

    @property
    def reach(self) -> Reach:
        """All that had it."""
        return Reach(self.luns, self.node_groups, self.guest_groups)

    @property
    def parts(self) -> list[Part]:
        """Who had it when. If that is not recorded, all may have had it all the time."""
        shares = self.shares or [Share(((self.start, self.end),), is_upper_bound=True)]
        return [(share.reach or self.reach, share) for share in shares]

    def with_spans(self, change: _Change) -> Hit | None:
        """Return it with other spans in each share, None if none is left."""
        parts = self.parts
        left = []
        for reach, share in parts:
            if spans := tuple(new for old in share.spans for new in change(*old)):
                left.append((reach, replace(share, spans=spans)))
        if not left:
            return None
        return Hit.of_parts(left, self.reach if len(left) == len(parts) else None)

    def continued(self, later: Hit, since: int) -> Hit:
        """Return it together with a record that begins at `since`. That decides about the spans that last."""
        parts: list[Part] = []
        lasting: list[Part] = []
        for reach, share in self.parts:
            *ended, (start, end) = share.spans
            if end is not None:
                parts.append((reach, share))
                continue
            if ended:
                parts.append((reach, replace(share, spans=tuple(ended))))
            if start < since:
                lasting.append((reach, replace(share, spans=((start, since),))))
        return Hit.of_parts([*parts, *_linked(lasting, later.parts)], _sum([self.reach, later.reach]))


def _linked(lasting: list[Part], later: list[Part]) -> Iterator[Part]:
    """Yield both. Those in a `later` part that goes on from a `lasting` one are moved to one with the whole span.

    So a guest that stops during a long fault adds one small part, and no further list of all others.
    """
    reach, share = later[0]
    is_one_moment = len(later) == len(share.spans) == 1
    if not is_one_moment or all(old_reach == reach for old_reach, _ in lasting):
        yield from (*lasting, *later)
        return
    (start, end), new = share.spans[0], reach.unpacked()
    for old_reach, old in lasting:
        first, last = old.spans[0]
        is_alike = (old.is_planned, old.is_upper_bound) == (share.is_planned, share.is_upper_bound)
        if not is_alike or start != last:
            yield old_reach, old
            continue
        had = old_reach.unpacked()
        gone = _without(had, new)
        if any(gone):
            yield reach_of(*gone), old
        staying = _without(had, gone)
        if any(staying):
            yield reach_of(*staying) if any(gone) else old_reach, replace(old, spans=((first, end),))
            new = _without(new, staying)
    if any(new):
        yield reach_of(*new), share


def _grouped(luns: Mapping[_Who, _Luns], packed: Callable[[_Luns], str]) -> dict[str, frozenset[_Who]]:
    groups = defaultdict[str, list[_Who]](list)
    for who, wwids in luns.items():
        groups[packed(wwids)].append(who)
    return {some: frozenset(group) for some, group in groups.items()}


def _sum(reaches: list[Reach]) -> Reach:
    if all(reach == reaches[0] for reach in reaches):
        return reaches[0]
    nodes, guests = zip(*(reach.unpacked() for reach in reaches), strict=True)
    return reach_of(_joined(nodes), _joined(guests))


def _joined(all_luns: Iterable[dict[_Who, _Luns]]) -> dict[_Who, _Luns]:
    both = cache(frozenset[str].union)
    joined: dict[_Who, _Luns] = {}
    for luns_of in all_luns:
        joined |= {who: both(joined.get(who, luns), luns) for who, luns in luns_of.items()}
    return joined


def _without(some: _Unpacked, others: _Unpacked) -> _Unpacked:
    return _remaining(some[0], others[0]), _remaining(some[1], others[1])


def _remaining(some: dict[_Who, _Luns], others: dict[_Who, _Luns]) -> dict[_Who, _Luns]:
    rest = cache(frozenset[str].difference)
    left = {who: rest(luns, others.get(who, frozenset())) for who, luns in some.items()}
    return {who: luns for who, luns in left.items() if luns or who not in others}


def retimed(hits: Mapping[str, Hit], change: _Change) -> dict[str, Hit]:
    """Return hits by kind with other spans, without those that have none left."""
    return {kind: changed for kind, hit in hits.items() if (changed := hit.with_spans(change))}


def ended_hits(hits: Mapping[str, Hit], time: int) -> dict[str, Hit]:
    """Return hits by kind, none of which lasts beyond a time."""
    lasting = {kind: hit for kind, hit in hits.items() if hit.end is None}
    return {**hits, **retimed(lasting, lambda start, end: closed([(start, end)], time))}


def seconds_by_name(timelines: Iterable[Timeline]) -> Counter[str]:
    """Return for how long at least one of its spans covers each name.

    A port that flaps has many spans for the same names. So time is first summed for each set of timelines.
    """
    by_names = defaultdict[frozenset[str], list[Span]](list)
    for names, spans in timelines:
        by_names[names] += spans
    groups = [*by_names]
    # each group has a bit, which flips at each of its starts and ends
    flips = [(time, place) for place, names in enumerate(groups) for span in joined(by_names[names]) for time in span]
    seconds_by_bits = Counter[int]()
    bits = last = 0
    for time, place in sorted(flips):
        if time > last:
            seconds_by_bits[bits] += time - last
            last = time
        bits ^= 1 << place
    by_name = Counter[str]()
    for bits, seconds in seconds_by_bits.items():
        for name in frozenset[str]().union(*(groups[place] for place in members(bits))):
            by_name[name] += seconds
    return by_name
