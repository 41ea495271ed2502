"""What a failure means for LUNs that come on demand, including those that no node has now.

A storage plug-in attaches a LUN *on demand* when its guest comes to a node. So the next guest may need a port that
is unused now. The *entry* of a cause is what the admin reads about it.
"""

from __future__ import annotations

from msgspec.structs import replace

from pathfleet.core.fabric.causes.causes import Cause
from pathfleet.core.fabric.model.graph import Graph, members, set_of
from pathfleet.core.fabric.model.parts import ConnectionSet
from pathfleet.core.matrix.causes import CauseEntry
from pathfleet.core.report.fabric import GONE, is_iscsi_connection
from pathfleet.core.text.pasted_commands import argument
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.text.words import listed


def on_demand(connections: ConnectionSet, graph: Graph) -> ConnectionSet:
    """Return those connections that lead to an array with LUNs on demand."""
    if not graph.notes.on_demand:
        return 0
    targets = {number: graph.connections[number].target for number in members(connections)}
    return set_of(number for number, target in targets.items() if graph.notes.is_on_demand([target]))


def with_demand(entry: CauseEntry, cause: Cause, graph: Graph) -> CauseEntry:
    """Return the entry of a failed part, amended if it leads to an array with LUNs on demand.

    If LUNs lack an iSCSI session, the remedy adds the login. A port without link is a warning even if no LUN uses it.
    """
    if cause.part is None or cause.state == "unsteady":
        return entry
    down = on_demand(cause.through & graph.down, graph)
    if entry.luns and lacks_iscsi_session(down, graph):
        login = "After the repair, log in to the missing portals, or let the plug-in attach the LUNs again."
        return replace(entry, remedy=f"{entry.remedy} {login}")
    without_link = down & graph.unlinked
    if without_link and entry.severity == "info":
        return _warn_of_future_luns(entry, without_link, graph)
    return entry


def _warn_of_future_luns(entry: CauseEntry, without_link: ConnectionSet, graph: Graph) -> CauseEntry:
    """Return the entry of an unused part as a warning, because the next LUNs on demand need these connections."""
    nodes = in_order({graph.connections[number].node for number in members(without_link)})
    effect = f"No LUN uses it now, but LUNs on demand will lack paths on {listed(nodes)}."
    node = nodes[0] if len(nodes) == 1 else "NODE"
    command = f"`pathfleet baseline accept --all --node {argument(node, 'NODE')}`"
    remedy = f"{entry.remedy} If it is unused for good, close its sessions and run {command}."
    return replace(entry, severity="warning", nodes=tuple(nodes), effect=effect, evidence=effect, remedy=remedy)


def lacks_iscsi_session(connections: ConnectionSet, graph: Graph) -> bool:
    """Return whether any of these connections is an iSCSI session that the kernel no longer lists."""
    for number in members(connections):
        connection = graph.connections[number]
        initiator = graph.initiators[connection.node, connection.initiator]
        if connection.session == GONE and is_iscsi_connection(initiator, graph.targets[connection.target]):
            return True
    return False
