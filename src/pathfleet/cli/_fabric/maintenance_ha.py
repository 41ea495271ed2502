"""The steps of `pathfleet maintenance` that switch the maintenance mode of Proxmox VE's HA manager."""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncIterator, Iterator, Sequence
from contextlib import contextmanager, suppress
from typing import Final

from msgspec import Struct
from msgspec.structs import asdict, replace

from pathfleet.api._client.roll_call import roll_call
from pathfleet.cli._terminal import render
from pathfleet.cluster._client.node_tasks import Nodes
from pathfleet.cluster._config import progress
from pathfleet.cluster._fabric import maintenance as windows
from pathfleet.cluster._fabric.maintenance import Started
from pathfleet.cluster._platform import ha
from pathfleet.cluster._storage import in_use
from pathfleet.cluster._view.live import Live
from pathfleet.core._fabric.impact.answer import Impact
from pathfleet.core._fabric.maintenance.window_status import MaintenanceWindow
from pathfleet.core._fabric.model.ids import node_id, nodes_among
from pathfleet.core._fabric.san import Fabric
from pathfleet.core._platform.ha import command
from pathfleet.core._platform.ha_plan import Obstacle, Plan
from pathfleet.core._text.pasted_commands import argument
from pathfleet.core._text.words import listed
from pathfleet.errors import Busy, PathfleetError, Refused, StoreError, Unreachable
from pathfleet.store import Store

_PAUSE_SECONDS: Final = 2
#: The end of the mode takes three rounds of 10 s: of the master, the node, and the master again.
_OFF_SECONDS: Final = 120


class Emptied(Started, frozen=True):
    """A start with `--ha`. `moved`: the guests that HA moves. `obstacles`: why the work must not begin."""

    moved: tuple[str, ...] = ()
    obstacles: tuple[Obstacle, ...] = ()


