"""Maintenance windows: planned work on parts of the SAN."""

from __future__ import annotations

from typing import Annotated, Final

from msgspec import Meta, Struct
from msgspec.structs import replace

from pathfleet.api._client.roll_call import roll_call
from pathfleet.api._client.tasks import Executors
from pathfleet.api._server.operation import Call, operation
from pathfleet.api._view.matrix import ready
from pathfleet.cluster._fabric import maintenance
from pathfleet.cluster._platform import ha
from pathfleet.cluster._storage import in_use
from pathfleet.cluster._store.tokens import Role
from pathfleet.core._fabric.maintenance.window_status import STEADY_SECONDS, MaintenanceWindow
from pathfleet.core._fabric.windows import LONGEST_DAYS, REASON_LIMIT
from pathfleet.errors import Busy

_PATH: Final = "/cluster/multipath/maintenance"
_Seconds = Annotated[int, Meta(ge=1, le=LONGEST_DAYS * 86400)]


class WindowsQuery(Struct, frozen=True):
    """`all`: return ended windows too."""

    all: bool = False


class NewWindow(Struct, frozen=True, forbid_unknown_fields=True, rename="kebab"):
    """The components to take out, by id or name, for this number of `seconds`. `force`: even if that is not safe.

    `no-guests`: only if each node among them reports that no guest runs there. `dry-run`: start nothing, and
    return the window as it would be, with the `id` 0, even if it would be refused.
    """

    components: Annotated[list[str], Meta(min_length=1, max_length=100)]
    seconds: _Seconds
    reason: Annotated[str, Meta(min_length=1, max_length=REASON_LIMIT)]
    force: bool = False
    no_guests: bool = False
    dry_run: bool = False


class LongerWindow(Struct, frozen=True, forbid_unknown_fields=True):
    """An open window, and the `seconds` from now after which it expires."""

    id: int
    seconds: _Seconds


class EndedWindow(Struct, frozen=True, forbid_unknown_fields=True, rename="kebab"):
    """A window whose paths must have been back for `steady` seconds, unless `force` is set.

    `expect-outage`: its components must have been down too.
    """

    id: int
    force: bool = False
    steady: Annotated[int, Meta(ge=0)] = STEADY_SECONDS
    expect_outage: bool = False


@operation("GET", _PATH, needs=Role.AUDITOR, summary="Maintenance windows and their progress", tag="cluster")
async def maintenance_windows(call: Call, query: WindowsQuery) -> list[MaintenanceWindow]:
    """Return the open windows, each with the paths that are not back."""
    ready(call.service.live)
    windows = call.service.live.fabric.all_windows()
    last_end = max((window.ended or 0 for window in windows), default=0)
    return [
        await ha.with_reminder(call.service.store, window) if window.ended in (None, last_end) else window
        for window in windows
        if query.all or window.ended is None
    ]


@operation("POST", _PATH, needs=Role.OPERATOR, summary="Start a maintenance window", tag="cluster")
async def start_maintenance(call: Call, body: NewWindow) -> MaintenanceWindow:
    """Open a window. The status is 409 if the components cannot be taken out, or if one has a window."""
    service = call.service
    ready(service.live)
    impact = service.live.fabric.impact(body.components)  # rejects unknown parts before the whole store is read
    reason = maintenance.reason_of(body.reason)
    if body.dry_run:
        await service.live.read_guests()
        window = maintenance.as_if_started(service.live.fabric, body.components, body.seconds)
        opened = await in_use.unidentified(impact, Executors(call)) if body.no_guests else ()
        of_ha = await ha.before_work(service.store, impact.components)
        return replace(window, warnings=(*window.warnings, *opened, *of_ha))
    if body.no_guests and (machines := await in_use.machines(impact, Executors(call))):
        raise Busy(f"cannot start the maintenance: {'; '.join(machines)}; move or stop the guests")
    is_checked = body.no_guests or not body.force
    agents = await roll_call(service.store, service.live) if is_checked else maintenance.NO_ROLL_CALL
    found = await maintenance.start(
        service.store,
        service.live,
        body.components,
        body.seconds,
        reason,
        force=body.force,
        no_guests=body.no_guests,
        agents=agents,
    )
    if found.window is None:
        raise Busy(f"cannot start the maintenance: {found.refusal(force=body.force, no_guests=body.no_guests)}")
    return found.window


@operation("POST", f"{_PATH}/extend", needs=Role.OPERATOR, summary="Extend a maintenance window", tag="cluster")
async def extend_maintenance(call: Call, body: LongerWindow) -> MaintenanceWindow:
    """Set the time at which an open window expires."""
    ready(call.service.live)
    return await maintenance.extend(call.service.store, call.service.live, body.id, body.seconds)


@operation("POST", f"{_PATH}/end", needs=Role.OPERATOR, summary="End a maintenance window", tag="cluster")
async def end_maintenance(call: Call, body: EndedWindow) -> MaintenanceWindow:
    """End a window. The status is 409 until every expected path of its components is back and steady."""
    service = call.service
    ready(service.live)
    ended = await maintenance.end(
        service.store,
        service.live,
        body.id,
        force=body.force,
        steady_seconds=body.steady,
        expect_outage=body.expect_outage,
    )
    return await ha.with_reminder(service.store, ended)


OPERATIONS = (maintenance_windows, start_maintenance, extend_maintenance, end_maintenance)
