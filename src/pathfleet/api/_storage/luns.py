"""Find new LUNs, and grow or retire a LUN, on all nodes, and finish even if the client disconnects.

Each agent runs one change of a LUN at a time. No lock of the store covers the whole change, because it would expire.
Changes through two agents are safe, because each step can run again and checks its preconditions.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Awaitable, Callable
from typing import Annotated, TypeVar

from msgspec import Meta, Struct

from pathfleet.api._client.tasks import Executors
from pathfleet.api._server.operation import Call, operation
from pathfleet.cluster._client.node_tasks import Step, Tell
from pathfleet.cluster._storage import discover, lun_list, lun_preview
from pathfleet.cluster._storage.bad_time import cautions
from pathfleet.cluster._storage.discover import Scanned
from pathfleet.cluster._storage.grow import Grown, grow
from pathfleet.cluster._storage.lun_preview import Outlook
from pathfleet.cluster._storage.retire import Retired, retire
from pathfleet.cluster._storage.silent_nodes import unchecked
from pathfleet.cluster._store.tokens import Role
from pathfleet.core._storage.volumes import Wwid
from pathfleet.errors import Busy, PathfleetError

log = logging.getLogger(__name__)

R = TypeVar("R")

Names = Annotated[tuple[str, ...], Meta(max_length=100, description="Nodes to leave out because they are down.")]
DryRun = Annotated[bool, Meta(description="Change nothing, only return the planned steps and what uses the LUN.")]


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


class Retiring(Growing, frozen=True):
    """The options for retiring a LUN. `force`: even with a volume group, or if only a report shows it in use."""

    force: bool = False
    nodes: Annotated[tuple[str, ...], Meta(max_length=100, description="Retire the LUN only on these nodes.")] = ()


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
    store, nodes = call.service.store, Executors(call)
    if body.dry_run:
        return RescanCourse(await discover.planned(store, nodes))
    steps, scanned = await _to_its_end(call, "rescan", "", lambda tell: discover.discover(store, nodes, tell))
    return RescanCourse(steps, scanned)


@operation(
    "POST",
    "/cluster/multipath/wwid/{wwid}/grow",
    needs=Role.OPERATOR,
    summary="Grow a LUN on every node after it grew on the array",
    tag="storage",
)
async def grow_lun(call: Call, wwid: Wwid, body: Growing) -> GrowCourse:
    """Rescan the paths, resize the maps, then LVM's physical volume. An error has the completed steps in `errors`."""
    store, nodes, here = call.service.store, Executors(call), call.asked_node
    wwid = await lun_list.wwid_of(store, wwid)
    if body.dry_run:
        seen = await lun_preview.of_growing(store, nodes, wwid, first=here, without=body.without)
        return GrowCourse([], outlook=seen, warnings=seen.warnings)
    warnings = *await cautions(store, wwid), *unchecked(body.without)
    steps, grown = await _to_its_end(
        call, "grow", wwid, lambda tell: grow(store, nodes, wwid, tell, first=here, without=body.without)
    )
    return GrowCourse(steps, grown, warnings=warnings)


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
    store, nodes = call.service.store, Executors(call)
    wwid = await lun_list.spelled(store, wwid)
    if body.dry_run:
        seen = await lun_preview.of_retiring(
            store, nodes, wwid, without=body.without, force=body.force, only=body.nodes
        )
        return RetireCourse([], outlook=seen, warnings=seen.warnings)
    warnings = *await cautions(store), *unchecked(body.without, body.nodes)
    steps, retired = await _to_its_end(
        call,
        "retire",
        wwid,
        lambda tell: retire(store, nodes, wwid, tell, without=body.without, force=body.force, only=body.nodes),
    )
    return RetireCourse(steps, retired, warnings=warnings)


async def _to_its_end(call: Call, what: str, wwid: str, do: Callable[[Tell], Awaitable[R]]) -> tuple[list[Step], R]:
    """Run a change to its end, even if the client disconnects. Raises Busy during another one, Halted.

    `wwid` is empty for a change of all LUNs.
    """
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
