"""The effective settings of one LUN. Each node finds its own."""

from __future__ import annotations

import asyncio
from typing import Final

from msgspec import Struct

from pathfleet.api.client.tasks import Executors
from pathfleet.api.server.operation import Call, operation
from pathfleet.api.view.matrix import ready
from pathfleet.api.view.nodes import forwarded
from pathfleet.cluster.client.node_tasks import asked
from pathfleet.cluster.store.tokens import Role
from pathfleet.core.config.language.effective import polling_interval_in
from pathfleet.core.config.lun_settings import LunSettings, SettingsOnNodes, grouped, settings_of
from pathfleet.core.config.node_setup import Seen
from pathfleet.core.maps.nvme import is_namespace
from pathfleet.core.maps.timers import Stall
from pathfleet.core.storage.tasks import ReadSetup
from pathfleet.core.text.typed_names import in_order
from pathfleet.errors import CannotTell, NotFound, PathfleetError

_MOST_NODES: Final = 64
_NODE_SECONDS: Final = 15.0
_FILES_SECONDS: Final = 5.0


class SettingsQuery(Struct, frozen=True):
    """The `name` of a LUN, as for its status. `node`: query only this node."""

    name: str
    node: str | None = None


@operation(
    "GET",
    "/cluster/multipath/lun/settings",
    needs=Role.AUDITOR,
    summary="Show the effective settings of a LUN",
    tag="config",
)
async def lun_settings(call: Call, query: SettingsQuery) -> LunSettings:
    """Query up to 64 nodes of the LUN for its settings with their sources, and the times of failover and queueing."""
    ready(call.service.live)
    lun = await call.service.live.lun_status(query.name)
    nodes = in_order(cell.node for cell in lun.nodes if query.node in (None, cell.node))
    if query.node is not None and not nodes:
        raise NotFound(f"LUN {lun.wwid} is not on a node {query.node!r}; leave out the node to see all")
    answers, errors = await asked(nodes[:_MOST_NODES], lambda node: _on_node(call, node, lun.wwid))
    unknown = {node: str(errors[node]) for node in in_order(errors)}
    return LunSettings(lun.wwid, lun.label or lun.wwid, grouped(answers), unknown, len(nodes[_MOST_NODES:]))


@operation(
    "GET",
    "/nodes/{node}/multipath/settings/{wwid}",
    needs=Role.AUDITOR,
    summary="Show the effective settings of a LUN on a node",
    tag="nodes",
)
async def lun_settings_on_node(call: Call, node: str, wwid: str) -> SettingsOnNodes:
    """Return the settings with their sources. The files are unknown while the executor does not respond."""
    return await _on_node(call, node, wwid)


async def _on_node(call: Call, node: str, wwid: str) -> SettingsOnNodes:
    if node != call.service.node:
        path = "multipath", "settings", wwid
        return await forwarded(call, node, path, SettingsOnNodes, deadline_seconds=_NODE_SECONDS)
    if is_namespace(wwid) and any(row.wwid == wwid and row.nvme for row in call.service.maps().maps):
        return SettingsOnNodes([node], (), await _stall(call, wwid, None))
    effective = await Executors(call).effective(node)
    lun = next((lun for lun in effective.luns or () if lun.wwid == wwid), None)
    if lun is None:
        raise CannotTell("multipathd has no map of the LUN")
    stall = await _stall(call, wwid, polling_interval_in(effective.text))
    settings = await asyncio.to_thread(settings_of, lun, effective.text, await _files(call), stall.timers)
    return SettingsOnNodes([node], settings, stall)


async def _stall(call: Call, wwid: str, polling_interval: int | None) -> Stall:
    if call.service.traffic is None:
        return Stall(limit="The times are unknown, because the setting io-sampling is off.")
    luns = await asyncio.to_thread(call.service.traffic.luns, call.service.node, polling_interval, wwid)
    return luns[0].stall if luns else Stall()


async def _files(call: Call) -> Seen | None:
    try:
        async with asyncio.timeout(_FILES_SECONDS):
            setup = await Executors(call).do(call.service.node, ReadSetup(only_files=True))
            return setup.names
    except (PathfleetError, TimeoutError):
        return None


OPERATIONS = (lun_settings, lun_settings_on_node)
