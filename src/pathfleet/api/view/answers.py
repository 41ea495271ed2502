"""Answers for commands, which then need neither the store nor the matrix."""

from __future__ import annotations

import asyncio
import time
from typing import Annotated, Final
from weakref import WeakKeyDictionary

from msgspec import Meta, Struct
from msgspec.structs import replace

from pathfleet.api.client.client import OtherSettings, sources_mark
from pathfleet.api.client.roll_call import with_refusing_agents
from pathfleet.api.client.tasks import Executors
from pathfleet.api.server.operation import Call, operation
from pathfleet.api.server.service import Service
from pathfleet.api.view.matrix import ready
from pathfleet.cluster.fabric import maintenance
from pathfleet.cluster.fabric.impact import impact_of
from pathfleet.cluster.storage import in_use
from pathfleet.cluster.store.tokens import Role
from pathfleet.cluster.view.known_node import known_of, readiness_of
from pathfleet.cluster.view.live import Live
from pathfleet.core.fabric.answers.messages import Summary
from pathfleet.core.fabric.impact_text import WordedImpact, worded
from pathfleet.core.fabric.maintenance.window_status import STEADY_SECONDS, WindowProgress
from pathfleet.core.maps.listing import Answer
from pathfleet.core.storage.storagecfg import Unfit
from pathfleet.core.traffic.path_names import named_map
from pathfleet.core.view.known_node import NodeKnown, NodeReadiness
from pathfleet.core.view.summary import summary_of
from pathfleet.errors import CannotTell, StoreUnavailable
from pathfleet.store.common.extras import extras

#: Less than a command waits, so that it soon turns to the store itself.
_PROBE_SECONDS: Final = 2.0
#: No such file exists. Only the quorum of a large store can tell that.
_PROBED: Final = "probe"
#: The longest wait for an update of a large view.
_UPDATE_SECONDS: Final = 12.0

#: The summaries of each view, with and without known problems, and the event up to which they are valid.
_summaries: WeakKeyDictionary[Live, tuple[str, dict[bool, Summary]]] = WeakKeyDictionary()


class SummaryQuery(Struct, frozen=True, rename="kebab"):
    """`skip-known`: do not count muted problems and a running rollout."""

    skip_known: bool = False


class WordsQuery(Struct, frozen=True, rename="kebab"):
    """The parts to take out. `waits`: the client asks again unless that is safe, so no executor is queried then.

    `partner-online`: as for `GET …/impact`.
    """

    component: Annotated[list[str], Meta(min_length=1, max_length=100)]
    waits: bool = False
    partner_online: bool = False


class ProgressQuery(Struct, frozen=True, rename="kebab"):
    """A `window` by its number or a part, by default the only open one. `down`: that of the last response."""

    window: str | None = None
    steady: Annotated[int, Meta(ge=0)] = STEADY_SECONDS
    expect_outage: bool = False
    down: list[str] = []


class KnownQuery(Struct, frozen=True):
    """The `name` of a node."""

    name: str


class ReadyQuery(Struct, frozen=True):
    """The name of a `node`. `guest`: check only the LUNs of the guest of Proxmox VE with this ID."""

    node: str
    guest: Annotated[str, Meta(max_length=20)] | None = None


class CurrentQuery(Struct, frozen=True):
    """`sources`: from a command, the checksum of the settings with which it would read the maps."""

    sources: str | None = None


async def vouch(service: Service, own: str, asked: str, *, needs_store: bool) -> None:
    """Raise PathfleetError unless a command with the `asked` settings can rely on this agent instead of the store.

    The view may not show yet that the store fails, so the store is asked now.
    """
    if asked != own:
        raise OtherSettings(f"the agent of node {service.node} has another node or cluster store in its settings")
    if not needs_store:
        return
    try:
        async with asyncio.timeout(_PROBE_SECONDS):
            if service.relay and service.relay.holders.is_large:  # the members of 1,000 nodes are a large reply
                await service.store.read(_PROBED)
                refusal = await extras(service.store).refusal()
            elif (members := await service.store.members()).quorate:
                refusal = members.refusal
            else:
                raise StoreUnavailable("the cluster store has no quorum")
    except TimeoutError:
        raise StoreUnavailable(f"the cluster store did not respond within {_PROBE_SECONDS:g} s") from None
    if refusal and not service.live.is_blind:
        raise StoreUnavailable(refusal)


