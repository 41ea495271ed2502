"""What keeps a maintenance window open, in words: reports, paths, connections, links, and other windows.

A path is *named* if its connection is known. The *ends* of a connection are its node, initiator and target portal.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping
from functools import cached_property

from pathfleet.core.fabric.impact.residents import is_vacated
from pathfleet.core.fabric.maintenance.expected_paths import ExpectedConnection, PathCount
from pathfleet.core.fabric.maintenance.placement import NodeReports, PlacedWindow, Placement, interface_links
from pathfleet.core.fabric.maintenance.window_status import MISSING_NAMED, MissingPaths
from pathfleet.core.fabric.model import path_states
from pathfleet.core.fabric.model.graph import Graph, members, union
from pathfleet.core.fabric.model.naming import Names, initiator_name
from pathfleet.core.fabric.model.parts import ConnectionSet
from pathfleet.core.fabric.windows import Ends
from pathfleet.core.maps.health import Flag
from pathfleet.core.report.fabric import DOWN, GONE, UP, is_nvme_over_ip
from pathfleet.core.report.notes import port_name
from pathfleet.core.text.typed_names import in_order, natural
from pathfleet.core.text.words import count


class Shortfall:
    """Everything that an open window still lacks."""

    def __init__(
        self, placed: PlacedWindow, placement: Placement, reports: NodeReports, paths: PathCount, names: Names
    ) -> None:
        self._placed = placed
        self._placement = placement
        self._reports = reports
        self._paths = paths
        self._names = names
        self._graph = placement.graph

    def missing(self) -> tuple[MissingPaths, ...]:
        """Return all that must come back before the window can end, sorted by node."""
        missing = [*self._down_connections(), *self._silent_nodes(), *self._named_paths()]
        # on a node that is listed already, a link would only repeat the loss
        missing += self._down_links(except_on={entry.node for entry in missing})
        missing += self._unnamed_paths()
        missing += [self._lacks_connection(ends) for ends in self._vanished if self._has_failed_port(ends)]
        missing = [entry for entry in missing if entry.node not in self._left_to_own_window]
        if not missing:  # until then, a returning path can still free a node from the other windows
            missing += self._nodes_needing_other_windows()
        return tuple(sorted(missing, key=lambda entry: natural(entry.node)))

    def unverified(self) -> tuple[str, ...]:
        """Return in words the connections that have vanished without a sign of a fault. The window does not wait."""
        return tuple(self._lacks_connection(ends).text for ends in self._vanished if not self._has_failed_port(ends))

    def warnings(self) -> tuple[str, ...]:
        """Return a sentence for each node for which this window does not wait."""
        return tuple(
            f"{node} does not report, so only the end of its window {number} checks its paths"
            for node, number in self._left_to_own_window.items()
        )

    def unchecked_nodes(self) -> tuple[str, ...]:
        """Return the nodes for which this window does not wait."""
        return tuple(in_order(self._left_to_own_window))

    @cached_property
    def _left_to_own_window(self) -> Mapping[str, int]:
        """The silent nodes without guests, each with the number of its own window, which waits for all its paths.

        There are none until a path of another node shows that the parts work again.
        """
        if self._placed.window.nodes or not self._paths.back:
            return {}
        hosts = self._reports.hosts
        numbers = {}
        for other in self._placement.open:
            for node in other.window.nodes:
                if node in hosts and is_vacated(hosts[node], hosts.values()):
                    numbers[node] = other.window.id
        return numbers

    def _named_paths(self) -> Iterator[MissingPaths]:
        """Yield an entry for each connection of a reporting node over which paths are not back."""
        for connection, luns in self._paths.missing.items():
            node = connection.node
            if node in self._reports.silent_nodes:
                continue
            route = self._route_text(node, connection.initiator, connection.portal)
            text = f"{node} lacks the path {route} for {self._luns_text(luns)}"
            reason = self._why_missing(connection, luns)
            if reason:
                text += f", because {reason}"
            reconnect = _needs_reconnect(connection, self._graph)
            yield MissingPaths(node, text, connection.initiator, connection.portal, len(luns), reconnect)

    def _why_missing(self, connection: ExpectedConnection, luns: Collection[str]) -> str | None:
        """Return the words for why the paths of these LUNs are not back, or None if they are simply down."""
        groups_of_node = self._graph.groups_near(connection.bit)
        wwids = frozenset(luns)
        groups = [group for group in groups_of_node if not wwids.isdisjoint(group.luns)]
        if any(group.untried & connection.bit for group in groups):
            return "it has not logged in since its restart"
        is_connection_up = connection.bit & ~self._graph.down
        if not is_connection_up:
            return None
        if self._lacks_maps(connection.node, luns):
            return "the map is missing"
        if connection.bit & self._graph.hanging:
            return "that path does not answer"
        if connection.bit & self._graph.held_up:
            return "another path of that initiator port does not answer"
        if any(group.rejecting & connection.bit for group in groups):
            return "that path may reject requests (see `pathfleet doctor`)"
        if self._are_suspended(connection.node, luns):  # the kernel reinstates no path of such a map
            return "the map is suspended"
        return None

    def _are_suspended(self, node: str, luns: Collection[str]) -> bool:
        """Return whether the maps of all these LUNs are suspended on a node."""
        host = self._reports.hosts.get(node)
        if host is None:
            return False
        return all(wwid in host.details and Flag.SUSPENDED in host.details[wwid].flags for wwid in luns)

    def _lacks_maps(self, node: str, luns: Collection[str]) -> bool:
        """Return whether a node reports neither a path nor a map for any of these LUNs."""
        host = self._reports.hosts.get(node)
        if host is None:
            return False
        without_paths = self._luns_without_paths.get(node, set())
        return all(wwid in without_paths and wwid not in host.maps for wwid in luns)

    @cached_property
    def _luns_without_paths(self) -> Mapping[str, set[str]]:
        """By node, the WWIDs of the LUNs that have no named path."""
        luns: dict[str, set[str]] = {}
        for group in self._graph.luns:
            if not group.paths:
                luns.setdefault(group.node, set()).update(group.luns)
        return luns

    def _unnamed_paths(self) -> Iterator[MissingPaths]:
        """Yield an entry for each node whose maps lack paths that no connection shows."""
        for node, missing_by_lun in self._paths.missing_unnamed.items():
            text = f"{node} has fewer paths than expected for {self._luns_text(missing_by_lun)}"
            yield MissingPaths(node, text, paths=sum(missing_by_lun.values()))

    def _silent_nodes(self) -> Iterator[MissingPaths]:
        """Yield an entry for each silent node whose report the window needs."""
        window = self._placed.window
        with_missing_paths = {connection.node for connection in self._paths.missing}
        with_unnamed_paths = window.unnamed
        needed = with_missing_paths.union(window.nodes, with_unnamed_paths)
        for node in in_order(needed & self._reports.silent_nodes):
            host = self._reports.hosts.get(node)
            if host and host.broken_daemon:
                yield MissingPaths(node, host.silence)
            else:
                yield MissingPaths(node, f"{node} does not report all its paths")

    def _down_connections(self) -> Iterator[MissingPaths]:
        """Yield an entry for each connection that is down and must come back, such as a session without LUNs."""
        listed_with_their_paths = union(connection.bit for connection in self._paths.missing)
        down = self._placed.affected & self._graph.down & ~listed_with_their_paths
        for number in sorted(members(down), reverse=True):
            if self._waits_for_connection(number):
                yield self._lacks_connection(self._placement.ends[number])

    def _waits_for_connection(self, number: int) -> bool:
        """Return whether the window must wait for the connection with this number, which is down."""
        connection = self._graph.connections[number]
        if connection.node in self._reports.silent_nodes:
            return False  # its present state is unknown
        if self._placed.up_at_start & (1 << number):
            return True  # it worked before the maintenance
        if self._luns_without_paths.get(connection.node):
            return True  # these LUNs may need it to get a path
        # a LUN that is attached on demand may need it later
        return self._graph.notes.is_on_demand([connection.target])

    def _down_links(self, except_on: Collection[str]) -> Iterator[MissingPaths]:
        """Yield an entry for each interface of the window whose link is down or unknown, except on some nodes."""
        links = interface_links(self._graph)
        for node, interface in self._placed.window.links:
            if node in except_on:
                continue
            link = links.get((node, interface), UP)  # an interface that is no longer used needs no link
            if link != UP or node in self._reports.silent_nodes:
                yield MissingPaths(node, f"{node} reports no link on {interface}", initiator=interface)

    @cached_property
    def _vanished(self) -> list[Ends]:
        """The connections that were up at the start, and that their node no longer lists.

        Those with missing paths are left out, because these paths are reported instead.
        """
        placed = self._placed
        vanished = []
        up_at_start = placed.stored_indexes(placed.window.up)
        gone = [placed.window.connections[index] for index in up_at_start if not placed.present_bits[index]]
        for ends in gone:
            connection = ExpectedConnection(*ends, bit=0)  # a connection that is gone has no bit in the graph
            has_missing_paths = connection in self._paths.missing
            if self._reports.is_reporting(connection.node) and not has_missing_paths:
                vanished.append(ends)
        return list(dict.fromkeys(vanished))

    def _has_failed_port(self, ends: Ends) -> bool:
        """Return whether a connection cannot work, because a port at one of its ends is down."""
        node, initiator, portal = ends
        port = self._graph.initiators.get((node, initiator))
        if port and port.link == DOWN:
            return True
        return portal in self._placement.failed_portals

    def _nodes_needing_other_windows(self) -> Iterator[MissingPaths]:
        """Yield an entry for each node that must not get its guests back, because other windows take its last path."""
        others = [other for other in self._placement.open if other is not self._placed]
        in_other_windows = union(other.affected & ~other.node_connections for other in others)
        for node in self._placed.window.nodes:
            luns = _luns_depending_on(in_other_windows, node, self._graph)
            if luns:
                text = f"{node} reaches {self._luns_text(luns)} only through components in another window"
                yield MissingPaths(node, f"{text}, which must end first", paths=len(luns))

    def _lacks_connection(self, ends: Ends) -> MissingPaths:
        """Return the entry for a missing connection that has no paths."""
        node, initiator, portal = ends
        route = self._route_text(node, initiator, portal)
        return MissingPaths(node, f"{node} lacks the connection {route}", initiator, portal)

    def _route_text(self, node: str, initiator: str, portal: str) -> str:
        """Return "from INITIATOR to TARGET" with the names that admins gave to the ports."""
        # name the portal: several iSCSI targets can share it, and the id of the port has only one of them
        target = port_name(portal, self._graph.notes.target_name(portal))
        return f"from {initiator_name(node, initiator, self._graph, self._names)} to {target}"

    def _luns_text(self, luns: Collection[str]) -> str:
        """Return the names of a few LUNs, or the number of many."""
        if len(luns) > MISSING_NAMED:
            return count(len(luns), "LUN")
        return self._names.luns(list(luns))


def _needs_reconnect(expected: ExpectedConnection, graph: Graph) -> bool:
    """Return whether the kernel gave up the NVMe controller of a connection, so that waiting does not help."""
    if not expected.bit:
        return False
    connection = graph.first_of(expected.bit)
    if connection.session != GONE:
        return False
    return is_nvme_over_ip(graph.initiators[connection.node, connection.initiator], graph.targets[connection.target])


def _luns_depending_on(connections: ConnectionSet, node: str, graph: Graph) -> list[str]:
    """Return the WWIDs of the LUNs of a node that use these connections, and have no fit path elsewhere."""
    luns: list[str] = []
    for group in graph.groups_near(graph.of_node(node)):
        uses_them = path_states.working(group, graph) & connections
        fit_elsewhere = path_states.fit(group, graph) & ~connections
        if uses_them and not fit_elsewhere:
            luns += group.luns
    return luns
