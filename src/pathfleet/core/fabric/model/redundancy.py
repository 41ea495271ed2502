"""Compare how nodes are connected to the same LUNs. Paths count whether they work or not.

A *redundancy* says how well a node reaches a LUN, for example "2 paths, both through one switch".
The *peers* of a LUN count its nodes by redundancy, for example "three nodes have 4 paths, and one has 2".
A *shortfall* means that a node has fewer paths to a LUN than another node, or more single points of failure.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Mapping
from typing import Final

from msgspec import Struct

from pathfleet.core.fabric.model.graph import Graph, LunGroup, Weakness, members, set_of
from pathfleet.core.fabric.model.naming import Names, part_name, route_name
from pathfleet.core.fabric.model.parts import DIRECT, DIRECT_CABLES, ConnectionSet, Part, is_bond
from pathfleet.core.report.fabric import NO_ROOM, UNNAMED

#: The parts of which a node should use two. The first one that has all paths names the weakness best.
_KINDS: Final = ("connection", "host-port", "array-port", "interface", "controller", "fabric", "switch", "adapter")
_BELOW_PORT: Final = ("interface", "adapter")


class _PathSet(Struct, frozen=True):
    """The connections over which a node reaches some LUNs."""

    node: str
    paths: ConnectionSet


class _Redundancy(Struct, frozen=True):
    """A number of paths, and the kinds of parts that are single points of failure for them."""

    path_count: int
    single_point_kinds: frozenset[str]


#: Each redundancy with which a LUN is reached, and the number of nodes that have it.
_Peers = frozenset[tuple[_Redundancy, int]]


class _Shortfall(Struct, frozen=True):
    """A `Weakness` before its part has a name."""

    luns: frozenset[str]
    best_path_count: int
    part: Part | None
    is_usual: bool
    missing_targets: tuple[str, ...]


class _Layout(Struct, frozen=True):
    """All that a comparison depends on. A failed path does not change it. `bonded`: the connections over a bond."""

    parts: Mapping[str, Part]
    luns: Mapping[_PathSet, tuple[str, ...]]
    bonded: ConnectionSet


class WeaknessFinder:
    """`weaknesses` for a series of graphs. It compares the nodes again only if their parts or paths change."""

    def __init__(self) -> None:
        self._last: _Comparison | None = None

    def find(self, graph: Graph, names: Names) -> tuple[Weakness, ...]:
        """Return the weaknesses of a graph."""
        groups = _comparable_groups(graph)
        layout = _Layout(graph.parts, _luns_by_paths(groups), _bonded_connections(graph))
        comparison = self._last
        if comparison is None or comparison.layout != layout:
            comparison = _Comparison(layout, graph)
            self._last = comparison
        weak: list[Weakness] = []
        for group in groups:
            weak += (_weakness(group, shortfall, graph, names) for shortfall in comparison.shortfalls(group))
        return tuple(weak)


def _comparable_groups(graph: Graph) -> list[LunGroup]:
    """Return the LUNs that have paths, except on nodes whose reports leave paths out."""
    incomplete = {gap.node for gap in graph.gaps if gap.reason in (UNNAMED, NO_ROOM)}
    return [group for group in (*graph.luns, *graph.last_luns) if group.paths and group.node not in incomplete]


def _luns_by_paths(groups: Iterable[LunGroup]) -> dict[_PathSet, tuple[str, ...]]:
    """Return the LUNs on each set of paths. That merges groups which differ only in the states of their paths."""
    luns: dict[_PathSet, tuple[str, ...]] = {}
    for group in groups:
        path_set = _PathSet(group.node, group.paths)
        if path_set in luns:
            luns[path_set] = tuple(sorted(luns[path_set] + group.luns))
        else:
            luns[path_set] = group.luns
    return luns


def _bonded_connections(graph: Graph) -> ConnectionSet:
    """Return the connections whose initiator port is on a bond."""
    bonds = {key for key, port in graph.initiators.items() if is_bond(port)}
    ports = ((connection.node, connection.initiator) for connection in graph.connections)
    return set_of(number for number, port in enumerate(ports) if port in bonds)


def _weakness(group: LunGroup, shortfall: _Shortfall, graph: Graph, names: Names) -> Weakness:
    """Return a shortfall of a group with the name of its part."""
    part = shortfall.part
    return Weakness(
        node=group.node,
        luns=shortfall.luns,
        paths=group.paths.bit_count(),
        best=shortfall.best_path_count,
        part=part_name(part, graph, names) if part else None,
        is_usual=shortfall.is_usual,
        own_part=part_name(part, graph, names, with_node=False) if part else None,
        missing=tuple(_missing_routes(group, shortfall.missing_targets, graph, names)),
    )


def _missing_routes(group: LunGroup, targets: Iterable[str], graph: Graph, names: Names) -> Iterator[str]:
    """Yield each of these target ports, with the initiator port of the node that should reach it if that is clear."""
    node = group.node
    own_ports = {graph.connections[number].initiator for number in members(graph.of_node(node))}
    present = [graph.connections[number] for number in members(group.paths)]
    for target in targets:
        fabric = graph.fabric_of[target]
        if fabric == DIRECT:  # that port has the cable of the other node
            continue
        in_fabric = {port for port in own_ports if graph.fabric_of[f"{node}/{port}"] == fabric}
        candidates = in_fabric - {connection.initiator for connection in present if connection.target == target}
        initiator = candidates.pop() if len(candidates) == 1 else None
        yield route_name(node, initiator, target, graph, names)


class _Comparison:
    """The redundancy of each set of paths, compared with that of the other nodes with its LUNs."""

    def __init__(self, layout: _Layout, graph: Graph) -> None:
        self.layout = layout
        #: The target port of each path.
        self._targets = {
            path_set: tuple(sorted(graph.connections[number].target for number in members(path_set.paths)))
            for path_set in layout.luns
        }
        self._single_points = _single_points(layout)
        self._redundancies = {
            path_set: _Redundancy(path_set.paths.bit_count(), frozenset(parts_by_kind))
            for path_set, parts_by_kind in self._single_points.items()
        }
        self._peers = self._count_peers()
        self._luns_by_targets = defaultdict[tuple[str, ...], set[str]](set)
        for path_set, targets in self._targets.items() if self._peers else ():
            self._luns_by_targets[targets].update(layout.luns[path_set])
        self._shortfalls = {path_set: tuple(self._compare(path_set, luns)) for path_set, luns in layout.luns.items()}

    def shortfalls(self, group: LunGroup) -> Iterable[_Shortfall]:
        """Return where other nodes reach the LUNs of a group with more redundancy.

        The stored result covers all LUNs on the paths of the group. If these have different path states, the group has
        only some of them, and is compared anew.
        """
        path_set = _PathSet(group.node, group.paths)
        shortfalls = self._shortfalls[path_set]
        if shortfalls and group.luns != self.layout.luns[path_set]:
            return self._compare(path_set, group.luns)
        return shortfalls

    def _uneven_luns(self) -> set[str]:
        """Return the LUNs that not all of their nodes reach with the same redundancy."""
        if len(set(self._redundancies.values())) < 2:
            return set()
        luns_by_redundancy = defaultdict[_Redundancy, set[str]](set)
        for path_set, redundancy in self._redundancies.items():
            luns_by_redundancy[redundancy].update(self.layout.luns[path_set])
        seen: set[str] = set()
        uneven: set[str] = set()
        for luns in luns_by_redundancy.values():
            uneven |= luns & seen
            seen |= luns
        return uneven

    def _count_peers(self) -> dict[str, _Peers]:
        """Return how many nodes have each redundancy, for each LUN whose nodes differ in it."""
        uneven = self._uneven_luns()
        if not uneven:
            return {}
        node_counts = defaultdict[str, Counter[_Redundancy]](Counter)
        for path_set, redundancy in self._redundancies.items():
            for wwid in uneven.intersection(self.layout.luns[path_set]):
                node_counts[wwid][redundancy] += 1
        return {wwid: frozenset(counts.items()) for wwid, counts in node_counts.items()}

    def _compare(self, path_set: _PathSet, luns: tuple[str, ...]) -> Iterator[_Shortfall]:
        """Yield the shortfalls of one node for these LUNs. LUNs with equal peers share one shortfall."""
        if not self._peers:  # all nodes reach their LUNs alike
            return
        luns_by_peers = defaultdict[_Peers, list[str]](list)
        for wwid in self._peers.keys() & luns:
            luns_by_peers[self._peers[wwid]].append(wwid)
        for peers, wwids in luns_by_peers.items():
            shortfall = self._shortfall(path_set, wwids, peers)
            if shortfall:
                yield shortfall

    def _shortfall(self, path_set: _PathSet, wwids: list[str], peers: _Peers) -> _Shortfall | None:
        """Return what one node lacks compared with the other nodes of these LUNs, None if it lacks nothing."""
        redundancy = self._redundancies[path_set]
        single_point_kind = _avoidable_single_point(redundancy, peers)
        nodes_with_more_paths = sum(nodes for peer, nodes in peers if peer.path_count > redundancy.path_count)
        if not single_point_kind and not nodes_with_more_paths:
            return None
        node_count = sum(nodes for _, nodes in peers)
        return _Shortfall(
            luns=frozenset(wwids),
            best_path_count=max(peer.path_count for peer, _ in peers),
            part=self._single_points[path_set][single_point_kind] if single_point_kind else None,
            is_usual=nodes_with_more_paths < node_count / 2,  # only a minority has more paths
            missing_targets=self._missing_targets(path_set, min(wwids)),
        )

    def _missing_targets(self, path_set: _PathSet, wwid: str) -> tuple[str, ...]:
        """Return the target ports at which other nodes have further paths to a LUN.

        A large array gives different ports to different nodes, so only a node with all of our ports is a model.
        """
        own = Counter(self._targets[path_set])
        missing = set[str]()
        for targets, luns in self._luns_by_targets.items():
            if wwid in luns and own < Counter(targets):
                missing.update(Counter(targets) - own)
        return tuple(sorted(missing))


def _single_points(layout: _Layout) -> dict[_PathSet, dict[str, Part]]:
    """Return for each set of paths the parts that all of them run through, by kind."""
    parts_by_node = defaultdict[str | None, list[Part]](list)
    for part in layout.parts.values():
        if part.kind in _KINDS and part.id != DIRECT_CABLES:
            parts_by_node[part.node].append(part)
    shared_parts = parts_by_node[None]
    single_points = {}
    for path_set in layout.luns:
        paths = path_set.paths
        candidates = parts_by_node[path_set.node] + shared_parts
        if paths & layout.bonded:  # the parts below a bond depend on which of its links work now
            candidates = [part for part in candidates if part.kind not in _BELOW_PORT]
        single_points[path_set] = {part.kind: part for part in candidates if (part.through & paths) == paths}
    return single_points


def _avoidable_single_point(redundancy: _Redundancy, peers: _Peers) -> str | None:
    """Return the kind of a single point of failure that a better connected node avoids, or None.

    For example, it is `controller` if this node reaches one controller, and an otherwise equal node reaches both.
    """
    avoidable: set[str] = set()
    for peer, _ in peers:
        # only a subset is better: a peer that depends on another kind of part is merely different
        if peer.single_point_kinds < redundancy.single_point_kinds:
            avoidable |= redundancy.single_point_kinds - _with_implied(peer.single_point_kinds)
    # the first in `_KINDS` names the weakness best
    return min(avoidable, key=_KINDS.index, default=None)


def _with_implied(kinds: frozenset[str]) -> frozenset[str]:
    """Return the kinds of single points of failure, with the interface and the adapter if an initiator port is one.

    A node with one port depends on these too, although the graph lists them only if several ports share them.
    """
    return kinds.union(_BELOW_PORT) if "host-port" in kinds else kinds
