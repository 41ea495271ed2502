"""Alerts of the cluster, their routes, and what nodes ask each other while they alert without the store."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable
from contextlib import suppress
from typing import Annotated, Final

from msgspec import Meta, Struct

from pathfleet.api.client.client import Failure
from pathfleet.api.client.exchange import Agent
from pathfleet.api.client.forward import ANSWER_LIMIT, ROLE_HEADER, Peers, trusted
from pathfleet.api.server.operation import Call, DryRun, operation
from pathfleet.cluster.alerts import routes as alert_routes
from pathfleet.cluster.alerts.store_failure import Elsewhere
from pathfleet.cluster.client.node_tasks import Step
from pathfleet.cluster.store.tokens import NODE, Role
from pathfleet.cluster.view.holders import Holders
from pathfleet.cluster.view.live import Live
from pathfleet.core.alerts import routes
from pathfleet.core.alerts.document import Overview, Sent
from pathfleet.core.alerts.permits import Permit, Permits
from pathfleet.core.alerts.routes import Route
from pathfleet.core.view.status import Status
from pathfleet.core.wire.cluster_size import SMALL
from pathfleet.errors import PathfleetError

_DEADLINE_SECONDS: Final = 3.0

Name = Annotated[
    str,
    Meta(description="Name of the notification target.", extra_json_schema={"pattern": f"^{routes.NAME.pattern}$"}),
]
Url = Annotated[
    str,
    Meta(
        description="A URL of Apprise, `mailto:root` or `proxmox:`. No response contains its secrets.",
        extra_json_schema={"maxLength": routes.URL_LIMIT},
    ),
]
_PERMIT_PATH: Final = ("cluster", "multipath", "alerts", "permit")
_PERMIT_SECONDS: Final = 5.0


class NewRoute(Struct, frozen=True, forbid_unknown_fields=True, rename="kebab"):
    """A notification target. `only_errors`: send no warnings. `remind_hours`: send open alerts again, 0 for never."""

    name: Name
    url: Url
    only_errors: bool = False
    remind_hours: Annotated[int, Meta(ge=0, le=routes.REMIND_LIMIT)] = 0
    dry_run: DryRun = False


class RouteRemoval(Struct, frozen=True, rename="kebab"):
    """How to remove a route."""

    dry_run: DryRun = False


@operation(
    "GET",
    "/cluster/multipath/alerts",
    needs=Role.AUDITOR,
    summary="Current alerts and their notification targets",
    tag="alerts",
)
async def alerts(call: Call) -> Overview:
    """Return all alerts, the worst first, and for each notification target its last result."""
    return await call.service.alerts.current()


@operation(
    "GET",
    "/cluster/multipath/alerts/outage",
    needs=Role.AUDITOR,
    summary="Whether the cluster store works on this node, and which notification targets accepted its report of a "
    "failure",
    tag="alerts",
    local=True,
)
async def outage(call: Call) -> Elsewhere:
    """Return the facts that a node without the cluster store needs before it reports the failure."""
    return Elsewhere(call.service.live.outage is None, call.service.alerts.store_failure.accepted)


@operation(
    "POST", "/cluster/multipath/alerts/routes", needs=Role.ADMIN, summary="Add a notification target", tag="alerts"
)
async def add(call: Call, body: NewRoute) -> None:
    """Send alerts to this URL from now on. A password or token in it needs TLS, unless it has `insecure=1`."""
    route = Route(body.url, int(time.time()), body.only_errors, body.remind_hours)
    await alert_routes.add(call.service.store, body.name, route, call.consent)


@operation(
    "DELETE",
    "/cluster/multipath/alerts/routes/{name}",
    needs=Role.ADMIN,
    summary="Remove a notification target",
    tag="alerts",
)
async def remove(call: Call, name: Name, query: RouteRemoval) -> list[Step] | None:
    """Send nothing more to this notification target, not even waiting messages. Only a dry run returns steps."""
    await alert_routes.remove(call.service.store, name, call.consent)
    plan = call.consent.plan
    return [Step(None, change) for change in plan.changes] if plan and query.dry_run else None


@operation(
    "POST",
    "/cluster/multipath/alerts/routes/{name}/test",
    needs=Role.ADMIN,
    summary="Send a test message to a notification target",
    tag="alerts",
)
async def test(call: Call, name: Name) -> Sent:
    """Send a message from this node. The response comes after the server accepted it."""
    return await alert_routes.test(call.service.store, name, call.service.alerts.deliver, int(time.time()))


async def elsewhere(
    live: Live, peers: Peers, own: str, senders: Callable[[], list[str] | None] = lambda: None
) -> Elsewhere:
    """Ask other nodes about a failure of the store. A large cluster asks only its `senders` and a few more."""

    async def ask_node(node: str) -> Elsewhere:
        path = ("cluster", "multipath", "alerts", "outage")
        try:
            return await peers.ask(node, path, Elsewhere, deadline_seconds=_DEADLINE_SECONDS, may_be_offline=True)
        except PathfleetError:
            return Elsewhere()

    sender_names = senders()
    nodes = live.columns if sender_names is None else {*sender_names, *sorted(live.columns)[:SMALL]}
    answers = await asyncio.gather(*(ask_node(node) for node in nodes if node != own))
    return Elsewhere.of(answers)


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
                _PERMIT_PATH, Permit, deadline_seconds=_PERMIT_SECONDS, content=b"", headers=headers, query=query
            )
            if not isinstance(answer, Failure):
                return answer
    return Permit()


OPERATIONS = (alerts, outage, add, remove, test, own_status, permit)
