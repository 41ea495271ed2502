"""Empty a node through the maintenance mode of Proxmox VE's HA manager, and let its guests return after the work."""

from __future__ import annotations

import asyncio
import time
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator, Sequence
from contextlib import contextmanager, suppress
from typing import Final

from msgspec.structs import replace

from pathfleet.cluster.change.consent import Consent
from pathfleet.cluster.client.node_tasks import Nodes
from pathfleet.cluster.config import progress
from pathfleet.cluster.fabric.window_start import RollCall, Start
from pathfleet.cluster.platform import ha
from pathfleet.cluster.view.live import Live
from pathfleet.core.fabric.ha.manager import command
from pathfleet.core.fabric.ha.plan import Obstacle, Plan
from pathfleet.core.fabric.impact.answer import Impact
from pathfleet.core.fabric.maintenance.window_status import MaintenanceWindow, cancel_command
from pathfleet.core.fabric.model.ids import node_id, nodes_among, without_kind
from pathfleet.core.fabric.san import Fabric
from pathfleet.core.text.plan import ChangePlan
from pathfleet.core.text.words import listed
from pathfleet.core.view.window_start import Work, WorkCheck
from pathfleet.errors import PathfleetError, Refused, StoreError, Unreachable
from pathfleet.store import Store

_PAUSE_SECONDS: Final = 2
#: The end of the mode takes three rounds of 10 s: of the master, the node, and the master again.
_OFF_SECONDS: Final = 120

#: Receives a line about the progress.
Tell = Callable[[str], None]


class StartWithHa(Start):
    """The start of a node's window, which then waits up to `timeout` seconds for HA to empty the node."""

    _ha: Plan
    _claim: ha.Claim | None

    def __init__(
        self,
        store: Store,
        live: Live,
        work: Work,
        consent: Consent,
        *,
        nodes: Nodes,
        call_roll: Callable[[], Awaitable[RollCall]],
        show: Callable[[WorkCheck], Awaitable[None]],
        tell: Tell,
        timeout: int,
    ) -> None:
        super().__init__(store, live, work, consent, nodes=nodes, call_roll=call_roll, show=show)
        self._node = without_kind(work.components[0], "node")  # as typed, because an agent can change other names
        self._tell = tell
        self._timeout = timeout

    async def run(self) -> MaintenanceWindow:
        """Return the window. If HA has not emptied the node, `refusals` has the reasons. Raises as `Start.run`."""
        await self._read_ha()
        self._check(self._live.fabric)
        if not self._ha.leaving:
            await self._query_users()
        if not await self._is_allowed():
            return self._preview()
        await self._check_agents()
        async with ha.locked(self._store, self._waits):
            await self._read_ha()
            with progress.step("opened the window", (Refused,)):
                self.opened = await self._open()
            claim = ha.Claim(self._node, self.opened.id, self.opened.start)
            self._tell(f"window {claim.window} is open; `{cancel_command(claim.window)}` cancels it")
            obstacles = await self._request_mode(claim)
        with self._going_on(claim):
            obstacles = obstacles or await self._wait(claim)
        if obstacles:
            self.checked = replace(self.checked, of_ha=obstacles)
        else:
            await self._check_remaining_guests()
        return self._announced(self.opened)

    async def _read_ha(self) -> None:
        self._ha = await ha.plan(self._store, self._live, self._node)
        self._claim = await ha.claim(self._store)

    def _completed(self, checked: WorkCheck) -> WorkCheck:
        """Return a check in which only the guests that HA leaves behind count, and HA's own obstacles."""
        plan = self._ha
        if checked.impact.components != (node_id(self._node),):
            raise Refused("`--ha` needs one node, by its name in Proxmox VE")
        if not plan.manager.is_used:
            raise Refused("Proxmox VE's HA manager has no guest in this cluster; leave out `--ha`")
        checked = replace(checked, of_ha=self._of_ha(), moved=tuple(plan.leaving.values()))
        warnings = [*checked.warnings, *plan.warnings()]
        if not self._agents.silent and _is_only_silence(checked.impact, plan, self._live.fabric):
            checked = replace(checked, of_paths=())
            if not checked.of_ha:
                silent = listed(checked.impact.unknown)
                warnings.append(f"no report from {silent}: online for HA, which needs no LUN there")
        if plan.staying:
            text = f"HA does not move {listed(plan.staying, len(plan.staying))}: move or stop them yourself"
            checked = replace(checked, of_guests=(Obstacle("no", text),))
        elif plan.leaving or plan.gone:
            checked = replace(checked, of_guests=())
        return super()._completed(replace(checked, warnings=tuple(warnings)))

    def _of_ha(self) -> tuple[Obstacle, ...]:
        # HA's files show a request neither as queued nor as done while the master works on it
        claim = self._claim
        other = claim.window_in(self._live.fabric) if claim and claim.node != self._node else None
        if other and other.ended is None:
            return (
                Obstacle("no", f"window {other.id} for {other.subject} was started with `--ha`: wait for its end"),
            )
        return tuple(self._ha.obstacles())

    def _plan(self, until: str) -> ChangePlan:
        plan = super()._plan(until)
        if self.checked.same and self._ha.awaited() is None:
            return plan
        changes = [*plan.changes, f"turn on HA's maintenance mode of {self._node}"]
        question = "Start the maintenance, and let HA move its guests?"
        return replace(plan, changes=tuple(changes), question=question, no_change=None)

    async def _request_mode(self, claim: ha.Claim) -> tuple[Obstacle, ...]:
        try:
            with self._going_on(claim), progress.step("requested HA's maintenance mode", (Refused,), self._node):
                await ha.turn_on(self._store, claim)
        except PathfleetError as error:
            return (Obstacle("cannot-tell", str(error)),)
        if await ha.claim(self._store) != claim:
            text = f"HA's maintenance mode was on already, so `end` leaves `{command('disable', self._node)}` to you"
            self.checked = replace(self.checked, warnings=(*self.checked.warnings, text))
        return ()

    async def _wait(self, claim: ha.Claim) -> tuple[Obstacle, ...]:
        """Wait for HA's guests to leave. Return why they have not."""
        told: Obstacle | None = None
        without_request: set[float] = set()
        async for _ in _tries(self._timeout):
            try:
                plan = await ha.plan(self._store, self._live, self._node)
            except StoreError as error:
                awaited: Obstacle | None = Obstacle("cannot-tell", str(error))
            else:
                if (window := claim.window_in(self._live.fabric)) is None or window.ended is not None:
                    return (Obstacle("no", f"window {claim.window} was ended meanwhile"),)
                if (awaited := plan.awaited()) is None:
                    return _failed(plan, self.checked.moved)
                is_missing = plan.manager.is_readable and not plan.manager.is_requested(self._node)
                without_request = without_request | {plan.manager.timestamp} if is_missing else set()
                if len(without_request) > 1:  # the first status can be older than the queue
                    async with ha.locked(self._store, self._waits):
                        await ha.release(self._store, claim)
                    return (Obstacle("no", "HA dropped the request, or an admin turned the mode off"),)
            if awaited and awaited != told:
                self._waits(awaited.text)
            told = awaited
        return (told,) if told else ()

    async def _check_remaining_guests(self) -> None:
        before = self.checked
        await self._read_ha()
        self._check(self._live.fabric)
        await self._query_users()
        self._check(self._live.fabric)
        after = self.checked
        warnings = (*before.warnings, *self._users.warnings)
        self.checked = replace(before, guests=after.guests, of_guests=after.of_guests, warnings=warnings)

    def _waits(self, reason: str) -> None:
        self._tell(f"waiting: {reason}")

    @contextmanager
    def _going_on(self, claim: ha.Claim) -> Iterator[None]:
        try:
            yield
        except (asyncio.CancelledError, KeyboardInterrupt):
            self._tell(
                f"Once it has the request, HA goes on moving guests off {claim.node}. To continue, run the same"
                f" command again. To cancel, run `{cancel_command(claim.window)}`."
            )
            raise


