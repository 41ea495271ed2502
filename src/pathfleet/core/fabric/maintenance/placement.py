"""Find the connections that maintenance windows have stored in the present graph.

A window lists the connections as they were at its start, and a `stored_index` is a position in that list.
The graph numbers them anew. A `bit` is the set with only one connection of the graph, or 0 if that is gone.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from functools import cached_property
from typing import Final

from msgspec import Struct

from pathfleet.core.fabric.causes.on_demand import on_demand
from pathfleet.core.fabric.model.graph import Graph, Part, members, union
from pathfleet.core.fabric.model.host import Host
from pathfleet.core.fabric.model.parts import ConnectionSet, OfNode
from pathfleet.core.fabric.windows import LONGEST_DAYS, Ends, Places, Window
from pathfleet.core.report.fabric import DOWN, UNNAMED, portal_of
from pathfleet.core.wire.wire import STALE

#: No window has more time left, unless it was started while the clock was ahead.
_LONGEST_SECONDS: Final = LONGEST_DAYS * 86400 + STALE


class NodeReports(Struct, frozen=True):
    """The `nodes` of the cluster, the `silent_nodes` whose paths are unknown, and the `hosts` as last reported."""

    nodes: Collection[str]
    silent_nodes: frozenset[str]
    hosts: Mapping[str, Host]

    def is_reporting(self, node: str) -> bool:
        """Return whether the present paths of a node are known."""
        return node in self.hosts and node not in self.silent_nodes


def connection_ends(graph: Graph) -> list[Ends]:
    """Return all connections as windows store them, in the order of the graph."""
    return [(connection.node, connection.initiator, portal_of(connection.target)) for connection in graph.connections]


def interface_links(graph: Graph) -> dict[OfNode, str | None]:
    """Return the link states of the network interfaces, by node and interface name."""
    links = {}
    for (node, _), port in graph.initiators.items():
        for interface in port.physical or ():
            links[node, interface.name] = interface.link
    return links


def nodes_with_unnamed_paths(graph: Graph, parts: Sequence[Part]) -> set[str]:
    """Return the nodes that may use these parts for unnamed paths: those whose connection is unknown.

    Any node may use a shared part, such as a switch. Only its own node uses a part such as an adapter.
    """
    nodes = {gap.node for gap in graph.gaps if gap.reason == UNNAMED}
    nodes |= {group.node for group in graph.luns if not group.paths}
    has_shared_part = any(part.node is None for part in parts)
    if has_shared_part:
        return nodes
    return nodes & {part.node for part in parts}


class PlacedWindow:
    """A stored window with its parts and connections in the present graph."""

    def __init__(self, window: Window, graph: Graph, bit_by_ends: Mapping[Ends, ConnectionSet]) -> None:
        self.window = window
        self._graph = graph
        #: Its parts that still have the same id.
        self.parts = [graph.parts[part_id] for part_id in window.parts if part_id in graph.parts]
        #: By stored index, the bit of the stored connection or of its replacement.
        self.present_bits = [bit_by_ends.get(ends, 0) for ends in window.connections]
        self.taken_out_indexes = set(self.stored_indexes(window.taken))
        #: The connections that it took out at its start and that still exist, without any replacements.
        self.originally_taken_out = self.connections_at(window.taken)
        #: The stored indexes of those that no longer exist.
        self.vanished_indexes = sorted(
            stored_index for stored_index in self.taken_out_indexes if not self.present_bits[stored_index]
        )
        if self.is_open:
            self._follow_replacements(bit_by_ends)

    def _follow_replacements(self, bit_by_ends: Mapping[Ends, ConnectionSet]) -> None:
        """Let a new connection stand for each vanished one, if it is not down and shares a port with it.

        A replaced adapter or array port has another name, so the window would otherwise wait forever for the old one.
        """
        stored = set(self.window.connections)
        added = [ends for ends in bit_by_ends if ends not in stored]
        candidates = [ends for ends in added if not bit_by_ends[ends] & self._graph.down]
        for stored_index in self.vanished_indexes:
            replacement = _replacement(self.window.connections[stored_index], candidates)
            if replacement:
                candidates.remove(replacement)
                self.present_bits[stored_index] = bit_by_ends[replacement]

    def stored_indexes(self, stored: Places) -> Iterator[int]:
        """Yield the indexes in a stored hexadecimal set, except any beyond the connections of the window."""
        all_indexes = (1 << len(self.present_bits)) - 1
        return members(int(stored, 16) & all_indexes)

    def connections_at(self, stored: Places) -> ConnectionSet:
        """Return the present connections for a stored hexadecimal set."""
        return union(self.present_bits[stored_index] for stored_index in self.stored_indexes(stored))

    @property
    def is_open(self) -> bool:
        """Whether the window has not been ended. It stays open after it expires."""
        return self.window.ended is None

    @cached_property
    def through_parts(self) -> ConnectionSet:
        """The connections that are known to run through its parts."""
        return union(part.through for part in self.parts)

    @cached_property
    def maybe_through_parts(self) -> ConnectionSet:
        """The connections for which hosts cannot see whether they run through its parts."""
        return union(part.maybe for part in self.parts)

    @cached_property
    def node_connections(self) -> ConnectionSet:
        """The connections of the nodes that it takes out as a whole."""
        return union(self._graph.of_node(node) for node in self.window.nodes)

    @cached_property
    def planned_down(self) -> ConnectionSet:
        """The connections whose loss is planned."""
        return self.connections_at(self.window.taken) | self.node_connections | self.failed_on_demand

    @cached_property
    def failed_on_demand(self) -> ConnectionSet:
        """The connections to on-demand arrays that run through its parts and went down during the window.

        A node attaches the LUNs of such an array only while it needs them. Until then, it reports only the connections
        that fail. So these can be missing from the list that the window stored at its start.
        """
        if not self.is_open:
            return 0
        known_at_start = union(self.present_bits)
        down_at_start = known_at_start & ~self.up_at_start
        down_now = self.through_parts & self._graph.down
        newly_down = down_now & ~down_at_start
        return on_demand(newly_down, self._graph)

    @cached_property
    def affected(self) -> ConnectionSet:
        """The connections that certainly need its parts: they run through them, or share their cables."""
        certainly_taken = self.planned_down & ~self.maybe_through_parts
        return self.through_parts | certainly_taken

    @cached_property
    def possibly_affected(self) -> ConnectionSet:
        """The connections that need its parts, or may need them."""
        return self.planned_down | self.through_parts | self.maybe_through_parts

    @cached_property
    def up_at_start(self) -> ConnectionSet:
        """The connections that it took out and that were up at the start, with LUNs or without."""
        return self.connections_at(self.window.up)

    @cached_property
    def worked_at_start(self) -> ConnectionSet:
        """The connections that had a working path to any LUN at the start."""
        paths_of_all_luns = union(int(hex_set, 16) for hex_set, _luns in self.window.worked)
        return self.connections_at(f"{paths_of_all_luns:x}")

    @cached_property
    def rejecting_at_start(self) -> Mapping[str, ConnectionSet]:
        """By WWID, the paths that rejected requests before the work."""
        by_lun: dict[str, ConnectionSet] = {}
        for hex_set, luns in self.window.rejecting:
            by_lun |= dict.fromkeys(luns, self.connections_at(hex_set))
        return by_lun


def _replacement(vanished: Ends, candidates: Sequence[Ends]) -> Ends | None:
    """Return the first candidate on the same node that shares a port with a vanished connection."""
    old_node, old_initiator, old_portal = vanished
    for node, initiator, portal in candidates:
        if node == old_node and (initiator == old_initiator or portal == old_portal):
            return node, initiator, portal
    return None


class Placement:
    """All windows in one graph at the time `now`."""

    def __init__(self, windows: Sequence[Window], graph: Graph, now: float) -> None:
        self.graph = graph
        self.now = now
        #: The ends of each connection by its number. Most graphs have no window, and save this work.
        self.ends = connection_ends(graph) if windows else []
        bit_by_ends = {ends: 1 << number for number, ends in enumerate(self.ends)}
        # an ended window excuses past losses for as long as the store keeps its connections
        relevant = [window for window in windows if window.ended is None or window.connections]
        self.windows = [PlacedWindow(window, graph, bit_by_ends) for window in relevant]
        self.open = [placed for placed in self.windows if placed.is_open]
        #: The open windows that have not expired.
        self.active = [placed for placed in self.open if 0 < placed.window.until - now <= _LONGEST_SECONDS]

    @cached_property
    def planned_down(self) -> ConnectionSet:
        """The connections whose loss is planned by an active window."""
        return union(placed.planned_down for placed in self.active)

    @cached_property
    def window_by_node(self) -> Mapping[str, PlacedWindow]:
        """The active window of each node that is taken out as a whole."""
        windows = {}
        for placed in self.active:
            for node in placed.window.nodes:
                windows[node] = placed
        return windows

    @cached_property
    def failed_portals(self) -> set[str]:
        """The target ports that no node reaches, although one tries from an initiator port that has link."""
        graph = self.graph
        reached = set()
        failed = set()
        for number in members(graph.current):
            node, initiator, portal = self.ends[number]
            is_down = graph.down & (1 << number)
            if not is_down:
                reached.add(portal)
            elif graph.initiators[node, initiator].link != DOWN:
                failed.add(portal)
        return failed - reached
