"""The tables of a node's HBA ports and NICs, and of the guests."""

from __future__ import annotations

import time

from msgspec.structs import replace

from pathfleet.api.server.operation import Call, operation
from pathfleet.api.view.matrix import ready
from pathfleet.api.view.nodes import forwarded
from pathfleet.cluster.store.tokens import Role
from pathfleet.cluster.view.known_node import last_ports
from pathfleet.core.fabric.node_ports import NodePorts, placed
from pathfleet.core.view.guest_table import GuestFilter, GuestTable, guest_table
from pathfleet.errors import CannotTell, NotFound, PathfleetError


@operation(
    "GET", "/nodes/{node}/multipath/ports", needs=Role.AUDITOR, summary="List the HBA ports and NICs", tag="nodes"
)
async def ports_of_node(call: Call, node: str) -> NodePorts:
    """Return the storage ports of the node. If it does not respond, these are the ports of its last report."""
    if call.principal.is_node:  # this node may lack the view, which the other one has
        return await _read_ports(call, node)
    live = call.service.live
    columns = live.columns
    try:
        answer = await _read_ports(call, node)
    except PathfleetError as error:
        if node not in columns:
            raise
        reason = f"node {node} needs a newer pathfleet" if isinstance(error, NotFound) else str(error)
        return NodePorts(last_ports(live, node), reason)
    return replace(answer, ports=placed(answer.ports, node, live.fabric))


async def _read_ports(call: Call, node: str) -> NodePorts:
    if node != call.service.node:
        return await forwarded(call, node, ("multipath", "ports"), NodePorts)
    if call.service.read_ports is None:
        raise CannotTell("this agent does not read its ports")
    return await call.service.read_ports()


@operation(
    "GET", "/cluster/multipath/guests/table", needs=Role.AUDITOR, summary="List guests, the worst first", tag="cluster"
)
async def table_of_guests(call: Call, query: GuestFilter) -> GuestTable:
    """Return guests with their LUNs, paths and last I/O error, and the nodes whose guests are not all known."""
    live = call.service.live
    ready(live)
    await live.read_guests()
    live.review()
    return guest_table(live.view, query, time.time())


OPERATIONS = (ports_of_node, table_of_guests)
