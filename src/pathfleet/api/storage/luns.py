"""Find new LUNs, and grow or retire a LUN, on all nodes, and finish even if the client disconnects.

Each agent runs one change of a LUN at a time. No lock of the store covers the whole change, because it would expire.
Changes through two agents are safe, because each step can run again and checks its preconditions.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable
from functools import partial
from typing import Annotated, TypeVar

from msgspec import UNSET, Meta, Struct, UnsetType

from pathfleet.api.client.tasks import Executors
from pathfleet.api.server.operation import Call, DryRun, Force, operation
from pathfleet.cluster.client.node_tasks import Step, Tell
from pathfleet.cluster.storage import discover, lun_names
from pathfleet.cluster.storage.discover import Scanned
from pathfleet.cluster.storage.grow import Grown, grow
from pathfleet.cluster.storage.outlook import Outlook
from pathfleet.cluster.storage.retire import Retired, retire
from pathfleet.cluster.store.tokens import Role
from pathfleet.core.storage.volumes import Wwid
from pathfleet.core.text.plan import Dangerous, PlanChanged
from pathfleet.errors import Busy, PathfleetError

log = logging.getLogger(__name__)

R = TypeVar("R")

Names = Annotated[tuple[str, ...], Meta(max_length=100, description="Nodes to leave out because they are down.")]
Only = Annotated[tuple[str, ...], Meta(min_length=1, max_length=100, description="Retire it only on these nodes.")]


class Rescanning(Struct, frozen=True, rename="kebab", forbid_unknown_fields=True):
    """The options of a scan for new LUNs."""

    dry_run: DryRun = False


class RescanCourse(Struct, frozen=True, rename="kebab"):
    """The completed steps and the result, or only the planned steps of a dry run."""

    steps: list[Step]
    result: Scanned | None = None


class Growing(Struct, frozen=True, rename="kebab", forbid_unknown_fields=True):
    """The options for growing a LUN."""

    without: Names = ()
    dry_run: DryRun = False
    force: Force = False


class Retiring(Growing, frozen=True):
    """The options for retiring a LUN."""

    nodes: Only | UnsetType = UNSET


class GrowCourse(Struct, frozen=True, rename="kebab"):
    """The completed steps and the result, or only the `outlook` of a dry run. `warnings` are as in that."""

    steps: list[Step]
    result: Grown | None = None
    outlook: Outlook | None = None
    warnings: tuple[str, ...] = ()


class RetireCourse(Struct, frozen=True, rename="kebab"):
    """The completed steps and the result, or only the `outlook` of a dry run. `warnings` are as in that."""

    steps: list[Step]
    result: Retired | None = None
    outlook: Outlook | None = None
    warnings: tuple[str, ...] = ()


class Halted(PathfleetError):
    """An error that stopped a change, with its code and status. `errors["steps"]` lists the completed steps."""

    def __init__(self, error: PathfleetError, steps: list[Step]) -> None:
        super().__init__(str(error))
        self.code = error.code
        self.status = error.status
        if isinstance(error, Dangerous | PlanChanged):
            self.plan = error.plan
        lines = [" ".join(str(step).split()) for step in steps]
        self.errors: dict[str, str] = getattr(error, "errors", {}) | ({"steps": "\n".join(lines)} if lines else {})


@operation(
    "POST",
    "/cluster/multipath/rescan",
    needs=Role.OPERATOR,
    summary="Find new LUNs on every node",
    tag="storage",
)
async def rescan(call: Call, body: Rescanning) -> RescanCourse:
    """Scan all FC, iSCSI and SAS adapters. An error has the completed steps in `errors`."""
    planned: list[Step] = []
    scan = partial(discover.rescan, call.service.store, Executors(call), call.consent, foresee=planned.extend)
    steps, scanned = await _to_its_end(call, "rescan", "", scan)
    return RescanCourse(planned if body.dry_run else steps, scanned)


@operation(
    "POST",
    "/cluster/multipath/wwid/{wwid}/grow",
    needs=Role.OPERATOR,
    summary="Grow a LUN on every node after it grew on the array",
    tag="storage",
)
async def grow_lun(call: Call, wwid: Wwid, body: Growing) -> GrowCourse:
    """Rescan the paths, resize the maps, then LVM's physical volume. An error has the completed steps in `errors`."""
    wwid = await lun_names.wwid_of(call.service.store, wwid)
    change = partial(
        grow, call.service.store, Executors(call), wwid, call.consent, first=call.asked_node, without=body.without
    )
    return GrowCourse(*await _with_outlook(call, "grow", wwid, change))


@operation(
    "POST",
    "/cluster/multipath/wwid/{wwid}/retire",
    needs=Role.ADMIN,
    summary="Remove a LUN from all nodes",
    tag="storage",
)
async def retire_lun(call: Call, wwid: Wwid, body: Retiring) -> RetireCourse:
    """Flush its maps, delete its paths, and remove it from the allowlist. Refuses a LUN in use.

    An error has the completed steps in `errors`.
    """
    wwid = await lun_names.spelled(call.service.store, wwid)
    change = partial(
        retire, call.service.store, Executors(call), wwid, call.consent, without=body.without, only=body.nodes or ()
    )
    return RetireCourse(*await _with_outlook(call, "retire", wwid, change))


async def _with_outlook(
    call: Call, what: str, wwid: str, change: Callable[..., Awaitable[R | None]]
) -> tuple[list[Step], R | None, Outlook | None, tuple[str, ...]]:
    """Return the steps, result, outlook and warnings of a change. A dry run has any refusal in its outlook."""
    outlooks: list[Outlook] = []
    try:
        steps, result = await _to_its_end(call, what, wwid, partial(change, foresee=outlooks.append))
    except PathfleetError:
        if not (call.consent.dry_run and outlooks):
            raise
        steps, result = [], None
    (outlook,) = outlooks
    return steps, result, outlook if call.consent.dry_run else None, outlook.warnings


async def _to_its_end(call: Call, what: str, wwid: str, do: Callable[[Tell], Awaitable[R]]) -> tuple[list[Step], R]:
    """Run a change to its end, even if the client disconnects. Raises Busy during another one, Halted.

    `wwid` is empty for a change of all LUNs.
    """
    if call.consent.dry_run:
        return [], await do(lambda _: None)
    under_way = call.service.under_way
    if wwid in under_way:
        doing = f"growing or retiring LUN {wwid}" if wwid else "scanning for LUNs"
        raise Busy(f"node {call.service.node} is {doing}; try again when it has finished")
    steps: list[Step] = []

    async def done() -> R:
        try:
            result = await do(steps.append)
        except PathfleetError as error:
            log.warning("lun-halted work=%s wwid=%s steps=%d error=%s", what, wwid, len(steps), error)
            raise Halted(error, steps) from error
        finally:
            under_way.pop(wwid, None)
        log.info("lun-done work=%s wwid=%s steps=%d", what, wwid, len(steps))
        return result

    task = asyncio.create_task(done(), name=f"{what} {wwid}")
    under_way[wwid] = task
    # retrieve the error of a task without a client, which is in the log, so asyncio does not report it again
    task.add_done_callback(lambda ended: ended.cancelled() or ended.exception())
    return steps, await asyncio.shield(task)


OPERATIONS = (rescan, grow_lun, retire_lun)
