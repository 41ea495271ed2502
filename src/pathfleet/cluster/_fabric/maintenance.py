"""Start, extend and end maintenance windows. Each check runs against the revision of the file that it changes."""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import Callable, Collection, Sequence
from contextlib import suppress
from typing import Final

from msgspec import Struct
from msgspec.structs import replace

from pathfleet.cluster._config.author import author
from pathfleet.cluster._fabric import notes
from pathfleet.cluster._view.live import Live
from pathfleet.core._fabric import windows
from pathfleet.core._fabric.impact.answer import Impact
from pathfleet.core._fabric.maintenance import records
from pathfleet.core._fabric.maintenance.window_status import STEADY_SECONDS, MaintenanceWindow
from pathfleet.core._fabric.model.ids import PartId, nodes_among
from pathfleet.core._fabric.san import Fabric
from pathfleet.core._fabric.windows import Window
from pathfleet.core._matrix.column import judge
from pathfleet.core._store.wire import STALE
from pathfleet.core._text import quantities, typed_names
from pathfleet.core._text.words import listed
from pathfleet.errors import BadRequest, BadValue, Busy, NotFound, PathfleetError
from pathfleet.store import Store, change_file

log = logging.getLogger(__name__)

_EXPIRY_SECONDS: Final = 5.0
_SILENT: Final = "such a node may be down, so check that the others keep the quorum and can run the guests"


class Started(Struct, frozen=True):
    """The impact of the parts, and their new window. It is null if none was started.

    `ports`: those that the window covers. `guests`: in words, which run or may run on its nodes. `warnings`: what
    else to know before the work. `overdue`: the expired windows whose parts still count as gone.
    """

    impact: Impact
    window: MaintenanceWindow | None = None
    ports: tuple[str, ...] = ()
    guests: tuple[str, ...] = ()
    warnings: tuple[str, ...] = ()
    overdue: tuple[int, ...] = ()

    def refusal(self, *, force: bool, no_guests: bool) -> str | None:
        """Return why no window can start with these options, None if one can."""
        if no_guests and self.guests:
            return f"{'; '.join(self.guests)}; move or stop them and wait 30 s, or leave out the check for guests"
        if self.impact.is_safe or force:
            return None
        ends = (
            f"window {number} is overdue: if its work is done or canceled, run `pathfleet maintenance end {number}`"
            for number in self.overdue
        )
        has_node = bool(nodes_among(self.impact.components))
        why = [_SILENT] if has_node and self.impact.unknown and self.impact.answer == "cannot-tell" else []
        return "; ".join((self.impact.reason, *why, *ends))


class RollCall(Struct, frozen=True):
    """The nodes whose agents are `silent` although the store does not show that yet, and the `unchecked` ones."""

    silent: frozenset[str] = frozenset()
    unchecked: frozenset[str] = frozenset()

    @property
    def warnings(self) -> tuple[str, ...]:
        """What to know about the unchecked agents."""
        if not self.unchecked:
            return ()
        nodes = listed(typed_names.in_order(self.unchecked))
        return (f"could not check that the agent on {nodes} still runs; the answer relies on the last reports",)


NO_ROLL_CALL: Final = RollCall()


class WindowProgress(Struct, frozen=True, rename="kebab"):
    """A window, and `why` its work is not done, which is null if it is. `is_final`: no waiting changes that.

    `down`: its components that have been down.
    """

    window: MaintenanceWindow
    why: str | None
    is_final: bool
    down: tuple[str, ...]


def seconds_of(text: str) -> int:
    """Return the length of a window. Raises BadValue."""
    seconds = quantities.duration(text.strip())
    if not seconds or seconds > windows.LONGEST_DAYS * 86400:
        raise BadValue("for", text, f"a duration such as 30min or 2h, up to {windows.LONGEST_DAYS}d")
    return seconds


def reason_of(text: str) -> str:
    """Return the reason of a window as one line. Raises BadValue."""
    return typed_names.line(text, "reason", windows.REASON_LIMIT)


def preview(san: Fabric, components: Sequence[str], seconds: int) -> Started:
    """Return what a window of this length would mean. Raises NotFound."""
    impact = san.impact([part.id for name in components for part in san.named(name, for_change=True)])
    ports, warnings = san.outlook(impact.components, seconds, int(time.time()))
    lacking = (f"{each.text}. {each.remedy}" for each in impact.after_reboot or ())
    overdue = tuple(window.id for window in san.planned.windows if window.state == "overdue")
    return Started(impact, None, ports, san.guests(impact.components), (*warnings, *lacking), overdue)


def as_if_started(san: Fabric, components: Sequence[str], seconds: int) -> MaintenanceWindow:
    """Return the window that `start` would return, without a number. Raises NotFound."""
    found = preview(san, components, seconds)
    return _announced(san.as_if_open(found.impact.components, seconds, int(time.time())), found)


