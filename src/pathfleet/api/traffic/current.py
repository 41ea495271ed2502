"""The I/O of ports and paths. Each node has its own samples, so the cluster's are queried from all of them."""

from __future__ import annotations

import asyncio
from typing import Annotated, Final, TypeVar

from msgspec import Meta, Struct
from msgspec.structs import replace

from pathfleet.api.server.operation import Call, operation
from pathfleet.api.traffic.gathering import NODE_SECONDS, of_nodes
from pathfleet.api.view.matrix import ready
from pathfleet.api.view.nodes import forwarded, own_maps
from pathfleet.cluster.store.tokens import Role
from pathfleet.core.config.language import effective
from pathfleet.core.fabric.san import Fabric
from pathfleet.core.load.path_names import named_path
from pathfleet.core.load.traffic.document import ClusterIo, NodeIo, PortIo, combined
from pathfleet.core.load.traffic.history import PortIoHistory
from pathfleet.errors import BadRequest, CannotTell, PathfleetError

#: The paths of a LUN on a node take about 750 bytes of the response.
_CELLS_LIMIT: Final = 64_000


class IoQuery(Struct, frozen=True):
    """`component`: only I/O through these parts, as for `impact`. `luns`: add each LUN with its paths and stalls."""

    component: Annotated[list[str], Meta(max_length=100)] = []
    luns: bool = False


@operation("GET", "/cluster/multipath/io", needs=Role.AUDITOR, summary="The I/O of ports and paths", tag="cluster")
async def io_of_cluster(call: Call, query: IoQuery) -> ClusterIo:
    """Return IOPS, throughput and latency of the last five minutes, and the growth of error counters."""
    live = call.service.live
    ready(live)
    parts = [part for name in query.component for part in live.fabric.named(name)]
    whole = {part.name for part in parts if part.kind == "node"} if parts else {*live.columns}
    wanted = live.fabric.connections(parts or live.fabric.parts.values())
    nodes = whole | {each.node for each in wanted}
    if query.luns and sum(len(each.maps) for node, each in live.columns.items() if node in nodes) > _CELLS_LIMIT:
        raise BadRequest({"component": f"these nodes have more than {_CELLS_LIMIT:,} maps; name some nodes or ports"})
    found, silent = await of_nodes(nodes, lambda node: _of_node(call, node, luns=query.luns))
    all_ = await asyncio.to_thread(combined, found, wanted, whole, silent)
    luns = tuple(replace(lun, label=live.labels.get(lun.wwid)) for lun in all_.luns)
    return replace(all_, luns=luns, ports=tuple(_described(port, live.fabric) for port in all_.ports))


_Port = TypeVar("_Port", PortIo, PortIoHistory)


def with_names(port: _Port, fabric: Fabric) -> _Port:
    """Return the I/O of a port with its given name, its device and its label."""
    name, device = fabric.names.own.get(port.id), fabric.port_device(port.id)
    return replace(port, name=name, device=device, label=fabric.short_port_name(port.id))


def _described(port: PortIo, fabric: Fabric) -> PortIo:
    named = with_names(port, fabric)
    if port.pace != "not-measured" or port.id not in fabric.parts:
        return named
    state, text = fabric.state(fabric.parts[port.id])
    return replace(named, outage=text) if state == "down" else named


@operation("GET", "/nodes/{node}/multipath/io", needs=Role.AUDITOR, summary="The I/O of a node", tag="nodes")
async def io_of_node(call: Call, node: str) -> NodeIo:
    """Return the I/O of each connection of the node."""
    return await _of_node(call, node, luns=False)


@operation(
    "GET", "/nodes/{node}/multipath/io/luns", needs=Role.AUDITOR, summary="The I/O of a node's LUNs", tag="nodes"
)
async def io_of_luns(call: Call, node: str) -> NodeIo:
    """Return the I/O of each connection and path of the node, and how long each LUN stalls when paths drop."""
    return await _of_node(call, node, luns=True)


async def _of_node(call: Call, node: str, *, luns: bool) -> NodeIo:
    service = call.service
    if node != service.node:
        path = ("multipath", "io", "luns") if luns else ("multipath", "io")
        return await forwarded(call, node, path, NodeIo, deadline_seconds=NODE_SECONDS)
    if service.traffic is None:
        raise CannotTell(f"the setting io-sampling is off on {node}")
    found = service.traffic.document()
    if not found.connections:
        own_maps(call)  # unknown maps are not idle ones
    if not luns:
        return found
    interval = await polling_interval(call)
    notes, own = service.live.notes, await asyncio.to_thread(service.traffic.luns, node, interval)
    if not notes.names:
        return replace(found, luns=own)
    named = (replace(lun, paths=tuple(named_path(path, node, notes) for path in lun.paths)) for lun in own)
    return replace(found, luns=tuple(replace(lun, given_name=notes.lun_name(lun.wwid)) for lun in named))


async def polling_interval(call: Call) -> int | None:
    """Return the effective `polling_interval` of this node, None if it is unknown."""
    try:
        async with asyncio.timeout(NODE_SECONDS / 2):
            text = (await call.service.effective()).text
    except (PathfleetError, TimeoutError):
        return None
    value = effective.of_text(text).get(("defaults", "polling_interval"), "")
    return int(value) if value.isdecimal() else None


OPERATIONS = (io_of_cluster, io_of_node, io_of_luns)
