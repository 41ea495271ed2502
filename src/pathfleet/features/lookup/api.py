"""Look up any name. Only a node itself has the kernel's names of its devices."""

from __future__ import annotations

import time
from functools import partial
from typing import Annotated, Final

from msgspec import Meta, Struct
from msgspec.structs import replace

from pathfleet.api.server.operation import Call, operation
from pathfleet.api.server.service import Service
from pathfleet.api.view.matrix import ready
from pathfleet.api.view.nodes import forwarded
from pathfleet.cluster.store.tokens import Role
from pathfleet.errors import BadRequest, NotFound, StoreError
from pathfleet.features.history.api import incidents as reading
from pathfleet.features.history.core.components import with_parts
from pathfleet.features.history.core.document import Outages
from pathfleet.features.history.core.faults import Wanted
from pathfleet.features.history.core.incidents.document import SKEW_SECONDS
from pathfleet.features.history.core.incidents.finding import can_be_id
from pathfleet.features.history.service import recorder_of
from pathfleet.features.lookup.core.answer import LoggedAt, NameMatches, NodeDevice
from pathfleet.features.lookup.device_names import DeviceNames
from pathfleet.features.lookup.search import look_up

#: The kernel can log the return of a path this long after the end of its fault.
_RETURN_SECONDS: Final = 30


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
    return await _with_incidents(call.service, query.name, await _search(call, query))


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


async def lun_below(call: Call, name: str, node: str | None) -> str | None:
    """Return the WWID of the only LUN below a device, volume or mount, or None."""
    try:
        return (await _search(call, LookupQuery(name, node, here=True))).only_lun
    except (NotFound, BadRequest):
        return None


async def _search(call: Call, query: LookupQuery) -> NameMatches:
    """Return what a name stands for. Raises NotFound for an unknown node, and BadRequest."""
    here = call.asked_node if query.here else None
    return await look_up(call.service.live, query.name, partial(_devices, call), node=query.node, here=here)


async def _devices(call: Call, node: str, name: str) -> list[NodeDevice]:
    service = call.service
    if node == service.node:
        return await service.feature(DeviceNames).look_up(name)
    return await forwarded(call, node, ("multipath", "devices", name), list[NodeDevice])


async def _with_incidents(service: Service, text: str, answer: NameMatches) -> NameMatches:
    """Return an answer with the incidents of a dated line or an id, or with the last one of a component."""
    try:
        past = await _past_of_name(service, text.strip(), answer, int(time.time()))
    except StoreError as error:
        return replace(answer, history_trouble=f"cannot read the history: {error}")
    if past is None:
        return answer
    incidents = tuple(replace(incident, faults=(), drops=()) for incident in past.incidents)
    trouble = _why_incomplete(past) if answer.logged and not incidents else None
    return replace(answer, incidents=incidents, history_trouble=trouble)


async def _past_of_name(service: Service, text: str, answer: NameMatches, now: int) -> Outages | None:
    kinds = [match.kind for match in answer.matches]
    if answer.logged:
        return await _of_line(service, answer.logged, answer.only_lun, now)
    if kinds == ["component"]:
        return await _last_of_component(service, answer.matches[0].name, now)
    if can_be_id(text) and "problem" not in kinds:
        return await reading.by_id(service, text, None, now)
    return None


async def _of_line(service: Service, logged: LoggedAt, lun: str | None, now: int) -> Outages:
    since, until = logged.time - _RETURN_SECONDS, logged.time + SKEW_SECONDS
    if since > now:
        return Outages(since, until, gaps=((since, until),))
    wanted = Wanted(since, min(until, now), logged.node, lun, errors_since=await reading.errors_since(service))
    return await reading.around(service, await recorder_of(service).outages(wanted), now)


async def _last_of_component(service: Service, part_id: str, now: int) -> Outages:
    part = service.live.fabric.parts.get(part_id)
    # a cause names the ports behind the part that failed
    names = (part_id, part.name) if part and part.kind.endswith("-port") else (part_id,)
    component = with_parts(names, service.live.fabric, await recorder_of(service).names())
    wanted = Wanted(0, now, any_of=component.names, limit=1, array_luns=component.luns, with_elsewhere=True)
    return await reading.around(service, await recorder_of(service).outages(wanted), now)


def _why_incomplete(past: Outages) -> str | None:
    if past.gaps or past.only_causes:
        return "that time was not recorded, or only in part"
    return past.trouble or next(iter(past.unseen), None)


OPERATIONS = (lookup, devices)
