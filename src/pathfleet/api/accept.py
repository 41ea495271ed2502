"""Accept a problem."""

from __future__ import annotations

from typing import Annotated

from msgspec import Meta, Struct

from pathfleet.api.cluster import ready
from pathfleet.api.expected import Accepted, accept_on, record
from pathfleet.api.operation import Call, operation
from pathfleet.api.tasks import Executors
from pathfleet.cluster.accept import Acceptance, Acceptor, described
from pathfleet.cluster.access import Role
from pathfleet.cluster.doctor import REASON_LIMIT
from pathfleet.cluster.live import Live
from pathfleet.core.wire import Time


class KnownProblem(Struct, frozen=True, rename="kebab", forbid_unknown_fields=True):
    """A problem or advice, by its id or short id. With `until` (epoch seconds), it is always muted.

    `undo` ends its acceptance instead.
    """

    id: Annotated[str, Meta(min_length=1, max_length=1000)]
    dry_run: bool = False
    reason: Annotated[str, Meta(max_length=REASON_LIMIT)] | None = None
    until: Time | None = None
    undo: bool = False


@operation(
    "POST", "/cluster/multipath/problems/accept", needs=Role.OPERATOR, summary="Accept a problem", tag="cluster"
)
async def accept(call: Call, body: KnownProblem) -> Acceptance:
    """Lower the baseline, mark a part as replaced, or mute the problem. `dry-run` only returns the steps."""
    live = call.service.live
    ready(live)

    async def look() -> Live:
        await live.refresh()
        return live

    async def lower(node: str, wwids: tuple[str, ...]) -> None:
        await record(call, node, await accept_on(call, node, Accepted(wwids)))

    acceptor = Acceptor(call.service.store, look, Executors(call).facts, lower)
    if body.undo:
        return await acceptor.withdraw(body.id, dry_run=body.dry_run)
    plan = await acceptor.plan(body.id, body.until, body.reason)
    return described(plan) if body.dry_run else await acceptor.carry_out(plan, body.reason)


OPERATIONS = (accept,)
