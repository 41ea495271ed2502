"""The SAN as all nodes see it: what broke, and what can be taken out."""

from __future__ import annotations

import time
from collections.abc import Callable
from typing import Annotated

from msgspec import Meta, Struct

from pathfleet.api.client.roll_call import with_refusing_agents
from pathfleet.api.client.tasks import Executors
from pathfleet.api.server.operation import Call, DryRun, operation
from pathfleet.api.view.matrix import ready
from pathfleet.cluster.fabric import notes
from pathfleet.cluster.fabric.impact import impact_of
from pathfleet.cluster.storage import in_use
from pathfleet.cluster.store.tokens import Role
from pathfleet.core.fabric.answers import edits
from pathfleet.core.fabric.answers.components import FabricDocument
from pathfleet.core.fabric.impact.answer import Impact
from pathfleet.core.fabric.model.graph import Graph
from pathfleet.core.matrix.causes import CausesDocument
from pathfleet.core.report.notes import NAME_LIMIT, Notes
from pathfleet.core.view.window_nodes import document_with_answers
from pathfleet.errors import Forbidden


class FabricQuery(Struct, frozen=True):
    """`answers`: return for each part whether it can be taken out alone."""

    answers: bool = False


class ImpactQuery(Struct, frozen=True, rename="kebab"):
    """The parts to take out: ids of `GET …/fabric`, or names of ports. Repeat the parameter for several parts.

    `in-use`: query the executors of nodes among the parts. This needs the role operator.
    `partner-online`: an admin has checked on the array that the other controllers are online, and not taken over.
    """

    component: Annotated[list[str], Meta(min_length=1, max_length=100)]
    in_use: bool = False
    partner_online: bool = False


class Edit(Struct, frozen=True, kw_only=True, rename="kebab", forbid_unknown_fields=True):
    """The options of every edit."""

    dry_run: DryRun = False


class FabricLetter(Edit, frozen=True):
    """A fabric, by its id, letter, WWN or IP network, and its new letter."""

    fabric: str
    letter: Annotated[str, Meta(extra_json_schema={"pattern": "^[A-Za-z]{1,2}$"})]


class JoinedArrays(Edit, frozen=True):
    """Arrays, or else controllers, on the same hardware. Arrays get the id of the first."""

    arrays: Annotated[list[str], Meta(min_length=2, max_length=100)]


class OwnName(Edit, frozen=True):
    """A component, a LUN (also as `lun:WWID`) or `cluster`, and its new, printable name. Null removes the name."""

    component: str
    name: Annotated[str, Meta(min_length=1, max_length=NAME_LIMIT)] | None


class OnDemand(Edit, frozen=True):
    """An array, or `cluster`, and whether its LUNs come on demand."""

    component: str
    on_demand: bool = True


class OneComponent(Edit, frozen=True):
    """A component, by its id or name."""

    component: str


@operation(
    "GET",
    "/cluster/multipath/fabric",
    needs=Role.AUDITOR,
    summary="The SAN components and their states",
    tag="cluster",
)
async def fabric(call: Call, query: FabricQuery) -> FabricDocument:
    """Return ports, connections, switches, controllers and arrays as the nodes see them."""
    ready(call.service.live)
    if not query.answers:
        return call.service.live.fabric.document()
    await call.service.live.read_guests()
    return document_with_answers(call.service.live.view, int(time.time()))


@operation("GET", "/cluster/multipath/causes", needs=Role.AUDITOR, summary="What is broken now", tag="cluster")
async def causes(call: Call) -> CausesDocument:
    """Return the causes of trouble, the worst first, each with its effect on LUNs and what to do."""
    ready(call.service.live)
    return call.service.live.view.causes(time.time())


@operation(
    "GET",
    "/cluster/multipath/impact",
    needs=Role.AUDITOR,
    summary="What happens to LUNs if SAN components are taken out",
    tag="cluster",
)
async def impact(call: Call, query: ImpactQuery) -> Impact:
    """Return whether the components can be taken out together now, and which LUNs lose paths."""
    ready(call.service.live)
    if query.in_use and not call.principal.role.includes(Role.OPERATOR):
        raise Forbidden(f"in-use needs the role operator, not {call.principal.role}")
    await call.service.live.read_guests()
    view = call.service.live.view
    executors = Executors(call) if query.in_use else None
    found = await impact_of(view, query.component, executors, partner_online=query.partner_online)
    found = await with_refusing_agents(found, view.fabric)
    if executors is None:
        return found
    return await in_use.with_use(found, view.fabric, executors)


@operation(
    "POST", "/cluster/multipath/fabric/letter", needs=Role.ADMIN, summary="Set a fabric's letter", tag="cluster"
)
async def letter(call: Call, body: FabricLetter) -> None:
    """Give a fabric a letter. If another fabric has it, the two swap letters."""
    await _change(call, lambda graph: edits.lettered(graph, body.fabric, body.letter))


@operation("POST", "/cluster/multipath/fabric/join", needs=Role.ADMIN, summary="Join arrays", tag="cluster")
async def join(call: Call, body: JoinedArrays) -> None:
    """Treat virtual arrays as one. Their port groups with the same number become one controller."""
    await _change(call, lambda graph: edits.joined(graph, body.arrays))


@operation(
    "POST", "/cluster/multipath/fabric/split", needs=Role.ADMIN, summary="Separate joined arrays", tag="cluster"
)
async def split(call: Call, body: OneComponent) -> None:
    """Separate all arrays or controllers that were joined with this one."""
    await _change(call, lambda graph: edits.split(graph, body.component))


@operation(
    "POST",
    "/cluster/multipath/fabric/replaced",
    needs=Role.OPERATOR,
    summary="Mark a component as replaced",
    tag="cluster",
)
async def replaced(call: Call, body: OneComponent) -> None:
    """Stop counting the past losses of a component, so that it no longer counts as flapping."""
    await _change(call, lambda graph: edits.replaced(graph, body.component, int(time.time())))


@operation(
    "POST", "/cluster/multipath/fabric/name", needs=Role.ADMIN, summary="Name a component or LUN", tag="cluster"
)
async def name_part(call: Call, body: OwnName) -> None:
    """Set the name that appears in all texts, and works wherever the id does. The name of a LUN renames no device."""
    ready(call.service.live)
    part, name, luns = body.component, body.name, call.service.live.view.known_luns()
    await _change(
        call, lambda graph: edits.unnamed(graph, part, luns) if name is None else edits.named(graph, part, name, luns)
    )


@operation(
    "POST", "/cluster/multipath/fabric/on-demand", needs=Role.ADMIN, summary="Declare LUNs on demand", tag="cluster"
)
async def on_demand(call: Call, body: OnDemand) -> None:
    """Expect the LUNs of an array or the cluster only while something uses them, or undo that."""
    await _change(call, lambda graph: edits.on_demand(graph, body.component, undo=not body.on_demand))


async def _change(call: Call, edit: Callable[[Graph], Notes]) -> None:
    ready(call.service.live)
    await notes.edit_by_admin(call.service.store, call.service.live, edit, call.consent)
    await call.service.live.refresh()


OPERATIONS = (fabric, causes, impact, letter, join, split, replaced, name_part, on_demand)
