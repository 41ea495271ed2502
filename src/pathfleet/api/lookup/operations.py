"""Look up any name. Only a node itself has the kernel's names of its devices."""

from __future__ import annotations

from functools import partial
from typing import Annotated

from msgspec import Meta, Struct

from pathfleet.api.incidents.lookup import with_incidents
from pathfleet.api.server.operation import Call, operation
from pathfleet.api.view.matrix import ready
from pathfleet.api.view.nodes import forwarded
from pathfleet.cluster.lookup.search import look_up
from pathfleet.cluster.store.tokens import Role
from pathfleet.core.lookup.answer import NameMatches, NodeDevice
from pathfleet.errors import CannotTell


class LookupQuery(Struct, frozen=True):
    """A `name`, `NODE/NAME` or a line of a log. The kernel's names mean `node`, or with `here` the responding node."""

    name: Annotated[str, Meta(min_length=1, max_length=1000)]
    node: str | None = None
    here: bool = False


@operation("GET", "/cluster/multipath/lookup", needs=Role.AUDITOR, summary="Look up any name", tag="cluster")
async def lookup(call: Call, query: LookupQuery) -> NameMatches:
    """Return the objects with a name, each with its LUNs, guests and ports. Up to 16 nodes are queried for devices.

    An id, a component or a dated line of a log also leads to its `incidents`.
    """
    ready(call.service.live)
    return await with_incidents(call.service, query.name, await search(call, query))


@operation(
    "GET",
    "/nodes/{node}/multipath/devices/{name}",
    needs=Role.AUDITOR,
    summary="Look up a device of a node",
    tag="nodes",
)
async def devices(call: Call, node: str, name: str) -> list[NodeDevice]:
    """Return the devices on LUNs that have a name such as `sdc` or `8:32`, or had it in the last day."""
    return await _devices(call, node, name)


async def search(call: Call, query: LookupQuery) -> NameMatches:
    """Return what a name stands for. Raises NotFound for an unknown node, and BadRequest."""
    here = call.asked_node if query.here else None
    return await look_up(call.service.live, query.name, partial(_devices, call), node=query.node, here=here)


async def _devices(call: Call, node: str, name: str) -> list[NodeDevice]:
    service = call.service
    if node == service.node:
        if service.devices is None:
            raise CannotTell(f"the agent of node {node} does not look up devices")
        return await service.devices(name)
    return await forwarded(call, node, ("multipath", "devices", name), list[NodeDevice])


OPERATIONS = (lookup, devices)
