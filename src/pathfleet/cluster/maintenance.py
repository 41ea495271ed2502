"""Start, extend and end maintenance windows. Each check runs against the revision of the file that it changes."""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Callable, Sequence
from contextlib import suppress
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.cluster import fabric_notes
from pathfleet.cluster.author import author
from pathfleet.cluster.live import Live
from pathfleet.core import quantities, typed
from pathfleet.core.fabric import maintenance, windows
from pathfleet.core.fabric.impact import Impact
from pathfleet.core.fabric.maintenance import STEADY_SECONDS, MaintenanceWindow
from pathfleet.core.fabric.naming import listed
from pathfleet.core.fabric.san import Fabric
from pathfleet.core.fabric.windows import Window
from pathfleet.errors import BadRequest, BadValue, Busy, NotFound, PathfleetError
from pathfleet.store import Store, change_file

log = logging.getLogger(__name__)

_EXPIRY_SECONDS: Final = 5.0


class Started(Struct, frozen=True):
    """The impact of the parts, and their new window. It is null if none was started."""

    impact: Impact
    window: MaintenanceWindow | None = None


def seconds_of(text: str) -> int:
    """Return the length of a window. Raises BadValue."""
    seconds = quantities.duration(text.strip())
    if not seconds or seconds > windows.LONGEST_DAYS * 86400:
        raise BadValue("for", text, f"a duration such as 30min or 2h, up to {windows.LONGEST_DAYS}d")
    return seconds


def reason_of(text: str) -> str:
    """Return the reason of a window as one line. Raises BadValue."""
    return typed.line(text, "reason", windows.REASON_LIMIT)


async def start(
    store: Store, live: Live, components: Sequence[str], seconds: int, reason: str, *, force: bool = False
) -> Started:
    """Open a window if that is safe or forced. Raises Busy if a part has one, NotFound, StoreError, Malformed."""
    results: list[Started] = []

    def opened(san: Fabric, now: int) -> list[Window]:
        impact = san.impact(components)
        for other in san.planned.windows:
            if same := [san.names.labeled(name) for name in impact.components if name in other.components]:
                raise Busy(
                    f"{listed(same)} is in maintenance already: {other.purpose}; for more time, run"
                    f" `pathfleet maintenance extend {other.id} --for 1h`"
                )
        if not (impact.is_safe or force):
            results.append(Started(impact))
            return []
        number = max((each.id for each in san.windows), default=0) + 1
        times = now, now + seconds
        new = san.completed(Window(number, impact.components, "", *times, reason, author().name, not impact.is_safe))
        results.append(Started(impact, san.under((*san.windows, new), now).planned.windows[-1]))
        return [new]

    await live.read()
    if live.fabric.has_new_ids:
        await fabric_notes.change(store, live.fabric)
    await _change(store, live, opened)
    return results[-1]


async def extend(store: Store, live: Live, number: int, seconds: int) -> MaintenanceWindow:
    """Make an open window expire this long from now. Raises NotFound, StoreError, Malformed."""

    def extended(san: Fabric, now: int) -> list[Window]:
        if find(san, str(number)).ended is not None:
            raise NotFound(f"maintenance window {number} has ended: start a new one")
        return [replace(each, until=now + seconds) for each in san.windows if each.id == number]

    await _change(store, live, extended)
    return find(live.fabric, str(number))


async def end(
    store: Store, live: Live, number: int, *, force: bool = False, steady_seconds: int = STEADY_SECONDS
) -> MaintenanceWindow:
    """End a window. Raises Busy unless its paths are back and steady or it is forced, NotFound, StoreError."""

    def ended(san: Fabric, now: int) -> list[Window]:
        found = find(san, str(number))
        if found.ended is not None:
            return []
        if not (force or found.is_steady(now, steady_seconds)):
            why = found.progress if found.missing else f"its paths have been back for less than {steady_seconds} s"
            raise Busy(f"cannot end the maintenance of {found.subject}: {why}")
        own = (each for each in san.windows if each.id == number)
        return [maintenance.closed(each, now, author().name, abandoned=bool(found.missing)) for each in own]

    await _change(store, live, ended)
    return find(live.fabric, str(number))


def find(san: Fabric, text: str | None) -> MaintenanceWindow:
    """Return a window by its number, the latest one of a part, or the only open one. Raises NotFound, BadRequest."""
    known = san.all_windows()
    if text is None:
        found = [*san.planned.windows]
        if found[1:]:
            raise BadRequest({"window": f"several are open: name one of {listed(str(each.id) for each in found)}"})
    elif not (found := [each for each in known if text.strip() in (str(each.id), *each.components)]):
        with suppress(NotFound):
            parts = {part.id for part in san.named(text)}
            found = [each for each in known if parts.intersection(each.components)]
    if not found:
        which = "is open" if text is None else f"matches {text[:127]!r}"
        raise NotFound(f"no maintenance window {which}: see `pathfleet maintenance list --all`")
    return found[0]


async def end_expired(store: Store, live: Live) -> None:
    """End the expired windows whose paths are back, until cancelled. An error is logged once."""
    logged = ""
    while True:
        await asyncio.sleep(_EXPIRY_SECONDS)
        if live.ready and not live.outage and _expired(live.fabric, int(time.time())):
            try:
                await _change(store, live, _expired)
            except PathfleetError as error:
                if str(error) != logged:
                    log.warning("maintenance-not-ended error=%s", error)
                logged = str(error)


def _expired(san: Fabric, now: int) -> list[Window]:
    done = {each.id for each in san.planned.windows if now >= each.until and each.is_steady(now)}
    return [maintenance.closed(each, now, None) for each in san.windows if each.id in done]


async def _change(store: Store, live: Live, edit: Callable[[Fabric, int], list[Window]]) -> None:
    """Store the windows that `edit` returns. It runs again if another writer was faster."""

    def changed(content: bytes | None) -> bytes | None:
        stored, now = windows.decode(content, to_change=True), int(time.time())
        new = edit(live.fabric.under(stored, now), now)
        return windows.encode({each.id: each for each in (*stored, *new)}.values(), now) if new else content

    await change_file(store, windows.FILE, changed)
    await live.refresh()
