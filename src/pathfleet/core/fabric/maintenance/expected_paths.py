"""Count the paths for which a maintenance window waits, and find those that are not back.

There are three sources:

* *Listed* paths are in the last report of a node, each with its connection.
* *Stored* paths worked when the window started. The window has saved their connections, and a `stored_index` is a
  position in that list.
* *Unnamed* paths have no known connection. For example, a map with four paths, of which two are listed, has two.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.fabric.maintenance.placement import NodeReports, PlacedWindow, Placement, nodes_with_unnamed_paths
from pathfleet.core.fabric.model import path_states
from pathfleet.core.fabric.model.graph import LunGroup, members, union
from pathfleet.core.fabric.model.host import Host
from pathfleet.core.fabric.model.parts import ConnectionSet
from pathfleet.core.fabric.windows import Places
from pathfleet.core.maps.health import Flag


class ExpectedConnection(Struct, frozen=True):
    """The connection of an expected path, with its `bit` in the present graph, or 0 if it is gone."""

    node: str
    initiator: str
    portal: str
    bit: ConnectionSet


class PathCount:
    """The paths for which an open window waits.

    Those that worked at its start are expected even if their node no longer lists them. Nodes and LUNs that were
    removed on purpose are left out.
    """

    def __init__(self, placed: PlacedWindow, placement: Placement, reports: NodeReports) -> None:
        self._placed = placed
        self._placement = placement
        self._reports = reports
        self._graph = placement.graph
        #: The number of paths that are expected, and of those that are back.
        self.expected = 0
        self.back = 0
        #: By connection, the WWIDs of the LUNs whose path is not back.
        self.missing: dict[ExpectedConnection, list[str]] = {}
        #: By node and WWID, the number of unnamed paths that are not back.
        self.missing_unnamed: dict[str, dict[str, int]] = {}
        self._groups = list(self._groups_with_equal_past())
        self._count_listed_paths()
        self._count_stored_paths()
        self._count_unnamed_paths()

    def _groups_with_equal_past(self) -> Iterator[LunGroup]:
        """Yield the groups of all nodes, split where their LUNs differ in the paths that rejected at the start."""
        for group in (*self._graph.luns, *self._graph.last_luns):
            if not group.rejecting:
                yield group
                continue
            luns_by_paths = defaultdict[ConnectionSet, list[str]](list)
            for wwid in group.luns:
                luns_by_paths[self._placed.rejecting_at_start.get(wwid, 0) & group.rejecting].append(wwid)
            for luns in luns_by_paths.values():
                yield replace(group, luns=tuple(luns))

    def _paths_back(self, group: LunGroup) -> ConnectionSet:
        """Return the paths of a group that are back. A silent node has none, because its report proves nothing."""
        if group.node in self._reports.silent_nodes:
            return 0
        rejected_before = self._placed.rejecting_at_start.get(group.luns[0], 0) if group.rejecting else 0
        return path_states.back(group, self._graph, self._placed.worked_at_start, rejected_before)

    def _add(self, connection: ExpectedConnection, luns: Collection[str], paths_back: ConnectionSet) -> None:
        """Count one path over a connection for each LUN. It is back if the connection is among `paths_back`."""
        self.expected += len(luns)
        if connection.bit & paths_back:
            self.back += len(luns)
        else:
            self.missing.setdefault(connection, []).extend(luns)

    def _count_listed_paths(self) -> None:
        """Count the paths through the parts of the window that the nodes list in their last reports."""
        for group in self._groups:
            paths_back = self._paths_back(group)
            for number in members(group.paths & self._placed.affected):
                connection = ExpectedConnection(*self._placement.ends[number], bit=1 << number)
                self._add(connection, group.luns, paths_back)

    def _count_stored_paths(self) -> None:
        """Count the paths that worked at the start, except those that `_count_listed_paths` has counted."""
        groups_by_node: dict[str, list[LunGroup]] = defaultdict(list)
        for group in self._groups:
            groups_by_node[group.node].append(group)
        luns_by_paths_at_start = self._placed.window.worked
        for stored_set, wwids in luns_by_paths_at_start:
            luns = frozenset(wwids)
            for node, connections in self._awaited_connections(stored_set).items():
                self._count_stored_paths_of_node(node, groups_by_node[node], connections, luns)

    def _count_stored_paths_of_node(
        self,
        node: str,
        present_groups: Sequence[LunGroup],
        stored_connections: Sequence[ExpectedConnection],
        stored_luns: frozenset[str],
    ) -> None:
        """Count the stored paths of the LUNs that a node still has. Its other LUNs count as removed on purpose.

        If a member of the cluster has lost all its LUNs, that is a failure, and every stored path is missing.
        """
        if present_groups:
            for group in present_groups:
                self._count_remaining_paths(group, stored_connections, stored_luns)
        elif node in self._reports.nodes:
            for connection in stored_connections:
                self._add(connection, stored_luns, paths_back=0)

    def _awaited_connections(self, stored_set: Places) -> Mapping[str, list[ExpectedConnection]]:
        """Return by node the connections in a stored set for which this window waits.

        It waits for all that it took out, even vanished ones, and for those that its work may affect.
        """
        placed = self._placed
        possibly_affected = placed.possibly_affected & ~self._left_to_other_windows()
        by_node = defaultdict(list)
        for stored_index in placed.stored_indexes(stored_set):
            was_taken_out = stored_index in placed.taken_out_indexes
            if was_taken_out or placed.present_bits[stored_index] & possibly_affected:
                connection = self._connection_at(stored_index)
                by_node[connection.node].append(connection)
        return by_node

    def _left_to_other_windows(self) -> ConnectionSet:
        """Return the connections whose loss only other open windows have planned."""
        of_all_windows = union(window.planned_down for window in self._placement.open)
        of_this_window = self._placed.planned_down | self._placed.affected
        return of_all_windows & ~of_this_window

    def _connection_at(self, stored_index: int) -> ExpectedConnection:
        """Return a stored connection as the graph has it now, because one of its ports may have been replaced."""
        bit = self._placed.present_bits[stored_index]
        if not bit:
            return ExpectedConnection(*self._placed.window.connections[stored_index], bit=0)
        number = bit.bit_length() - 1
        return ExpectedConnection(*self._placement.ends[number], bit=bit)

    def _count_remaining_paths(
        self, group: LunGroup, stored_connections: Sequence[ExpectedConnection], stored_luns: frozenset[str]
    ) -> None:
        """Count the paths that `stored_luns` had over `stored_connections` at the start, for the LUNs in this group.

        Paths through the parts that the group still lists are skipped, because `_count_listed_paths` counts them.
        """
        already_counted = group.paths & self._placed.affected
        uncounted = [connection for connection in stored_connections if not connection.bit & already_counted]
        if not uncounted:
            return
        luns = stored_luns.intersection(group.luns)
        if not luns:
            return
        paths_back = self._paths_back(group)
        for connection in uncounted:
            self._add(connection, luns, paths_back)

    def _count_unnamed_paths(self) -> None:
        """Count the paths that only the counts of maps show.

        A LUN whose map is gone is skipped if it has missing named paths, so that its loss does not count twice.
        """
        groups = list(self._groups_that_may_have_unnamed_paths())
        if not groups:
            return
        luns_with_missing_paths: dict[str, set[str]] = defaultdict(set)
        for connection, luns in self.missing.items():
            luns_with_missing_paths[connection.node].update(luns)
        for group in groups:
            host = self._reports.hosts[group.node]
            for wwid in group.luns:
                is_counted_as_gone = wwid not in host.maps and wwid in luns_with_missing_paths[group.node]
                if not is_counted_as_gone:
                    self._add_unnamed(group.node, wwid, _unnamed_paths(wwid, group, host))

    def _groups_that_may_have_unnamed_paths(self) -> Iterator[LunGroup]:
        """Yield the LUN groups whose maps must be checked for unnamed paths.

        These are all groups of a node that has unnamed paths, or had some at the start. On a node in maintenance,
        groups that look healthy are checked too: after a reboot, a lost path can be absent instead of failed.
        """
        window = self._placed.window
        with_unnamed_paths = set(window.unnamed) | nodes_with_unnamed_paths(self._graph, self._placed.parts)
        in_maintenance = set(window.nodes)
        for group in self._graph.luns:
            if not self._reports.is_reporting(group.node):
                continue
            may_hide_a_loss = group.node in in_maintenance and not path_states.failed(group)
            if group.node in with_unnamed_paths or may_hide_a_loss:
                yield group

    def _add_unnamed(self, node: str, wwid: str, paths: _UnnamedPaths) -> None:
        """Count the unnamed paths of one LUN on a node."""
        self.expected += paths.working + paths.missing
        self.back += paths.working
        if paths.missing:
            self.missing_unnamed.setdefault(node, {})[wwid] = paths.missing


class _UnnamedPaths(Struct, frozen=True):
    """The numbers of unnamed paths of one map."""

    working: int
    missing: int


def _unnamed_paths(wwid: str, group: LunGroup, host: Host) -> _UnnamedPaths:
    """Return the paths that the map of a LUN has or lacks beyond the named ones of its group."""
    named_failed = path_states.failed(group).bit_count()
    named_passing = group.paths.bit_count() - named_failed
    working = 0
    missing = 0
    lun_map = host.maps.get(wwid)
    if lun_map is not None:
        all_failed = lun_map.paths_total - lun_map.paths_active
        working = max(lun_map.paths_active - named_passing, 0)
        missing = max(all_failed - named_failed, 0)
    if _is_below_expected(wwid, host) and not named_failed:
        missing += 1  # at least one path is gone, and no named one accounts for it
    return _UnnamedPaths(working, missing)


def _is_below_expected(wwid: str, host: Host) -> bool:
    """Return whether a LUN has no map, or fewer paths than expected."""
    if wwid not in host.maps:
        return True
    detail = host.details.get(wwid)
    return detail is not None and Flag.BELOW_EXPECTED in detail.flags
