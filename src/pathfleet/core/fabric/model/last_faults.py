"""What was down on nodes when they last reported. Their causes end with the report, but the faults may last."""

from __future__ import annotations

from collections import defaultdict

from pathfleet.core.fabric.model.graph import Graph, members, set_of, union
from pathfleet.core.fabric.model.naming import Names, part_name
from pathfleet.core.report.fabric import DOWN, GONE
from pathfleet.core.text.words import count


def last_faults(graph: Graph, names: Names) -> dict[str, tuple[str, ...]]:
    """Return by silent node its ports without link, and the number of its other failed connections."""
    used = union(group.paths for group in graph.last_luns) & ~graph.current
    if not used:
        return {}
    unlinked = used & graph.unlinked
    faults = defaultdict[str, list[str]](list)
    for part in graph.parts.values():
        if part.kind == "host-port" and part.node and part.through & unlinked:
            faults[part.node].append(part_name(part, graph, names))
    others = set_of(n for n in members(used & ~unlinked) if graph.connections[n].session in (DOWN, GONE))
    for node in {graph.connections[number].node for number in members(others)}:
        faults[node].append(f"{count((others & graph.of_node(node)).bit_count(), 'connection')} of {node}")
    return {node: tuple(texts) for node, texts in faults.items()}
