"""Maintenance windows: planned work on parts of the SAN."""

from __future__ import annotations

from functools import partial
from typing import Annotated, ClassVar, Final

from msgspec import Meta, Struct

from pathfleet.api.client.roll_call import roll_call
from pathfleet.api.client.tasks import Executors
from pathfleet.api.server.operation import Call, DryRun, Force, operation
from pathfleet.api.view.matrix import ready
from pathfleet.cluster.fabric import maintenance
from pathfleet.cluster.fabric.window_start import Start
from pathfleet.cluster.platform import ha
from pathfleet.cluster.store.tokens import Role
from pathfleet.core.fabric.maintenance.window_status import STEADY_SECONDS, MaintenanceWindow
from pathfleet.core.fabric.windows import LONGEST_DAYS, REASON_LIMIT
from pathfleet.core.view.window_start import Work
from pathfleet.errors import BadRequest

_PATH: Final = "/cluster/multipath/maintenance"
_Seconds = Annotated[int, Meta(ge=1, le=LONGEST_DAYS * 86400)]


class WindowsQuery(Struct, frozen=True):
    """`all`: return ended windows too."""

    all: bool = False


class NewWindow(Struct, frozen=True, forbid_unknown_fields=True, rename="kebab"):
    """The components to take out, by id or name, for this number of `seconds`.

    `no-guests`: keep the check for guests even with `force`. A dry run returns a new window with the `id` 0.
    `partner-online`: an admin has checked on the array that the other controllers are online, and not taken over.
    """

    components: Annotated[list[str], Meta(min_length=1, max_length=100)]
    seconds: _Seconds
    reason: Annotated[str, Meta(min_length=1, max_length=REASON_LIMIT)]
    force: Force = False
    no_guests: bool = False
    partner_online: bool = False
    dry_run: DryRun = False


class LongerWindow(Struct, frozen=True, forbid_unknown_fields=True, rename="kebab"):
    """An open window, and the `seconds` from now for which it must last."""

    id: int
    seconds: _Seconds
    dry_run: DryRun = False


class EndedWindow(Struct, frozen=True, forbid_unknown_fields=True, rename="kebab"):
    """A window whose components have been down, and whose paths have been back for `steady` seconds.

    `no-outage`: the work is canceled, or takes no path down. `expect-outage` is the default, and has no effect.
    """

    id: int
    force: Force = False
    steady: Annotated[int, Meta(ge=0)] = STEADY_SECONDS
    no_outage: bool = False
    expect_outage: bool = False
    dry_run: DryRun = False
    exclusive_flags: ClassVar = ("no-outage", "expect-outage")


@operation("GET", _PATH, needs=Role.AUDITOR, summary="Maintenance windows and their progress", tag="cluster")
async def maintenance_windows(call: Call, query: WindowsQuery) -> list[MaintenanceWindow]:
    """Return the open windows, each with the paths that are not back."""
    ready(call.service.live)
    windows = call.service.live.fabric.all_windows()
    last_end = max((window.ended or 0 for window in windows), default=0)
    listed = []
    for window in windows:
        if window.ended is not None and not query.all:
            continue
        is_open_or_latest = window.ended in (None, last_end)
        listed.append(await ha.with_reminder(call.service.store, window) if is_open_or_latest else window)
    return listed


@operation("POST", _PATH, needs=Role.OPERATOR, summary="Start a maintenance window", tag="cluster")
async def start_maintenance(call: Call, body: NewWindow) -> MaintenanceWindow:
    """Open a window. The status is 409 if the components cannot be taken out, or have a window for other work."""
    store = call.service.store
    live = call.service.live
    ready(live)
    reason = maintenance.reason_of(body.reason)
    work = Work(tuple(body.components), body.seconds, reason, body.no_guests, body.partner_online)
    call_roll = partial(roll_call, store, live)
    return await Start(store, live, work, call.consent, nodes=Executors(call), call_roll=call_roll).run()


@operation("POST", f"{_PATH}/extend", needs=Role.OPERATOR, summary="Extend a maintenance window", tag="cluster")
async def extend_maintenance(call: Call, body: LongerWindow) -> MaintenanceWindow:
    """Move the end of an open window. One that lasts longer keeps its end."""
    ready(call.service.live)
    return await maintenance.extend(call.service.store, call.service.live, body.id, body.seconds, call.consent)


@operation("POST", f"{_PATH}/end", needs=Role.OPERATOR, summary="End a maintenance window", tag="cluster")
async def end_maintenance(call: Call, body: EndedWindow) -> MaintenanceWindow:
    """End a window. The status is 409 until its work is done. Check its `outages` before further work."""
    if body.no_outage and body.expect_outage:
        raise BadRequest({"no-outage": "it excludes `expect-outage`"})
    service = call.service
    ready(service.live)
    ending = maintenance.Ending(steady_seconds=body.steady, no_outage=body.no_outage)
    ended = await maintenance.end(service.store, service.live, body.id, call.consent, ending)
    return await ha.with_reminder(service.store, ended)


OPERATIONS = (maintenance_windows, start_maintenance, extend_maintenance, end_maintenance)
