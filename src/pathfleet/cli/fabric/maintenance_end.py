"""`pathfleet maintenance wait` and `end`: wait until the work is done, and report its result."""

from __future__ import annotations

import asyncio
import time
from collections.abc import Callable, Sequence
from typing import Final, TypeVar

import click

from pathfleet.api.client.ask import Asker
from pathfleet.api.client.client import CURRENT_SECONDS
from pathfleet.cli.client import this_node
from pathfleet.cli.fabric import impact
from pathfleet.cli.terminal import confirm, render
from pathfleet.cli.terminal.arguments import Duration
from pathfleet.cli.terminal.confirm import Asking
from pathfleet.cluster.fabric import maintenance as windows
from pathfleet.cluster.fabric.maintenance import Ending, WindowProgress
from pathfleet.cluster.platform import ha, ha_maintenance
from pathfleet.cluster.platform.platform import platform_of
from pathfleet.cluster.view import live
from pathfleet.cluster.view.live import Live
from pathfleet.core.fabric.maintenance.window_status import STEADY_SECONDS, MaintenanceWindow, cancel_command
from pathfleet.core.fabric.model.ids import nodes_among
from pathfleet.core.text.plan import Dangerous
from pathfleet.core.text.words import listed
from pathfleet.errors import PathfleetError, StoreError
from pathfleet.store import Store

F = TypeVar("F", bound=Callable[..., None])

#: Each reading has the reports of all nodes, so the pause between two is a second for this number of them.
_NODES: Final = 16
_EXIT_OUTAGE: Final = 1
_UNVERIFIED: Final = "A plug-in may log in only on demand. Check the links of these ports before guests need them."
_AFTER_OUTAGE: Final = "Find the cause before further work: see `pathfleet history`."

window_argument = click.argument(
    "window",
    required=False,
    callback=lambda ctx, _, name: name and impact.component_id(this_node.settings(ctx), name),
    shell_complete=impact.complete_component,
)


class _Waiting:
    """The wait for one window, of which the agent or the store tells the progress."""

    def __init__(self, window: str | None, timeout: float, steady: int, *, expect_outage: bool) -> None:
        self._window, self._steady, self._expect_outage = window, steady, expect_outage
        self._deadline = time.monotonic() + timeout
        self._last: WindowProgress | None = None

    @property
    def goes_on(self) -> bool:
        """Whether it has begun, and has time left."""
        return self._last is not None and time.monotonic() < self._deadline

    def result(self, asker: Asker) -> WindowProgress:
        """Return the progress at the end of the wait. Once the agent gives no answer, the store tells the rest."""

        async def of_store(store: Store) -> WindowProgress:
            return await self.with_store(await live.look(store))

        while True:
            query: dict[str, int | Sequence[str]] = {"steady": self._steady, "expect-outage": int(self._expect_outage)}
            query |= {"down": self._down} if self._window is None else {"down": self._down, "window": self._window}
            try:
                found = asker.ask(
                    "maintenance/progress", WindowProgress, of_store, query, more_seconds=CURRENT_SECONDS
                )
                if self._ends_with(found):
                    return found
            except StoreError:  # the work may include a member of the store
                if not self.goes_on:
                    raise
            time.sleep(1)

    async def with_store(self, seen: Live) -> WindowProgress:
        """Return the progress once the paths are steady, or after the timeout."""
        while True:
            found = windows.progress(
                seen.fabric, self._window, self._steady, expect_outage=self._expect_outage, down=self._down
            )
            if self._ends_with(found):
                return found
            await _read_again(seen, self._deadline)

    @property
    def _down(self) -> tuple[str, ...]:
        return self._last.down if self._last else ()

    def _ends_with(self, found: WindowProgress) -> bool:
        told = self._last and self._last.why
        self._last, self._window = found, str(found.window.id)
        if found.why is None or found.is_final or not self.goes_on:
            return True
        if found.why != told:
            render.tell(f"waiting: {found.why}")
        return False


def _waiting_options(command: F) -> F:
    for option in (
        click.option(
            "--steady",
            type=Duration(),
            default=f"{STEADY_SECONDS}s",
            show_default=True,
            help="Require this quiet time.",
        ),
        click.option(
            "--timeout", type=Duration(), default="15min", show_default=True, help="Give up after this time."
        ),
    ):
        command = option(command)
    return command


