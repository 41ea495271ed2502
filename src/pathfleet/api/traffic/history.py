"""The I/O of ports over an hour or a day. Each node has its own samples."""

from __future__ import annotations

import asyncio
import time
from typing import Annotated, Final

from msgspec import Meta, Struct

from pathfleet.api.server.operation import Call, operation
from pathfleet.api.traffic.current import with_names
from pathfleet.api.traffic.gathering import of_nodes
from pathfleet.api.view.matrix import ready
from pathfleet.api.view.nodes import forwarded
from pathfleet.cluster.store.tokens import Role
from pathfleet.core.load.traffic.history import SCALES, IoHistory, NodeIoHistory, Span, merged, port_ids
from pathfleet.errors import BadRequest, CannotTell

#: A node returns about 25 kB for each of its ports.
_NODES_LIMIT: Final = 32


class IoHistoryQuery(Struct, frozen=True):
    """`component`: only the ports whose I/O all passes these components, named as for `impact`."""

    component: Annotated[list[str], Meta(max_length=100)] = []
    span: Span = "hour"


@operation("GET", "/cluster/multipath/io/history", needs=Role.AUDITOR, summary="The past I/O of ports", tag="cluster")
async def history_of_cluster(call: Call, query: IoHistoryQuery) -> IoHistory:
    """Return IOPS, throughput, latency and outages of ports in the last hour or day, from up to 32 nodes."""
    live = call.service.live
    ready(live)
    fabric = live.fabric
    parts = [part for name in query.component for part in fabric.named(name)] or [*fabric.parts.values()]
    wanted = fabric.connections(parts)
    nodes = {connection.node for connection in wanted} | {part.name for part in parts if part.kind == "node"}
    if len(nodes) > _NODES_LIMIT:
        why = f"the I/O history covers up to {_NODES_LIMIT} nodes at once; choose a node or one of its ports"
        raise BadRequest({"component": why}, why)
    ids = port_ids(wanted, fabric.connections(part for part in fabric.parts.values() if part.node in nodes))
    scale = SCALES[query.span]
    start = scale.steps(time.time())[0] * scale.interval

    histories, silent = await of_nodes(nodes, lambda node: _of_node(call, node, query.span))
    ports = await asyncio.to_thread(merged, histories, ids, start, scale)
    named = (with_names(port, fabric) for port in ports)
    warnings = {node: history.warning for node, history in histories.items() if history.warning}
    is_simulated = any(history.simulated for history in histories.values())
    return IoHistory(start, scale.interval, tuple(named), silent, warnings, is_simulated)


@operation(
    "GET",
    "/nodes/{node}/multipath/io/history/{span}",
    needs=Role.AUDITOR,
    summary="The past I/O of a node",
    tag="nodes",
)
async def history_of_node(call: Call, node: str, span: Span) -> NodeIoHistory:
    """Return IOPS, throughput, latency and outages of each port that the node used in the last hour or day."""
    return await _of_node(call, node, span)


async def _of_node(call: Call, node: str, span: Span) -> NodeIoHistory:
    service = call.service
    if node == service.node:
        if service.io_history is None:
            raise CannotTell(f"the setting io-sampling is off on {node}")
        return await asyncio.to_thread(service.io_history, span)
    return await forwarded(call, node, ("multipath", "io", "history", span), NodeIoHistory)


OPERATIONS = (history_of_cluster, history_of_node)
