"""Which connections and nodes it concerns if parts are taken out, in addition to those in maintenance."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Sequence

from msgspec import Struct

from pathfleet.core.fabric.causes.causes import Cause
from pathfleet.core.fabric.impact.dependencies import Dependencies
from pathfleet.core.fabric.model.graph import Graph, Part, union
from pathfleet.core.fabric.model.parts import ConnectionSet
from pathfleet.core.fabric.model.unseen import UnseenCables
from pathfleet.core.text.typed_names import in_order


class Situation:
    """The SAN before any part is taken out. Questions about many parts share it."""

    def __init__(self, graph: Graph, causes: Sequence[Cause], unknown_nodes: Collection[str]) -> None:
        self.graph = graph
        self.unknown_nodes = frozenset(unknown_nodes)
        self.dependencies = Dependencies(graph)
        self.unseen_cables = UnseenCables(graph)
        self.in_maintenance = hardware_in_maintenance(graph)
        #: Nodes in maintenance that do not report raise no doubt here, because `residents` judges them.
        self.silent_nodes_in_maintenance = nodes_in_maintenance(graph) & self.unknown_nodes
        self.cut_by_maintenance = self.dependencies.needing(self.in_maintenance)
        self.slow = union(cause.through for cause in causes if cause.slowness)
        self.slow_or_flapping = self.slow | union(cause.through for cause in causes if cause.flapping)

    def possibly_needing(self, parts: Sequence[Part]) -> ConnectionSet:
        """Return the connections for which hosts cannot see whether they need these parts."""
        return union(part.maybe for part in parts) | self.unseen_cables.beside(parts)


class Removal(Struct, frozen=True):
    """Parts that are about to be taken out. A connection is `cut` if it cannot work afterward."""

    situation: Situation
    parts: Sequence[Part]
    #: These need the parts themselves.
    cut_by_parts: ConnectionSet
    #: These need the parts, or those in maintenance.
    cut: ConnectionSet
    #: These are `cut`, or hosts cannot rule that out.
    cut_at_worst: ConnectionSet
    #: These need the parts, or hosts cannot rule that out. Those that only the maintenance cuts are left out.
    may_need_parts: ConnectionSet
    #: These do not answer, or will wait for one that does not.
    hanging: ConnectionSet
    #: The nodes among the parts.
    leaving_nodes: frozenset[str]
    #: The other nodes that may use the parts, and whose paths are unknown.
    unknown_nodes: tuple[str, ...]

    @property
    def graph(self) -> Graph:
        """The SAN with the parts still in it."""
        return self.situation.graph

    @property
    def already_down(self) -> tuple[str, ...]:
        """The ids of the parts whose connections are down on all nodes that report."""
        down = self.graph.down
        up = self.graph.current & ~down
        return tuple(part.id for part in self.parts if part.through & down and not part.through & up)

    @property
    def is_all_down(self) -> bool:
        """Whether all parts are down already, and so are the other addresses on their cables."""
        up = self.graph.current & ~self.graph.down
        return len(self.already_down) == len(self.parts) and not self.cut_by_parts & up


def plan_removal(situation: Situation, parts: Sequence[Part]) -> Removal:
    """Return the connections and nodes that go, or may go, with these parts and those in maintenance."""
    all_absent_parts = [*parts, *situation.in_maintenance]
    cut_by_parts = situation.dependencies.needing(parts)
    cut = situation.dependencies.needing(all_absent_parts) if situation.in_maintenance else cut_by_parts
    # this includes a bond with one interface among the parts and the other in maintenance
    newly_cut = cut & ~situation.cut_by_maintenance
    return Removal(
        situation,
        parts,
        cut_by_parts=cut_by_parts,
        cut=cut,
        cut_at_worst=cut | situation.possibly_needing(all_absent_parts),
        may_need_parts=cut_by_parts | newly_cut | situation.possibly_needing(parts),
        hanging=_hanging_afterward(situation.graph, cut),
        leaving_nodes=node_names(parts),
        unknown_nodes=_unknown_nodes_using(parts, situation),
    )


def _hanging_afterward(graph: Graph, removed: ConnectionSet) -> ConnectionSet:
    """Return the connections that hang now, or that will hang after the removal.

    To recover a connection that answers no command, the kernel stops all connections of its initiator port.
    A `removed` connection is simply down, so it stops no others.
    """
    not_answering = graph.silent
    awaiting_recovery = graph.hanging & not_answering & ~removed
    stopped_by_recovery = graph.held_up_by(awaiting_recovery)
    return graph.hanging | stopped_by_recovery


def _unknown_nodes_using(parts: Sequence[Part], situation: Situation) -> tuple[str, ...]:
    """Return the unknown nodes that stay in service and may depend on these parts."""
    nodes = situation.unknown_nodes
    are_inside_nodes = all(part.node is not None and part.kind != "node" for part in parts)
    if are_inside_nodes:  # no other node uses the port of a node
        nodes = nodes.intersection(part.node for part in parts)
    return tuple(in_order(nodes - node_names(parts) - situation.silent_nodes_in_maintenance))


def node_names(parts: Iterable[Part]) -> frozenset[str]:
    """Return the names of the parts that are whole nodes."""
    return frozenset(part.name for part in parts if part.kind == "node")


def nodes_in_maintenance(graph: Graph) -> frozenset[str]:
    """Return the names of the nodes that are in a maintenance window as a whole."""
    return node_names(part for _window, part in graph.held)


def hardware_in_maintenance(graph: Graph) -> list[Part]:
    """Return the parts in maintenance windows, except for whole nodes."""
    return [part for _window, part in graph.held if part.kind != "node"]