def _is_only_silence(impact: Impact, plan: Plan, san: Fabric) -> bool:
    """Return whether the only doubt is about silent nodes that are in the quorum. The plan checks their paths."""
    has_more = impact.answer != "cannot-tell" or impact.doubts or san.is_store_lost or san.windows_trouble
    return not has_more and {plan.manager.nodes.get(node) for node in impact.unknown} == {"online"}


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


async def steps_of_end(store: Store, window: MaintenanceWindow) -> tuple[str, ...]:
    """Return what `hand_back` would change. Only root can tell."""
    with suppress(StoreError):
        if (claim := await ha.claim(store)) and claim.window == window.id:
            return (f"turn off HA's maintenance mode of {claim.node}, if its guests can return",)
    return ()


async def hand_back(store: Store, ended: MaintenanceWindow, tell: Tell) -> tuple[list[str], list[Obstacle]]:
    """Turn off the mode of this window. Return the lines to print, and why it stays on. Raises PathfleetError."""

    def waits(reason: str) -> None:
        tell(f"waiting: {reason}")

    claim = await ha.claim(store)
    seen = Live(store, node=store.node)
    if claim is None or claim.window != ended.id:
        steps = await ha.after_work(store, ended.components)
        nodes = nodes_among(ended.components) if steps else []
        plans = [await ha.plan(store, seen, node) for node in nodes]
        return [*(f"not ready: {found.text}" for plan in plans for found in plan.obstacles_to_return()), *steps], []
    tell(f"waiting for HA; if this is interrupted, run `{ended.end_command}`")
    async with ha.locked(store, waits):
        obstacles = (await ha.plan(store, seen, claim.node)).obstacles_to_return()
        if obstacles and claim.window_in(seen.fabric):
            return [
                *(f"not ready: {obstacle.text}" for obstacle in obstacles),
                f"HA's maintenance mode stays on. After the repair, run `{ended.end_command}`.",
            ], obstacles
        with progress.step("requested the end of HA's maintenance mode", (Refused,), claim.node):
            if not await ha.turn_off(store, claim):
                return await ha.after_work(store, ended.components), []
    async for _ in _tries(_OFF_SECONDS):
        if (await ha.manager(store)).is_confirmed(claim.node, on=False):
            async with ha.locked(store, waits):
                await ha.release(store, claim)
            return [f"HA's maintenance mode of {claim.node} is off, so HA can move guests back."], []
    raise Unreachable("HA has not confirmed the request")


async def left_on(store: Store, san: Fabric) -> list[str]:
    """Return a warning if the mode has outlasted its window. Only root can tell."""
    with suppress(StoreError):
        claim = await ha.claim(store)
        window = claim.window_in(san) if claim else None
        if claim and window and window.ended is not None and (await ha.manager(store)).is_requested(claim.node):
            step = command("disable", claim.node) if window.abandoned else window.end_command
            return [f"{claim.node} is still in HA's maintenance mode; once its paths work, run `{step}`"]
    return []