@click.command()
@window_argument
@_waiting_options
@click.option("--expect-outage", is_flag=True, help="First wait until the component has been down.")
@render.output_option()
@click.pass_context
def wait(
    ctx: click.Context, *, window: str | None, timeout: int, steady: int, expect_outage: bool, output: str
) -> None:
    """Wait until every expected path of the component is back and steady.

    WINDOW is its number or one of its components. Without it, the only open window is meant.

    Exit code: 0 all paths are back; 2 some are not; 3 a node does not report.
    """
    current = this_node.settings(ctx)
    asker = Asker(current, lambda: this_node.patient_store(current, writing=False))
    last = _Waiting(window, timeout, steady, expect_outage=expect_outage).result(asker)
    of_ha = _steps_for_ha(ctx, last.window) if last.window.ended is not None else []
    _print_result(last.window, last.why, of_ha, output, expect_outage=expect_outage)
    ctx.exit(_exit_code(last.window, last.why))


@click.command()
@window_argument
@_waiting_options
@click.option("--no-outage", is_flag=True, help="Cancel the work, or end work that takes no path down.")
@click.option("--expect-outage", is_flag=True, hidden=True)  # the default, but without the question
@confirm.changes(force="End now. Missing paths become ordinary problems.")
@render.output_option()
@click.pass_context
def end(
    ctx: click.Context,
    *,
    window: str | None,
    timeout: int,
    steady: int,
    no_outage: bool,
    expect_outage: bool,
    consent: Asking,
    output: str,
) -> None:
    """End a window. Waits until the component has been down and all paths are back.

    WINDOW is its number or one of its components. Without it, the only open window is meant, or else the last one.
    The command names each outage of LUNs during the window. Without --force, it turns off HA's maintenance mode if
    `start --ha` turned it on and the guests can return, even if the window has ended already.

    Exit code: 0 ended; 1 ended, but LUNs had an outage; 2 the work is not done, or HA's guests cannot return; 3 that
    is unknown, or HA does not confirm.
    """
    if no_outage and expect_outage:
        raise click.UsageError("--no-outage and --expect-outage exclude each other")

    async def work(store: Store) -> tuple[MaintenanceWindow, str | None]:
        nonlocal no_outage
        seen = await live.look(store, node=store.node)
        found = windows.find(seen.fabric, window, or_last=True)
        if consent.can_ask and not (no_outage or expect_outage or consent.force):
            no_outage = await _is_canceled(found, seen)
        deadline = time.monotonic() + (0 if consent.dry_run else timeout)
        return await _wait_and_end(store, seen, found, consent, deadline, steady=steady, no_outage=no_outage)

    found, why = this_node.in_store(ctx, work, writing=not consent.dry_run)
    of_ha: list[str] = []
    code = _exit_code(found, why)
    if not (why or found.abandoned or consent.force or consent.dry_run):
        of_ha, code = _hand_back(ctx, found)
    elif found.ended is not None:
        of_ha = _steps_for_ha(ctx, found)
    _print_result(found, why, of_ha, output, expect_outage=not no_outage)
    ctx.exit(code or (_EXIT_OUTAGE if found.outages else 0))


async def _is_canceled(found: MaintenanceWindow, seen: Live) -> bool:
    """Ask whether to end an open window whose work has not happened."""
    if found.ended is not None or found.was_down:
        return False
    is_canceled = confirm.confirmed(f"{found.no_outage}. Cancel the work instead of waiting for it?")
    await seen.read()
    return is_canceled