def _announced(window: MaintenanceWindow, found: Started) -> MaintenanceWindow:
    return replace(window, ports=found.ports, warnings=(*found.guests, *found.warnings))


async def start(
    store: Store,
    live: Live,
    components: Sequence[str],
    seconds: int,
    reason: str,
    *,
    force: bool = False,
    no_guests: bool = False,
    agents: RollCall = NO_ROLL_CALL,
) -> Started:
    """Open a window unless there is a `refusal`. Raises Busy if a part has one, NotFound, StoreError, Malformed."""
    results: list[Started] = []
    await live.read_guests()

    def opened(san: Fabric, now: int) -> list[Window]:
        offline = {
            node: judge(node, online=False, published=live.columns[node].published, now=now)
            for node in live.columns.keys() & agents.silent
        }
        found = preview(san.with_columns(offline, now) if offline else san, components, seconds)
        found = replace(found, warnings=(*found.warnings, *agents.warnings))
        impact = found.impact
        for other in san.planned.windows:
            if same := [san.names.labeled(name) for name in impact.components if name in other.components]:
                raise Busy(
                    f"{listed(same)} is in maintenance already: {other.purpose}; for more time, run"
                    f" `pathfleet maintenance extend {other.id} --for 1h`"
                )
        if found.refusal(force=force, no_guests=no_guests):
            results.append(found)
            return []
        number = max((each.id for each in san.windows), default=0) + 1
        times = now, now + seconds
        new = san.completed(Window(number, impact.components, "", *times, reason, author().name, not impact.is_safe))
        shown = san.under((*san.windows, new), now).planned.windows[-1]
        results.append(replace(found, window=_announced(shown, found)))
        return [records.with_outages(new, shown)]

    await live.read()
    if live.fabric.has_new_ids:
        await notes.change(store, live.fabric)
    await _change(store, live, opened)
    return results[-1]


def _lasting(window: Window, now: int, seconds: int) -> Window:
    """Return a window that expires this long from now. Its start is in the future if the clock was set back."""
    return replace(window, start=min(window.start, now), until=now + seconds)


async def extend(store: Store, live: Live, number: int, seconds: int) -> MaintenanceWindow:
    """Make an open window expire this long from now. Raises NotFound, StoreError, Malformed."""

    def extended(san: Fabric, now: int) -> list[Window]:
        if find(san, str(number)).ended is not None:
            raise NotFound(f"maintenance window {number} has ended: start a new one")
        return [_lasting(each, now, seconds) for each in san.windows if each.id == number]

    await _change(store, live, extended)
    return find(live.fabric, str(number))


def awaited(san: Fabric, found: MaintenanceWindow, steady_seconds: int, *, expect_outage: bool) -> str | None:
    """Return what an open window waits for, None if it can end."""
    quiet = san.quiet_seconds(found, time.time(), time.monotonic())
    if san.trouble and not all(PartId.parse(part).is_node for part in found.components):
        return san.trouble  # the ids may mean other parts
    if found.missing:
        return found.summary
    if expect_outage and not found.was_down:
        return found.no_outage
    return f"all paths are back, but for less than {steady_seconds} s" if quiet < steady_seconds else None


def outcome(san: Fabric, found: MaintenanceWindow, *, expect_outage: bool) -> str | None:
    """Return why an ended window is no evidence that its work is done, None if it is."""
    if found.abandoned:
        return "it was ended with paths missing"
    if expect_outage and not found.was_down:
        return found.no_outage
    with suppress(NotFound):  # a replaced part has another id
        if (again := san.as_if_open(found.components, 1, int(time.time()))).missing:
            return f"by now, {again.progress}"
    return None


def progress(
    san: Fabric, text: str | None, steady_seconds: int, *, expect_outage: bool, down: Collection[str] = ()
) -> WindowProgress:
    """Return what the window that `find` finds waits for. `down`: parts that the caller has seen down before."""
    found, down = find(san, text), {*down}
    if found.ended is None or found.never_down or found.was_down:
        down |= {*found.components} - {*found.never_down}
    if down:
        rest = tuple(part for part in found.components if part not in down)
        found = replace(found, never_down=rest, was_down=not rest)
    if found.ended is None:
        why, is_final = awaited(san, found, steady_seconds, expect_outage=expect_outage), False
    else:  # only paths that have failed since its end can still return
        why = outcome(san, found, expect_outage=expect_outage)
        is_final = found.abandoned or (expect_outage and not found.was_down)
    return WindowProgress(found, why, is_final, tuple(sorted(down)))


