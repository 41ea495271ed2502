"""Accept a problem."""

from __future__ import annotations

from typing import Annotated

from msgspec import Meta, Struct

from pathfleet.api.client.tasks import Executors
from pathfleet.api.server.operation import Call, DryRun, operation
from pathfleet.api.view.expected_luns import accept_on, record
from pathfleet.api.view.matrix import ready
from pathfleet.cluster.doctor.accept import Acceptance, Acceptor
from pathfleet.cluster.doctor.diagnosis import REASON_LIMIT
from pathfleet.cluster.store.tokens import Role
from pathfleet.cluster.view.live import Live
from pathfleet.core.doctor.accepting import Action
from pathfleet.core.storage.storagecfg import Unfit
from pathfleet.core.wire.wire import Time


class KnownProblem(Struct, frozen=True, rename="kebab", forbid_unknown_fields=True):
    """A problem or advice, by its id or short id. `undo` ends its acknowledgment.

    The `action` `acknowledge` mutes it, at most `until` a time (epoch seconds), and changes no health. `decommission`
    stops expecting what is gone for good. The default is `acknowledge`.
    """

    id: Annotated[str, Meta(min_length=1, max_length=1000)]
    dry_run: DryRun = False
    reason: Annotated[str, Meta(max_length=REASON_LIMIT)] | None = None
    until: Time | None = None
    undo: bool = False
    action: Action | None = None


@operation(
    "POST",
    "/cluster/multipath/problems/accept",
    needs=Role.OPERATOR,
    summary="Acknowledge or decommission a problem",
    tag="cluster",
)
async def accept(call: Call, body: KnownProblem) -> Acceptance:
    """Acknowledge a problem, or decommission what is gone for good. `dry-run` only returns the steps."""
    if body.undo and body.action:
        raise Unfit({"action": "`undo` takes no action"})
    live = call.service.live
    ready(live)

    async def look() -> Live:
        await live.refresh()
        return live

    async def lower(node: str, wwids: tuple[str, ...]) -> None:
        await record(call, node, await accept_on(call, node, wwids))

    acceptor = Acceptor(call.service.store, look, Executors(call).facts, lower)
    if body.undo:
        return await acceptor.withdraw(body.id, call.consent)
    return await acceptor.accept(body.id, body.until, body.reason, body.action or "acknowledge", call.consent)


OPERATIONS = (accept,)
