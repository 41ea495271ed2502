"""The I/O of ports and paths, now and in the past. Each node has its own samples, so all of them are queried."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable, Iterable
from typing import Annotated, Final, TypeVar

from msgspec import Meta, Struct
from msgspec.structs import replace

from pathfleet.api.client.client import QueryValue
from pathfleet.api.server.operation import Call, operation
from pathfleet.api.view.matrix import ready
from pathfleet.api.view.nodes import forwarded, own_maps
from pathfleet.cluster.client.node_tasks import asked
from pathfleet.cluster.store.tokens import Role
from pathfleet.core.config.language.effective import polling_interval_in
from pathfleet.core.fabric.san import Fabric
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.traffic.document import ClusterIo, LunIo, NodeIo, PortIo, combined
from pathfleet.core.traffic.path_names import named_path
from pathfleet.errors import BadRequest, CannotTell, PathfleetError
from pathfleet.features.load.core.port_history import (
    SCALES,
    IoHistory,
    NodeIoHistory,
    PortIoHistory,
    Span,
    merged,
    port_ids,
)
from pathfleet.features.load.service import LoadService

#: The paths of a LUN on a node take about 750 bytes of the response.
_CELLS_LIMIT: Final = 64_000
T = TypeVar("T")

NODE_SECONDS: Final = 8.0
#: With more requests at a time, this node would be too slow for their deadline.
_AT_ONCE: Final = 64
#: A node returns about 25 kB for each of its ports.
_NODES_LIMIT: Final = 32


class IoLunsQuery(Struct, frozen=True):
    """`wwid`: list only these LUNs. `paths`: list their paths."""

    wwid: Annotated[list[str], Meta(max_length=100)] = []
    paths: bool = True

    def narrow(self, luns: Iterable[LunIo]) -> tuple[LunIo, ...]:
        """Return what was asked for of some LUNs."""
        wanted = (lun for lun in luns if not self.wwid or lun.wwid in self.wwid)
        return tuple(lun if self.paths else replace(lun, paths=()) for lun in wanted)


class IoQuery(IoLunsQuery, frozen=True):
    """`component`: only I/O through these parts, as for `impact`. `luns`: add each LUN with its paths and stalls.

    `wwid`: add only these LUNs. `paths`: list their paths.
    """

    component: Annotated[list[str], Meta(max_length=100)] = []
    luns: bool = False


class IoHistoryQuery(Struct, frozen=True):
    """`component`: only the ports whose I/O all passes these components, named as for `impact`."""

    component: Annotated[list[str], Meta(max_length=100)] = []
    span: Span = "hour"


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

    async def ask(node: str) -> NodeIo:
        needs_paths = query.paths or node not in whole  # they tell which LUNs use the components
        return await _of_node(call, node, IoLunsQuery(query.wwid, needs_paths) if query.luns else None)

    found, silent = await of_nodes(nodes, ask)
    all_ = await asyncio.to_thread(combined, found, wanted, whole, silent)
    luns = tuple(replace(lun, label=live.labels.get(lun.wwid)) for lun in query.narrow(all_.luns))
    return replace(all_, luns=luns, ports=tuple(_described(port, live.fabric) for port in all_.ports))


_Port = TypeVar("_Port", PortIo, PortIoHistory)


def _with_names(port: _Port, fabric: Fabric) -> _Port:
    """Return the I/O of a port with its given name, its device and its label."""
    name, device = fabric.names.own.get(port.id), fabric.port_device(port.id)
    return replace(port, name=name, device=device, label=fabric.short_port_name(port.id))


def _described(port: PortIo, fabric: Fabric) -> PortIo:
    named = _with_names(port, fabric)
    part = fabric.parts.get(port.id)
    if part and part.kind == "array-port":
        arrays = (array for array in fabric.parts.values() if array.kind == "array" and array.through & part.through)
        named = replace(named, array=next((fabric.names.array(array.name) for array in arrays), None))
    if port.pace != "not-measured" or part is None:
        return named
    state, text = fabric.state(part)
    return replace(named, outage=text) if state == "down" else named


@operation("GET", "/nodes/{node}/multipath/io", needs=Role.AUDITOR, summary="The I/O of a node", tag="nodes")
async def io_of_node(call: Call, node: str) -> NodeIo:
    """Return the I/O of each connection of the node."""
    return await _of_node(call, node, None)


@operation(
    "GET", "/nodes/{node}/multipath/io/luns", needs=Role.AUDITOR, summary="The I/O of a node's LUNs", tag="nodes"
)
async def io_of_luns(call: Call, node: str, query: IoLunsQuery) -> NodeIo:
    """Return the I/O of each connection and path of the node, and how long each LUN stalls when paths drop."""
    return await _of_node(call, node, query)


async def _of_node(call: Call, node: str, luns: IoLunsQuery | None) -> NodeIo:
    service = call.service
    if node != service.node:
        path = ("multipath", "io", "luns") if luns else ("multipath", "io")
        filters: dict[str, QueryValue] = {"wwid": luns.wwid} if luns and luns.wwid else {}
        if luns and not luns.paths:
            filters["paths"] = 0
        return await forwarded(call, node, path, NodeIo, deadline_seconds=NODE_SECONDS, filters=filters)
    if service.traffic is None:
        raise CannotTell(f"the setting io-sampling is off on {node}")
    found = service.traffic.document()
    if not found.connections:
        own_maps(call)  # unknown maps are not idle ones
    if not luns:
        return found
    interval = await polling_interval(call)
    notes = service.live.notes
    own = luns.narrow(await asyncio.to_thread(service.traffic.luns, node, interval))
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
    return polling_interval_in(text)


async def of_nodes(nodes: Iterable[str], ask: Callable[[str], Awaitable[T]]) -> tuple[dict[str, T], dict[str, str]]:
    """Return the responses by node, and why the other nodes gave none."""
    responses, errors = await asked(in_order(nodes), ask, at_once=_AT_ONCE)
    return responses, {node: str(errors[node]) for node in in_order(errors)}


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

    histories, silent = await of_nodes(nodes, lambda node: _history_of_node(call, node, query.span))
    ports = await asyncio.to_thread(merged, histories, ids, start, scale)
    named = (_with_names(port, fabric) for port in ports)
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
    return await _history_of_node(call, node, span)


async def _history_of_node(call: Call, node: str, span: Span) -> NodeIoHistory:
    service = call.service
    if node == service.node:
        recorder = service.feature(LoadService).ports
        if recorder is None:
            raise CannotTell(f"the setting io-sampling is off on {node}")
        return await asyncio.to_thread(recorder.history, span)
    return await forwarded(call, node, ("multipath", "io", "history", span), NodeIoHistory)


OPERATIONS = (io_of_cluster, io_of_node, io_of_luns, history_of_cluster, history_of_node)
