"""LUNs that are *stuck*: the array holds their requests while it answers others, so no part on the way is at fault."""

from __future__ import annotations

from collections import defaultdict

from pathfleet.core.fabric.model.graph import Graph, members, union
from pathfleet.core.fabric.model.parts import ConnectionSet


def stuck_luns(graph: Graph) -> dict[str, ConnectionSet]:
    """Return by WWID the connections that wait for a LUN, if it is the only one whose requests its array holds."""
    by_lun = defaultdict[str, ConnectionSet](int)
    for wwid, connections in graph.stuck:
        by_lun[wwid] |= connections
    if not by_lun:
        return {}

    proven = union(by_lun.values())
    held_by_arrays = proven
    for node, waiting_luns in graph.waiting.items():
        stalled = graph.stalled & graph.of_node(node)
        if stalled & proven:  # its further LUNs can wait for the kernel's error recovery
            continue
        held_by_arrays |= stalled & ~graph.silent
        wwid, *further_luns = waiting_luns
        if wwid in by_lun and not further_luns:
            by_lun[wwid] |= stalled
    return {wwid: waiting for wwid, waiting in by_lun.items() if not held_by_arrays & _others_at_array(waiting, graph)}


def _others_at_array(connections: ConnectionSet, graph: Graph) -> ConnectionSet:
    """Return all other connections to the arrays of these."""
    arrays = {graph.array_of[graph.connections[number].target] for number in members(connections)}
    return union(graph.parts[f"array:{array}"].through for array in arrays) & ~connections
