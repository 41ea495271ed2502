"""What a cause does to each LUN on each node."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from typing import Literal

from msgspec import Struct

from pathfleet.core.fabric.causes import Cause
from pathfleet.core.fabric.graph import Graph, LunGroup

Effect = Literal["no-path", "fewer-paths", "marginal", "unknown"]


class Cells(Struct, frozen=True):
    """Each of these LUNs on each of these nodes, and what a cause explains of its state."""

    effect: Effect
    nodes: tuple[str, ...]
    luns: tuple[str, ...]


class Affected(Struct, frozen=True):
    """The LUNs and nodes that lose paths by a cause.

    `lost`: LUNs without any path left, on the nodes `lost_on`. `halved`: each LUN has half of its paths.
    """

    nodes: tuple[str, ...]
    luns: tuple[str, ...]
    lost: tuple[str, ...]
    lost_on: tuple[str, ...]
    halved: bool
    cells: tuple[Cells, ...] = ()


def affected(cause: Cause, graph: Graph, failing: frozenset[str] = frozenset()) -> Affected:
    """Return the LUNs that have fewer paths by a cause.

    `failing`: LUNs with a cause of their own. That they have no path left is the effect of that one. A part that comes
    and goes takes no path away: while it is down, that is another cause.
    """
    nodes, luns, halves = set[str](), set[str](), set[bool]()
    by_effect: dict[Effect, dict[str, set[str]]] = defaultdict(lambda: defaultdict(set))
    down = graph.down
    for group, concerned in _concerned(cause, graph):
        nodes.add(group.node)
        luns.update(concerned)
        works = group.usable & ~down
        if cause.state == "unsteady":
            if group.marginal & cause.through:
                by_effect["marginal"][group.node].update(concerned)
        elif works:
            by_effect["fewer-paths"][group.node].update(concerned)
            halves.add(works.bit_count() * 2 == group.paths.bit_count())
        elif gone := concerned - failing if group.paths & ~down and not cause.luns else concerned:
            by_effect["no-path"][group.node].update(gone)
    lost = by_effect["no-path"]
    cells = tuple(each for effect, by_node in sorted(by_effect.items()) for each in _cells(effect, by_node))
    return Affected(_sorted(nodes), _sorted(luns), _sorted(*lost.values()), _sorted(lost), halves == {True}, cells)


def _concerned(cause: Cause, graph: Graph) -> Iterator[tuple[LunGroup, frozenset[str]]]:
    own, down = frozenset(cause.luns), graph.down
    for group in graph.luns:
        paths = group.paths if cause.state == "unsteady" else group.paths & (down | ~group.usable)
        if paths & cause.through:
            alone = own and not paths & cause.through & down
            if luns := own.intersection(group.luns) if alone else frozenset(group.luns):
                yield group, luns


def _cells(effect: Effect, by_node: Mapping[str, set[str]]) -> Iterator[Cells]:
    alike: dict[frozenset[str], list[str]] = defaultdict(list)
    for node, luns in by_node.items():
        alike[frozenset(luns)].append(node)
    return (Cells(effect, _sorted(nodes), _sorted(luns)) for luns, nodes in alike.items())


def _sorted(*words: Iterable[str]) -> tuple[str, ...]:
    return tuple(sorted(set[str]().union(*words)))