async def end(
    store: Store,
    live: Live,
    number: int,
    *,
    force: bool = False,
    steady_seconds: int = STEADY_SECONDS,
    expect_outage: bool = False,
    was_down: bool = False,
) -> MaintenanceWindow:
    """End a window. `was_down`: the caller saw its outage. Raises NotFound, StoreError.

    Unless it is forced, raises Busy while something is `awaited`.
    """
    last_looks: list[MaintenanceWindow] = []

    def ended(san: Fabric, now: int) -> list[Window]:
        found = find(san, str(number))
        if found.ended is not None:
            if expect_outage and not force and (why := outcome(san, found, expect_outage=not was_down)):
                raise Busy(f"window {number} has ended: {why}; for further work, start a new one")
            return []
        found = replace(found, was_down=True, never_down=()) if was_down else found
        if not force and (why := awaited(san, found, steady_seconds, expect_outage=expect_outage)):
            raise Busy(f"cannot end the maintenance of {found.subject}: {found.progress if found.missing else why}")
        last_looks.append(found)
        own = (_renamed(records.with_outages(each, found), found, san) for each in san.windows if each.id == number)
        return [records.closed(each, now, author().name, abandoned=bool(found.missing)) for each in own]

    await _change(store, live, ended)
    window = find(live.fabric, str(number))
    if not last_looks:
        return window
    return replace(window, unverified=last_looks[-1].unverified, warnings=last_looks[-1].warnings)


def _renamed(window: Window, present: MaintenanceWindow, san: Fabric) -> Window:
    """Return a window with the present names of its parts, unless the file with the names is damaged."""
    return window if san.trouble else replace(window, subject=present.subject)


def find(san: Fabric, text: str | None) -> MaintenanceWindow:
    """Return a window by its number, the latest one of a part, or the only open one. Raises NotFound, BadRequest."""
    known = san.all_windows()
    if text is None:
        found = [*san.planned.windows]
        if found[1:]:
            raise BadRequest({"window": f"several are open: name one of {listed(str(each.id) for each in found)}"})
    elif not (found := [each for each in known if text.strip() in (str(each.id), *each.components)]):
        with suppress(NotFound):
            parts = {part.id for part in san.named(text, for_change=True)}
            found = [each for each in known if parts.intersection(each.components)]
    if not found:
        which = "is open" if text is None else f"matches {text[:127]!r}"
        raise NotFound(f"no maintenance window {which}: see `pathfleet maintenance list --all`")
    return found[0]


async def end_expired(store: Store, live: Live) -> None:
    """Store outages, and end the expired windows whose work is done, until cancelled. An error is logged once."""
    logged, keeper = "", _Keeper()
    while True:
        await asyncio.sleep(_EXPIRY_SECONDS)
        if live.ready and not live.outage and keeper.changed(live.fabric, int(time.time())):
            try:
                await _change(store, live, keeper.changed)
            except PathfleetError as error:
                if str(error) != logged:
                    log.warning("maintenance-not-ended error=%s", error)
                logged = str(error)


class _Keeper:
    """Measures the length of windows in monotonic time, so that no jump of the clock ends or prolongs one."""

    def __init__(self) -> None:
        self._deadlines: dict[tuple[int, int], float] = {}

    def changed(self, san: Fabric, now: int) -> list[Window]:
        """Return the windows that must be stored anew."""
        ticks, stored = time.monotonic(), {each.id: each for each in san.windows}
        shown = [each for each in san.planned.windows if each.id in stored]
        self._deadlines = {
            (each.id, each.until): self._deadlines.get((each.id, each.until), ticks + _left(each, now))
            for each in shown
        }
        changed = []
        for found in shown:
            old = stored[found.id]
            new = records.with_outages(old, found)
            is_done = awaited(san, found, STEADY_SECONDS, expect_outage=True) is None
            if ticks >= self._deadlines[found.id, found.until]:
                if is_done:
                    new = records.closed(_renamed(new, found, san), now, None)
                elif old.until > now + STALE:
                    new = _lasting(new, now, 0)
            if new != replace(old, down=old.down or ()):
                changed.append(new)
        return changed


def _left(window: MaintenanceWindow, now: int) -> int:
    """Return the seconds left of a window at first sight. If the clock is outside of it, all of them may be."""
    if window.start <= now <= window.until:
        return window.until - now
    return min(window.until - window.start, windows.LONGEST_DAYS * 86400)


async def _change(store: Store, live: Live, edit: Callable[[Fabric, int], list[Window]]) -> None:
    """Store the windows that `edit` returns. It runs again if another writer was faster."""

    def changed(content: bytes | None) -> bytes | None:
        stored, now = windows.decode(content, to_change=True), int(time.time())
        new = edit(live.fabric.under(stored, now), now)
        return windows.encode({each.id: each for each in (*stored, *new)}.values(), now) if new else content

    await change_file(store, windows.FILE, changed)
    await live.refresh()