async def _wait_and_end(
    store: Store,
    seen: Live,
    found: MaintenanceWindow,
    consent: Asking,
    deadline: float,
    *,
    steady: int,
    no_outage: bool,
) -> tuple[MaintenanceWindow, str | None]:
    """Return the window, and why its work is not done by the `deadline`."""
    of_ha = () if consent.force else await ha_maintenance.steps_of_end(store, found)
    while True:
        why = None
        if not consent.force:
            expects = not (no_outage or found.was_down)
            waiting = _Waiting(str(found.id), deadline - time.monotonic(), steady, expect_outage=expects)
            last = await waiting.with_store(seen)
            found = last.window
            why = last.why
        ending = Ending(steady_seconds=steady, no_outage=no_outage, was_down=found.was_down, further_changes=of_ha)
        try:
            ended = await windows.end(store, seen, found.id, consent, ending)
        except Dangerous as refusal:
            if why or time.monotonic() >= deadline:
                return found, why or refusal.plan.objections[0]
            await _read_again(seen, deadline)  # a path failed at the last moment
        else:
            return ended, why if consent.dry_run else None


async def _read_again(seen: Live, deadline: float) -> None:
    """Read the store after a pause. It may fail for a while, because the work can include one of its members."""
    while True:
        await asyncio.sleep(max(1, len(seen.columns) / _NODES))
        try:
            return await seen.read()
        except StoreError:
            if time.monotonic() >= deadline:
                raise


def _print_result(
    found: MaintenanceWindow, why: str | None, of_ha: Sequence[str], output: str, *, expect_outage: bool
) -> None:
    state = "is still open" if found.ended is None else "has ended"
    lines = [f"window {found.id} for {found.subject} {state}: {why or _result(found)}"]
    lines += [f"  {missing.text}" for missing in found.missing]
    if found.unverified:
        lines += [*(f"  not verified: {text}" for text in found.unverified), _UNVERIFIED]
    if why:
        lines.append(_way_out(found, expect_outage=expect_outage))
    notes = [*of_ha]
    if found.outages:
        notes += [*(f"Outage during the window: {outage.text}" for outage in found.outages), _AFTER_OUTAGE]
    render.warn(*found.warnings)
    render.show(found, output, lambda: render.say(*lines, *notes))
    if output != "table":
        render.tell(*notes)


def _result(found: MaintenanceWindow) -> str:
    if found.abandoned or found.missing:
        return "paths are missing"
    if found.unverified:
        return "the paths of attached LUNs work, but not all connections are verified"
    paths = f"all paths except those of {listed(found.unchecked_nodes)}" if found.unchecked_nodes else "all paths"
    return f"{paths} work, but {found.no_outage}" if found.never_down else f"{paths} are back"


def _exit_code(found: MaintenanceWindow, why: str | None) -> int:
    if why is None:
        return 0
    return impact.EXIT["cannot-tell" if found.lacks_only_reports else "no"]


def _steps_for_ha(ctx: click.Context, ended: MaintenanceWindow) -> list[str]:
    """Return the steps that the HA manager of Proxmox VE needs for the nodes of a window."""
    if not nodes_among(ended.components):
        return []
    try:
        return this_node.in_store(ctx, lambda store: ha.after_work(store, ended.components), writing=False)
    except StoreError as error:
        return [f"cannot tell whether Proxmox VE's HA manager needs a step: {error}"]


def _hand_back(ctx: click.Context, ended: MaintenanceWindow) -> tuple[list[str], int]:
    """Return the lines about HA's maintenance mode, and the exit code."""
    if not nodes_among(ended.components) or not platform_of(this_node.patient_store(this_node.settings(ctx))).has_ha:
        return [], 0
    try:
        lines, obstacles = this_node.in_store(ctx, lambda store: ha_maintenance.hand_back(store, ended, render.tell))
    except PathfleetError as error:
        again = f"See `ha-manager status`, and run `{ended.end_command}` again."
        return [f"HA's maintenance mode may still be on: {error}. {again}"], impact.EXIT["cannot-tell"]
    return lines, min((impact.EXIT[obstacle.answer] for obstacle in obstacles), default=0)


def _way_out(found: MaintenanceWindow, *, expect_outage: bool) -> str:
    if found.ended is not None:
        return "Check `pathfleet status`. For further work, start a new window."
    if found.missing:
        return "See `pathfleet doctor` for the repair, then run this again."
    if expect_outage and not found.was_down:
        return f"Do the work, then run this again. To cancel the work, run `{cancel_command(found.id)}`."
    return "Run this again, with a `--timeout` that is longer than `--steady`."