class Emptying(Struct, frozen=True, kw_only=True):
    """The request to open the window of a node and let HA empty it. With the same reason, it continues a window."""

    node: str
    seconds: int
    reason: str
    force: bool
    no_guests: bool
    timeout: int

    @property
    def _parts(self) -> tuple[str]:
        return (node_id(self.node),)

    async def check(self, store: Store) -> Emptied:
        """Return the preview, with the window that it continues. Raises Busy, Refused, StoreError."""
        seen = Live(store, node=store.node)
        plan, claim = await ha.plan(store, seen, self.node), await ha.claim(store)
        if not plan.manager.is_used:
            raise Refused("Proxmox VE's HA manager has no guest in this cluster; leave out `--ha`")
        san, obstacles = seen.fabric, plan.obstacles()
        found = windows.preview(san, self._parts, self.seconds)
        # HA's files show a request neither as queued nor as done while the master works on it
        other = claim.window_in(san) if claim and claim.node != self.node else None
        if other and other.ended is None:
            text = f"window {other.id} for {other.subject} was started with `--ha`: wait for its end"
            obstacles = [Obstacle("no", text)]
        is_excused = _is_only_silence(found.impact, plan, san)
        if refusal := found.refusal(force=self.force or is_excused, no_guests=False):
            refusal += "; `--force` overrides this check"
            obstacles.append(Obstacle("cannot-tell" if found.impact.answer == "cannot-tell" else "no", refusal))
        warnings = [*found.warnings, *plan.warnings()]
        if is_excused and not obstacles:
            warnings.append(f"no report from {listed(found.impact.unknown)}: online for HA, which needs no LUN there")
        if plan.staying:
            text = f"HA does not move {listed(plan.staying, len(plan.staying))}: move or stop them yourself"
            obstacles += [Obstacle("no", text)] if self.no_guests else []
            warnings += [] if self.no_guests else [text]
        same = next((window for window in san.planned.windows if window.components == self._parts), None)
        if same and same.reason != self.reason:
            raise Busy(
                f"{same.subject} is in maintenance already: {same.purpose}; to continue window {same.id}, run this"
                f" with `--reason {argument(same.reason, 'REASON')}`"
            )
        found = replace(found, window=same, warnings=tuple(warnings))
        return Emptied(**asdict(found), moved=tuple(plan.leaving.values()), obstacles=tuple(obstacles))

    async def run(self, store: Store, nodes: Nodes) -> Emptied:
        """Open the window, request the mode, and wait for HA's guests to leave. Raises Refused, StoreError."""
        seen = Live(store, node=store.node)
        await seen.read()
        agents = windows.NO_ROLL_CALL if self.force else await roll_call(store, seen, _waits)
        async with ha.locked(store, _waits):
            if (found := await self.check(store)).obstacles:
                return found
            if (window := found.window) is None:
                with progress.step("opened the window", (Refused,)):
                    is_excused = not found.impact.is_safe and not agents.silent  # `check` has accepted that answer
                    force = self.force or is_excused
                    new = await windows.start(
                        store, seen, self._parts, self.seconds, self.reason, force=force, agents=agents
                    )
                if (window := new.window) is None:
                    obstacle = Obstacle("no" if new.impact.answer == "no" else "cannot-tell", new.impact.reason)
                    return replace(found, impact=new.impact, obstacles=(obstacle,))
            found = replace(found, window=window, warnings=(*found.warnings, *agents.warnings))
            claim = ha.Claim(self.node, window.id, window.start)
            render.say(f"window {window.id} is open; `pathfleet maintenance end {window.id}` cancels it", err=True)
            try:
                with _going_on(claim), progress.step("requested HA's maintenance mode", (Refused,), self.node):
                    await ha.turn_on(store, claim)
            except PathfleetError as error:
                return replace(found, obstacles=(Obstacle("cannot-tell", str(error)),))
            if await ha.claim(store) != claim:
                text = (
                    f"HA's maintenance mode was on already, so `end` leaves `{command('disable', self.node)}` to you"
                )
                found = replace(found, warnings=(*found.warnings, text))
        with _going_on(claim):
            obstacles = await self._wait(store, seen, claim, found.moved)
        guests, warnings = seen.fabric.guests(self._parts), found.warnings
        if self.no_guests and not obstacles:
            is_sure = not guests or seen.fabric.has_guests(self._parts)
            guests = guests or await in_use.machines(found.impact, nodes)
            obstacles = tuple(Obstacle("no" if is_sure else "cannot-tell", text) for text in guests)
            warnings += () if guests else await in_use.unidentified(found.impact, nodes)
        window = replace(window, warnings=(*guests, *warnings))
        return replace(found, window=window, guests=guests, warnings=warnings, obstacles=obstacles)

    async def _wait(self, store: Store, seen: Live, claim: ha.Claim, moved: Sequence[str]) -> tuple[Obstacle, ...]:
        told: Obstacle | None = None
        without_request: set[float] = set()
        async for _ in _tries(self.timeout):
            try:
                plan = await ha.plan(store, seen, self.node)
            except StoreError as error:
                awaited: Obstacle | None = Obstacle("cannot-tell", str(error))
            else:
                if (window := claim.window_in(seen.fabric)) is None or window.ended is not None:
                    return (Obstacle("no", f"window {claim.window} was ended meanwhile"),)
                if (awaited := plan.awaited()) is None:
                    return _failed(plan, moved)
                is_missing = plan.manager.is_readable and not plan.manager.is_requested(self.node)
                without_request = without_request | {plan.manager.timestamp} if is_missing else set()
                if len(without_request) > 1:  # the first status can be older than the queue
                    async with ha.locked(store, _waits):
                        await ha.release(store, claim)
                    return (Obstacle("no", "HA dropped the request, or an admin turned the mode off"),)
            if awaited and awaited != told:
                _waits(awaited.text)
            told = awaited
        return (told,) if told else ()


def _is_only_silence(impact: Impact, plan: Plan, san: Fabric) -> bool:
    """Return whether the only doubt is about silent nodes that are in the quorum. The plan checks their paths."""
    has_more = impact.answer != "cannot-tell" or impact.doubts or san.is_store_lost or san.windows_trouble
    return not has_more and {plan.manager.nodes.get(node) for node in impact.unknown} == {"online"}


