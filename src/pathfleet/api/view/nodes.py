"""The nodes of the cluster with their maps, paths, ports and guests, and the LUNs that nodes see."""

from __future__ import annotations

import time
from collections.abc import Mapping
from typing import TypeVar

from msgspec import Struct
from msgspec.structs import asdict, replace

from pathfleet.api.client.client import QueryValue
from pathfleet.api.server.operation import Call, operation
from pathfleet.api.view.matrix import ready
from pathfleet.cluster.storage import lun_list
from pathfleet.cluster.storage.lun_list import LunsSeen
from pathfleet.cluster.store.tokens import Role
from pathfleet.cluster.view.known_node import last_ports
from pathfleet.core.fabric.answers.lookup import by_label
from pathfleet.core.fabric.answers.messages import NodePorts
from pathfleet.core.fabric.node_ports import placed
from pathfleet.core.facts.node_facts import Disk
from pathfleet.core.maps.listing import MapRow, with_known_commands
from pathfleet.core.matrix.matrix import NodeRow
from pathfleet.core.text import typed_names
from pathfleet.core.traffic.path_names import named_map
from pathfleet.core.view.guest_table import GuestFilter, GuestTable, guest_table
from pathfleet.errors import CannotTell, NotFound, PathfleetError, Unreachable

T = TypeVar("T")


class DiskQuery(Struct, frozen=True):
    """`brief`: a node may return only one disk of each LUN, with only its name and its WWID.

    `lean`: it may leave out the vendor, the product and the serial number of all but one disk of each LUN.
    """

    brief: bool = False
    lean: bool = False


class NodeEntry(NodeRow, frozen=True, kw_only=True, rename="kebab"):
    """A node. `status` is online, offline or unknown, as in Proxmox VE. `local`: the node that responds."""

    status: str
    local: bool


class NoMapsKnown(PathfleetError, code="no-maps-known", status=503):
    """The maps of a node are unknown. `errors` has the reason."""

    def __init__(self, message: str, reason: str) -> None:
        super().__init__(message)
        self.errors = {"multipathd": reason}


@operation("GET", "/nodes", needs=Role.AUDITOR, summary="List the nodes with their versions", tag="nodes")
async def nodes(call: Call) -> list[NodeEntry]:
    """Return all nodes by name."""
    ready(call.service.live)
    return [_entry(row, local=row.node == call.asked_node) for row in call.service.live.document().nodes]


@operation(
    "GET",
    "/nodes/{node}/disks/multipath",
    needs=Role.AUDITOR,
    summary="List the maps of a node with all their paths, the worst first",
    tag="nodes",
)
async def maps(call: Call, node: str) -> list[MapRow]:
    """Return the maps of the node. The list is empty if it has none, and the status is 503 if they are unknown."""
    is_own = node == call.service.node
    found = own_maps(call) if is_own else await forwarded(call, node, ("disks", "multipath"), list[MapRow])
    found = found if is_own else [*map(with_known_commands, found)]
    return [named_map(row, node, call.service.live.notes, call.service.live.labels) for row in found]


@operation(
    "GET",
    "/nodes/{node}/disks/multipath/{wwid}",
    needs=Role.AUDITOR,
    summary="Show one map of a node with all its paths",
    tag="nodes",
)
async def one_map(call: Call, node: str, wwid: str) -> MapRow:
    """Return the map with this WWID, alias, given name or label."""
    notes, labels = call.service.live.notes, call.service.live.labels
    if node != call.service.node:
        row = await forwarded(call, node, ("disks", "multipath", wwid), MapRow)
        return named_map(with_known_commands(row), node, notes, labels)
    found = call.service.maps().maps
    names = [(row.wwid, name) for row in found for name in (row.alias, row.device, notes.lun_name(row.wwid))]
    meant = typed_names.lun(wwid, names)
    if labels and meant not in dict(names):  # a node without the view has no labels, and must not fetch it
        meant = by_label(wwid, labels) or call.service.live.view.matrix.formerly_labeled(wwid) or meant
    for row in found:
        if row.wwid == meant:
            return named_map(row, node, notes, labels)
    own_maps(call)  # namespaces are known without multipathd, but an absent map is not
    hint = typed_names.lun_hint(wwid, names)
    raise NotFound(f"node {node} has no map {wwid!r}{hint}; GET /nodes/{node}/disks/multipath lists all maps")


def own_maps(call: Call) -> list[MapRow]:
    """Return the maps that this node found last. Raises NoMapsKnown."""
    answer = call.service.maps()
    if answer.answer not in ("maps", "no-maps"):
        raise NoMapsKnown(
            f"the maps of node {call.service.node} are unknown: multipathd is {answer.answer}",
            answer.reason or "no reason reported",
        )
    return answer.maps


async def forwarded(
    call: Call,
    node: str,
    path: tuple[str, ...],
    kind: type[T],
    *,
    content: bytes | None = None,
    deadline_seconds: float | None = None,
    filters: Mapping[str, QueryValue] = {},
) -> T:
    """Return the response of another node to the path below it: to GET, or to POST with `content` in JSON.

    Only POST waits for a silent node: a task that reads can be the check of a change.
    Raises NotFound, Unreachable and its kinds, Malformed. A request from a node is never forwarded again.
    """
    if call.principal.is_node:
        raise Unreachable(
            f"this is node {call.service.node}, not {node}: the address that node {node} published leads here"
        )
    path = ("nodes", node, *path)
    role = Role.AUDITOR if content is None else call.principal.role
    return await call.service.peers.ask(
        node,
        path,
        kind,
        content=content,
        role=role,
        deadline_seconds=deadline_seconds,
        skips_silent=content is None,
        filters=filters,
    )


@operation(
    "GET",
    "/cluster/multipath/luns",
    needs=Role.AUDITOR,
    summary="List all LUNs with the nodes that have a map or a disk of them",
    tag="config",
)
async def luns_of_cluster(call: Call) -> LunsSeen:
    """Query the disks of every node. `silent` has the reasons why those of a node are unknown."""
    return await lun_list.seen(call.service.store, lambda node: disks(call, node, lean=True))


@operation(
    "GET",
    "/nodes/{node}/disks/luns",
    needs=Role.AUDITOR,
    summary="List the disks of a node that have a WWID",
    tag="nodes",
)
async def luns_of_node(call: Call, node: str, query: DiskQuery) -> tuple[Disk, ...]:
    """Return the disks of the node, including paths of maps, without those that have no WWID in sysfs."""
    return await disks(call, node, brief=query.brief, lean=query.lean)


async def disks(call: Call, node: str, *, brief: bool = False, lean: bool = False) -> tuple[Disk, ...]:
    """Return the disks of any node. Raises PathfleetError."""
    if node != call.service.node:
        filters = {name: 1 for name, is_set in {"brief": brief, "lean": lean}.items() if is_set}
        return await forwarded(call, node, ("disks", "luns"), tuple[Disk, ...], filters=filters)
    return await call.service.disks(brief=brief, lean=lean)


def _entry(row: NodeRow, *, local: bool) -> NodeEntry:
    status = {True: "online", False: "offline", None: "unknown"}[row.online]
    return NodeEntry(**asdict(row), status=status, local=local)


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
        return NodePorts(last_ports(live, node), str(error))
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


OPERATIONS = (nodes, maps, one_map, luns_of_cluster, luns_of_node, ports_of_node, table_of_guests)
