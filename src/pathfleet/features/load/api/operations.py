"""The load and the latency of guests and LUNs. Each node has its own samples, so they are queried on request."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Collection, Sequence
from typing import Annotated, Final, TypeVar

from msgspec import Meta, Struct

from pathfleet.api.server.operation import Call, operation
from pathfleet.api.view.matrix import ready
from pathfleet.api.view.nodes import forwarded, own_maps
from pathfleet.cluster.store.tokens import Role
from pathfleet.core.text.typed_names import in_order
from pathfleet.core.text.words import count, listed
from pathfleet.core.use.guests.located import Located
from pathfleet.errors import BadRequest, CannotTell, NotFound
from pathfleet.features.load.agent.recorder import LoadRecorder
from pathfleet.features.load.api.ports import NODE_SECONDS, of_nodes
from pathfleet.features.load.core.cluster_load import cluster_load, diagnoses_of, san_facts
from pathfleet.features.load.core.document import ClusterLoad, LoadDiagnosis
from pathfleet.features.load.core.history import LoadHistory, NodeLoadHistory, merged
from pathfleet.features.load.core.node_load import NodeLoad, guest_key
from pathfleet.features.load.core.port_history import SCALES, Span
from pathfleet.features.load.core.rings import Kind
from pathfleet.features.load.core.selection import (
    Selection,
    measured_guests_named,
    nodes_to_ask,
    nodes_with,
    nodes_with_unlisted_users,
    of_guests,
    select,
)
from pathfleet.features.load.service import LoadService

T = TypeVar("T")

#: `status GUEST` waits this long for the guest's node, and as long again for the others.
_BRIEF_SECONDS: Final = 2.0
#: A node returns up to 100 kB for a series.
_HISTORY_NODES: Final = 64
#: A LUN on a node takes up to 1 kB of its response.
_CELLS_LIMIT: Final = 64_000
#: A request names up to this number of LUNs.
_WWIDS_LIMIT: Final = 100

_Name = Annotated[str, Meta(min_length=1, max_length=1000)]


class LoadQuery(Struct, frozen=True):
    """`name`: a guest, LUN, storage, node or component. Without one, all guests and LUNs are listed."""

    name: _Name | None = None


class NodeLoadQuery(Struct, frozen=True):
    """`wwid`: only these LUNs, their guests, and the other LUNs of those guests."""

    wwid: Annotated[list[str], Meta(max_length=_WWIDS_LIMIT)] = []


class DiagnosisQuery(Struct, frozen=True):
    """`name`: a guest, LUN or storage."""

    name: _Name


class LoadHistoryQuery(Struct, frozen=True):
    """`name`: a guest or LUN. `node`: chooses among guests with one name, or limits a LUN to the I/O of that node."""

    name: _Name
    span: Span = "hour"
    node: str | None = None


@operation("GET", "/cluster/multipath/load", needs=Role.AUDITOR, summary="The I/O of guests and LUNs", tag="cluster")
async def load_of_cluster(call: Call, query: LoadQuery) -> ClusterLoad:
    """Return IOPS, throughput and latency of the last 30 seconds, and for a guest, LUN or storage where its time goes.

    For a guest, `guests` also has the others on its LUNs.
    """
    live = call.service.live
    selection = await selection_of(call, query.name)
    wwids = sorted(selection.wwids) if selection.wwids and len(selection.wwids) <= _WWIDS_LIMIT else []
    loads, silent = await _loads(call, nodes_to_ask(live.view, selection), NODE_SECONDS, wwids)
    san = san_facts(live.view, live.labels, time.time())
    load = await asyncio.to_thread(cluster_load, selection, loads, silent, san)
    if not (wwids and any(map(_needs_other_luns, load.diagnoses))):
        return load
    loads, more_silent = await _loads(call, loads.keys(), NODE_SECONDS)
    return await asyncio.to_thread(cluster_load, selection, loads, silent | more_silent, san)


def _needs_other_luns(diagnosis: LoadDiagnosis) -> bool:
    """Return whether the load of other LUNs can change a diagnosis. A guest without samples may have moved to one."""
    return diagnosis.verdict in ("node", "lun", "array", "host-queue") or diagnosis.doubt == "no-samples"


@operation(
    "GET", "/cluster/multipath/load/diagnosis", needs=Role.AUDITOR, summary="Where a guest's time goes", tag="cluster"
)
async def diagnosis(call: Call, query: DiagnosisQuery) -> list[LoadDiagnosis]:
    """Return only the `diagnoses`, within 4 seconds. For a guest, other nodes are queried only if they matter."""
    live = call.service.live
    selection = await selection_of(call, query.name)
    san = san_facts(live.view, live.labels, time.time())
    nodes = nodes_to_ask(live.view, selection)
    own_nodes = nodes.intersection(guest.node for guest in selection.guests)
    loads, silent = await _loads(call, own_nodes, _BRIEF_SECONDS)
    diagnoses = [*diagnoses_of(selection, loads, silent, san)]
    if selection.guests and not any(map(needs_other_nodes, diagnoses)):
        return diagnoses
    more_loads, more_silent = await _loads(call, nodes - own_nodes, _BRIEF_SECONDS)
    return await asyncio.to_thread(lambda: [*diagnoses_of(selection, loads | more_loads, silent | more_silent, san)])


def needs_other_nodes(diagnosis: LoadDiagnosis) -> bool:
    """Return whether the load of other nodes can change a diagnosis."""
    return diagnosis.verdict in ("lun", "array", "host-queue") or diagnosis.doubt in ("no-past", "unexplained")


@operation(
    "GET",
    "/cluster/multipath/load/history",
    needs=Role.AUDITOR,
    summary="The past I/O of a guest or LUN",
    tag="cluster",
)
async def history_of_cluster(call: Call, query: LoadHistoryQuery) -> LoadHistory:
    """Return IOPS, throughput and latency in the last hour or day. A guest has those of each node on which it ran."""
    selection = await selection_of(call, query.name)
    kind, key, present_on, nodes = _series(call, selection, query.node)
    scale = SCALES[query.span]
    start = scale.steps(time.time())[0] * scale.interval
    histories, silent = await of_nodes(nodes, lambda node: _history_of_node(call, node, kind, key, query.span))
    return await asyncio.to_thread(merged, kind, histories, silent, present_on=present_on, start=start, scale=scale)


def _series(call: Call, selection: Selection, only: str | None) -> tuple[Kind, str, set[str], set[str]]:
    """Return the kind and key of a series, the nodes that have its guest or LUN now, and all that may have samples."""
    view = call.service.live.view
    if selection.subject == "lun" and selection.wwids:
        nodes = {node for node in nodes_with(view, selection.wwids) if only in (None, node)}
        if len(nodes) > _HISTORY_NODES:
            why = f"the past I/O of a LUN covers up to {_HISTORY_NODES} nodes at once; choose a node"
            raise BadRequest({"node": why}, why)
        return "lun", min(selection.wwids), nodes, nodes
    guests = [guest for guest in selection.guests if only in (None, guest.node)]
    keys = {guest_key(guest.name) for guest in guests}
    if len(keys) != 1:
        why = f"the name must stand for one guest or LUN, but it has {count(len(keys), 'guest')}"
        raise BadRequest({"name": why}, why)
    present_on = {guest.node for guest in guests}
    # in a large cluster, the series begins on the guest's present node
    others = view.matrix.columns if len(view.matrix.columns) <= _HISTORY_NODES else ()
    return "guest", keys.pop(), present_on, present_on.union(others)


@operation(
    "GET",
    "/nodes/{node}/multipath/load",
    needs=Role.AUDITOR,
    summary="The I/O of a node's guests and LUNs",
    tag="nodes",
)
async def load_of_node(call: Call, node: str, query: NodeLoadQuery) -> NodeLoad:
    """Return the requests of each LUN, path and disk of a guest in the last 30 seconds, and their usual figures."""
    return await _load_of_node(call, node, NODE_SECONDS, query.wwid)


@operation(
    "GET",
    "/nodes/{node}/multipath/load/history/{span}/{kind}/{key}",
    needs=Role.AUDITOR,
    summary="The past I/O of a guest or LUN on a node",
    tag="nodes",
)
async def history_of_node(call: Call, node: str, span: Span, kind: Kind, key: str) -> NodeLoadHistory:
    """Return the samples of a LUN by its WWID, or of a guest by its ID, or else by its name such as `VM web`."""
    return await _history_of_node(call, node, kind, key, span)


async def selection_of(call: Call, name: str | None) -> Selection:
    """Return what a name stands for. Raises NotFound, BadRequest, CannotTell."""
    live = call.service.live
    ready(live)
    await live.read_guests()
    live.review()
    try:
        return select(live.view, name, time.time())
    except NotFound:
        if name and (guests := await _unlisted_guests(call, name)):
            return of_guests(guests)
        raise


async def _unlisted_guests(call: Call, name: str) -> tuple[Located, ...]:
    """Return the guests with a name for which the report of their node had no room. The node still measures them."""
    loads, silent = await _loads(call, nodes_with_unlisted_users(call.service.live.view), _BRIEF_SECONDS)
    guests = measured_guests_named(loads, name)
    if silent and not guests:
        raise CannotTell(f"no known guest has this name, but not all guests on {listed(in_order(silent))} are known")
    return guests


async def _loads(
    call: Call, nodes: Collection[str], seconds: float, wwids: Sequence[str] = ()
) -> tuple[dict[str, NodeLoad], dict[str, str]]:
    columns = call.service.live.columns
    if sum(len(columns[node].maps) for node in nodes if node in columns) > _CELLS_LIMIT:
        why = f"these nodes have more than {_CELLS_LIMIT:,} maps; name a node"
        raise BadRequest({"name": why}, why)
    return await of_nodes(nodes, lambda node: _load_of_node(call, node, seconds, wwids))


async def _load_of_node(call: Call, node: str, seconds: float, wwids: Sequence[str]) -> NodeLoad:
    if node != call.service.node:
        filters = {"wwid": wwids} if wwids else {}
        return await forwarded(call, node, ("multipath", "load"), NodeLoad, deadline_seconds=seconds, filters=filters)
    load = await asyncio.to_thread(_own_loads(call).load)
    if not load.luns:
        own_maps(call)  # unknown maps are not idle ones
    return load.around(wwids) if wwids else load


async def _history_of_node(call: Call, node: str, kind: Kind, key: str, span: Span) -> NodeLoadHistory:
    if node == call.service.node:
        return await asyncio.to_thread(_own_loads(call).history, (kind, key), span)
    path = "multipath", "load", "history", span, kind, key
    return await forwarded(call, node, path, NodeLoadHistory, deadline_seconds=NODE_SECONDS)


def _own_loads(call: Call) -> LoadRecorder:
    loads = call.service.feature(LoadService).loads
    if loads is None:
        raise CannotTell(f"the setting io-sampling is off on {call.service.node}")
    return loads


OPERATIONS = (load_of_cluster, diagnosis, history_of_cluster, load_of_node, history_of_node)