@contextmanager
def _going_on(claim: ha.Claim) -> Iterator[None]:
    try:
        yield
    except (asyncio.CancelledError, KeyboardInterrupt):
        render.say(
            f"Once it has the request, HA goes on moving guests off {claim.node}. To continue, run the same command"
            f" again. To cancel, run `pathfleet maintenance end {claim.window}`.",
            err=True,
        )
        raise


def _waits(reason: str) -> None:
    render.say(f"waiting: {reason}", err=True)


def _failed(plan: Plan, moved: Sequence[str]) -> tuple[Obstacle, ...]:
    names = listed(name for name in moved if plan.manager.has_failed(name))
    return (Obstacle("no", f"HA has {names} in the state error"),) if names else ()


async def _tries(seconds: float) -> AsyncIterator[None]:
    """Yield now, and after each pause until the time is over."""
    deadline = time.monotonic() + seconds
    yield
    while time.monotonic() < deadline:
        await asyncio.sleep(_PAUSE_SECONDS)
        yield


def outcome(found: Emptied, node: str, *, dry_run: bool) -> list[str]:
    """Return the last lines of a start, with the way out of its obstacles."""
    reasons, window = [obstacle.text for obstacle in found.obstacles], None if dry_run else found.window
    if window is None:
        return [f"not started: {reason}" for reason in reasons or ["this is a dry run"]]
    if reasons:
        return [
            *(f"not ready: {reason}" for reason in reasons),
            "See `ha-manager status` and the tasks of Proxmox VE. To continue, run the same command again.",
            f"To cancel, run `pathfleet maintenance end {window.id}`.",
        ]
    return [
        f"started window {window.id} for {window.subject}, until {render.moment(window.until)}",
        f"{node} is in HA's maintenance mode, and HA runs no guest there.",
        f"After the work, run `pathfleet maintenance end {window.id} --expect-outage`.",
    ]


async def hand_back(store: Store, ended: MaintenanceWindow) -> tuple[list[str], list[Obstacle]]:
    """Turn off the mode of this window. Return the lines to print, and why it stays on. Raises PathfleetError."""
    claim, seen = await ha.claim(store), Live(store, node=store.node)
    if claim is None or claim.window != ended.id:
        steps = await ha.after_work(store, ended.components)
        nodes = nodes_among(ended.components) if steps else []
        plans = [await ha.plan(store, seen, node) for node in nodes]
        return [*(f"not ready: {found.text}" for plan in plans for found in plan.obstacles_to_return()), *steps], []
    render.say(f"waiting for HA; if this is interrupted, run `pathfleet maintenance end {ended.id}`", err=True)
    async with ha.locked(store, _waits):
        obstacles = (await ha.plan(store, seen, claim.node)).obstacles_to_return()
        if obstacles and claim.window_in(seen.fabric):
            return [
                *(f"not ready: {obstacle.text}" for obstacle in obstacles),
                f"HA's maintenance mode stays on. To check again, run `pathfleet maintenance end {ended.id}`.",
                f"To let the guests return without this check, run `{command('disable', claim.node)}`.",
            ], obstacles
        with progress.step("requested the end of HA's maintenance mode", (Refused,), claim.node):
            if not await ha.turn_off(store, claim):
                return await ha.after_work(store, ended.components), []
    async for _ in _tries(_OFF_SECONDS):
        if (await ha.manager(store)).is_confirmed(claim.node, on=False):
            async with ha.locked(store, _waits):
                await ha.release(store, claim)
            return [f"HA's maintenance mode of {claim.node} is off, so HA can move guests back."], []
    raise Unreachable("HA has not confirmed the request")


async def left_on(store: Store, san: Fabric) -> list[str]:
    """Return a warning if the mode has outlasted its window. Only root can tell."""
    with suppress(StoreError):
        claim = await ha.claim(store)
        window = claim.window_in(san) if claim else None
        if claim and window and window.ended is not None and (await ha.manager(store)).is_requested(claim.node):
            step = command("disable", claim.node) if window.abandoned else f"pathfleet maintenance end {window.id}"
            return [f"{claim.node} is still in HA's maintenance mode; once its paths work, run `{step}`"]
    return []
