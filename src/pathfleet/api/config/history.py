"""Who changed the cluster configuration, and how to undo it."""

from __future__ import annotations

from pathfleet.api.config.change import Change, carried_out
from pathfleet.api.server.operation import Call, operation
from pathfleet.cluster.config import revert as config_revert
from pathfleet.cluster.config.effects import Changed
from pathfleet.cluster.config.revert import Detail
from pathfleet.cluster.store.tokens import Role
from pathfleet.core.config import record


class Revert(Change, frozen=True, kw_only=True, rename="kebab", forbid_unknown_fields=True):
    """The options of a revert. `digest` is the combined one."""


@operation("GET", "/cluster/multipath/changes", needs=Role.AUDITOR, summary="List recorded changes", tag="config")
async def changes(call: Call) -> tuple[record.Change, ...]:
    """Return the latest changes with author, node and comment, the newest first."""
    return await config_revert.changes(call.service.store)


@operation(
    "GET",
    "/cluster/multipath/changes/{number}",
    needs=Role.AUDITOR,
    summary="Show a change",
    tag="config",
)
async def change(call: Call, number: int) -> Detail:
    """Return a change with the difference in the files that nodes render."""
    return await config_revert.detail(call.service.store, number)


@operation(
    "POST", "/cluster/multipath/changes/{number}/revert", needs=Role.ADMIN, summary="Undo a change", tag="config"
)
async def revert(call: Call, number: int, body: Revert) -> Changed:
    """Undo a change and keep later ones. If a later change concerns the same settings, nothing is changed."""
    planned = config_revert.plan(call.service.store, number, digest=body.digest)
    return await carried_out(call, planned, body)


OPERATIONS = (changes, change, revert)
