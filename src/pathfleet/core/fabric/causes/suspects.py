"""Which parts can have caused a failure of connections."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Iterator
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.core.fabric.causes.cover import Explanation, Suspect, explained, suspect
from pathfleet.core.fabric.model.graph import Graph, Part, members, union
from pathfleet.core.fabric.model.parts import AT_ARRAY, AT_NODE, DIRECT_CABLES, ConnectionSet

#: A switch is down if it has so many ports without link for each one that claims link and reaches nothing.
_UNLINKED_PER_LINKED: Final = 3
#: Decides between a virtual port, which has a login of its own, and its physical port, which has the link.
_VIRTUAL_TIEBREAK: Final = 0.001


class Symptoms(Struct, frozen=True):
    """Connections that are down and that work, and those whose initiator port has link or has none."""

    down: ConnectionSet
    works: ConnectionSet
    linked: ConnectionSet
    unlinked: ConnectionSet


def suspects(graph: Graph, parts: Iterable[Part], symptoms: Symptoms) -> Iterator[Suspect]:
    """Yield the parts without a working connection, each with the failures that it explains.

    If an initiator port has no link, its first hop failed. If it has link, something behind the first hop failed.
    """
    for part in parts:
        has_failed = part.through & symptoms.down and not part.through & symptoms.works
        if not has_failed or part.id == DIRECT_CABLES:
            continue
        kept_link = _has_kept_link(graph, part, symptoms)
        covers = _explained_failures(graph, part, symptoms, kept_link=kept_link)
        if covers:
            yield _weighed_if_virtual(graph, suspect(part, covers, isolated=kept_link))


def culprits(
    graph: Graph, failed: ConnectionSet, candidates: Collection[Suspect], symptoms: Symptoms
) -> Iterator[Explanation]:
    """Yield the fewest suspects that explain failures. For the lost links of one node, an array is only possible."""
    for culprit, alternatives in explained(failed, candidates):
        if culprit.part.kind not in AT_ARRAY or not are_own_links(graph, culprit.covers, symptoms):
            yield Explanation(culprit, alternatives)
            continue
        at_node = [rival for rival in candidates if rival.part.kind in AT_NODE and not rival.covers & ~culprit.covers]
        for own, own_alternatives in explained(union(rival.covers for rival in at_node), at_node):
            yield Explanation(own, (*own_alternatives, culprit.part))


def are_own_links(graph: Graph, failed: ConnectionSet, symptoms: Symptoms) -> bool:
    """Return whether connections all lost their link on one node, and are not known to be cables to the array."""
    direct_cables = graph.parts.get(DIRECT_CABLES)
    if direct_cables and failed & direct_cables.through:
        return False
    unlinked_on_node = symptoms.unlinked & graph.of_node(graph.first_of(failed).node)
    return not failed & ~unlinked_on_node


def _explained_failures(graph: Graph, part: Part, symptoms: Symptoms, *, kept_link: bool) -> ConnectionSet:
    """Return the connections that can be down because this part failed.

    For example, a failed array port behind a switch explains its connections, except those of an unplugged initiator.
    """
    dependent = part.through
    if part.kind == "switch":
        dependent |= _cut_if_core_switch(graph, part, symptoms)
    unlinked_by_others = _unlinked_by_others(graph, part, dependent & symptoms.unlinked, kept_link=kept_link)
    return dependent & symptoms.down & ~unlinked_by_others


def _unlinked_by_others(graph: Graph, part: Part, unlinked: ConnectionSet, *, kept_link: bool) -> ConnectionSet:
    """Return those `unlinked` connections of a failed part whose initiator port lost its link for another reason."""
    if part.kind in AT_ARRAY:  # a switch in between would keep the link of the initiator port up
        cabled_to_array = graph.cabled
        return unlinked & ~cabled_to_array
    if kept_link:  # the part is only cut off, so it explains no lost link
        return unlinked
    with_part_as_first_hop = part.first
    return unlinked & ~with_part_as_first_hop


def _weighed_if_virtual(graph: Graph, candidate: Suspect) -> Suspect:
    """Return a suspect, weighed so that a virtual port (NPIV) does not tie with its physical port.

    The lighter one is blamed. If the port kept its link (`isolated`), that is the virtual one, which has its own
    login. Otherwise it is the physical one, which has the cable.
    """
    part = candidate.part
    is_virtual_port = part.kind == "host-port" and graph.initiators[part.of or "", part.name].parent
    if not is_virtual_port:
        return candidate
    adjustment = -_VIRTUAL_TIEBREAK if candidate.isolated else _VIRTUAL_TIEBREAK
    return replace(candidate, weight=candidate.weight + adjustment)


def _has_kept_link(graph: Graph, part: Part, symptoms: Symptoms) -> bool:
    """Return whether a failed first hop still has link, so that it is cut off rather than down.

    For a part of a node, one link is enough. A switch or fabric counts as down once three quarters of its initiators
    have none, because a few ports can still claim a link.
    """
    with_part_as_first_hop = part.first
    failed = with_part_as_first_hop & symptoms.down
    if not failed & symptoms.linked:
        return False
    if part.kind not in ("switch", "fabric"):
        return True
    ports_with_link = _count_physical_ports(graph, failed & symptoms.linked)
    ports_without_link = _count_physical_ports(graph, failed & symptoms.unlinked)
    return ports_without_link < _UNLINKED_PER_LINKED * ports_with_link


def _count_physical_ports(graph: Graph, connections: ConnectionSet) -> int:
    """Return the number of initiator ports of these connections. Virtual ports count as their physical port."""
    ports = set()
    for number in members(connections):
        connection = graph.connections[number]
        parent = graph.initiators[connection.node, connection.initiator].parent
        ports.add((connection.node, parent or connection.initiator))
    return len(ports)


def _cut_if_core_switch(graph: Graph, failed_switch: Part, symptoms: Symptoms) -> ConnectionSet:
    """Return the connections between two other switches that a failed switch may have cut.

    Hosts see only the edge switches: their own, and that of the array. If no connection between two edge switches
    works, the failed switch may be a third one in the middle.
    """
    may_cross_it_unseen = failed_switch.maybe
    if not may_cross_it_unseen:
        return 0
    edge_to_edge = [part.through for part in graph.parts.values() if part.kind == "switch-link"]
    between_separated_edges = union(connections for connections in edge_to_edge if not connections & symptoms.works)
    return may_cross_it_unseen & between_separated_edges
