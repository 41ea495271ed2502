"""Whether paths prove that the partner of a controller works.

Some arrays move the ports of a failed controller to its partner, so paths that work prove nothing. Paths that failed
and returned prove nothing either, because such a move interrupts them too. The proof is a LUN that is optimized at the
partner and not at the controller itself: a controller that serves all ports does not prefer those of its partner.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from functools import cached_property

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.fabric.impact.answer import Doubt, Impact
from pathfleet.core.fabric.impact.takeover import Rerouting
from pathfleet.core.fabric.model import path_states
from pathfleet.core.fabric.model.graph import Graph, Part, ReportedSan, members, set_of, union
from pathfleet.core.fabric.model.naming import Names, part_name
from pathfleet.core.fabric.model.parts import ConnectionSet
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.text.words import listed


class Unproven(Struct, frozen=True):
    """The `nodes` with LUNs whose remaining `paths` may all end at a controller that is taken out."""

    nodes: frozenset[str]
    paths: ConnectionSet


class Partners:
    """What the ALUA states on all nodes prove about controllers."""

    def __init__(self, graph: Graph, reported_connections: Iterable[ReportedSan]) -> None:
        self._graph = graph
        self._reported_connections = reported_connections

    def unproven(self, parts: Sequence[Part]) -> Unproven | None:
        """Return what depends on a partner that may not work while these parts are taken out, None if nothing does."""
        controllers = [part for part in parts if part.kind == "controller"]
        if not controllers:
            return None
        rerouting = Rerouting(self._graph, parts)
        leaving_nodes = {part.name for part in parts if part.kind == "node"}
        nodes = set()
        paths = 0
        for controller in controllers:
            elsewhere = self._proven_elsewhere(controller)
            for group in self._graph.luns:
                loses_path = path_states.working(group, self._graph) & controller.through
                if not loses_path or group.node in leaving_nodes:
                    continue
                remaining = rerouting.remaining(group) & path_states.reliable(group, self._graph)
                if not remaining & elsewhere:
                    nodes.add(group.node)
                    paths |= remaining
        return Unproven(frozenset(nodes), paths) if nodes else None

    def doubted(self, found: Impact, parts: Sequence[Part], names: Names) -> Impact:
        """Return the answer `found`. If it is safe without proof, it becomes `cannot-tell`, with a question."""
        unproven = self.unproven(parts) if found.is_safe else None
        if unproven is None:
            return found
        partners = [part_name(part, self._graph, names) for part in self._controllers_with(unproven.paths)]
        subject = listed(partners) or "the other controller"
        verb = "are" if len(partners) > 1 else "is"
        reason = f"no path proves that {subject} {verb} online, and not taken over; check that on the array"
        return replace(
            found,
            answer="cannot-tell",
            reason=reason,
            doubts=(*found.doubts, Doubt(tuple(in_order(unproven.nodes)), reason)),
            partner_question=f"On the array, {verb} {subject} online, and not taken over?",
        )

    def _proven_elsewhere(self, controller: Part) -> ConnectionSet:
        """Return the connections that are known to end at other hardware than a controller."""
        graph = self._graph
        preferred = 0
        for optimized, not_optimized in self._alua_states:
            if not_optimized & controller.through and not optimized & controller.through:
                preferred |= optimized
        completing_io = preferred & ~graph.down & ~graph.hanging
        other_arrays = ~graph.parts[f"array:{controller.of}"].through
        return other_arrays | union(partner.through for partner in self._controllers_with(completing_io))

    def _controllers_with(self, connections: ConnectionSet) -> Iterator[Part]:
        return (
            part for part in self._graph.parts.values() if part.kind == "controller" and part.through & connections
        )

    @cached_property
    def _alua_states(self) -> list[tuple[ConnectionSet, ConnectionSet]]:
        """For each kind of LUN on the nodes that report now, its optimized paths and its other usable ones."""
        states = []
        for reported in self._reported_connections:
            if not reported.current:
                continue
            first = next(members(self._graph.of_node(reported.node)), 0)
            for optimized, not_optimized in reported.report.alua:
                states.append((set_of(optimized) << first, set_of(not_optimized) << first))
        return states
