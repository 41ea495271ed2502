"""Where the I/O runs while parts are taken out.

*Partners* are the parts that take over the I/O. For example, fabric B is the partner while fabric A is taken out.
"""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import Final

from msgspec import Struct

from pathfleet.core.fabric.impact.impact import needing
from pathfleet.core.fabric.impact.removal import hardware_in_maintenance, node_names
from pathfleet.core.fabric.model import path_states
from pathfleet.core.fabric.model.graph import Graph, LunGroup, Part, union
from pathfleet.core.fabric.model.parts import ConnectionSet

#: The kinds of parts that take over from each kind, the most telling first.
_PARTNERS: Final = {
    "switch": ("switch", "fabric"),
    "switch-link": ("fabric",),
    "fabric": ("fabric",),
    "controller": ("controller", "array-port"),
    "array-port": ("array-port",),
    "array": ("array",),
    "host-port": ("host-port",),
    "interface": ("interface", "host-port"),
    "adapter": ("adapter", "host-port"),
}
#: More parts make the answer too long.
_MOST_PARTNERS: Final = 2


class Takeover(Struct, frozen=True):
    """The `luns` and `nodes` that lose a working path.

    On these nodes, each active path that is left to these LUNs crosses one of the parts `through`. That is empty if it
    would take too many parts. `is_all`: these also carry all other I/O of the nodes. `is_everywhere`: no other node
    has LUNs.
    """

    luns: frozenset[str]
    nodes: frozenset[str]
    through: tuple[Part, ...]
    is_all: bool
    is_everywhere: bool


class Rerouting:
    """The paths that carry I/O without some parts and those in maintenance."""

    def __init__(self, graph: Graph, parts: Sequence[Part]) -> None:
        self._graph = graph
        self._cut_by_parts = needing(graph, parts)
        self._cut = needing(graph, [*parts, *hardware_in_maintenance(graph)])

    def losing_groups(self) -> list[LunGroup]:
        """Return the groups of LUNs that lose a working path with the parts."""
        return [group for group in self._graph.luns if path_states.working(group, self._graph) & self._cut_by_parts]

    def remaining(self, group: LunGroup) -> ConnectionSet:
        """Return the active paths that are left to these LUNs."""
        return path_states.active(group, self._graph) & ~self._cut


def takeover(graph: Graph, parts: Sequence[Part], unknown: Collection[str]) -> Takeover:
    """Return which LUNs lose a path with these parts, and which other parts then carry their I/O.

    The LUNs of nodes that are taken out do not count. `unknown`: the nodes that do not report, and may have more I/O.
    """
    rerouting = Rerouting(graph, parts)
    leaving_nodes = node_names(parts)
    losing = [group for group in rerouting.losing_groups() if group.node not in leaving_nodes]
    luns = frozenset(wwid for group in losing for wwid in group.luns)
    nodes = frozenset(group.node for group in losing)

    groups_on_nodes = [group for group in graph.luns if group.node in nodes]
    paths_of_luns = [rerouting.remaining(group) for group in groups_on_nodes if not luns.isdisjoint(group.luns)]
    partners = _partners(graph, parts, paths_of_luns)

    not_fully_known = set(unknown) | {gap.node for gap in graph.gaps}
    carry_all_io = nodes.isdisjoint(not_fully_known) and _carry_all(
        partners, _paths_of_all_io(nodes, graph, rerouting)
    )
    possible_san_nodes = not_fully_known | _nodes_with_storage(graph)
    affects_every_node = possible_san_nodes <= nodes
    return Takeover(luns, nodes, partners, is_all=carry_all_io, is_everywhere=affects_every_node)


def _paths_of_all_io(nodes: frozenset[str], graph: Graph, rerouting: Rerouting) -> list[ConnectionSet]:
    """Return the remaining paths of each group of LUNs on these nodes, and the path of each disk without a map."""
    lun_paths = [rerouting.remaining(group) for group in graph.luns if group.node in nodes]
    disk_paths = [connection for disk, connection in graph.disks if disk.node in nodes]
    return lun_paths + disk_paths


def _nodes_with_storage(graph: Graph) -> set[str]:
    """Return the nodes that report LUNs, or disks without a map."""
    return {group.node for group in graph.luns} | {disk.node for disk, _connection in graph.disks}


def _carry_all(parts: Sequence[Part], path_sets: Sequence[ConnectionSet]) -> bool:
    """Return whether each set has a path, and all paths run through these parts."""
    elsewhere = union(path_sets) & ~union(part.through for part in parts)
    return all(path_sets) and not elsewhere


def _partners(graph: Graph, taken_out: Sequence[Part], path_sets: Sequence[ConnectionSet]) -> tuple[Part, ...]:
    """Return a few parts of one kind that carry all these paths in place of those taken out, or else none."""
    kinds = dict.fromkeys(kind for part in taken_out for kind in _PARTNERS.get(part.kind, ()))
    for kind in kinds:
        partners = _busiest_parts(graph, kind, union(path_sets))
        if _carry_all(partners, path_sets):
            return tuple(sorted(partners, key=lambda part: part.id))
    return ()


def _busiest_parts(graph: Graph, kind: str, paths: ConnectionSet) -> list[Part]:
    """Return a few parts of a kind. Each carries the most of the paths that those before it do not."""
    candidates = [part for part in graph.parts.values() if part.kind == kind]
    chosen: list[Part] = []
    while paths and candidates and len(chosen) < _MOST_PARTNERS:
        path_counts = [(part.through & paths).bit_count() for part in candidates]
        busiest = candidates.pop(path_counts.index(max(path_counts)))
        chosen.append(busiest)
        paths &= ~busiest.through
    return chosen