@operation("GET", "/cluster/multipath/summary", needs=Role.AUDITOR, summary="The state for monitoring", tag="cluster")
async def summary(call: Call, query: SummaryQuery) -> Summary:
    """Return what `pathfleet status --one-line` prints. It is computed once for each state of the view."""
    live = call.service.live
    ready(live)
    live.review()
    event, known = _summaries.get(live, ("", {}))
    if event != live.journal.latest:
        document = live.document()  # this can find changes, which it then has
        known = {skips: summary_of(document, skip_known=skips) for skips in (False, True)}
        _summaries[live] = live.journal.latest, known
    return known[query.skip_known]


@operation("GET", "/cluster/multipath/impact/words", needs=Role.OPERATOR, summary="The impact in words", tag="cluster")
async def impact_words(call: Call, query: WordsQuery) -> WordedImpact:
    """Return what `pathfleet impact` prints."""
    live = await _caught_up(call.service.live)
    await live.read_guests()
    san = live.fabric
    found = await impact_of(live.view, query.component, Executors(call), partner_online=query.partner_online)
    found = await with_refusing_agents(found, san)
    known = san.use_without_maps(found.components)
    if (found.leaving or known) and (found.is_safe or not query.waits):
        found = await in_use.with_use(found, san, Executors(call))
    return worded(found, san, time.time())


@operation(
    "GET",
    "/cluster/multipath/maintenance/progress",
    needs=Role.AUDITOR,
    summary="What a maintenance window waits for",
    tag="cluster",
)
async def progress(call: Call, query: ProgressQuery) -> WindowProgress:
    """Return one look of `pathfleet maintenance wait`."""
    view = (await _caught_up(call.service.live)).view
    return maintenance.progress(view, query.window, query.steady, expect_outage=query.expect_outage, down=query.down)


@operation("GET", "/cluster/multipath/node", needs=Role.AUDITOR, summary="The last report of a node", tag="cluster")
async def known_node(call: Call, query: KnownQuery) -> NodeKnown:
    """Return the part of `pathfleet node` that does not come from the node itself."""
    return known_of(_followed(call.service.live), query.name, call.asked_node)


@operation(
    "GET", "/cluster/multipath/ready", needs=Role.AUDITOR, summary="Whether a node can take guests", tag="cluster"
)
async def node_readiness(call: Call, query: ReadyQuery) -> NodeReadiness:
    """Return what `pathfleet ready` prints."""
    live = await _caught_up(call.service.live)
    if query.guest is not None:
        await live.read_guests()
    return readiness_of(live, query.node, call.asked_node, query.guest)


@operation(
    "GET",
    "/multipath/maps",
    needs=Role.ADMIN,
    summary="Read the maps of the responding node now",
    tag="nodes",
    local=True,
)
async def current_maps(call: Call, query: CurrentQuery) -> Answer:
    """Return what `pathfleet maps` prints. The status is 503 where root could see more than the agent."""
    service = call.service
    if service.read_maps is None or service.settings is None:
        raise CannotTell("this agent does not read its maps on request")
    if query.sources not in (None, sources_mark(service.settings)):
        raise Unfit({"sources": f"the agent of node {service.node} has another multipathd, sysfs or state directory"})
    try:
        async with asyncio.timeout(_PROBE_SECONDS):
            found = await service.read_maps()
    except TimeoutError:
        raise CannotTell(f"reading the maps takes more than {_PROBE_SECONDS:g} s") from None
    return replace(
        found, maps=[named_map(row, service.node, service.live.notes, service.live.labels) for row in found.maps]
    )


def _followed(live: Live) -> Live:
    """Return a view that follows the store. Raises StoreUnavailable for one that may be out of date."""
    ready(live)
    live.review()
    if outage := live.outage:
        raise StoreUnavailable(f"the view may be out of date: {outage}")
    if not live.columns:
        raise StoreUnavailable("no node has reported yet")
    return live


async def _caught_up(live: Live) -> Live:
    """Return a view that has what was written before now, such as a new window. Raises StoreError."""
    try:
        async with asyncio.timeout(_UPDATE_SECONDS):
            await _followed(live).catch_up()
    except TimeoutError:
        raise StoreUnavailable(f"the view was not updated within {_UPDATE_SECONDS:g} s") from None
    return _followed(live)


OPERATIONS = (summary, impact_words, progress, known_node, node_readiness, current_maps)
