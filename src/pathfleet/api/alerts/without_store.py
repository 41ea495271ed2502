"""The requests that work without the store: a node's own status, and the permits for its alerts."""

from __future__ import annotations

import time
from contextlib import suppress
from typing import Final

from msgspec import Struct

from pathfleet.api.client.client import Failure
from pathfleet.api.client.exchange import Agent
from pathfleet.api.client.forward import ANSWER_LIMIT, ROLE_HEADER, Peers, trusted
from pathfleet.api.server.operation import Call, operation
from pathfleet.cluster.store.tokens import NODE, Role
from pathfleet.cluster.view.holders import Holders
from pathfleet.core.alerts.permits import Permit, Permits
from pathfleet.core.view.view import Status
from pathfleet.errors import PathfleetError

_PERMIT_PATH: Final = ("cluster", "multipath", "alerts", "permit")
_DEADLINE_SECONDS: Final = 5.0


class PermitQuery(Struct, frozen=True, rename="kebab"):
    """`unused`: no guest or mount of the node is affected."""

    unused: bool = False


@operation(
    "GET",
    "/cluster/multipath/own-status",
    needs=Role.AUDITOR,
    summary="The lost LUNs of the responding node while it cannot use the cluster store",
    tag="cluster",
    local=True,
)
async def own_status(call: Call) -> Status | None:
    """Return the status of only this node, null if the cluster store works, or if no LUN is lost and no I/O failed."""
    return call.service.own_status()


@operation(
    "POST",
    "/" + "/".join(_PERMIT_PATH),
    needs=Role.OPERATOR,
    summary="Ask whether a node of a large cluster may send its own alert",
    tag="internal",
    local=True,
)
async def permit(call: Call, query: PermitQuery) -> Permit:
    """Count the requesting node against the limit. Other clients use up no permit."""
    own = call.service.own_alerts
    if own is None or not call.principal.is_node:
        return Permit(granted=False)
    return own.permits.request(call.principal.name.removeprefix(NODE), time.monotonic(), is_unused=query.unused)


async def ask_permit(holders: Holders | None, peers: Peers, own: Permits, is_unused: bool) -> Permit:
    """Return the answer of the first holder that responds. Without one, a flood is better than silence."""
    if holders is None:
        return Permit()
    query = {"unused": "1"} if is_unused else {}
    for name in holders.names:
        if name == holders.node:
            return own.request(name, time.monotonic(), is_unused=is_unused)
        info = holders.known(name)
        if info is None or not info.api:
            continue
        with suppress(PathfleetError):
            base, tls = trusted(name, info, info.api)
            holder = Agent(f"node {name}", "", ANSWER_LIMIT, base, tls)
            headers = {"Authorization": peers.identity(name), ROLE_HEADER: Role.OPERATOR.value}
            _, answer = await holder.ask(
                _PERMIT_PATH, Permit, deadline_seconds=_DEADLINE_SECONDS, content=b"", headers=headers, query=query
            )
            if not isinstance(answer, Failure):
                return answer
    return Permit()


OPERATIONS = (own_status, permit)
