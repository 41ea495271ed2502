"""Which LUNs of which nodes and guests had one kind of harm, in a form that stays small in a large cluster."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Mapping
from functools import cache
from typing import Annotated, TypeVar

from msgspec import Meta, Struct
from msgspec.structs import replace

from pathfleet.core.fabric.model.graph import members, union
from pathfleet.core.wire.wire import Time

_Who = TypeVar("_Who")
_Luns = frozenset[str]
#: A name and a node.
_Guest = tuple[str, str]
#: Some LUNs of a hit: the place of the first, and from there a bit for each in hex.
_Some = Annotated[str, Meta(pattern=r"^[0-9]{1,6}:[0-9a-f]+$")]


class Hit(Struct, frozen=True, rename="kebab"):
    """All that had one kind of impact. `end` is None while it lasts. Nodes and guests are grouped by their LUNs."""

    start: Time
    end: Time | None
    luns: tuple[str, ...]
    node_groups: dict[_Some, frozenset[str]]
    guest_groups: dict[_Some, frozenset[_Guest]]

    @classmethod
    def of(cls, start: int, end: int | None, nodes: Mapping[str, _Luns], guests: Mapping[_Guest, _Luns]) -> Hit:
        """Return the hit with these LUNs of each node and guest."""
        luns = tuple(sorted(frozenset[str]().union(*{*nodes.values()})))
        places = {wwid: place for place, wwid in enumerate(luns)}

        @cache
        def packed(wwids: _Luns) -> str:
            first = min(map(places.__getitem__, wwids), default=0)
            return f"{first}:{union(1 << places[wwid] - first for wwid in wwids):x}"

        return cls(start, end, luns, _grouped(nodes, packed), _grouped(guests, packed))

    @property
    def nodes(self) -> frozenset[str]:
        """All its nodes."""
        return frozenset[str]().union(*self.node_groups.values())

    @property
    def guests(self) -> frozenset[_Guest]:
        """All its guests."""
        return frozenset[_Guest]().union(*self.guest_groups.values())

    def luns_of(
        self, groups: Mapping[str, frozenset[_Who]], fits: Callable[[_Who], bool] = bool, only: str | None = None
    ) -> dict[_Who, _Luns]:
        """Return the LUNs of those of its nodes or guests that fit. With `only`, leave out those without that LUN."""
        wanted = (1 << len(self.luns)) - 1 if only is None else 1 << self.luns.index(only) if only in self.luns else 0
        found: dict[_Who, _Luns] = {}
        for some, group in groups.items():
            first, _, digits = some.partition(":")
            bits = int(digits, 16) << int(first) & wanted
            if (bits or only is None) and (fitting := [*filter(fits, group)]):
                found |= dict.fromkeys(fitting, frozenset(self.luns[place] for place in members(bits)))
        return found

    def continued(self, later: Hit) -> Hit:
        """Return it together with a later one."""
        start = min(self.start, later.start)
        if replace(later, start=self.start, end=self.end) == self:
            return replace(later, start=start)
        nodes = _joined(self.luns_of(self.node_groups), later.luns_of(later.node_groups))
        guests = _joined(self.luns_of(self.guest_groups), later.luns_of(later.guest_groups))
        return Hit.of(start, later.end, nodes, guests)


def _grouped(luns: Mapping[_Who, _Luns], packed: Callable[[_Luns], str]) -> dict[str, frozenset[_Who]]:
    groups = defaultdict[str, list[_Who]](list)
    for who, wwids in luns.items():
        groups[packed(wwids)].append(who)
    return {some: frozenset(group) for some, group in groups.items()}


def _joined(old: dict[_Who, _Luns], new: dict[_Who, _Luns]) -> dict[_Who, _Luns]:
    both = cache(lambda one, other: one | other)
    return old | {who: both(old.get(who, luns), luns) for who, luns in new.items()}
